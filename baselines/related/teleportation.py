"""Teleportation (Takezawa, Stich 2025, arXiv 2501.15259; based on its abstract and summaries): a few workers are active
at each step, and pass their models to the next active ones.

At each step k random workers are active, with the models that those of the step before left them:

    x_i <- z_i of the i-th worker that was active before,   z_i = sum_j W_ij (x_j - eta g_j)

for i, j = 1..k. So agreement takes as long as on the small graph of W, however many workers there are. The model is
handed on right after it was mixed, in a message of its own; optimizer states stay where they are. Who is not active
keeps the model that it last had, and so it is tested. One active worker is SGD that visits all shards.
"""

from dataclasses import dataclass, replace
from typing import Any

from aldsgd.graphs.links import Arcs, Pairs, among
from aldsgd.method.algorithm import Algorithm, Wrapper
from aldsgd.method.catalogue import Method, Setting, option
from aldsgd.method.defaults import keep_seed
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.support.errors import ConfigError, checked_counts
from aldsgd.support.streams import rng

from ..dpsgd import Weights, gossip


class Teleportation(Wrapper):
    """Teleportation: a random subset of workers is active at each step. They pass their models to the next subset.

    ``core`` is a gossip method for the active workers, ``n`` is the total number of workers, and ``seed`` determines
    which are active. The default is the seed of the run.
    """

    moves = True

    def __init__(self, core: Algorithm, n: int, seed: int | None = None):
        checked_counts(dict(workers=n))
        self.everyone = n
        keep_seed(self, seed)
        super().__init__(core)
        self.n = n

    def active(self, t: int) -> list[int]:
        """Who is active at step t, in the order of the core's workers."""
        if self.core.n > self.everyone:
            raise ConfigError(f"{self.core.n} active workers of {self.everyone}; give fewer")
        return rng("active workers", self.seed, t).permutation(self.everyone)[: self.core.n].tolist()

    def step(self, t: int) -> Step:
        exchange, now, later = self.mixing(self.core.step(t)), self.active(t), self.active(t + 1)
        if not isinstance(exchange.links, Arcs | Pairs):
            raise ConfigError("the base algorithm of Teleportation does not mix between neighbours; use D-PSGD")
        mixed = replace(exchange, links=among(exchange.links, now))
        handed = Arcs((tuple((i, j) for i, j in zip(now, later, strict=True) if i != j),))
        return Step(after=(mixed, Exchange(handed, Gossip(1.0))), acting=tuple(sorted(now)))


@dataclass(frozen=True)
class Few(Weights):
    """Options of Teleportation: who is active, on D-PSGD among them."""

    active: int = option(4, "number of workers that are active in a step")
    active_graph: str = option("ring", "graph among the active workers, given as for --graph")

    def first(self, name: str, setting: Setting) -> Any:
        checked_counts(dict(active=self.active))
        return gossip(self, replace(setting, workers=self.active, graph=self.active_graph, graphs=1))


METHOD = Method.of("teleportation", "Teleportation", Teleportation, Few, graph=False, place=38)
