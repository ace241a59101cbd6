"""The one runner: trains what the store lacks, in this process, in a pool, or spread over the processes of torchrun."""

import hashlib
import json
import signal
import sys
import time
import warnings
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from textwrap import shorten

import torch

from aldsgd.data.shards import by_column
from aldsgd.files.data_names import own_data
from aldsgd.graphs import parse
from aldsgd.network.world import World, join
from aldsgd.records.listings import check_experiment, write_experiment
from aldsgd.records.store import RunStore, check_folder
from aldsgd.records.writer import Busy
from aldsgd.support.choices import BY_COLUMN
from aldsgd.support.errors import ConfigError, package
from aldsgd.training.trainer import TimeUp
from aldsgd.training.watching import bar
from aldsgd.workers.precision import prepare_device
from experiments.running.command import Session, plain_warnings
from experiments.running.configuration import RunConfig
from experiments.running.one_run import check, checkpoints_of, train_run
from experiments.running.options import Execution
from experiments.running.outdated import check_current
from experiments.running.pool import Pool
from experiments.running.samples import content, in_other_order, samples_of, started_in_file_order

#: One run of an experiment: the label of its curve or table row, its seed, and its configuration.
Planned = tuple[str, int, RunConfig]


def run_experiment(
    session: Session,
    name: str,
    entries: list[Planned],
    execution: Execution,
    preset: str,
    conditions: Mapping[str, str] | None = None,
) -> RunStore:
    """Train what the store lacks of ``entries``, and list the runs for tables; the store then has all.

    Between processes the ranks above 0 end here, because the tables that follow are rank 0's.
    Raises ConfigError before any training where a configuration, the data or the results folder cannot be used.
    """
    store = train_missing(session, name, entries, execution, preset)
    listed = [(label, seed, config.record()) for label, seed, config in entries]
    write_experiment(execution.results, name, preset, listed, conditions)
    return store


def train_missing(
    session: Session, name: str, entries: list[Planned], execution: Execution, preset: str | None = None
) -> RunStore:
    """Train every entry that the store lacks; returns the store, which then has all. See ``run_experiment``.

    preset: of the list that will be written of them, None where none will.
    """
    store = RunStore(execution.results)

    def lacking() -> str:
        if preset is not None:
            check_experiment(execution.results, name, preset)
        return json.dumps(absent(store, entries, execution))

    with join(execution.device, execution.timeout) as world:
        session.world = world
        world.together(lambda: prepare_process(execution, world))
        world.together(lambda: [config.hold() for _, _, config in entries])  # on every rank
        world.compare(
            digest(entries), "the processes were started with different options: {}; give all the same command"
        )
        if world.first(lambda: "files" if started_in_file_order(store, entries, execution, name, preset) else ""):
            execution = replace(execution, file_order=True)
        todo = {*json.loads(world.first(lacking))}
        missing = [entry for i, entry in enumerate(entries) if i in todo]
        world.together(lambda: [check(config, execution) for _, _, config in missing])
        print(f"{name}: {len(entries)} runs, {len(entries) - len(missing)} already complete in {execution.results}")
        if not missing:
            print("nothing is trained, what follows is recorded; --results DIR trains them into a new folder")
        for what, folder in (("saved models", execution.save_models), ("TensorBoard curves", execution.tensorboard)):
            complete = [config.record() for i, (*_, config) in enumerate(entries) if folder and i not in todo]
            if without := sum(not Path(folder, store.stem(record)).exists() for record in complete):
                print(f"{without} of the complete runs have no {what}, and get none: --results DIR trains them anew")
        for config in {config.dataset: config for _, _, config in reversed(missing)}.values():
            print(samples_of(config, execution))
        graphs = dict.fromkeys((config.graph, config.workers) for _, _, config in missing if config.uses_graph)
        for graph, workers in graphs:
            if graph.startswith("file:"):
                print(parse(graph, workers))
        for config in {(config.dataset, config.split, config.names): config for _, _, config in missing}.values():
            if config.split.startswith(BY_COLUMN):
                column = config.split.removeprefix(BY_COLUMN)
                values = by_column(samples_of(config, execution), config.workers, column, config.names)
                print(f"workers from 0 have, by {column}: {shorten(', '.join(values), 300, placeholder='...')}")
        sys.stdout.flush()
        if execution.jobs > 1 and world.size == 1:
            refuse_failed([(entry, error) for entry, _, error in pooled(missing, execution)])
        else:
            shown = world.rank == 0 and not execution.quiet and sys.stderr.isatty()
            apart = 60.0 if len(missing) > 1 else 0.0  # of many runs a line each tells enough
            with bar(len(missing), "run", shown and len(missing) > 1) as runs:
                elsewhere = []
                for i, entry in enumerate(missing, 1):
                    runs.write(f"[{i}/{len(missing)}] {named(entry)}")
                    sys.stdout.flush()
                    try:
                        train_run(store, entry[2], execution, world, session.started, shown, apart)
                    except Busy:
                        if world.size > 1 or len(entries) == 1:
                            raise
                        runs.write("another process is at it")
                        elsewhere.append(entry)
                    runs.update()
                finish_others(store, elsewhere, execution, session)
    if world.rank > 0:
        session.end(0)
    return store


def finish_others(store: RunStore, entries: list[Planned], execution: Execution, session: Session) -> None:
    """Train what other processes began and left. Raises TimeUp where they are still at it."""
    left = 0
    for _, _, config in entries:
        try:
            train_run(store, config, execution, started=session.started)
        except Busy:
            left += 1
    if left:
        raise TimeUp(f"{left} run{'s are' if left > 1 else ' is'} with other processes")


def digest(entries: list[Planned]) -> dict:
    """What a script shall train: all of one run's configuration, or a hash for each of several."""
    if len(entries) == 1:
        return entries[0][2].record()
    records = {named(entry): json.dumps(entry[2].record(), sort_keys=True) for entry in entries}
    return {"runs": len(entries)} | {k: hashlib.sha256(v.encode()).hexdigest()[:16] for k, v in records.items()}


def named(entry: Planned) -> str:
    """ "D-PSGD, seed 0"."""
    return f"{entry[0]}, seed {entry[1]}"


def refuse_failed(ended: list[tuple[Planned, str | None]]) -> None:
    """Raise ConfigError where one of the runs that ended has an error."""
    failed = [f"{named(entry)} ({error})" for entry, error in ended if error]
    if failed:
        raise ConfigError(
            f"{len(failed)} of {len(ended)} runs failed; first {failed[0]}. All others are complete; the same command "
            "tries these again"
        )


def absent(store: RunStore, entries: list[Planned], execution: Execution) -> list[int]:
    """Which entries the store lacks, each of which keeps its key; what is left of checkpoints of the others is dropped.

    Raises ConfigError where a complete run was trained on other data than there is now, as far as both are known,
    or by a version that computed other models.
    """
    todo, runs = [], []
    for _, _, config in entries:
        config.hold()
        runs.append(store.load(config.record()))
    check_current(filter(None, runs), refuse=True)
    for i, ((_, _, config), run) in enumerate(zip(entries, runs, strict=True)):
        if run is None:
            if config.label_noise and config.noisy_workers:
                checkpoints_of(store, config).drop_first_format()
            todo.append(i)
            continue
        known = run.meta.get("extra", {}).get("content", {}).get("data")
        now = known and content(config, execution)
        if now and now != known and own_data(config.dataset):  # its files are the same, by the key of the run
            warnings.warn(
                f"{run.file} is of a version that read {config.dataset} in another way; --results DIR names a folder "
                "to train it again",
                stacklevel=2,
            )
        elif now and now != known and not in_other_order(config, execution, known):
            raise ConfigError(
                f"{run.file} was trained on other data than {config.dataset} is now (content {known}, now {now}); name "
                "another folder with --results, or the data of that run with --data"
            )
        checkpoints_of(store, config).remove()
    if todo:
        store.check_writable()
        for name, folder in (("save-models", execution.save_models), ("tensorboard", execution.tensorboard)):
            if folder:
                check_folder(Path(folder), Path(folder), name)
        if execution.save_models:
            package("safetensors", "--save-models")
    return todo


def pooled(entries: list[Planned], execution: Execution):
    """Train ``entries`` in worker processes; yields (entry, seconds, error or None) as each ends."""
    own = {config.dataset for *_, config in entries if ":" in config.dataset and not own_data(config.dataset)}
    tasks = [(*entry, content(entry[2], execution) if entry[2].dataset in own else None) for entry in entries]
    pool = Pool(min(execution.jobs, len(entries)) or 1, work, execution)
    try:
        for (*entry, _), seconds, error in pool.run(tasks):
            print(f"{named(entry)} ({f'FAILED: {error}' if error else f'{seconds:.1f} s'})", flush=True)
            yield tuple(entry), seconds, error
        pool.close(patience=30)
    except BaseException:
        pool.close(patience=0)
        raise


def work(connection, execution: Execution) -> None:
    """What a process of the pool does: train one entry after another, until told to stop or left alone."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the whole group; the runner ends its workers
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    plain_warnings()
    torch.set_num_threads(execution.threads or 1)
    prepare_device(execution.device, execution.deterministic)
    execution, store = replace(execution, quiet=True), RunStore(execution.results)
    with suppress(EOFError):  # the runner is gone
        for *_, config, samples in iter(connection.recv, None):
            started, error, name = time.perf_counter(), None, config.dataset
            try:
                if samples is not None and content(config, execution) != samples:
                    raise ConfigError(f"{name} gives other samples in each process; seed what its module draws")
                train_run(store, config, execution, apart=60.0)
            except Exception as caught:
                error = f"{type(caught).__name__}: {str(caught).splitlines()[0] if str(caught) else ''}".strip()
            connection.send((time.perf_counter() - started, error))


def prepare_process(execution: Execution, world: World) -> None:
    """Set the device and the threads. Raises ConfigError for what torch cannot use."""
    try:
        torch.zeros(1, device=world.device).item()
    except (RuntimeError, AssertionError) as error:
        raise ConfigError(f"--device {world.device} cannot be used ({str(error).splitlines()[0]})") from None
    if execution.threads is not None:
        torch.set_num_threads(execution.threads)
    prepare_device(world.device, execution.deterministic)
