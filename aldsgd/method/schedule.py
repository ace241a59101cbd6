"""What a method takes in place of a graph. ``aldsgd.graphs.schedules`` has the built-in schedules."""

from collections.abc import Callable
from dataclasses import dataclass, field

from aldsgd.method.step import Exchange

#: The built-in schedules, by the beginning of their names.
KINDS = ("hypercube", "one_peer", "matching", "base", "equidyn")


@dataclass(frozen=True)
class Schedule:
    """at: t -> the exchange of step t among n workers. period: steps after which it repeats, None for a random one.

    drawn: (seed, t) -> the exchange, for a random schedule that takes the seed of the run; ``at`` then uses the seed 0.
    """

    name: str
    n: int
    at: Callable[[int], Exchange]
    period: int | None = None
    drawn: Callable[[int, int], Exchange] | None = field(default=None, compare=False, repr=False)
