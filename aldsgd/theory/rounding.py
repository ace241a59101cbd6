"""Round limits for printing, so that a printed value is always on the safe side of the true one."""

from decimal import ROUND_CEILING, ROUND_FLOOR, Context


def round_down(value: float, digits: int = 3) -> float:
    """Return the largest number with this many significant digits that is at most ``value``."""
    return float(Context(digits, ROUND_FLOOR).create_decimal(str(value)))


def round_up(value: float, digits: int = 3) -> float:
    """Return the smallest number with this many significant digits that is at least ``value``."""
    return float(Context(digits, ROUND_CEILING).create_decimal(str(value)))


def round_inward(low: float, high: float, current: float, digits: int) -> tuple[float, float]:
    """Round the ends of a range toward each other.

    More than ``digits`` significant digits are kept where the range would otherwise be empty or lose ``current``.
    """
    for kept in range(digits, 17):
        start, end = round_up(low, kept), round_down(high, kept)
        if start <= end and (start <= current <= end) == (low <= current <= high):
            return start, end
    return low, high


def in_full(value: float) -> str:
    """Format a number with the fewest digits that identify it, such as "0.0268" or "1"."""
    return repr(float(value)).removesuffix(".0")
