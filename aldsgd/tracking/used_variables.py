"""Walk from some objects to all that the user's code in them can reach, by following its bytecode.

A program that calls the library keeps its own results beside these, often in the same module, and they are not reached.
"""

import dis
import math
import sys
from collections import deque
from collections.abc import Collection, Iterator
from functools import cache, cached_property, partial
from types import CodeType, FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any

import numpy as np

from aldsgd.tracking import source
from aldsgd.tracking.certified import edited_paths

#: The values that hold no others.
ATOMS = (type(None), bool, int, float, complex, str, bytes)
CONTAINERS = (dict, list, set, deque)
#: A larger container or array is taken for data, which holds neither code nor state.
MAX_ITEMS, MAX_NUMBERS = 100_000, 10_000_000
#: Files of an installed package, or among this project's scripts, that an edit imports. They count as the user's.
helpers: set[str] = set()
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
        return source.is_users_file(file) or file in edited_paths() or file in helpers
    return name.partition(".")[0] not in sys.modules


def is_users_function(value: object) -> bool:
    return isinstance(value, FunctionType) and is_users_module(str(value.__globals__.get("__name__")))


def is_torch(value: object, kind: str) -> bool:
    return "torch" in sys.modules and isinstance(value, getattr(sys.modules["torch"], kind))


def is_large(value: Any) -> bool:
    if isinstance(value, np.ndarray) or is_torch(value, "Tensor"):
        return bool(math.prod(value.shape) > MAX_NUMBERS)
    return isinstance(value, CONTAINERS) and len(value) > MAX_ITEMS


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


@cache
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
        owners: The modules and classes whose variables they may use, each with the names of these, or None for all.
        visited: The path and the value of each object on the way, by its id.
        within: If given, the walk enters only the modules of these files. A package also holds unrelated ones.
    """

    def __init__(self, within: Collection[str] | None = None) -> None:
        self.within = within
        self.code: list[FunctionType | type] = []
        self.owners: dict[Any, set[str] | None] = {}
        self.visited: dict[int, tuple[str, Any]] = {}
        self._globals: dict[int, Globals] = {}

    @property
    def codes(self) -> list[CodeType]:
        return [each.__code__ for each in self.code if isinstance(each, FunctionType)]

    def variables_in(self, owner: object) -> dict[str, Any]:
        """Return the used variables of a module or a class as they are now. Imported modules are none."""
        names, found = self.owners[owner], variables_of(owner).items()
        return {
            name: each for name, each in found if (names is None or name in names) and not isinstance(each, ModuleType)
        }

    def variables(self) -> dict[str, Any]:
        """Return all used variables as they are now, by names such as "my_rule.SMOOTHED"."""
        found: dict[str, Any] = {}
        for owner in self.owners:
            prefix = f"{owner.__module__}.{owner.__qualname__}" if isinstance(owner, type) else owner.__name__
            found |= {f"{prefix}.{name}": value for name, value in self.variables_in(owner).items()}
        return found

    def walk(self, path: str, root: object) -> None:
        """Visit each value below ``root`` once, on the shortest path to it."""
        waiting = deque([(path, root)])
        while waiting:
            path, value = waiting.popleft()
            if id(value) in self.visited:
                self.note(path, ("as", self.visited[id(value)][0]))
                continue
            if type(value) not in (*ATOMS, tuple, frozenset):  # whether equal ones are one object is chance
                self.visited[id(value)] = path, value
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
            if is_users_module(value.__name__) and (self.within is None or vars(value).get("__file__") in self.within):
                self.owners[value] = None
                return "module", _globals_named(vars(value), sorted(variables_of(value)))
            return value.__name__, {}
        if is_users_function(value):
            return self.split_function(path, value)
        # Cython's type of functions, such as that of numpy.random.rand, has a descriptor in place of a module.
        if isinstance(value, type) and isinstance(value.__module__, str) and is_users_module(value.__module__):
            self.code.append(value)
            self.owners[value] = None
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
        """Split a value that is not code. Of a library's object, only the function that it wraps is of interest."""
        if isinstance(value, (*CONTAINERS, tuple)):
            items = () if is_large(value) else value.values() if isinstance(value, dict) else value
            return None, {i: each for i, each in enumerate(items) if type(each) not in ATOMS}
        attributes = {} if isinstance(value, type) else getattr(value, "__dict__", {})
        if "made_with" in attributes:  # a method, whose other attributes follow from these arguments
            return None, {0: type(value), **attributes["made_with"]}
        is_users = isinstance(value, SimpleNamespace) or is_users_module(str(type(value).__module__))
        return None, {0: type(value), 1: attributes if is_users else attributes.get("__wrapped__")}

    def split_function(self, path: str, function: FunctionType) -> Parts:
        self.code.append(function)
        names = operands(function.__code__, "LOAD_GLOBAL", "LOAD_NAME", "STORE_GLOBAL")
        if {"globals", "eval"} & {*names}:
            names = sorted(variables_of(Globals(function.__globals__)))
        owner = self._globals.setdefault(id(function.__globals__), Globals(function.__globals__))
        self.owners[owner] = {*(self.owners.get(owner) or ()), *names}
        named = _globals_named(function.__globals__, names)
        return None, bound_to(function) | named | vars(function) | self.imported(function)

    def imported(self, function: FunctionType) -> dict[str, Any]:
        """Return the modules that a function imports when it is called, if they are loaded."""
        return {f"import {name}": sys.modules.get(name) for name in operands(function.__code__, "IMPORT_NAME")}


def _globals_named(variables: dict[str, Any], names: list[str]) -> dict[str, Any]:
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


def used_by(*objects: object, within: Collection[str] | None = None) -> Used:
    (used := Used(within)).walk("", objects)
    return used


def used_in_run(method: object) -> list[object]:
    """Return the user's code that a method may call, and the edited modules of this project."""
    return [] if method is None else [*used_by(method).code, *source.loaded_modules(edited_paths()).values()]
