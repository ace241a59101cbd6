"""How fast a periodic sequence of mixing matrices brings the workers to consensus.

All functions take one period as an array (T, n, n) whose rows sum to 1. Factors refer to squared distances.
"""

import math
from collections.abc import Sequence
from itertools import cycle, islice, takewhile

import numpy as np

from aldsgd.theory.contraction import BELOW_ONE
from aldsgd.theory.leaders import mean_square_radius
from aldsgd.theory.spectra import disagreement_part, groups_of_matrices

#: The search for tau ends after about this many multiplications, which take a few seconds.
SEARCH_BUDGET = 2e10


def steps_to_exact_consensus(matrices: np.ndarray) -> int | None:
    """Return the number of steps after which all models are equal, or None if they only approach each other."""
    parts = disagreement_part(matrices)
    product = np.eye(parts.shape[1])
    for steps, part in enumerate(islice(cycle(parts), 2 * len(parts) + 16), start=1):
        # Rescaling distinguishes a step that removes all disagreement from a long geometric decay.
        product = part @ product / np.linalg.norm(product)
        if np.linalg.norm(product) < 1e-12:
            return steps
        if steps == len(parts) and abs(np.trace(product)) > 1e-6:  # so no power of the period's product is zero
            break
    return None


def contraction_rate(matrices: np.ndarray) -> float:
    """Return r, the factor per step in the long run."""
    parts = disagreement_part(matrices)
    if len(matrices) == 1 and np.allclose(matrices[0], matrices[0].T, rtol=0, atol=1e-15):  # several times faster
        rate = float(np.abs(np.linalg.eigvalsh(parts[0])).max()) ** 2
    else:
        rate = mean_square_radius(list(parts[::-1])) ** 2
    if len(groups_of_matrices(matrices).sources) > 1 or rate > 1 - 1e-13:
        return max(rate, 1.0)
    return 0.0 if steps_to_exact_consensus(matrices) else rate


def sampled_rate(matrices: np.ndarray) -> float:
    """Estimate r from a sample of a random schedule, by the mean distance over all windows of the sample.

    The product of the whole sample would describe one lucky run: random matchings average exactly sooner or later.
    """
    block, steps = disagreement_part(matrices), 1
    distances = [float(block.shape[1]), float(np.square(block).sum(axis=(1, 2)).mean())]
    # Windows double until little disagreement is left, because rare runs dominate the mean from then on.
    while distances[-1] > 0.1 and steps < 2**40:
        block, steps = np.roll(block, -steps % len(block), axis=0) @ block, 2 * steps
        distances.append(float(np.square(block).sum(axis=(1, 2)).mean()))
    return (distances[-1] / distances[-2]) ** (1 / max(steps // 2, 1))


def shortest_contracting_window(
    matrices: np.ndarray, deviations: Sequence[np.ndarray] = (), *, is_sample: bool = False
) -> tuple[int, float]:
    """Find the smallest tau for which each block of steps k tau, ..., (k + 1) tau - 1 contracts.

    Args:
        matrices: the matrices of the steps, or their expectations if they are random.
        deviations: for random steps, each step's matrices D_j (m, n, n), where W = E[W] + sum_j z_j D_j and the z_j
            are uncorrelated with mean 0 and variance 1. The factor then refers to the expected distance.
        is_sample: whether the matrices are a sample of a random schedule. All starts are then averaged.

    Returns:
        tau, and the largest factor by which a block multiplies the consensus distance. If the search finds none, the
        largest tau that it tried and an infinite factor.
    """
    parts, noise = disagreement_part(matrices), [disagreement_part(step) for step in deviations]
    period, size = parts.shape[:2]
    longest = min((size + 64) * period, max(int(SEARCH_BUDGET / (period * max(size, 16) ** 3)), 16))
    moments = np.broadcast_to(np.eye(size), parts.shape)  # E[P^T P] for the product P of tau steps from each start
    for tau in range(1, longest + 1):
        later = np.roll(moments, -1, axis=0)
        moments = parts.transpose(0, 2, 1) @ later @ parts
        for t, terms in enumerate(noise):
            moments[t] += (terms.transpose(0, 2, 1) @ later[t] @ terms).sum(axis=0)
        if np.abs(moments).max() > 1e100:
            break
        blocks = moments.mean(axis=0, keepdims=True) if is_sample else moments[:: math.gcd(tau, period)]
        largest_first = np.argsort(-np.trace(blocks, axis1=1, axis2=2))
        factors = (float(np.linalg.eigvalsh(blocks[k])[-1]) for k in largest_first)
        contracting = list(takewhile(lambda factor: factor < BELOW_ONE, factors))
        if len(contracting) == len(blocks):
            return tau, max(0.0, *contracting)
    return tau, math.inf
