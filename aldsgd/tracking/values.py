"""Describe all that some objects can reach, so that equal descriptions give equal runs.

The user's functions, classes and modules count by their bytecode and values, since the source of a notebook's class may
be gone. Those of a library count by name. Our own objects count by their arguments, and not by what they derive from
them, so that a new release describes them alike. Any other object counts by what ``pickle`` would store.
"""

import copyreg
import hashlib
import inspect
import io
import marshal
import os
import re
import sys
import threading
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from itertools import pairwise
from types import CodeType, FunctionType, MappingProxyType
from typing import Any

import numpy as np

from aldsgd.support.as_python import digest, ours
from aldsgd.support.errors import one_line
from aldsgd.tracking import source
from aldsgd.tracking.certified import edits
from aldsgd.tracking.environment import variables_read
from aldsgd.tracking.imports import folders_with
from aldsgd.tracking.opened_files import hash_of_file
from aldsgd.tracking.used_variables import (
    ATOMS,
    Parts,
    Used,
    bound_to,
    instructions,
    is_torch,
    is_users_function,
    operands,
)

#: The description of a value that names a device. A run is the same on every device.
DEVICE = ("a device",)
_LOADS = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_DEREF")
_LOCKS = (type(threading.Lock()), type(threading.RLock()))
_LIBRARIES = {"torch", "numpy", *sys.stdlib_module_names}
#: A path of this length belongs to an object that makes up new parts without end.
_LONGEST_PATH = 10_000


class Values(Used):
    """The description of each value that some objects can reach, by the path on which it is reached.

    Attributes:
        given: The descriptions of code, constants, arguments and environment variables.
        derived: Those of the attributes that the user's code has given to a method, which may follow from its seed.
        sizes: The length of each container that is no record of named values.
        files: The file that a string names, and its hash. Compiled libraries open files without telling Python.
        unknown: Why a value cannot be described.
        patches: The user's replacements for attributes of a library's classes, as (class, name, value).
        is_built_in: Whether they reach only our own objects, and numbers and text.
    """

    def __init__(self, root: object) -> None:
        super().__init__()
        self.given: dict[str, str] = {}
        self.derived: dict[str, str] = {}
        self.sizes: dict[str, int] = {}
        self.files: dict[str, tuple[str, str]] = {}
        self.unknown: dict[str, str] = {}
        self.patches: list[tuple[type, str, Any]] = []
        self.is_built_in = True
        self._found, self._strings, self._methods = self.given, set[str](), list[tuple[str, Any]]()
        self.walk("", root)
        self._found = self.derived
        for path, method in self._methods:
            self.walk(f"{path}/attributes", self._users_attributes(method))
        variables = variables_read(self.codes, self._strings)
        self.given |= {f"/environment/{name!r}": text for name, text in variables.items()}
        self.is_built_in &= not self.code

    def note(self, path: str, description: object) -> None:
        if description is not ...:
            self._found[path] = repr(description)

    def split(self, path: str, value: Any) -> Parts:
        try:
            if len(path) > _LONGEST_PATH:
                raise RecursionError("its parts have no end")
            if is_torch(value, "device") or type(value) is str and re.fullmatch(r"cpu|cuda(:\d+)?", value):
                return DEVICE, {}
            if isinstance(value, np.integer):  # it may be a seed
                return int(value), {}
            if type(value) is str or isinstance(value, os.PathLike):
                self._note_text(path, os.fsdecode(value))
            return super().split(path, value)
        except Exception as error:  # it may be any object
            names = ["an argument", *re.findall(r"'(?:global )?([^'/]+)'", path)]
            self.unknown[path] = f"{names[-1]} ({type(value).__name__}: {one_line(error)})"
            return "unknown", {}

    def split_function(self, path: str, function: FunctionType) -> Parts:
        """A list to which a function only appends cannot affect it. A constructor may do so before the run."""
        steps, parts = instructions(function.__code__), super().split_function(path, function)[1]
        for i, step in enumerate(steps):
            for text in step.argval if type(step.argval) is tuple else [step.argval]:
                if type(text) is str and step.opname == "LOAD_CONST":
                    self._note_text(f"{path}/{i}/{text}", text)
        uses = [(step.argval, after.argval) for step, after in pairwise(steps) if step.opname in _LOADS]
        read = {name for name, use in uses if use != "append"}
        logs = {name for name, _ in uses if not read & {name, "globals", "eval"}}
        parts = {name: each for name, each in parts.items() if type(each) is not list or name.split()[-1] not in logs}
        return describe_code(function.__code__), parts

    def _note_text(self, path: str, text: str) -> None:
        self._strings.add(text)
        if len(text) < 4096 and os.path.isfile(file := os.path.expanduser(text)):
            self.files[path] = os.path.abspath(file), hash_of_file(file)

    def imported(self, function: FunctionType) -> dict[str, Any]:
        """Import the user's modules that a function imports when it is called, so that it is the same afterwards."""
        found, steps = {}, instructions(function.__code__)
        for level, members, step in zip(steps, steps[1:], steps[2:], strict=False):
            folders = folders_with(step.argval.partition(".")[0]) if step.opname == "IMPORT_NAME" else None
            if folders is not None and (level.argval or not all(source.is_installed(f"{each}/") for each in folders)):
                with suppress(ImportError):
                    module = __import__(step.argval, function.__globals__, None, members.argval, level.argval)
                    found[f"import {step.argval}"] = module
        return found

    def split_object(self, path: str, value: Any) -> Parts:
        kind = type(value)
        if kind in (list, tuple, dict, MappingProxyType) or is_torch(value, "Size"):
            return self._split_container(path, value)
        if kind in (set, frozenset):
            self.sizes[path] = len(value)
            return ..., dict(enumerate(sorted(value, key=_order)))
        if isinstance(value, type):
            self.is_built_in &= ours(value)
            return _name_of(value), self._patches_of(value)
        if isinstance(value, FunctionType) or hasattr(kind, "cache_info"):
            return self._split_library_function(value)
        if isinstance(value, np.ndarray | np.generic) and not value.dtype.hasobject or is_torch(value, "Tensor"):
            return _describe_array(value), {}
        if hasattr(kind, "finish_construction"):  # a method
            self._methods.append((path, value))
            return ..., {0: kind, **_arguments(value)}
        if ours(kind) and is_dataclass(kind):
            own = ((each, getattr(value, each.name)) for each in fields(kind))
            changed = {each.name: part for each, part in own if not _is_default(part, each.default)}
            parts = {(name,): part for name, part in changed.items() if name != "origin"}
            return kind.__name__, parts | self._patches_of(kind)
        is_log = isinstance(value, io.IOBase) and (value.closed or not value.readable())
        if is_log or kind in _LOCKS or value is os.environ:  # the environment counts by its variables
            return ..., {}
        return self._split_as_pickle(value)

    def _patches_of(self, kind: type) -> dict[Any, Any]:
        """Return the replaced members of a class. A method makes its rules later, from the classes beside it."""
        owners = [*kind.__mro__]
        for base in filter(ours, kind.__mro__) if hasattr(kind, "finish_construction") else ():
            beside = vars(sys.modules[base.__module__]).values()
            owners += [each for each in beside if isinstance(each, type) and ours(each)]
        members = ((owner, *each) for owner in dict.fromkeys(owners) for each in vars(owner).items())
        patches = [(owner, name, member) for owner, name, member in members if _is_patch(owner, member)]
        self.patches += patches
        return {(owner.__name__, name): member for owner, name, member in patches}

    def _split_container(self, path: str, value: Any) -> Parts:
        """An empty container has no description, like one that is left out as a log."""
        is_record = isinstance(value, Mapping) and all(type(key) is str for key in value)
        if not is_record:
            self.sizes[path] = len(value)
        if len(value) > 100:
            with suppress(ValueError):  # it holds more than numbers and text
                return digest(marshal.dumps(value, 2)), {}  # later versions write which values are one object
        if is_record:
            return ..., dict(value)
        parts = dict(enumerate(value.items() if isinstance(value, Mapping) else value))
        return type(value).__name__ if value else ..., parts

    def _split_library_function(self, function: Any) -> Parts:
        """A decorator of a library, or of ours, may hold a function of the user's."""
        parts = {0: getattr(function, "__wrapped__", None)}
        code = getattr(function, "__globals__", {"__name__": "aldsgd"})["__name__"].partition(".")[0]
        self.is_built_in &= code == "aldsgd"
        is_made = "<" in function.__qualname__ or is_users_function(inspect.unwrap(function))
        if is_made and not (code == "aldsgd" and parts[0]):
            return _name_of(function), parts | {(name,): each for name, each in bound_to(function).items()}
        return _name_of(function), parts if is_made else {}

    def _split_as_pickle(self, value: Any) -> Parts:
        self.is_built_in &= ours(type(value))
        if isinstance(value, Iterator):
            raise TypeError("its position is hidden")
        reduce = copyreg.dispatch_table.get(type(value))
        reduced: Any = reduce(value) if reduce else value.__reduce_ex__(4)
        if isinstance(reduced, str):
            return reduced, {}
        make, arguments, state, items, pairs = [*reduced, None, None, None][:5]
        parts: dict[Any, Any] = {0: make, 1: arguments, 2: list(items or ()), 3: dict(pairs or ())}
        if type(state) is not dict or type(value).__module__.startswith("torch"):
            return ..., parts | {4: list(state.items()) if type(state) is dict else state}
        return ..., parts | {name if type(name) is str else repr(name): part for name, part in state.items()}

    def _users_attributes(self, method: Any) -> dict[str, Any]:
        """Return the attributes of a method, except those that only our own classes assign."""
        classes = filter(ours, type(method).__mro__)
        functions = (inspect.unwrap(each) for kind in classes for each in vars(kind).values() if callable(each))
        of_ours = {name for each in functions if hasattr(each, "__code__") for name in each.__code__.co_names}
        of_ours -= {name for code in self.codes for name in operands(code, "STORE_ATTR")}
        of_ours |= {"seed", "run_seed", "made_with", "own_arguments", "base_arguments"}
        found = {name: value for name, value in vars(method).items() if name not in of_ours}
        base = next(filter(ours, type(method).__mro__))
        passed = vars(method).get("base_arguments", {})
        assigned = {name: value for name, value in vars(method).items() if name in passed and type(value) in ATOMS}
        return found | {"base": _changed(base, passed | assigned | {"seed": None})}


def runs_only_builtin_code(*objects: object) -> bool:
    """Return whether nothing is edited, and some objects reach only code of this package.

    Other code may count, draw or branch on the host, which the replay of a CUDA graph skips.
    """
    return not edits() and Values(objects).is_built_in


def _is_patch(owner: type, member: Any) -> bool:
    """Return whether a member of a class is a function of the user's, or in our classes one of any other package."""
    if not isinstance(function := getattr(member, "__func__", member), FunctionType):
        return False
    package = str(function.__globals__.get("__name__")).partition(".")[0]
    if package.startswith("namedtuple_") or package == "aldsgd" and not edits():
        return False
    return is_users_function(function) or ours(owner) and package not in {"aldsgd", *_LIBRARIES}


def _arguments(method: Any) -> dict[str, Any]:
    """Return the arguments of a method. Our constructors leave out the defaults, and a seed that is the run's."""
    arguments = vars(method).get("made_with", {})
    if not ours(next(kind for kind in type(method).__mro__ if "__init__" in vars(kind))):
        return dict(arguments)
    return _changed(type(method), arguments | ({"seed": None} if "run_seed" in vars(method) else {}))


def _changed(kind: type, arguments: Mapping[str, Any]) -> dict[str, Any]:
    defaults = {name: each.default for name, each in inspect.signature(kind.__init__).parameters.items()}  # type: ignore[misc]
    return {name: value for name, value in arguments.items() if not _is_default(value, defaults.get(name))}


def _is_default(value: object, default: object) -> bool:
    return value is default or type(value) in ATOMS and type(value) is type(default) and value == default


class _SortKey(Values):
    """Describes a member of a set, but no set inside it, which may lead back to that member."""

    def split_object(self, path: str, value: Any) -> Parts:
        if type(value) in (set, frozenset):
            return (len(value), sorted(repr(each) for each in value if type(each) in ATOMS)), {}
        return super().split_object(path, value)


def _order(value: object) -> str:
    return repr(value if type(value) in ATOMS else _SortKey(value).given)


def _name_of(value: Any) -> object:
    """Name a library's class or function. Another installed package may be the user's, so its file counts too."""
    module = str(value.__module__)
    if (package := module.partition(".")[0]) == "aldsgd":
        return value.__name__
    if package in _LIBRARIES:
        return module, value.__qualname__
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    return package, value.__qualname__, source.is_installed(file) and hash_of_file(file)


def describe_code(code: CodeType) -> str:
    """Hash bytecode without its file and its line numbers."""
    inner = (describe_code(each) if isinstance(each, CodeType) else each for each in code.co_consts)
    constants = [sorted(map(repr, each)) if type(each) is frozenset else each for each in inner]
    arguments = code.co_argcount, code.co_kwonlyargcount, code.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS)
    names = code.co_names, code.co_varnames, code.co_freevars
    return digest(repr([code.co_code, code.co_exceptiontable, constants, names, arguments]))


def _describe_array(array: Any) -> object:
    described = str(array.dtype), tuple(array.shape), getattr(array, "requires_grad", False)
    if is_torch(array, "Tensor"):
        array = array.detach().cpu().to_dense().contiguous().reshape(-1).view(sys.modules["torch"].uint8).numpy()
    return *described, hashlib.sha256(np.ascontiguousarray(array).reshape(-1).view(np.uint8)).hexdigest()
