"""Quick bounds on the contraction rate when an adversary orders the losses at every step.

The exact value is a joint spectral radius, which cannot be computed in general. The lower bound is a strategy that the
adversary can play, and the upper bound is a norm in which no choice of leaders does worse. ``adversary.ellipsoid_rate``
gives a tighter upper bound for D-PSGD, but needs a semidefinite solver and much more time.
"""

import contextlib
import math
from collections.abc import Sequence
from itertools import cycle, islice

import numpy as np
from scipy.optimize import minimize

from aldsgd.theory.adversary import greedy_rate
from aldsgd.theory.intervals import merge_fixed_steps
from aldsgd.theory.mixing import GossipStep, can_list_outcomes, distinct
from aldsgd.theory.orders import Leading
from aldsgd.theory.phase_rows import only_averages
from aldsgd.theory.spectra import disagreement_part, groups_of_matrices

#: Matrices that the search for a norm may examine in total, which limits its time to about a second.
NORM_SEARCH_BUDGET = 100_000
SMOOTHING_POWER = 200
#: The adversary plays so many steps with random edges.
RANDOM_STEPS = 256
#: The limit on the multiplications of ``pairwise_bound``.
PAIRWISE_BUDGET = 2e9


def lower_bound(schedule: Sequence[GossipStep], leading: Leading) -> float:
    """The rate of greedy play. The adversary cannot choose MATCHA's edges, so it plays on a sample of them."""
    steps, n, rng = distinct(schedule), schedule[0].n, np.random.default_rng(0)
    listed = can_list_outcomes(schedule)
    if any(step.is_random for step in steps):
        played, count = [], min(2**16 // n**2, 128)
        for step in islice(cycle(schedule), RANDOM_STEPS):
            outcomes = step.outcomes_for(step.sample(1, rng).active[0], rng.random((count, n)))
            played.append(leading.mixing_matrices(step, outcomes))
        return greedy_rate(played, rounds=2, starts=2)
    count = min(max(2**20 // (n * n * len(steps)), 2), 1024)
    matrices = {
        step: leading.mixing_matrices(step, step.all_outcomes() if listed else step.sample(count, rng))
        for step in steps
    }
    return greedy_rate([matrices[step] for step in schedule], starts=8 if n * len(schedule) <= 128 else 1)


def upper_bound(schedule: Sequence[GossipStep], leading: Leading) -> float:
    """A rate that no sequence of leaders exceeds; infinite if the outcomes are too many to list."""
    if not can_list_outcomes(schedule):
        return math.inf
    choices = {step: _list_choices(step, leading) for step in distinct(schedule)}
    return _norm_bound([choices[step] for step in schedule])


def listed_upper_bound(choices: Sequence[np.ndarray], period: Sequence[int]) -> float:
    """The same for a period whose step t may have any of the matrices ``choices[period[t]]`` (D, n, n)."""
    parts, blocks = merge_fixed_steps([disagreement_part(matrices) for matrices in choices], period)
    steps = [(parts[k], np.zeros(len(parts[k]), dtype=int), np.ones(1)) for k in blocks]
    return _norm_bound(steps) ** (len(blocks) / len(period))


def pairwise_bound(choices: Sequence[np.ndarray], period: Sequence[int]) -> float:
    """A looser bound for the same arguments, which needs only every pair of rows that a step can have.

    The rows of M sum to 1, so (M z)_i - (M z)_j = sum_kl M_ik M_jl (z_k - z_l). If d_kl >= |z_k - z_l| for all pairs,
    then the largest |M| d |M|^T over the choices, with zeros on its diagonal, is such a bound after the step. Starting
    from d = 1 off the diagonal, the largest entry after whole periods bounds the growth of max z - min z over them.
    """
    sizes, n = [np.abs(matrices) for matrices in choices], choices[0].shape[1]
    rounds = min(max(int(PAIRWISE_BUDGET / (sum(len(sizes[k]) for k in period) * max(n, 16) ** 3)), 1), 16 * n)
    distances, growth, best = 1 - np.eye(n), 0.0, math.inf
    for done in range(1, rounds + 1):
        for k in period:
            distances = (sizes[k] @ distances @ sizes[k].mT).max(axis=0)
            np.fill_diagonal(distances, 0.0)
            if not (largest := distances.max()):
                return 0.0
            distances, growth = distances / largest, growth + math.log(largest)
        best = min(best, math.exp(2 * growth / (done * len(period))))
    return best


def _norm_bound(steps: Sequence[tuple[np.ndarray, np.ndarray, np.ndarray]]) -> float:
    """Bound the rate of a period whose steps are given as ``_list_choices`` returns them.

    For any invertible F_t, step t multiplies ||F x||^2 by at most the largest ||F_(t+1) M F_t^(-1)||^2 over its
    possible matrices M, averaged over MATCHA's sets of edges. L-BFGS searches for good F_t on a smoothed form of this
    bound. The bound itself is evaluated at every point of the search, so a poor search makes it loose but never
    wrong.
    """
    size, period, bounds = steps[0][0].shape[1], len(steps), []

    def smoothed_bound(flat: np.ndarray) -> tuple[float, np.ndarray]:
        factors = flat.reshape(period, size, size)
        inverses, gradient = np.linalg.inv(factors), np.zeros_like(factors)
        exact = smoothed = 0.0
        for t, (parts, group, probability) in enumerate(steps):
            after = (t + 1) % period
            scaled = factors[after] @ parts @ inverses[t]
            growth, smooth_growth, slope = _largest_growth(scaled, group, probability)
            exact, smoothed = exact + math.log(growth), smoothed + math.log(smooth_growth)
            gradient[after] += np.tensordot(slope, scaled, ((0, 2), (0, 2))) @ inverses[after].T / smooth_growth
            gradient[t] -= np.tensordot(scaled, slope, ((0, 1), (0, 1))) @ inverses[t].T / smooth_growth
        bounds.append(math.exp(exact / period))
        return smoothed, gradient.ravel()

    evaluations = min(max(NORM_SEARCH_BUDGET // sum(len(parts) for parts, _, _ in steps), 4), 100)
    # The search may step on a singular F; the bounds found until then remain valid.
    with contextlib.suppress(np.linalg.LinAlgError):
        start = np.tile(np.eye(size), (period, 1, 1)).ravel()
        minimize(smoothed_bound, start, jac=True, method="L-BFGS-B", options={"maxfun": evaluations})
    return min(bounds, default=math.inf)


def _list_choices(step: GossipStep, leading: Leading) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Every matrix of a step on the disagreement space, the edge set that each belongs to, and the sets' chances."""
    groups = step.outcomes_by_edge_set
    group = np.repeat(np.arange(len(groups)), [len(outcomes.best) for outcomes in groups])
    parts = disagreement_part(leading.mixing_matrices(step, step.all_outcomes()))
    return parts, group, np.array([outcomes.probability.sum() for outcomes in groups])


def _largest_growth(
    matrices: np.ndarray, group: np.ndarray, probability: np.ndarray
) -> tuple[float, float, np.ndarray]:
    """Average the largest squared singular value of each group of matrices.

    Returns this value, its smoothed form (a p-norm instead of the maximum), and the gradient of the smoothed form with
    respect to the matrices.
    """
    squares, vectors = np.linalg.eigh(matrices.transpose(0, 2, 1) @ matrices)
    squares, largest = np.maximum(squares, 1e-30), np.zeros(len(probability))
    np.maximum.at(largest, group, squares[:, -1])
    powers = ((squares / largest[group, None]) ** SMOOTHING_POWER).sum(axis=1)
    smoothed = largest * np.bincount(group, powers) ** (1 / SMOOTHING_POWER)
    weights = probability[group, None] * (squares / smoothed[group, None]) ** (SMOOTHING_POWER - 1)
    gradient = 2 * matrices @ (vectors * weights[:, None]) @ vectors.transpose(0, 2, 1)
    return float(probability @ largest), float(probability @ smoothed), gradient


def always_contracts(floors: np.ndarray) -> bool:
    """Whether consensus is certain if the steps of a period are at least ``floors`` (T, n, n), entry by entry.

    If these are nonnegative, have a positive diagonal and connect all workers, a long enough product has only positive
    entries, whoever leads (see ``adversary.guaranteed_rate``).
    """
    floors = np.where(np.abs(floors) > 1e-9, floors, 0.0)
    return only_averages(floors) and groups_of_matrices(floors).connected
