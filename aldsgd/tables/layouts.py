"""A table as text: Markdown, or comma-separated numbers."""

import csv
import math
import re
from typing import Any

from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Estimate, Table, holds_text, is_heading
from aldsgd.tables.escaping import escape_formula, printable

#: Characters that begin inline markup. An underscore inside a word and a lone bracket or ampersand begin none.
_INLINE_MARKUP = re.compile(r"[`*$~]|\\(?![^\W_])|(?<![^\W_])_|_(?![^\W_])|<(?=\S)|(?<=<)!|&(?=#?\w+;)|(?<=\])[(:\[]")
_BLOCK_MARKUP = re.compile(r"^(\d*)((?<=\d)[.)](?= )|(?<!\d)[#>+=-])")
_FORMULA_IN_LINE = re.compile(r'([,;])(?=[ "]*[=@]|"*[+-])')


def escape_markdown(text: str) -> str:
    """Return Markdown that shows this text within a line."""
    return _INLINE_MARKUP.sub(r"\\\g<0>", printable(text))


def escape_paragraph(text: str) -> str:
    """Return Markdown that shows this text as a paragraph, and not as a heading, a list or a quotation."""
    return _BLOCK_MARKUP.sub(r"\1\\\2", escape_markdown(text.lstrip()))


def escape_comment(text: str) -> str:
    """Return the text for a comment line of a CSV file, which a spreadsheet splits into cells like any other line."""
    return _FORMULA_IN_LINE.sub(r"\1'", printable(text))


def _marked_up_cells(line: list[str]) -> list[str]:
    """Escape only the bars, which end a cell, and what looks like an HTML tag, which would not be shown."""
    return [re.sub(r"(`[^`]*`)|<(?=[a-zA-Z/])", lambda m: m[1] or r"\<", cell).replace("|", r"\|") for cell in line]


def _markdown_cells(line: list[str]) -> list[str]:
    cells = [f"**{escape_markdown(line[0][2:-2])}**", *line[1:]] if is_heading(line) else map(escape_markdown, line)
    return [cell.replace("|", r"\|") for cell in cells]


def numbered_title(table: Table, number: int, name: str) -> str:
    """Return "Table 2. Title" for one of several tables. ``name`` stands in for a missing title."""
    return f"Table {number}. {table.title or name}"


def to_markdown(table: Table, title: str = "") -> str:
    """Return a table below its title and its caption. ``title`` replaces the table's own."""
    lines = list(map(_marked_up_cells if table.is_markdown else _markdown_cells, table.text))
    width = [max(map(len, column)) for column in zip(*lines, strict=True)]
    # Text is aligned to the left, and numbers to the right.
    left = [index == 0 or holds_text(cells) for index, (_, *cells) in enumerate(zip(*lines, strict=True))]
    rule = ["-" * w if to_left else "-" * (w - 1) + ":" for w, to_left in zip(width, left, strict=True)]
    padded = [
        [cell.ljust(w) if to_left else cell.rjust(w) for cell, w, to_left in zip(line, width, left, strict=True)]
        for line in lines
    ]
    title = title or table.title
    heading = f"**{escape_markdown(title)}**\n\n" if title else ""
    caption = table.caption if table.is_markdown else escape_paragraph(table.caption)
    rows = ("| " + " | ".join(line) + " |" for line in [padded[0], rule, *padded[1:]])
    notes = ["", escape_paragraph(table.notes)] if table.notes else []
    return "\n".join([heading + caption, "", *rows, *notes])


def _with_blocks(table: Table) -> Any:
    """Return the rows, without those that only name a block. A last column gives each row's ``block`` instead."""
    rows = table.rows
    headings = rows.apply(lambda line: isinstance(line.iloc[0], str) and is_heading(line.tolist()), axis=1)
    if headings.any():
        rows = rows.assign(block=rows.iloc[:, 0].where(headings).str[2:-2].ffill().fillna(""))
    return rows[~headings]


def _text_beside(cell: Cell | str) -> Any:
    """Return what the columns of an interval cannot hold, such as why a row has no mean."""
    value = cell.value if isinstance(cell, Cell) else cell
    if isinstance(value, Interval):
        return str(cell) if math.isnan(value.mean) else None
    return value


def to_csv(table: Table) -> str:
    """Comma-separated numbers below one comment line with the caption: ``pandas.read_csv(f, comment="#")``.

    An interval has the columns mean, low, high and n, blank where nothing was measured; text beside it has its own.
    The headings of a table's blocks become a last column, ``block``. Text that a spreadsheet would take for a formula
    begins with an apostrophe.
    """
    import pandas as pd

    columns: dict[str, list] = {}
    for name, cells in _with_blocks(table).items():
        values = [cell.value if isinstance(cell, Cell) else cell for cell in cells]
        if any(isinstance(cell, Estimate) for cell in cells):
            for part in ("mean", "low", "high", "n"):
                columns[f"{name}, {part}"] = [written(getattr(value, part, None)) for value in values]
            values = [_text_beside(cell) for cell in cells]
            if not any(values):
                continue
        columns[name] = list(map(written, values))
    # An integer column with blanks must not become one of floats.
    frame = pd.DataFrame(columns, dtype=object).rename(columns=escape_formula)
    text = frame.to_csv(index=False, lineterminator="\n")
    if "#" in text or ";" in text:  # between quotes, they begin no comment and separate no cells
        text = frame.to_csv(index=False, lineterminator="\n", quoting=csv.QUOTE_NONNUMERIC)
    return f"# {escape_comment(f'{table.caption} {table.notes}'.strip())}\n{text}".rstrip("\n")


def written(value: Any) -> Any:
    """A value of a CSV: blank where there is none, nan where training diverged or one seed has no interval."""
    return "nan" if isinstance(value, float) and math.isnan(value) else escape_formula(value)
