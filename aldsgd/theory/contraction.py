"""The contraction rate of a schedule with random leaders, and the parameter ranges in which it is below one.

The rate r is the factor by which one step multiplies the expected consensus distance in the long run (proposition 1
of THEORY.md). Small problems are solved exactly; large ones are estimated by a seeded simulation.
"""

import math
from collections.abc import Callable, Sequence
from functools import cached_property, reduce
from typing import NamedTuple

import numpy as np

from aldsgd.support.progress import with_progress
from aldsgd.theory.intervals import BATCHES, interval_from_batches
from aldsgd.theory.leaders import combine, compress, mean_square_radius, operator, step_terms
from aldsgd.theory.mixing import GossipStep, Outcomes, can_list_outcomes, distinct, selection
from aldsgd.theory.orders import CORE, Leading
from aldsgd.theory.spectra import disagreement_part, groups_of_matrices

#: The limits for a rate to count as below one, and as at most one. Both leave room for rounding.
BELOW_ONE = 1 - 1e-9
AT_MOST_ONE = 1 + 1e-9
#: The closed form holds n^4 numbers for each set of active edges. These are the limits on n and on their total.
MOST_EXACT_WORKERS = 16
MOST_EXACT_ENTRIES = 64 * 16**4
SIMULATED_STEPS = 160


class Range(NamedTuple):
    """An interval of a parameter in which r < 1. ``high`` belongs to it, and so does ``low`` unless stated."""

    low: float
    high: float
    includes_low: bool = True


class Contraction:
    """The contraction rate of one schedule as a function of alpha and of the weights (a, b, c) of W and the leaders.

    Args:
        schedule: one period of the base algorithm. The rows of every W must sum to one.
        force: the weights (f, h) of the pull that precedes the averaging in the printed order.
        seed: the seed of the simulation.
    """

    def __init__(self, schedule: Sequence[GossipStep], force: tuple[float, float] = (0.0, 0.0), seed: int = 0) -> None:
        self.schedule, self.force, self.n, self.seed = list(schedule), force, schedule[0].n, seed
        self.is_connected = groups_of_matrices([step.graph.laplacian for step in distinct(schedule)]).connected
        entries = sum(step.edge_set_count for step in distinct(schedule)) * self.n**4
        self._has_closed_form = not any(force) and self.n <= MOST_EXACT_WORKERS and entries <= MOST_EXACT_ENTRIES

    def is_exact(self, weights: Sequence[float]) -> bool:
        """Whether ``rate`` computes the value for these weights exactly."""
        return self._is_deterministic(weights) or self._has_closed_form or can_list_outcomes(self.schedule)

    def rate(self, weights: Sequence[float], alpha: float | None = None) -> float:
        """Return r. With ``alpha=None`` every step keeps its own alpha."""
        alphas = {step: step.alpha if alpha is None else alpha for step in self.schedule}
        if self._is_deterministic(weights):
            rate = self._deterministic_rate(alphas)
        elif self.is_exact(weights):
            operators = {step: combine(terms, alphas[step], weights) for step, terms in self._terms.items()}
            rate = mean_square_radius([operators[step] for step in self.schedule])
        else:
            rate = max(self._simulated_rate(weights, alphas, start) for start in self._starts)
        # Groups without an edge between them keep their difference, whatever rounding or sampling suggests.
        return rate if self.is_connected else max(rate, 1.0)

    def interval(self, weights: Sequence[float]) -> tuple[float, float]:
        """Return r twice if it is exact, and otherwise an interval from independent simulations."""
        if self.is_exact(weights):
            return (rate := self.rate(weights)), rate
        seeds = with_progress(range(BATCHES), "Estimating the rate")
        rates = [Contraction(self.schedule, self.force, seed).rate(weights) for seed in seeds]
        low, high = interval_from_batches(float(np.mean(rates)), rates)
        return low if self.is_connected else max(low, 1.0), high

    def _is_deterministic(self, weights: Sequence[float]) -> bool:
        return not (any(weights[1:]) or any(self.force) or any(step.is_random for step in self.schedule))

    def _deterministic_rate(self, alphas: dict[GossipStep, float]) -> float:
        if len(self.schedule) == 1:
            return float(np.abs(1 - alphas[self.schedule[0]] * self._first_eigenvalues).max() ** 2)
        identity = np.eye(self.n - 1)
        parts = [identity - alphas[step] * self._laplacian_parts[step] for step in reversed(self.schedule)]
        return mean_square_radius(parts) ** 2

    @cached_property
    def _laplacian_parts(self) -> dict[GossipStep, np.ndarray]:
        return {step: disagreement_part(step.laplacian) for step in distinct(self.schedule)}

    @cached_property
    def _first_eigenvalues(self) -> np.ndarray:
        return np.linalg.eigvals(self._laplacian_parts[self.schedule[0]])

    @cached_property
    def _terms(self) -> dict[GossipStep, np.ndarray]:
        """C is linear in Y = (I, Laplacian, S_tau, S_N), so the maps M -> E[(Y_u B)^T M (Y_v B)] give every rate."""
        terms = {}
        for step in distinct(self.schedule):
            moments = compress(step_terms(step)) if self._has_closed_form else self._listed(step)
            terms[step] = _on_symmetric_matrices(np.array([[operator(moment) for moment in row] for row in moments]))
        return terms

    def _listed(self, step: GossipStep) -> np.ndarray:
        """The second moments of Y_u B on the disagreement space, summed over every outcome."""
        outcomes, size = step.all_outcomes(), self.n - 1
        best, largest = selection(outcomes.best), selection(outcomes.largest)
        force, _ = Leading(force=self.force).matrices(np.eye(self.n), best, largest)
        factors = np.stack([force, step.laplacians(outcomes) @ force, largest @ force, best @ force], axis=1)
        flat = disagreement_part(factors).reshape(len(best), -1)
        moments = (flat.T * outcomes.probability) @ flat
        return moments.reshape(4, size, size, 4, size, size).transpose(0, 3, 1, 2, 4, 5)

    @cached_property
    def _pools(self) -> dict[GossipStep, Outcomes]:
        """Outcomes that all simulations draw from, so that the estimate varies smoothly with the parameters."""
        steps, rng = distinct(self.schedule), np.random.default_rng(self.seed)
        entries = sum(self.n * (int(step.graph.degrees.max()) + 1) for step in steps)
        return {step: step.sample(min(max(2**22 // entries, 64), 8192), rng) for step in steps}

    @cached_property
    def _starts(self) -> list[np.ndarray]:
        """Two starting populations: the smoothest disagreement, which decays slowest, and random ones, which contain
        the directions that a large alpha amplifies."""
        runs = max(4096 // self.n, 32)
        smoothest = np.linalg.eigh(reduce(np.add, (step.graph.laplacian for step in self.schedule)))[1][:, 1]
        noise = np.random.default_rng(self.seed).standard_normal((runs, self.n))
        return [smoothest + 1e-3 * noise, noise]

    def _simulated_rate(self, weights: Sequence[float], alphas: dict[GossipStep, float], start: np.ndarray) -> float:
        """Estimate r from a population of runs that is resampled after every step in proportion to its growth.

        The expectation is dominated by rare runs, which a plain average over independent runs would miss.
        """
        (a, b, c), (f, h), period = weights, self.force, len(self.schedule)
        rng, runs = np.random.default_rng(self.seed), len(start)
        positions = np.arange(runs)
        offsets = self.n * positions[:, None]  # take() on flat indices is faster than x[rows, columns]
        half = period * math.ceil(SIMULATED_STEPS / 2 / period)
        x = start - start.mean(axis=1, keepdims=True)
        x /= np.linalg.norm(x, axis=1, keepdims=True)
        growth = []
        for t in range(2 * half):
            step = self.schedule[t % period]
            pool = self._pools[step]
            drawn = rng.integers(len(pool.best), size=runs)
            best, largest = offsets + pool.best[drawn], offsets + pool.largest[drawn]
            if f or h:
                x = (1 - f - h) * x + f * x.take(best) + h * x.take(largest)
            gossiped = x - alphas[step] * step.apply_laplacian(x, pool.active[drawn])
            x = a * gossiped + b * x.take(best) + c * x.take(largest)
            x -= x.mean(axis=1, keepdims=True)
            distances = np.einsum("rn,rn->r", x, x)
            total = distances.cumsum()
            if total[-1] < 1e-24:
                return 0.0
            growth.append(total[-1] / runs)
            survivors = np.searchsorted(total, (positions + rng.uniform(1e-9, 1 - 1e-9)) * growth[-1])
            x = x[survivors] / np.sqrt(distances[survivors, None])
        return float(np.exp(np.log(growth[half:]).mean()))

    def alpha_limit(self, weights: Sequence[float]) -> float:
        """A value of alpha well above the range of consensus: twice the first doubling that diverges."""
        alpha = 2 / max(1e-6, *(float(np.linalg.norm(step.laplacian, 2)) for step in distinct(self.schedule)))
        for _ in range(30):
            if self.rate(weights, alpha) >= BELOW_ONE:
                break
            alpha *= 2
        return 2 * alpha

    def alpha_ranges(self, weights: Sequence[float] = CORE.weights) -> list[Range]:
        """The intervals of alpha >= 0, shared by all steps, in which the workers reach consensus."""
        if weights[0] == 0:  # W has no weight, so alpha has no effect
            return [Range(0.0, math.inf)] if self.rate(weights) < BELOW_ONE else []
        limit, current = self.alpha_limit(weights), self.schedule[0].alpha
        # Without leaders r is exactly one at alpha = 0, and consensus may need an alpha below the first grid point.
        extra = [current, limit / 256] if current < limit or self.rate(weights, current) < BELOW_ONE else [limit / 256]
        return self._ranges(lambda alpha: self.rate(weights, alpha), limit, extra, self.is_exact(weights))

    def weight_ranges(self, weights: Sequence[float]) -> list[Range]:
        """The intervals of the leaders' total weight b + c, from 0 to 1, in which the workers reach consensus.

        The ratio b : c stays that of ``weights``. If their total is above 1, the search goes up to that total.
        """
        total, exact = weights[1] + weights[2], self.is_exact((0.0, 0.5, 0.5))
        return self._ranges(lambda omega: self.rate(with_total(weights, omega)), max(total, 1.0), [total], exact)

    def _ranges(self, rate: Callable[[float], float], limit: float, extra: list[float], exact: bool) -> list[Range]:
        """Scan [0, limit] on a grid and refine every crossing of r = 1 by bisection.

        Each end is the last value found with r < 1. A range that begins just above zero is given as open at zero.
        """
        if not self.is_connected:
            return []
        points, halvings = (48, 16) if exact and self.n <= 64 else (8, 12 if exact else 6)
        grid = sorted({*np.linspace(0, limit, points + 1).tolist(), *extra})
        inside = [rate(value) < BELOW_ONE for value in with_progress(grid, "Searching a range")]
        ends = [0.0] if inside[0] else []
        for k in np.flatnonzero(np.diff(inside)):
            low, high = grid[k], grid[k + 1]
            for _ in with_progress(range(halvings), "Refining a range"):
                middle = (low + high) / 2
                low, high = (middle, high) if (rate(middle) < BELOW_ONE) == inside[k] else (low, middle)
            if inside[k]:
                ends.append(low)
            else:
                ends.append(0.0 if high < 1e-4 * limit and not ends else high)
        if inside[-1]:
            ends.append(grid[-1])
        return [Range(low, high, low > 0 or inside[0]) for low, high in zip(ends[::2], ends[1::2], strict=True)]


def with_total(weights: Sequence[float], omega: float) -> tuple[float, float, float]:
    """Rescale the leaders' weights b and c to the total ``omega``. Without leaders, the two get equal shares."""
    _, b, c = weights
    share = b / (b + c) if b + c else 0.5
    return 1 - omega, omega * share, omega * (1 - share)


def _on_symmetric_matrices(operators: np.ndarray) -> np.ndarray:
    """Restrict maps (..., m^2, m^2) on vec(M) to symmetric M, stored as their upper triangles."""
    size = math.isqrt(operators.shape[-1])
    i, j = np.triu_indices(size)
    rows = operators[..., i * size + j, :]
    return rows[..., i * size + j] + (i != j) * rows[..., j * size + i]
