"""The skeleton of asynchronous methods: what a worker does when its gradient is done, and when a message arrives.

Time is virtual (``aldsgd.asynchronous.events``); nobody waits unless the method says so. ``net`` is what a method sees
of the world: ``net.x`` (n + c, P) the models, ``net.now`` the time in units of a gradient, ``net.loss`` (n,),
``net.count`` (n,) gradients finished; ``net.compute(i)``, ``net.move(i, direction)``, ``net.post(...)``,
``net.mix(...)``. torch is never imported.
"""

from functools import lru_cache
from typing import TYPE_CHECKING

from aldsgd.graphs.links import AllReduce
from aldsgd.method.algorithm import Algorithm, is_plain
from aldsgd.method.step import Exchange, Step
from aldsgd.support.errors import ConfigError

if TYPE_CHECKING:
    from torch import Tensor

    from aldsgd.asynchronous.events import Events
    from aldsgd.asynchronous.mailbox import Message


class Asynchronous(Algorithm):
    """One asynchronous method. Override ``finished``, and ``received`` where more happens than that a copy is kept.

    Attributes: as of ``Algorithm``; centres are servers. centre_moves: whether a centre has a local rule of its own.
    """

    centre_moves, asynchronous = False, True

    def start(self, i: int, net: "Events") -> None:
        """Worker i begins, or begins again with the model of another."""
        net.compute(i)

    def finished(self, i: int, gradient: "Tensor", net: "Events") -> None:
        """A gradient (P,) of worker i, taken at the model that it had at ``net.begun[i]``, is done."""
        raise NotImplementedError

    def received(self, i: int, message: "Message", net: "Events") -> None:
        """A message arrived at worker or centre i."""
        net.keep(i, message)

    def catch_up(self, net: "Events") -> None:
        """Bring the models up to now, at the end of an epoch, where they change between events too."""

    def helpers(self, i: int) -> tuple[int, ...]:
        """Whose model worker i takes when it comes back without one of its own, in order of preference."""
        return tuple(j for j in range(self.n) if j != i)


class AsynchronousGossip(Asynchronous):
    """An asynchronous method on the links and weights W_t of a gossip method, its core, at each worker's own step t.

    Args:
        core: method with one exchange a step; whether before or after the move has no meaning here.

    Raises:
        ConfigError: the core is none, or has more to it than links and weights, which would be left out.
    """

    def __init__(self, core: Algorithm):
        if not is_plain(core):
            raise ConfigError(
                f"{type(core).__name__} has its own update rule, but {type(self).__name__} would use only its edges "
                "and weights; choose a base algorithm that only averages, such as dpsgd or matcha"
            )
        self.core, self.n = core, core.n
        self._tables = lru_cache(4096)(self._written_out)  # a schedule may never repeat
        self._last: list = [..., ...]  # changed in place: nothing that it remembers
        self.exchange(core.step(0))

    def table(self, t: int) -> tuple[list, list, list]:
        """(whom each worker hears, itself first; with which weights; who hears it, in the order of the rounds), n lists
        each."""
        step = self.core.step(t)
        if step is not self._last[0]:  # else found without hashing its links, which takes longer than all the rest
            self._last[:] = step, self._tables(self.exchange(step))
        return self._last[1]

    def _written_out(self, exchange: Exchange) -> tuple[list, list, list]:
        from aldsgd.method.neighbourhood import Neighbourhood  # with torch

        hood = Neighbourhood(self.n, exchange.links, range(self.n))
        rows, cols, weights = hood.row.tolist(), hood.col.tolist(), exchange.rule.rows(hood, None, 0.0).tolist()
        heard, weighed, hearers = ([[] for _ in range(self.n)] for _ in range(3))
        for i, j, weight in zip(rows, cols, weights, strict=True):
            heard[i].append(j)
            weighed[i].append(weight)
        for a, b in (arc for arcs in exchange.links.rounds for arc in arcs):
            hearers[a].append(b)
        return heard, weighed, hearers

    def exchange(self, step: Step) -> Exchange:
        """The one exchange of a step of the core. Raises ConfigError where there is none."""
        if len(step.exchanges) != 1 or step.losses or isinstance(step.exchanges[0].links, AllReduce):
            raise ConfigError(
                f"the base algorithm does not mix exactly once per step; {type(self).__name__} needs one that does, "
                "such as D-PSGD"
            )
        return step.exchanges[0]

    def helpers(self, i):
        near = self.table(0)[0][i][1:]
        return (*near, *(j for j in super().helpers(i) if j not in near))

    def description(self):
        return self.core.description()
