"""The labels and the entries of a matrix in a file, which may be used as a graph or as mixing weights."""

import re
import warnings
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.cells import GAPS, number
from aldsgd.files.graph_reading import ERROR_CELL, LINK, NONE, is_name
from aldsgd.files.graph_table import Table
from aldsgd.files.named_arrays import choose_matrices
from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.graph_limits import worker_count

#: What entries mean, beside numbers; and letters, where names above and beside a matrix tell that it is one.
MARKS = dict.fromkeys(NONE | GAPS | {"inf", "infinity", "∞"}, 0.0) | dict.fromkeys(LINK | {"✓", "✔"}, 1.0)
LETTERS = {"x": 1.0, "y": 1.0, "t": 1.0, "n": 0.0, "f": 0.0}
WORD = re.compile(r"[^\s,;]+")
#: A label such as "gpu#1", "Pump #1" or "gpu[0]", whose signs are neither a comment nor the brackets of a row.
_SIGNED_LABEL = r"(?<![\w.:/-])[^\W\d][\w.:/-]*+(?:#\w+| #\d+|\[\w+\])+"


class Weights(NamedTuple):
    """The numbers of one matrix or of several, and the workers' labels if the file has any."""

    values: Any
    names: tuple[str, ...] = ()


def parse_entry(cell: str) -> float | None:
    """Return the number or the fraction in a cell, or None."""
    cell = cell.replace("−", "-")
    numerator, slash, denominator = cell.partition("/")
    try:
        if slash:
            return float(numerator) / float(denominator)
    except (ValueError, ZeroDivisionError):
        pass
    value = number(cell, ".") or number(cell, ",")
    if value is None:
        return None
    return value[0] / 100 if value[1] == "%" else value[0]


def split_labels(table: Table) -> tuple[list[str], list[list[str]], bool]:
    """Return the workers' names, the entries, and whether both the rows and the columns are labelled."""
    cells, shown = table.cells, table.shown
    names, side = [*filter(None, cells[0])], [row[0] for row in cells[1:]]
    top = cells[0][len(cells[0]) == len(cells[-1]) :]  # some leave the corner out
    if {*top} != {*side}:
        top = [re.sub(r"^[VX](?=\d)", "", name) for name in top]  # as R calls columns of numbers
    place, corner = {name: 1 + i for i, name in enumerate(top)}, cells[0][0]
    named = len(side) == len(top) == len(place) > 1 and place.keys() == {*side}
    named &= all(len(row) == len(side) + 1 for row in cells[1:])
    named &= not corner or is_name(corner) and corner.lower() not in MARKS  # which is, as a unit is, no entry
    if named and not corner and not any(map(is_name, side)) and not any(row[i] for i, row in enumerate(cells)):
        raise ConfigError(
            f"the first row of {shown} may list the workers or their edges: write 0 where there is no edge"
        )
    if named:
        names, cells = side, [[row[place[name]] for name in side] for row in cells[1:]]
    elif not corner and len([*filter(is_name, place.keys() & {*side})]) > 1 and (odd := place.keys() ^ {*side}):
        raise ConfigError(f"the matrix in {shown} has {brief(min(odd))} only above or only beside it: remove it")
    elif len(cells) == len(names) + 1 == len({*names}) + 1 == len(cells[0]) + 1:
        cells = cells[1:]
    else:
        names = [*map(str, range(len(cells)))]
    return names, cells, named


def weights_of_table(table: Table) -> Weights:
    """Read rows of numbers, in which an empty cell is 0. Raises ConfigError with the line of any other cell."""
    if not table.rows:
        raise ConfigError(f"{table.shown} contains no numbers")
    names, cells, _ = split_labels(table)
    if len(cells) == len(table.rows):
        names = [row[0] for row in cells]
        has_index = len(cells[0]) == len(cells) + 1 and _are_labels(names)
        names, cells = (names, [row[1:] for row in cells]) if has_index else ([], cells)
    elif not _are_labels(names):  # a matrix with a row too many
        names, cells = [], table.cells
    with suppress(ValueError):  # plain numbers, many times faster
        if np.isfinite(numbers := np.array(cells, dtype=float)).all() and "_" not in "".join(map("".join, cells)):
            return Weights(numbers, tuple(names))
    values = {cell: parse_entry(cell or "0") for cell in set().union(*cells)}
    for (line, _), row in zip(table.rows[-len(cells) :], cells, strict=True):
        place = f"line {line} of {table.shown}"
        for cell in row:
            if values[cell] is None:
                raise ConfigError(f"{place}: {brief(cell)} is not a number")
        if len(row) != len(cells[0]):
            raise ConfigError(f"{place} has {len(row)} entries, but the first row has {len(cells[0])}")
    return Weights(np.array([[values[cell] for cell in row] for row in cells]), tuple(names))


def _are_labels(cells: list[str]) -> bool:
    distinct = len(set(cells)) == len(cells)
    return distinct and all(cell.isdecimal() or parse_entry(cell) is None for cell in cells)


def weights_of_printed(
    value: list | dict, shown: str, key: str | None = None, on_note: Callable[[str], object] = warnings.warn
) -> Weights:
    """Read nested lists, a dictionary of rows or matrices, or the JSON of a pandas table.

    ``key`` chooses an entry of the dictionary. If another was chosen without it, ``on_note`` gets a sentence on that.
    """
    if isinstance(value, list):
        if value and all(isinstance(row, dict) and row.keys() == value[0].keys() for row in value):
            return Weights([[row[name] for name in value[0]] for row in value], tuple(map(str, value[0])))
        return Weights(value)
    if key is None and value.keys() >= {"columns", "data"}:
        return _weights_of_split_table(value)
    is_table = all(isinstance(column, dict) and column.keys() <= value.keys() for column in value.values())
    if key is None and value and is_table:
        worker_count(len(value))  # a short dictionary of edges can stand for a huge matrix
        matrix = np.array([[value[j].get(i, 0) for j in value] for i in value])
        if (matrix != matrix.T).any():
            warnings.warn(f"the outer keys of {shown} are read as columns, as pandas writes them", stacklevel=2)
        return Weights(matrix, tuple(map(str, value)))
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


def as_plain_rows(text: str) -> str:
    """Reduce rows of numbers in brackets, as MATLAB, Julia or a loop in Python writes them, to plain rows."""
    if "[" in text:
        text = re.sub(r"^[ \t]*\w+[ \t]*=", "", text)
        if "\n" not in text.strip():
            text = text.replace(";", "\n")
        text = re.sub(rf"({_SIGNED_LABEL})|[\[\]]", lambda found: found[1] or " ", text)
    lines = [_without_comment(line) for line in text.split("\n")]
    rows = [line for line in lines if line.strip()]
    if _is_loosely_separated(rows):
        table = "\n".join(",".join(WORD.findall(line)) for line in lines)
        # A printed pandas table has a header without a cell above the labels of the rows.
        lacks_corner = len(rows) > 2 and WORD.findall(rows[0]) == [row.split()[0] for row in rows[1:]]
        return re.sub(r"(?=.)", ",", table, count=1) if lacks_corner else table
    # A separator that ends every row, or all but the last, is not followed by an empty cell.
    if all(re.search(r"[\d.] *[,;\t]$", row[-40:]) for row in rows[:-1]):
        lines = [line.rstrip(",;\t ") for line in lines]
    return "\n".join(lines)


def _without_comment(line: str) -> str:
    if ERROR_CELL.search(line):
        return line
    return (re.sub(rf"({_SIGNED_LABEL})|#.*", r"\1", line) if "#" in line else line).strip(" ")


def _is_loosely_separated(rows: list[str]) -> bool:
    """Return whether the rows hold only numbers, so that any run of separators stands between two entries."""
    text = "\n".join(rows)
    has_decimal_commas = re.search(r"\d,\d", text) and re.search(r"\d[; \t]+\d", text) and "." not in text
    if has_decimal_commas or any(parse_entry(word) is None for word in set(WORD.findall(text))):
        return False
    # Unless the numbers form a square by themselves, repeated separators may enclose empty cells.
    return not re.search(r"[,;\t]", text) or all(len(WORD.findall(row)) == len(rows) for row in rows)
