"""A table on a terminal. Columns that do not fit the width continue in a further panel, so none is lost."""

import re
import shutil
from collections.abc import Sequence
from itertools import zip_longest
from textwrap import fill, shorten, wrap

from aldsgd.tables.cells import Table, is_heading
from aldsgd.tables.escaping import printable
from aldsgd.tables.panels import Extent, split_columns

#: What is shown of a table that compares methods, each the first column of that kind.
SUMMARY = (r"seeds", r"worst( \w+)?( \(.*\))?", r"mean( \w+)?( \(.*\))?", r".*\bminus .*", r"MB( sent)?")
#: Columns are not narrowed below this; it holds a difference, its interval and its verdict.
NARROWEST = 24
GAP = "  "
LINK = re.compile(r"\[([^]]+)\]\([^)\s]+\)")
NOTE = "± marks the 95 % interval; --wide prints and explains every column"


def to_terminal(table: Table, width: int | None = None) -> str:
    """Return ``table`` in lines of at most ``width`` characters (default: those of the terminal, or ``$COLUMNS``).

    Unless the table is concise already, only its main columns and the first sentence of its caption are shown.
    """
    width = width or shutil.get_terminal_size().columns
    columns = [list(column) for column in zip(*table.text, strict=True)]
    if table.is_markdown:  # a link's address is of no use here, and is longer than a column
        columns = [[LINK.sub(r"\1", cell) for cell in column] for column in columns]
    paragraphs = [table.caption, table.notes] if table.notes else [table.caption]
    caption, *notes = (fill(printable(text), min(width, 120), break_on_hyphens=False) for text in paragraphs)
    if not table.concise:
        columns, notes = summary(columns), [fill(NOTE, width)]
        caption = shorten(printable(table.caption).partition(". ")[0], width, placeholder=" ...")
    heading = [fill(printable(table.title), width)] if table.title else []
    return "\n\n".join([*heading, caption, *panels(columns, width), *notes])


def panels(columns: Sequence[Sequence[str]], width: int) -> list[str]:
    """Return the text of each panel. Every panel repeats the first column."""
    rows = list(zip(*columns, strict=True))
    heads, *cells = (row for row in rows if not is_heading(row))
    extents = []
    for position, head in enumerate(heads):
        natural = max(map(len, [*head.split(), *(row[position] for row in cells), " "]))
        extents.append(Extent(position, natural, max(1, min(natural, NARROWEST, (width - len(GAP)) // 2))))
    first, *rest = extents
    found = split_columns([first], rest, width, len(GAP))
    # The columns of single workers go last, so that the means and gains are in the first panel.
    if len(found) > 1 and (workers := [column for column in rest if heads[column.position].isdecimal()]):
        groups = [column for column in rest if column not in workers], workers
        found = [widths for group in groups if group for widths in split_columns([first], group, width, len(GAP))]
    return [panel(rows, widths, width, skip_blank=number > 0) for number, widths in enumerate(found)]


def panel(rows: Sequence[Sequence[str]], widths: dict[int, int], width: int, *, skip_blank: bool) -> str:
    lines, (first, *others) = [], widths.values()
    for number, row in enumerate(rows):
        cells = [wrap(row[position], size, break_on_hyphens=False) for position, size in widths.items()]
        if is_heading(row):
            lines.append(fill(f"[{row[0][2:-2]}]", width))
        elif any(cells[1:]) or not skip_blank:
            for label, *values in zip_longest(*cells, fillvalue=""):
                lines.append(GAP.join([label.ljust(first), *map(str.rjust, values, others)]).rstrip())
        if number == 0:
            lines.append(GAP.join("-" * size for size in widths.values()))
    return "\n".join(lines)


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
