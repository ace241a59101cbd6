"""Run methods that were written with the four hooks of releases 4e433972 to 3b9a5476.

Those releases called ``observe``, ``move``, ``before_sending`` and ``settle`` where today there is one ``update``.
Every ``update`` is an ``Update`` descriptor, which looks for hooks each time it is read. So it does not matter whether
a hook stands in the class body, comes from a mixin, or is assigned later to the class or to an instance. If there is
one, the step is taken by ``by_hooks``.

A hook calls the hooks of its base class or of its core. The methods of 3b9a5476 answer with the code that they had
(``aldsgd.compat.released_hooks``). Any other class with an ``update`` answers with a part of it (``split_hooks``).
"""

import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial, wraps
from inspect import isgeneratorfunction, signature
from itertools import takewhile
from types import MethodType
from typing import Any
from weakref import WeakSet

from aldsgd.compat.released_hooks import ended_cores, released_hooks
from aldsgd.method.step import Exchange, Step
from aldsgd.support.as_python import ours

#: Each hook, and how many arguments it takes besides ``self``.
HOOKS = {"observe": 2, "move": 4, "before_sending": 4, "settle": 3}
#: The hooks that this module has put on classes. Any other function of that name is the user's.
INSTALLED: WeakSet[Callable[..., Any]] = WeakSet()


class Update:
    """The ``update`` of a class. Reading it from a method gives ``by_hooks`` instead if the method has hooks.

    Attributes:
        released: whether the class is a method of 3b9a5476, whose hooks pass each call on to its core.
        helpers: names of hooks that the class uses for functions of its own.
    """

    def __init__(self, owner: type, function: Callable[..., Any], *, released: bool, helpers: Iterable[str] = ()):
        self.owner, self.function, self.released, self.helpers = owner, function, released, frozenset(helpers)

    def __get__(self, method: Any, kind: type | None = None) -> Any:
        if method is None:
            return self.function
        # Reached through ``super().update``, only the hooks below the calling class count.
        callers = list(takewhile(lambda update: update is not self, updates(method)))
        view = super(callers[-1].owner, method) if callers else method
        if attached(method, view) or self.released and core_has_hooks(method):
            return partial(by_hooks, method, view)
        if not callers and "update" in vars(method):
            return vars(method)["update"]
        return MethodType(self.function, method)

    def __set__(self, method: Any, update: Any) -> None:
        vars(method)["update"] = update

    def __delete__(self, method: Any) -> None:
        del vars(method)["update"]


def updates(method: Any) -> Iterator[Update]:
    """Yield the ``Update`` of each class of a method that has one, the most derived first."""
    return (update for kind in type(method).__mro__ if isinstance(update := vars(kind).get("update"), Update))


def update_of(method: Any) -> Any:
    """Return the function that takes one step of a method, also if ``update`` is the name of one of its helpers."""
    return partial(by_hooks, method, method) if method._update_is_helper else method.update


def attached(method: Any, view: Any = None) -> list[str]:
    """Return the names of the user's hooks on a method, or only those in ``view``, a ``super(..., method)``."""
    view = method if view is None else view
    names = []
    for name, arguments in HOOKS.items():
        hook = getattr(view, name, None)
        if not callable(hook) or is_installed(hook, method):
            continue
        helper = any(name in update.helpers for update in updates(method))
        if not helper and (takes(hook, arguments) or not calls(type(method), name)):
            names.append(name)
    return names


def is_installed(hook: Any, method: Any) -> bool:
    """Return whether a hook is one of this module's, bound to the method itself."""
    return isinstance(hook, MethodType) and hook.__self__ is method and hook.__func__ in INSTALLED


def has_released_hooks(method: Any) -> bool:
    """Return whether the hooks that a method inherits are those of 3b9a5476, rather than parts of an ``update``."""
    return next(updates(method)).released and instance_update(method) is None


def core_has_hooks(method: Any) -> bool:
    """Return whether the method inside a wrapper takes its steps by hooks."""
    core = getattr(method, "core", None)
    if not hasattr(core, "_update_is_helper"):
        return False
    update = update_of(core)
    return isinstance(update, partial) and update.func is by_hooks


def instance_update(method: Any) -> Any:
    """Return the ``update`` that the user assigned to an instance, or None."""
    update = vars(method).get("update")
    return None if update is None or update == getattr(method, "remembering", None) else update


def nested(method: Any) -> Iterator[Any]:
    """Yield a method, its core, the core of that, and so on."""
    while hasattr(method, "_update_is_helper"):
        yield method
        method = getattr(method, "core", None)


def by_hooks(method: Any, view: Any, step: Step, state: Any, gradients: Any, local: Any) -> Iterator[Exchange]:
    """Take one step by calling the hooks of ``view``, the method or ``super(..., method)``, in their old order."""
    methods = list(nested(method))
    split = [each for each in methods if not has_released_hooks(each) and (each is not method or view is method)]
    ended_cores(state).difference_update(map(id, methods))
    # DSGD-AC mixed a copy Y of the models, and its hooks expect that. Today it mixes X and keeps the copy.
    mixes_copy = step.before and not split and any(each._fades(step) for each in methods if hasattr(each, "_fades"))
    seen = replace(step, before=(*step.before[:-1], replace(step.before[-1], payload=("y",)))) if mixes_copy else step

    view.observe(seen, state)
    if step.before and split:  # an update may take note of something ahead of these exchanges
        next(plain_update(split[0])(step, state, gradients, local), None)
        waiting(state)[id(split[0])] = None
    unmixed = state.x.clone() if mixes_copy else None
    yield from step.before
    if mixes_copy:
        state.y.copy_(state.x)
        state.x.copy_(unmixed)
    if hasattr(method, "_note_gradients"):  # AL-DSGD's judge needs them, whatever ``move`` does
        method._note_gradients(state, gradients)
    view.move(seen, state, gradients, local)
    for exchange in step.after:
        view.before_sending(seen, exchange, state, local)
        yield exchange
    view.settle(seen, state, local)
    for each in split:
        waiting(state).pop(id(each), None)


def install(kind: Any) -> None:
    """Give a class of methods its ``Update`` and the hooks that others may call. Called once, when it is defined."""
    released = released_hooks(kind) if ours(kind) else None
    for name, hook in (released or {}).items():
        put(kind, name, with_instance_update(name, hook))
    definer = next(base for base in kind.__mro__ if "update" in vars(base))
    function = vars(definer)["update"]
    kind._update_is_helper = not isinstance(function, Update) and callable(function) and is_helper(kind, definer)
    if isinstance(function, Update) or not callable(function) or kind._update_is_helper:
        return

    defined = [name for name in HOOKS if any(users_hook(base, name) for base in kind.__mro__)]
    helpers = [name for name in defined if calls(kind, name)]
    beside_update = kind.__mro__[: kind.__mro__.index(definer) + 1]
    for name in defined:
        if name not in helpers and not kind.asynchronous and any(users_hook(base, name) for base in beside_update):
            warnings.warn(
                f"{kind.__name__} defines both update and the old hook {name}, which is not called: update replaces "
                f"it. Move the code of {name} into update",
                stacklevel=4,
            )
    kind.update = Update(kind, function, released=released is not None, helpers=helpers)
    if released is None and not kind.asynchronous:
        for name, hook in split_hooks().items():
            if name not in helpers:
                put(kind, name, hook)


def put(kind: type, name: str, hook: Callable[..., Any]) -> None:
    """Put one of this module's hooks on a class."""
    INSTALLED.add(hook)
    setattr(kind, name, hook)


def with_instance_update(name: str, hook: Callable[..., Any]) -> Callable[..., Any]:
    """Return a released hook that gives way to an ``update`` that the user assigned to the instance."""

    @wraps(hook)
    def dispatch(method: Any, *arguments: Any, **named: Any) -> None:
        (hook if instance_update(method) is None else split_hooks()[name])(method, *arguments, **named)

    return dispatch


def users_hook(kind: type, name: str) -> bool:
    """Return whether the body of a class holds a function of the user's with this name."""
    function = vars(kind).get(name)
    return callable(function) and not ours(kind) and function not in INSTALLED


def is_helper(kind: type, definer: type) -> bool:
    """Return whether the ``update`` of a class is a helper from a time when that name was free."""
    function = vars(definer)["update"]
    if isgeneratorfunction(function):
        return False
    hooks = {name for name in HOOKS for base in kind.__mro__ if users_hook(base, name)}
    if takes(function, 5):
        return any(users_hook(definer, name) for name in hooks) and not hooks & names_in(function)
    if definer is kind and not hooks:
        warnings.warn(
            f"{kind.__name__}.update does not take (step, state, gradients, local), so training does not call it. "
            "Give it these arguments, or another name if it is a helper",
            stacklevel=5,
        )
    return True


def takes(function: Callable[..., Any], arguments: int) -> bool:
    """Return whether a function can be called with so many positional arguments."""
    try:
        signature(function).bind(*range(arguments))
    except TypeError:
        return False
    except ValueError:  # it has no signature
        pass
    return True


def names_in(function: Any) -> set[str]:
    """Return the attribute and global names that the code of a function uses."""
    function = function.function if isinstance(function, Update) else function
    return set(getattr(getattr(function, "__code__", None), "co_names", ()))


def calls(kind: type, name: str) -> bool:
    """Return whether another function of a class, or of one of the user's base classes, uses this name."""
    bodies = (vars(base) for base in kind.__mro__ if not ours(base))
    return any(name in names_in(function) for body in bodies for key, function in body.items() if key != name)


def split_hooks() -> dict[str, Callable[..., None]]:
    """Return hooks that run a method's ``update`` in parts.

    ``move`` runs it up to the first exchange after the local step, ``before_sending`` up to the next exchange, and
    ``settle`` to its end.
    """
    return {"observe": observe, "move": move, "before_sending": before_sending, "settle": settle}


def observe(method: Any, step: Step, state: Any) -> None:
    """Do nothing: an ``update`` takes note of the losses in its first part."""


def move(method: Any, step: Step, state: Any, gradients: Any, local: Any) -> None:
    rest = plain_update(method)(step, state, gradients, local)
    with undone(state, method.state if step.before and id(method) in waiting(state) else ()):  # noted already
        for _ in step.before:
            next(rest, None)
    next(rest, None)
    waiting(state)[id(method)] = rest


def before_sending(method: Any, step: Step, exchange: Exchange, state: Any, local: Any) -> None:
    if exchange in step.after:  # else it belongs to a method around this one
        rest = after_the_move(method, step, state, local)
        if exchange is not step.after[0]:
            next(rest, None)


def settle(method: Any, step: Step, state: Any, local: Any) -> None:
    for _ in after_the_move(method, step, state, local):
        pass
    waiting(state).pop(id(method), None)


def plain_update(method: Any) -> Any:
    """Return the ``update`` that a method would have without its hooks."""
    return vars(method).get("update") or MethodType(next(updates(method)).function, method)


def waiting(state: Any) -> dict[int, Iterator[Exchange] | None]:
    """Return ``id`` of a method that has begun this step -> the rest of its update, or None before the move."""
    return vars(state).setdefault("waiting updates", {})  # type: ignore[no-any-return]


def after_the_move(method: Any, step: Step, state: Any, local: Any) -> Iterator[Exchange]:
    """Return the rest of a method's update.

    If the user's ``move`` replaced the first part, that part runs without effect, except for what it prepares for the
    exchanges of an outer step.
    """
    if not waiting(state).get(id(method)) and step.after and method.state:
        idle = Idle(local)
        with undone(state, () if step.added else ("x", *method.state)):
            move(method, step, state, state.x.new_zeros(state.x.shape), idle)
        idle.awake = True
    return waiting(state).get(id(method)) or iter(())


@contextmanager
def undone(state: Any, names: Iterable[str]) -> Iterator[None]:
    """Restore these tensors of the state on exit."""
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

    def __call__(self, direction: Any) -> None:
        if self.awake:
            self.local(direction)
