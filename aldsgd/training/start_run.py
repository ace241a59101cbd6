"""The library's one call, and how the steps of a run are taken: together, in virtual time, or each process alone."""

import json
import sys
import tempfile
import threading
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import copy
from dataclasses import fields, replace
from typing import TYPE_CHECKING, Any

import torch.distributed as dist
from torch import nn

from aldsgd.data.datasets import Data
from aldsgd.data.tasks import Loss
from aldsgd.engines.threaded import torch_threads
from aldsgd.method.algorithm import Algorithm
from aldsgd.network.cluster import launched
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, checked_switches, whole
from aldsgd.training.engine_choice import describe_engine
from aldsgd.training.result import Result
from aldsgd.training.settings import Settings, several
from aldsgd.training.stepper import Stepper, Steps
from aldsgd.training.trainer import Trainer
from aldsgd.training.unused_settings import check_task, describe_unreached
from aldsgd.training.users_code import CodeWatch, checked_without_trace
from aldsgd.training.watching import Watcher, everyone
from aldsgd.workers import models
from aldsgd.workers.precision import on_device

if TYPE_CHECKING:
    from aldsgd.network.world import World


def trainer_for(
    algorithm: Algorithm,
    build: Callable[[], nn.Module],
    data: Data,
    settings: Settings,
    loss: Loss | None = None,
    network: LocalNetwork | None = None,
) -> Trainer:
    """The run of a method: in steps, or in virtual or real time where the settings or the method ask for it.

    Raises ConfigError where virtual time is to be spread over processes, and for settings that would be passed over.
    """
    defended = settings.defence != "none" or settings.lead_cap is not None
    if settings.clock is not None and not (settings.fault or defended):
        algorithm = algorithm.in_virtual_time()
    asynchronous = getattr(algorithm, "asynchronous", False)  # the Trainer rejects what is no method
    if (asynchronous or settings.real) and (settings.fault or defended):
        raise ConfigError("asynchronous methods support neither faulty messages nor defences; leave them out")
    if settings.real and settings.clock is not None:
        raise ConfigError("real and clock cannot be combined, since a clock is for virtual time; give only one of them")
    if getattr(algorithm, "centre_moves", False) and several(settings.lr):
        raise ConfigError("the server has one learning rate; give one, not one per worker")
    virtual = not settings.real and (asynchronous or settings.clock is not None)
    if virtual and network is not None and network.size > 1:
        raise ConfigError("virtual time runs in one process; start it without torchrun, or with --real")
    stepper: type[Steps] = Stepper
    if settings.real:
        from aldsgd.asynchronous.peers import PeerStepper

        stepper = PeerStepper
    elif virtual:
        from aldsgd.asynchronous.virtual_time import AsynchronousStepper, TimedStepper
        from aldsgd.network.clocks import Clock

        settings = settings if settings.clock else replace(settings, clock=Clock())
        stepper = AsynchronousStepper if asynchronous else TimedStepper
    return Trainer(algorithm, build, data, settings, loss, network, stepper)


#: Threads train one after another: torch's random numbers belong to the process, and a seed would fix nothing.
TURN = threading.RLock()


@contextmanager
def _joined(algorithm: Algorithm, device: str) -> Iterator[tuple["World", LocalNetwork]]:
    """Connect to the other processes of a launcher. A run in one process imports nothing of this."""
    from aldsgd.network.processes import ProcessNetwork
    from aldsgd.network.world import join

    with join(device) as world:
        yield world, ProcessNetwork(algorithm.n, world, algorithm.centres)


def _run_and_warn(trainer: Trainer, on_record: Watcher | None, progress: bool) -> Result:
    """Train a run. Rank 0 reports its engine, and warns of the settings that have no effect."""
    is_first, default = trainer.network.rank == 0, trainer.workers.engine
    for message in describe_unreached(trainer.settings, trainer.local, trainer.steps) if is_first else ():
        warnings.warn(message, stacklevel=3)
    trainer.choose_engine()
    if is_first and (progress or trainer.workers.engine != default):
        print(describe_engine(trainer.workers, trainer.network, trainer.threads.count), file=sys.stderr)
    result = trainer.run(everyone(on_record), progress and is_first)
    for message in trainer.describe_unapplied(result) if is_first else ():
        warnings.warn(message, stacklevel=3)
    return result


def train(
    algorithm: Algorithm,
    build: Callable[[], nn.Module] | str,
    data: Data,
    progress: bool = False,
    loss: Loss | None = None,
    on_record: Watcher | None = None,
    **settings: Any,
) -> Result:
    """Train the workers of a method on a data set, and return a ``Result``.

    Under a launcher such as torchrun, the workers are spread over the processes. Every process gets the same log rows,
    and the models of the workers that it hosts.

    Args:
        algorithm: The method, such as ``ALDSGD(DPSGD(ring(8)))``. It determines the number of workers.
        build: A function that returns a new model, or the name of a built-in model such as "mlp"
            (``aldsgd.workers.models``).
        data: The training and test sets, from ``load``, ``Data.from_arrays`` or ``Data.from_dataset``.
        progress: Whether to show the progress of training.
        loss: A function (outputs, targets) -> scalar. The default is the usual loss for the task of the data.
        on_record: Called on rank 0 with the log rows of each evaluated epoch. An example is
            ``aldsgd.training.watching.TensorBoard("runs/mine")``.
        **settings: Any fields of ``Settings``, such as ``epochs``, ``batch`` and ``lr``.

    Raises:
        ConfigError: A setting is unknown or invalid.
    """
    if unknown := set(settings) - {f.name for f in fields(Settings)}:
        known = ", ".join(f.name for f in fields(Settings))
        raise ConfigError(f"unknown setting {sorted(unknown)[0]!r}; there are: {known}")
    if not isinstance(data, Data):
        raise ConfigError(f"data is a {type(data).__name__}; make it by load, Data.from_arrays or Data.from_dataset")
    checked_switches({"progress": progress})
    check_task(data, loss)
    chosen = Settings(**settings)
    with TURN, torch_threads(1):
        algorithm = checked_without_trace(algorithm)
    if isinstance(build, str):
        result = train(algorithm, models.for_data(build, data), data, progress, loss, on_record, **settings)
        result.about["model"] = build  # from which ``load_model`` builds it again
        return result
    if (dist.get_world_size() if dist.is_available() and dist.is_initialized() else launched()[1]) == 1:
        with TURN, on_device(chosen.device), CodeWatch(algorithm):
            return _run_and_warn(trainer_for(algorithm, build, data, chosen, loss), on_record, progress)
    with _joined(algorithm, chosen.device) as (world, network), CodeWatch(algorithm):
        chosen = replace(chosen, device=world.device)
        trainer = world.together(lambda: trainer_for(algorithm, build, data, chosen, loss, network))
        result = _run_and_warn(trainer, on_record, progress)
        return replace(result, rows=json.loads(world.first(lambda: json.dumps(result.rows))))


def extend(result: Result, epochs: int, *, progress: bool = False, on_record: Watcher | None = None) -> Result:
    """Continue a finished run for more epochs, and return the longer run as a new ``Result``.

    It equals an uninterrupted run of that length with the same engine. The drops of the learning rate stay at their
    epochs, so ``lr_drops`` may name epochs that only the extension reaches. Under a launcher, every process calls this.

    Args:
        result: What ``train``, ``Trainer.run`` or ``extend`` returned. It does not change.
        epochs: The number of further epochs.
        progress: Whether to show the progress of training.
        on_record: As in ``train``. It first receives the rows of the earlier epochs.

    Raises:
        ConfigError: The result was unpickled, or its schedule depends on the number of epochs.
    """
    from aldsgd.training.resuming.checkpoint import Checkpoints

    finished, state = result.trainer, result.state
    if finished is None or state is None:
        raise ConfigError(
            "this result has no final state, since pickling leaves that out; extend it in the program that trained it, "
            "or train with experiments.run --keep-state"
        )
    if whole(epochs, "epochs") < 1:
        raise ConfigError(f"epochs = {epochs} must be 1 or more")
    if finished.settings.schedule == "cosine":
        raise ConfigError("a run with the cosine schedule cannot be extended: that depends on the number of epochs")
    settings = replace(finished.settings, epochs=finished.settings.epochs + epochs)

    def resume(trainer: Trainer) -> Result:
        trainer.history = copy(finished.history)
        with tempfile.TemporaryDirectory() as folder:
            state.save(Checkpoints(folder, trainer.identity()), trainer.network)
            shown = progress and trainer.network.rank == 0
            longer = trainer.run(
                everyone(on_record), shown, checkpoints=folder, checkpoint_every=settings.epochs, checkpoint_seconds=0
            )
        return replace(longer, about=dict(result.about))

    if finished.network.size == 1:
        with TURN, on_device(settings.device):
            return resume(finished.with_settings(settings))
    with _joined(finished.algorithm, settings.device) as (world, network):
        longer = resume(world.together(lambda: finished.with_settings(settings, network)))
        return replace(longer, rows=json.loads(world.first(lambda: json.dumps(longer.rows))))
