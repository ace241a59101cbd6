"""Find the variables of the user's modules that the code of a method names.

A program that calls the library keeps its own results beside these, often in the same module, and they must stay.
"""

import dis
import sys
from collections.abc import Iterator
from functools import cache, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from aldsgd.tracking import source
from aldsgd.tracking.certified import edits


class Used(NamedTuple):
    """The user's functions and classes that a method may call, and the variables that they name in each module."""

    code: list[FunctionType | type]
    names: dict[ModuleType, set[str]]


@cache
def _edited_files() -> frozenset[str]:
    return frozenset(source.project_files()[edit.partition(":")[0]] for edit in edits())


def is_users_module(name: str) -> bool:
    """Return whether a loaded module is the user's, or an edited one of this project. A notebook has no file."""
    module = sys.modules.get(name)
    file = vars(module).get("__file__") if type(module) is ModuleType else None
    return source.is_users_file(file) or file in _edited_files() if isinstance(file, str) else name == "__main__"


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    yield from dis.get_instructions(code)
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from _instructions(inner)


@cache
def _named_in(code: CodeType) -> tuple[set[str], set[str]]:
    """Return the global variables that a function names, and the modules that it imports."""
    instructions = list(_instructions(code))
    variables = {each.argval for each in instructions if each.opname.endswith("_GLOBAL")}
    return variables, {each.argval for each in instructions if each.opname == "IMPORT_NAME"}


def used_by(method: object, *, with_edits: bool = True) -> Used:
    """Follow the classes and the arguments of a method, and the edited files, through the names in their functions."""
    used, seen = Used([], {}), dict[int, Any]()
    if method is None:
        return used
    loaded = (module for module in list(sys.modules.values()) if type(module) is ModuleType)
    waiting: list[Any] = [method]
    if with_edits and _edited_files():
        waiting += [module for module in loaded if vars(module).get("__file__") in _edited_files()]

    def note(module: ModuleType, names: set[str]) -> list[Any]:
        used.names.setdefault(module, set()).update(names)
        return [vars(module)[name] for name in names if name in vars(module)]

    while waiting:
        if id(value := waiting.pop()) in seen:
            continue
        seen[id(value)] = value
        if isinstance(value, ModuleType):
            if value.__name__ != "__main__" and is_users_module(value.__name__):
                waiting += note(value, {name for name in vars(value) if not name.startswith("__")})
        elif isinstance(value, FunctionType):
            waiting.append(vars(value).get("__wrapped__"))
            if is_users_module(home := str(value.__globals__.get("__name__"))):
                variables, imports = _named_in(value.__code__)
                used.code.append(value)
                waiting += [*note(sys.modules[home], variables), *map(sys.modules.get, imports)]
        elif isinstance(value, type):
            if is_users_module(value.__module__):
                used.code.append(value)
                waiting += [*vars(value).values(), *value.__bases__]
        elif isinstance(value, staticmethod | classmethod | MethodType):
            waiting.append(value.__func__)
        elif isinstance(value, property | partial):
            waiting.append(value.fget if isinstance(value, property) else value.func)
        else:
            waiting += [type(value), *getattr(value, "__dict__", {}).get("made_with", {}).values()]
    return used
