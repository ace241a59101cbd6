"""The one runner: trains what the store lacks, in this process, in a pool, or spread over the processes of a launcher.

Importing this module does not load torch, so that a script can say what it is going to do before that.
"""

import hashlib
import json
import signal
import sys
import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from textwrap import shorten
from typing import TYPE_CHECKING

from aldsgd.files.data_names import own_data
from aldsgd.graphs import parse
from aldsgd.network.cluster import independence_hint
from aldsgd.records.listings import check_experiment, write_experiment
from aldsgd.records.store import RunStore, check_folder
from aldsgd.records.writer import Busy
from aldsgd.support import attempt
from aldsgd.support.choices import BY_COLUMN
from aldsgd.support.errors import ConfigError, package
from aldsgd.training.signals import Stopped, StopRequest, TimeUp, deferred_signals, raise_stop, signals_as_exceptions
from aldsgd.training.watching import bar, duration
from experiments.running.command import Session, plain_warnings
from experiments.running.configuration import RunConfig
from experiments.running.forecast import Forecast, Planned, announce
from experiments.running.options import Execution
from experiments.running.pool import Pool
from experiments.running.wrapping import wrapped

if TYPE_CHECKING:
    from aldsgd.network.world import World

SKIPPED = "skipped for now: another process is training this run"
NOTHING_TO_TRAIN = "nothing is trained: all runs are recorded; use a new --results DIR to retrain"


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
    session: Session,
    name: str,
    entries: list[Planned],
    execution: Execution,
    preset: str | None = None,
    *,
    select: Callable[[list[Planned], Execution], list[Planned]] | None = None,
    listed: Sequence[tuple[str, str]] = (),
    isolate: bool = False,
    prior: Callable[[RunConfig], float] | None = None,
) -> RunStore:
    """Train every entry that the store lacks; returns the store, which then has all. See ``run_experiment``.

    preset: of the list that will be written of them, None where none will.
    select: returns the entries to keep. It is called after the time has been announced, so it may load torch.
    listed: the name and the preset of each further list that will be written.
    isolate: use a worker process even for one job, so that a failed run does not stop the others.
    prior: returns the expected seconds of a run.
    """
    listed = [*listed, (name, preset)] if preset is not None else listed
    store, forecast = RunStore(execution.results), announce(name, entries, execution, session.presets, prior)
    if select is not None and len(selected := select(entries, execution)) < len(entries):
        entries = selected
        attempt.record_exit_code(2)  # a job that leaves runs out has not succeeded
        forecast = announce(name, entries, execution, session.presets, prior)

    def lacking() -> str:
        for each in listed:
            check_experiment(execution.results, *each)
        return json.dumps(absent(store, entries, execution))

    with signals_as_exceptions():
        from aldsgd.network.world import join
        from experiments.running.one_run import check
        from experiments.running.samples import started_in_file_order

        with join(execution.device, execution.timeout) as world:
            session.world = world
            world.together(lambda: prepare_process(execution, world))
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
            describe_work(store, missing, [entry for i, entry in enumerate(entries) if i not in todo], execution)
            if (isolate or execution.jobs > 1) and world.size == 1:
                train_in_pool(missing, execution, forecast, started=session.started)
            else:
                with stop_requests(execution):
                    shared = world.size == 1 and len(entries) > 1
                    train_in_turn(session, store, missing, execution, forecast, skip_busy=shared)
    if world.rank > 0:
        session.end(0)
    return store


def describe_work(store: RunStore, missing: list[Planned], complete: list[Planned], execution: Execution) -> None:
    """Print the data and graphs that the missing runs will use, and what the complete runs will not get."""
    from aldsgd.data.shards import by_column
    from experiments.running.samples import samples_of

    if not missing:
        print(NOTHING_TO_TRAIN)
    for what, folder in (("saved models", execution.save_models), ("TensorBoard curves", execution.tensorboard)):
        if folder and (without := sum(not Path(folder, store.stem(c.record())).exists() for *_, c in complete)):
            print(f"{without} of the complete runs have no {what}; use --results DIR to retrain them in a new folder")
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


def stop_requests(execution: Execution) -> AbstractContextManager[StopRequest]:
    """Defer signals until a checkpoint is written. Without checkpoints there is nothing to wait for."""
    return deferred_signals() if execution.checkpoint_every else nullcontext(StopRequest())


def train_in_pool(entries: list[Planned], execution: Execution, forecast: Forecast, *, started: float | None) -> None:
    """Train ``entries`` in worker processes. Raises ConfigError at the end if any of them failed."""
    ended = []
    for entry, _, error in pooled(entries, execution, started=started, forecast=forecast):
        ended.append((entry, error))
        print(f"[{len(ended)}/{len(entries)}] about {duration(forecast.seconds())} left", flush=True)
    refuse_failed(ended)


def train_in_turn(
    session: Session,
    store: RunStore,
    entries: list[Planned],
    execution: Execution,
    forecast: Forecast,
    *,
    skip_busy: bool,
) -> None:
    """Train ``entries`` one after another. ``skip_busy``: come back later to a run that another command is training."""
    from experiments.running.one_run import train_run

    world, elsewhere = session.world, []
    shown = world.rank == 0 and not execution.quiet and sys.stderr.isatty()
    apart = 60.0 if len(entries) > 1 else 0.0  # of many runs a line each tells enough
    with bar(len(entries), "run", shown and len(entries) > 1) as runs:

        def say(line: str) -> None:
            runs.write(line)
            sys.stdout.flush()

        forecast.say = say
        for i, entry in enumerate(entries, 1):
            say(f"[{i}/{len(entries)}] {named(entry)}")
            config, began = entry[2], time.perf_counter()
            try:
                on_pace = partial(forecast.measured, config)
                train_run(store, config, execution, world, session.started, shown, apart, on_pace=on_pace, say=say)
                forecast.finished(config, time.perf_counter() - began)
            except Busy:
                if not skip_busy:
                    raise
                say(SKIPPED)
                forecast.finished(config)
                elsewhere.append(entry)
            runs.update()
        finish_others(store, elsewhere, execution, session)


def finish_others(store: RunStore, entries: list[Planned], execution: Execution, session: Session) -> None:
    """Train what other processes began and left. Raises TimeUp where they are still at it."""
    from experiments.running.one_run import train_run

    left = 0
    for _, _, config in entries:
        try:
            train_run(store, config, execution, started=session.started)
        except Busy:
            left += 1
    stop_for_others(left)


def stop_for_others(left: int) -> None:
    """Raise TimeUp if other processes are still training so many of this command's runs."""
    if left:
        raise TimeUp(f"{left} run{'s are' if left > 1 else ' is'} still being trained by other processes")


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
            f"{len(failed)} of {len(ended)} runs failed; first {failed[0]}. All others are complete; run the same "
            "command again to retry the failed ones"
        )


def absent(store: RunStore, entries: list[Planned], execution: Execution) -> list[int]:
    """Which entries the store lacks, each of which keeps its key; what is left of checkpoints of the others is dropped.

    Raises ConfigError where a complete run was trained on other data than there is now, as far as both are known,
    or by a version that computed other models.
    """
    from experiments.running.one_run import checkpoints_of
    from experiments.running.outdated import check_current
    from experiments.running.samples import content, in_other_order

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
                f"{run.file} was recorded by a version that read {config.dataset} differently; use --results DIR to "
                "retrain it in another folder",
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


def pooled(
    entries: list[Planned],
    execution: Execution,
    *,
    started: float | None = None,
    forecast: Forecast | None = None,
) -> Iterator[tuple[Planned, float, str | None]]:
    """Train ``entries`` in worker processes, and yield (entry, seconds, error or None) as each one ends.

    After a signal, or at the time limit counted from ``started``, every run under way writes a checkpoint. Then
    ``Stopped`` or ``TimeUp`` is raised.
    """
    from experiments.running.samples import content

    own = {config.dataset for *_, config in entries if ":" in config.dataset and not own_data(config.dataset)}
    tasks = [(*entry, content(entry[2], execution) if entry[2].dataset in own else None) for entry in entries]
    forecast = forecast or Forecast([], execution)
    stop: Stopped | TimeUp | None = None
    refusals: Counter[str] = Counter()
    with stop_requests(execution) as request:

        def signalled() -> int:
            return request.pending() or (stop.number if isinstance(stop, Stopped) else 0)

        pool = Pool(min(execution.jobs, len(entries)), work, execution, started)
        try:
            answers = pool.run(tasks, on_note=lambda task, pace: forecast.measured(task[2], pace), cancelled=signalled)
            for (label, seed, config, samples), seconds, error in answers:
                entry = label, seed, config
                if isinstance(error, Stopped | TimeUp):
                    stop = stop if isinstance(stop, Stopped) else error
                    pool.waiting.clear()
                    if error.saved:
                        print(f"{named(entry)}: checkpoint written {error.saved}", flush=True)
                elif isinstance(error, Busy):
                    refusals[config.key] += 1
                    if refusals[config.key] == 1 and stop is None and not signalled():
                        print(f"{named(entry)}: {SKIPPED}", flush=True)
                        pool.waiting.insert(0, (*entry, samples))  # tried once more, after all others
                elif not (error and signalled()):  # else the signal has ended a process that was still starting
                    print(f"{named(entry)} ({f'FAILED: {error}' if error else f'{seconds:.1f} s'})", flush=True)
                    forecast.finished(config, None if error else seconds)
                    yield entry, seconds, error
            pool.close(patience=30)
        except BaseException:
            pool.close(patience=0)
            raise
        if number := signalled():
            raise_stop(number)
        if stop is not None:
            raise TimeUp()
        stop_for_others(sum(count > 1 for count in refusals.values()))


def work(connection, execution: Execution, started: float | None = None) -> None:
    """What a process of the pool does: train one entry after another, until told to stop or left alone."""
    import torch

    from aldsgd.workers.precision import prepare_device
    from experiments.running.one_run import train_run
    from experiments.running.samples import content

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the whole group; the runner stops its workers
    plain_warnings()
    torch.set_num_threads(execution.threads or 1)
    prepare_device(execution.device, execution.deterministic)
    execution, store = replace(execution, quiet=True), RunStore(execution.results)

    def report(message: object) -> None:
        with suppress(ConnectionError):  # the runner is gone, which the next step will notice
            connection.send(message)

    with suppress(EOFError, ConnectionError, Stopped), signals_as_exceptions(), stop_requests(execution) as request:
        # During a task the connection is readable only if the runner asks to stop, or has died.
        request.cancelled = connection.poll
        for *_, config, samples in iter(connection.recv, None):
            began, name = time.perf_counter(), config.dataset
            error: str | BaseException | None = None
            try:
                if samples is not None and content(config, execution) != samples:
                    raise ConfigError(
                        f"{name} gives other samples in each process; seed the random numbers in its module"
                    )
                train_run(store, config, execution, started=started, apart=60.0, on_pace=report)
            except (Stopped, TimeUp, Busy) as stop:
                error = stop
            except Exception as caught:
                error = f"{type(caught).__name__}: {str(caught).splitlines()[0] if str(caught) else ''}".strip()
            report((time.perf_counter() - began, error))


def prepare_process(execution: Execution, world: "World") -> None:
    """Set the device and the threads. Raises ConfigError for what torch cannot use."""
    import torch

    from aldsgd.support.gpu_build import check_gpu_build
    from aldsgd.workers.precision import prepare_device

    check_gpu_build(world.device)
    try:
        torch.zeros(1, device=world.device).item()
    except (RuntimeError, AssertionError) as error:
        raise ConfigError(f"--device {world.device} cannot be used ({str(error).splitlines()[0]})") from None
    if execution.threads is not None:
        torch.set_num_threads(execution.threads)
    prepare_device(world.device, execution.deterministic)
