"""The contraction rate of matrices that were listed or sampled, and intervals for rates that are estimated."""

import math
from collections.abc import Sequence

import numpy as np
from scipy.sparse.linalg import ArpackNoConvergence, LinearOperator, eigs
from scipy.special import stdtrit

from aldsgd.theory.leaders import mean_square_radius, operator
from aldsgd.theory.spectra import disagreement_part

LEVEL = 0.99
#: A sample is split into so many batches, whose rates show how uncertain its own is.
BATCHES = 8
#: Up to this size, the map of the second moments is written out as a matrix.
_LARGEST_DENSE = 15


def interval_from_batches(estimate: float, batches: Sequence[float]) -> tuple[float, float]:
    """Return Student's interval around an estimate, from the estimates of independent parts of its sample.

    An eigenvalue of a smaller sample has a larger bias, so the interval is widened by the shift of the batches' mean.
    """
    if not np.isfinite([estimate, *batches]).all():
        return 0.0, math.inf
    error = np.std(batches, ddof=1) / math.sqrt(len(batches))
    width = float(stdtrit(len(batches) - 1, (1 + LEVEL) / 2) * error + abs(np.mean(batches) - estimate))
    return max(estimate - width, 0.0), estimate + width


def rate_interval(choices: Sequence[np.ndarray], period: Sequence[int]) -> tuple[float, float]:
    """Return an interval for r, if each of the ``choices`` is an independent sample of a step's matrices."""
    batches = [rate_of_choices([matrices[k::BATCHES] for matrices in choices], period) for k in range(BATCHES)]
    return interval_from_batches(rate_of_choices(choices, period), batches)


def rate_of_choices(choices: Sequence[np.ndarray], period: Sequence[int]) -> float:
    """Return r if step t takes one of the matrices ``choices[period[t]]`` (D, n, n) at random; NaN if that fails.

    The rows of all matrices must sum to 1.
    """
    parts = [disagreement_part(matrices) for matrices in choices]
    if all(len(part) == 1 for part in parts):
        return mean_square_radius([parts[k][0] for k in reversed(period)]) ** 2
    if parts[0].shape[1] <= _LARGEST_DENSE:
        maps = [operator(np.tensordot(part, part, (0, 0)) / len(part)) for part in parts]
        return mean_square_radius([maps[k] for k in period])
    return _iterated_rate([parts[k] for k in period])


def _iterated_rate(steps: Sequence[np.ndarray]) -> float:
    """Find the largest eigenvalue of the period's map Q -> E[D Q D^T] without writing the map out."""
    size = steps[0].shape[1]

    def advance(moment: np.ndarray, parts: np.ndarray) -> np.ndarray:
        return np.tensordot(parts @ moment, parts, ((0, 2), (0, 2))) / len(parts)

    # Dividing each step by its growth in a first period keeps a long period within the range of floats.
    start, scales = np.eye(size) / size, []
    for parts in steps:
        start = advance(start, parts)
        scales.append(float(np.trace(start)))
        if scales[-1] < 1e-24:
            return 0.0
        start /= scales[-1]

    def advance_period(flat: np.ndarray) -> np.ndarray:
        moment = flat.reshape(size, size)
        for parts, scale in zip(steps, scales, strict=True):
            moment = advance(moment, parts) / scale
        return moment.ravel()

    period_map = LinearOperator((size**2, size**2), advance_period, dtype=float)
    try:
        (largest,) = np.abs(eigs(period_map, 1, v0=start.ravel(), tol=1e-5, maxiter=100, return_eigenvectors=False))
    except ArpackNoConvergence:
        return math.nan
    return float(largest ** (1 / len(steps)) * np.exp(np.log(scales).mean()))
