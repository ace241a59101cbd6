"""The vectors that a probe gives to the ranks, and what their averages show.

Rank i gets the one-hot vector e_i, so its result is row i of W. Code that counts its calls or draws its peers cannot
repeat a step, so the tests of linearity must be part of the same vector. It has four kinds of coordinates:

    one-hot    show W
    zeros      must stay zero
    pulses     a different one is nonzero at each step; if it reappears later, the code has a memory
    random     must come back multiplied by the same W

They are shuffled, so that no slice of the vector holds only zeros, on which any W gives the same result.
"""

from dataclasses import dataclass
from functools import cache

import numpy as np

from aldsgd.support.streams import rng
from aldsgd.theory.sequence import ProbeResult

#: The length of a vector is a multiple of this number, so that it fills a linear layer with so many outputs.
WIDTH = 8
_ZEROS, _PULSES, _RANDOM = 8, 16, 24
#: Relative errors below this value are the rounding of float32.
TOLERANCE = 1e-4
NOT_LINEAR = "the averaging is not linear"


def vector_length(workers: int) -> int:
    """Return the number of coordinates that it takes to read and test one matrix."""
    return -(-workers // WIDTH) * WIDTH + _ZEROS + _PULSES + _RANDOM


@dataclass(frozen=True)
class Inputs:
    """The vectors of one run of the user's code.

    Attributes:
        workers, length: The number of vectors, and their length.
        bias: The number of last coordinates that form the bias, if the code takes a model.
        parts: The coordinates of each part whose matrix is to be read. The other coordinates of a rank all get the same
            random number.
    """

    workers: int
    length: int
    bias: int
    parts: tuple[np.ndarray, ...] = ()

    def at(self, step: int) -> np.ndarray:
        """Return the vector of each rank at a step, as float32 rows."""
        numbers = rng("fixed choice", step).standard_normal((self.workers, 1), dtype=np.float32)
        vectors = numbers.repeat(self.length, axis=1)
        for coordinates in self.parts:
            vectors[:, coordinates] = input_vectors(self.workers, step, len(coordinates))
        return vectors


@cache
def _places(length: int) -> np.ndarray:
    """Return where each coordinate is shuffled to. The two ends stay, to catch a slice that is off by one."""
    return np.array([0, *1 + rng("fixed choice", length).permutation(length - 2), length - 1])


def input_vectors(workers: int, step: int, length: int) -> np.ndarray:
    """Return the test vector of each rank at a step, as float32 rows."""
    vectors, draws = np.eye(workers, length, dtype=np.float32), rng("fixed choice", step)
    first_random = workers + _ZEROS + _PULSES
    vectors[:, first_random:] = draws.standard_normal((workers, length - first_random))
    vectors[:, workers + _ZEROS + step % _PULSES] = draws.standard_normal(workers)
    return vectors[:, np.argsort(_places(length))]


def keeps_zeros(outputs: np.ndarray) -> bool:
    """Return whether the coordinates that are zero on all ranks have stayed zero, as they do without noise."""
    _, workers, length = outputs.shape
    return bool(np.abs(outputs[:, :, _places(length)[workers : workers + _ZEROS]]).max() <= TOLERANCE)


def read_matrices(outputs: np.ndarray) -> ProbeResult:
    """Read W off the results (steps, workers, length), and test whether it explains them."""
    _, workers, length = outputs.shape
    places = _places(length)
    matrices = np.nan_to_num(outputs[:, :, places[:workers]].astype(float), nan=0.0, posinf=0.0, neginf=0.0)
    if not (is_finite := np.isfinite(outputs).all(axis=2)).all():
        step, rank = np.argwhere(~is_finite)[0].tolist()
        return ProbeResult(matrices, f"the result of rank {rank} at step {step} is not finite")
    errors = np.abs(outputs - np.array([w @ input_vectors(workers, step, length) for step, w in enumerate(matrices)]))
    is_wrong = errors > TOLERANCE * np.maximum(np.abs(matrices).sum(axis=2, keepdims=True), 1)
    if not is_wrong.any():
        return ProbeResult(matrices, is_push_sum=_is_push_sum(matrices))
    pulses = places[workers + _ZEROS :][:_PULSES]
    if keeps_zeros(outputs) and (echo := _first_echo(is_wrong[:, :, pulses])):
        step, rank = echo
        fault = (
            f"the averaging has a memory: the result of rank {rank} at step {step} contains models of earlier steps, "
            "as with stale buffers, a momentum or error feedback"
        )
        return ProbeResult(matrices, fault)
    step, rank, _ = np.argwhere(is_wrong)[0].tolist()
    fault = (
        f"{NOT_LINEAR}: the result of rank {rank} at step {step} differs from a weighted sum of the models by "
        f"{errors[step, rank].max():.2g}, as with compression, clipping or noise"
    )
    return ProbeResult(matrices, fault)


def _first_echo(is_wrong: np.ndarray) -> tuple[int, int] | None:
    """Return the first step and rank at which a pulse is wrong although it was not sent at that step."""
    echoes, steps = is_wrong.copy(), np.arange(len(is_wrong))
    echoes[steps, :, steps % _PULSES] = False
    return next(((int(step), int(rank)) for step, rank, _ in np.argwhere(echoes)), None)


def _is_push_sum(matrices: np.ndarray) -> bool | None:
    """Return whether steps that move the mean model still lead to consensus on it, or None if more are needed.

    Push-sum divides each model by its weight. The rows of its steps then sum to 1 and the columns do not, but some
    weighted average of the results is still the mean of the first models.
    """
    workers = matrices.shape[1]
    moves_mean = np.abs(matrices.sum(axis=1) - 1).max(axis=1) > TOLERANCE
    if not moves_mean.any() or np.abs(matrices.sum(axis=2) - 1).max() > TOLERANCE or matrices.min() < -TOLERANCE:
        return False
    from scipy.optimize import nnls  # here, because every rank imports this module

    product = np.eye(workers)
    for matrix in matrices[moves_mean.argmax() :]:  # an initial all-reduce would make any later steps pass
        product = matrix @ product
    if nnls(product.T, np.full(workers, 1 / workers))[1] > TOLERANCE:
        return False
    return True if np.ptp(product, axis=0).max() < 10 * TOLERANCE else None
