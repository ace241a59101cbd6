"""The table of the CPU engines' speed, from ``bench/cpu_engines.csv``."""

import csv
from pathlib import Path

from aldsgd.support.commands import call
from experiments.report.captions import SPOKEN
from experiments.report.cells import Cell, Table


def speed_table(root: Path) -> Table:
    """Return one row per model and engine."""
    path = root / "bench" / "cpu_engines.csv"
    if not path.exists():
        return Table.of(f"Not measured; `{call('bench', '--engines', results=root)}` measures it.", [])
    with path.open(encoding="utf-8-sig", newline="") as file:
        timings = list(csv.DictReader(file))
    lines = [
        {
            "model": SPOKEN.get(timing["model"], timing["model"]),
            "engine": timing["engine"],
            "ms per step": Cell(float(timing["milliseconds"]), "{:.1f}".format),
            "speedup over loop": Cell(float(timing["speedup"]), "{:.2f}".format),
        }
        for timing in timings
    ]
    machine = timings[0]
    caption = (
        "Median time of a whole AL-DSGD step of 8 workers with 16 images each. Measured on one core of an "
        f"{machine['cpu']} with {machine['instructions']}, with torch {machine['torch']}."
    )
    return Table.of(caption, lines)


TABLES = {"cpu_engines": speed_table}
