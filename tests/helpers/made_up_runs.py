"""Records with chosen numbers, for tests of what is computed from them."""

from pathlib import Path

import numpy as np

from aldsgd.records.store import RunStore


def write_curve(root: Path, record, evaluations, also=()) -> None:
    """Record a run from its rows of the whole network. One worker is the worst, and seven others give the mean."""
    with RunStore(root).writer(record, {}, ("accuracy",), also) as writer:
        for network in evaluations:
            worst, mean, epoch = network["worst_accuracy"], network["mean_accuracy"], network["epoch"]
            accuracies = [worst, *[(8 * mean - worst) / 7] * 7]
            place = {"epoch": epoch, "step": epoch, "train_loss": 1.0}
            workers = [{**place, "worker": worker, "test_accuracy": each} for worker, each in enumerate(accuracies)]
            others = {"best_accuracy": max(accuracies), "averaged_accuracy": mean, "logical_bytes": 10**6}
            writer.append([*workers, place | others | network])
        writer.finish()


def write_run(
    root: Path, config, accuracies, megabytes: float = 1.0, device: str | None = None, *, diverged: bool = False
) -> None:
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
        writer.finish({"diverged": config.epochs - 1} if diverged else None)
