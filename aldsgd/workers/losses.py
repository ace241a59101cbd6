"""What a loss remembers from call to call, such as how often it was called, or a running mean: of each worker apart."""

from collections.abc import Iterator, Mapping, MutableMapping
from contextlib import contextmanager
from functools import partial
from types import FunctionType, MethodType
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.data.tasks import Loss


class Losses:
    """One loss for several workers, each with its own memory: numbers and tensors that the loss holds and changes.

    Its attributes are those of the first worker between calls. What it collects in lists stays together.

    changing: attributes of each object that the loss is made of, and the names of those that it changes, once it was
    ``tried``. own: their values, of each worker.
    """

    def __init__(self, loss: Loss, workers: int):
        self.loss = loss
        self.changing: list[tuple[MutableMapping[str, Any], set[str]]] = []
        self.own: list[list[dict[str, Any]]] = [[] for _ in range(workers)]

    def __call__(self, i: int, outputs: Tensor, targets: Tensor) -> Tensor:
        """The loss of the worker at position ``i``."""
        self._recall(i)
        found = self.loss(outputs, targets)
        self.own[i] = [{name: space[name] for name in names & space.keys()} for space, names in self.changing]
        return found

    def _recall(self, i: int = 0) -> None:
        for (space, names), values in zip(self.changing, self.own[i], strict=True):
            for name in names:
                space.pop(name, None)
            space.update(values)

    @contextmanager
    def tried(self) -> Iterator[None]:
        """Learn from the calls inside what the loss remembers; afterwards it has forgotten them."""
        before = [(space, copied(space)) for space in spaces(self.loss)]
        yield
        self.changing, first = [], []
        for space, kept in before:
            changed = (name for name in {*space, *kept} if not same(space.get(name), kept.get(name)))
            if names := {name for name in changed if isinstance(name, str) or name in kept}:  # else a log's
                self.changing.append((space, names))
                first.append({name: kept[name] for name in names & kept.keys()})
        self.own = [[copied(values) for values in first] for _ in self.own]
        self._recall()

    @contextmanager
    def tested(self) -> Iterator[None]:
        """Afterwards it has forgotten the calls inside."""
        own, self.own = self.own, [[copied(values) for values in each] for each in self.own]
        try:
            yield
        finally:
            self.own = own
            self._recall()


def spaces(loss: Any) -> Iterator[MutableMapping[str, Any]]:
    """Where a loss and its parts keep what they remember: attributes, variables outside, and dictionaries there."""
    while isinstance(loss, partial):
        loss = loss.func
    owner = loss.__self__ if isinstance(loss, MethodType) else loss
    parts = owner.modules() if isinstance(owner, nn.Module) else [owner]
    found: list[MutableMapping[str, Any]] = [getattr(part, "__dict__", {}) for part in parts]
    for space in [*found, Outside(owner)] if isinstance(owner, FunctionType) else found:
        yield space
        for name, value in space.items():
            if type(value) is dict and (name == "_buffers" or not name.startswith("_")):
                yield value


class Outside(MutableMapping[str, Any]):
    """The variables outside a function that it names: global ones, and those of the functions around it."""

    def __init__(self, function: FunctionType):
        code, self.globals = function.__code__, function.__globals__
        self.cells = dict(zip(code.co_freevars, function.__closure__ or (), strict=True))
        self.names = [*self.cells, *(name for name in code.co_names if name in self.globals)]

    def __getitem__(self, name: str) -> Any:
        return self.cells[name].cell_contents if name in self.cells else self.globals[name]

    def __setitem__(self, name: str, value: Any) -> None:
        if name in self.cells:
            self.cells[name].cell_contents = value
        else:
            self.globals[name] = value

    def __delitem__(self, name: str) -> None:
        """They stay, and get another value."""

    def __iter__(self) -> Iterator[str]:
        return iter(self.names)

    def __len__(self) -> int:
        return len(self.names)


def copied(space: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value.detach().clone() if isinstance(value, Tensor) else value for name, value in space.items()}


def same(one: Any, two: Any) -> bool:
    if isinstance(one, Tensor) and isinstance(two, Tensor):
        return one.device == two.device and one.shape == two.shape and torch.equal(one, two)
    return one is two or type(one) is type(two) and isinstance(one, int | float | str) and one == two
