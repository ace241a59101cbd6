"""Tell whether an update runs only unedited code of this package.

A CUDA graph replays what the code did once. Other code may count, draw or branch on the host, which a replay skips.
"""

import sys
from collections.abc import Iterator, Mapping
from functools import partial
from types import FunctionType, MethodType
from typing import Any

from aldsgd.tracking.certified import edits

_LIBRARIES = {"numpy", "torch", *sys.stdlib_module_names}


def runs_only_builtin_code(*roots: Any) -> bool:
    """Return whether nothing is edited, and these objects hold no function or class of the user's."""
    if edits():
        return False
    waiting, seen = list(roots), {}
    while waiting:
        value = waiting.pop()
        if id(value) in seen:
            continue
        seen[id(value)] = value
        package = _package_of(value)
        if package != "aldsgd" and package not in _LIBRARIES:
            return False
        waiting += _parts_of(value, is_ours=package == "aldsgd")
    return True


def _package_of(value: Any) -> str:
    if isinstance(value, FunctionType):
        return str(value.__globals__.get("__name__")).partition(".")[0]
    return str((value if isinstance(value, type) else type(value)).__module__).partition(".")[0]


def _parts_of(value: Any, *, is_ours: bool) -> Iterator[Any]:
    """Yield what may run when this value is used. That includes the functions of our classes, which can be replaced."""
    if isinstance(value, Mapping):
        yield from value.values()
    elif isinstance(value, tuple | list):
        yield from (part for part in value if not isinstance(part, int | float))
    elif isinstance(value, MethodType):
        yield value.__func__
    elif isinstance(value, partial):
        yield from (value.func, value.args, value.keywords)
    elif is_ours and isinstance(value, type):
        members = (member for base in value.__mro__ for name, member in vars(base).items() if not name.startswith("__"))
        functions = (member.__func__ if isinstance(member, staticmethod) else member for member in members)
        yield from (function for function in functions if isinstance(function, FunctionType))
    elif is_ours and not isinstance(value, FunctionType):
        yield from (type(value), getattr(value, "__dict__", {}))
