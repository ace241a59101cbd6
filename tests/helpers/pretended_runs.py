"""Runs that were never trained: records with made-up accuracies, where a test is about what is made of them."""

from pathlib import Path

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.records.writer import lines_of
from experiments.running.versions.run_inputs import inputs_of


def run_of(rows: list[dict], config: dict | None = None, **extra) -> Run:
    """Return a run with these rows, which is stored nowhere."""
    names = list(dict.fromkeys(["epoch", "worker", "test_accuracy", *(name for row in rows for name in row)]))
    text = "\n".join([",".join(names), *lines_of(rows, names), ""])
    return Run(config or {}, {"extra": extra}, Path("run.csv"), "run", text)


def record(root: Path, config: dict, level: float, draws: np.random.Generator, **extra) -> None:
    """A run as if it had been trained, to about this accuracy."""
    with RunStore(root).writer(config, {}) as writer:
        for epoch in (1, 2):
            mean, averaged = level + draws.normal(0, 0.004, 2) - 0.1 * (2 - epoch)
            writer.append([{
                "epoch": epoch, "step": epoch, "worst_accuracy": 0.1, "mean_accuracy": mean, "best_accuracy": 0.99,
                "averaged_accuracy": averaged, "consensus_distance": 1.0, "logical_bytes": epoch * 10**6,
                "rounds": 1, "modelled_compute_s": epoch, "modelled_communication_s": 1.0, "train_loss": 1.0,
            }])  # fmt: skip
        writer.finish(extra)


def as_if_trained(draws: np.random.Generator):
    """Stands for ``train_missing``; some methods are better by a point or two."""

    def train_missing(session, name, entries, how, **_):
        root = Path(how.results)
        known = RunStore(root).found([config.key for *_, config in entries])
        for place, (_, seed, config) in enumerate(entries):
            if config.key not in known:
                inputs = inputs_of(config, how, root / "checkpoints")
                extra = {"inputs": inputs} if inputs else {}
                record(root, config.record(), 0.7 + 0.01 * (place % 3) * (seed < 100), draws, **extra)

    return train_missing
