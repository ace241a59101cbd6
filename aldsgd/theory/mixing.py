"""The steps of a base algorithm, and the leaders that AL-DSGD chooses in them, listed completely or sampled.

A schedule is a list with one period of steps. Two things in a step can be random: the edges that MATCHA activates, and
the order of the workers' losses, which decides who leads. This is a closed form of the unedited methods, which
``closed_form.matches_closed_form`` compares with the code that trains.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import NamedTuple

import numpy as np

from aldsgd.graphs import Rotation, Topology
from aldsgd.graphs.weights import MatchaWeights, equal_weight_alpha, matcha_weights
from aldsgd.support.errors import ConfigError

#: All n! orders of the losses are listed for up to this many workers.
MOST_ENUMERATED = 8
#: The outcomes of a schedule are listed if its steps have at most this many sets of active edges in total.
MOST_EDGE_SETS = 128
#: Methods whose schedule depends on the length of the run are built for the paper's.
EPOCHS, STEPS_PER_EPOCH = 200, 391


def closed_neighbourhoods(graph: Topology) -> np.ndarray:
    """Return a Boolean (n, n) whose row i marks the candidates of worker i: itself and its neighbours."""
    return (graph.laplacian != 0) | np.eye(graph.n, dtype=bool)


def best_leaders(graph: Topology, losses: np.ndarray) -> np.ndarray:
    """Return each worker's lowest-loss leader (R, n) for R vectors of distinct losses (R, n)."""
    candidates = map(np.flatnonzero, closed_neighbourhoods(graph))
    return np.column_stack([own[losses[:, own].argmin(axis=1)] for own in candidates])


def selection(leaders: np.ndarray) -> np.ndarray:
    """Return S (..., n, n) for leaders (..., n): row i is one at ``leaders[..., i]``."""
    return np.eye(np.shape(leaders)[-1])[leaders]


@lru_cache(maxsize=1)
def all_orders(n: int) -> np.ndarray:
    """List the n! orders of n losses. The result is shared, and must not be changed."""
    return np.array(list(itertools.permutations(range(n))))


@lru_cache(maxsize=4096)
def leader_choices(graph: Topology) -> tuple[np.ndarray, np.ndarray]:
    """List the probabilities (D,) and the lowest-loss leaders (D, n) of all choices that an order of losses makes."""
    if graph.n > MOST_ENUMERATED:
        raise ConfigError(
            f"all orders of {graph.n} losses are too many where the force comes first: use at most {MOST_ENUMERATED} "
            "workers, or the released order"
        )
    best = best_leaders(graph, all_orders(graph.n))
    # Choices as numbers in base n are far quicker to distinguish than rows.
    _, first, counts = np.unique(best @ graph.n ** np.arange(graph.n), return_index=True, return_counts=True)
    return counts / len(best), best[first]


class Outcomes(NamedTuple):
    """D outcomes of one step.

    probability: (D,), sums to one. active: (D, matchings), True where a matching is active. best, largest: (D, n),
    each worker's lowest-loss leader and highest-degree leader.
    """

    probability: np.ndarray
    active: np.ndarray
    best: np.ndarray
    largest: np.ndarray


@dataclass(frozen=True, eq=False)
class GossipStep:
    """One step of the base algorithm: W = I - alpha * (Laplacian of the active edges).

    Matching j of ``graph`` is active with probability ``probabilities[j]``, independently of the others. Without
    probabilities, all are active. A custom ``matrix`` replaces the Laplacian by I - matrix, so that alpha = 1 gives
    W = matrix.
    """

    graph: Topology
    alpha: float
    probabilities: tuple[float, ...] = ()
    matrix: np.ndarray | None = None

    def __post_init__(self) -> None:
        object.__setattr__(self, "probabilities", self.probabilities or (1.0,) * len(self.graph.matchings))

    @property
    def n(self) -> int:
        return self.graph.n

    @property
    def is_random(self) -> bool:
        return min(self.probabilities, default=1) < 1

    @property
    def edge_set_count(self) -> int:
        return 2 ** sum(p < 1 for p in self.probabilities)

    @cached_property
    def laplacian(self) -> np.ndarray:
        """The Laplacian with every matching active."""
        return self.graph.laplacian if self.matrix is None else np.eye(self.n) - self.matrix

    @cached_property
    def gossip(self) -> np.ndarray:
        """W with every matching active."""
        return np.eye(self.n) - self.alpha * self.laplacian

    @cached_property
    def degree_leaders(self) -> np.ndarray:
        """Each worker's highest-degree leader (n,) with every matching active."""
        return self._leaders(np.ones((1, len(self.probabilities)), dtype=bool), np.zeros((1, self.n)))[1][0]

    def led(self, best: np.ndarray, weights: Sequence[float]) -> np.ndarray:
        """C = a W + b S_N + c S_tau with every matching active, for ``best`` = S_N (..., n, n) or its mean."""
        a, b, c = weights
        return a * self.gossip + b * best + c * selection(self.degree_leaders)

    def reachable_matrices(self, weights: Sequence[float], orders: np.ndarray) -> np.ndarray:
        """Every C (D, n, n) that one of these orders of the losses (R, n) gives with every matching active."""
        return self.led(selection(np.unique(best_leaders(self.graph, orders), axis=0)), weights)

    def mean_and_deviations(self) -> tuple[np.ndarray, np.ndarray]:
        """Return E[W], and each matching's part of W times the standard deviation of its activation."""
        p, parts = np.array(self.probabilities)[:, None, None], self.alpha * self.graph.matching_laplacians
        return np.eye(self.n) - (p * parts).sum(axis=0), np.sqrt(p * (1 - p)) * parts

    def _edge_sets(self) -> Iterator[tuple[bool, ...]]:
        return itertools.product(*((False, True) if p < 1 else (True,) for p in self.probabilities))

    def events(self) -> Iterator[tuple[float, "GossipStep"]]:
        """Yield every set of active matchings with its probability, as a step whose edges are certain."""
        for active in self._edge_sets():
            chance = math.prod(p if on else 1 - p for p, on in zip(self.probabilities, active, strict=True))
            graph = Topology(self.n, tuple(itertools.compress(self.graph.matchings, active)))
            yield chance, GossipStep(graph, self.alpha, matrix=self.matrix)

    @cached_property
    def outcomes_by_edge_set(self) -> list[Outcomes]:
        """Every possible choice of leaders for each set of active edges; needs at most 8 workers."""
        groups = []
        for active, (chance, event) in zip(self._edge_sets(), self.events(), strict=True):
            shares, best = leader_choices(event.graph)
            largest = np.broadcast_to(event.degree_leaders, best.shape)
            groups.append(Outcomes(chance * shares, np.tile(active, (len(best), 1)), best, largest))
        return groups[::-1]  # the search in ``worst_case`` amplifies rounding, so another order would change its bound

    def all_outcomes(self) -> Outcomes:
        """List every outcome; needs at most 8 workers."""
        return Outcomes(*map(np.concatenate, zip(*self.outcomes_by_edge_set, strict=True)))

    def sample(self, count: int, rng: np.random.Generator) -> Outcomes:
        """Draw outcomes with the losses in random order."""
        active = rng.random((count, len(self.probabilities))) < self.probabilities
        return Outcomes(np.full(count, 1 / count), active, *self._leaders(active, rng.random((count, self.n))))

    def outcomes_for(self, active: Sequence[bool], losses: np.ndarray) -> Outcomes:
        """Return the outcomes of these active matchings for each row of the losses (D, n)."""
        edges = np.tile(np.array(active, dtype=bool), (len(losses), 1))
        return Outcomes(np.full(len(losses), 1 / len(losses)), edges, *self._leaders(edges, losses))

    def _leaders(self, active: np.ndarray, losses: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The lowest-loss and highest-degree leaders (D, n) for active matchings (D, matchings) and losses (D, n)."""
        # The worker itself comes first and then its partners in the order of the matchings, which breaks ties.
        workers = np.arange(self.n)
        candidates = np.vstack([workers, self._partners]).T
        present = np.column_stack([np.ones(len(active), dtype=bool), active])[:, None] & (
            candidates != workers[:, None]
        )
        degrees = present.sum(axis=2)
        present[:, :, 0] = True
        best = np.where(present, losses[:, candidates], np.inf).argmin(axis=2)
        largest = np.where(present, degrees[:, candidates], -1).argmax(axis=2)
        return candidates[workers, best], candidates[workers, largest]

    def laplacians(self, outcomes: Outcomes) -> np.ndarray:
        """The Laplacian of each outcome, (D, n, n)."""
        if self.is_random:
            return np.tensordot(outcomes.active.astype(float), self.graph.matching_laplacians, 1)
        return np.broadcast_to(self.laplacian, (len(outcomes.best), *self.laplacian.shape))

    def apply_laplacian(self, x: np.ndarray, active: np.ndarray) -> np.ndarray:
        """Multiply each row of x (R, n) by the Laplacian of its own active matchings (R, matchings)."""
        if not self.is_random:
            return x @ self.laplacian.T
        return np.einsum("rm,rmn->rn", active.astype(float), x[:, None] - x[:, self._partners])

    @cached_property
    def _partners(self) -> np.ndarray:
        """(matchings, n): each worker's partner in each matching, or the worker itself."""
        partners = np.tile(np.arange(self.n), (len(self.probabilities), 1))
        for number, matching in enumerate(self.graph.matchings):
            for i, j in matching:
                partners[number, [i, j]] = j, i
        return partners


def distinct(schedule: Sequence[GossipStep]) -> list[GossipStep]:
    """The steps of a schedule without repetitions."""
    return list(dict.fromkeys(schedule))


def can_list_outcomes(schedule: Sequence[GossipStep]) -> bool:
    """Whether the schedule is small enough to go through every order of the losses and every set of active edges."""
    edge_sets = sum(step.edge_set_count for step in distinct(schedule))
    return schedule[0].n <= MOST_ENUMERATED and edge_sets <= MOST_EDGE_SETS


def base_schedule(
    graphs: Sequence[Topology], base: str, *, rotation: str = "uniform", budget: float = 0.5
) -> list[GossipStep]:
    """Build one period of a base algorithm: "dpsgd", "authors" or "matcha", with the alpha that training uses.

    The authors' rotation is treated as exactly periodic, although it restarts with every epoch.
    """
    order = Rotation(len(graphs), rotation, 6 if len(graphs) == 3 else 2)
    variants = [_steps_on(graph, base, budget) for graph in graphs]
    # With several graphs, the authors' code starts each one with its second matching.
    first, count = int(len(graphs) > 1), len(variants[0])
    return [variants[order.at(t)][(order.uses_before(t) + first) % count] for t in range(count * order.period)]


def matcha_step(graph: Topology, solution: MatchaWeights, alpha: float | None = None) -> GossipStep:
    """MATCHA's step on one graph, by default with the alpha of its solution."""
    used = [(matching, p) for matching, p in zip(graph.matchings, solution.probabilities, strict=True) if p > 0]
    subgraph = Topology(graph.n, tuple(matching for matching, _ in used))
    return GossipStep(subgraph, solution.alpha if alpha is None else alpha, tuple(p for _, p in used))


def _steps_on(graph: Topology, base: str, budget: float) -> list[GossipStep]:
    """The steps that the base algorithm alternates between on one graph."""
    if base == "matcha":
        return [matcha_step(graph, matcha_weights(graph, budget))]
    alpha = equal_weight_alpha(graph.laplacian)
    if base == "dpsgd":
        return [GossipStep(graph, alpha)]
    if len(graph.matchings) < 2:
        raise ConfigError(f"the authors' schedule alternates between two matchings, but {graph.name} has only one")
    return [GossipStep(Topology(graph.n, (matching,)), alpha) for matching in graph.matchings[:2]]
