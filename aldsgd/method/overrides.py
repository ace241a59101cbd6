"""Find out what a user's subclass overrides, and reject what it defines or is given in vain."""

import dis
from collections.abc import Iterator
from difflib import get_close_matches
from functools import lru_cache
from inspect import signature, unwrap
from types import CodeType, FunctionType
from typing import Any

from aldsgd.method.leaders import CHOICES
from aldsgd.support.as_python import ours
from aldsgd.support.errors import ConfigError

#: The arguments that ``ALDSGD`` reads only in its constructor, so that an attribute of the same name does nothing.
_READ_ONCE = ("selection", "sharpness", "shift", "force_scale")
#: Code that uses one of these may read any attribute.
_BY_NAME = {"getattr", "vars", "__dict__", "attrgetter"}


def is_overridden(method: Any, name: str) -> bool:
    """Return whether a function of the method comes from a subclass, or has been replaced."""
    module = getattr(getattr(method, name), "__globals__", {}).get("__name__")
    return module not in ("aldsgd.al_dsgd", "aldsgd.method.leader_variants")


def _users_attributes(kind: type) -> dict[str, Any]:
    return {name: value for base in reversed(kind.__mro__[:-1]) if not ours(base) for name, value in vars(base).items()}


def _loaded_names(code: CodeType) -> Iterator[str]:
    yield from (step.argval for step in dis.get_instructions(code) if step.opname in ("LOAD_ATTR", "LOAD_SUPER_ATTR"))
    yield from _BY_NAME.intersection(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _loaded_names(constant)
        elif isinstance(constant, str):  # for getattr
            yield constant


def _users_code(kind: type) -> set[CodeType]:
    """Return the code of the user's part of a class, and of its helper functions."""
    from aldsgd.tracking.used_variables import used_by

    members = (member for base in kind.__mro__ if not ours(base) for member in vars(base).values())
    functions = (unwrap(getattr(member, "fget", None) or member) for member in (*members, *used_by(kind).code))
    return {each.__code__ for each in functions if isinstance(each, FunctionType)}


@lru_cache(maxsize=64)
def names_read_by(kind: type) -> frozenset[str]:
    """Return the attributes, of any object, that the user's part of a class and its helper functions read."""
    return frozenset(name for code in _users_code(kind) for name in _loaded_names(code))


def _called_names(code: CodeType) -> set[str]:
    """Return the methods and global functions that this code calls itself. The lowest bit marks such a load."""
    loads = (step for step in dis.get_instructions(code) if step.opname in ("LOAD_ATTR", "LOAD_GLOBAL"))
    return {step.argval for step in loads if (step.arg or 0) & 1}


@lru_cache(maxsize=64)
def names_read_once_by(kind: type) -> frozenset[str]:
    """Return the attributes that only the user's constructors read, or the helpers that only they call."""
    codes, base = _users_code(kind), builtin_base(kind)
    building = {"__init__"}
    while called := {name for code in codes if code.co_name in building for name in _called_names(code)} - building:
        building |= called
    later = {code for code in codes if code.co_name not in building or code.co_name in set(dir(base)) - {"__init__"}}
    # A function that a constructor defines or hands on, such as a schedule, runs later too.
    for code in codes - later:
        later |= {each for each in code.co_consts if isinstance(each, CodeType) and each.co_name != "<genexpr>"}
    while helpers := {code for code in codes - later if any(code.co_name in each.co_names for each in later)}:
        later |= helpers
    members = (unwrap(member) for each in base.__mro__ for member in vars(each).values())
    of_base = {name for each in members if isinstance(each, FunctionType) for name in each.__code__.co_names}
    read_later = {name for code in later for name in _loaded_names(code)}
    return frozenset() if read_later & _BY_NAME else names_read_by(kind).difference(read_later, of_base, dir(base))


def unread_coefficients(kind: type) -> list[str]:
    """Return the arguments among c1, c2, p1 and p2 that the ``coefficients_at`` of a variant does not use."""
    read = names_read_by(kind)
    if read & {"coefficients_at", *_BY_NAME} or "coefficients_at" not in _users_attributes(kind):
        return []
    return [name for name in ("c1", "c2", "p1", "p2") if name not in read]


def builtin_base(kind: type) -> type:
    """Return the nearest class of this package among a class and its bases."""
    return next(filter(ours, kind.__mro__))


def preset_attributes(method: Any, arguments: dict[str, Any]) -> dict[str, Any]:
    """Return the user's attributes that are named like one of these arguments, but have another value."""
    defined = _users_attributes(type(method)) | vars(method)
    return {name: defined[name] for name, value in arguments.items() if defined.get(name, value) != value}


def check_nothing_is_ignored(method: Any) -> None:
    """Raise ConfigError if a variant has an attribute or an argument that training would not use."""
    kind: type = type(method)
    selection = method.parts.get("selection", "argmin")
    if selection != "argmin" and is_overridden(method, "loss_leader"):
        raise ConfigError(f"{kind.__name__} has its own loss_leader, so selection={selection!r} would have no effect")
    if ours(kind):
        return
    for name in _READ_ONCE:
        is_unread = hasattr(method, name) and name not in names_read_by(kind)
        if is_unread and getattr(method, name) != method.base_arguments[name]:
            raise ConfigError(f"{kind.__name__}.{name} is never read; pass {name}=... to super().__init__ instead")
    has_own_scores = "scores" in _users_attributes(kind) and not {"judge", "scores", method.judge} & names_read_by(kind)
    if has_own_scores and method.judge not in ("batch", method.scores):
        raise ConfigError(f"{kind.__name__} has its own scores, so it takes no judge={method.judge!r}")
    for name in unread_coefficients(kind):
        if method.base_arguments[name] != signature(builtin_base(kind)).parameters[name].default:
            raise ConfigError(f"{kind.__name__}.coefficients_at does not read {name}, which would have no effect")


def check_spelling(kind: type) -> None:
    """Raise ConfigError if a variant has a function that nothing calls, and whose name is close to one of ours."""
    defined, read = _users_attributes(kind), names_read_by(kind)
    hooks = [name for name in (*CHOICES, "coefficients_at") if name not in defined]
    for name, value in defined.items():
        is_unused = callable(value) and name not in read and not callable(getattr(builtin_base(kind), name, None))
        meant = get_close_matches(name, hooks, n=1, cutoff=0.7) if is_unused else None
        # Each hook takes an argument besides self.
        if meant and len(signature(value).parameters) > isinstance(value, FunctionType):
            raise ConfigError(f"{kind.__name__}.{name} is never called; did you mean {meant[0]}?")
