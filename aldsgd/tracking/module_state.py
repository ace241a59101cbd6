"""Keep the variables of a user's modules from passing from a rehearsal to a run, or from one run to the next."""

import random
import sys
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from copy import copy
from functools import cache, partial
from itertools import tee
from types import FunctionType, MethodType, ModuleType, SimpleNamespace
from typing import Any

import numpy as np

from aldsgd.tracking import source
from aldsgd.tracking.used_variables import Used, used_in_run, variables_of

#: A larger container or array is taken for data, and is not copied.
MAX_ITEMS, MAX_NUMBERS = 100_000, 10_000_000
_CONTAINERS = (dict, list, set, deque)

#: The source files whose modules are watched.
_watched: set[str] = set()


def watch(files: Iterable[object]) -> None:
    _watched.update(map(str, files))


def variables() -> dict[str, Any]:
    """Return the variables of the watched modules and of their classes, by names such as "my_rule.SMOOTHED"."""
    found: dict[str, Any] = {}
    for module_name, module in source.loaded_modules(_watched).items():
        for name, value in variables_of(module).items():
            if isinstance(value, type) and value.__module__ == module_name:
                found |= {f"{module_name}.{name}.{inner}": held for inner, held in variables_of(value).items()}
            elif not isinstance(value, ModuleType) and not is_large(value):
                found[f"{module_name}.{name}"] = value
    return found


def is_large(value: Any) -> bool:
    if isinstance(value, _CONTAINERS):
        return len(value) > MAX_ITEMS
    is_array = isinstance(value, np.ndarray) or is_torch(value, "Tensor")
    return is_array and bool(np.prod(value.shape) > MAX_NUMBERS)


def is_torch(value: object, kind: str) -> bool:
    return "torch" in sys.modules and isinstance(value, getattr(sys.modules["torch"], kind))


def _refill(container: Any, contents: Any) -> None:
    container.clear()
    (container.extend if isinstance(container, list | deque) else container.update)(contents)


def _rebind(owner: object, values: dict[str, Any], names: Collection[str] | None) -> None:
    """Give some variables, or all, their former values, and delete those that had none."""
    present = vars(owner)
    for name in variables_of(owner).keys() - values.keys():
        is_new = names is None or name in names
        if is_new and not isinstance(present[name], ModuleType):  # a package keeps its newly imported modules
            delattr(owner, name)
    for name, value in values.items():
        if present.get(name, ...) is not value:
            setattr(owner, name, value)


def _restore_tensor(tensor: Any, version: int, contents: Any) -> None:
    if tensor._version != version and not tensor.equal(contents):
        tensor.detach().copy_(contents)


class _Rewindable(Iterator[Any]):
    """Takes the place of an iterator such as ``itertools.count()``, whose position cannot be set."""

    def __init__(self, iterator: Iterator[Any]) -> None:
        self.original, self.rest = iterator, tee(iterator, 1)[0]

    def __next__(self) -> Any:
        return next(self.rest)

    def __getattr__(self, name: str) -> Any:
        return getattr(vars(self).get("original"), name)

    def rewind(self, rest: Iterator[Any]) -> None:
        self.rest = copy(rest)


#: Variables that share an iterator keep sharing it.
_rewindable: Any = cache(_Rewindable)


class Snapshot:
    """What is reachable from all variables of some modules, and from the ``used`` ones of others."""

    def __init__(self, modules: Mapping[str, ModuleType], used: Used) -> None:
        self.names = {*modules, *(module.__name__ for module in used.names)}
        self.whole = modules.keys()
        self.undo: list[Callable[[], object]] = []
        waiting: list[Any] = [*used.code]
        for module, names in (*used.names.items(), *dict.fromkeys(modules.values()).items()):
            waiting += self._keep_variables(module, names)
        seen: dict[int, Any] = {}
        while waiting:
            if id(value := waiting.pop()) not in seen and not is_large(value):
                seen[id(value)] = value
                with suppress(RuntimeError, ValueError):  # a tensor of inference mode, or an empty cell
                    waiting += self._keep(value)

    def restore(self) -> None:
        for undo in self.undo:
            undo()

    def _keep_variables(self, owner: object, names: Collection[str] | None = None) -> Iterable[Any]:
        values = {name: value for name, value in variables_of(owner).items() if names is None or name in names}
        for name, value in values.items():
            if type(value).__module__ in ("itertools", "builtins") and isinstance(value, Iterator):
                values[name] = _rewindable(value)
                setattr(owner, name, values[name])
        self.undo.append(partial(_rebind, owner, values, names))
        return values.values()

    def _keep(self, value: Any) -> Iterable[Any]:
        """Note how to restore one value, and return the values inside it."""
        if isinstance(value, _CONTAINERS):
            contents = dict(value) if isinstance(value, dict) else list(value)
            self.undo.append(partial(_refill, value, contents))
            return contents.values() if isinstance(contents, dict) else contents
        if isinstance(value, tuple):
            return value
        if isinstance(value, staticmethod | classmethod | MethodType):
            return [value.__func__]
        if isinstance(value, FunctionType):
            return self._keep_function(value) if value.__module__ in self.names else ()
        if isinstance(value, type):
            return self._keep_variables(value) if value.__module__ in self.names else ()
        if hasattr(type(value), "cache_info") and value.__module__ in self.whole and not value.cache_info().currsize:
            self.undo.append(value.cache_clear)
        elif isinstance(value, _Rewindable):
            self.undo.append(partial(value.rewind, copy(value.rest)))
        elif isinstance(value, SimpleNamespace) or type(value).__module__ in self.names:
            return [vars(value)] if hasattr(value, "__dict__") else ()
        self._keep_numbers(value)
        return ()

    def _keep_function(self, function: FunctionType) -> Iterable[Any]:
        inside = [vars(function), function.__defaults__, function.__kwdefaults__]
        for cell in function.__closure__ or ():
            self.undo.append(partial(setattr, cell, "cell_contents", cell.cell_contents))
            inside.append(cell.cell_contents)
        return inside

    def _keep_numbers(self, value: Any) -> None:
        if type(value) is np.ndarray and value.flags.writeable:
            self.undo.append(partial(np.copyto, value, value.copy()))
        elif is_torch(value, "Tensor"):
            self.undo.append(partial(_restore_tensor, value, value._version, value.detach().clone()))
        elif type(value) is random.Random:
            self.undo.append(partial(value.setstate, value.getstate()))
        elif isinstance(value, np.random.Generator):
            self.undo.append(partial(setattr, value.bit_generator, "state", value.bit_generator.state))
        elif isinstance(value, np.random.RandomState) or is_torch(value, "Generator"):
            self.undo.append(partial(value.set_state, value.get_state()))


@contextmanager
def preserved(method: object = None) -> Iterator[None]:
    """Undo what the block does to the variables of the watched modules, and to those that a method uses."""
    before = source.loaded_modules(_watched)
    snapshot = Snapshot(before, used_in_run(method))
    try:
        yield
    finally:
        snapshot.restore()
        for name, module in source.loaded_modules(_watched).items():
            if name not in before:  # first imported by the block, so only running it again gives its first state
                file = str(module.__file__)
                exec(compile(source.read(file), file, "exec", dont_inherit=True), vars(module))
