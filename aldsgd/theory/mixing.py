"""The random mixing matrices of one AL-DSGD configuration, listed completely or sampled.

Without gradients, one step is X <- C B X (see ``orders``). Two things in it can be random: the edges that MATCHA
activates, and the order of the workers' losses, which decides who leads.
"""

import itertools
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from aldsgd.graphs import Rotation, Topology
from aldsgd.graphs.weights import equal_weight_alpha, expected_matcha, matcha_weights
from aldsgd.support.errors import ConfigError
from aldsgd.theory.adversary import MOST_ENUMERATED
from aldsgd.theory.leaders import GossipStep, degree_leaders, selection
from aldsgd.theory.orders import Leading, leader_choices

#: The outcomes of a schedule are listed if its steps have at most this many sets of active edges in total.
MOST_EDGE_SETS = 128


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
class BaseStep:
    """One step of the base algorithm: W = I - alpha * (Laplacian of the active edges).

    Matching j of ``graph`` is active with probability ``probabilities[j]``, independently of the others. A custom
    ``matrix`` replaces the Laplacian by I - matrix, so that alpha = 1 gives W = matrix.
    """

    graph: Topology
    probabilities: tuple[float, ...]
    alpha: float
    matrix: np.ndarray | None = None

    @property
    def is_random(self) -> bool:
        return min(self.probabilities, default=1) < 1

    @property
    def edge_set_count(self) -> int:
        return 2 ** sum(p < 1 for p in self.probabilities)

    @cached_property
    def laplacian(self) -> np.ndarray:
        """The Laplacian with every matching active."""
        return self.graph.laplacian if self.matrix is None else np.eye(self.graph.n) - self.matrix

    @cached_property
    def gossip(self) -> np.ndarray:
        """W with every matching active."""
        return np.eye(self.graph.n) - self.alpha * self.laplacian

    @cached_property
    def rho(self) -> float:
        """||E[W^T W] - J||."""
        if self.is_random:
            second_moment = expected_matcha(self.graph, self.probabilities, self.alpha)[1]
        else:
            second_moment = self.gossip.T @ self.gossip
        return float(np.linalg.norm(second_moment - 1 / self.graph.n, 2))

    def mean_and_deviations(self) -> tuple[np.ndarray, np.ndarray]:
        """Return E[W], and each matching's part of W times the standard deviation of its activation."""
        p, parts = np.array(self.probabilities)[:, None, None], self.alpha * self.graph.matching_laplacians
        return np.eye(self.graph.n) - (p * parts).sum(axis=0), np.sqrt(p * (1 - p)) * parts

    def edge_sets(self) -> list[tuple[float, tuple[bool, ...]]]:
        """List every set of active matchings with its probability."""
        states = itertools.product(*((True, False) if p < 1 else (True,) for p in self.probabilities))
        return [
            (math.prod(p if on else 1 - p for p, on in zip(self.probabilities, active, strict=True)), active)
            for active in states
        ]

    def as_gossip_step(self) -> GossipStep:
        """Convert to the form that ``aldsgd.theory.leaders`` takes."""
        matchings = self.graph.matchings
        events = tuple((chance, tuple(itertools.compress(matchings, active))) for chance, active in self.edge_sets())
        custom = () if self.matrix is None else tuple(map(tuple, self.laplacian.tolist()))
        return GossipStep(self.graph.n, self.alpha, events, custom)

    @cached_property
    def outcomes_by_edge_set(self) -> list[Outcomes]:
        """Every possible choice of leaders for each set of active edges; needs at most 8 workers."""
        groups = []
        for chance, active in self.edge_sets():
            matchings = tuple(itertools.compress(self.graph.matchings, active))
            shares, best = leader_choices(self.graph.n, matchings)
            largest = np.broadcast_to(degree_leaders(self.graph.n, matchings), best.shape)
            groups.append(Outcomes(chance * shares, np.tile(active, (len(best), 1)), best, largest))
        return groups

    def all_outcomes(self) -> Outcomes:
        """List every outcome; needs at most 8 workers."""
        return Outcomes(*map(np.concatenate, zip(*self.outcomes_by_edge_set, strict=True)))

    def sample(self, count: int, rng: np.random.Generator) -> Outcomes:
        """Draw outcomes with the losses in random order."""
        active = rng.random((count, len(self.probabilities))) < self.probabilities
        return Outcomes(np.full(count, 1 / count), active, *self._leaders(active, rng.random((count, self.graph.n))))

    def outcomes_for(self, losses: np.ndarray) -> Outcomes:
        """List the outcome of every set of active edges for fixed losses (n,)."""
        probability, active = map(np.array, zip(*self.edge_sets(), strict=True))
        return Outcomes(probability, active, *self._leaders(active, np.tile(losses, (len(active), 1))))

    def _leaders(self, active: np.ndarray, losses: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The lowest-loss and highest-degree leaders (D, n) for active matchings (D, matchings) and losses (D, n)."""
        # The worker itself comes first and then its partners in the order of the matchings, which breaks ties.
        workers = np.arange(self.graph.n)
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

    def mixing_matrices(self, outcomes: Outcomes, leading: Leading) -> np.ndarray:
        """C B of each outcome, (D, n, n)."""
        gossip = np.eye(self.graph.n) - self.alpha * self.laplacians(outcomes)
        force, averaging = leading.matrices(gossip, selection(outcomes.best), selection(outcomes.largest))
        return averaging @ force if any(leading.force) else averaging

    def apply_laplacian(self, x: np.ndarray, active: np.ndarray) -> np.ndarray:
        """Multiply each row of x (R, n) by the Laplacian of its own active matchings (R, matchings)."""
        if not self.is_random:
            return x @ self.laplacian.T
        return np.einsum("rm,rmn->rn", active.astype(float), x[:, None] - x[:, self._partners])

    @cached_property
    def _partners(self) -> np.ndarray:
        """(matchings, n): each worker's partner in each matching, or the worker itself."""
        partners = np.tile(np.arange(self.graph.n), (len(self.probabilities), 1))
        for number, matching in enumerate(self.graph.matchings):
            for i, j in matching:
                partners[number, [i, j]] = j, i
        return partners


def distinct(schedule: Sequence[BaseStep]) -> list[BaseStep]:
    """The steps of a schedule without repetitions."""
    return list(dict.fromkeys(schedule))


def can_list_outcomes(schedule: Sequence[BaseStep]) -> bool:
    """Whether the schedule is small enough to go through every order of the losses and every set of active edges."""
    edge_sets = sum(step.edge_set_count for step in distinct(schedule))
    return schedule[0].graph.n <= MOST_ENUMERATED and edge_sets <= MOST_EDGE_SETS


def base_schedule(
    graphs: Sequence[Topology], base: str, *, rotation: str = "uniform", budget: float = 0.5, alpha: float | None = None
) -> list[BaseStep]:
    """Build one period of a base algorithm: "dpsgd", "authors" or "matcha".

    ``alpha=None`` gives each graph the alpha that training uses. The authors' rotation restarts with every epoch; here
    it is treated as exactly periodic.
    """
    order = Rotation(len(graphs), rotation, steps_per_epoch=6 if len(graphs) == 3 else 2)
    variants = [_steps_on(graph, base, budget, alpha) for graph in graphs]
    # With several graphs, the authors' code starts each one with its second matching.
    first, count = int(len(graphs) > 1), len(variants[0])
    return [variants[order.at(t)][(order.uses_before(t) + first) % count] for t in range(count * order.period)]


def _steps_on(graph: Topology, base: str, budget: float, alpha: float | None) -> list[BaseStep]:
    """The steps that the base algorithm alternates between on one graph."""
    if base == "matcha":
        solution = matcha_weights(graph, budget)
        used = [(matching, p) for matching, p in zip(graph.matchings, solution.probabilities, strict=True) if p > 0]
        subgraph = Topology(graph.n, tuple(matching for matching, _ in used))
        return [BaseStep(subgraph, tuple(p for _, p in used), solution.alpha if alpha is None else alpha)]
    alpha = equal_weight_alpha(graph.laplacian) if alpha is None else alpha
    if base == "dpsgd":
        return [BaseStep(graph, (1.0,) * len(graph.matchings), alpha)]
    if len(graph.matchings) < 2:
        raise ConfigError(f"the authors' schedule alternates between two matchings, but {graph.name} has only one")
    return [BaseStep(Topology(graph.n, (matching,)), (1.0,), alpha) for matching in graph.matchings[:2]]
