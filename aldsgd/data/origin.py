"""Remember where the samples of a public data set came from, so that the same selection can be made again."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np
from torch import Tensor


class Order:
    """The indices (N,) that put some samples into their recorded order. They do not apply to any others."""

    def __init__(self, indices: np.ndarray, inputs: Tensor, targets: Tensor) -> None:
        self.indices, self._samples = indices, [(each, _middles(each).clone()) for each in (targets, inputs)]

    def describes(self, inputs: Tensor, targets: Tensor) -> bool:
        """Sorting replaces or changes both tensors, whereas new labels or transformed images leave one as it was."""
        pairs = zip((targets, inputs), self._samples, strict=True)
        return any(now is then and _middles(now).equal(middles) for now, (then, middles) in pairs)


def _middles(samples: Tensor) -> Tensor:
    """Return one number (N,) of each sample."""
    return samples if samples.ndim == 1 else _middles(samples[:, samples.shape[1] // 2])


@dataclass(frozen=True)
class Origin:
    """How a ``Data`` object was made from a public data set.

    Attributes:
        name, root: the arguments of ``load``.
        fingerprint: a hash of the whole data set in its recorded order, before any subset was taken.
        reordered: whether that order differs from the order of the files.
        steps: the functions that were applied afterwards, such as ``Data.subset``, each with its other arguments.
        recorded: the recorded order of the "train" and the "test" samples, unless it is the order that they have.
    """

    name: str
    root: str
    fingerprint: str
    reordered: bool
    steps: tuple[tuple[Callable[..., Any], tuple[Any, ...]], ...] = ()
    recorded: Mapping[str, Order] | None = field(default=None, compare=False, repr=False)


def after(origin: Origin | None, function: Callable[..., Any], *arguments: Any) -> Origin | None:
    """Return the origin of ``function(data, *arguments)``, given the origin of ``data``."""
    return replace(origin, steps=(*origin.steps, (function, arguments))) if origin else None
