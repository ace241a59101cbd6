"""Collect the mixing matrices of a method whose weights depend on the losses, by running its step.

All orders of the losses are listed if only the order matters and there are few workers. Otherwise they are sampled.
"""

import math
from dataclasses import replace
from itertools import chain, permutations
from typing import NamedTuple

import numpy as np

from aldsgd.al_dsgd import ALDSGD
from aldsgd.graphs import Rotation
from aldsgd.method.algorithm import Algorithm, is_plain, nested
from aldsgd.method.step import Step
from aldsgd.theory.mixing import LATE_STEP
from aldsgd.theory.running_step import (
    Draw,
    RunningStep,
    are_equal,
    declared_obstacle,
    observed_obstacle,
    reacts_to_losses,
    read_steps,
)

MOST_SAMPLED_WORKERS = 64
#: So many steps are read to find the period.
READ_STEPS = 1024
#: The number of times that the step is run for up to 16 workers, and at least for each different step of the period.
RUNS, LEAST_RUNS = 4096, 64
#: The limit on the entries of all matrices that are kept.
MOST_ENTRIES = 2**24


class LedMatrices(NamedTuple):
    """The matrices M of a method late in a run, or the reason why it has none.

    Attributes:
        obstacle: Why no matrices describe the method. If it is not empty, the other attributes are.
        choices: Equally likely matrices (D, n, n) for each different step.
        period: The position in ``choices`` of each step of one period.
        earlier: A sample of the matrices (D, n, n) from the rest of the run.
        is_exact: Whether ``choices`` are all possible matrices, and not a sample.
        has_random_edges: Whether the steps differ at random in more than the losses, as those of MATCHA do.
    """

    obstacle: str = ""
    choices: tuple[np.ndarray, ...] = ()
    period: tuple[int, ...] = ()
    earlier: np.ndarray = np.empty((0, 0, 0))
    is_exact: bool = False
    has_random_edges: bool = False

    @property
    def mean_weights(self) -> np.ndarray:
        """The mean absolute weight (n, n) that worker i gives to worker j, without what rounding has left."""
        weights = np.mean([np.abs(matrices).mean(axis=0) for matrices in self.choices], axis=0)
        return np.where(weights > 1e-13, weights, 0.0)


def depends_on_losses(method: Algorithm, lr: float) -> bool:
    """Return whether the losses, or other scores of the workers, take part in the method's averaging."""
    if method.asynchronous:
        return False
    steps = read_steps(method, range(READ_STEPS))
    if any(isinstance(inner, ALDSGD) for inner in nested(method)) or any(step.losses for step in steps):
        return True
    return not (is_plain(method) or declared_obstacle(method, steps)) and reacts_to_losses(method, lr, range(32))


def collect_matrices(method: Algorithm, lr: float) -> LedMatrices:
    """Run the steps of a method on random losses, and return their matrices."""
    if method.n > MOST_SAMPLED_WORKERS:
        return LedMatrices(f"its matrices are sampled only for up to {MOST_SAMPLED_WORKERS} workers")
    steps = read_steps(method, range(LATE_STEP, LATE_STEP + READ_STEPS))
    kinds = [_without_scores(step) for step in steps]
    found = _find_period(kinds)
    # A state may act only once in a while, as an outer momentum does.
    watched = range(min(max(2 * (found or 0), 128), 512) if method.state else 16)
    times = chain(watched, (LATE_STEP + t for t in range(16)))
    if obstacle := declared_obstacle(method, steps) or observed_obstacle(method, lr, times):
        return LedMatrices(obstacle)
    if found is None and method.tells_time:
        return LedMatrices("its coefficients keep changing over time")

    length = found or _declared_period(method)
    keys = kinds[:length] if found else list(range(length))
    phases = {key: phase for phase, key in reversed(list(enumerate(keys)))}
    count = max(RUNS * 16 // max(method.n, 16) // len(phases), LEAST_RUNS)
    if count * len(phases) * method.n**2 > MOST_ENTRIES:
        return LedMatrices("its period has too many different steps for this number of workers")
    run, rng = RunningStep(method, lr), np.random.default_rng(0)
    # Steps that are random by themselves are drawn anew in each period.
    stride = 0 if found and steps[found:] == steps[:-found] else length
    starts = [LATE_STEP + phase for phase in phases.values()]
    is_listed = not stride and math.factorial(method.n) * len(starts) <= 2 * RUNS
    is_listed = is_listed and all(_depends_on_order_only(run, t, rng) for t in starts)

    def matrices_from(t: int) -> np.ndarray:
        if is_listed:
            orders = np.array(list(permutations(range(1, method.n + 1)))) / (method.n + 1)
            return np.array([run(t, Draw(losses, 0)).of_models for losses in orders])
        return np.array([run(t + k * stride, Draw.random(method.n, rng)).of_models for k in range(count)])

    choices = tuple(map(matrices_from, starts))
    is_fixed = all(np.ptp(matrices, axis=0).max() < 1e-12 for matrices in choices)
    earlier = [*range(64), *rng.integers(LATE_STEP, size=64).tolist()]
    return LedMatrices(
        choices=tuple(matrices[:1] for matrices in choices) if is_fixed else choices,
        period=tuple(map(list(phases).index, keys)),
        earlier=np.array([run(t, Draw.random(method.n, rng)).of_models for t in earlier]),
        is_exact=is_listed or is_fixed,
        has_random_edges=found is None,
    )


def _without_scores(step: Step) -> Step:
    """Random scores make every step different, although the edges and the rule repeat."""
    return replace(step, judge="batch") if isinstance(step.judge, tuple) else step


def _find_period(steps: list[Step]) -> int | None:
    numbers: dict[Step, int] = {}
    ids = [numbers.setdefault(step, len(numbers)) for step in steps]
    return next((period for period in range(1, len(ids) // 2 + 1) if ids[period:] == ids[:-period]), None)


def _declared_period(method: Algorithm) -> int:
    """Return the number of steps after which the distribution of a random method's steps repeats."""
    periods = [1]
    for inner in nested(method):
        rotation = getattr(inner, "rotation", None)
        if isinstance(rotation, Rotation):
            periods.append(rotation.count if rotation.order == "uniform" else 6)
        periods += [value for name in ("period", "tau") if isinstance(value := getattr(inner, name, None), int)]
    return math.lcm(*filter(None, periods))


def _depends_on_order_only(run: RunningStep, t: int, rng: np.random.Generator) -> bool:
    for _ in range(16):
        one, other = Draw.random(run.n, rng), Draw.random(run.n, rng)
        reordered = other._replace(losses=np.sort(other.losses)[one.losses.argsort().argsort()])
        if not are_equal(run(t, one).of_models, run(t, reordered).of_models):
            return False
    return True
