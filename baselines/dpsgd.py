"""Decentralized parallel SGD, D-PSGD (Lian et al. 2017, arXiv 1705.09056): x_i <- sum_j W_ij (x_j - eta g_j). The
original paper uses the combine-while-adapting form, x_i <- sum_j W_ij x_j - eta g_i.

``DPSGD`` is the method, in both forms: all edges of the graph, at each iteration. ``ReleasedDPSGD`` is the baseline
that the released code of MATCHA and AL-DSGD runs under this name, which is another method: only one of the first two
matchings at a time, with the alpha of the whole graph.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any

from aldsgd.graphs import Rotation, Topology, as_graphs
from aldsgd.graphs.links import Pairs
from aldsgd.graphs.weights import equal_weight_alpha
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, Option, Options, Setting, Variant, option
from aldsgd.method.cautions import warn_of_negative
from aldsgd.method.defaults import keep_seed, note_argument
from aldsgd.method.gossip_arguments import WEIGHTS, check_gossip_arguments, mixing_matrix
from aldsgd.method.schedule import Schedule
from aldsgd.method.step import Exchange, Given, Gossip, Metropolis, Step
from aldsgd.support.errors import ConfigError

First = Annotated[int, Option("the matching that is used first on a single graph; the authors' code uses 1")]


class DPSGD(Algorithm):
    """D-PSGD: each worker takes an SGD step and averages with its neighbours, on one graph or on rotating graphs.

    Args:
        graphs: A ``Topology``, several with the same number of workers, or a ``Schedule``, which has its own weights
            (``aldsgd.graphs.schedules``).
        rotation: Which graph is used at each step. The default cycles through them.
        form: "adapt_then_combine" steps and then mixes, as the authors' code does. "combine_while_adapt" is the
            original form, which takes the gradient at the model before mixing.
        weights: "equal" is W = I - alpha L with alpha = 2 / (lambda_2 + lambda_max). "metropolis" is
            W_ij = 1 / (1 + max(d_i, d_j)). The default is "equal", except where that can diverge: in the form
            "combine_while_adapt", and inside methods such as ``GradientTracking`` and ``CHOCO``.
        alpha_rule: How alpha is chosen on a disconnected graph: "nonzero" or "released" (``aldsgd.graphs.weights``).
        allow_disconnected: Accept graphs, or a matrix, on which the workers cannot reach consensus.
        matrix: A custom mixing matrix (n, n) for one graph, instead of ``weights``. Its rows and columns must sum
            to one, and it must be zero between workers without an edge. Rounding errors and a solver's near-zeros are
            corrected, as in ``experiments.check_assumptions``.

    Raises:
        ConfigError: An option is unknown, the graphs do not fit together or are disconnected, or the matrix is invalid
            or does not bring the workers to consensus.
    """

    #: The weights that it has because the user named none; None if they are the user's.
    default_weights: str | None = None
    alpha_rule = "nonzero"
    alphas: tuple[float, ...]

    def __init__(
        self,
        graphs: Topology | Sequence[Topology] | Schedule,
        rotation: Rotation | None = None,
        form="adapt_then_combine",
        weights=None,
        alpha_rule="nonzero",
        allow_disconnected=False,
        matrix=None,
    ):
        check_gossip_arguments(graphs, rotation, form, weights, alpha_rule, matrix)
        note_argument(self, "weights", weights or "equal")
        self.first, self.alphas, self.schedule, self.alpha_rule = form == "combine_while_adapt", (), None, alpha_rule
        if isinstance(graphs, Schedule):
            self.graphs, self.n, self.schedule = (), graphs.n, graphs
            if graphs.drawn is not None:
                keep_seed(self, None)
            return
        self.graphs = as_graphs(graphs, allow_disconnected)
        self.n, self.rotation = self.graphs[0].n, Rotation.over(self.graphs, rotation)
        if matrix is not None:
            W = mixing_matrix(matrix, self.graphs, allow_disconnected=allow_disconnected)
            self.steps = [self.around(Exchange(Pairs(self.graphs[0].matchings), Given(W)))]
            return
        if weights is None and alpha_rule == "nonzero":
            weights = self.default_weights = "metropolis" if self.first else "equal"
        self.set_weights(weights or "equal")
        for step in self.steps if self.first else ():
            warn_of_negative("D-PSGD that combines while adapting", step.exchanges[0])

    def step(self, t):
        if self.schedule:
            return self.around(self.schedule.at(t) if self.run_seed is None else self.schedule.drawn(self.seed, t))
        k = self.rotation.at(t)
        exchange = self.steps[k].exchanges[0]
        if self.alphas and self.alphas[k] != exchange.rule.weight:  # a program has assigned new alphas
            self.steps[k] = self.around(replace(exchange, rule=Gossip(self.alphas[k])))
        return self.steps[k]

    def around(self, exchange: Exchange) -> Step:
        """Return the step X <- W X - eta G if the workers mix first, and otherwise X <- W (X - eta G)."""
        return Step(before=exchange) if self.first else Step(after=exchange)

    def set_weights(self, weights: str) -> None:
        """Mix with "equal" or "metropolis" weights on every graph."""
        note_argument(self, "weights", weights)
        if weights == "metropolis":
            self.alphas, rules = (), [Metropolis()] * len(self.graphs)
        else:
            self.alphas = tuple(equal_weight_alpha(graph.laplacian, self.alpha_rule) for graph in self.graphs)
            rules = [Gossip(alpha) for alpha in self.alphas]
        exchanges = [Exchange(Pairs(g.matchings), rule) for g, rule in zip(self.graphs, rules, strict=True)]
        self.steps = [self.around(exchange) for exchange in exchanges]

    def description(self):
        return {"alpha": [*self.alphas]} if self.alphas else {}


class ReleasedDPSGD(Algorithm):
    """The "D-PSGD" of the authors' code, which alternates between matchings 0 and 1 and never uses the other edges.

    The edge weight alpha is still that of the whole graph. This schedule can disconnect workers, such as workers 0 and
    4 on the paper's 100 % graph A. The class exists to reproduce that effect.

    Args:
        graphs: One ``Topology``, whose first two matchings alternate, or several, which rotate as the authors' code
            requires. Each rotating graph counts its own uses and starts with matching 1.
        rotation: As for ``DPSGD``.
        first_matching: The matching that a single graph starts with, 0 or 1. The authors' code starts with 1. The
            recorded runs start with 0, and have the same models a step earlier or later.
    """

    def __init__(
        self,
        graphs: Topology | Sequence[Topology],
        rotation: Rotation | None = None,
        alpha_rule="nonzero",
        first_matching: First = 0,
    ):
        if first_matching not in (0, 1):
            raise ConfigError(f"first_matching = {first_matching} is not one of the two that alternate; give 0 or 1")
        self.graphs = as_graphs(graphs, allow_disconnected=True)
        self.n, self.rotation = self.graphs[0].n, Rotation.over(self.graphs, rotation)
        if any(len(graph.matchings) < 2 for graph in self.graphs):
            raise ConfigError("the released two-matching schedule needs a graph with at least two matchings")
        self.alphas = [equal_weight_alpha(graph.laplacian, alpha_rule) for graph in self.graphs]

        self.steps = [
            [Step(after=Exchange(Pairs((matching,)), Gossip(alpha))) for matching in graph.matchings[:2]]
            for graph, alpha in zip(self.graphs, self.alphas, strict=True)
        ]
        if first_matching and len(self.graphs) == 1:
            self.steps[0].reverse()

    def step(self, t):
        first = 0 if len(self.graphs) == 1 else 1
        return self.steps[self.rotation.at(t)][(self.rotation.uses_before(t) + first) % 2]

    def description(self):
        return {"alpha": self.alphas}


@dataclass(frozen=True)
class Weights(Options):
    """Options of D-PSGD, and of a method on it."""

    weights: str = option(
        "equal", "mixing weights: equal on all edges, or Metropolis weights from the degrees of both ends", WEIGHTS
    )

    def first(self, name: str, setting: Setting) -> Any:
        return gossip(self, setting)


@dataclass(frozen=True)
class PositiveWeights(Weights):
    """Options of gossip that mixes while it adapts, or what is compressed: with weights below zero it may diverge."""

    weights: str = option(
        "metropolis", "mixing weights: equal on all edges, or Metropolis weights from the degrees of both ends", WEIGHTS
    )


def gossip(o: Weights, s: Setting, form="adapt_then_combine") -> DPSGD:
    """D-PSGD as a run describes it: what other methods take W_t from."""
    if s.schedule is None:
        return DPSGD(s.topologies, s.rotation, form, o.weights, allow_disconnected=s.disconnected)
    if o.weights not in ("equal", type(o)().weights):
        raise ConfigError(
            f"graph {s.graph} has its own weights, not {o.weights} ones; leave out --weights, or take a fixed graph"
        )
    return DPSGD(s.schedule, form=form)


METHOD = Method(
    "dpsgd",
    "D-PSGD",
    gossip,
    Weights,
    core=True,
    place=30,
    variants={
        "D-PSGD": Variant({"method": "dpsgd"}, Look("#0072B2", "o", "--")),
        "D-PSGD, three graphs": Variant({"method": "dpsgd", "graphs": 3}, Look("#08519C", "p", "-.")),
        "D-PSGD, Metropolis": Variant(
            {"method": "dpsgd", "weights": "metropolis"}, Look("#6BAED6", (5, 0, 180), "--", 6)
        ),
    },
)
CWA = Method(
    "dpsgd_cwa",
    "D-PSGD, combine while adapting",
    lambda o, s: gossip(o, s, "combine_while_adapt"),
    PositiveWeights,
    place=35,
)
RELEASED = Method.of(
    "dpsgd_released", "D-PSGD (released schedule)", ReleasedDPSGD, look=Look("#56B4E9", "v", "--"), core=True, place=20
)
