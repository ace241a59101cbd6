"""Record runs with chosen accuracies, for the tests of tables and figures."""

import math
from pathlib import Path

import numpy as np

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from baselines.discovery import VARIANTS

ROOT = Path(paper_tables.__file__).resolve().parent
DATASET = "digits"
# label: (final accuracy, worst worker below it by, MB an epoch, consensus distance)
METHODS = {
    "no exchange": (0.86, 0.05, 0.0, 40.0),
    "D-PSGD (released schedule)": (0.90, 0.04, 2.3, 6.0),
    "D-PSGD": (0.94, 0.02, 6.4, 3e-2),
    "MATCHA": (0.93, 0.03, 3.2, 9e-2),
    "all-reduce": (0.95, 0.0, 6.5, 0.0),
    "AL-DSGD on D-PSGD": (0.945, 0.01, 6.4, 2e-2),
    "AL-DSGD on MATCHA": (0.94, 0.02, 3.2, 5e-2),
    "AL-DSGD, three graphs": (0.95, 0.01, 6.4, 2.5e-2),
}


def configuration(label, seed):
    return {"dataset": DATASET, "model": "mlp", "workers": 8, "graph": "paper:53.8", "epochs": 30,
            "graphs": 1, **VARIANTS[label].changes, "seed": seed}  # fmt: skip


def record(root, label, seed, epochs, metrics=("accuracy",), **changes):
    """Record one run from the values of its network rows; returns its entry in the experiment's list."""
    config = configuration(label, seed) | changes
    with RunStore(root).writer(config, {}, metrics) as writer:
        for place, row in enumerate(epochs, 1):
            epoch = row.get("epoch", place)
            workers = [
                {"epoch": epoch, "step": 9 * epoch, "worker": i, "test_loss": 0.5}
                | {f"test_{metric}": row.get(f"{which}_{metric}") for metric in metrics}
                for i, which in enumerate(("worst", "best"))
            ]
            writer.append([*workers, {"epoch": epoch, "step": 9 * epoch, "train_loss": 0.5, **row}])
        writer.finish()
    return label, seed, config


def network_row(worst, mean, averaged, consensus, megabytes, compute=1.0, communication=0.5):
    return {"worst_accuracy": worst, "mean_accuracy": mean, "best_accuracy": 0.99,
            "averaged_accuracy": averaged, "consensus_distance": consensus,
            "logical_bytes": round(1e6 * megabytes), "rounds": 1,
            "modelled_compute_s": compute, "modelled_communication_s": communication}  # fmt: skip


def learning_curves(root, seeds=5, epochs=30):
    """A whole made-up quickstart: saturating curves whose noise shrinks, all methods, several seeds."""
    entries = []
    for place, (label, (final, spread, megabytes, consensus)) in enumerate(METHODS.items()):
        for seed in range(seeds):
            random = np.random.default_rng([place, seed])
            rows = []
            for epoch in range(1, epochs + 1):
                mean = final - 0.75 * math.exp(-epoch / 4) + random.normal(0, 0.004 + 0.02 / epoch)
                worst = mean - spread * (1 + 2 / epoch) - abs(random.normal(0, 0.004))
                distance = consensus * math.exp(-epoch / 15) * random.lognormal(0, 0.2)
                rows.append(network_row(worst, mean, mean, distance, megabytes * epoch, 0.1 * epoch, 0.01 * epoch))
            entries.append(record(root, label, seed, rows))
    write_experiment(root, "quickstart", "cpu", entries)
