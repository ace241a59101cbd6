"""The tables of the speed on a CPU, from the CSV files in ``bench/``."""

import csv
from pathlib import Path

from aldsgd.support.commands import call
from experiments.report.captions import SPOKEN
from experiments.report.cells import Cell, Table


def read_rows(path: Path) -> list[dict[str, str]]:
    with path.open(encoding="utf-8-sig", newline="") as file:
        return list(csv.DictReader(file))


def speed_table(root: Path) -> Table:
    """Return one row per model and engine."""
    path = root / "bench" / "cpu_engines.csv"
    if not path.exists():
        return Table.of(f"Not measured; `{call('bench', '--engines', results=root)}` measures it.", [])
    timings = read_rows(path)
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


def cores_table(root: Path) -> Table:
    """Return one row for each way to use the cores."""
    path = root / "bench" / "all_cores.csv"
    if not path.exists():
        return Table.of(f"Not measured; `{call('bench', '--cores', results=root)}` measures it.", [])
    rows = read_rows(path)
    plain, single, default, uncoupled = (float(row["milliseconds"]) for row in rows)
    machine, processes = rows[0], int(rows[0]["processes"])
    ways = {
        f"plain PyTorch, {machine['cores']} threads": plain,
        "fused, 1 process": single,
        f"fused, {processes} processes (the default)": default,
        f"fused, {processes} processes that exchange nothing": uncoupled,
    }
    lines = [
        {
            "training": way,
            "ms per step": Cell(milliseconds, "{:.0f}".format),
            "speedup over plain PyTorch": Cell(plain / milliseconds, "{:.2f}".format),
            "speedup over 1 process": Cell(single / milliseconds, "{:.2f}".format),
        }
        for way, milliseconds in ways.items()
    ]
    caption = f"Median AL-DSGD step of the paper's network on {machine['cores']} cores of an {machine['cpu']}."
    return Table.of(caption, lines)


def epoch_table(root: Path) -> Table:
    """Return one row for each part of an epoch."""
    path = root / "bench" / "epoch.csv"
    if not path.exists():
        return Table.of(f"Not measured; `{call('bench', '--cores', '--data', 'DIR', results=root)}` measures it.", [])
    rows = read_rows(path)
    lines = [{"part": row["part"], "seconds": Cell(float(row["seconds"]), "{:.1f}".format)} for row in rows]
    caption = (
        f"One evaluated epoch of the paper's network on CIFAR-10, in {rows[0]['processes']} processes. The largest "
        f"process needed at most {float(rows[0]['peak_bytes']) / 1e9:.2f} GB."
    )
    return Table.of(caption, lines)


TABLES = {"cpu_engines": speed_table, "all_cores": cores_table, "epoch_profile": epoch_table}
