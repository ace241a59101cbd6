"""Methods of the second to the fourth release, which had four hooks where there is one ``update`` today.

``by_hooks`` is the ``update`` of a class with such hooks. These call the hooks of today's methods, by ``super()`` or of
their core, and ``Hooks`` answers from the ``update`` that such a method has now: ``move`` runs it up to the first
exchange after the move, ``before_sending`` up to the next, and ``settle`` to its end.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

from aldsgd.method.step import Exchange, Step

if TYPE_CHECKING:
    from torch import Tensor

HOOKS = ("observe", "move", "before_sending", "settle")


def by_hooks(method: Any, step: Step, state: Any, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
    """One step, in the order in which the hooks were called."""
    method.observe(step, state)
    if step.before:  # today's update may take note of something ahead of these
        next(of_today(method)(step, state, gradients, local), None)
        waiting(state)[id(method)] = None
    yield from step.before
    method.move(step, state, gradients, local)
    for exchange in step.after:
        method.before_sending(step, exchange, state, local)
        yield exchange
    method.settle(step, state, local)
    waiting(state).pop(id(method), None)


#: ``by_hooks`` as the attribute of a class, which an ``update`` that an instance gives itself does not hide.
BY_HOOKS = property(lambda method: partial(by_hooks, method), lambda method, own: vars(method).update(update=own))


class Hooks:
    """The four hooks of a method of today."""

    def observe(self, step: Step, state: Any) -> None:
        """Part of the move now."""

    def move(self: Any, step: Step, state: Any, gradients: "Tensor", local: Any) -> None:
        rest = of_today(self)(step, state, gradients, local)
        with undone(state, self.state if step.before and id(self) in waiting(state) else ()):  # noted already
            for _ in step.before:
                next(rest, None)
        next(rest, None)
        waiting(state)[id(self)] = rest

    def before_sending(self, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
        rest = after_the_move(self, step, state, local)
        if exchange is not step.after[0]:
            next(rest, None)

    def settle(self, step: Step, state: Any, local: Any) -> None:
        for _ in after_the_move(self, step, state, local):
            pass
        waiting(state).pop(id(self), None)


def of_today(method: Any) -> Any:
    """The ``update`` that a method would have without its hooks."""
    above = next(kind for kind in type(method).__mro__ if vars(kind).get("update", BY_HOOKS) is not BY_HOOKS)
    return vars(method).get("update") or partial(vars(above)["update"], method)


def waiting(state: Any) -> dict[int, Iterator[Exchange] | None]:
    """``id`` of a method that has begun this step -> what is left of its update, None before the move."""
    return vars(state).setdefault("waiting updates", {})


def after_the_move(method: Any, step: Step, state: Any, local: Any) -> Iterator[Exchange]:
    """What is left of today's update. Where a ``move`` of one's own took the place of its first part, that part is run
    without effect, but for what it prepares for the exchanges of an outer step."""
    if not waiting(state).get(id(method)) and step.after and method.state:
        idle = Idle(local)
        with undone(state, () if step.added else ("x", *method.state)):
            Hooks.move(method, step, state, state.x.new_zeros(state.x.shape), idle)
        idle.awake = True
    return waiting(state).get(id(method)) or iter(())


@contextmanager
def undone(state: Any, names: Iterable[str]) -> Iterator[None]:
    """Afterwards these tensors of the state are as they were."""
    kept = {name: getattr(state, name).clone() for name in names}
    yield
    for name, value in kept.items():
        getattr(state, name).copy_(value)


class Idle:
    """A local rule that moves nobody until it is awake."""

    def __init__(self, local: Any):
        self.local, self.awake = local, False

    def __getattr__(self, name: str) -> Any:
        return getattr(self.local, name)

    def __call__(self, direction: "Tensor") -> None:
        if self.awake:
            self.local(direction)
