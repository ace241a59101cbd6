"""What a sample shows about steps that do not repeat: whether they drift, whether they are independent, and their rate.

A sample is an array (T, n, n) of ``BATCHES`` windows of consecutive steps. Its rhythm is the number of steps after
which the distribution of a step repeats, such as tau for local steps between random exchanges.
"""

import math
from collections.abc import Sequence

import numpy as np

from aldsgd.theory.intervals import BATCHES, interval_from_batches, rate_interval
from aldsgd.theory.spectra import disagreement_part, groups_of_matrices

#: The number of rhythms in a window.
WINDOW = 128
#: The windows drift if their means vary so many times more than those of the two halves of a window do.
_DRIFT_RATIO = 8
#: Steps depend on each other if, at one of these lags, the test statistic exceeds so many standard deviations. It is
#: as skewed as a chi-squared variable, so independent steps exceed that less than once in a thousand samples.
_LAGS, _DEPENDENCE = (*range(1, 9), 12, 16, 32), 12
#: A run has too many equal steps in a row if it exceeds so many shuffled runs by so many standard deviations.
_SHUFFLES, _EXCESS = 32, 8
#: Up to so many workers, the rate of independent steps is the spectral radius of their second moments.
_MOST_POOLED_WORKERS = 32


def choose_windows(steps: range, rhythm: int, most: int) -> tuple[list[int], int]:
    """Return at most ``most`` steps in windows that reach from the first step to the last, and the sample's rhythm."""
    room = max(min(most, len(steps)) // BATCHES, 1)
    rhythm = rhythm if 0 < 2 * rhythm <= room else 1
    length = min(WINDOW * rhythm, room - room % (2 * rhythm)) or 1
    starts = np.linspace(0, max(len(steps) - length, 0) // rhythm, BATCHES).astype(int) * rhythm
    starts[1] = min(length, starts[1])  # most schedules change fastest at first, and a report trains those steps
    return [t for start in starts.tolist() for t in steps[start : start + length]], rhythm


def drifts(sample: np.ndarray) -> bool:
    """Return whether the windows differ by more than chance, or only the last one leaves the workers apart."""
    *earlier, last = (groups_of_matrices(window).connected for window in np.array_split(sample, BATCHES))
    # A stronger pull toward random leaders may leave the mean weights as they are, and only spread them more.
    return _has_moving_mean(sample) or _has_moving_mean(np.square(sample)) or all(earlier) and not last


def _has_moving_mean(sample: np.ndarray) -> bool:
    halves = np.array([half.mean(axis=0) for half in np.array_split(sample, 2 * BATCHES)])
    first, second = halves[::2], halves[1::2]
    between, within = (first + second).var(axis=0, ddof=1).sum(), np.square(first - second).mean(axis=0).sum()
    return bool(between > _DRIFT_RATIO * within + 1e-20)


def looks_independent(sample: np.ndarray, rhythm: int = 1) -> bool:
    """Test whether any entry of a step is correlated with any entry of a later one.

    With the Gram matrix G of the centred steps, the sum of G[s, t] G[s + lag, t + lag] over s != t estimates the
    squared norm of their cross-covariance, and has the mean 0 for independent steps.
    """
    rounds = sample[: len(sample) // rhythm * rhythm].reshape(-1, rhythm, sample[0].size).astype(float)
    centred = (rounds - rounds.mean(axis=0))[:, np.ptp(rounds, axis=0).max(axis=1) > 1e-12]
    features = centred.reshape(-1, sample[0].size)[: BATCHES * WINDOW]
    gram = features @ features.T
    np.fill_diagonal(gram, 0.0)
    for lag in _LAGS:
        terms = gram[lag:, lag:] * gram[:-lag, :-lag]
        if terms.sum() > _DEPENDENCE * math.sqrt(2 * np.vdot(terms, terms)):
            return False
    return True


def looks_shuffled(ids: Sequence[int], rhythm: int) -> bool:
    """Test whether steps equal their predecessors no more often than in a random order, in total and in any stretch.

    ``ids`` are the kinds of all steps that were read, so this also sees a pause that lies between a sample's windows.
    """
    rounds = np.reshape(ids[: len(ids) // rhythm * rhythm], (-1, rhythm))

    def count_repeats(rounds: np.ndarray) -> list[int]:
        totals = np.cumsum([(rounds == np.roll(rounds, lag, axis=0)).sum(axis=1) for lag in range(1, 9)], axis=1).sum(0)
        return [totals.max(initial=0), *((totals[span:] - totals[:-span]).max(initial=0) for span in (64, 512))]

    rng = np.random.default_rng(0)
    chance = np.array([count_repeats(rounds[rng.permutation(len(rounds))]) for _ in range(_SHUFFLES)])
    # The constant allows for counts that are almost always zero.
    return bool((count_repeats(rounds) <= chance.mean(axis=0) + _EXCESS * (chance.std(axis=0) + 1)).all())


def by_position(sample: np.ndarray, rhythm: int) -> list[np.ndarray]:
    """Return the draws (D, n, n) of each step of the rhythm. A step that is not random has only one."""
    draws = (sample[position::rhythm] for position in range(rhythm))
    return [each if np.ptp(each, axis=0).max() > 1e-12 else each[:1] for each in draws]


def stationary_rate(sample: np.ndarray, rhythm: int, *, is_independent: bool) -> tuple[float, float]:
    """Return an interval for r from a sample that does not drift."""
    if is_independent and sample.shape[1] <= _MOST_POOLED_WORKERS:
        return rate_interval(by_position(sample, rhythm), range(rhythm))
    low, high = window_rate(sample)
    if len(sample) < BATCHES**2:
        return low, high
    lows, highs = zip(*map(window_rate, np.array_split(sample, BATCHES)), strict=True)
    return interval_from_batches(low, lows)[0], interval_from_batches(high, highs)[1]


def window_rate(sample: np.ndarray) -> tuple[float, float]:
    """Estimate r from the products of consecutive steps, which need not be independent.

    The product of the whole sample would describe one lucky run: random matchings average exactly sooner or later.
    So the second moment is averaged over all shorter products. Its trace decays too fast at first, and its largest
    eigenvalue too slowly because of the noise, so both estimates are returned, the smaller one first.
    """
    block, steps = disagreement_part(sample), 1
    sizes = [(float(block.shape[1]), 1.0)]
    while True:
        moment = np.tensordot(block, block, ((0, 1), (0, 1))) / len(block)
        sizes.append((float(np.trace(moment)), float(np.linalg.eigvalsh(moment)[-1])))
        # Products double until little disagreement is left, because rare runs dominate the mean from then on.
        if not 0.1 < sizes[-1][0] < 1e30 or steps >= 2**40:
            break
        block, steps = np.roll(block, -steps % len(block), axis=0) @ block, 2 * steps
    low, high = sorted((np.maximum(sizes[-1], 0) / sizes[-2]) ** (1 / max(steps // 2, 1)))
    return float(low), float(high)


def weakens(sample: np.ndarray) -> bool:
    """Return whether the last steps mix clearly less than those in the middle, as weights that go to zero do."""
    movement = [np.abs(window - np.eye(sample.shape[1])).mean() for window in np.array_split(sample, BATCHES)]
    return bool(movement[-1] < 0.75 * movement[BATCHES // 2 - 1])
