"""Decide which steps of a recorded schedule describe its long run, and whether there are enough of them.

A warm-up such as one initial all-reduce can hide a permanent split, so the first steps never count by themselves.
"""

import hashlib
from collections.abc import Iterable
from itertools import pairwise
from typing import Any, NamedTuple

import numpy as np

from aldsgd.graphs.groups import Groups
from aldsgd.support.errors import amount
from aldsgd.theory.samples import drifts, looks_independent
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import name_steps

#: A split must last the first number of steps, and the second unless the separate groups form again and again.
_SHORTEST_SPLIT, _LONG_SPLIT = 8, 32
#: Steps without a period must form their groups this many times before anything is concluded from them.
_FEWEST_BLOCKS = 3
#: A recording of this many steps is long enough to count as a sample.
_SAMPLED_STEPS = 1024
_NO_PERIOD = "No period was found, so the results describe {}."


class MixingSequence(NamedTuple):
    """Mixing matrices that are repeated for ever.

    Attributes:
        matrices: one period, (T, n, n).
        names: the workers' labels, if they have any.
        notes: a sentence for each assumption that was made.
        is_sample: whether the matrices are only a sample of a schedule that does not repeat.
        drifts: whether that sample changes over time.
        is_independent: whether it passes for independent random draws.
        rhythm: the number of steps after which the distribution of its steps repeats.
        is_short: whether it is too short to test that.
        is_inconclusive: whether it is too short even to show which workers are connected.
        is_abridged: whether the period is too long to be stored, so that each of its matrices is given only once.
        may_be_recording: whether the matrices are a list of which nobody has said that it repeats.
        first_step: the number of the first matrix among the steps that were read.
        is_after_split: whether the steps before that one connect more workers.
        steps: the phase of a run that the matrices stand for; None for a list or a recording.
        missed: matrices (D, n, n) of single steps outside the sample, above all those of kinds that it lacks.
    """

    matrices: np.ndarray
    names: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    is_sample: bool = False
    drifts: bool = False
    is_independent: bool = False
    rhythm: int = 1
    is_short: bool = False
    is_inconclusive: bool = False
    is_abridged: bool = False
    may_be_recording: bool = False
    first_step: int = 0
    is_after_split: bool = False
    steps: range | None = None
    missed: np.ndarray | None = None

    @property
    def seen(self) -> np.ndarray:
        """All matrices that are known to occur, which a claim about every step has to cover."""
        return self.matrices if self.missed is None else np.concatenate([self.matrices, self.missed])

    @property
    def misses_growth(self) -> bool:
        """Whether steps outside the sample can move a model much further beyond the others than those in it can."""
        if self.missed is None:
            return False
        inside, outside = (np.abs(each).sum(axis=2).max() - 1 for each in (self.matrices, self.missed))
        return bool(outside > max(2 * inside, 1e-6))


def digest(matrix: np.ndarray, decimals: int = 12) -> bytes:
    """Return a key that is the same for matrices with the same edges and equal decimals."""
    used = matrix != 0
    weights = matrix[used]
    # Rounding would make fading weights equal, and so show a period that the schedule does not have.
    is_tiny = np.abs(weights) < 10.0 ** (1 - decimals)
    weights = np.where(is_tiny, weights, weights.round(decimals))
    return hashlib.sha1(np.packbits(used).tobytes() + weights.tobytes(), usedforsecurity=False).digest()


class Recording:
    """The matrices of consecutive steps. Matrices with the same edges and equal ``decimals`` are stored once."""

    def __init__(self, matrices: Iterable[np.ndarray], *, decimals: int = 12) -> None:
        self.distinct: list[np.ndarray] = []
        self.ids: list[int] = []
        places: dict[bytes, int] = {}
        for matrix in matrices:
            self.ids.append(places.setdefault(digest(matrix, decimals), len(places)))
            if len(places) > len(self.distinct):
                self.distinct.append(matrix)

    def __len__(self) -> int:
        return len(self.ids)

    def excerpt(self, steps: range, *notes: str, **flags: Any) -> MixingSequence:
        """Return these steps as the sequence to check. ``flags`` are further attributes of it."""
        matrices = np.array([self.distinct[self.ids[step]] for step in steps])
        return MixingSequence(matrices, notes=notes, first_step=steps.start, **flags)

    def groups(self, steps: range) -> Groups:
        used = np.zeros(self.distinct[0].shape, dtype=bool)
        for index in {self.ids[step] for step in steps}:
            used |= self.distinct[index] != 0
        return groups_of_matrices([used])

    def period(self, start: int = 0) -> int | None:
        """Return the shortest period that the steps from ``start`` on show at least twice."""
        ids = np.array(self.ids[start:])
        return next((p for p in range(1, len(ids) // 2 + 1) if np.array_equal(ids[p:], ids[:-p])), None)

    def blocks(self, start: int = 0) -> list[range]:
        """Cut the steps from ``start`` on into the shortest blocks that each form the same groups as all of them do.

        The steps after the last block connect fewer workers.
        """
        steps, blocks = range(start, len(self)), []
        whole, used = self.groups(steps), np.eye(len(self.distinct[0]), dtype=bool)
        for step in steps:
            edges = self.distinct[self.ids[step]] != 0
            if step > start and not (edges & ~used).any():
                continue
            used |= edges
            if groups_of_matrices([used]) == whole:
                blocks.append(range(start, step + 1))
                start, used = step + 1, np.eye(len(used), dtype=bool)
        return blocks


def _late_split(recording: Recording, blocks: list[range]) -> range | None:
    """Return the last steps, if they keep workers apart for much longer than any earlier steps did."""
    rest = range(blocks[-1].stop, len(recording))
    if len(rest) < _SHORTEST_SPLIT or len(rest) <= 2 * max(map(len, blocks)):
        return None
    # In one period of the one-peer exponential graph, only the first step connects all workers, too.
    return rest if len(rest) >= _LONG_SPLIT or len(recording.blocks(rest.start)) >= _FEWEST_BLOCKS else None


def _fades(recording: Recording) -> bool:
    """Return whether the matrices come closer to the identity from each quarter of the steps to the next."""
    distances = np.array([np.abs(matrix - np.eye(len(matrix))).sum() for matrix in recording.distinct])
    movement = [quarter.sum() for quarter in np.array_split(distances[recording.ids], 4)]
    shrinks = all(earlier > later for earlier, later in pairwise(movement))
    return len(recording) >= 2 * _SHORTEST_SPLIT and shrinks and movement[0] > 1.5 * movement[-1]


def judge_list(recording: Recording) -> MixingSequence:
    """Choose the steps of a list that may be one period, or the recording of a run."""
    length, blocks = len(recording), recording.blocks()
    everything, if_period = range(length), f"If they are one period, add --period {length}."
    if rest := _late_split(recording, blocks):
        note = (
            f"The {length} matrices are a recording that does not repeat, so its warm-up, "
            f"{name_steps(range(rest.start))}, is left out. {if_period}"
        )
        return recording.excerpt(rest, note, is_after_split=True)
    if _fades(recording):
        note = f"The {length} matrices are a recording whose weights shrink over time. {if_period}"
        return recording.excerpt(everything, note, is_sample=True, drifts=True)
    if length >= 3 * blocks[-1].stop and len(blocks) == 1:
        note = f"The {length} matrices repeat. The groups that they form depend on {name_steps(blocks[0])}."
        return recording.excerpt(everything, note)
    if length <= _SHORTEST_SPLIT or recording.period():
        return recording.excerpt(everything)
    apart = max(*(block[:-1] for block in blocks), range(blocks[-1].stop, length), key=len)
    if len(apart) >= _SHORTEST_SPLIT and 3 * len(apart) > length:  # as before one final all-reduce
        groups = recording.groups(apart).describe(most=16)
        note = f"The {length} matrices repeat. As a recording, {name_steps(apart)} would leave {groups}."
        return recording.excerpt(everything, note)
    note = f"The rates take the {length} matrices as one period. They show no shorter one."
    return recording.excerpt(everything, note)


def judge_probe(recording: Recording) -> MixingSequence:
    """Choose the steps that describe an endless schedule, of which the recording is the beginning."""
    everything, blocks, is_long = range(len(recording)), recording.blocks(), len(recording) >= _SAMPLED_STEPS
    groups, periodic = recording.groups(everything), _find_period(recording)
    may_connect_later = not groups.connected and len(recording) < _SHORTEST_SPLIT
    if periodic and (is_long or recording.groups(periodic[0]) == groups and not may_connect_later):
        return recording.excerpt(*periodic)
    if is_long:  # the second half is a sample of a random schedule
        steps = everything[len(recording) // 2 :]
        sample = recording.excerpt(steps, _NO_PERIOD.format(name_steps(steps)), is_sample=True)
        changes = drifts(sample.matrices)
        return sample._replace(drifts=changes, is_independent=not changes and looks_independent(sample.matrices))
    if rest := _late_split(recording, blocks):
        note = f"The warm-up, {name_steps(range(rest.start))}, does not recur in later steps, and is left out."
        return recording.excerpt(rest, note, is_sample=True, is_short=True, is_after_split=True)
    if len(blocks) < _FEWEST_BLOCKS or may_connect_later:
        note = f"The reading ended after {amount(len(recording), 'step')}, which is too early to see the long run."
        return recording.excerpt(everything, note, is_sample=True, is_short=True, is_inconclusive=True)
    fades = _fades(recording)
    note = _NO_PERIOD.format(name_steps(everything)) + " The weights shrink over these steps." * bool(fades)
    return recording.excerpt(everything, note, is_sample=True, drifts=fades, is_short=True)


def _find_period(recording: Recording) -> tuple[range, str] | None:
    """Return one period of all steps, or else of the second half, and a note on it."""
    length = len(recording)
    for start in (0, length // 2):
        if period := recording.period(start):
            note = f"The period of {period} that was found in steps {start} to {length - 1} continues."
            note += " Earlier steps differ and are left out." if start else ""
            if recording.groups(range(length)).connected and not recording.groups(range(start, length)).connected:
                note += " They do connect all workers, which suffices if they recur with a longer period."
            first = start + -start % period
            return range(first, first + period), note
    return None
