"""The table of the benchmark on a GPU, from ``bench/gpu.csv``."""

import csv
from pathlib import Path

from aldsgd.support.commands import call
from aldsgd.tables.cells import Cell, Table

#: The paths of the benchmark that the table shows, and their headings.
COLUMNS = {
    "plain": "plain PyTorch",
    "peer": "peer",
    "peer, compiled": "compiled peer",
    "stacked, captured": "stacked",
    "streams, captured": "streams",
    "triton, captured": "triton",
}
SETTING = {"what": "step", "workers": "8", "batch": "16", "precision": "float32"}


def gpu_speed_table(root: Path) -> Table:
    """Return the milliseconds of a step in the paper's setting, with a row for each model."""
    path = root / "bench" / "gpu.csv"
    rows = list(csv.DictReader(path.read_text(encoding="utf-8-sig").splitlines())) if path.exists() else []
    rows = [row for row in rows if SETTING.items() <= row.items() and row["ms"]]
    if not rows:
        return Table.of(f"Not measured; `{call('bench', '--gpu', results='FOLDER')}` measures it.", [])
    device, version = rows[-1]["device"], rows[-1]["torch"]
    times = {(row["model"], row["path"]): float(row["ms"]) for row in rows if row["device"] == device}
    lines = [
        {"model": model, **{title: Cell(times.get((model, way)), "{:.2f}".format) for way, title in COLUMNS.items()}}
        for model in dict.fromkeys(model for model, _ in times)
    ]
    caption = (
        f"Milliseconds per step of 8 workers with batch 16, in float32. GPU: {device}. Version of torch: {version}."
    )
    return Table.of(caption, lines)
