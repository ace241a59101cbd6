"""Remember where the samples of a public data set came from, so that the same selection can be made again."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np


@dataclass(frozen=True)
class Origin:
    """How a ``Data`` object was made from a public data set.

    Attributes:
        name, root: the arguments of ``load``.
        fingerprint: a hash of the whole data set in its recorded order, before any subset was taken.
        reordered: whether that order differs from the order of the files.
        steps: the functions that were applied afterwards, such as ``Data.subset``, each with its other arguments.
        orders: the ``Data.recorded_order`` of the training and the test samples; None for the order that they have.
    """

    name: str
    root: str
    fingerprint: str
    reordered: bool
    steps: tuple[tuple[Callable[..., Any], tuple[Any, ...]], ...] = ()
    orders: tuple[np.ndarray, ...] | None = field(default=None, compare=False, repr=False)


def after(origin: Origin | None, function: Callable[..., Any], *arguments: Any, **changes: Any) -> Origin | None:
    """Return the origin of ``function(data, *arguments)``, given the origin of ``data``."""
    return replace(origin, steps=(*origin.steps, (function, arguments)), **changes) if origin else None
