"""The table `engine_accuracy`: whether the fused engine changes the final accuracy, by the pre-registered rule.

The engine is not part of a run's key, so a retrained run cannot share a results folder with the original one. The
retrained runs are kept in the subfolder ``retrained``, and are paired with the originals by their keys.
"""

from pathlib import Path

import pandas as pd

from aldsgd.logs import final_values
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import GAIN, Column, Line, table_of_lines
from aldsgd.tables.run_log import make_log


def find_pairs(root: Path) -> pd.DataFrame:
    """Return a row for each run of plain PyTorch that was retrained with the fused engine, with ``worst_fused``."""
    retrained = RunStore(root / "retrained").runs()
    originals = RunStore(root).found([run.key for run in retrained]).values()
    check_same_data([*originals, *retrained])
    plain, fused = (
        final_values(make_log(({"method": run.key}, run) for run in runs)) for runs in (originals, retrained)
    )
    return plain.query("engine == 'loop'").merge(fused.query("engine == 'fused'"), on="key", suffixes=("", "_fused"))


def engine_accuracy_table(root: Path) -> Table:
    """Return one line for each learning rate, and one for all pairs together."""
    pairs, accuracy = find_pairs(root), Column(100, digits=2)
    groups = {f"{lr:g}": own for lr, own in pairs.groupby("lr")} | ({"all": pairs} if len(pairs) else {})
    lines: list[Line] = [
        {
            "learning rate": name,
            "pairs": Cell(len(own)),
            "plain PyTorch": accuracy.of(own["worst"]),
            "fused": accuracy.of(own["worst_fused"]),
            "difference": GAIN.of(own["worst_fused"] - own["worst"]),
        }
        for name, own in groups.items()
    ]
    caption = (
        "The worst worker's final test accuracy (%) with two engines, averaged over the runs. The two runs of a pair "
        "have the same settings and seed. The difference is fused minus plain PyTorch, in percentage points, with its "
        "95 % confidence interval."
    )
    return table_of_lines(caption, lines)
