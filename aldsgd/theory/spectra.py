"""Spectra of graphs and schedules: contraction over a period, and how many workers' noise a worker averages.

The iteration is ``X <- C_t (X - eta G)`` with rows of C_t that sum to one (adapt-then-combine). Disagreement is
``(I - J) X``, J = 11^T/n.
"""

import math
from collections.abc import Sequence
from functools import reduce
from typing import Any

import numpy as np
from scipy.linalg import helmert
from scipy.sparse import csr_array
from scipy.sparse.csgraph import connected_components

from aldsgd.graphs import Topology
from aldsgd.graphs.groups import Groups
from aldsgd.graphs.weights import square
from aldsgd.graphs.written_weights import SUM_TOLERANCE, clean_weights
from aldsgd.support.errors import ConfigError


def check_sequence(matrices: Any) -> np.ndarray:
    """Return one matrix or a period of them as float64 (T, n, n). Raises ConfigError unless all rows sum to one."""
    alone = getattr(matrices, "ndim", 0) == 2 or (isinstance(matrices, list) and matrices and np.ndim(matrices[0]) == 1)
    matrices = [square(matrix, "a mixing matrix") for matrix in ([matrices] if alone else matrices)]
    if len(sizes := set(map(len, matrices))) != 1:
        raise ConfigError(f"the matrices of a period must have one size, not {sorted(sizes) or 'none at all'}")
    if len(wrong := np.argwhere(~(np.abs(np.sum(matrices, axis=2) - 1) <= SUM_TOLERANCE))):
        raise ConfigError(
            f"row {wrong[0, 1]} of the mixing matrix does not sum to one; if it is push-sum's, give its transpose, and "
            "several in reverse order"
        )
    return clean_weights(np.array(matrices), exact=True)[0]


def disagreement_basis(n: int) -> np.ndarray:
    """Orthonormal basis U (n, n-1) of the vectors that sum to zero (Helmert's, so no sign is left to a solver)."""
    return np.ascontiguousarray(helmert(n).T)


def disagreement_part(matrix: np.ndarray) -> np.ndarray:
    """U^T C U (..., n-1, n-1): how a matrix (..., n, n) whose rows sum to one maps disagreement to disagreement.

    (I - J) C = (I - J) C (I - J) because C 1 = 1, so products of these parts are the parts of products.
    """
    basis = disagreement_basis(np.shape(matrix)[-1])
    return basis.T @ matrix @ basis


def spectrum(topology: Topology) -> np.ndarray:
    """Eigenvalues (n,) of the graph's Laplacian, ascending; what rounding left below zero is zero."""
    return np.maximum(np.linalg.eigvalsh(topology.laplacian), 0)


def fastest_rho(eigenvalues: np.ndarray) -> float:
    """rho = ||W^T W - J|| of W = I - alpha L with the best alpha, ((l_max - l_2)/(l_max + l_2))^2.

    eigenvalues: (n,) of L, not of W. 0 for one worker, 1 where the graph is not connected. Xiao and Boyd 2004 (4.1).
    """
    if len(eigenvalues) == 1:
        return 0.0
    low, high = np.sort(eigenvalues)[[1, -1]]
    return float(((high - low) / (high + low)) ** 2) if high > 0 else 1.0


def period_contraction(matrices: np.ndarray | Sequence[np.ndarray]) -> dict:
    """How one matrix again and again, or a periodic sequence, shrinks disagreement; rows sum to one. Keys:

    norm: ||(I - J) C_T ... C_1||_2^2, for doubly stochastic matrices ||product - J||_2^2. rate: norm^(1/T), comparable
    to a static rho. radius: (spectral radius of the product on the disagreement space)^(2/T), the asymptotic rate;
    below one exactly where the workers agree.
    """
    matrices = check_sequence(matrices)
    product = reduce(lambda product, matrix: matrix @ product, matrices)
    n, steps = len(product), len(matrices)
    part = disagreement_part(product)
    norm = float(np.linalg.norm(part, 2) ** 2) if n > 1 else 0.0
    radius = float(np.abs(np.linalg.eigvals(part)).max()) if n > 1 else 0.0
    if len(groups_of_matrices(matrices).sources) > 1 or radius > 1 - 1e-13:  # rounding must not suggest consensus
        norm, radius = max(norm, 1.0), max(radius, 1.0)
    return {"norm": norm, "rate": norm ** (1 / steps), "radius": radius ** (2 / steps)}


def groups_of_matrices(matrices: np.ndarray | Sequence[np.ndarray]) -> Groups:
    """Group the workers by the nonzero entries of some matrices, where W[i, j] carries the model of j to i."""
    used = np.any(matrices, axis=0)
    count, labels = connected_components(csr_array(used), connection="strong")
    receives = (used & (labels[:, None] != labels)).any(axis=1)
    members = sorted(np.flatnonzero(labels == label).tolist() for label in range(count))
    return Groups(members, [group for group in members if not receives[group].any()])


def effective_neighbours(second_moment: np.ndarray, decay: float) -> float:
    """How many workers' noise a worker averages, between 1 and n for doubly stochastic matrices.

    Stationary variance of y <- sqrt(decay) y + noise over the mean variance of x <- C (sqrt(decay) x + noise):
    Vogels et al. 2022 (arXiv 2206.03093), which for a fixed symmetric W is
    n_W = 1 / [(1 - decay) (1/n) sum_i l_i^2 / (1 - decay l_i^2)], l_i the eigenvalues of W.

    second_moment: E[C (x) C] (n^2, n^2), the Kronecker square, so that random C_t are covered. decay in [0, 1).
    NaN where the variance grows without end.
    """
    n = math.isqrt(len(second_moment))
    if decay * np.abs(np.linalg.eigvals(second_moment)).max() >= 1 - 1e-12:
        return math.nan
    noise = second_moment @ np.eye(n).ravel()
    variance = np.linalg.solve(np.eye(n * n) - decay * second_moment, noise).reshape(n, n)
    return float(n / (1 - decay) / np.trace(variance))
