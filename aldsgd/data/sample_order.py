"""Recognise a public data set by its images, and find the order in which the recorded runs had the samples.

The order decides which worker gets which image and which images a subset contains, but every distribution of CIFAR
stores the samples in a different order. Sorting the samples by the SHA-256 of their pixels, and duplicates by label,
gives an order that depends on the content alone. ``orders/NAME.npz`` holds the permutation from that order to the
order of the recorded runs, and one checksum per class and split. It contains no pixels.
"""

import hashlib
import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import numpy as np

from aldsgd.support.errors import ConfigError

ORDERS = Path(__file__).with_name("orders")
SPLITS = ("train", "test")


@dataclass(frozen=True)
class Split:
    """The training or the test set: uint8 images (N, C, H, W), labels (N,), and a checksum (N,) of each image."""

    images: np.ndarray
    labels: np.ndarray
    checksums: np.ndarray

    @classmethod
    def of(cls, images: np.ndarray, labels: np.ndarray) -> "Split":
        """Compute the checksums of the images."""
        images = np.ascontiguousarray(images)
        checksums = np.array([hashlib.sha256(image.data).digest()[:16] for image in images], dtype="S16")
        return cls(images, labels.astype(np.int64), checksums)

    def content_order(self) -> np.ndarray:
        """Return the indices that sort the samples by content. Samples that tie are identical."""
        return np.lexsort((self.labels, self.checksums))

    def images_checksum(self) -> str:
        """Return a checksum of all images, which depends neither on their order nor on their labels."""
        return _combine(self.checksums)

    def class_checksums(self, classes: int) -> list[str]:
        """Return a checksum of the images of each class, which does not depend on their order."""
        return [_combine(self.checksums[self.labels == label]) for label in range(classes)]


def _combine(checksums: np.ndarray) -> str:
    return hashlib.sha256(np.sort(checksums).tobytes()).hexdigest()[:16]


@dataclass(frozen=True)
class Reference:
    """What identifies a data set. The lists have one entry per split."""

    class_names: tuple[str, ...]
    images_checksums: list[str]
    class_checksums: list[list[str]]
    permutations: list[np.ndarray]


def reference_of(name: str) -> Reference | None:
    """Return the reference of a data set, or None if the package has none."""
    path = ORDERS / f"{name}.npz"
    return _read_reference(path) if path.is_file() else None


@cache
def _read_reference(path: Path) -> Reference:
    with np.load(path) as stored:
        permutations = [stored[split] for split in SPLITS]
        return Reference(
            tuple(stored["class_names"].tolist()),
            stored["images_checksums"].tolist(),
            stored["class_checksums"].tolist(),
            permutations,
        )


def standard_labels(reference: Reference, splits: Sequence[Split], names: Sequence[str] | None) -> np.ndarray | None:
    """Map the labels of a copy to the standard labels, by the images of each class.

    Args:
        reference: the data set that the copy should be.
        splits: its training and test set.
        names: the names of its classes, if it has any.

    Returns:
        The standard label of each label, or None if the images are not the original ones, as after JPEG compression.

    Raises:
        ConfigError: the images are the original ones, but some are damaged, or classes are mixed up or wrongly named.
    """
    classes = len(reference.class_names)
    checksums = [split.class_checksums(classes) for split in splits]
    present = {*checksums[0], *checksums[1], *(split.images_checksum() for split in splits)}
    if present.isdisjoint([*reference.class_checksums[0], *reference.class_checksums[1], *reference.images_checksums]):
        return None
    names = names or [str(label) for label in range(classes)]
    by_content = {checksum: label for label, checksum in enumerate(reference.class_checksums[0])}
    stated = _stated_labels(names, reference.class_names)
    labels = [by_content.get(checksums[0][i], -1) if stated[i] is None else stated[i] for i in range(classes)]
    for split, actual, expected in zip(SPLITS, checksums, reference.class_checksums, strict=True):
        wrong = [
            names[i]
            for i, label in enumerate(labels)
            if label is None or label < 0 or labels.count(label) > 1 or actual[i] != expected[label]
        ]
        if wrong:
            raise ConfigError(
                f"{len(wrong)} of the {classes} classes of its {split} set contain swapped or altered images "
                f"({', '.join(wrong[:5])}{', ...' if wrong[5:] else ''})"
            )
    return np.array(labels, dtype=np.int64)


def _stated_labels(names: Sequence[str], standard_names: Sequence[str]) -> list[int | None]:
    """Return the label that each class name states, as a number or a standard name; None for any other name."""
    if all(name.isdecimal() for name in names) and sorted(map(int, names)) == list(range(len(names))):
        return [int(name) for name in names]

    def simplify(name: str) -> str:
        return re.sub("[^a-z0-9]", "", name.lower())

    known = {simplify(name): label for label, name in enumerate(standard_names)}
    return [known.get(simplify(name)) for name in names]


def fingerprint(splits: Sequence[Split], orders: Sequence[np.ndarray] | None = None) -> str:
    """Return a short hash of all images and labels, in these orders or else as they are."""
    digest = hashlib.sha256()
    for split, order in zip(splits, orders or [np.arange(len(each.labels)) for each in splits], strict=True):
        digest.update(split.checksums[order].tobytes() + split.labels[order].astype("<i8").tobytes())
    return digest.hexdigest()[:16]
