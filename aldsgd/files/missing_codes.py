"""Numbers that stand for no value, as surveys and instruments write them: -999, 999, -200."""

import re

import numpy as np

from aldsgd.support.errors import ConfigError

#: Below zero, where such numbers are refused.
NINES = re.compile(r"-99+(\.9+)?")
#: Those that may also be numbers: as many nines as a cell holds, one or two less, eights and sevens; and 8 and 9 alone.
CODE = re.compile(r"[89]|-?(?:99+|9+[78]|88+|77+)(?:\.9+|\.25)?")
#: So many other numbers tell that one of them stands apart.
MANY = 20


def codes_in(values: np.ndarray, where: str, ends: tuple[float, float] | None = None) -> str:
    """Numbers that perhaps stand for no value, as in "999 (12 times)"; nothing where there are none.

    These are nines and the like more than twice as large as all others, unless most of these end in nine, as prices do;
    and the most frequent number, if it stands apart from many others. ends: between which the others are, where that is
    known. Raises ConfigError where the least is such as -999, far below the others, or -9 several times, where no other
    is below zero.
    """
    known = values[~np.isnan(values)]
    least = known.min(initial=np.inf)
    above = ends[0] if ends else known.min(initial=np.inf, where=known > least)
    often = re.fullmatch(r"-9(\.9+)?", f"{least:.15g}") and above >= 0 and (known == least).sum() > 1
    if (often or NINES.fullmatch(f"{least:.15g}")) and np.inf > above > least / 2:
        raise ConfigError(
            f"{where} has {least:.15g}, far below all others: empty these cells if they mark missing values"
        )
    tips = {least, known.max()} if len(known) else set()
    if not any(CODE.fullmatch(f"{tip:.15g}") or not ends and is_apart(known, tip) for tip in tips):
        return ""  # as of most columns, without the time that sorting takes
    found, counts = np.unique(known, return_counts=True)
    first, last = 0, len(found)
    while first < last and found[first] < 0 and CODE.fullmatch(f"{found[first]:.15g}"):
        first += 1
    prices = np.mean([value[-1] == "9" for value in map("{:.15g}".format, found[-MANY:-1])] or 0) > 0.5
    while not prices and first < last and found[last - 1] > 0 and CODE.fullmatch(f"{found[last - 1]:.15g}"):
        last -= 1
    if not ends and last - first < 2:
        return ""
    low, high = ends or (found[first], found[last - 1])
    codes = {
        i
        for i in (*range(first), *range(last, len(found)))
        if not min(2 * low, 0) <= found[i] <= max(2 * high, 0) and (counts[i] > 1 or abs(found[i]) > 100)
    }
    most = int(counts.argmax())
    usual = counts[most] > 2 and (counts == counts[most]).sum() == 1
    if not ends and len(found) > MANY and usual and is_apart(found, found[most]):
        codes.add(most)
    times = ["once" if count == 1 else f"{count:,} times" for count in counts[sorted(codes)]]
    return ", ".join(f"{found[i]:.15g} ({each})" for i, each in zip(sorted(codes), times, strict=True))


def is_apart(values: np.ndarray, one: float) -> bool:
    """Whether one of several numbers is the only one below zero, or farther from the others than these are from each
    other."""
    others = values[values != one]
    low, high = (others.min(), others.max()) if len(others) else (one, one)
    return bool(low < high and (one < 0 <= low or max(low - one, one - high) > high - low))
