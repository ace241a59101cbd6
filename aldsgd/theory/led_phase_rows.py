"""The checks on the matrices C that a method's own code gives in each phase, where no closed form equals them."""

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.theory import worst_case
from aldsgd.theory.adversary import greedy_rate
from aldsgd.theory.contraction import AT_MOST_ONE, BELOW_ONE
from aldsgd.theory.intervals import rate_interval, rate_of_choices
from aldsgd.theory.leader_verdicts import (
    LEADER_ROWS,
    RANGE_ROWS,
    REMEMBERED,
    as_column_error,
    as_upper_bound,
    as_worst_case,
    judge_consensus,
    round_bound,
)
from aldsgd.theory.mixing import MOST_ENUMERATED
from aldsgd.theory.phase_rows import PhaseResult, check_connectivity, check_sampled_rate, join_phases, worst_phase
from aldsgd.theory.setting import Setting
from aldsgd.theory.verdicts import Result, as_rate, largest_error, undefined

if TYPE_CHECKING:
    from aldsgd.theory.led_matrices import LedPhase

#: A sample counts as complete if each of its values came up this many times.
FEWEST_REPEATS = 4
#: The adversary does not play longer periods.
LONGEST_PLAYED = 1024


def check_led_phases(setting: Setting) -> dict[str, Result]:
    """The rows on C, from the matrices that the method's own step gives in each phase."""
    phases = setting.reading.led_phases
    if isinstance(phases, str):
        return dict.fromkeys((*LEADER_ROWS, "consensus"), undefined(phases))
    found, steps = [_check_phase(setting, phase) for phase in phases], [phase.steps for phase in phases]
    rows = dict.fromkeys(RANGE_ROWS, undefined("it needs the closed form of unedited AL-DSGD"))
    for key in ("mixing_rows", "mixing_columns", "worst_rate"):
        rows[key] = worst_phase([each[key] for each in found], steps)
    if rows["worst_rate"].holds:  # the phase with the largest lower bound need not have the largest upper bound
        worst, high = rows["worst_rate"], max(each["worst_rate"].largest for each in found)
        rows["worst_rate"] = worst if high == worst.largest else as_worst_case(worst.low, high)
    judged = [
        PhaseResult(phase.steps, phase.groups(setting.worker_count), each["connected"], each["random_rate"])
        for phase, each in zip(phases, found, strict=True)
    ]
    rows["random_rate"] = join_phases(judged)[1]
    judged = [
        result._replace(rate=each["consensus"], matrices=phase.consecutive)
        for result, phase, each in zip(judged, phases, found, strict=True)
    ]
    rows["connected"], rows["consensus"], rows["steady"] = join_phases(judged)
    return rows


def _check_phase(setting: Setting, phase: "LedPhase") -> dict[str, Result]:
    n, behaviour = setting.worker_count, setting.reading.behaviour
    groups = phase.groups(n)
    is_split = len(groups.sources) > 1
    # The workers' mean stays if their rows give each worker the total weight 1, and centres and copies none.
    kept = np.arange(phase.choices[0].shape[1]) < n
    variances = [np.square(each[:, :n].sum(axis=1) - kept).sum(axis=1).mean() / n for each in phase.choices]
    rows = {
        "connected": check_connectivity(groups, setting.worker_names, phase.sample),
        "mixing_rows": largest_error((each.sum(axis=2) - 1 for each in phase.choices), is_sample=not phase.is_exact),
        "mixing_columns": as_column_error([variances[k] for k in phase.period], phase.is_exact),
    }
    if not rows["mixing_rows"].holds:
        return rows | dict.fromkeys(
            ("random_rate", "worst_rate", "consensus"), undefined("the rows of C do not sum to 1")
        )

    is_fixed = all(len(matrices) == 1 for matrices in phase.choices)
    remembers = behaviour.remembers_scores and not is_fixed
    # With a memory, the rate is not that of the method, but it may find that the sample shows nothing.
    rate = REMEMBERED if remembers and phase.sample is None else _check_random_rate(phase, is_split)
    if is_fixed or phase.sample is not None and rate.method == "none":
        worst = rate
    else:
        worst = _check_worst_case(phase, 0.0 if remembers else np.nan_to_num(rate.low), needs_upper_bound=remembers)
    consensus = judge_consensus(rate, worst, remembers=remembers, is_split=is_split)
    rate = REMEMBERED if remembers else rate
    if behaviour.copies and not is_split:
        # These rates hold for any values of the copies, whereas a run starts with particular ones.
        doubt = undefined("its stored copies do not contract from every state, but a run may not reach such a state")
        worst = worst if worst.holds is not False else doubt
        consensus = as_upper_bound(consensus) if consensus.holds else doubt if consensus.holds is False else consensus
    return rows | {"random_rate": rate, "worst_rate": worst, "consensus": consensus}


def _check_random_rate(phase: "LedPhase", is_split: bool) -> Result:
    if phase.sample is not None:
        rate = check_sampled_rate(phase.sample)
        if not (rate.holds and phase.edges_repeat):
            return rate
        # The sample averages over many steps, so it hides how far the rate moves with the weights.
        rates = [rate, *(_check_random_rate(stretch, is_split) for stretch in phase.stretches)]
        return as_rate(np.min([each.low for each in rates]), np.max([each.largest for each in rates]), "estimate")
    if phase.is_exact:
        low = high = rate_of_choices(phase.choices, phase.period)
    else:
        low, high = rate_interval(phase.choices, phase.period)
    if is_split:  # such groups keep their difference, whatever rounding or sampling suggests
        low, high = max(low, 1.0), max(high, 1.0)
    return as_rate(low, high, "exact" if phase.is_exact else "estimate")


def _check_worst_case(phase: "LedPhase", low: float, *, needs_upper_bound: bool) -> Result:
    """Bound the rate for the worst losses, which is at least ``low``. Of changing weights, the worst ones count."""
    stretches = phase.stretches or (phase,)
    low, period = max(low, *map(_play, stretches)), stretches[0].period
    if low < BELOW_ONE and phase.edges_repeat and (phase.is_exact or needs_upper_bound):
        # A bound for any choice from any stretch also holds while the weights move from one to the next.
        pooled = [np.concatenate(each) for each in zip(*(stretch.choices for stretch in stretches), strict=True)]
        if (high := _upper_bound(pooled, period)) < BELOW_ONE or phase.is_exact:
            return as_worst_case(low, max(low, high), "bounds" if phase.is_exact else "estimate")
    if low < BELOW_ONE and needs_upper_bound:
        floors = (np.array([each.min(axis=0) for each in stretch.choices]) for stretch in stretches)
        if all(map(worst_case.always_contracts, floors)):
            return Result(f"{round_bound(low, math.floor)} ≤ r < 1", True, low, 1.0, "estimate")
    if phase.edges_repeat:
        return as_worst_case(low, math.inf, "bounds" if phase.sample is None else "estimate")
    # A few random edges show a divergence, but may happen to leave the workers apart.
    no_bound = undefined("no bound on the worst case was found, since its edges do not repeat")
    return as_worst_case(low, math.inf, "estimate") if low > AT_MOST_ONE else no_bound


def _play(phase: "LedPhase") -> float:
    if len(phase.period) > LONGEST_PLAYED:
        return 0.0
    choices = [_distinct_matrices(matrices)[0][:1024] for matrices in phase.choices]
    return greedy_rate([choices[k] for k in phase.period], starts=2 if len(phase.period) < 64 else 1)


def _upper_bound(samples: Sequence[np.ndarray], period: Sequence[int]) -> float:
    """A sample soon has every pair of rows. It comes close to all whole matrices only if those are few."""
    choices, counts = zip(*map(_distinct_matrices, samples), strict=True)
    high = worst_case.pairwise_bound(choices, period)
    is_complete = all(len(each) == 1 or each.min() >= FEWEST_REPEATS for each in counts)
    if is_complete or samples[0].shape[1] <= MOST_ENUMERATED:
        return min(high, worst_case.listed_upper_bound(choices, period))
    return high


def _distinct_matrices(matrices: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the different matrices of a sample, and how often each came up."""
    rows = matrices.reshape(len(matrices), -1)
    fingerprints = (rows @ np.random.default_rng(0).random(rows.shape[1])).round(9)  # which ignore rounding
    _, first, counts = np.unique(fingerprints, True, return_counts=True)
    return matrices[first], counts
