"""Recover the intended mixing weights from rounded numbers and from a solver's output.

The checker judges a user's matrices after this correction, and ``DPSGD`` trains with them after it.
"""

import math
from fractions import Fraction

import numpy as np

from aldsgd.support.errors import amount

#: Entries below this value may be a solver's zeros, if all other entries are larger by the factor ``GAP``.
NEAR_ZERO, GAP = 1e-4, 100
#: A sum may be off by the first value without a visible reason, and rounding never explains more than the second.
SUM_TOLERANCE, LARGEST_ERROR = 1e-6, 0.05
EXACT = 1e-13
FLOAT32_UNIT = 2.0**-22


def clean_weights(
    matrices: np.ndarray, zero_below: float | None = None, *, exact: bool = False
) -> tuple[np.ndarray, list[str]]:
    """Return the matrices (T, n, n) without near-zeros and rounding errors, and a sentence for each assumption.

    ``zero_below`` is the size below which an entry is not an edge. By default, it is chosen from the entries.
    With ``exact``, nothing is chosen, and only sums that are within ``SUM_TOLERANCE`` of 1 are corrected. Otherwise the
    last bit of a float32 could decide whether a contraction rate is below 1.
    """
    values, notes = np.unique(matrices[matrices != 0]), []
    if zero_below is None:
        zero_below = 0.0 if exact else _noise_limit(np.unique(np.abs(values)), matrices)
    is_noise = (matrices != 0) & (matrices < zero_below) & (matrices > -zero_below)
    largest_noise = float(np.abs(matrices[is_noise]).max(initial=0.0))
    if largest_noise > 1e-15 or is_noise[:, ~np.eye(matrices.shape[1], dtype=bool)].any():
        notes.append(
            f"Tiny weights are a solver's zeros, not edges ({amount(int(is_noise.sum()), 'weight')} of at most "
            f"{largest_noise:.1e}). --zero-below 0 keeps them."
        )
    restored, change, error = np.where(is_noise, 0.0, matrices), 0.0, 0.0
    slack = SUM_TOLERANCE + largest_noise * matrices.shape[1]
    unit = _rounding_unit(values[np.abs(values) >= zero_below])
    for matrix in restored:
        corrected = _undo_rounding(matrix, min(unit, FLOAT32_UNIT) if exact else unit, slack, exact=exact)
        if corrected is not matrix:
            change = max(change, float(np.abs(corrected - matrix).max()))
            error = max(error, *(float(np.abs((corrected - matrix).sum(axis)).max()) for axis in (0, 1)))
            matrix[:] = corrected
    if change > 1e-11 and not exact:
        notes.append(f"The weights were rounded. They were corrected by at most {change:.1e}, so that they sum to 1.")
        if error > slack:
            notes.append(
                f"As written, their sums are off by up to {error:.1e}. --exact-weights checks them as they are."
            )
    return restored, notes


def _noise_limit(values: np.ndarray, matrices: np.ndarray) -> float:
    """Return the smallest real weight if a clear gap separates it from tiny ones, and otherwise 0.

    ``values`` are the different sizes of the nonzero entries, in ascending order.
    """
    sizes = np.maximum(matrices.max(axis=0), -matrices.min(axis=0))
    largest_edge = sizes[~np.eye(len(sizes), dtype=bool)].max()
    gaps = (values[:-1] < NEAR_ZERO) & (values[1:] >= GAP * values[:-1]) & (values[1:] <= largest_edge)
    return float(values[1:][gaps].max(initial=0.0))


def _rounding_unit(values: np.ndarray) -> float:
    """Return the value of the last digit that was written, or 0 if the numbers do not look rounded."""
    values = np.abs(values[values != np.round(values)])
    if not len(values):
        return 0.0
    is_float32 = (values.astype(np.float32) == values).all()
    exponents = np.floor(np.log10(values))
    for digits in range(1, 6 if is_float32 else 12):
        scaled = values / 10**exponents * 10 ** (digits - 1)
        if np.allclose(scaled, np.round(scaled), rtol=1e-7 if is_float32 else 1e-14, atol=0):
            # 0.4 is a chosen weight, not one that was rounded to one decimal.
            return float(np.clip(10 ** (exponents.max() + 1 - digits), FLOAT32_UNIT, 0.01))
    mantissas = np.frexp(values)[0]
    for bits in (8, 11):  # bfloat16 and float16
        if not (mantissas * 2**bits % 1).any():
            return 2.0**-bits
    return FLOAT32_UNIT if is_float32 else 0.0


def _sum_error(matrix: np.ndarray, axes: list[int]) -> float:
    return max(float(np.abs(matrix.sum(axis) - 1).max()) for axis in axes)


def _undo_rounding(matrix: np.ndarray, unit: float, slack: float, *, exact: bool) -> np.ndarray:
    """Make the sums of the rows, of the columns or of both equal to 1, as far as rounding explains their errors."""
    axes = []
    for axis in (1, 0):
        explained = np.minimum(np.count_nonzero(matrix, axis) * unit * 0.5, LARGEST_ERROR) + slack
        if (np.abs(matrix.sum(axis) - 1) <= (slack if exact else explained)).all():
            axes.append(axis)
    if not axes or unit > 0.002 and _sum_error(matrix, axes[:1]) < EXACT:
        return matrix
    fractions = _as_fractions(matrix, unit)
    if fractions is not None and any(_sum_error(fractions, [axis]) < EXACT for axis in axes):
        return fractions
    if _sum_error(matrix, axes) < EXACT:
        return matrix
    if len(axes) == 2:
        balanced = _balance(matrix)
        keeps_edges = (np.abs(balanced - matrix) <= np.minimum(np.abs(matrix) / 2, 2 * unit + slack)).all()
        if keeps_edges and _sum_error(balanced, axes) < 1e-10:
            return balanced
    return matrix / matrix.sum(axes[0], keepdims=True)


def _as_fractions(matrix: np.ndarray, unit: float) -> np.ndarray | None:
    """Return the simple fractions, such as 1/3, that round to the entries, or None if an entry has none."""
    if not unit:
        return None
    # With larger denominators, many numbers would be close to a fraction by chance.
    largest_denominator = min(math.ceil(0.3 / math.sqrt(unit)), 256)
    values, places = np.unique(matrix, return_inverse=True)
    fractions = []
    for value in values.tolist():
        fraction = float(Fraction(value).limit_denominator(largest_denominator))
        if abs(fraction - value) > unit / 2 or value and not fraction:
            return None
        fractions.append(fraction)
    return np.array(fractions)[places].reshape(matrix.shape)


def _balance(matrix: np.ndarray) -> np.ndarray:
    """Add |W_ij| (u_i + v_j) to each entry so that rows and columns sum to 1. This keeps the zeros and the symmetry."""
    size = np.abs(matrix)
    system = np.block([[np.diag(size.sum(axis=1)), size], [size.T, np.diag(size.sum(axis=0))]])
    errors = np.concatenate([1 - matrix.sum(axis=1), 1 - matrix.sum(axis=0)])
    # The system is singular, because adding a constant to u and subtracting it from v changes nothing.
    u, v = np.split(np.linalg.solve(system + 1e-12 * np.eye(len(system)), errors), 2)
    return matrix + size * (u[:, None] + v)
