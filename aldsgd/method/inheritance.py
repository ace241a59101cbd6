"""Build a user's class that passes ``**others`` on to its base class, and find out which values it ends up with.

The arguments that reach the base class in this way are *inherited*. The class may set some of them itself, so a command
passes only those that the user gave.
"""

import re
import warnings
from collections.abc import Collection, Mapping
from contextlib import suppress
from inspect import Parameter, signature
from typing import Any

from aldsgd.method.defaults import note_argument
from aldsgd.method.overrides import unread_coefficients
from aldsgd.support.errors import ConfigError, brief
from aldsgd.tracking import module_state

#: The inherited arguments that the run supplies, unless the class sets them.
_OF_THE_RUN = ("seed", "rotation", "steps_per_epoch")


def real_arguments(method: Any) -> dict[str, Any]:
    """Return the value of each argument of a user's method and of its bases. The outermost class has priority."""
    base = dict(getattr(method, "base_arguments", {}))
    base |= {name: getattr(method, name) for name in getattr(method, "stored_arguments", ())}
    base |= {name: method.coefficients_at for name in unread_coefficients(type(method)) if name in base}
    return base | getattr(method, "own_arguments", {})


def build_subclass(
    make: type, first: Any, arguments: Mapping[str, Any], inherited: Collection[str], given: Collection[str]
) -> Any:
    """Build a class with its own ``arguments``, and with the inherited ones that are ``given`` or come from the run.

    Raises ConfigError if the class does not pass a given argument on as it is.
    """
    own = {name: value for name, value in arguments.items() if name not in inherited}
    chosen = {name: value for name, value in arguments.items() if name in inherited and name in given}
    of_run = {name: arguments[name] for name in _OF_THE_RUN if name in inherited and name in arguments}
    method, preset = _build_with(make, first, own, chosen, of_run), dict[str, Any]()
    # Only building the class without them shows whether it has defaults of its own. It may also need them.
    with module_state.preserved(), warnings.catch_warnings(action="ignore"), suppress(Exception):
        preset = real_arguments(_build_with(make, first, own, chosen, {}))
    if any(preset.get(name) is not None for name in of_run):
        of_run = {name: value for name, value in of_run.items() if preset.get(name) is None}
        method = _build_with(make, first, own, chosen, of_run)
    if "steps_per_epoch" in of_run and "period" not in given and method.period != 1:
        method.steps_per_epoch = None  # only the option --period counts within each epoch, and train does not

    # The checkpoints of a command identify the method by all inherited arguments.
    for name, parameter in signature(make).parameters.items():
        if parameter.kind is Parameter.VAR_KEYWORD:
            note_argument(method, name, {key: value for key, value in arguments.items() if key in inherited})
    return method


def _build_with(
    make: type, first: Any, own: Mapping[str, Any], chosen: Mapping[str, Any], of_run: Mapping[str, Any]
) -> Any:
    """Build a class. A ``chosen`` argument that it sets itself must have that value, as it has in a run's record."""
    passed = {**of_run, **chosen}
    while True:
        try:
            method = make(first, **own, **passed)
        except TypeError as error:
            twice = re.search(r"multiple values for (?:keyword )?argument '(\w+)'", str(error))
            if twice is None or twice[1] not in passed:
                raise
            del passed[twice[1]]
            continue
        real = real_arguments(method)
        name = next((name for name, value in chosen.items() if real.get(name, value) != value), None)
        if name is None:
            return method
        if name not in passed:
            has = "a function of the step" if callable(real[name]) else brief(real[name])
            raise ConfigError(
                f"{make.__name__} sets {name} to {has}, so that option cannot be given; leave it out, or make {name} "
                f"a parameter of {make.__name__}.__init__"
            )
        del passed[name]
