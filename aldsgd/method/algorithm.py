"""The base classes of all methods: ``Algorithm``, and ``Wrapper`` for a method on top of another one.

The workers' models are the rows of X. One step of a method without state is ``X <- C_t (B_t X - eta D)``, where D is
the direction of the local optimizer, which is the gradient for plain SGD. A method returns a ``Step``, which says who
exchanges with whom and with which weights. It depends only on t, so workers never negotiate the graph.
``aldsgd.method.iteration`` carries the step out, in one process or in several, and ``aldsgd.method.checks`` rejects an
invalid method. This module does not import torch.
"""

from collections.abc import Iterator, Mapping
from fractions import Fraction
from functools import lru_cache
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.graphs import Topology
from aldsgd.graphs.links import AllReduce
from aldsgd.method.cautions import warn_of_negative
from aldsgd.method.changes import note_assignment
from aldsgd.method.construction import remembers
from aldsgd.method.defaults import set_core, with_default_weights
from aldsgd.method.step import ALONE, Exchange, Step
from aldsgd.support.errors import ConfigError, brief

if TYPE_CHECKING:
    from torch import Tensor

#: Functions that every method has.
HOOKS = ("step", "begin", "update", "description", "in_virtual_time")


class Algorithm:
    """The base class of all synchronous methods. Override ``step``, and also ``update`` if the method keeps state.

    Attributes:
        n: The number of workers that have data.
        centres: The number of further workers without data, such as a parameter server. They are numbered n, n + 1,
            ... and their rows come last in X. They are not trained or counted as workers, and have their own log rows.
        state: The name and shape of each tensor that the method keeps beside the models X. With w workers in this
            process, P parameters and T tensors per model, the shapes are "row" (w, P), "number" (w, 1), "tensors"
            (w, T), an integer k for (w, k), and a ``Fraction`` s for (w, ceil(s P)). The tensors start as zeros on the
            workers' device, can be sent as a payload, and are saved in every checkpoint.
    """

    n: int
    centres = 0
    state: Mapping[str, str | int | Fraction] = {}
    #: The state that stays valid when workers join or leave: a momentum does, but a sum over all workers does not.
    #: A new worker copies it from a neighbour. All other state is reset.
    lasting: tuple[str, ...] = ()
    #: The coefficients that can make a run diverge if they exceed one. "gamma" can also do so below one.
    coefficients: Mapping[str, float] = {}
    #: The attribute that holds the method's own momentum, if it has one. The optimizer's would multiply it.
    own_momentum: str | None = None
    #: The samples on which workers measure the losses that they compare, one of ``aldsgd.method.step.DRAWS``.
    draw = "batch"
    #: The number of samples that all workers share for those losses.
    shared = 0
    #: Whether its state tracks gradients. A worker without a gradient, as after an overflow in half precision, then
    #: leaves its state unchanged, and only exchanges.
    follows_gradients = False
    #: Options of this package's methods that each process may choose for itself, since no other has to know them.
    private: tuple[str, ...] = ()
    #: Whether its state holds earlier models, to which it would return after an outer step has moved the workers.
    remembers_place = False
    #: Whether ``step`` takes t as the progress of the run, so that t must count all steps.
    tells_time = False
    #: Whether it runs in virtual time only.
    asynchronous = False
    #: Whether its workers train alone on purpose, so that missing exchanges cause no warning.
    meets_nobody = False
    #: Names of the attributes that a record keeps (``description``).
    described: tuple[str, ...] = ()
    #: The attributes that cannot be assigned to a finished method, because its constructor derives others from them.
    fixed_arguments: tuple[str, ...] = ("n", "core", "graphs", "rotation", "schedule", "alpha_rule", "codec")
    #: The seed that it has last taken from a run; None if it has its own seed, or needs none (``keep_seed``).
    run_seed: int | None = None
    seed: int

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if "__init__" in vars(cls):
            cls.__init__ = remembers(cls.__init__)  # type: ignore[method-assign]

    def __setattr__(self, name: str, value: Any) -> None:
        note_assignment(self, name, value)
        super().__setattr__(name, value)

    def finish_construction(self) -> None:
        """Check the method. This is called after the outermost constructor, when a subclass has all its attributes."""

    def __repr__(self) -> str:
        """Return the class and its graphs, such as "ALDSGD(DPSGD(ring, 8 workers))"."""
        graphs = getattr(self, "graphs", ())
        on = [graph.name for graph in graphs if isinstance(graph, Topology)] if isinstance(graphs, tuple) else []
        on.append(f"{getattr(self, 'n', 'unknown')} workers")
        return f"{type(self).__name__}({', '.join(on)})"

    def step(self, t: int) -> Step:
        """Return the exchanges of step t, counted from 0. The result must depend on t alone."""
        return ALONE

    def begin(self, state: SimpleNamespace) -> None:
        """Initialise the tensors of ``state`` in place: ``x`` and those that the method declares.

        ``state.shapes`` are the shapes of the model's tensors, or only their sizes if the shapes are not known.
        """

    def update(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
        """Take one step of the method.

        Write the operations in the order of the method's equation. Each exchange of ``step`` happens where it is
        yielded.

        Args:
            step: The result of ``self.step(t)``.
            state: The models ``state.x`` and the method's own tensors. ``state.t`` is the step, counted from 0.
                ``state.losses`` (w,) are the mini-batch losses, and ``state.sizes`` the sizes of the model's tensors.
            gradients: The gradients (w, P), including weight decay, of this process's workers that have data. Their
                rows come first in ``state.x``.
            local: The local optimizer (``aldsgd.workers.optimizer.LocalRule``). ``local(direction)`` takes a step with
                a direction (w, P). ``local.lr`` is the learning rate (see ``by_row``). ``local.acting`` lists the
                positions of the active workers, or is None for all. ``local.shapes`` are the shapes of the model's
                tensors, in their order within a row.
        """
        yield from step.before
        local(gradients)
        yield from step.after

    def description(self) -> dict:
        """Return the options and computed weights that a run's record keeps, as values that JSON can store."""
        return {name: getattr(self, name) for name in self.described}

    def in_virtual_time(self) -> "Algorithm":
        """Return the method that runs in simulated time, which is usually this one."""
        return self


def nested(method: Any) -> Iterator[Any]:
    """Yield a method, its base algorithm, the base algorithm of that, and so on."""
    while isinstance(method, Algorithm):
        yield method
        method = getattr(method, "core", None)


def is_plain(method: Algorithm) -> bool:
    """Return whether a method has neither state nor an update rule of its own."""
    return not method.state and getattr(method.update, "__func__", None) is Algorithm.update


class Averaged(Algorithm):
    """Every worker takes the mean of all after each step."""

    def __init__(self, links: AllReduce):
        self.n, self.every = links.n, Step(after=(Exchange(links),))

    def step(self, t: int) -> Step:
        return self.every


#: The size of a wrapper's cache of steps. A schedule with more distinct steps hardly ever repeats one.
MOST_STEPS = 4096


class Wrapper(Algorithm):
    """A method on top of a base algorithm ``core``, whose edges, weights and state it keeps. AL-DSGD is an example.

    Override ``around``, and also ``update`` if the workers do not move as in the base algorithm.

    Attributes:
        own: The state that this method keeps in addition to that of the base algorithm.
        moves: True if ``update`` does not call the ``update`` of the base algorithm. In that case the base algorithm
            must not have an update rule of its own.
        positive: True if negative mixing weights can make the method diverge. A D-PSGD for which no weights are named
            then gets Metropolis weights.

    Raises:
        ConfigError: ``core`` is not a method, or does not fit this one.
    """

    core: Algorithm
    own: Mapping[str, str] = {}
    moves = positive = False

    def __repr__(self) -> str:
        return f"{type(self).__name__}({getattr(self, 'core', None)!r})"

    def __init__(self, core: Algorithm):
        name = type(self).__name__
        if not isinstance(core, Algorithm):
            raise ConfigError(
                f"the base algorithm is a {type(core).__name__}; wrap a gossip method, as in {name}(DPSGD(graph))"
            )
        check_names(core)
        # It would skip the way in which its core moves the workers, or overwrite its state.
        if self.moves and not is_plain(core) or set(core.state) & set(self.own):
            raise ConfigError(
                f"{type(core).__name__} has its own update rule, and so does {name}; choose another base algorithm"
            )
        set_core(self, core, with_default_weights(core, "metropolis") if self.positive else core)
        self.n, self.centres = core.n, core.centres
        self.state = {**core.state, **self.own}
        self.lasting = (*core.lasting, *self.lasting)
        self.tells_time = self.tells_time or core.tells_time
        self.remembers_place = self.remembers_place or core.remembers_place
        self.coefficients = {**core.coefficients, **self.coefficients}
        if self.draw == "batch":
            self.draw, self.shared = core.draw, core.shared
        #: ``around``, the same object for equal steps.
        self.changed = lru_cache(MOST_STEPS)(self.around)

    def finish_construction(self) -> None:
        self.step(0)
        if self.positive:
            for exchange in self.core.step(0).exchanges:
                warn_of_negative(type(self).__name__, exchange)

    def __setattr__(self, name: str, value: Any) -> None:
        """Clear the cache of steps, so that an attribute that changes during a run applies from the next step."""
        super().__setattr__(name, value)
        if name != "changed" and "changed" in vars(self):
            self.changed.cache_clear()

    def __getstate__(self) -> dict:
        return {name: value for name, value in vars(self).items() if name != "changed"}

    def __setstate__(self, state: dict) -> None:
        vars(self).update(state)
        if "core" in state:  # 3b9a5476 did not store this
            vars(self).setdefault("remembers_place", self.remembers_place or self.core.remembers_place)
        self.changed = lru_cache(MOST_STEPS)(self.around)

    def step(self, t: int) -> Step:
        return self.changed(self.core.step(t))

    def around(self, step: Step) -> Step:
        """Return this method's step, given that of the base algorithm."""
        return step

    def mixing(self, step: Step) -> Exchange:
        """Return the edges and weights W_t of a step. Raises ConfigError unless it has exactly one such exchange."""
        if step.before or len(step.after) != 1 or step.losses or isinstance(step.after[0].links, AllReduce):
            raise ConfigError(
                f"the base algorithm does not mix exactly once after the gradient step; {type(self).__name__} wraps "
                "adapt-then-combine gossip"
            )
        return step.after[0]

    def begin(self, state: SimpleNamespace) -> None:
        self.core.begin(state)

    def update(self, step: Step, state: SimpleNamespace, gradients: "Tensor", local: Any) -> Iterator[Exchange]:
        yield from self.core.update(step, state, gradients, local)

    def description(self) -> dict:
        return self.core.description() | super().description()


def set_same_start(algorithm: Algorithm, same_start: bool) -> None:
    """Tell a method, and those inside it, whether all workers start from one model. Call it after ``begin``."""
    for method in nested(algorithm):
        if getattr(method, "same_start", same_start) != same_start and hasattr(type(method), "same_start"):
            method.same_start = same_start


def by_row(lr: "float | Tensor", method: str) -> "float | Tensor":
    """Return the learning rate in a shape that broadcasts over rows (w, P), for a method that divides by it.

    ``lr`` is a number, (w,) if workers differ, or (w, P) if parameter groups do. Raises ConfigError if it is zero.
    """
    if not (lr > 0 if isinstance(lr, float) else lr.is_cuda or bool((lr > 0).all())):
        raise ConfigError(
            f"{method} divides by the learning rate, which is 0 here, or unknown; give learning rates above 0"
        )
    return lr if isinstance(lr, float) or lr.ndim == 2 else lr[:, None]


def names_of(method: Any) -> tuple[str, ...]:
    """Return the workers' names from the first of a method's graphs that has any."""
    if isinstance(method, Topology):
        return method.workers
    given = method if isinstance(method, list | tuple) else getattr(method, "made_with", {}).values()
    return next(filter(None, map(names_of, given)), ())


def check_names(method: Algorithm) -> None:
    """Raise ConfigError if a custom attribute hides ``state`` or one of the ``HOOKS``."""
    for name in ("state", *HOOKS):
        own = getattr(method, name)
        if not (isinstance(own, Mapping) if name == "state" else callable(own)):
            raise ConfigError(
                f"{type(method).__name__}.{name} is {brief(own)}, but every method has something else by that name "
                "(aldsgd/method/algorithm.py); give yours another"
            )
