"""The one runner: trains what the store lacks, in this process, in a pool, or spread over the processes of a launcher.

Importing this module does not load torch, so that a script can say what it is going to do before that.
"""

import hashlib
import json
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from textwrap import shorten
from typing import TYPE_CHECKING, Any

from aldsgd.graphs import parse
from aldsgd.network.cluster import independence_hint
from aldsgd.records.listings import check_experiment
from aldsgd.records.provenance import environment
from aldsgd.records.store import RunStore, check_folder
from aldsgd.records.writer import Busy
from aldsgd.support import attempt
from aldsgd.support.choices import BY_COLUMN
from aldsgd.support.errors import ConfigError, package
from aldsgd.support.garbage import importing_torch
from aldsgd.support.pool import avoid_tqdm_semaphore
from aldsgd.tracking import module_state, source
from aldsgd.tracking.certified import edits
from aldsgd.training.signals import signals_as_exceptions
from experiments.running.command import Session
from experiments.running.configuration import Planned
from experiments.running.default_device import with_chosen_gpus
from experiments.running.dispatch import (
    SKIPPED,
    named,
    stop_for_others,
    stop_requests,
    train_as_placed,
)
from experiments.running.download_hint import print_download_hint
from experiments.running.exports import check_kept, export_curves
from experiments.running.extending import lacks_state, start_from_kept_states
from experiments.running.forecast import LINE_SECONDS, Forecast, announce
from experiments.running.gpus import check_gpus, release_unused_gpus
from experiments.running.options import Execution, launched
from experiments.running.side_by_side import train_in_pool
from experiments.running.versions.present import present
from experiments.running.versions.run_inputs import agree_on_source, hold_inputs
from experiments.running.versions.unedited import keep_patches
from experiments.running.wrapping import wrapped

if TYPE_CHECKING:
    from aldsgd.network.world import World

NOTHING_TO_TRAIN = "nothing is trained: all runs are recorded; use a new --results DIR to retrain"


def train_missing(
    session: Session,
    name: str,
    entries: list[Planned],
    execution: Execution,
    *,
    select: Callable[[list[Planned], Execution], list[Planned]] | None = None,
    listed: Sequence[tuple[str, str]] = (),
    isolate: bool = False,
    unedited: Mapping[str, bytes] | None = None,
) -> RunStore:
    """Train every entry that the store lacks, and return the store. Under a launcher, the ranks above 0 end here.

    Args:
        session: The call of the script.
        name: What the progress messages call this work.
        entries: The runs, in the order in which to train them.
        execution: How to train them, and the results folder.
        select: Returns the entries to keep. It is called after the time has been announced, so it may load torch.
        listed: The name and the preset of each list of runs that the caller will write.
        isolate: Use a worker process even for one job, so that a failed run does not stop the others.
        unedited: Train the entries as they are, in worker processes that have these contents of the edited files.

    Raises:
        ConfigError: A configuration, the data or the results folder cannot be used. Nothing was trained.
    """
    environment()  # notes the commit now, before the user edits the checkout
    check_gpus(execution)
    entries = as_present(entries, execution) if unedited is None else entries
    store, forecast = RunStore(execution.results), announce(name, entries, execution)
    if select is not None and len(selected := select(entries, execution)) < len(entries):
        entries = selected
        attempt.record_exit_code(2)  # a job that leaves runs out has not succeeded
        forecast = announce(name, entries, execution)
    execution = forecast.execution

    def lacking() -> str:
        for each in listed:
            check_experiment(execution.results, *each)
        todo = absent(store, entries, execution)
        complete = [config for i, (_, _, config) in enumerate(entries) if i not in todo]
        check_kept(store, complete, execution)
        for config in complete:
            if lacks_state(store, config, execution.keep_state):
                repair_state(store, config, execution)
            checkpoints_of(store, config).remove()
        if execution.tensorboard:
            export_curves(filter(None, (store.load(config.record()) for config in complete)), execution.tensorboard)
        if execution.extend:
            longer = [entries[i][2] for i in sorted(todo)]
            start_from_kept_states(store, longer, execution.extend, or_from_start=bool(execution.keep_state))
        return json.dumps(sorted(todo))

    with signals_as_exceptions():
        with importing_torch():
            import torch

            from aldsgd.network.world import join
            from experiments.running.one_run import check, checkpoints_of
            from experiments.running.repairing import repair_state
            from experiments.running.samples import started_in_file_order
            from experiments.running.workloads import inspect_runs

        if execution.deterministic and execution.device.startswith("cuda"):
            # NCCL leaves out its all-reduce of varying order (NVLS) only if this is set before it starts.
            torch.use_deterministic_algorithms(True, warn_only=True)
        # With --gpus, only the processes of the pool open CUDA contexts.
        with join("cpu" if execution.gpus else execution.device, execution.timeout) as world:
            session.world = world
            if session.shared:
                avoid_tqdm_semaphore()  # Session.end skips the interpreter's clean-up
            world.together(lambda: prepare_process(execution, world))
            agree_on_source([config for _, _, config in entries], world)
            world.together(lambda: [config.hold() for _, _, config in entries])  # on every rank
            different = "the processes were started with different options: {}; give all the same command"
            world.compare(digest(entries), different + independence_hint())
            own_list = listed[0] if len(listed) == 1 else ()
            if world.first(lambda: "files" if started_in_file_order(store, entries, execution, *own_list) else ""):
                execution = replace(execution, file_order=True)
            todo = {*json.loads(world.first(lacking))}
            missing = [entry for i, entry in enumerate(entries) if i in todo]
            # An isolated run reports its own error, so one check per dataset is enough.
            checked = {entry[2].dataset: entry for entry in missing}.values() if isolate else missing
            world.together(lambda: [check(config, execution) for _, _, config in checked])
            describe_work(missing, execution)
            if not missing:
                print_download_hint((config for _, _, config in entries), execution)
            world.together(lambda: [hold_inputs(config, execution) for _, _, config in missing])
            with module_state.preserved():
                beside = [config for i, (_, _, config) in enumerate(entries) if i not in todo]
                jobs = inspect_runs([config for _, _, config in missing], execution, world, beside)
            keep_patches(store, [config for _, _, config in missing] if world.rank == 0 else [])
            # The size of the user's own data is known only now.
            if (faster := with_chosen_gpus(jobs, execution)) != execution:
                execution, world.device = faster, faster.device
                prepare_process(execution, world)
            forecast = forecast.revised(jobs, execution)
            placement = forecast.placement
            release_unused_gpus(execution, used=placement.common.jobs * placement.most_processes)
            if (isolate or unedited or execution.gpus or placement.common.jobs > 1) and world.size == 1:
                with source.replaced(unedited or {}):
                    train_in_pool(missing, forecast, started=session.started)
            else:
                with stop_requests(execution):
                    shared = world.size == 1 and len(entries) > 1
                    train_in_turn(session, store, missing, forecast, skip_busy=shared)
    if world.rank > 0:
        session.end(0)
    return store


def as_present(entries: list[Planned], execution: Execution) -> list[Planned]:
    """Return the entries for the code as it is now, so that edited code never trains under the key of the unedited."""
    try:
        configs = present([config for _, _, config in entries], execution.results, execution)
    except ConfigError:
        if launched() == 1:
            raise
        configs = [replace(config, edits=edits()) for _, _, config in entries]  # the ranks report it once they have met
    return [(label, seed, config) for (label, seed, _), config in zip(entries, configs, strict=True)]


def describe_work(missing: list[Planned], execution: Execution) -> None:
    """Print the data and graphs that the missing runs will use."""
    from aldsgd.data.shards import by_column
    from experiments.running.samples import samples_of

    if not missing:
        print(NOTHING_TO_TRAIN)
    for config in {config.dataset: config for _, _, config in reversed(missing)}.values():
        print(wrapped(str(samples_of(config, execution))))
    graphs = dict.fromkeys((config.graph, config.workers) for _, _, config in missing if config.uses_graph)
    for graph, workers in graphs:
        if graph.startswith("file:"):
            print(parse(graph, workers))
    for config in {(config.dataset, config.split, config.names): config for _, _, config in missing}.values():
        if config.split.startswith(BY_COLUMN):
            column = config.split.removeprefix(BY_COLUMN)
            values = by_column(samples_of(config, execution), config.workers, column, config.names)
            print(f"{column} of workers 0, 1, ...: {shorten(', '.join(values), 300, placeholder='...')}")
    sys.stdout.flush()


def train_in_turn(
    session: Session, store: RunStore, entries: list[Planned], forecast: Forecast, *, skip_busy: bool
) -> None:
    """Train ``entries`` one after another. ``skip_busy``: come back later to a run that another command is training."""
    world, placement, elsewhere = session.world, forecast.placement, []
    shown = world.rank == 0 and not placement.common.quiet and sys.stderr.isatty()
    apart = LINE_SECONDS if len(entries) > 1 else 0.0  # of many runs a line each tells enough
    with forecast.progress_bar(wanted=len(entries) > 1):
        for i, entry in enumerate(entries, 1):
            forecast.say(f"[{i}/{len(entries)}] {named(entry)}")
            config = entry[2]
            display: dict[str, Any] = {"bars": shown, "apart": apart, "say": forecast.say}
            if len(entries) > 1 or not shown:  # the bar of a single run has the time left
                display["on_pace"] = partial(forecast.measured, config)
            try:
                train_as_placed(store, config, placement.of(config), world=world, started=session.started, **display)
            except Busy:
                if not skip_busy:
                    raise
                forecast.say(SKIPPED)
                elsewhere.append(config)
            forecast.finished(config)
    for config in elsewhere:
        with suppress(Busy):
            train_as_placed(store, config, placement.of(config), started=session.started)
    stop_for_others(sum(store.load(config.record()) is None for config in elsewhere))


def digest(entries: list[Planned]) -> dict:
    """What a script shall train: all of one run's configuration, or a hash for each of several."""
    if len(entries) == 1:
        return entries[0][2].record()
    records = {named(entry): json.dumps(entry[2].record(), sort_keys=True) for entry in entries}
    return {"runs": len(entries)} | {k: hashlib.sha256(v.encode()).hexdigest()[:16] for k, v in records.items()}


def absent(store: RunStore, entries: list[Planned], execution: Execution) -> set[int]:
    """Which entries the store lacks, each of which keeps its key.

    Raises ConfigError where a complete run was trained on other data than there is now, as far as both are known,
    or by a version that computed other models.
    """
    from experiments.running.one_run import checkpoints_of
    from experiments.running.outdated import check_builder, check_current
    from experiments.running.samples import content, in_other_order

    todo, runs = set(), []
    for _, _, config in entries:
        config.hold()
        runs.append(store.load(config.record()))
    check_current(filter(None, runs), refuse=True)
    for i, ((_, _, config), run) in enumerate(zip(entries, runs, strict=True)):
        if run is None:
            if config.label_noise and config.noisy_workers:
                checkpoints_of(store, config).drop_first_format()
            todo.add(i)
            continue
        known = run.meta.get("extra", {}).get("content", {}).get("data")
        now = known and content(config, execution)
        if now and now != known and not in_other_order(config, execution, known):
            raise ConfigError(
                f"{run.file} was trained on other data than {config.dataset} is now, or by a version that read it "
                "differently; name another folder with --results, or the data of that run with --data"
            )
        check_builder(run, config, execution)
    if todo:
        store.check_writable()
        for name, folder in (("save-models", execution.save_models), ("tensorboard", execution.tensorboard)):
            if folder:
                check_folder(Path(folder), Path(folder), name)
        if execution.save_models:
            package("safetensors", "--save-models")
    return todo


def prepare_process(execution: Execution, world: "World") -> None:
    """Set the device and the threads. Raises ConfigError for what torch cannot use."""
    import torch

    from aldsgd.workers.precision import prepare_device

    try:
        tempfile.gettempdir()  # torch's optimizers ask for it
    except OSError:
        raise ConfigError("PyTorch needs a temporary folder, but none is writable; name one in TMPDIR") from None
    try:
        torch.zeros(1, device=world.device).item()
    except (RuntimeError, AssertionError) as error:
        raise ConfigError(f"--device {world.device} cannot be used ({str(error).splitlines()[0]})") from None
    if execution.threads is not None:
        torch.set_num_threads(execution.threads)
    prepare_device(world.device, execution.deterministic)
