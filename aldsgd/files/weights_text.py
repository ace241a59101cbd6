"""Read mixing weights from rows of text, with or without labels, and within limits on time and memory."""

import csv
import re
from contextlib import suppress
from dataclasses import replace

import numpy as np

from aldsgd.files.cells import same
from aldsgd.files.graph_damage import check_cells
from aldsgd.files.graph_matrix import Weights, as_plain_rows, parse_entry, weights_of_table
from aldsgd.files.graph_printed import START, parse_printed
from aldsgd.files.graph_reading import MISSING
from aldsgd.files.graph_table import Table, table_of
from aldsgd.files.stored_arrays import MOST_ENTRIES
from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.graph_limits import MOST_WORKERS

#: Longer texts are first tried with NumPy's reader, which is many times faster and knows only plain numbers.
_LONG_TEXT = 2**18
#: The limit for all layouts other than plain numbers and JSON. It allows 1,024 labelled workers at full precision.
_LONGEST_OTHER_TEXT = 2**25
#: Python's syntax tree takes several hundred bytes for each entry.
_MOST_PYTHON_CELLS = 2**21


def parse_weights(text: str, shown: str) -> list | dict | None:
    """Return the list or dictionary that a text spells in JSON or Python, or None if it spells none."""
    if not START.match(text):
        return None
    if text.count(",") > MOST_ENTRIES:
        raise ConfigError(f"{shown} is too large: the limit is {MOST_ENTRIES:,} entries")
    try:
        return parse_printed(text, shown, check_size=lambda: _check_length(text, shown, _MOST_PYTHON_CELLS))
    except (RecursionError, MemoryError):  # Python's parser raises the second when its stack is full
        raise ConfigError(f"the lists in {shown} are nested too deeply: a matrix is a list of rows") from None


def weights_of_text(text: str, shown: str) -> Weights:
    """Read one matrix, or several below each other. Raises ConfigError with the line of a cell that is no number."""
    if len(text) > _LONG_TEXT and (numbers := _read_plain_numbers(text, shown)) is not None:
        return Weights(numbers)
    _check_length(text, shown, MOST_ENTRIES // 2)
    if len(text) > _LONG_TEXT and (table := _split_as_csv(text, shown)):
        with suppress(ConfigError):  # the general reader knows more layouts, and names the cause
            return _checked_weights(_with_matched_labels(table) or table)
    labelled = _with_matched_labels(table_of(text, shown)) if _may_have_header(text) else None
    return _checked_weights(labelled or table_of(as_plain_rows(text), shown))


def _checked_weights(table: Table) -> Weights:
    check_cells(table)
    return weights_of_table(table)


def _check_length(text: str, shown: str, most_cells: int) -> None:
    if len(text) > _LONGEST_OTHER_TEXT or sum(map(text.count, ",;\t\n")) > most_cells:
        raise ConfigError(
            f"{shown} is too large for its layout: write it as plain numbers, as JSON, or with numpy.save"
        )


def _read_plain_numbers(text: str, shown: str) -> np.ndarray | None:
    first_row = re.search(r"^[ \t]*[-+.0-9][^#\n]*", text, re.M)
    if first_row is None:
        return None
    delimiter = next((mark for mark in ";," if mark in first_row[0]), None)
    width = len(first_row[0].split(delimiter, MOST_WORKERS + 1))
    if width * text.count("\n") > 2 * MOST_ENTRIES or width > MOST_WORKERS + 1:
        raise ConfigError(f"{shown} is too large: the limit is {MOST_ENTRIES:,} entries")
    with suppress(ValueError):
        numbers = np.loadtxt(text.split("\n"), delimiter=delimiter, ndmin=2)
        # Any other shape has a header or a column of row numbers.
        if len(numbers) % numbers.shape[1] == 0 and np.isfinite(numbers).all():
            return numbers
    return None


def _split_as_csv(text: str, shown: str) -> Table | None:
    """Split a regular CSV file without comments, as pandas and spreadsheets write it."""
    lines = text.rstrip("\n").split("\n")
    delimiter = next((mark for mark in "\t;," if mark in lines[-1]), None)
    if delimiter is None or any(line.startswith("#") for line in lines) or lines[-1].endswith(delimiter):
        return None
    rows = list(csv.reader(lines, delimiter=delimiter, skipinitialspace=True))
    return Table(shown, list(enumerate(rows, start=1))) if len(set(map(len, rows))) == 1 else None


def _may_have_header(text: str) -> bool:
    first = re.search(r"^[ \t]*[^\s#].*", text, re.M)
    return first is not None and re.search(r"^[,;\t]|[^\s\d.,;eE+\-/%]", first[0]) is not None


def _with_matched_labels(table: Table) -> Table | None:
    """If a table has labels above its entries, return it with the same labels above and beside them."""
    rows = table.cells
    workers = len(rows) - 1
    top = _without_empty_end(rows[0]) if rows else []
    if workers < 2 or len(top) < workers or not all(top[-workers:]):
        return None
    # Before the entries of a row stand its label, its number as pandas writes it, or both. R leaves out the corner.
    lacks_corner = len(top) == workers and any(any(row[workers:]) for row in rows)
    leading = len(top) - workers + lacks_corner
    if leading > 2 or any(len(row) < leading + workers or any(row[leading + workers :]) for row in rows[1:]):
        return None
    columns = top[-workers:]
    side = [row[leading - 1] for row in rows[1:]] if leading else columns
    is_numbered = not top[0] and workers > 2 and _are_row_numbers(columns) and all(map(str.isdecimal, side))
    if not (_are_names(columns) or _are_names(side) or is_numbered):
        return None
    columns, side = _match_labels(columns, side, table.shown)
    cells = [["", *columns]]
    cells += ([name, *row[leading : leading + workers]] for name, row in zip(side, rows[1:], strict=True))
    return replace(table, rows=[(line, row) for (line, _), row in zip(table.rows, cells, strict=True)])


def _without_empty_end(row: list[str]) -> list[str]:
    return row[: max((place + 1 for place, cell in enumerate(row) if cell), default=0)]


def _are_names(cells: list[str]) -> bool:
    return all(cell and cell not in MISSING and parse_entry(cell.strip("[]")) is None for cell in cells)


def _are_row_numbers(cells: list[str]) -> bool:
    return any(cells == [str(first + place) for place in range(len(cells))] for first in (0, 1))


def _match_labels(columns: list[str], rows: list[str], shown: str) -> tuple[list[str], list[str]]:
    """Spell the labels of the columns and of the rows alike. Raises ConfigError if they name different workers."""
    if _are_row_numbers(rows):
        rows = columns
    elif set(columns) != set(rows) and _are_row_numbers([label.lstrip("VX") for label in columns]):  # V1 is from R
        columns = rows
    key = str if set(columns) == set(rows) else same
    by_key = {key(label): label for label in rows}
    if len(by_key) < len(rows):
        repeated = next(label for label in rows if rows.count(label) > 1 or by_key[key(label)] != label)
        raise ConfigError(f"two workers in {shown} have the label {brief(repeated)}: give each its own")
    in_columns = set(map(key, columns))
    if missing := [label for label in rows if key(label) not in in_columns]:
        unknown = next((label for label in columns if key(label) not in by_key), None)
        other = "" if unknown is None else f", and {brief(unknown)} labels a column but no row"
        raise ConfigError(f"{brief(missing[0])} labels a row of {shown} but no column{other}: correct the label")
    return [by_key[key(label)] for label in columns], rows
