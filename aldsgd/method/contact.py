"""Warn if the exchanges of a synchronous method leave groups of workers without contact."""

import warnings
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain

from aldsgd.graphs.groups import Groups, find_groups
from aldsgd.graphs.links import AllReduce, Arc, Broadcast, Pairs
from aldsgd.method.algorithm import Algorithm, names_of
from aldsgd.method.step import EdgeWeights, Exchange, Given, Gossip, Step
from aldsgd.support.errors import DisconnectedWarning

#: This many steps with an exchange are observed before the schedule is examined.
WINDOW = 100
#: The least and the most steps in which a later contact is searched for.
LEAST_AHEAD, MOST_AHEAD = 10_000, 200_000


def _cycle(workers: Sequence[int]) -> Iterable[Arc]:
    """Return the fewest arcs that connect these workers as an exchange among all of them would."""
    return zip(workers, [*workers[1:], *workers[:1]], strict=True)


def arcs_of(exchange: Exchange) -> Iterable[Arc]:
    """Return the arcs that can carry information. The weights of a custom rule are assumed to be nonzero."""
    links, rule = exchange.links, exchange.rule
    if isinstance(links, AllReduce):
        return _cycle(range(links.n))
    if isinstance(links, Broadcast) and links.roots is None:  # any worker may have the lowest loss
        return chain.from_iterable(map(_cycle, links.groups))
    arcs = chain.from_iterable(links.rounds)
    if type(rule) is Given:
        return ((sender, receiver) for sender, receiver in arcs if rule.matrix[receiver][sender])
    if type(rule) is EdgeWeights and isinstance(links, Pairs):
        weighted = zip(chain(*links.matchings), chain(*rule.weights), strict=True)
        return (arc for (i, j), weight in weighted if weight for arc in ((i, j), (j, i)))
    return () if rule == Gossip(0.0) else arcs


def groups_of(n: int, steps: Iterable[Step]) -> Groups:
    """Return the groups that these steps connect. Reading stops soon after all workers are connected."""
    arcs: set[Arc] = set()
    seen: dict[int, Exchange] = {}  # by identity, because hashing an exchange takes as long as reading it
    for count, step in enumerate(steps, start=1):
        for exchange in step.exchanges:
            if id(exchange) not in seen:
                arcs.update(arcs_of(exchange))
            if len(seen) < WINDOW:
                seen[id(exchange)] = exchange
        if count.bit_count() == 1 and (groups := find_groups(n, arcs)).connected:
            return groups
    return find_groups(n, arcs)


class ContactMonitor:
    """Observe windows of a run's steps, and warn once about groups that no later step will connect either.

    The pause between two windows doubles each time, so the cost per step vanishes.

    Args:
        total: the number of steps of the run, or 0 if that is unknown.
    """

    def __init__(self, total: int = 0) -> None:
        self.total, self.warned = total, False
        self.window: list[Step] = []
        self.start = 0

    def observe(self, algorithm: Algorithm, step: Step, t: int) -> None:
        """Take note of step t, which the method has just taken."""
        if self.warned or t < self.start:
            return
        if step.exchanges:
            if not self.window:
                self.start = t
            self.window.append(step)
        if len(self.window) == WINDOW:
            self.examine(algorithm)
            self.start = 2 * t

    def examine(self, algorithm: Algorithm) -> None:
        """Examine the steps observed since the last call. A short run calls this at its end."""
        window, self.window = self.window, []
        if not window or algorithm.meets_nobody or groups_of(algorithm.n, window).connected:
            return
        groups = groups_of(algorithm.n, chain(window, self._look_ahead(algorithm)))
        if not groups.connected:
            self.warned = True
            names = names_of(algorithm)
            since = f"from step {self.start} on, " if self.start >= WINDOW else ""
            warnings.warn(
                f"{since}the exchanges of {type(algorithm).__name__} do not connect all workers; they form "
                + groups.describe(names if len(names) == algorithm.n else (), most=16),
                DisconnectedWarning,
                stacklevel=2,
            )

    def _look_ahead(self, algorithm: Algorithm) -> Iterator[Step]:
        """Yield the later steps, also past the end of the run: a slow schedule is not a faulty one."""
        end = max(min(self.total, self.start + MOST_AHEAD), 2 * self.start + LEAST_AHEAD)
        for t in range(self.start, end):
            try:
                step = algorithm.step(t)
            except Exception:  # a schedule may end with its run; training reports any other error at its step
                return
            if isinstance(step, Step):
                yield step
