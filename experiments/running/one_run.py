"""One configuration from its options to its record: checked, made, trained."""

import contextlib
import os
import socket
import time
import warnings
from collections import defaultdict
from collections.abc import Callable
from functools import cache
from pathlib import Path

import torch

from aldsgd.data.datasets import Data
from aldsgd.data.shards import steps_per_epoch
from aldsgd.graphs import parse, worker_count
from aldsgd.method.algorithm import Algorithm, checked
from aldsgd.network import faulty_network as distrust
from aldsgd.network.clocks import ComputeTimes
from aldsgd.network.processes import ProcessNetwork
from aldsgd.network.world import World
from aldsgd.records.provenance import environment
from aldsgd.records.runs import Run
from aldsgd.records.sharing import writable_folder
from aldsgd.records.store import RunStore
from aldsgd.records.writer import AlreadyComplete
from aldsgd.support import attempt
from aldsgd.support.errors import ConfigError
from aldsgd.support.source_digests import project_digest
from aldsgd.support.users_modules import imported, of_the_user
from aldsgd.training.checkpoint import Checkpoints
from aldsgd.training.engine_choice import describe_engine
from aldsgd.training.result import Result
from aldsgd.training.samples import Samples
from aldsgd.training.start_run import trainer_for
from aldsgd.training.trainer import Trainer
from aldsgd.training.unused_settings import undone
from aldsgd.training.watching import Lines, TensorBoard, everyone
from aldsgd.workers.flat_models import checked_model
from aldsgd.workers.saved_models import file_of
from aldsgd.workers.virtual_workers import drawing
from baselines import discovery as registry
from experiments.running.configuration import RunConfig
from experiments.running.extending import KEEP_AFTER_SECONDS, keep_state
from experiments.running.forecast import Pace, Stopwatch
from experiments.running.interrupted import Layout, checkpointed_setup
from experiments.running.model_builders import gets_data_by_position
from experiments.running.options import Execution
from experiments.running.present import check_inputs, inputs_of, note_inputs
from experiments.running.samples import samples_of

#: A larger graph would take more room than the log, and no figure could show it.
MAX_RECORDED_EDGES = 2000


def parts(config: RunConfig, execution: Execution) -> tuple[Callable, Data, Algorithm]:
    """(builder of a model, data, method) of a run, each of which has been checked."""
    data = samples_of(config, execution)
    samples = len(data.train_inputs)
    for name, value in (("workers", worker_count(config.workers)), ("samples in a batch", config.batch)):
        if value > samples:
            raise ConfigError(f"{value} {name} but only {samples} training samples; use fewer")
    data = config.taught(data)
    made = of_the_user(f"--method {config.method} cannot be made")
    with made, drawing("own method", config.seed):  # the same also when the run goes on
        algorithm = config.algorithm(steps_per_epoch(samples, config.workers, config.batch))
    return config.build(data), data, algorithm


def check(config: RunConfig, execution: Execution) -> None:
    """Raise ConfigError for what ``prepare`` would, without building models; a user's own builder is called once."""
    settings = config.settings(engine=execution.engine)
    samples_of(config, execution)
    with warnings.catch_warnings(action="ignore"):  # made again where the run is trained, the method warns then
        build, data, algorithm = parts(config, execution)
    own = ":" in config.model
    failure = f"--model {config.model} fails on {config.dataset}"
    if own and gets_data_by_position(imported(config.model)):
        failure += " when its first parameter gets the dataset; put a * before that parameter to keep its default"
    with (
        warnings.catch_warnings(action="ignore"),  # of weights that are loaded into a model without any, too
        torch.random.fork_rng(devices=[]),
        torch.device("cpu" if own else "meta"),
        of_the_user(failure),
    ):
        checked_model(build())
    checked(algorithm)
    distrust.checked(algorithm, settings)
    Samples(algorithm, data, settings)
    if config.in_virtual_time:
        ComputeTimes(config.settings().clock, config.workers, config.seed, 1, config.compute_seconds)


def prepare(config: RunConfig, execution: Execution, world: World | None = None) -> Trainer:
    """The run of ``config``, ready to train. Raises ConfigError where what it is made from has changed since it got its
    key; data that were read before count as they were."""
    held, now = (
        {name: found for name, found in each.contents().items() if name.endswith("_content") and name != "data_content"}
        for each in (config, config.but())
    )
    if changed := [name.partition("_")[0] for name in held if held[name] != now.get(name)]:
        raise ConfigError(f"the file of its {changed[0]} was changed after the command began; start it again")
    check_inputs(config)
    build, data, algorithm = parts(config, execution)
    if world is None or world.size == 1:
        return trainer_for(algorithm, build, data, config.settings(execution.device, execution.engine))
    network = ProcessNetwork(config.workers, world, algorithm.centres)
    return trainer_for(algorithm, build, data, config.settings(world.device, execution.engine), network=network)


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
    """Train one configuration and keep its records; a complete run is returned as it is. None on ranks above 0.

    A run that was cut off goes on from its newest checkpoint. ``started``: from which ``time_limit`` counts. ``bars``:
    show a bar; without one, each tested epoch is a line, unless it shall be quiet. ``apart``: the least seconds between
    these. ``on_pace``: receives the measured speed now and then. ``say``: prints those lines, and from where the run
    resumes.
    """
    world, record = world or World(execution.device), config.record()
    if world.size == 1 and (complete := store.load(record)):
        return complete
    trainer = world.together(lambda: prepare(config, execution, world))
    if execution.engine_reason:
        trainer.workers.engine_reason, trainer.may_fall_back = execution.engine_reason, True
    device = torch.cuda.get_device_name(world.device) if world.device.startswith("cuda") else None
    made = environment(device, torch.get_num_threads())
    limit = None if execution.time_limit is None or started is None else started + execution.time_limit
    with contextlib.ExitStack() as stack:
        writer = None

        def opened() -> str:
            nonlocal writer
            # Another process may have completed the run since the store was asked.
            with contextlib.suppress(AlreadyComplete):
                shown = tuple(trainer.task.metrics), config.also, config.in_virtual_time
                writer = stack.enter_context(store.writer(record, made, *shown))
            return "opened" if writer else ""

        if not world.first(opened):
            return store.load(record)
        if writer is not None:
            stack.callback(note_inputs, config, checkpoints_of(store, config).folder)
        stopwatch = Stopwatch(config.epochs * trainer.steps, on_pace, lambda: trainer.seconds_evaluation)

        planned_engine = trainer.workers.engine
        _, earlier_layout = checkpointed_setup(store, config)
        layout = Layout(world.size, torch.get_num_threads())

        @cache  # said once, at the first step or the first rows
        def report_resuming() -> None:
            if say and trainer.workers.engine != planned_engine:
                say(describe_engine(trainer.workers, trainer.network))
            if trainer.resumed and say:
                say(f"resuming from the checkpoint {trainer.resumed}")
                if earlier_layout not in (None, layout) and world.device == "cpu":
                    say(f"the rounding will differ: this run began in {earlier_layout}, and resumes in {layout}")

        def after_step(step: int, _losses: object) -> None:
            report_resuming()
            stopwatch(step)

        watchers: list[Callable | None] = [lambda rows: report_resuming(), writer.append if writer else None]
        if not (bars or execution.quiet):
            watchers.append(Lines(config.epochs, lambda: trainer.begun_steps / trainer.steps, apart, say=say))
        if execution.tensorboard and writer:
            board = TensorBoard(Path(execution.tensorboard) / store.stem(record))
            watchers.append(stack.enter_context(contextlib.closing(board)))
        began = time.perf_counter()
        result = trainer.run(
            everyone(*watchers),
            progress=bars,
            place=1,
            checkpoints=checkpoints_of(store, config).folder,
            checkpoint_every=execution.checkpoint_every,
            deadline=limit,
            checkpoint_seconds=60 * execution.checkpoint_minutes,
            on_step=after_step,
        )
        for said in undone(trainer, result, lambda name: f"--{name.replace('_', '-')}"):
            warnings.warn(said, stacklevel=2)
        # Every process takes part in these; rank 0 records them.
        wire_bytes = trainer.network.total_wire_bytes()
        faults = distrust.report(trainer.stepper.distrust, result.rows, next(iter(trainer.task.metrics)))
        seconds = trainer.spent + time.perf_counter() - began
        extra = {"processes": world.size, "wire_bytes": wire_bytes, "seconds_total": seconds}
        extra |= of_users_files(config)
        if writer is not None and made["clean"] and set(trainer.earlier_sources) - {project_digest()}:
            writer.environment["clean"] = False  # other code has trained a part of this run
        run = None if writer is None else writer.finish(told(trainer, execution, faults) | extra)
        attempt.record_progress()
        keeps = seconds > KEEP_AFTER_SECONDS if execution.keep_state is None else execution.keep_state
        if world.first(lambda: "keep" if keeps else ""):  # the clock of rank 0 decides
            world.together(lambda: keep_state(store, config, result, required=bool(execution.keep_state)))
        if execution.save_models:
            result.about["model"] = None if ":" in config.model else config.model
            save(result, Path(execution.save_models) / store.stem(record), world, run)
        if run is not None:
            checkpoints_of(store, config).remove()
        return run


def told(trainer: Trainer, execution: Execution, faults: dict | None) -> dict:
    """What a record says of a run beside its rows."""
    workers, identity = trainer.workers, trainer.identity()
    return {
        "engine": workers.engine,
        "engine_reason": workers.engine_reason,
        "captured": trainer.stepper.captured,
        "deterministic": execution.deterministic or workers.device.type != "cuda",
        "parameters": workers.parameters.shape[1],
        "more_is_better": dict(trainer.task.metrics),
        "steps_per_epoch": trainer.steps,
        "mixing": trainer.algorithm.description(),
        "content": {name: identity[name] for name in ("data", "exchanges")},
        **({"whole_data": trainer.data.origin.fingerprint} if trainer.data.origin else {}),
        "diverged": trainer.diverged,
        **trainer.stepper.account(),
        **({"unsound": trainer.unsound} if trainer.unsound else {}),
        **({"faults": faults} if faults else {}),
    }


def of_users_files(config: RunConfig) -> dict:
    """Return what a record keeps of the user's code and graph, so that readers need neither."""
    found = registry.appearance(config.method)
    if inputs := inputs_of(config):
        found["inputs"] = inputs
    if config.uses_graph and config.graph.startswith("file:"):
        graph = parse(config.graph, config.workers)
        found |= {"matchings": graph.matchings} if len(graph.edges) <= MAX_RECORDED_EDGES else {}
    return found


def save(result: Result, folder: Path, world: World, run: Run | None) -> None:
    """Keep the models of a run that is recorded, which it stays if they cannot be written. Raises ConfigError then."""
    try:
        world.together(lambda: result.save(folder))
        places = world.everyone([socket.gethostname(), os.path.abspath(folder), list(result.workers.hosted)])
        if world.rank == 0:
            _report_saved(folder, places)
    except ConfigError as error:
        where = f"; to get them, remove {run.csv} and run the command again" if run else ""
        error.args = (f"the run is recorded, but not its models: {error}{where}",)
        raise


def _report_saved(folder: Path, places: list[list]) -> None:
    """Say where the models are. ``places`` has the machine, the folder and the workers of each rank."""
    present, elsewhere = set(os.listdir(folder)), defaultdict(list)
    for host, path, workers in places:
        for worker in workers:
            if file_of(worker) not in present:
                elsewhere[f"{path} on {host}"].append(str(worker))
    if not elsewhere:
        print(f"saved the models in {folder}", flush=True)
        return
    others = "; ".join(f"workers {', '.join(workers)} in {place}" for place, workers in elsewhere.items())
    warnings.warn(
        f"the machines do not share a folder, so the models are saved in several places: {others}; the rest in "
        f"{places[0][1]} on {places[0][0]}. Copy them into that folder",
        stacklevel=2,
    )


def checkpoints_of(store: RunStore, config: RunConfig) -> Checkpoints:
    """Where a run that is not complete is kept."""
    return Checkpoints(writable_folder(store.root / "checkpoints" / store.stem(config.record())))
