"""The automatic split into a training and a test set."""

import numpy as np

from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import FIXED_SEED, rng

TEST_SHARE = 0.2


def held_out(classes: np.ndarray, place: str = "", original: np.ndarray | None = None) -> np.ndarray:
    """Return which samples (N,) are the test set: a fixed fifth of each class, and at least one of a class of two.

    ``original`` (N,) is the first sample of the group of each, as from ``first_copies``. A group counts as one sample,
    so that it stays on one side. Raises ConfigError if no class has two samples.
    """
    original = np.arange(len(classes)) if original is None else original
    distinct = original == np.arange(len(classes))
    _, own, counts = np.unique(classes[distinct], return_inverse=True, return_counts=True)
    wanted = np.maximum((TEST_SHARE * counts).round(), counts > 1)
    test = np.zeros(len(classes), dtype=bool)
    test[distinct] = turns(classes[distinct], rng("fixed choice", FIXED_SEED)) < wanted[own]
    if not test.any():
        raise ConfigError(
            f"{place} has one sample of each class, apart from identical copies: too few to train and to test on; "
            "give two or more"
        )
    return test[original]


def groups_held_out(original: np.ndarray, count: int) -> tuple[np.ndarray, np.ndarray]:
    """Return the masks (N,) of ``count`` samples that fill as few random groups as they can, and of all in these."""
    turn = rng("fixed choice", FIXED_SEED).permutation(len(original))[original]
    held = turn.argsort(kind="stable").argsort() < count
    return held, turn <= turn[held].max()


def first_copies(samples: np.ndarray) -> np.ndarray:
    """Return the index (N,) of the first sample that is identical to each sample."""
    rows, original = np.ascontiguousarray(samples).reshape(len(samples), -1), np.arange(len(samples))
    # Only samples with equal checksums need to be compared.
    checksums = rows.view(f"u{rows.itemsize}").sum(axis=1, dtype=np.uint64)
    _, group, sizes = np.unique(checksums, return_inverse=True, return_counts=True)
    first: dict[int, int] = {}
    for i in np.flatnonzero(sizes[group] > 1).tolist():
        original[i] = first.setdefault(hash(rows[i].tobytes()), i)
    distinct = np.flatnonzero(original == np.arange(len(rows)))
    # A few categorical features have so few combinations that independent samples repeat them. Holding out whole
    # combinations would test on categories that training has never seen.
    has_few = samples.ndim == 2 and len(distinct) <= np.clip(len(rows) // 10, 9, 100)
    if has_few and all(len(np.unique(feature)) <= 20 for feature in rows[distinct].T):
        return np.arange(len(rows))
    return original


def turns(classes: np.ndarray, draws: np.random.Generator) -> np.ndarray:
    """The place (N,) of each sample among those of its class, in a random order."""
    shuffled, turn = draws.permutation(len(classes)), np.empty(len(classes), dtype=np.int64)
    for c in np.unique(classes):
        members = shuffled[classes[shuffled] == c]
        turn[members] = np.arange(len(members))
    return turn
