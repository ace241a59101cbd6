"""The vectors that a probe gives to the ranks, and what their averages show.

Rank i gets the one-hot vector e_i, so its result is row i of W. Code that counts its calls or draws its peers cannot
repeat a step, so the tests of linearity must be part of the same vector. It has four parts:

    one-hot    shows W
    zeros      must stay zero
    pulses     a different entry is nonzero at each step; if it reappears later, the code has a memory
    random     must come back multiplied by the same W
"""

import numpy as np

from aldsgd.support.streams import rng
from aldsgd.theory.sequence import ProbeResult

#: The length of a vector is a multiple of this number, so that it fills a linear layer with so many outputs.
WIDTH = 8
_PULSES, _RANDOM = 16, 24
#: Relative errors below this value are the rounding of float32.
_TOLERANCE = 1e-4


def vector_length(workers: int) -> int:
    return -(-workers // WIDTH) * WIDTH + WIDTH + _PULSES + _RANDOM


def input_vectors(workers: int, step: int) -> np.ndarray:
    """Return the vector of each rank at a step, as float32 rows."""
    vectors, draws = np.eye(workers, vector_length(workers), dtype=np.float32), rng("fixed choice", step)
    vectors[:, -_RANDOM:] = draws.standard_normal((workers, _RANDOM))
    vectors[:, -_RANDOM - _PULSES + step % _PULSES] = draws.standard_normal(workers)
    return vectors


def read_matrices(outputs: np.ndarray) -> ProbeResult:
    """Read W off the results (steps, workers, length), and test whether it explains them."""
    outputs = outputs.astype(float)
    workers = outputs.shape[1]
    matrices = np.nan_to_num(outputs[:, :, :workers], nan=0.0, posinf=0.0, neginf=0.0)
    if not (is_finite := np.isfinite(outputs).all(axis=2)).all():
        step, rank = np.argwhere(~is_finite)[0]
        return ProbeResult(matrices, f"the result of rank {rank} at step {step} is not finite")
    errors = np.abs(outputs - np.array([w @ input_vectors(workers, step) for step, w in enumerate(matrices)]))
    is_wrong = errors > _TOLERANCE * np.maximum(np.abs(matrices).sum(axis=2, keepdims=True), 1)
    if not is_wrong.any():
        return ProbeResult(matrices, is_push_sum=_is_push_sum(matrices))
    if echo := _first_echo(is_wrong, workers):
        step, rank = echo
        fault = (
            f"the averaging has a memory: the result of rank {rank} at step {step} contains models of earlier steps, "
            "as with stale buffers, a momentum or error feedback"
        )
        return ProbeResult(matrices, fault)
    step, rank, _ = np.argwhere(is_wrong)[0]
    fault = (
        f"the averaging is not linear: the result of rank {rank} at step {step} differs from a weighted sum of the "
        f"models by {errors[step, rank].max():.2g}, as with compression, clipping, noise, or a parameter that is left "
        "out"
    )
    return ProbeResult(matrices, fault)


def _first_echo(is_wrong: np.ndarray, workers: int) -> tuple[int, int] | None:
    """Return the first step and rank at which a pulse reappears. Noise would also change the entries that stay zero."""
    if is_wrong[:, :, workers : -_RANDOM - _PULSES].any():
        return None
    echoes = is_wrong[:, :, -_RANDOM - _PULSES : -_RANDOM].copy()
    steps = np.arange(len(echoes))
    echoes[steps, :, steps % _PULSES] = False
    return next(((int(step), int(rank)) for step, rank, _ in np.argwhere(echoes)), None)


def _is_push_sum(matrices: np.ndarray) -> bool | None:
    """Return whether steps that move the mean model still lead to consensus on it, or None if more are needed.

    Push-sum divides each model by its weight. The rows of its steps then sum to 1 and the columns do not, but some
    weighted average of the results is still the mean of the first models.
    """
    workers = matrices.shape[1]
    moves_mean = np.abs(matrices.sum(axis=1) - 1).max(axis=1) > _TOLERANCE
    if not moves_mean.any() or np.abs(matrices.sum(axis=2) - 1).max() > _TOLERANCE or matrices.min() < -_TOLERANCE:
        return False
    from scipy.optimize import nnls  # here, because every rank imports this module

    product = np.eye(workers)
    for matrix in matrices[moves_mean.argmax() :]:  # an initial all-reduce would make any later steps pass
        product = matrix @ product
    if nnls(product.T, np.full(workers, 1 / workers))[1] > _TOLERANCE:
        return False
    return True if np.ptp(product, axis=0).max() < 10 * _TOLERANCE else None
