"""How fast a periodic sequence of mixing matrices brings the workers to consensus.

All functions take one period as an array (T, n, n) whose rows sum to 1. Factors refer to squared distances.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import cycle, islice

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


def one_step_factor(means: np.ndarray, deviations: Sequence[np.ndarray] = ()) -> float:
    """Return rho, the largest factor by which one step multiplies the expected consensus distance.

    It is ||E[W^T (I - J) W]||, which equals ||E[W^T W] - J|| only if the columns of W sum to 1. The arguments are
    those of ``block_factors``.
    """
    parts = disagreement_part(means)
    moments = parts.mT @ parts
    for t, terms in enumerate(map(disagreement_part, deviations)):
        moments[t] += np.tensordot(terms, terms, ((0, 1), (0, 1)))
    return max(float(np.linalg.eigvalsh(moments)[:, -1].max()), 0.0)


def block_factors(
    means: np.ndarray, deviations: Sequence[np.ndarray] = (), starts: Callable[[int], np.ndarray] | None = None
) -> Iterator[float]:
    """For tau = 1, 2, ..., yield the largest factor q of a block of steps k tau, ..., (k + 1) tau - 1.

    The factor is infinite if a block does not contract. The search ends after ``SEARCH_BUDGET``.

    Args:
        means: the matrices of the steps, or their expectations if they are random and independent of each other.
        deviations: for random steps, each step's matrices D_j (m, n, n), where W = E[W] + sum_j z_j D_j and the z_j
            are uncorrelated with mean 0 and variance 1. The factor then refers to the expected distance.
        starts: tau -> the positions in ``means`` at which blocks start. By default, the matrices are one period.
    """
    parts, noise = disagreement_part(means), [disagreement_part(step) for step in deviations]
    period, size = parts.shape[:2]
    work = (period + sum(map(len, noise))) * max(size, 16) ** 3
    moments = np.broadcast_to(np.eye(size), parts.shape)  # E[P^T P] for the product P of tau steps from each start
    for tau in range(1, min((size + 64) * period, max(int(SEARCH_BUDGET / work), 16)) + 1):
        later = np.roll(moments, -1, axis=0)
        moments = parts.mT @ later @ parts
        for t, terms in enumerate(noise):
            moments[t] += (terms.mT @ later[t] @ terms).sum(axis=0)
        if np.abs(moments).max() > 1e100:
            return
        blocks = moments[:: math.gcd(tau, period)] if starts is None else moments[starts(tau)]
        if not len(blocks):
            return
        factor = np.linalg.eigvalsh(blocks[np.trace(blocks, axis1=1, axis2=2).argmax()])[-1]  # often enough to fail
        if factor < BELOW_ONE and len(blocks) > 1:
            factor = np.linalg.eigvalsh(blocks)[:, -1].max()
        yield math.inf if factor >= BELOW_ONE else 0.0 if factor < 1e-24 else float(factor)
