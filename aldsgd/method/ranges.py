"""The range in which a fair comparison searches an option of a method."""

import math
from dataclasses import KW_ONLY, dataclass
from inspect import Parameter

from aldsgd.support.as_python import scalar
from aldsgd.support.errors import ConfigError, brief


@dataclass(frozen=True)
class Range:
    """The values from ``low`` to ``high``, among which ``compare`` and ``experiments.run --methods`` search.

    It stands beside its option, as in ``temperature: Annotated[float, Range(0.01, 1, log=True)] = 0.1``. An option of
    type ``int`` gets whole numbers.

    Args:
        log: Spread the values evenly on a logarithmic scale, as suits a learning rate.

    Raises:
        ConfigError: The limits are not finite and ascending, or ``log`` is set and ``low`` is not above zero.
    """

    low: float
    high: float
    _: KW_ONLY
    log: bool = False

    def __post_init__(self) -> None:
        low, high = scalar(self.low), scalar(self.high)
        if not (all(isinstance(end, int | float) and math.isfinite(end) for end in (low, high)) and low < high):
            raise ConfigError(
                f"a range needs two finite numbers, the smaller first, not {brief(low)} and {brief(high)}"
            )
        if self.log and low <= 0:
            raise ConfigError(f"a logarithmic range must begin above 0, not at {low:g}")
        vars(self).update(low=low, high=high)

    def __str__(self) -> str:
        return f"{self.low:g} to {self.high:g}" + " (log scale)" * self.log

    def __contains__(self, value: object) -> bool:
        return isinstance(value, int | float) and self.low <= value <= self.high

    def at(self, share: float) -> float:
        """Return the value at this share of the range. It is rounded, so that a table can print the trained value."""
        width = self.high - self.low
        value = self.low * (self.high / self.low) ** share if self.log else self.low + share * width
        decimals = 2 - math.floor(math.log10(min(value, width) if self.log else width))
        return float(min(max(round(value, decimals), self.low), self.high))


def range_of(argument: Parameter) -> Range | None:
    """Return the range in the annotation of an argument, if it has one."""
    return next((note for note in getattr(argument.annotation, "__metadata__", ()) if isinstance(note, Range)), None)
