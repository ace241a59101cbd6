"""The skeleton that every method shares: each worker moves by its local rule, and rows meet before and after.

X holds the workers' models as rows. One iteration of a method without state of its own is ``X <- C_t (B_t X - eta D)``,
where D is the direction of the local rule, for plain SGD the gradient. A method says, as a ``Step``, over which links
rows meet and with which coefficients, a pure function of t, so nothing about the graph is ever negotiated. It never
knows where the workers live: ``aldsgd.method.iteration`` carries its steps out, in one process or in several. torch is
never imported.
"""

import warnings
from collections import Counter
from collections.abc import Iterator, Mapping
from fractions import Fraction
from functools import lru_cache
from inspect import signature, stack
from types import FunctionType, SimpleNamespace
from typing import TYPE_CHECKING, Any

from aldsgd.graphs import Topology
from aldsgd.graphs.links import AllReduce
from aldsgd.method.catalogue import remembers
from aldsgd.method.defaults import set_core, with_default_weights
from aldsgd.method.step import ALONE, DRAWS, Exchange, Step
from aldsgd.support.as_python import ours, scalar
from aldsgd.support.errors import ConfigError, brief

if TYPE_CHECKING:
    from torch import Tensor

#: Shapes of the tensors that a method may declare for each worker, besides so many numbers: a row of X, one number, or
#: one number for each tensor of the model.
SHAPES = ("row", "number", "tensors")
#: What a state holds besides what a method declares.
GIVEN = ("x", "sizes", "shapes", "losses", *DRAWS)
#: Functions that every method has.
HOOKS = ("step", "begin", "update", "description", "in_virtual_time")
#: Functions that a method could override before version 0.9, and how many arguments each took besides ``self``.
UNCALLED_HOOKS = {
    "observe": 2,
    "move": 4,
    "before_sending": 4,
    "settle": 3,
    "matchings": 1,
    "needs_loss": 1,
    "before": 3,
    "after": 2,
    "gossip_rows": 2,
    "leaders": 1,
}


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
    #: Names of the state that stays right beside other workers, as a momentum does, and sums over the workers do not.
    #: Where workers come and go, it is kept, and a newcomer takes a neighbour's; all other state begins anew.
    lasting: tuple[str, ...] = ()
    #: Coefficients by name that can make a run diverge where they are above one; "gamma" can below, too.
    coefficients: Mapping[str, float] = {}
    #: Name of the attribute that holds a momentum of the method itself, which one of the optimizer would multiply.
    own_momentum: str | None = None
    #: By which of ``aldsgd.method.step.DRAWS`` some of its steps judge. shared: samples that all workers share for
    #: that.
    draw, shared = "batch", 0
    #: Whether its memory follows gradients. A worker that has lost its own, as to an overflow in half precision, then
    #: keeps that as it is, and only exchanges.
    follows_gradients = False
    #: Options of this package's methods that each process may choose for itself, since no other has to know them.
    private: tuple[str, ...] = ()
    #: Whether its memory holds places of the models, to which it would go back if an outer step moved them.
    remembers_place = False
    #: Whether ``step`` reads from t how far the run has come, so that t can be no other count.
    tells_time = False
    #: Whether it runs in virtual time only.
    asynchronous = False
    #: Whether its workers train alone on purpose, so that no exchange is missing where there was none.
    meets_nobody = False
    #: Names of the attributes that a record keeps (``description``).
    described: tuple[str, ...] = ()
    #: The seed that it has last taken from a run; None if it has its own seed, or needs none (``keep_seed``).
    run_seed: int | None = None
    seed: int

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if "__init__" in vars(cls):
            cls.__init__ = remembers(cls.__init__)  # type: ignore[method-assign]

    def __repr__(self) -> str:
        """Its class, and what it works on: "ALDSGD(DPSGD(ring, 8 workers))"."""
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
            state: The models ``state.x`` and the method's own tensors. ``state.losses`` (w,) are the mini-batch losses,
                and ``state.sizes`` are the sizes of the model's tensors.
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
        """What a record should keep of its options, and of the weights that were worked out (JSON-able)."""
        return {name: getattr(self, name) for name in self.described}

    def in_virtual_time(self) -> "Algorithm":
        """The method in virtual time, where that is another one."""
        return self


def nested(method: Any) -> Iterator[Any]:
    """Yield a method, its base algorithm, the base algorithm of that, and so on."""
    while isinstance(method, Algorithm):
        yield method
        method = getattr(method, "core", None)


def is_plain(method: Algorithm) -> bool:
    """Whether workers move by the local rule along their gradients, and nothing but models is kept."""
    return not method.state and getattr(method.update, "__func__", None) is Algorithm.update


class Averaged(Algorithm):
    """Every worker takes the mean of all after each step."""

    def __init__(self, links: AllReduce):
        self.n, self.every = links.n, Step(after=(Exchange(links),))

    def step(self, t: int) -> Step:
        return self.every


#: Steps that are remembered; more are a schedule that never repeats.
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
        self.step(0)
        if self.positive:
            for exchange in self.core.step(0).exchanges:
                warn_of_negative(name, exchange)

    def __setattr__(self, name: str, value: Any) -> None:
        """An attribute that is changed as a run goes on counts from the next step."""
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
        """What becomes of a step of the core."""
        return step

    def mixing(self, step: Step) -> Exchange:
        """The one exchange of a step of the core: links and weights W_t. Raises ConfigError where there is none."""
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
    """The rate as it multiplies rows (w, P), for a rule that divides by it: a number, (w,) where workers differ, or
    (w, P) where groups of parameters do. Raises ConfigError where it is zero, or not known."""
    if not (lr > 0 if isinstance(lr, float) else lr.is_cuda or bool((lr > 0).all())):
        raise ConfigError(
            f"{method} divides by the learning rate, which is 0 here, or unknown; give learning rates above 0"
        )
    return lr if isinstance(lr, float) or lr.ndim == 2 else lr[:, None]


def warn_caller(text: str) -> None:
    """Warn at the line from which the package was called."""
    modules = (frame.frame.f_globals.get("__name__", "") for frame in stack(0))  # code in ``exec`` may have none
    level = next(i for i, module in enumerate(modules, 1) if not module.startswith("aldsgd."))
    warnings.warn(text, stacklevel=level)


def warn_of_negative(method: str, exchange: Exchange) -> None:
    """Warn if the equal weights that the user has asked for give a worker a negative weight for its own model."""
    hops = getattr(exchange.links, "rounds", ()) if exchange.fixed else ()
    heard = Counter(hearer for hop in hops for _, hearer in hop)
    own = 1 - getattr(exchange.rule, "weight", 0.0) * max(heard.values(), default=0)
    if own < -1e-9:
        warn_caller(
            f"{method} may diverge: equal weights give a worker {own:.2f} of its own model here; take "
            "DPSGD(graph, weights='metropolis'), on the command line --weights metropolis"
        )


def warn_of_two_momenta(method: Any, momentum: float) -> None:
    """Warn where the optimizer has a momentum beside that of the method, or of one inside it."""
    while momentum and method is not None:
        name = getattr(method, "own_momentum", None)
        if name and (own := getattr(method, name)):
            warn_caller(
                f"{type(method).__name__} has a momentum of its own, {name} = {own:g}, and the optimizer has one, "
                f"too, {momentum:g}: together they make steps many times longer; leave that of the optimizer out"
            )
        method = getattr(method, "core", None)


def names_of(method: Any) -> tuple[str, ...]:
    """Names of the workers of a method, as the first of the graphs that it was made with has them; else none."""
    if isinstance(method, Topology):
        return method.workers
    given = method if isinstance(method, list | tuple) else getattr(method, "made_with", {}).values()
    return next(filter(None, map(names_of, given)), ())


def checked(algorithm: Algorithm | AllReduce) -> Algorithm:
    """``algorithm`` where it can be trained; an all-reduce by itself is a method, too.

    Raises ConfigError where it is no method, or says too little of itself.
    """
    if isinstance(algorithm, AllReduce):
        algorithm = Averaged(algorithm)
    if not isinstance(algorithm, Algorithm):
        raise ConfigError(
            f"{type(algorithm).__name__} is not a method; pass an instance of an aldsgd.Algorithm, such as DPSGD(graph)"
        )
    check_names(algorithm)
    check_hooks(algorithm)
    n = scalar(getattr(algorithm, "n", None))
    if isinstance(n, int) and type(algorithm.n) is not type(n):
        algorithm.n = n  # counted by another library
    if not (isinstance(n, int) and n >= 1):
        raise ConfigError(f"{type(algorithm).__name__} has n = {n!r} workers; set self.n to a whole number, 1 or more")
    for name, shape in algorithm.state.items():
        counted = isinstance(shape, int) and not isinstance(shape, bool) and shape >= 1
        part = isinstance(shape, Fraction) and shape > 0
        if not (counted or part or shape in SHAPES) or name in GIVEN:
            raise ConfigError(
                f"the state {name!r} of {type(algorithm).__name__} is {shape!r}; declare 'row', 'number', 'tensors' or "
                f"a count, or a Fraction of a row, under a name other than {', '.join(GIVEN)}"
            )
    check_step(algorithm, algorithm.step(0))
    return algorithm


def check_hooks(algorithm: Algorithm) -> None:
    """Raise ConfigError if a method has a hook that training never calls, since another method would be trained."""
    for method in nested(algorithm):
        name = type(method).__name__
        if method.asynchronous:
            continue
        if not _accepts(method.update, 4):
            raise ConfigError(f"{name}.update must take (step, state, gradients, local); rename it if it is a helper")
        for hook, arguments in UNCALLED_HOOKS.items():
            function = getattr(method, hook, None)
            if _accepts(function, arguments) and not _is_helper(method, hook):
                raise ConfigError(
                    f"{name}.{hook} is never called; move its code into update(step, state, gradients, local) or "
                    "step(t) (docs/upgrading.md)"
                )


def _accepts(function: Any, arguments: int) -> bool:
    """Return whether a function can be called with so many positional arguments."""
    try:
        signature(function).bind(*range(arguments))
    except (TypeError, ValueError):
        return False
    return True


def _is_helper(method: Algorithm, name: str) -> bool:
    """Return whether a function is one of this package, or another function of the method refers to its name."""
    if name not in vars(method) and ours(next(kind for kind in type(method).__mro__ if name in vars(kind))):
        return True
    bodies = (vars(kind).items() for kind in type(method).__mro__ if not ours(kind))
    functions = (function for body in bodies for key, function in body if key not in UNCALLED_HOOKS)
    return any(name in function.__code__.co_names for function in functions if isinstance(function, FunctionType))


def check_names(method: Algorithm) -> None:
    """Raise ConfigError where an attribute of one's own has taken the place of what every method has by that name."""
    for name in ("state", *HOOKS):
        own = getattr(method, name)
        if not (isinstance(own, Mapping) if name == "state" else callable(own)):
            raise ConfigError(
                f"{type(method).__name__}.{name} is {brief(own)}, but every method has something else by that name "
                "(aldsgd/method/algorithm.py); give yours another"
            )


def check_step(algorithm: Algorithm, step: Step) -> None:
    """Raise ConfigError where a step of a method is none, or is of others than its workers and its state."""
    if not isinstance(step, Step):
        raise ConfigError(f"{type(algorithm).__name__}.step gave {type(step).__name__}; return an aldsgd.Step")
    if isinstance(step.judge, str) and step.judge not in DRAWS and algorithm.state.get(step.judge) != "number":
        raise ConfigError(
            f"{type(algorithm).__name__} judges by {step.judge!r}, which is not a 'number' of its state; declare it, "
            f"or judge by {' or '.join(DRAWS)}"
        )
    for exchange in step.exchanges:
        exchange.links.check(algorithm.n + (0 if isinstance(exchange.links, AllReduce) else algorithm.centres))
        for name in set(exchange.payload) - {"x", *algorithm.state}:
            raise ConfigError(
                f"an exchange of {type(algorithm).__name__} sends {name!r}, which its state does not declare"
            )
    if not {*(step.acting or ())} <= {*range(algorithm.n)}:
        raise ConfigError(f"acting = {step.acting} names others than the workers 0..{algorithm.n - 1}")
