"""Epidemic Learning, EL (de Vos et al. 2023, arXiv 2310.01972; follows decentralizepy): gossip on a new random graph at
each step.

After its gradient step each worker takes the mean of its own model and of all that it receives. With s = peers,

    oracle: the links are a random s-regular graph, whose workers all know it
    local:  each sends to s others that it draws by itself, so that some receive more models than others

The graph of the oracle is always the same, with its workers in a new order. ||E W'W - J|| is that of a graph drawn from
all s-regular ones: (n - 1 - s) / ((n - 1) (s + 1)). The mean model is kept by the oracle, and in expectation by local.
"""

from typing import Annotated

from aldsgd.graphs.links import Arcs, Pairs, among
from aldsgd.graphs.matchings import matchings_of
from aldsgd.graphs.schedules import ordered
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Option
from aldsgd.method.defaults import keep_seed
from aldsgd.method.step import Exchange, Step, Uniform
from aldsgd.support.errors import ConfigError, checked_counts
from aldsgd.support.streams import rng

Peers = Annotated[int, Option("number of workers to which each one sends its model in a step", checked_counts)]
Drawn = Annotated[
    str,
    Option(
        "in Epidemic Learning, oracle uses a random regular graph, and local lets each worker draw its receivers",
        choices=("oracle", "local"),
    ),
]


class EpidemicLearning(Algorithm):
    """Epidemic Learning: each of n workers sends its model to ``peers`` others, on a new random graph at each step.

    ``peers`` is s in the module docstring, and ``seed``, by default the run's, determines the graphs.
    """

    fixed_arguments = (*Algorithm.fixed_arguments, "peers", "form")

    def __init__(self, n: int, peers: Peers = 3, form: Drawn = "oracle", seed: int | None = None):
        checked_counts(dict(workers=n))
        if peers >= n or form == "oracle" and n * peers % 2:
            raise ConfigError(f"{n} workers cannot have {peers} peers each; give fewer, or an even number")
        self.n, self.peers, self.form = n, peers, form
        keep_seed(self, seed)
        hops = [*range(1, peers // 2 + 1), *[n // 2] * (peers % 2)] if form == "oracle" else []
        self.regular = Pairs(matchings_of(n, {ordered(i, (i + hop) % n) for i in range(n) for hop in hops}))

    def step(self, t: int) -> Step:
        draw = rng("schedule", self.seed, t)
        if self.form == "oracle":
            return Step(after=(Exchange(among(self.regular, draw.permutation(self.n).tolist()), Uniform()),))
        hops = [(1 + draw.permutation(self.n - 1)[: self.peers]).tolist() for _ in range(self.n)]
        # Senders and receivers as the two sides of a graph: its matchings are rounds in which each does either once.
        sides = matchings_of(2 * self.n, [(i, self.n + (i + hop) % self.n) for i in range(self.n) for hop in hops[i]])
        arcs = Arcs(tuple(tuple((i, j - self.n) for i, j in side) for side in sides))
        return Step(after=(Exchange(arcs, Uniform()),))


METHOD = Method.of("epidemic", "Epidemic Learning", EpidemicLearning, inner=True, place=37)
