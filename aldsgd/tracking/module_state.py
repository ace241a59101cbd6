"""Keep the variables of a user's modules from passing from a rehearsal to a run, or from one run to the next."""

import random
import sys
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from copy import copy
from functools import cache, partial
from itertools import tee
from typing import Any

import numpy as np

from aldsgd.tracking import source
from aldsgd.tracking.used_variables import CONTAINERS, Used, is_large, is_torch, is_users_function, used_by, used_in_run

#: The files of the user's code that a command has loaded. All their variables are preserved.
watched: set[str] = set()


def of_watched_modules() -> Used:
    return used_by(*source.loaded_modules(watched).values(), within=watched)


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
    """The present state of all that some of the user's code uses."""

    def __init__(self, used: Used) -> None:
        self.used = used
        self._undo: list[Callable[[], object]] = []
        for owner in self.used.owners:
            self._undo += self._keep_variables(owner)
        for _, value in self.used.visited.values():
            with suppress(RuntimeError, ValueError):  # a tensor of inference mode, or an empty cell
                self._undo += () if is_large(value) else self._keep(value)

    def restore(self) -> None:
        for undo in self._undo:
            undo()

    def _keep_variables(self, owner: object) -> Iterator[Callable[[], object]]:
        """Yield the calls that restore the variables of a module or a class."""
        for name, value in self.used.variables_in(owner).items():
            if type(value).__module__ in ("itertools", "builtins") and isinstance(value, Iterator):
                setattr(owner, name, value := _rewindable(value))
            if isinstance(value, _Rewindable):
                yield partial(value.rewind, copy(value.rest))
        yield partial(self._rebind, owner, self.used.variables_in(owner))

    def _rebind(self, owner: object, values: dict[str, Any]) -> None:
        for name in self.used.variables_in(owner).keys() - values.keys():
            delattr(owner, name)
        for name, value in values.items():
            if vars(owner).get(name, ...) is not value:
                setattr(owner, name, value)

    def _keep(self, value: Any) -> Iterator[Callable[[], object]]:
        """Yield the calls that restore one value, without the values inside it."""
        if isinstance(value, CONTAINERS):
            yield partial(_refill, value, dict(value) if isinstance(value, dict) else list(value))
        elif is_users_function(value):
            yield from self._keep(vars(value))
            yield from (partial(setattr, cell, "cell_contents", cell.cell_contents) for cell in value.__closure__ or ())
        elif hasattr(type(value), "cache_info"):
            if sys.modules.get(value.__module__) in self.used.owners and not value.cache_info().currsize:
                yield value.cache_clear
        elif type(value) is np.ndarray and value.flags.writeable:
            yield partial(np.copyto, value, value.copy())
        elif is_torch(value, "Tensor"):
            yield partial(_restore_tensor, value, value._version, value.detach().clone())
        elif type(value) is random.Random:
            yield partial(value.setstate, value.getstate())
        elif isinstance(value, np.random.Generator):
            yield partial(setattr, value.bit_generator, "state", value.bit_generator.state)
        elif isinstance(value, np.random.RandomState) or is_torch(value, "Generator"):
            yield partial(value.set_state, value.get_state())


def _refill(container: Any, contents: Any) -> None:
    container.clear()
    (container.extend if isinstance(container, list | deque) else container.update)(contents)


def _restore_tensor(tensor: Any, version: int, contents: Any) -> None:
    if tensor._version != version and not tensor.equal(contents):
        tensor.detach().copy_(contents)


@contextmanager
def preserved(method: object = None) -> Iterator[None]:
    """Undo what the block does to the variables of the watched modules, and to those that a method uses."""
    before = source.loaded_modules(watched).values()
    snapshots = Snapshot(of_watched_modules()), Snapshot(used_by(*used_in_run(method)))
    try:
        yield
    finally:
        for snapshot in snapshots:
            snapshot.restore()
        for module in source.loaded_modules(watched).values():
            if module not in before:  # first imported by the block, so only running it again gives its first state
                file = str(module.__file__)
                exec(compile(source.read(file), file, "exec", dont_inherit=True), vars(module))
