"""Judge the groups and the rate of each phase of a run, and join the phases' results into those of the whole run."""

import math
from collections.abc import Iterator, Sequence
from itertools import cycle, islice, pairwise
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.groups import Groups, find_groups
from aldsgd.theory.adversary import can_grow
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE
from aldsgd.theory.intervals import BATCHES
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.samples import stationary_rate, weakens, window_rate
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import BRIEF, long_run, name_steps
from aldsgd.theory.verdicts import TOO_FEW_STEPS, Result, as_rate, format_number, undefined

#: Steps that may multiply the consensus distance by more than this are not made up for by later ones.
LARGEST_GROWTH = 1e3


class PhaseResult(NamedTuple):
    """The groups that these steps form, whether that connects the workers, and their contraction rate there.

    ``matrices`` has the possible matrices (D, n, n) of each step of a period, or of a sample.
    """

    steps: range | None
    groups: Groups
    connected: Result
    rate: Result
    matrices: Sequence[np.ndarray] = ()


def check_connectivity(groups: Groups, names: Sequence[str], sample: MixingSequence | None = None) -> Result:
    """Judge the groups of a phase. ``sample`` holds the matrices that they come from, unless those are all."""
    if sample is not None and sample.is_inconclusive:
        return undefined(TOO_FEW_STEPS)
    members = groups.members
    if len(members) == 1:
        if sample is not None and sample.drifts and not sample.is_short and _splits_in_the_end(sample.matrices):
            return undefined("the last steps that were read leave groups, although earlier ones connect all workers")
        return Result(f"one group of {len(names)} workers", True, 1)
    method = "estimate" if sample is not None and sample.is_sample else "exact"
    if groups.has_one_way_edges:
        return Result(groups.describe(names), False, len(members), method=method)
    largest = max(members, key=len)
    others = [name for i, name in enumerate(names) if i not in largest]
    subject = f"workers {', '.join(others[:-1])} and {others[-1]} are" if others[:-1] else f"worker {others[0]} is"
    count = f" ({len(members)} groups)" if len(members) > 2 else ""
    return Result(f"{subject} disconnected from the other {len(largest)}{count}", False, len(members), method=method)


def _splits_in_the_end(sample: np.ndarray) -> bool:
    return not groups_of_matrices(np.array_split(sample, BATCHES)[-1]).connected


def check_sampled_rate(sample: MixingSequence) -> Result:
    """Estimate the rate of steps without a period, whose rows sum to 1."""
    matrices = sample.matrices
    if sample.is_inconclusive:
        return undefined(TOO_FEW_STEPS)
    is_split = len(groups_of_matrices(matrices).sources) > 1
    if sample.misses_growth and not is_split:
        return undefined("rare steps outside the sample have large weights, which may drive the workers apart")
    if not sample.drifts:
        low, high = stationary_rate(matrices, sample.rhythm, is_independent=sample.is_independent)
    elif is_split:
        low, high = window_rate(matrices)
    elif sample.steps is None:
        return undefined("the schedule changes over time")
    elif weakens(matrices):
        return undefined("its weights keep shrinking, so the workers may stop short of consensus")
    else:
        lows, highs = zip(*map(window_rate, np.array_split(matrices, BATCHES)), strict=True)
        low, high = (lows[-1], highs[-1]) if lows[-1] > AT_MOST_ONE else (min(lows), max(highs))
        if BELOW_ONE <= low <= AT_MOST_ONE:  # as where each graph is kept for longer than a window
            return undefined("the steps change too slowly for a sample: none of its windows contracts by itself")
    if is_split:  # such groups keep their difference, whatever rounding or sampling suggests
        low, high = max(low, 1.0), max(high, 1.0)
    elif high >= BELOW_ONE and not sample.drifts and only_averages(matrices):
        return Result(f"{format_number(min(low, 1.0))} ≤ r < 1", True, min(low, 1.0), 1.0, "estimate")
    return as_rate(low, high, "estimate")


def only_averages(matrices: np.ndarray) -> bool:
    """Return whether no weight is negative, and every worker keeps a share of its own model.

    One group that reaches all others again and again then gives consensus (Moreau, 2005). Without the second condition,
    the models may oscillate.
    """
    return bool(matrices.min() > -1e-12 and (matrices.diagonal(axis1=1, axis2=2) > 0).all())


def in_steps(result: Result, steps: range | None) -> Result:
    """Add the steps that a result is about to its text."""
    return result if steps is None else result._replace(value=f"{result.value} in {name_steps(steps)}")


def worst_phase(results: Sequence[Result], steps: Sequence[range | None], *, smallest: bool = False) -> Result:
    """Join the results of an assumption about every step. One that does not hold names its phase."""

    def badness(place: int) -> tuple[int, float]:
        size = np.nan_to_num(results[place].low)
        return {True: 0, None: 1, False: 2}[results[place].holds], -size if smallest else size

    place = max(range(len(results)), key=badness)
    worst = results[place]
    if worst.holds and any(result.method == "estimate" for result in results):
        return worst._replace(method="estimate")
    return worst if worst.holds or len(results) == 1 else in_steps(worst, steps[place])


def join_phases(phases: Sequence[PhaseResult]) -> tuple[Result, Result, Result]:
    """Return the rows on the connectivity, on the rate, and on the phases themselves.

    The last phase decides, unless the other phases put its result in doubt.
    """
    last = long_run(phases)
    connected, rate = last.connected, last.rate
    if rate.holds and can_grow([step for phase in phases for step in _first_steps(phase)], LARGEST_GROWTH):
        rate = undefined(f"{rate.value} in the long run, but some steps may drive the workers far apart")
    if last.steps is None:
        return connected, rate, undefined("the matrices belong to no run")
    if len(phases) == 1:
        return connected, rate, Result("one phase", True, 1)
    timed = [(phase.steps, phase) for phase in phases if phase.steps is not None]
    lines = (f"{name_steps(steps)}: {_summarise(phase)}" for steps, phase in timed)
    listing = Result("; ".join(lines), False, len(phases))
    connected, rate = in_steps(connected, last.steps), in_steps(rate, last.steps) if rate is last.rate else rate
    others = [(steps, phase) for steps, phase in timed if phase is not last]

    contacts = [steps for steps, phase in others if phase.connected.holds]
    pauses = [len(steps) for steps, phase in others if phase.connected.holds is False]
    if connected.holds is False and _connect_together([phase.groups for phase in phases]):
        if contacts and contacts[-1].start > last.steps.start or 2 * max(pauses, default=0) >= len(last.steps):
            contact = f"in {name_steps(contacts[-1])}" if contacts else "over several phases"
            doubt = undefined(f"all workers meet {contact}, but the run is too short to show that this recurs")
            return doubt, doubt, listing
    for steps, phase in others if rate.holds else ():
        if not len(steps) * math.log(max(phase.rate.largest, 1.0)) <= math.log(LARGEST_GROWTH) or (
            phase.rate.method == "none"
        ):
            reason = f"{name_steps(last.steps)} contract, but {name_steps(steps)} may drive the workers far apart"
            return connected, undefined(reason), listing
    return connected, rate, listing


def _first_steps(phase: PhaseResult) -> Iterator[np.ndarray]:
    """Two periods hold every stretch of a periodic phase, and a brief phase is played in full."""
    length = max(2 * len(phase.matrices), BRIEF)
    return islice(cycle(phase.matrices), length if phase.steps is None else min(length, len(phase.steps)))


def _connect_together(phases: Sequence[Groups]) -> bool:
    arcs = [arc for groups in phases for group in groups.members for arc in pairwise([*group, group[0]])]
    return find_groups(sum(map(len, phases[0].members)), arcs).connected


def _summarise(phase: PhaseResult) -> str:
    if phase.connected.holds is False:
        return f"{phase.connected.low:g} groups"
    if phase.rate.method == "none":
        return "connected, r unknown" if phase.connected.holds else "unknown"
    return phase.rate.value + (" (estimate)" if phase.rate.method == "estimate" else "")
