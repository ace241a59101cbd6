"""Where a table begins: which of its rows is the heading, and which the first below it."""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain
from pathlib import Path

from aldsgd.files.cells import UNMARKED, filled, is_date, is_unit, is_value
from aldsgd.files.data_names import Asked
from aldsgd.support.errors import ConfigError, brief

#: Names of columns in a file that has no heading.
NUMBERED = re.compile(r"column \d+", re.I)
YEAR = re.compile(r"(?:1[5-9]|20)\d\d").fullmatch
#: Names of columns, with ``str`` for one whose cells are text, even where all look like numbers.
Columns = Mapping[str, type | None]


def heading(
    rows: Sequence[list[str]], path: Path, known: Columns, asked: Asked, marked: Sequence[str]
) -> tuple[int, Sequence[str] | None]:
    """Which row is the first below the heading and what comes before it, and the heading, None where there is none.
    marked: what a comment above may name the columns. Raises ConfigError for a row that may be either."""
    start = next((i for i, row in enumerate(rows[:100]) if known and {*known} <= {*row}), top(rows))
    numbered = asked.no_header is None and known and all(map(NUMBERED.fullmatch, known))
    if start + 1 >= len(rows) or asked.no_header or numbered and not any(map(NUMBERED.fullmatch, rows[start])):
        return start, None
    row, below = rows[start], rows[start + 1 :][:300]
    marked = marked if len(marked) == len(row) else ()
    columns = [filled([each[j] for each in below if j < len(each)]) for j in range(len(row))]
    of_values = [j for j, cells in enumerate(columns) if cells and sum(map(is_value, cells)) > 0.8 * len(cells)]
    above = filled([row[j] for j in of_values])
    values = [cell for cell in above if is_value(cell)]
    corner = len(row) > 1 and not row[0] and all(each[0] for each in below)  # above the names of rows
    dates = [columns[j] for j in of_values if is_date(row[j])]
    dated = bool(dates) and not any(map(is_date, chain(*dates)))  # above the numbers of each day, or month
    if corner or dated or asked.no_header is False and not marked or known and {*known} <= {*row}:
        named = True
    elif not above:
        named = sum(cell in cells for cell, cells in zip(row, columns, strict=True)) < len(row) / 2
    else:
        # Of a workbook, decimals come without a point.
        points = any("." in cell or UNMARKED.fullmatch(cell) for cells in columns for cell in cells)
        up = counts_up(values) and len(above) > (1 if points else 3)  # as pandas names columns
        named = up or len(values) < len(above)
        # Numbers may be names if they stand beside words, or differ in kind from the cells below them.
        years = any(YEAR(row[j]) and 2 * sum(map(bool, map(YEAR, columns[j]))) < len(columns[j]) for j in of_values)
        texts = [j for j, cells in enumerate(columns) if j not in of_values and len({*cells}) < len(cells) / 2]
        is_new = bool(texts) and not any(row[j] in columns[j] or not row[j] for j in texts)
        is_odd = years and all(map(YEAR, values)) or not points and all("." in cell for cell in above)
        if values and not up and (named or is_new or is_odd) and not marked:
            shown = f"{brief(','.join(row))} in {path}, with numbers above numbers"
            raise ConfigError(f"{shown}, may be a heading or a row: say --no-header, or --header")
    if not named:
        is_asked = asked.no_header is False or known and {*known} <= {*marked}
        if marked and not is_asked:
            raise ConfigError(
                f"the comment {brief(', '.join(marked))} in {path} may name the columns, or only be a comment: say "
                "--header, or --no-header"
            )
        return start, marked or None
    return start + 1 + names_below(row, rows[start + 1 :]), row


def names_below(names: Sequence[str], rows: Sequence[Sequence[str]]) -> int:
    """How many of the ``rows`` below a heading go on with it, as units and questions do: they hold no number, but the
    first has only units, or words above two columns of numbers, and none that stands in its column again."""
    # Fewer names may be a word and what it stands for, such as the day of all.
    is_wide = len(names) > 2 and all(names[1:])
    count = next((i for i, row in enumerate(rows) if len(row) != len(names) or any(map(is_value, row))), 0)
    above, below = rows[:count], rows[count:][:300]
    columns = [filled(row[j] for row in below if j < len(row)) for j in range(len(names) if count else 0)]
    numbers = [j for j, cells in enumerate(columns) if cells and all(map(is_value, cells))]
    words = filled(above[0][j] for j in numbers) if count else []
    go_on = (is_wide and len(words) > 1) or (words and all(map(is_unit, filled(above[0]))))
    again = any(cell in cells for row in above for cell, cells in zip(row, columns, strict=True))
    return count if go_on and not again else 0


def top(rows: Sequence[Sequence[str]]) -> int:
    """The row with which a table begins, below titles and names of groups of columns."""
    corners = [len(row) > 1 and not row[0] and all(row[1:]) for row in rows]  # which may be empty
    counts = [sum(map(bool, row)) + corner for row, corner in zip(rows, corners, strict=True)]
    usual = Counter(counts).most_common(1)[0][0] if rows else 0
    start = next((i for i, count in enumerate(counts) if count >= max(usual - 1, min(usual, 2))), 0)
    # Of words with more cells than all before them, directly below, or above numbers.
    while more := next((i for i in range(start + 1, len(rows)) if counts[i] > counts[start]), 0):
        if any(map(is_value, rows[more])) or more > start + 1 and not any(map(is_value, chain(*rows[more + 1 :][:1]))):
            break
        start = more
    return start


def counts_up(row: Sequence[str]) -> bool:
    """Whether numbers are names, such as of years, or those that pandas gives."""
    if not row or not all(cell.isdecimal() for cell in row):
        return False
    steps = {int(b) - int(a) for a, b in zip(row, row[1:], strict=False)}
    return steps <= {1} or len(steps) == 1 and {1800 < int(cell) < 2100 for cell in row} == {True}


def are_names_of_rows(rows: Sequence[Sequence[str]]) -> bool:
    """Whether rows begin with a name or number of their own, and hold something at their ends."""
    names = [row[0] for row in rows]
    numbered = all(map(str.isdecimal, names)) and counts_up(names)
    return len({*names}) == len(names) and any(row[-1] for row in rows) and (numbered or not any(map(is_value, names)))
