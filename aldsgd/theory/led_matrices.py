"""Collect the mixing matrices that a method's step has for random losses, phase by phase.

All orders of the losses are listed if only the order matters and there are few workers. Otherwise they are sampled.
A phase without a period is also represented by a few short stretches, each of which is treated as if it repeated.
"""

import math
from collections.abc import Collection
from typing import NamedTuple

import numpy as np

from aldsgd.graphs.groups import Groups
from aldsgd.support.progress import with_progress
from aldsgd.theory.mixing import all_orders
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.running_step import Draw, RunningStep, are_equal
from aldsgd.theory.sequence import sample_phase
from aldsgd.theory.spectra import groups_of_matrices
from aldsgd.theory.timeline import Phase, Timeline

MOST_SAMPLED_WORKERS = 64
#: The number of times that the steps of a phase are run for up to 16 workers, and at least for each kind of step.
RUNS, LEAST_RUNS = 4096, 64
#: A period with more kinds of steps is sampled like a phase without one.
MOST_KINDS = 64
#: The length of a stretch if the edges do not repeat within so many steps.
LONGEST_STRETCH = 32


class LedPhase(NamedTuple):
    """The matrices M of one phase.

    Attributes:
        steps: The steps of the phase.
        centres: The number of central models.
        choices: Equally likely matrices (D, N, N) for each kind of step. N counts central models and copies too.
        period: The position in ``choices`` of each step of one period.
        is_exact: Whether ``choices`` are all possible matrices, and not a sample.
        sample: For a phase without a period, its steps with one draw each. All that it has seen are the ``choices``.
        stretches: For such a phase, a few steps at its start, at its end, and where its weights are most extreme.
        edges_repeat: Whether each of these stretches is one period of the edges.
    """

    steps: range
    centres: int
    choices: tuple[np.ndarray, ...]
    period: tuple[int, ...] = (0,)
    is_exact: bool = False
    sample: MixingSequence | None = None
    stretches: tuple["LedPhase", ...] = ()
    edges_repeat: bool = True

    @property
    def consecutive(self) -> list[np.ndarray]:
        """The possible matrices (D, N, N) of each step of one period, or of the sample."""
        return [self.choices[k] for k in self.period] if self.sample is None else [*self.sample.matrices[:, None]]

    def mean_weights(self, n: int) -> np.ndarray:
        """Return the mean absolute weights between the n workers and the centres. A copy counts as its owner."""
        weights, rows = np.mean([np.abs(matrices).mean(axis=0) for matrices in self.choices], axis=0), n + self.centres
        return weights.reshape(-1, rows, len(weights) // rows, rows).sum(axis=(0, 2))

    def groups(self, n: int) -> Groups:
        """Return the groups of the n workers, whose models may pass through the centres."""
        found = groups_of_matrices([self.mean_weights(n)])
        return Groups(*([[i for i in group if i < n] for group in groups if group[0] < n] for groups in found))


def collect_matrices(run: RunningStep, timeline: Timeline, extremes: Collection[int]) -> list[LedPhase] | str:
    """Return the matrices of each phase, or the reason why they are not collected.

    ``extremes`` are the steps at which the leaders are known to be weakest and strongest.
    """
    if run.n > MOST_SAMPLED_WORKERS:
        return f"its matrices are sampled only for up to {MOST_SAMPLED_WORKERS} workers"
    rng = np.random.default_rng(0)
    return [
        _collect_period(run, timeline, phase, rng)
        if 0 < len(timeline.first_times(phase.steps[: phase.period])) <= MOST_KINDS
        else _collect_sample(run, timeline, phase, extremes, rng)
        for phase in timeline.phases
    ]


def _draw(run: RunningStep, rng: np.random.Generator) -> Draw:
    """Unlike the losses, the scores in a method's state are not assumed to have any particular size."""
    draw = Draw.random(run.n, rng)
    return draw._replace(losses=draw.losses * 10 ** rng.uniform(-2, 2)) if run.replaces_scores else draw


def _collect_sample(
    run: RunningStep, timeline: Timeline, phase: Phase, extremes: Collection[int], rng: np.random.Generator
) -> LedPhase:
    steps, overshoots = phase.steps, dict[int, float]()

    def draw_matrix(t: int) -> np.ndarray:
        matrix = run(t, _draw(run, rng)).of_models
        overshoots[t] = round(np.abs(matrix).sum(axis=1).max(), 9)
        return matrix

    sample = sample_phase(timeline, phase, draw_matrix)
    period = _period_of_edges(run, steps)
    length = period or min(LONGEST_STRETCH, len(steps))
    times = steps[0], steps[-1], max(overshoots, key=overshoots.__getitem__), *(t for t in extremes if t in steps)
    firsts = sorted({min(steps.index(t) // length, len(steps) // length - 1) * length for t in times})
    count = max(RUNS * 8 // max(run.size, 16) // len(firsts) // length, 16)

    def collect_stretch(times: range) -> LedPhase:
        choices = (np.array([draw_matrix(t) for _ in with_progress(range(count), "Running steps")]) for t in times)
        distinct = tuple(each[:1] if _are_all_equal(each) else each for each in choices)
        return LedPhase(times, run.method.centres, distinct, tuple(range(length)))

    stretches = tuple(collect_stretch(steps[first : first + length]) for first in firsts)
    return LedPhase(steps, run.method.centres, (sample.seen,), (0,), False, sample, stretches, bool(period))


def _period_of_edges(run: RunningStep, steps: range) -> int:
    """Return after how many steps everything but the weights repeats, or 0."""
    declared = map(run.method.step, steps[:320][-256:])  # a warm-up may begin without leaders
    edges = [([each.links for each in step.exchanges], step.losses, step.judge, step.acting) for step in declared]
    return next((p for p in range(1, min(LONGEST_STRETCH, len(edges) // 2) + 1) if edges[p:] == edges[:-p]), 0)


def _collect_period(run: RunningStep, timeline: Timeline, phase: Phase, rng: np.random.Generator) -> LedPhase:
    first_period = phase.steps[: phase.period]
    starts = timeline.first_times(first_period)

    def draw_matrices(start: int, count: int, order: np.ndarray | None = None) -> np.ndarray:
        """Run a step at different times of the phase, since a method may seed its own random numbers by the time."""
        times = range(start, phase.steps.stop, phase.period)
        matrices, shift = [], int(rng.integers(len(times)))
        for place in with_progress(rng.permutation(count).tolist(), "Running steps"):
            draw = _draw(run, rng)
            draw = draw if order is None else draw._replace(losses=np.sort(draw.losses)[order])
            matrices.append(run(times[place * len(times) // count - shift], draw).of_models)
        return np.array(matrices)

    choices, drawing = {}, set()
    for start in starts:
        choices[start] = draw_matrices(start, LEAST_RUNS)
        if run.has_drawn:  # so it may have rare outcomes that did not come up yet
            drawing.add(start)
    varying = [start for start in starts if start in drawing or not _are_all_equal(choices[start])]
    is_listed = not drawing and math.factorial(run.n) * len(varying) <= 2 * RUNS
    is_listed = is_listed and all(
        _are_all_equal(draw_matrices(start, 4, rng.permutation(run.n)))
        for start in varying
        for _ in range(max(LEAST_RUNS // len(varying), 6))
    )
    for start in starts:
        if start not in varying:
            choices[start] = choices[start][:1]
        elif is_listed:
            orders = with_progress((all_orders(run.n) + 1) / (run.n + 1), "Listing the orders of the losses")
            choices[start] = np.array([run(start, Draw(losses, 0)).of_models for losses in orders])
        else:
            count = RUNS * 16 // max(run.size, 16) // len(varying) - LEAST_RUNS
            choices[start] = np.array([*choices[start], *draw_matrices(start, max(count, 0))])
    places = {timeline.ids[start]: place for place, start in enumerate(starts)}
    period = tuple(places[timeline.ids[t]] for t in first_period)
    return LedPhase(phase.steps, run.method.centres, tuple(choices.values()), period, is_listed)


def _are_all_equal(matrices: np.ndarray) -> bool:
    return are_equal(matrices, matrices[:1])
