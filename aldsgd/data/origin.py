"""Remember where the samples of a public data set came from, so that the same selection can be made again."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any


@dataclass(frozen=True)
class Origin:
    """How a ``Data`` object was made from a public data set.

    Attributes:
        name, root: the arguments of ``load``.
        fingerprint: a hash of the whole data set in the order in which it was loaded, before any subset was taken.
        reordered: whether that order differs from the order of the files.
        steps: the functions that were applied afterwards, such as ``Data.subset``, each with its other arguments.
    """

    name: str
    root: str
    fingerprint: str
    reordered: bool
    steps: tuple[tuple[Callable[..., Any], tuple[Any, ...]], ...] = ()


def after(origin: Origin | None, function: Callable[..., Any], *arguments: Any) -> Origin | None:
    """Return the origin of ``function(data, *arguments)``, given the origin of ``data``."""
    return replace(origin, steps=(*origin.steps, (function, arguments))) if origin else None
