"""The labels and the entries of a matrix in a file, which may be used as a graph or as mixing weights."""

import re
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.cells import GAPS, TOTALS, is_value, same
from aldsgd.files.graph_printed import START, parse_printed
from aldsgd.files.graph_reading import DOWN, UP
from aldsgd.files.rows import Rows, plain_numbers, split_rows, without_comments
from aldsgd.files.stored_arrays import MOST_ENTRIES
from aldsgd.support.errors import ConfigError, brief

#: The entries of an adjacency matrix that are no numbers.
MARKS = dict.fromkeys(DOWN | {"", "-"}, 0.0) | dict.fromkeys(UP | {"x"}, 1.0)
_NO_NAMES = DOWN | UP | GAPS | {"inf"}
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
    names: tuple[str, ...] = ()
    matrices = []
    for block in _blocks(rows):
        labels, cells = labelled(replace(block, cells=labels_first(block.cells)))
        lines, names = block.lines[-len(cells) :], names or labels
        numbers = rows.numbers(lines, cells, blank=0)
        for row, column in np.argwhere(~np.isfinite(numbers))[:1]:
            raise ConfigError(f"line {lines[row]} of {shown}: {brief(cells[row][column])} is not a number")
        if len(labels) != len(names):
            raise ConfigError(f"the matrix in line {lines[0]} of {shown} lacks rows or labels")
        order = _match_labels([*labels], [*names], shown)[0]
        matrices.append(numbers[np.ix_(order, order)] if names else numbers)
    return Weights(np.concatenate(matrices), names)


def _blocks(rows: Rows) -> list[Rows]:
    """Split labelled matrices that stand below each other. Each has the first row above it, or one like it."""
    top, *body = rows.cells
    has_side = not top[0] or _are_names([row[0] for row in body[:1]])
    if not 1 < len(top) < len(body) or not (_are_names(top[1:]) or not top[0] and _are_row_numbers(top[1:])):
        return [rows]
    blocks: list[Rows] = []
    for line, row in rows.rows:
        is_full = not blocks or len(blocks[-1].cells) > len(top) - has_side
        if is_full and {*row[has_side:]} == {*top[has_side:]}:
            blocks.append(replace(rows, lines=[line], cells=[row]))
        elif is_full and (any(row[1:]) or is_value(row[0])):
            blocks.append(replace(rows, lines=[line, line], cells=[blocks[-1].cells[0], row]))
        elif not is_full:  # which leaves out a title, such as "Step 2"
            blocks[-1].lines.append(line)
            blocks[-1].cells.append(row)
    return blocks


def labels_first(cells: list[list[str]]) -> list[list[str]]:
    """If one column repeats the names in the first row, move it to the front, and drop columns of remarks."""
    top, *body = cells
    if not 1 < len(body) < len(top) or any(len(row) != len(top) for row in body):
        return cells
    for j in (j for j, cell in enumerate(body[0]) if cell and cell in top and not is_value(cell)):
        labels = {same(row[j]) for row in body}
        named = [k for k, name in enumerate(top) if k != j and name]
        kept = [k for k in named if same(top[k]) in labels or any(is_value(row[k]) or row[k] == "x" for row in body)]
        if len(labels) == len(body) and labels <= {same(top[k]) for k in kept}:
            return [[row[k] for k in (j, *kept)] for row in cells]
    return cells


def labelled(rows: Rows) -> tuple[tuple[str, ...], list[list[str]]]:
    """Return the workers' labels, if there are any, and the entries with their columns in the order of their rows."""
    top, *body = rows.cells
    n, side = len(body), [row[0] for row in rows.cells]
    # Before the entries of a row stands its label or its number, if anything. R leaves out the corner.
    leading = len(rows.cells[-1]) - n
    fits = n > 1 and len(top) in (n, n + leading) and all(len(row) == n + leading for row in body)
    if fits and leading in (0, 1):
        columns = top[-n:]
        labels = side[1:] if leading else columns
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
            if labels[-1].casefold() in TOTALS:
                raise ConfigError(
                    f"{brief(labels[-1])} in {rows.place} may be a worker or a total: rename or remove it"
                )
            return tuple(labels), [[row[leading + j] for j in order] for row in body]
    if all(len(row) == n + 2 for row in rows.cells) and (_are_names(side) or _are_row_numbers(side)):
        return tuple(side), [row[1:] for row in rows.cells]
    both, odd = {*top[1:]} & {*side[1:]}, {*top[1:]} ^ {*side[1:]}
    if len(both) > 1 and odd and _are_names([*both]):
        raise ConfigError(f"the matrix in {rows.place} has {brief(min(odd))} only above or only beside it: remove it")
    return (), rows.cells


def _are_names(cells: list[str]) -> bool:
    return not any(cell.lower() in _NO_NAMES or all(map(is_value, cell.split("/"))) or cell[0] == "#" for cell in cells)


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
