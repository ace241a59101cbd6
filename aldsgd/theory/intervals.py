"""The contraction rate of matrices that were listed or sampled, and intervals for rates that are estimated."""

import math
from collections.abc import Sequence
from functools import reduce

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
#: A product of more steps could leave the range of floats.
_LONGEST_BLOCK = 16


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
    """Return an interval for r, if each of the ``choices`` is a fixed matrix or an independent sample."""
    parts = ([each if len(each) == 1 else each[k::BATCHES] for each in choices] for k in range(BATCHES))
    batches = [rate_of_choices(part, period) for part in parts]
    return interval_from_batches(rate_of_choices(choices, period), batches)


def rate_of_choices(choices: Sequence[np.ndarray], period: Sequence[int]) -> float:
    """Return r if step t takes one of the matrices ``choices[period[t]]`` (D, n, n) at random; NaN if that fails.

    The rows of all matrices must sum to 1.
    """
    parts = [disagreement_part(matrices) for matrices in choices]
    if all(len(part) == 1 for part in parts):
        return mean_square_radius([parts[k][0] for k in reversed(period)]) ** 2
    parts, blocks = merge_fixed_steps(parts, period)
    if parts[0].shape[1] <= _LARGEST_DENSE:
        maps = [operator(np.tensordot(part, part, (0, 0)) / len(part)) for part in parts]
        rate = mean_square_radius([maps[k] for k in blocks])
    else:
        rate = _iterated_rate([parts[k] for k in blocks])
    return rate ** (len(blocks) / len(period))


def merge_fixed_steps(choices: Sequence[np.ndarray], period: Sequence[int]) -> tuple[list[np.ndarray], list[int]]:
    """Return the same arguments for blocks of steps, each with at most one step that has several choices."""
    blocks: list[tuple[int, ...]] = [()]
    for k in period:
        if len(blocks[-1]) == _LONGEST_BLOCK or len(choices[k]) > 1 and any(len(choices[j]) > 1 for j in blocks[-1]):
            blocks.append(())
        blocks[-1] += (k,)
    places = {block: place for place, block in enumerate(dict.fromkeys(blocks))}
    products = [reduce(np.matmul, [choices[k] for k in reversed(block)]) for block in places]
    return products, [places[block] for block in blocks]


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
