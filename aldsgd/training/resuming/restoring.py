"""Check that a checkpoint fits a ``Trainer``, and load its contents into it."""

import warnings
from itertools import product
from typing import Any

from torch import Tensor

from aldsgd.support.errors import ConfigError, brief
from aldsgd.training.resuming.checkpoint import Snapshot, layout
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.resuming.migrations import came_later, completed, recount


def check_snapshot(trainer: Any, snapshot: Snapshot) -> None:
    """Raise ValueError, KeyError or TypeError unless the snapshot can be a state of the trainer's run.

    Raises ConfigError if it is one, but lacks values that the method needs to continue.
    """
    state, every, epochs = snapshot.state, trainer.settings.eval_every, trainer.settings.epochs
    if state.get("has_unsaved_state"):
        raise ConfigError(
            f"cannot resume from {snapshot.path}: the method keeps values outside its declared state, which "
            "checkpoints do not hold; declare them, and remove the checkpoint to start anew"
        )
    if mid_epoch := state.get("mid_epoch"):
        MidEpoch(**mid_epoch).check(trainer.algorithm.n)
        if trainer.settings.clock is None and mid_epoch["position"] + (mid_epoch["train_loss"] is None) > trainer.steps:
            raise ValueError(f"step {brief(mid_epoch['position'])} is not within an epoch of {trainer.steps} steps")
    if type(epoch := state["epoch"]) is not int or not (0 if mid_epoch else 1) <= epoch < epochs:
        raise ValueError(f"epoch {brief(epoch)} is not between two of {epochs} epochs")
    tested = product(range(every, epoch + 1, every), [*range(trainer.algorithm.n + trainer.algorithm.centres), None])
    if [(row["epoch"], row["worker"]) for row in state["rows"]] != [*tested]:
        raise ValueError(f"its rows are not those of {epoch} epochs")
    if not all(value is None or type(value) in (int, float) for row in state["rows"] for value in row.values()):
        raise ValueError("its rows hold values that are not numbers")
    numbers = [*(state["meters"][name] for name in trainer.stepper.meter.state()), *state["seconds"]]
    if not all(type(x) in (int, float) and 0 <= x < float("inf") for x in (*numbers, state["wire_bytes"])):
        raise ValueError("its counters of time and traffic are invalid")
    if len(state["seconds"]) != 3 or not isinstance(state["diverged"], int | None):
        raise ValueError("its clocks or its note of divergence are missing")
    for name, clock in trainer.stepper.progress().items():
        if not set(state[name]) >= set(clock):
            raise ValueError("its virtual clock is missing")
    wanted = trainer.stepper.layouts(state)
    if snapshot.tensors == wanted:
        return
    if {i: layout(completed(snapshot, i, trainer)) for i in snapshot.tensors} != wanted:
        raise ValueError("its tensors are not those of this run's workers")
    if came_later(0, trainer).keys() - snapshot.tensors[0].keys():
        warnings.warn(
            f"the checkpoint {snapshot.path} lacks the parameters that the model updates by itself, such as those "
            "of a teacher, so they are reset",
            stacklevel=2,
        )


def restore_counters(trainer: Any, progress: dict) -> None:
    """Restore the clocks, the traffic counters and the notes of divergence. Only rank 0 calls this."""
    recount(progress, trainer.stepper)
    trainer.stepper.meter.restore(progress["meters"])
    trainer.seconds_compute, trainer.network.seconds, trainer.seconds_evaluation = progress["seconds"]
    trainer.spent = sum(progress["seconds"])
    trainer.network.wire_bytes, trainer.stepper.diverged = progress["wire_bytes"], progress["diverged"]
    trainer.unsound = {int(worker): first for worker, first in progress.get("unsound", {}).items()}
    trainer.earlier_sources = [str(digest) for digest in progress.get("sources", ["unknown"])]
    trainer.stepper.restore(progress)


def restore_tensors(trainer: Any, snapshot: Snapshot | None) -> list[dict[str, Tensor]]:
    """Send each worker its tensors from the snapshot of rank 0. Return the optimizer states of this process."""
    optimizers = []
    for i in range(trainer.stepper.files):
        tensors = trainer.stepper.tensors(i)
        saved = completed(snapshot, i, trainer) if snapshot else tensors
        kept = dict(zip(tensors, trainer.network.hand_out(i, [saved[name] for name in tensors]), strict=True))
        if i in trainer.stepper.hosted:
            own = {name: kept.pop(name).clone() for name in tensors if name.startswith("optimizer.")}
            optimizers.append({name.removeprefix("optimizer."): value for name, value in own.items()})
            for name, value in kept.items():
                tensors[name].copy_(value)
    return optimizers
