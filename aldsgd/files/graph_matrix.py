"""The labels and the entries of a matrix in a file, which may be used as a graph or as mixing weights."""

import re
import warnings
from typing import Any, NamedTuple

import numpy as np

from aldsgd.files.cells import GAPS, number
from aldsgd.files.graph_reading import ERROR_CELL, LINK, NONE, is_name
from aldsgd.files.graph_table import Table
from aldsgd.support.errors import ConfigError, brief

#: What entries mean, beside numbers; and letters, where names above and beside a matrix tell that it is one.
MARKS = dict.fromkeys(NONE | GAPS | {"inf", "infinity", "∞"}, 0.0) | dict.fromkeys(LINK | {"✓", "✔"}, 1.0)
LETTERS = {"x": 1.0, "y": 1.0, "t": 1.0, "n": 0.0, "f": 0.0}
WORD = re.compile(r"[^\s,;]+")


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


def weights_of_printed(value: list | dict, shown: str) -> Weights:
    """Read nested lists, a dictionary of rows or matrices, or the JSON of a pandas table."""
    if isinstance(value, list):
        if value and all(isinstance(row, dict) and row.keys() == value[0].keys() for row in value):
            return Weights([[row[key] for key in value[0]] for row in value], tuple(map(str, value[0])))
        return Weights(value)
    if value.keys() >= {"columns", "data"}:
        return Weights(value["data"], tuple(map(str, value["columns"])))
    if value and all(isinstance(column, dict) and column.keys() <= value.keys() for column in value.values()):
        matrix = np.array([[value[j].get(i, 0) for j in value] for i in value])
        if (matrix != matrix.T).any():
            warnings.warn(f"the outer keys of {shown} are read as columns, as pandas writes them", stacklevel=2)
        return Weights(matrix, tuple(map(str, value)))
    value = {key: item for key, item in value.items() if isinstance(item, list | tuple)}  # without "n" or "name"
    keys = sorted(value, key=int) if all(str(key).isdecimal() for key in value) else list(value)
    return Weights(value[keys[0]] if len(keys) == 1 else [value[key] for key in keys])


def as_plain_rows(text: str) -> str:
    """Reduce rows of numbers in brackets, as MATLAB, Julia or a loop in Python writes them, to plain rows."""
    if "[" in text:
        text = re.sub(r"^[ \t]*\w+[ \t]*=", "", text)
        if "\n" not in text.strip():
            text = text.replace(";", "\n")
        text = re.sub(r"[\[\]]", " ", text)
    lines = [line if ERROR_CELL.search(line) else line.partition("#")[0].strip(" ") for line in text.split("\n")]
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


def _is_loosely_separated(rows: list[str]) -> bool:
    """Return whether the rows hold only numbers, so that any run of separators stands between two entries."""
    text = "\n".join(rows)
    has_decimal_commas = re.search(r"\d,\d", text) and re.search(r"\d[; \t]+\d", text) and "." not in text
    if has_decimal_commas or any(parse_entry(word) is None for word in set(WORD.findall(text))):
        return False
    # Unless the numbers form a square by themselves, repeated separators may enclose empty cells.
    return not re.search(r"[,;\t]", text) or all(len(WORD.findall(row)) == len(rows) for row in rows)
