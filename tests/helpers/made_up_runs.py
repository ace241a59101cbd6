"""Records with chosen numbers, for tests of what is computed from them."""

from pathlib import Path

import numpy as np

from aldsgd.records.store import RunStore


def write_run(root: Path, config, accuracies, megabytes: float = 1.0, device: str | None = None) -> None:
    """Record a run whose workers rise linearly to these final accuracies, and whose loss is one minus the accuracy."""
    with RunStore(root).writer(config.record(), {"hardware": {"device": device}}) as writer:
        for epoch in sorted({max(1, config.epochs * quarter // 4) for quarter in (1, 2, 3, 4)}):
            progress = epoch / config.epochs
            now = [progress * accuracy for accuracy in accuracies]
            workers = [
                {"epoch": epoch, "step": epoch, "worker": worker, "test_accuracy": accuracy, "train_loss": 1 - accuracy}
                for worker, accuracy in enumerate(now)
            ]
            network = {
                "worst_accuracy": min(now),
                "mean_accuracy": float(np.mean(now)),
                "best_accuracy": max(now),
                "averaged_accuracy": max(now),
                "logical_bytes": round(progress * megabytes * 1e6),
            }
            writer.append([*workers, {"epoch": epoch, "step": epoch, **network}])
        writer.finish()
