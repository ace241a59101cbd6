"""The search space of one method, and the trials that are drawn from it."""

import math
from collections.abc import Collection, Mapping
from itertools import product
from typing import Any

from aldsgd.method.ranges import Range

#: What is tried for one option: a list of values, or a range.
Axis = list[Any] | Range
#: The value of each searched option in one trial.
Point = dict[str, Any]
#: This many Sobol points are enough to find the distinct ones of the largest budget.
_LOG2_DRAWS = 13


def draw_points(
    space: Mapping[str, Axis], budget: int, *, defaults: Mapping[str, Any], integers: Collection[str] = ()
) -> list[Point]:
    """Return the whole grid if it fits the budget, and otherwise ``budget`` distinct points.

    As in DomainBed, the first of these has the defaults. The others follow the Sobol sequence without scrambling, so
    a larger budget keeps the earlier points, and spaces that begin with the same options get the same values for them.

    Args:
        space: What is tried for each option.
        budget: The number of trials.
        defaults: The default of each option. The middle of an axis replaces a default outside it.
        integers: The options that take only whole numbers.
    """
    lists = [axis for axis in space.values() if isinstance(axis, list)]
    if len(lists) == len(space) and math.prod(map(len, lists)) <= budget:
        return [dict(zip(space, values, strict=True)) for values in product(*lists)]
    from scipy.stats import qmc  # only here, since it takes a second to load

    def value_at(name: str, share: float) -> Any:
        axis = space[name]
        if isinstance(axis, list):
            return axis[int(share * len(axis))]
        return round(axis.at(share)) if name in integers else axis.at(share)

    points = [{name: defaults[name] if defaults[name] in axis else value_at(name, 0.5) for name, axis in space.items()}]
    # The sequence begins in a corner of the space, which is the least promising point.
    for shares in qmc.Sobol(len(space), scramble=False).random_base2(_LOG2_DRAWS)[1:]:
        if len(points) == budget:
            break
        if (point := dict(zip(space, map(value_at, space, shares), strict=True))) not in points:
            points.append(point)
    return points
