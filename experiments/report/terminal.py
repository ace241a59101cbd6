"""A table as a terminal shows it: the columns that answer first, within its width, below one line of caption."""

import re
import shutil
from collections.abc import Sequence
from textwrap import shorten, wrap

from experiments.report.cells import Table

#: What is shown of a table that compares methods, each the first column of that kind.
SUMMARY = (r"seeds", r"worst( \w+)?( \(.*\))?", r"mean( \w+)?( \(.*\))?", r".*\bless .*", r"(logical )?MB")
#: Columns are not narrowed below this; it holds a difference, its interval and its verdict.
NARROWEST = 24
GAP = "  "
NOTE = "± marks the 95 % interval; --wide prints and explains every column"


def to_terminal(table: Table, width: int | None = None) -> str:
    """``table`` in lines of at most ``width`` characters (default: those of the terminal, or ``$COLUMNS``)."""
    width = width or shutil.get_terminal_size().columns
    titled = summary([list(column) for column in zip(table.rows.columns, *table.text[1:], strict=True)])
    columns = [[table.heading(title), *cells] for title, *cells in titled]
    widths = fitted(columns, width)
    shown = [[wrap(cell, w) or [""] for cell in column] for column, w in zip(columns, widths, strict=False)]
    lines = []
    for cells in zip(*shown, strict=True):
        height = max(map(len, cells))
        for i in range(height):
            parts = [cell[i] if i < len(cell) else "" for cell in cells]
            padded = [parts[0].ljust(widths[0]), *map(str.rjust, parts[1:], widths[1:])]
            lines.append(GAP.join(padded).rstrip())
        if cells[0] is shown[0][0]:
            lines.append(GAP.join("-" * w for w in widths))
    caption = shorten(table.caption.partition(". ")[0], width, placeholder=" ...")
    return "\n".join([caption, "", *lines, "", *wrap(NOTE, width)])


def summary(columns: list[list[str]]) -> list[list[str]]:
    """The first column and those of ``SUMMARY``, where a table has a worst or mean worker and a difference; else all.

    Beside the difference, which has its interval, the others are means alone. The number of seeds is left out where
    every row has the same.
    """
    first, *rest = (column for column in columns if column[0] != "seeds" or len(set(column[1:])) > 1)
    kinds = [next((column for column in rest if re.fullmatch(kind, column[0])), None) for kind in SUMMARY]
    seeds, worst, mean, difference, megabytes = kinds
    if difference is None or worst is None and mean is None:
        return [first, *rest]
    plain = [column and [cell.partition(" ± ")[0] for cell in column] for column in (seeds, worst, mean)]
    return [first, *filter(None, (*plain, difference, megabytes))]


def fitted(columns: Sequence[Sequence[str]], width: int) -> list[int]:
    """Widths of as many columns, from the first, as fit; a head is wrapped between words, and long text as well."""
    for count in range(len(columns), 0, -1):
        shown = columns[:count]
        widths = [max(map(len, (*head.split(), *cells)), default=1) for head, *cells in shown]
        room = width - len(GAP) * (count - 1)
        while sum(widths) > room and max(widths) > NARROWEST:
            widths[widths.index(max(widths))] -= 1
        if sum(widths) <= room:
            return widths
    return [width]
