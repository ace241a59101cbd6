"""Prepare, train and store one run. ``train_run`` does all three, and calls the loop in ``Trainer.run``."""

import contextlib
import time
import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path

import torch

from aldsgd.data.datasets import Data
from aldsgd.data.shards import steps_per_epoch
from aldsgd.engines.choice import Choice
from aldsgd.graphs import parse, worker_count
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.checks import checked
from aldsgd.network import faulty_network
from aldsgd.network.clocks import ComputeTimes
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.records.provenance import environment
from aldsgd.records.runs import Run
from aldsgd.records.sharing import writable_folder
from aldsgd.records.store import RunStore
from aldsgd.records.writer import AlreadyComplete, RunWriter
from aldsgd.support import attempt
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.tracking.source_digests import project_digest
from aldsgd.tracking.users_modules import imported, of_the_user
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.checkpointer import before_each_checkpoint
from aldsgd.training.samples import Samples
from aldsgd.training.start_run import trainer_for
from aldsgd.training.trainer import Trainer
from aldsgd.training.worker_log import MAX_RECORDED_EDGES, describe_graph
from aldsgd.workers.flat_models import checked_model
from aldsgd.workers.model_builders import gets_data_by_position
from aldsgd.workers.virtual_workers import drawing
from baselines import discovery as registry
from experiments.running.configuration import RunConfig
from experiments.running.estimate import is_predictable, tabulated_workload
from experiments.running.extending import KEEP_AFTER_SECONDS, keep_state
from experiments.running.forecast import Pace
from experiments.running.model_export import save_models
from experiments.running.options import Execution
from experiments.running.progress import Progress
from experiments.running.samples import samples_of
from experiments.running.versions.matching import kinds_of, version_of
from experiments.running.versions.run_inputs import check_inputs, inputs_of, note_inputs


def build_parts(config: RunConfig, execution: Execution) -> tuple[Callable, Data, Algorithm]:
    """Return the model builder, the data and the method of a run. Raises ConfigError if one cannot be made."""
    data = samples_of(config, execution)
    samples = len(data.train_inputs)
    for name, value in (("workers", worker_count(config.workers)), ("samples in a batch", config.batch)):
        if value > samples:
            raise ConfigError(f"{value} {name} but only {samples} training samples; use fewer")
    data = config.with_label_noise(data)
    # A custom method may draw random numbers, and must get the same ones when the run resumes.
    with of_the_user(f"--method {config.method} cannot be made"), drawing("own method", config.seed):
        algorithm = config.algorithm(steps_per_epoch(samples, config.workers, config.batch))
    return config.build(data), data, algorithm


@module_state.preserved()
def check(config: RunConfig, execution: Execution) -> None:
    """Raise the errors that ``prepare`` would raise, without allocating models. A custom builder is called once."""
    settings = config.settings(engine=execution.engine)
    samples_of(config, execution)
    with warnings.catch_warnings(action="ignore"):  # the method warns when it is built again for training
        build, data, algorithm = build_parts(config, execution)
    is_custom = ":" in config.model
    failure = f"--model {config.model} fails on {config.dataset}"
    if is_custom and gets_data_by_position(imported(config.model)):
        failure += " when its first parameter gets the dataset; put a * before that parameter to keep its default"
    with (
        warnings.catch_warnings(action="ignore"),  # loading weights into a model on the meta device warns
        torch.random.fork_rng(devices=[]),
        torch.device("cpu" if is_custom else "meta"),
        of_the_user(failure),
    ):
        checked_model(build())
    checked(algorithm)
    faulty_network.checked(algorithm, settings)
    Samples(algorithm, data, settings)
    if (clock := config.settings().clock) is not None:
        ComputeTimes(clock, config.workers, config.seed, 1, config.compute_seconds)


def prepare(config: RunConfig, execution: Execution, world: World | None = None) -> Trainer:
    """Return the trainer of a run. Raises ConfigError if one of the run's files changed after its key was computed.

    Data that is already in memory is used as it was read.
    """
    held, now = (
        {name: found for name, found in each.contents().items() if name.endswith("_content") and name != "data_content"}
        for each in (config, config.but())
    )
    if changed := [name.partition("_")[0] for name in held if held[name] != now.get(name)]:
        raise ConfigError(f"the file of its {changed[0]} was changed after the command began; start it again")
    check_inputs(config, execution)
    build, data, algorithm = build_parts(config, execution)
    network = None if world is None or world.size == 1 else ProcessNetwork(config.workers, world, algorithm.centres)
    device = execution.device if network is None else network.world.device
    settings = config.settings(device, "auto" if execution.engine_reason else execution.engine)
    trainer = trainer_for(algorithm, build, data, settings, network=network)
    if execution.threads:
        trainer.threads.limit, trainer.threads.is_fixed = execution.threads, not execution.divides_threads
    if execution.engine_reason and execution.engine != "auto":
        trainer.preferred_engine = Choice(execution.engine, execution.engine_reason)
    if is_predictable(config) and (timed := tabulated_workload(config)).fusable:
        trainer.least_seconds = timed.plain_seconds(config.epochs)
    return trainer


def train_run(
    store: RunStore,
    config: RunConfig,
    execution: Execution,
    world: World | None = None,
    started: float | None = None,
    bars: bool = False,
    apart: float = 0.0,
    *,
    on_pace: Callable[[Pace], None] = lambda pace: None,
    say: Callable[[str], None] | None = None,
) -> Run | None:
    """Train a run, store it, and return it. Ranks above 0 return None.

    A complete run is returned without training, and an interrupted run resumes from its newest checkpoint.

    Args:
        started: The time from which ``execution.time_limit`` counts.
        bars, apart, on_pace, say: How progress is reported; see ``progress.py``.
    """
    world, record = world or World(execution.device), config.record()
    if world.size == 1 and (complete := store.load(record)):
        return complete
    device = torch.cuda.get_device_name(world.device) if world.device.startswith("cuda") else None
    provenance = environment(device)
    deadline = None if execution.time_limit is None or started is None else started + execution.time_limit
    checkpoints = checkpoints_of(store, config)
    with contextlib.ExitStack() as stack:
        world.together(lambda: stack.enter_context(without_trace(config, execution)))
        trainer = world.together(lambda: prepare(config, execution, world))
        trainer.also = config.further_policies
        writer: RunWriter | None = None

        def open_log() -> str:
            nonlocal writer
            # Another process may have completed the run in the meantime.
            with contextlib.suppress(AlreadyComplete):
                columns = tuple(trainer.task.metrics), config.further_policies, config.in_virtual_time
                writer = stack.enter_context(
                    store.writer(record, provenance, *columns, trainer.stepper.worker_log.columns)
                )
            return "opened" if writer else ""

        if not world.first(open_log):
            return store.load(record)
        stack.enter_context(before_each_checkpoint(partial(note_inputs, config, execution, checkpoints.folder)))
        progress = Progress(trainer, store, config, world, on_pace, say)
        log = writer.append if writer else None
        on_rows = stack.enter_context(progress.watching(execution, log, bars=bars, apart=apart))
        began = time.perf_counter()
        result = trainer.run(
            on_rows,
            progress=bars,
            place=1,
            checkpoints=checkpoints.folder,
            checkpoint_every=execution.checkpoint_every,
            deadline=deadline,
            checkpoint_seconds=60 * execution.checkpoint_minutes,
            on_step=progress.after_step,
        )
        for message in trainer.describe_unapplied(result, lambda name: f"--{name.replace('_', '-')}"):
            warnings.warn(message, stacklevel=2)
        # Every process takes part in these; rank 0 records them.
        wire_bytes = trainer.network.total_wire_bytes()
        faults = faulty_network.report(trainer.stepper.faulty_network, result.rows, next(iter(trainer.task.metrics)))
        seconds = trainer.spent + time.perf_counter() - began
        extra = {"processes": world.size, "wire_bytes": wire_bytes, "seconds_total": seconds}
        extra |= describe_custom_files(config, inputs_of(config, execution, checkpoints.folder))
        if writer is not None:
            writer.environment["hardware"]["threads"] = trainer.threads.count
            if provenance["clean"] and set(trainer.earlier_sources) - {project_digest()}:
                writer.environment["clean"] = False  # other code has trained a part of this run
        keeps_state = seconds > KEEP_AFTER_SECONDS if execution.keep_state is None else execution.keep_state
        if world.first(lambda: "keep" if keeps_state else ""):  # the clock of rank 0 decides
            world.together(lambda: keep_state(store, config, result))
        run = None if writer is None else writer.finish(describe_training(trainer, execution, faults) | extra)
        attempt.record_progress()
        if execution.save_models:
            result.about["model"] = None if ":" in config.model else config.model
            save_models(result, Path(execution.save_models) / store.stem(record), world, run)
        if run is not None:
            checkpoints.remove()
        return run


def without_trace(config: RunConfig, execution: Execution) -> contextlib.AbstractContextManager[None]:
    """Return a context that undoes what a run does to the variables of the user's modules."""
    for kind in kinds_of(config):
        version_of(kind, config)  # a new process learns only now which modules these are
    samples_of(config, execution)  # later runs reuse them, and so need what a data function has left in its module
    return module_state.preserved()


def describe_training(trainer: Trainer, execution: Execution, faults: dict | None) -> dict:
    """Return what the record of a run holds in addition to its rows."""
    workers, identity = trainer.workers, trainer.identity()
    of_base = getattr(trainer.algorithm, "base_arguments", {})  # also of a class that offers none of them as options
    arguments = {name: value for name, value in of_base.items() if isinstance(value, int | float | str)}
    return {
        "engine": workers.engine,
        "engine_reason": workers.engine_reason,
        "captured": trainer.stepper.captured,
        "deterministic": execution.deterministic or workers.device.type != "cuda",
        "parameters": workers.parameters.shape[1],
        "more_is_better": dict(trainer.task.metrics),
        "steps_per_epoch": trainer.steps,
        "mixing": trainer.algorithm.description(),
        **({"base_arguments": arguments} if arguments else {}),
        "content": {name: identity[name] for name in ("data", "exchanges")},
        **({"whole_data": trainer.data.origin.fingerprint} if trainer.data.origin else {}),
        "diverged": trainer.diverged,
        **describe_graph(trainer.algorithm),
        **trainer.threads.note(),
        **trainer.stepper.account(),
        **({"unsound": trainer.unsound} if trainer.unsound else {}),
        **({"faults": faults} if faults else {}),
    }


def describe_custom_files(config: RunConfig, inputs: dict) -> dict:
    """Return what a record keeps of the user's code and graph, so that readers need neither."""
    found = registry.appearance(config.method)
    if inputs:
        found["inputs"] = inputs
    if config.uses_graph and config.graph.startswith("file:"):
        graph = parse(config.graph, config.workers)
        found |= {"matchings": graph.matchings} if len(graph.edges) <= MAX_RECORDED_EDGES else {}
    return found


def checkpoints_of(store: RunStore, config: RunConfig) -> Checkpoints:
    """Return the checkpoints of an unfinished run."""
    return Checkpoints(writable_folder(store.checkpoint_folder(config.record())))
