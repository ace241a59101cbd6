"""Read the rows of runs, to compare a resumed run with an uninterrupted one."""

import csv
from pathlib import Path

from aldsgd.records.writer import CLOCK_COLUMNS

ROOT = Path(__file__).resolve().parents[2]


def rows_of(results):
    """The rows of the one run in a results folder, without clocks, as text."""
    (path,) = (results / "runs").glob("*.csv")
    with open(path, newline="") as file:
        return without_clocks(csv.DictReader(file))


def without_clocks(rows):
    return [{name: value for name, value in row.items() if name not in CLOCK_COLUMNS} for row in rows]
