"""Write the state of a ``Trainer`` as a checkpoint."""

from dataclasses import asdict
from typing import Any

from aldsgd.tracking.source_digests import project_digest
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.mid_epoch import MidEpoch


def save_checkpoint(
    trainer: Any, checkpoints: Checkpoints, epoch: int, rows: list[dict], mid_epoch: MidEpoch | None
) -> None:
    """Do what ``Trainer.save`` says."""
    progress = progress_of(trainer, epoch, rows)
    if mid_epoch is not None:
        progress |= {"step": progress["step"] + mid_epoch.position, "mid_epoch": asdict(mid_epoch)}
    tensors = map(trainer.stepper.tensors, range(trainer.stepper.files))
    checkpoints.of(trainer.identity).gather_and_save(trainer.network, progress, tensors)


def progress_of(trainer: Any, epoch: int, rows: list[dict]) -> dict:
    """Return what a checkpoint after ``epoch`` epochs keeps besides tensors. JSON can hold it."""
    return {
        "epoch": epoch,
        "step": epoch * trainer.steps,
        "rows": rows,
        "meters": trainer.stepper.meter.state(),
        "seconds": [trainer.seconds_compute, trainer.network.seconds, trainer.seconds_evaluation],
        "wire_bytes": trainer.network.total_wire_bytes(),
        "diverged": trainer.diverged,
        "former_defaults": trainer.former_defaults,
        "has_unsaved_state": trainer.has_unsaved_state,
        "unsound": trainer.unsound,
        "cpu_engine": trainer.workers.engine if trainer.workers.device.type == "cpu" else None,
        "cpu_layout": [trainer.network.size, trainer.threads] if trainer.workers.device.type == "cpu" else None,
        "sources": sorted({*trainer.earlier_sources, project_digest()}),
        **trainer.stepper.progress(),
    }


def describe_position(epochs: int, epoch: int, mid_epoch: MidEpoch | None = None) -> str:
    """Return in words how far a run of ``epochs`` is that has completed ``epoch`` and maybe a part of the next."""
    if mid_epoch is None:
        return f"after epoch {epoch} of {epochs}"
    part = f"after step {mid_epoch.position}" if mid_epoch.train_loss is None else "before the evaluation"
    return f"{part} of epoch {epoch + 1} of {epochs}"
