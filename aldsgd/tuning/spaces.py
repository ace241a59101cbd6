"""The search space of one method, and the trials that are drawn from it."""

import math
from collections.abc import Callable, Collection, Iterator, Mapping
from functools import cache
from itertools import product
from typing import Any

import numpy as np

from aldsgd.method.ranges import Range

#: What is tried for one option: a list of values, or a range.
Axis = list[Any] | Range
#: The value of each searched option in one trial.
Point = dict[str, Any]
#: This many Sobol points are enough to find the distinct ones of the largest budget.
_LOG2_DRAWS = 13
#: The learning rate and AL-DSGD's four coefficients, which are the first options of AL-DSGD and of its variants.
_SHARED_COLUMNS = 5
#: The number of random orders from which each further column is chosen.
_CANDIDATES = 2000


@cache
def _latin_hypercube(count: int, columns: int) -> np.ndarray:
    """Return points (count, columns) in the unit cube. Each column has the values k / (count + 1) in its own order.

    A column after the first five does not change those before it, so a variant tries the values that AL-DSGD tries.
    """
    from scipy.stats import qmc  # only here, since it takes a second to load

    rng = np.random.default_rng(0)
    first = max(1, min(columns, _SHARED_COLUMNS, count - 2))  # with fewer points, the optimiser repeats columns
    ranks = qmc.LatinHypercube(first, optimization="random-cd", rng=rng).random(count).argsort(0).argsort(0)
    centred = 2 * ranks - (count - 1)  # whole numbers, so that no choice depends on rounding
    for _ in range(first, columns):
        candidates = rng.permuted(np.tile(centred[:, 0], (_CANDIDATES, 1)), axis=1)
        if count == 3 and centred.shape[1] >= 3:  # no new order is left, but the middle one may pass the default trial
            candidates += (candidates == 0) * rng.choice([-1, 1], (_CANDIDATES, 1))
        least_correlated = np.abs(candidates @ centred).max(axis=1).argmin()
        centred = np.column_stack([centred, candidates[least_correlated]])
    return (centred + count + 1) / (2 * (count + 1))


def _shares(count: int, columns: int) -> Iterator[np.ndarray]:
    """Yield ``count`` points that cover the unit cube, and then further ones to replace those that repeat a trial."""
    from scipy.stats import qmc

    if columns > 1:  # in one dimension, the Sobol sequence is as even, and a larger budget keeps its points
        yield from _latin_hypercube(count, columns)
    yield from qmc.Sobol(columns, scramble=False).random_base2(_LOG2_DRAWS)[1:]


def draw_points(
    space: Mapping[str, Axis],
    budget: int,
    *,
    defaults: Mapping[str, Any],
    integers: Collection[str] = (),
    effective: Callable[[Point], Point] = dict,
) -> list[Point]:
    """Return the whole grid if it fits the budget, and otherwise ``budget`` distinct points.

    As in DomainBed, the first of these has the defaults. The others form an optimised Latin hypercube, so that the
    values of no two options rise together.

    Args:
        space: What is tried for each option.
        budget: The number of trials.
        defaults: The default of each option. The middle of an axis replaces a default outside it.
        integers: The options that take only whole numbers.
        effective: Returns a point without the options that have no effect in it.
    """

    def value_at(name: str, share: float) -> Any:
        axis = space[name]
        if isinstance(axis, list):
            return axis[int(share * len(axis))]
        return round(axis.at(share)) if name in integers else axis.at(share)

    def candidates() -> Iterator[tuple[Any, ...]]:
        lists = [axis for axis in space.values() if isinstance(axis, list)]
        if len(lists) == len(space) and math.prod(map(len, lists)) <= budget:
            yield from product(*lists)
            return
        yield tuple(defaults[name] if defaults[name] in axis else value_at(name, 0.5) for name, axis in space.items())
        yield from (tuple(map(value_at, space, shares)) for shares in _shares(budget - 1, len(space)))

    seen, points = list[tuple[Any, ...]](), list[Point]()
    for values in candidates():
        if values not in seen:
            seen.append(values)
            if (point := effective(dict(zip(space, values, strict=True)))) not in points:
                points.append(point)
        if len(points) == budget:
            break
    return points
