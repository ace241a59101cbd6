"""The table `engine_accuracy`: whether the fused engine changes the final accuracy, by the pre-registered rule.

The engine is not part of a run's key, so a retrained run cannot share a results folder with the original one. The
retrained runs are kept in the subfolder ``retrained``, and are paired with the originals by their keys.
"""

from pathlib import Path
from typing import NamedTuple

from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.statistics import mean_interval, paired_interval
from aldsgd.tables.cells import Cell, Table
from experiments.report.paper import wording


class Pair(NamedTuple):
    """Two runs with the same configuration and seed, one for each engine."""

    plain: Run
    fused: Run


def find_pairs(root: Path) -> list[Pair]:
    """Return the runs that were trained with plain PyTorch and retrained with the fused engine."""
    retrained = RunStore(root / "retrained").runs()
    originals = RunStore(root).found([run.key for run in retrained])
    pairs = [Pair(plain=originals[run.key], fused=run) for run in retrained if run.key in originals]
    for pair in pairs:
        check_same_data(pair)
    return [pair for pair in pairs if [run.meta.get("extra", {}).get("engine") for run in pair] == ["loop", "fused"]]


def summarize_pairs(name: str, pairs: list[Pair]) -> wording.Line:
    """Return one line of the table: the worst worker's accuracy with each engine, and the paired difference."""
    plain = [pair.plain.final["worst_accuracy"] for pair in pairs]
    fused = [pair.fused.final["worst_accuracy"] for pair in pairs]
    return {
        "learning rate": name,
        "pairs": Cell(len(pairs)),
        "plain PyTorch": wording.estimate(mean_interval(plain), digits=2),
        "fused": wording.estimate(mean_interval(fused), digits=2),
        "difference": wording.difference(paired_interval(fused, plain)),
    }


def engine_accuracy_table(root: Path) -> Table:
    """Return one line for each learning rate, and one for all pairs together."""
    pairs = find_pairs(root)
    lines = []
    for learning_rate in sorted({pair.plain.config["lr"] for pair in pairs}):
        selected = [pair for pair in pairs if pair.plain.config["lr"] == learning_rate]
        lines.append(summarize_pairs(f"{learning_rate:g}", selected))
    if pairs:
        lines.append(summarize_pairs("all", pairs))
    caption = (
        "The worst worker's final test accuracy (%) with two engines, averaged over the runs. The two runs of a pair "
        "have the same settings and seed. The difference is fused minus plain PyTorch, in percentage points, with its "
        "95 % confidence interval."
    )
    return Table.of(caption, lines)
