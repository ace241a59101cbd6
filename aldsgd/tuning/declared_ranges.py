"""The ranges that a method declares or inherits, without the options that the author of a variant has decided."""

import warnings
from collections.abc import Mapping
from typing import Any

import aldsgd.baselines.discovery as discovery
from aldsgd.method.catalogue import Method, Setting
from aldsgd.method.inheritance import real_arguments
from aldsgd.method.ranges import Range
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state

_BUILT_IN = {name: entry for entry in discovery.METHODS.of_paper.values() for name in entry.ranges}


def is_built_in(name: str, axis: Range) -> bool:
    """Return whether a range is that of AL-DSGD or MATCHA."""
    return name in _BUILT_IN and _BUILT_IN[name].ranges[name] is axis


def declared_ranges(entry: Method) -> dict[str, Range]:
    """Return the ranges in which a method is searched by default."""
    if entry.name in discovery.METHODS:
        return dict(entry.ranges)
    # A variant may repeat an argument of AL-DSGD without its annotation, for example to make a schedule of it.
    repeated = discovery.METHODS["aldsgd"].ranges if "core" in entry.defaults else {}
    ranges = {name: axis for name, axis in repeated.items() if name in entry.defaults} | dict(entry.ranges)
    return {name: axis for name, axis in ranges.items() if not is_built_in(name, axis) or _passes_on(entry, name)}


def _passes_on(entry: Method, name: str) -> bool:
    """Return whether a user's class keeps the built-in default of an option, and also accepts another value."""
    default, other = _BUILT_IN[name].defaults[name], _BUILT_IN[name].ranges[name].high
    try:
        return bool(
            arguments_received(entry, {}).get(name) == default
            and arguments_received(entry, {name: other}).get(name) == other
        )
    except ConfigError:  # it sets the option itself, or would ignore it
        return False


def arguments_received(entry: Method, options: Mapping[str, Any]) -> dict[str, Any]:
    """Build the method on a small graph, and return the arguments that its constructors get."""
    setting = Setting(workers=8, seed=0, steps_per_epoch=1, graph="ring", rate=lambda: lambda step: 1.0)
    with module_state.preserved(), warnings.catch_warnings(action="ignore"):
        method = discovery.build_nested(discovery.nested_methods(entry, options, None), setting)
    return real_arguments(method)
