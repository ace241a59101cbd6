"""MATCHA (Wang et al. 2019, arXiv 1905.09435): each step uses a random subset of the graph's matchings, and edges that
matter for connectivity are used more often.

Matching j of the graph is active at step t with probability p_j, independently; W_t = I - alpha sum_j B_j(t) L_j.
p maximises lambda_2(sum_j p_j L_j) under the budget, alpha minimises rho (``aldsgd.graphs.weights``).
"""

from collections.abc import Sequence
from typing import Annotated

from aldsgd.graphs import Rotation, Topology, as_graphs
from aldsgd.graphs.links import Pairs
from aldsgd.graphs.weights import matcha_weights
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Look, Method, Option
from aldsgd.method.defaults import keep_seed
from aldsgd.method.ranges import Range
from aldsgd.method.step import Exchange, Gossip, Step
from aldsgd.support.streams import rng

Active = Annotated[
    float,
    Option("MATCHA's communication budget c_b: mean share of the matchings that are active, in (0, 1]"),
    Range(0.1, 1),
]


class MATCHA(Algorithm):
    """MATCHA: D-PSGD in which each matching of the graph is active with an optimised probability.

    Args:
        graphs: A ``Topology``, or several with the same number of workers. Each gets its own probabilities.
        budget: The expected fraction of the matchings that are active in a step.
        seed: The seed of the activations, which all workers share. The default is the seed of the run.
        rotation: Which graph is used at each step. The default cycles through them.
        weight_rule: How the weights are chosen on a disconnected graph: "nonzero" or "released".
        allow_disconnected: Accept graphs on which the workers cannot reach consensus.

    Raises:
        ConfigError: The budget is outside (0, 1], or a graph is disconnected or too large for the solver.
    """

    def __init__(
        self,
        graphs: Topology | Sequence[Topology],
        budget: Active = 0.5,
        seed=None,
        rotation: Rotation | None = None,
        weight_rule="nonzero",
        allow_disconnected=False,
    ):
        self.graphs = as_graphs(graphs, allow_disconnected)
        self.n, self.rotation = self.graphs[0].n, Rotation.over(self.graphs, rotation)
        keep_seed(self, seed)
        self.solutions = [matcha_weights(graph, budget, weight_rule) for graph in self.graphs]

    def step(self, t):
        index = self.rotation.at(t)
        solution, matchings = self.solutions[index], self.graphs[index].matchings
        coins = rng("coins", self.seed, t).random(len(matchings))
        drawn = zip(matchings, coins, solution.probabilities, strict=True)
        active = tuple(matching for matching, coin, p in drawn if coin < p)
        return Step(after=Exchange(Pairs(active), Gossip(solution.alpha)))

    def description(self):
        return {
            "alpha": [solution.alpha for solution in self.solutions],
            "probabilities": [list(solution.probabilities) for solution in self.solutions],
            "rho": [solution.rho for solution in self.solutions],
        }


METHOD = Method.of("matcha", "MATCHA", MATCHA, look=Look("#009E73", "s", "--"), core=True, place=40)
