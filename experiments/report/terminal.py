"""A table on a terminal. Columns that do not fit the width continue in a further panel, so none is lost."""

import re
import shutil
from collections.abc import Sequence
from itertools import zip_longest
from textwrap import fill, shorten, wrap

from experiments.report.cells import Table
from experiments.report.escaping import printable

#: What is shown of a table that compares methods, each the first column of that kind.
SUMMARY = (r"seeds", r"worst( \w+)?( \(.*\))?", r"mean( \w+)?( \(.*\))?", r".*\bless .*", r"(logical )?MB")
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
    columns = [list(column) for column in zip(table.rows.columns, *table.text[1:], strict=True)]
    if table.is_markdown:  # a link's address is of no use here, and is longer than a column
        columns = [[LINK.sub(r"\1", cell) for cell in column] for column in columns]
    caption, notes = fill(printable(table.caption), min(width, 120), break_on_hyphens=False), []
    if not table.concise:
        columns, notes = summary(columns), [fill(NOTE, width)]
        caption = shorten(printable(table.caption).partition(". ")[0], width, placeholder=" ...")
    columns = [[printable(table.heading(title)), *cells] for title, *cells in columns]
    heading = [fill(printable(table.title), width)] if table.title else []
    return "\n\n".join([*heading, caption, *panels(columns, width), *notes])


def panels(columns: Sequence[Sequence[str]], width: int) -> list[str]:
    """Return the text of each panel. Every panel repeats the first column."""
    first, *rest = columns
    labels = ["" if is_heading(row) else row[0] for row in zip(*columns, strict=True)]
    groups = [rest]
    if len(fitted([labels, *rest], width)) < len(columns):
        # The columns of single workers go last, so that the means and gains are in the first panel.
        workers = [column for column in rest if column[0].isdecimal()]
        groups = [[column for column in rest if column not in workers], workers]
    texts: list[str] = []
    for remaining in groups:
        while remaining:
            widths = fitted([labels, *remaining], width)
            if len(widths) == 1:  # on a very narrow terminal, two columns share the width
                widths = [max(1, (width - len(GAP)) // 2)] * 2
            if len(widths) == len(remaining) > 3:  # a last column alone, often the gain, has nothing to compare with
                widths = fitted([labels, *remaining[: len(remaining) // 2]], width)
            shown, remaining = remaining[: len(widths) - 1], remaining[len(widths) - 1 :]
            rows = [
                row
                for row, label in zip(zip(first, *shown, strict=True), labels, strict=True)
                if any(row[1:]) or not (label and texts)  # a later panel omits the rows that are blank in it
            ]
            texts.append(panel(rows, widths, width))
    return texts or [panel(list(zip(first, strict=True)), fitted([labels], width), width)]


def is_heading(line: Sequence[str]) -> bool:
    """Return whether a row only names the block below it."""
    return len(line[0]) > 4 and line[0].startswith("**") and line[0].endswith("**") and not any(line[1:])


def panel(rows: Sequence[Sequence[str]], widths: Sequence[int], width: int) -> str:
    lines = []
    for number, row in enumerate(rows):
        if is_heading(row):
            lines.append(fill(f"[{row[0][2:-2]}]", width))
            continue
        cells = [wrap(cell, max(1, size), break_on_hyphens=False) for cell, size in zip(row, widths, strict=True)]
        for label, *values in zip_longest(*cells, fillvalue=""):
            lines.append(GAP.join([label.ljust(widths[0]), *map(str.rjust, values, widths[1:])]).rstrip())
        if number == 0:
            lines.append(GAP.join("-" * column_width for column_width in widths))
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
