"""Walk from some objects to all that the user's code in them can reach, by following its bytecode.

A program that calls the library keeps its own results beside these, often in the same module, and they are not reached.
"""

import dis
import sys
from collections import deque
from collections.abc import Iterator
from functools import cache, cached_property, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from aldsgd.tracking import source
from aldsgd.tracking.certified import edited_paths

#: The values that hold no others.
ATOMS = (type(None), bool, int, float, complex, str, bytes)
#: A value's own description, and the values inside it. Those with a name have a string as their key.
Parts = tuple[object, dict[Any, Any]]


def is_users_module(name: str) -> bool:
    """Return whether a module is the user's, or an edited one of this project.

    The module of code that another process has sent is not loaded.
    """
    module = sys.modules.get(name)
    file = vars(module).get("__file__") if type(module) is ModuleType else None
    if name == "__main__":
        return file not in source.project_files().values()
    if isinstance(file, str):
        return source.is_users_file(file) or file in edited_paths()
    return name.partition(".")[0] not in sys.modules


def is_users_function(value: object) -> bool:
    return isinstance(value, FunctionType) and is_users_module(str(value.__globals__.get("__name__")))


def nested_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from nested_code(inner)


@cache
def instructions(code: CodeType) -> list[dis.Instruction]:
    return [
        each for inner in nested_code(code) for each in dis.get_instructions(inner) if each.opname != "EXTENDED_ARG"
    ]


def operands(code: CodeType, *operations: str) -> list[str]:
    """Return the names with which a function uses some operations, such as "STORE_ATTR"."""
    return sorted({each.argval for each in instructions(code) if each.opname in operations})


def variables_of(owner: object) -> dict[str, Any]:
    """Return the variables of a module, class or object, without those that Python keeps there."""
    return {name: value for name, value in vars(owner).items() if not name.startswith(("__", "_abc_"))}


class Globals:
    """The global variables of a function as attributes. They need not be those of a loaded module."""

    __name__ = ""

    def __init__(self, variables: dict[str, Any]) -> None:
        self.__dict__ = variables


class Used:
    """What some objects use of the user's code.

    Attributes:
        code: The functions and classes that they may call.
        names: The variables that these name in each module.
    """

    def __init__(self) -> None:
        self.code: list[FunctionType | type] = []
        self.names: dict[Globals, set[str]] = {}
        self._globals: dict[int, Globals] = {}
        self._paths: dict[int, tuple[str, object]] = {}  # it keeps each value, so that no other gets its id

    def walk(self, path: str, root: object) -> None:
        """Visit each value below ``root`` once, on the shortest path to it."""
        waiting = deque([(path, root)])
        while waiting:
            path, value = waiting.popleft()
            if id(value) in self._paths:
                self.note(path, ("as", self._paths[id(value)][0]))
                continue
            if type(value) not in (*ATOMS, tuple, frozenset):  # whether equal ones are one object is chance
                self._paths[id(value)] = path, value
            description, parts = self.split(path, value)
            self.note(path, description)
            waiting += ((f"{path}/{name!r}", part) for name, part in parts.items())

    def note(self, path: str, description: object) -> None:
        """Take the description of one value. Only a subclass has a use for it."""

    def split(self, path: str, value: Any) -> Parts:
        """Describe a value, and return those inside it."""
        if type(value) in ATOMS:
            return value, {}
        if isinstance(value, ModuleType):
            if is_users_module(value.__name__):
                return "module", self._read(vars(value), sorted(variables_of(value)))
            return value.__name__, {}
        if is_users_function(value):
            return self.split_function(path, value)
        # Cython's type of functions, such as that of numpy.random.rand, has a descriptor in place of a module.
        if isinstance(value, type) and isinstance(value.__module__, str) and is_users_module(value.__module__):
            self.code.append(value)
            members = {name: each for name, each in vars(value).items() if callable(each) and "__annotate" not in name}
            members |= variables_of(value)
            return value.__name__, {0: value.__bases__, **dict(sorted(members.items()))}
        if isinstance(value, staticmethod | classmethod | property | cached_property | MethodType):
            names = "__func__", "__self__", "func", "fget", "fset"
            return type(value).__name__, {i: getattr(value, name, None) for i, name in enumerate(names)}
        if type(value) is partial:
            return "partial", {0: value.func, **_numbered(value.args), **value.keywords}
        return self.split_object(path, value)

    def split_object(self, path: str, value: Any) -> Parts:
        """Split a value that is not code. Only a short container, a wrapper or a method's arguments can hold code."""
        if isinstance(value, dict | list | tuple):
            items = value.values() if isinstance(value, dict) else value
            return None, dict(enumerate(items)) if len(items) < 100 else {}
        attributes = {} if isinstance(value, type) else getattr(value, "__dict__", {})
        return None, dict(enumerate([type(value), attributes.get("__wrapped__"), attributes.get("made_with")]))

    def split_function(self, path: str, function: FunctionType) -> Parts:
        self.code.append(function)
        names = operands(function.__code__, "LOAD_GLOBAL", "LOAD_NAME", "STORE_GLOBAL")
        if {"globals", "eval"} & {*names}:
            names = sorted(variables_of(Globals(function.__globals__)))
        parts = [bound_to(function), self._read(function.__globals__, names), vars(function), self.imported(function)]
        return None, {name: each for part in parts for name, each in part.items()}

    def imported(self, function: FunctionType) -> dict[str, Any]:
        """Return the modules that a function imports when it is called, if they are loaded."""
        return {f"import {name}": sys.modules.get(name) for name in operands(function.__code__, "IMPORT_NAME")}

    def _read(self, variables: dict[str, Any], names: list[str]) -> dict[str, Any]:
        owner = self._globals.setdefault(id(variables), Globals(variables))
        self.names.setdefault(owner, set()).update(names)
        return {f"global {name}": variables[name] for name in names if name in variables and name[:2] != "__"}


def _numbered(values: tuple[Any, ...]) -> dict[str, Any]:
    return {f"argument {i}": value for i, value in enumerate(values)}


def bound_to(function: FunctionType) -> dict[str, Any]:
    """Return the defaults of a function, and the variables of its closure that have a value."""
    found = _numbered(function.__defaults__ or ()) | (function.__kwdefaults__ or {})
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        if cell != type(cell)():
            found[name] = cell.cell_contents
    return found


def used_by(*objects: object) -> Used:
    (used := Used()).walk("", objects)
    return used


def used_in_run(method: object) -> Used:
    """Return what a method uses, and what the edited files of this project use."""
    return used_by(method, *source.loaded_modules(edited_paths()).values()) if method is not None else Used()
