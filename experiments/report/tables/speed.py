"""The table of the benchmark, from ``bench/speed.csv``."""

import csv
from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.tables.cells import Cell, Table


def speed_table(root: Path) -> Table:
    """Return one row per interface and case."""
    path = root / "bench" / "speed.csv"
    if not path.exists():
        return Table.of(f"Not measured; `{call('bench', results='FOLDER')}` measures it.", [])
    with path.open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    lines = [
        {
            "interface": row["interface"],
            "case": row["case"],
            "seconds": Cell(float(row["seconds"]), "{:.3g}".format),
            "baseline": row["baseline"],
            "speedup": Cell(float(row["speedup"]) if row["speedup"] else None, "{:.2f}".format),
        }
        for row in rows
    ]
    machine = rows[0]
    caption = (
        "The speedup is the baseline's time divided by ours. Unless a case says otherwise, train and Trainer use one "
        f"core, and train times an evaluated epoch. Processor: {machine['cpu']}, {machine['cores']} cores. "
        f"Version of torch: {machine['torch']}."
    )
    return Table.of(caption, lines)
