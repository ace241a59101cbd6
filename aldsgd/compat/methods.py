"""Methods written for earlier versions. ``translated`` gives such a class, once, where it is defined, the ``step`` that
functions of the first version describe. The hooks of later versions are in ``aldsgd.compat.hooks``.

In the first version one iteration was ``X <- C_t (B_t X - eta G)``. Over the edges of ``matchings(t)``,
``before(t, hood, lr)`` gave the rows of B_t and ``after(t, hood)`` those of C_t, or ``AVERAGE`` for the mean of all, or
None for nothing; ``needs_loss(t)`` asked for the losses of the neighbours in ``hood.loss``. A class derived from a
method of that version may override one of them, D-PSGD's ``gossip_rows`` or AL-DSGD's ``leaders``; the others follow
from today's step.
"""

import sys
import warnings
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import takewhile
from typing import TYPE_CHECKING, Any, cast

from aldsgd.compat.hooks import calls, names_in
from aldsgd.graphs.links import AllReduce, Arcs, Pairs
from aldsgd.graphs.matchings import Matching
from aldsgd.method.step import Exchange, Step, by_entry
from aldsgd.support.as_python import ours
from aldsgd.support.errors import ConfigError

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.method.neighbourhood import Neighbourhood

AVERAGE = "average"
#: Functions of the first version, and its methods that called them.
ROWS = ("matchings", "needs_loss", "before", "after", "gossip_rows", "leaders")
FIRST = ("Algorithm", "ALDSGD", "Averaged", "DPSGD", "MATCHA", "ReleasedDPSGD", "Single")


class Read:
    """An attribute that follows from others now; what a program gives in its place is that program's own."""

    def __init__(self, found: Callable[[Any], Any]):
        self.found = found

    def __get__(self, owner: Any, kind: type | None = None) -> Any:
        return self if owner is None else self.found(owner)


class Earlier:
    """What an ``Algorithm`` had: a class of earlier versions overrides it, and calls it of other methods."""

    mixes_first = Read(lambda method: getattr(method, "first", False))
    weights = Read(lambda method: "equal" if method.alphas else "metropolis")
    force_scale = Read(lambda method: "lr" if method.scaled else "one")
    #: Steps of the core so far: a wrapper over fixed links refuses a second one.
    _known = Read(lambda method: range(method.changed.cache_info().currsize))

    #: Whether ``update`` is the name of a helper of the user's (``aldsgd.compat.hooks``).
    _update_is_helper = False

    def kind(self, t: int) -> None:
        """Equal steps had equal ones."""

    def matchings(self, t: int) -> tuple[Matching, ...]:
        warnings.warn("matchings(t) is step(t).links.matchings now", DeprecationWarning, stacklevel=2)
        return getattr(inherited(self, t).links, "matchings", ())

    def needs_loss(self, t: int) -> bool:
        """Whether a step sends losses; of AL-DSGD, whether leaders act."""
        for kind in type(self).__mro__:
            if "leads" in vars(kind) and "needs_loss" not in vars(kind):
                return vars(kind)["leads"](self, t)
        return inherited(self, t).losses is not None

    def before(self, t: int, hood: "Neighbourhood", lr: "float | Tensor") -> Any:
        return rows_of(self, t, inherited(self, t).before, hood, lr)

    def after(self, t: int, hood: "Neighbourhood") -> Any:
        return rows_of(self, t, inherited(self, t).after, hood, 1.0)

    def gossip_rows(self, t: int, hood: "Neighbourhood") -> "Tensor":
        """Rows of W_t, of D-PSGD."""
        return inherited(self, t).exchanges[0].rule.rows(hood, None, 1.0)

    def leaders(self: Any, hood: Any) -> "tuple[Tensor, Tensor]":
        """S_N and S_tau, of AL-DSGD."""
        return sys.modules["aldsgd.al_dsgd"].selections(hood, hood.loss, self.candidates)


def translated(method: Any) -> None:
    """Give a class the ``step`` that functions of the first version describe.

    Raises ConfigError where they would change a method that does not call them.
    """
    # Its own body, and those of classes that it mixes in.
    above = takewhile(lambda kind: not ours(kind), method.__mro__)
    bodies = [method, *(kind for kind in above if not issubclass(kind, Earlier))]
    given = {name for kind in bodies for name, part in vars(kind).items() if callable(part)}
    rows = [name for name in ROWS if name in given and not calls(method, name)]
    if ours(method) or method.asynchronous or not rows or "step" in given or method.step is by_rows:
        return
    owner = next(kind.__name__ for kind in method.__mro__ if "step" in vars(kind))
    if owner not in FIRST:
        raise ConfigError(
            f"{method.__name__} overrides {rows[0]}, which {owner} does not call any more; override step(t), "
            "which returns an aldsgd.Step"
        )
    if "needs_loss" in rows and hasattr(method, "leads"):
        method.leads = method.needs_loss
    method.step = by_rows
    warnings.warn(
        f"{method.__name__} says by {', '.join(rows)} what is exchanged; write step(t), which returns an aldsgd.Step",
        DeprecationWarning,
        stacklevel=3,
    )


def untranslated(method: Any) -> list[str]:
    """Return the functions of the first version that were attached after the class was defined and are never called."""
    kind = type(method)
    if method.asynchronous or kind.step is by_rows:
        return []
    bodies = [vars(base) for base in kind.__mro__ if not ours(base)]
    if any("step" in body for body in bodies):
        return []
    used = {name for body in bodies for key, part in body.items() if key != "__init__" for name in names_in(part)}
    return [name for name in ROWS if name not in used and any(callable(b.get(name)) for b in (vars(method), *bodies))]


@dataclass(frozen=True)
class Rows:
    """The rows that ``before`` or ``after`` of a method gives at step t."""

    method: Any = field(repr=False)
    hook: str
    t: int

    def rows(self, hood: "Neighbourhood", losses: "Tensor | None", lr: "float | Tensor") -> "Tensor":
        vars(hood)["loss"] = losses
        return self.method.before(self.t, hood, lr) if self.hook == "before" else self.method.after(self.t, hood)


def by_rows(method: Any, t: int) -> Step:
    """The ``step`` of a class with some of ROWS."""
    try:
        return described(method, t)
    except AttributeError:
        if t or not hasattr(method, "core"):
            raise
        return method.core.step(t)  # AL-DSGD tries the first step, and a constructor derived from its own goes on


def described(method: Any, t: int) -> Step:
    """Links of ``matchings``, and the rows that ``before`` and ``after`` give over them."""
    own = type(method).matchings is not Earlier.matchings
    links = Pairs(tuple(method.matchings(t))) if own else inherited(method, t).links
    if not isinstance(links, Arcs | Pairs):
        links = Pairs(())
    hood, losses, exchanges = everyone(method.n, links), None, dict[str, Any]()
    if method.needs_loss(t):
        exchanges |= {"losses": "links", "judge": inherited(method, t).judge}
        losses = hood.degree.new_zeros(len(hood.degree))
    for hook in ("before", "after"):
        rule = Rows(method, hook, t)
        found = rule.rows(hood, losses, 1.0)  # whether there is an exchange, only the rows tell
        if isinstance(found, str) and found == AVERAGE:
            exchanges[hook] = Exchange(AllReduce(method.n))
        elif found is not None:
            exchanges[hook] = Exchange(links, rule, stochastic=False)
    return Step(**exchanges)


def inherited(method: Any, t: int) -> Step:
    """The step of the method that a class with ROWS is derived from."""
    steps = (vars(kind)["step"] for kind in type(method).__mro__ if "step" in vars(kind))
    return next(step for step in steps if step is not by_rows)(method, t)


def rows_of(method: Any, t: int, exchanges: tuple[Exchange, ...], hood: Any, lr: "float | Tensor") -> Any:
    """The rows of a step's one exchange before or after the move, with leaders or weights of the class's own."""
    if not exchanges:
        return None
    own, rule = type(method), cast(Any, exchanges[0].rule)
    if rule is None:
        return AVERAGE
    if own.gossip_rows is not Earlier.gossip_rows:
        return method.gossip_rows(t, hood)
    if hood.loss is None or own.leaders is Earlier.leaders:
        return rule.rows(hood, hood.loss, lr)
    best, largest = method.leaders(hood)
    if hasattr(rule, "led"):
        return rule.led(rule.W.rows(hood, hood.loss, lr), best, largest)
    eye, s = hood.itself.double(), by_entry(lr, hood) if rule.scaled else 1.0
    return eye - s * (rule.p1 * (eye - best) + rule.p2 * (eye - largest))


@lru_cache(maxsize=64)
def everyone(n: int, links: Pairs) -> "Neighbourhood":
    """The neighbourhoods of all workers."""
    from aldsgd.method.neighbourhood import Neighbourhood

    return Neighbourhood(n, links, range(n))
