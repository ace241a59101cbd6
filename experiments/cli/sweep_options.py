"""Options that take several values, and the command line at each combination of them."""

import argparse
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import fields
from itertools import product
from typing import Any

from aldsgd.support.errors import ConfigError
from experiments.running.options import Execution

#: Name of a setting -> the values that were typed.
Axes = Mapping[str, Sequence[Any]]
MAX_POINTS, MAX_RUNS = 400, 2000
#: Options that have no meaning once a setting is back at its default.
_DEPENDENTS = {"dirichlet_alpha": ("split", "min_shard"), "momentum": ("nesterov",)}


def accept_several(parser: argparse.ArgumentParser, also: Collection[str] = ()) -> None:
    """Let the numeric fields of runs and methods take several values, and ``also`` these options.

    ``take_axes`` must then be called on what is parsed.
    """
    of_execution = {field.name for field in fields(Execution)}
    actions = [
        action
        for action in parser._actions
        if action.dest in also or getattr(action, "is_numeric", False) and action.dest not in of_execution
    ]
    for action in actions:
        action.nargs = "+"
    parser.set_defaults(sweepable=[action.dest for action in actions])


def take_axes(options: argparse.Namespace) -> dict[str, list[Any]]:
    """Return the options that have several values, and unset them. Those with one value become plain values.

    ``--dirichlet-alpha`` implies ``--split dirichlet``.
    """
    axes = {}
    for name in getattr(options, "sweepable", ()):
        values = list(dict.fromkeys(getattr(options, name) or ()))
        setattr(options, name, values[0] if len(values) == 1 else None)
        if len(values) > 1:
            axes[name] = values
    if options.split is None and (options.dirichlet_alpha is not None or "dirichlet_alpha" in axes):
        options.split = "dirichlet"
    return axes


def at_each_point(options: argparse.Namespace, axes: Axes) -> Iterator[argparse.Namespace]:
    """Yield the options with each combination of values. Raises ConfigError if there are too many."""
    if len(axes) > 2:
        raise ConfigError(f"a sweep varies one or two settings, not {len(axes)}; give the others one value each")
    if (count := math.prod(map(len, axes.values()))) > MAX_POINTS:
        raise ConfigError(f"this sweep has {count:,} combinations of values; the limit is {MAX_POINTS}")
    if count * len(options.seeds or ()) > MAX_RUNS:
        raise ConfigError(
            f"this sweep has {count} values and {len(options.seeds):,} seeds; the limit is {MAX_RUNS:,} runs"
        )
    for values in product(*axes.values()):
        yield argparse.Namespace(**vars(options) | dict(zip(axes, values, strict=True)))


def at_default(options: argparse.Namespace, axes: Axes) -> argparse.Namespace:
    """Return the options without the swept settings."""
    unset = [dependent for name in axes for dependent in (name, *_DEPENDENTS.get(name, ()))]
    return argparse.Namespace(**vars(options) | dict.fromkeys(unset))
