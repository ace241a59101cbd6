"""Rows of a table that are about the others: totals, means and the like."""

import re
from collections.abc import Iterator

import numpy as np
import pandas as pd

from aldsgd.files.cells import TOTALS, number, tidy
from aldsgd.support.errors import amount

#: How spreadsheets call the total of a group, by its name.
OF_GROUP = re.compile(r"(?i:(?P<name>.+) (?:total|totale|ergebnis)|total(?:e|aal)? (?P<other>.+))")
#: The same without a name, wherever it begins a row.
PARTIAL = re.compile("[ :.]*(?:sub[- ]?total[se]?|zwischensumme|sous-total)[ :.]*", re.I)
#: The same below such a one; elsewhere they may be names.
BELOW = frozenset("sd|s.d|std|sem|se|cv|cv%|rsd|min|max|n|count".split("|"))
#: Of more rows sums are not taken; with fewer, one may be that of the others by chance.
MOST, LEAST = 5000, 10


def totals_in(frame: pd.DataFrame, mark: str | None = None) -> Iterator[tuple[pd.Index, str]]:
    """The lines of rows that are about the others, and what they are. mark: the decimal sign, where that is known."""
    begin, count = frame.iloc[-1].first_valid_index() if len(frame) else None, 0
    for i, cell in enumerate(() if begin is None else frame[begin].iloc[::-1], start=1):
        word = str(cell).strip(" :.").casefold()
        # Where others begin so, too, it is a value, as of all ages.
        if word not in TOTALS | BELOW or (frame[begin] == cell).sum() > 1:
            break
        count = i if word in TOTALS else count
    if count := count or int(is_sum(frame, -1, mark)):
        yield frame.index[-count:], "a row of totals" if count == 1 else f"{count} rows of totals and the like"
        frame = frame[:-count]
    if len(frame) > LEAST:  # as offices of statistics put it
        begin = frame.iloc[0].first_valid_index()
        word = "" if begin is None else str(frame[begin].iloc[0])
        named = word.strip(" :.").casefold() in TOTALS and (frame[begin] == word).sum() == 1
        if named or is_sum(frame, 0, mark):
            yield frame.index[:1], "a total in the first row"
            frame = frame[1:]
    parts = np.zeros(len(frame), dtype=bool)
    for j, (_, cells) in enumerate(frame.items()):
        names = {*cells.dropna().unique()} if cells.dtype.kind == "O" and (count or not j) else set()
        sums = {name for name in names if j == 0 and PARTIAL.fullmatch(name)}
        if count:  # "North Total" below the rows of North
            sums |= {name for name in names if (of := OF_GROUP.fullmatch(name)) and {of["name"], of["other"]} & names}
        parts |= cells.isin(sums).to_numpy() if sums else False
    if parts.any():
        yield frame.index[parts], f"{amount(parts.sum(), 'row')} of totals of groups"


def is_sum(frame: pd.DataFrame, place: int, mark: str | None = None) -> bool:
    """Whether the row at ``place`` has the sum of all others in two columns or more, and in a fifth of its numbers,
    whatever it is called."""
    if not LEAST < len(frame) <= MOST:
        return False
    numbers = sums = 0
    for _, cells in frame.items():
        (own,) = numbers_of(cells.iloc[[place]], mark)
        if not own > 0:
            continue
        numbers += 1
        if (numbers_of(cells.iloc[:100], mark) > own).any():
            continue  # as in most columns, without reading all of them
        values = np.delete(numbers_of(cells, mark), place)
        parts = values[values > 0]
        # Not a single one among zeros, nor one among few; and 16 is no sum of 1, 2, 4 and 8.
        several = len(parts) > 2 and parts.max() < own
        sums += several and abs(np.nansum(values) - own) < min(1e-4 * own, parts.min())
    return sums > max(1, numbers / 5)


def numbers_of(cells: pd.Series, mark: str | None) -> np.ndarray:
    """The numbers of cells, float64 (N,), NaN for others."""
    if cells.dtype.kind in "iuf":
        return cells.to_numpy(dtype=float)
    found = [number(tidy(str(cell)), mark or ".") for cell in cells]
    return np.array([each[0] if each else np.nan for each in found])
