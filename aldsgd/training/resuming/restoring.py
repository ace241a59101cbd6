"""Find the checkpoint of a ``Trainer``, check that it fits, and load its contents."""

import warnings
from functools import partial
from itertools import product
from pathlib import Path
from typing import Any

from torch import Tensor

from aldsgd.engines import ENGINES
from aldsgd.method.defaults import set_run_seed
from aldsgd.support.errors import ConfigError, brief
from aldsgd.training.resuming.checkpoint import Checkpoints, Snapshot, layout
from aldsgd.training.resuming.former_defaults import accept_unused_settings, adopt_former_defaults, data_for_checkpoint
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.resuming.migrations import came_later, compared_then, completed, recount
from aldsgd.training.resuming.saving import describe_position
from aldsgd.training.unused_settings import check_new_run


def start_or_resume(trainer: Any, checkpoints: Checkpoints | None) -> list[dict]:
    """Restore the newest checkpoint, if there is one, note where the run begins, and return the log rows so far."""
    trainer.begun, rows = (0, []) if checkpoints is None else trainer.resume(checkpoints)
    if checkpoints is not None and trainer.workers.forgotten:
        warnings.warn(f"this run cannot be resumed: {_describe_forgotten(trainer)}", stacklevel=3)
    position = 0 if trainer.unfinished is None else min(trainer.unfinished.position, trainer.steps)
    trainer.begun_steps, trainer.resumed = trainer.begun * trainer.steps + position, ""
    if trainer.begun_steps:
        trainer.resumed = describe_position(trainer.settings.epochs, trainer.begun, trainer.unfinished)
    else:
        check_new_run(trainer)
    return rows


def resume(trainer: Any, checkpoints: Checkpoints) -> tuple[int, list[dict]]:
    """Do what ``Trainer.resume`` says."""
    if follow_checkpoint(trainer, checkpoints.folder):
        checkpoints.identity = ""
    snapshot = newest_snapshot(trainer, checkpoints) if trainer.network.rank == 0 else None
    progress = snapshot.state if snapshot else {}
    epoch = trainer.network.agree(progress.get("epoch", 0))
    mid_epoch = trainer.network.everyone(progress.get("mid_epoch"))[0]
    trainer.unfinished = None if mid_epoch is None else MidEpoch(**mid_epoch)
    if epoch == 0 and mid_epoch is None:
        return 0, []
    if trainer.workers.forgotten:
        raise ConfigError(f"cannot resume from {checkpoints.folder}: {_describe_forgotten(trainer)}, and start anew")
    if snapshot:
        restore_counters(trainer, progress)
        # Up to version 0.6, checkpoints name no engine. Those runs had the one that every run begins with.
        engine = progress.get("cpu_engine", trainer.workers.engine)
        trainer.checkpoint_engine = engine if isinstance(engine, str) and engine in ENGINES else None
    optimizers = restore_tensors(trainer, snapshot)
    step = epoch * trainer.steps + (0 if mid_epoch is None else mid_epoch["position"])
    trainer.stepper.restore_rules(progress | {"step": step}, optimizers)
    return epoch, progress.get("rows", [])


def _describe_forgotten(trainer: Any) -> str:
    return (
        f"checkpoints do not hold {', '.join(trainer.workers.forgotten)}, which the model or the loss changes by "
        "itself; register it as a buffer of the model"
    )


def follow_checkpoint(trainer: Any, folder: str | Path | None) -> bool:
    """Adopt the defaults and the sample order of a checkpoint, and return whether that changed the run."""
    set_run_seed(trainer.algorithm, trainer.settings.seed)
    if has_changed := adopt_former_defaults(trainer, folder):
        trainer.prepare_steps()
    if (data := data_for_checkpoint(trainer, trainer.given_data, folder)) is None:
        return has_changed
    if trainer.network.rank == 0:
        warnings.warn(
            f"the checkpoint in {folder} was trained on {data.name} in the order of the files, so this run resumes "
            "in that order",
            stacklevel=4,
        )
    trainer.load_samples(data)
    trainer.prepare_steps()
    return True


def newest_snapshot(trainer: Any, checkpoints: Checkpoints) -> Snapshot | None:
    """Return the newest complete checkpoint of this run, of any format."""
    accept_unused_settings(checkpoints.of(trainer.identity), trainer.settings)
    return checkpoints.newest(partial(check_snapshot, trainer), partial(compared_then, trainer=trainer))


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
