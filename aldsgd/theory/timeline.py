"""Read what a method or a schedule does at each step of a run, and cut the run into phases.

Equal steps are of the same *kind*. A step's *form* is what remains of it without its random parts, such as MATCHA's
edges. In a phase, the kinds repeat, or only the forms do (a random phase), or neither does (the weights keep changing).
"""

from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple, Protocol

import numpy as np

from aldsgd.support.progress import with_progress

#: At least so many steps are read, so that a short run shows its period too.
LEAST_STEPS = 4096
#: A phase with fewer steps, such as one final all-reduce, has no long run of its own.
BRIEF = 64
#: Steps that would form more phases count as one phase without a period.
MOST_PHASES = 16
#: The total size of the steps after which the reading ends if the rest looks the same, and after which it ends anyway.
#: A step of a new kind counts ``NEW_KIND`` times, because it has to be built, compared and kept.
READING_BUDGETS, NEW_KIND = (2**27, 2**30), 32
#: So many first steps cost nothing if the method returns an object that was seen before, however large it is.
FREE_STEPS = 2**17
#: So many steps are compared with the last phase if the rest of the run is not read.
SPOT_CHECKS = 512


class Phase(NamedTuple):
    """Consecutive steps of a run.

    Attributes:
        steps: Their numbers.
        period: The number of steps after which their kinds repeat; 0 if they do not. A brief phase is its own period.
        rhythm: The same for their forms.
    """

    steps: range
    period: int
    rhythm: int


class _HasSteps(Protocol):
    @property
    def steps(self) -> range | None: ...


class Timeline(NamedTuple):
    """The steps of a run.

    Attributes:
        kinds: The different steps, in the order in which they first appear.
        ids: The position in ``kinds`` of each step that was read. Any later steps of the run were only sampled.
        form_ids: For each kind, a number that is the same for kinds with the same form.
        phases: The phases, which together are the whole run.
    """

    kinds: list[Any]
    ids: list[int]
    form_ids: list[int]
    phases: list[Phase]

    @property
    def notes(self) -> tuple[str, ...]:
        """A sentence on the steps that were not read, if there are any."""
        unread = range(len(self.ids), self.phases[-1].steps.stop)
        return (f"Only a sample of {name_steps(unread)} was read.",) if unread else ()

    def first_times(self, steps: range) -> list[int]:
        """Return the first of these steps of each kind."""
        _, places = np.unique(self.ids[steps.start : steps.stop], return_index=True)
        return sorted((steps.start + places).tolist())

    def missed_times(self, steps: range, sample: Sequence[int], most: int) -> list[int]:
        """Return up to ``most`` of these steps of kinds that a sample lacks, and as many that were not read."""
        sampled = {self.ids[t] for t in sample if t < len(self.ids)}
        counts = Counter(self.form_ids[kind] for kind in self.ids[steps.start : steps.stop])
        missed = [t for t in self.first_times(steps) if self.ids[t] not in sampled]
        np.random.default_rng(0).shuffle(missed)  # which spreads those with equally rare forms over the run
        missed.sort(key=lambda t: counts[self.form_ids[self.ids[t]]])
        return missed[:most] + _spread(range(max(len(self.ids), steps.start), steps.stop), most)


def _spread(steps: range, most: int) -> list[int]:
    """Return one step from each of at most so many equal stretches. It is random, so that no period hides from it."""
    length, rng = len(steps) // most + 1, np.random.default_rng(0)
    return [min(start + int(rng.integers(length)), steps[-1]) for start in steps[::length]]


def name_steps(steps: range) -> str:
    return f"step {steps[0]}" if len(steps) == 1 else f"steps {steps[0]} to {steps[-1]}"


def long_run[P: _HasSteps](phases: Sequence[P]) -> P:
    """Return the last phase that is not brief."""
    return next((phase for phase in reversed(phases) if phase.steps is None or len(phase.steps) >= BRIEF), phases[-1])


def read_timeline(
    step_at: Callable[[int], Any], steps: int, *, form_of: Callable[[Any], Hashable], size: int
) -> Timeline:
    """Read a run of so many steps.

    Args:
        step_at: t -> a hashable description of step t.
        size: How much work it is to read one step, as about the length of its text.
    """
    reader = _Reader(step_at, form_of)
    for budget in READING_BUDGETS:
        reader.read(steps, budget // size)
        phases = _find_phases(np.array(reader.ids), np.array(reader.form_ids)[reader.ids])
        if len(reader.ids) >= steps:
            break
        last = phases[-1]
        if len(last.steps) >= BRIEF and reader.continues(last, range(len(reader.ids), steps)):
            phases[-1] = last._replace(steps=range(last.steps.start, steps))
            break
    else:
        phases.append(Phase(range(len(reader.ids), steps), 0, 0))
    # What changes after the end of the run does not count.
    if len(reader.ids) > steps and (len(phases) > 1 or not phases[0].rhythm):
        phases = _find_phases(np.array(reader.ids[:steps]), np.array(reader.form_ids)[reader.ids[:steps]])
    return Timeline(list(reader.kinds), reader.ids, reader.form_ids, phases)


class _Reader:
    def __init__(self, step_at: Callable[[int], Any], form_of: Callable[[Any], Hashable]) -> None:
        self.step_at, self.form_of = step_at, form_of
        self.kinds: dict[Hashable, int] = {}
        self.forms: dict[Hashable, int] = {}
        self.ids: list[int] = []
        self.form_ids: list[int] = []  # of each kind
        self._by_identity: dict[int, int] = {}  # most methods return the same objects, whose hashes take long
        self._work = 0

    def read(self, steps: int, budget: int) -> None:
        for t in with_progress(range(len(self.ids), max(steps, LEAST_STEPS)), "Reading the run"):
            if t >= LEAST_STEPS // 4 and self._work + NEW_KIND * len(self.kinds) > budget:
                return
            try:
                step = self.step_at(t)
            except Exception:
                if t < steps:
                    raise
                return  # a schedule may end with its run
            kind = self._by_identity.get(id(step))
            self._work += kind is None or t >= FREE_STEPS
            if kind is None:
                kind = self.kinds.setdefault(step, len(self.kinds))
                if kind == len(self.form_ids):
                    self._by_identity[id(step)] = kind
                    self.form_ids.append(self.forms.setdefault(self.form_of(step), len(self.forms)))
            self.ids.append(kind)

    def continues(self, phase: Phase, later: range) -> bool:
        """Return whether a sample of the later steps, with the last ones, follows the pattern of a phase."""
        if not phase.rhythm:
            return True
        for t in (*_spread(later, SPOT_CHECKS), *later[-BRIEF:]):
            kind = self.ids[phase.steps[(t - phase.steps.start) % (phase.period or phase.rhythm)]]
            step = self.step_at(t)
            if phase.period and self.kinds.get(step) != kind:
                return False
            if self.forms.get(self.form_of(step)) != self.form_ids[kind]:
                return False
        return True


def _find_phases(kinds: np.ndarray, forms: np.ndarray) -> list[Phase]:
    phases = []
    for stretch, period in _split(kinds, range(len(kinds))):
        for steps, rhythm in [(stretch, period)] if period else _split(forms, stretch):
            # The forms may reveal a periodic phase that was too short to be found among random steps.
            repeating, own = (steps, period) if period else _longest_stretch(kinds, steps)
            if repeating != steps:
                own = len(steps) if len(steps) < BRIEF else 0
            phases.append(Phase(steps, own, own or rhythm))
    return phases


def _split(ids: np.ndarray, steps: range) -> list[tuple[range, int]]:
    """Cut steps into stretches, each with its period or 0. The longest periodic stretches are taken first."""
    stretches: list[tuple[range, int]] = []
    waiting = [steps]
    while waiting:
        rest = waiting.pop()
        found, period = _longest_stretch(ids, rest)
        # Random steps repeat by chance, but not for long.
        if found != rest and len(found) < max(BRIEF, len(rest) // 16):
            found, period = rest, 0
        stretches.append((found, period))
        waiting += filter(None, [range(rest.start, found.start), range(found.stop, rest.stop)])
        if len(stretches) + len(waiting) > MOST_PHASES:
            return [(steps, 0)]
    stretches.sort(key=lambda stretch: stretch[0].start)
    for k, j in pairwise(range(len(stretches))):  # steps that fit both patterns belong to the earlier one
        (earlier, period), (later, later_period) = stretches[k], stretches[j]
        end = earlier.stop
        while period and end < later.stop - max(2 * later_period, 1) and ids[end] == ids[end - period]:
            end += 1
        stretches[k], stretches[j] = (range(earlier.start, end), period), (range(end, later.stop), later_period)
    return stretches


def _longest_stretch(ids: np.ndarray, steps: range) -> tuple[range, int]:
    """Return the longest periodic stretch through any of eight evenly spaced steps, and its period."""
    best = range(0), 0
    for anchor in steps[:: len(steps) // 8 + 1]:
        if anchor not in best[0]:
            length, period = _periodic_prefix(ids[anchor : steps.stop].tolist())
            start = anchor
            while period and start > steps.start and ids[start - 1] == ids[start - 1 + period]:
                start -= 1
            best = max(best, (range(start, anchor + length), period), key=lambda stretch: len(stretch[0]))
    return best


def _periodic_prefix(ids: list[int]) -> tuple[int, int]:
    """Return the length and the period of the longest prefix that holds two periods, from its longest border."""
    borders, border, found = [0] * len(ids), 0, (0, 0)
    for end in range(1, len(ids)):
        while border and ids[end] != ids[border]:
            border = borders[border - 1]
        borders[end] = border = border + (ids[end] == ids[border])
        if 2 * border > end:
            found = end + 1, end + 1 - border
    return found
