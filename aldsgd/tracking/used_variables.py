"""Find the user's code that an object may run, and the variables that this code names, by following its bytecode.

A program that calls the library keeps its own results beside these, often in the same module, and they must stay.
"""

import dis
import inspect
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import cache, cached_property, partial
from types import CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from aldsgd.tracking import source
from aldsgd.tracking.certified import edited_paths


class Used(NamedTuple):
    """What some objects use of the user's code.

    Attributes:
        code: The functions and classes that they may call.
        names: The variables that these name in each module.
        bound: The names and values in closures, defaults and partial arguments, and the objects given to a method.
    """

    code: list[FunctionType | type]
    names: dict[ModuleType, set[str]]
    bound: list[tuple[str, Any]]


def is_users_module(name: str) -> bool:
    """Return whether a loaded module is the user's, or an edited one of this project. A notebook has no file."""
    module = sys.modules.get(name)
    file = vars(module).get("__file__") if type(module) is ModuleType else None
    return source.is_users_file(file) or file in edited_paths() if isinstance(file, str) else name == "__main__"


def nested_code(code: CodeType) -> Iterator[CodeType]:
    yield code
    for inner in code.co_consts:
        if isinstance(inner, CodeType):
            yield from nested_code(inner)


@cache
def _named_in(code: CodeType) -> tuple[set[str], list[str]]:
    """Return the global variables that a function names, and the modules that it imports."""
    instructions = [each for inner in nested_code(code) for each in dis.get_instructions(inner)]
    variables = {each.argval for each in instructions if each.opname.endswith("_GLOBAL")}
    return variables, [each.argval for each in instructions if each.opname == "IMPORT_NAME"]


def _bound_to(function: Any) -> Iterator[tuple[str, Any]]:
    with suppress(TypeError, ValueError):  # a cell is still empty, or the arguments do not fit the function
        if isinstance(function, partial):
            yield from inspect.signature(function.func).bind_partial(*function.args).arguments.items()
            yield from function.keywords.items()
            return
        if function.__name__ != "__init__":  # a record has the arguments of a method, and the structure of a model
            parameters = inspect.signature(function).parameters.values()
            yield from ((each.name, each.default) for each in parameters if each.default is not each.empty)
        cells = zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
        yield from ((name, cell.cell_contents) for name, cell in cells)


def _is_settings_object(name: object, value: object) -> bool:
    """Return whether an argument is an object whose attributes no record shows, such as a namespace or a schedule."""
    is_known = type(value) is dict or hasattr(value, "__name__") or hasattr(value, "made_with")
    return isinstance(name, str) and not is_known


def used_by(*objects: object) -> Used:
    """Follow objects, their classes and a method's arguments through the names in their functions, in a fixed order."""
    used, seen, waiting = Used([], {}, []), dict[int, Any](), list[Any](objects)

    def note(module: ModuleType, names: set[str]) -> list[Any]:
        used.names.setdefault(module, set()).update(names)
        return [vars(module)[name] for name in sorted(names) if name in vars(module)]

    def note_bound(function: Any) -> list[Any]:
        used.bound.extend(bound := list(_bound_to(function)))
        return [value for _, value in bound]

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
                waiting += [*note(sys.modules[home], variables), *map(sys.modules.get, imports), *note_bound(value)]
        elif isinstance(value, type):
            if is_users_module(value.__module__):
                used.code.append(value)
                waiting += [*vars(value).values(), *value.__bases__]
        elif isinstance(value, staticmethod | classmethod | MethodType):
            waiting.append(value.__func__)
        elif isinstance(value, property):
            waiting.append(value.fget)
        elif isinstance(value, cached_property):
            waiting.append(value.func)
        elif isinstance(value, partial):
            waiting.append(value.func)
            if is_users_module(getattr(value.func, "__module__", "")):
                waiting += note_bound(value)
        elif isinstance(value, dict | list | tuple):
            entries = (value.items() if isinstance(value, dict) else enumerate(value)) if len(value) < 100 else ()
            inside: list[Any] = [pair for pair in entries if hasattr(pair[1], "__dict__") or type(pair[1]) is dict]
            used.bound.extend(pair for pair in inside if _is_settings_object(*pair))
            waiting += [each for _, each in inside]
        else:
            attributes = getattr(value, "__dict__", {})  # a cached function is an object that wraps it
            waiting += [type(value), attributes.get("__wrapped__"), attributes.get("made_with")]
    return used


def used_in_run(method: object) -> Used:
    """Return what a method uses, and what the edited files of this project use."""
    return used_by(method, *source.loaded_modules(edited_paths()).values()) if method is not None else used_by()
