"""Stochastic gradient push, SGP (Assran et al. 2018, arXiv 1811.10792): gossip on a directed graph, using push-sum.

    X <- A (X - eta G(Z)),   w <- A w,   Z = X / w,   A_ij = 1 / (1 + number of workers that hear j)

Columns of A sum to one, rows need not: X keeps its sum, and Z goes to its mean on any strongly connected links, where
models mixed with A alone would not. Where all workers have equally many neighbours, w stays 1 and it is D-PSGD with
A. One number travels beside each row. The models of the records are Z.
"""

from collections import Counter
from dataclasses import dataclass, replace

from aldsgd.method.algorithm import Wrapper
from aldsgd.method.catalogue import Method
from aldsgd.method.step import Step

from ..dpsgd import Weights, gossip


@dataclass(frozen=True)
class Push:
    """Rows of A: a worker gives equal parts to itself and to all who hear it."""

    def rows(self, hood, losses, lr):
        return hood.kept(self, self.entries)

    def entries(self, hood) -> list[float]:
        """(E,): the part that each entry's worker gives to one."""
        hearers = Counter(sender for hop in hood.links.rounds for sender, _ in hop)
        return [1 / (1 + hearers[j]) for j in hood.col.tolist()]


class PushSum(Wrapper):
    """Stochastic gradient push (SGP) on the edges of the gossip method ``core``, whose mixing weights are ignored.

    Between steps, ``state.x`` holds the de-biased models Z.
    """

    own, moves = {"w": "number"}, True

    def around(self, step):
        links = self.mixing(step)
        return Step(after=replace(links, rule=Push(), payload=("x", "w"), stochastic=False))

    def begin(self, state):
        state.w.fill_(1.0)

    def update(self, step, state, gradients, local):
        yield from step.before
        rest = state.x * (state.w - 1)
        local(gradients)
        state.x.add_(rest)  # X, of Z that has moved
        yield from step.after
        state.x.div_(state.w)


METHOD = Method("sgp", "SGP", lambda o, s: PushSum(gossip(Weights(), s)), place=145)
