"""Assignments to a finished method. Each one changes the arguments that identify its runs, or is rejected."""

from collections.abc import Iterator
from copy import copy
from inspect import Parameter, currentframe, signature
from traceback import walk_stack
from typing import Any

from aldsgd.method.construction import check_options
from aldsgd.method.overrides import builtin_base, names_read_by, names_read_once_by
from aldsgd.support.as_python import digest, plain
from aldsgd.support.errors import ConfigError

#: The prefix in ``made_with`` of an assigned attribute that no argument of the constructor stands for.
ASSIGNED = "assigned_"


def _is_own_doing(method: Any) -> bool:
    """Return whether the method is being built or run. What it assigns then is its state, and no option."""
    base = builtin_base(type(method))
    for frame, _ in walk_stack(currentframe()):
        module, function = frame.f_globals.get("__name__", ""), frame.f_code.co_name
        is_hook = hasattr(base, function) and frame.f_locals.get("self") is method
        if function != "__setattr__" and module != __name__ and (is_hook or module.startswith("aldsgd.method.")):
            return True
    return False


def _are_equal(one: Any, other: Any) -> bool:
    return one is other or (plain(one) is not ... and plain(one) == plain(other))


def note_assignment(method: Any, name: str, value: Any) -> None:
    """Let ``made_with`` have the value that an attribute is about to get. Raises ConfigError if it has no effect."""
    if _is_own_doing(method):
        return
    kind: type = type(method)
    old = getattr(method, name, ...)
    if _are_equal(value, old) or (name == "n" and old is ...):
        return
    of_base = getattr(method, "base_arguments", {})
    is_only_users = old is ... or name in getattr(method, "own_arguments", {}).keys() - of_base.keys()
    is_read = hasattr(builtin_base(kind), name) or name in names_read_by(kind) or not is_only_users
    if name in method.fixed_arguments or not is_read or name in names_read_once_by(kind).difference(of_base):
        raise ConfigError(f"setting {name} would not take effect on a finished {kind.__name__}; build a new one")
    check_options(signature(builtin_base(kind)).parameters.values(), {name: value})
    made_with, parameters = vars(method).get("made_with", {}), signature(kind).parameters.values()
    others = next((each.name for each in parameters if each.kind is Parameter.VAR_KEYWORD), "")
    if name in made_with and _are_equal(made_with[name], old):
        change = {name: value}
    elif name in of_base.keys() - made_with.keys() and others in made_with:
        change = {others: made_with[others] | {name: value}}
    else:
        change = {ASSIGNED + name: value}
    vars(method)["made_with"] = made_with | change


def named_arguments(method: Any, name: str = "method") -> Iterator[tuple[str, Any]]:
    """Yield the arguments of a method and of the methods among them, by names such as "method.core.weights"."""
    for argument, value in getattr(method, "made_with", {}).items():
        yield f"{name}.{argument}", value
        yield from named_arguments(value, f"{name}.{argument}")


def _snapshot(value: Any) -> Any:
    if hasattr(value, "made_with"):
        value = copy(value)
        vars(value)["made_with"] = {name: _snapshot(part) for name, part in value.made_with.items()}
    return value


class MethodHistory:
    """The method of one run. A program may change it during the run, or for the next run before it saves this one.

    Attributes:
        first: A copy of the method with the arguments that it had when the run began.
        changes: A hash of the later changes and their steps, or "" without any.
    """

    def __init__(self, method: Any, changes: str = "") -> None:
        self.first, self.changes, self._last = _snapshot(method), changes, dict(named_arguments(method))

    def note(self, method: Any, step: int) -> None:
        """Note the arguments with which a step was taken."""
        before, self._last = self._last, dict(named_arguments(method))
        for name, value in self._last.items():
            if value is not before.get(name, ...) and not name.endswith(".seed"):
                self.changes = digest(repr((self.changes, step, name, plain(value))))
