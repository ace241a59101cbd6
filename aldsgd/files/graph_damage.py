"""Reject cells that stand in the place of a worker or an edge but are none: spreadsheet errors and missing values."""

import re
from collections.abc import Sequence

from aldsgd.files.graph_reading import ERROR_CELL, FLAGS, LINK, MISSING, NONE, Reading, ends_of
from aldsgd.files.graph_table import Table
from aldsgd.support.errors import ConfigError, brief


def check_cells(table: Table) -> None:
    """Raise ConfigError for a spreadsheet error such as #REF!, unless its column cannot affect the graph."""
    if table.rows and len(table.cells[0]) > 1 and MISSING.issuperset(table.cells[0]):
        if len(table.cells[0]) < len(table.rows):  # it would pass for a heading; in a matrix it means no edges
            raise ConfigError(
                f"line {table.rows[0][0]} of {table.shown} holds only missing values: correct or remove it"
            )
    harmless: set[int] = set()
    for line, words in table.rows:
        for column, word in enumerate(words):
            if ("#" in word or "Err:" in word) and column not in harmless and (error := ERROR_CELL.search(word)):
                if not _only_describes_edges(table, column):
                    raise ConfigError(
                        f"line {line} of {table.shown} holds the spreadsheet error {brief(error[0])}, so part of the "
                        "graph is unknown: correct the cell, or remove the row"
                    )
                harmless.add(column)


def _only_describes_edges(table: Table, column: int) -> bool:
    """Return whether a column of an edge list holds weights or remarks, and neither workers nor yes and no."""
    ends, named = ends_of(table.cells[0])
    cells = [words[column] for words in table.cells[named:] if column < len(words)]
    values = {cell.lower() for cell in cells if not ERROR_CELL.search(cell)}
    if column in ends or values and values <= FLAGS | LINK | NONE:
        return False
    if named:
        return not table.names_neighbours and not any(words[0] == table.cells[0][column] for words in table.cells[1:])
    has_fractions = any(re.fullmatch(r"\d*[.,]\d*[1-9]\d*+", value[:40]) for value in values)
    return has_fractions and len(table.cells[0]) < len(table.rows) - 1  # a square table may be a matrix


def check_names(reading: Reading, lines: Sequence[str], shown: str, *, declared: bool) -> None:
    """Raise ConfigError if a missing value such as NaN has become a worker.

    ``declared`` says that the file lists its workers apart from the edges; "NA" is then a name, as for North America.
    """
    for name in reading.names:
        if name in MISSING and not (declared and name == "NA") or ERROR_CELL.fullmatch(name):
            word = re.compile(rf"(?<!\w){re.escape(name)}(?!\w)")
            number = next((number for number, line in enumerate(lines, start=1) if word.search(line)), 1)
            raise ConfigError(
                f"{brief(name)} in line {number} of {shown} may be a missing value or the name of a worker: correct "
                "or remove the row, or give the worker another name"
            )
