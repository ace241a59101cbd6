"""The labels and the entries of a matrix in a file, which may be used as a graph or as mixing weights."""

import re
import warnings
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.cells import GAPS, is_value, same
from aldsgd.files.graph_printed import START, parse_printed
from aldsgd.files.graph_reading import LINK, NONE
from aldsgd.files.named_arrays import choose_matrices
from aldsgd.files.rows import Rows, plain_numbers, split_rows, without_comments
from aldsgd.files.stored_arrays import MOST_ENTRIES
from aldsgd.support.errors import ConfigError, brief

#: The entries of an adjacency matrix that are no numbers.
MARKS = dict.fromkeys(NONE | GAPS | {"inf", "infinity", "∞"}, 0.0) | dict.fromkeys(LINK | {"✓", "✔"}, 1.0)
#: The limit for all layouts other than plain numbers and JSON. It allows 1,024 labelled workers at full precision.
_LONGEST_OTHER_TEXT = 2**25
#: Python's syntax tree takes several hundred bytes for each entry.
_MOST_PYTHON_CELLS = 2**21


class Weights(NamedTuple):
    """The numbers of one matrix or of several, and the workers' labels if the file has any."""

    values: Any
    names: tuple[str, ...] = ()


def weights_of_text(text: str, shown: str) -> Weights:
    """Read one matrix, or several below each other, in which an empty cell is 0. Raises ConfigError."""
    if len(text) > 2**18:
        width = len(re.findall(r"[^\s,;]+", text[-(2**20) :].rstrip().rpartition("\n")[2]))
        extra_lines = text.count("\n") - 1 - MOST_ENTRIES // max(width, 1)
        if extra_lines > 0 and extra_lines > text.count("\n\n") + text.count("#"):
            raise ConfigError(f"{shown} is too large: the limit is {MOST_ENTRIES:,} entries")
        numbers = plain_numbers(text)
        # Any other shape has a header or a column of row numbers.
        if numbers is not None and len(numbers) % numbers.shape[1] == 0 and np.isfinite(numbers).all():
            return Weights(numbers)
    _check_length(text, shown, MOST_ENTRIES // 2)
    if bracket := re.match(r"(\s*)(?:\w+\s*=\s*)?\[", text := without_comments(text)):  # MATLAB, Julia, or a loop
        text = bracket[1] + re.sub(r";[ \t]*\n?", "\n", re.sub(r"[\[\]]", " ", text[bracket.end() :]))
    rows = split_rows(text, shown)
    if not rows.cells:
        raise ConfigError(f"{shown} contains no numbers")
    names, cells = labelled(rows)
    lines = rows.lines[-len(cells) :]
    numbers = rows.numbers(lines, cells, blank=0)
    for row, column in np.argwhere(~np.isfinite(numbers))[:1]:
        raise ConfigError(f"line {lines[row]} of {shown}: {brief(cells[row][column])} is not a number")
    return Weights(numbers, names)


def labelled(rows: Rows) -> tuple[tuple[str, ...], list[list[str]]]:
    """Return the workers' labels, if there are any, and the entries with their columns in the order of their rows."""
    top, *body = rows.cells
    n, side = len(body), [row[0] for row in rows.cells]
    # Before the entries of a row stand its label, its number as pandas writes it, or both. R leaves out the corner.
    leading = len(rows.cells[-1]) - n
    fits = n > 1 and len(top) in (n, n + leading) and all(len(row) == n + leading for row in body)
    if fits and (leading in (0, 1) or leading == 2 and _are_row_numbers(side[1:])):
        columns = top[-n:]
        labels = [row[leading - 1] for row in body] if leading else columns
        has_corner = not leading or len(top) == n or not top[0] or _are_names(top[:1])
        are_alike = has_corner and len({*columns}) == n and {*columns} == {*labels} and "" not in columns
        is_hollow = len(top) == n + 1 and not any(row[i] for i, row in enumerate(rows.cells))
        if are_alike and is_hollow and all(map(is_value, labels)):
            raise ConfigError(
                f"the first row of {rows.place} may list the workers or their edges: write 0 where there is no edge"
            )
        if (
            _are_names(columns)
            or are_alike
            and (leading or _are_row_numbers(columns))
            or not top[0]
            and _are_names(labels)
        ):
            order, labels = _match_labels(columns, labels, rows.place)
            return tuple(labels), [[row[leading + j] for j in order] for row in body]
    if all(len(row) == n + 2 for row in rows.cells) and (_are_names(side) or _are_row_numbers(side)):
        return tuple(side), [row[1:] for row in rows.cells]
    both, odd = {*top[1:]} & {*side[1:]}, {*top[1:]} ^ {*side[1:]}
    if len(both) > 1 and odd and _are_names([*both]):
        raise ConfigError(f"the matrix in {rows.place} has {brief(min(odd))} only above or only beside it: remove it")
    return (), rows.cells


def _are_names(cells: list[str]) -> bool:
    return not any(cell.lower() in MARKS or all(map(is_value, cell.split("/"))) or cell[0] == "#" for cell in cells)


def _are_row_numbers(cells: list[str]) -> bool:
    return any(cells == [str(first + place) for place in range(len(cells))] for first in (0, 1))


def _match_labels(columns: list[str], rows: list[str], shown: str) -> tuple[list[int], list[str]]:
    """Return the column of each row's worker, and the labels. Raises ConfigError if they name different workers."""
    if {*columns} != {*rows}:
        if _are_row_numbers([label.lstrip("VX") for label in columns]):  # V1 is from R
            columns = rows
        elif _are_row_numbers(rows):
            rows = columns
    key = str if {*columns} == {*rows} else same
    column_of = {key(label): j for j, label in enumerate(columns)}
    keys = [*map(key, rows)]
    if len({*keys}) < len(keys):
        repeated = next(label for label in rows if keys.count(key(label)) > 1)
        raise ConfigError(f"two workers in {shown} have the label {brief(repeated)}: give each its own")
    if missing := [label for label in rows if key(label) not in column_of]:
        unknown = next((label for label in columns if key(label) not in keys), None)
        other = "" if unknown is None else f", and {brief(unknown)} labels a column but no row"
        raise ConfigError(f"{brief(missing[0])} labels a row of {shown} but no column{other}: correct the label")
    return [column_of[label] for label in keys], rows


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


def _check_length(text: str, shown: str, most_cells: int) -> None:
    if len(text) > _LONGEST_OTHER_TEXT or sum(map(text.count, ",;\t\n")) > most_cells:
        raise ConfigError(
            f"{shown} is too large for its layout: write it as plain numbers, as JSON, or with numpy.save"
        )


def weights_of_printed(
    value: list | dict, shown: str, key: str | None = None, on_note: Callable[[str], object] = warnings.warn
) -> Weights:
    """Read nested lists, a dictionary of rows or matrices, or what pandas writes with orient="split".

    ``key`` chooses an entry of the dictionary. If another was chosen without it, ``on_note`` gets a sentence on that.
    """
    if isinstance(value, list):
        return Weights(value)
    if key is None and value.keys() >= {"columns", "data"}:
        return _weights_of_split_table(value)
    if key is None and value and all(isinstance(column, dict) for column in value.values()):
        raise ConfigError(
            f"the outer keys of {shown} may be rows or columns: save a list of rows, or use to_json(orient='split')"
        )
    matrices, notes = choose_matrices(value, shown, key)
    for note in notes:
        on_note(note)
    return Weights(matrices)


def _weights_of_split_table(table: dict) -> Weights:
    """Read what pandas writes with orient="split". Its rows may be in another order than its columns."""
    names, rows = tuple(map(str, table["columns"])), table["data"]
    index = [str(label) for label in table.get("index", ())]
    if len(index) == len(rows) and sorted(index) == sorted(names):
        by_label = dict(zip(index, rows, strict=True))
        rows = [by_label[name] for name in names]
    return Weights(rows, names)
