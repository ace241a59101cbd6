"""Train several runs at once in a pool of processes, with one progress display. Importing this loads no torch."""

import os
import re
import signal
import threading
import time
import traceback
import warnings
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from multiprocessing.connection import Connection
from typing import Any

from aldsgd.files.data_names import own_data
from aldsgd.records.store import RunStore
from aldsgd.records.writer import Busy
from aldsgd.support.errors import ConfigError, DisconnectedWarning
from aldsgd.support.garbage import importing_torch
from aldsgd.support.pool import KILLED, Pool, avoid_tqdm_semaphore
from aldsgd.support.terminal import survive_closed_terminal
from aldsgd.support.visible_gpus import VISIBLE
from aldsgd.tracking.source_digests import require_inherited_source
from aldsgd.training.signals import Stopped, TimeUp, has_hung_up, raise_stop, signals_as_exceptions
from experiments.running.configuration import Planned, RunConfig
from experiments.running.dispatch import (
    SKIPPED,
    named,
    stop_for_others,
    stop_requests,
    train_as_placed,
)
from experiments.running.forecast import LINE_SECONDS, Forecast, Pace
from experiments.running.gpu_schedule import GpuSchedule, is_gpu_failure
from experiments.running.options import Execution
from experiments.running.placement import Placement


def train_in_pool(entries: list[Planned], forecast: Forecast, *, started: float | None) -> None:
    """Train ``entries`` in worker processes, as the forecast has placed them.

    Raises ConfigError at the end if any of them failed.
    """
    failed = []
    with forecast.progress_bar():
        for count, (entry, error) in enumerate(_pooled(entries, forecast, started), start=1):
            failed += [f"{named(entry)} ({error})"] if error else []
            forecast.say_progress(f"[{count}/{len(entries)}]")
    if not failed:
        return
    advice = ""
    if any(KILLED in run for run in failed):
        advice = f", with {'--gpus' if forecast.execution.gpus else '--jobs'} 1 to use less memory"
    elif any("OutOfMemoryError" in run for run in failed):
        advice = ". Leave full GPUs out of CUDA_VISIBLE_DEVICES, or use a smaller --batch or --engine loop"
    raise ConfigError(
        f"{len(failed)} of {len(entries)} runs failed; first {failed[0]}. All others are complete; run the same "
        f"command again to retry the failed ones{advice}"
    )


def _pooled(entries: list[Planned], forecast: Forecast, started: float | None) -> Iterator[tuple[Planned, str | None]]:
    """Train ``entries`` in worker processes, and yield (entry, error or None) as each one ends.

    After a signal, or at the time limit counted from ``started``, every run under way writes a checkpoint. Then
    ``Stopped`` or ``TimeUp`` is raised.
    """
    from experiments.running.samples import content

    placement, execution = forecast.placement, forecast.placement.common
    own = {config.dataset for *_, config in entries if ":" in config.dataset and not own_data(config.dataset)}
    tasks = [(*entry, content(entry[2], execution) if entry[2].dataset in own else None) for entry in entries]
    stop: Stopped | TimeUp | None = None
    refusals: Counter[str] = Counter()

    def on_note(task: tuple, note: Pace | Warning | str) -> None:
        if isinstance(note, Warning):
            warnings.warn(note, stacklevel=1)
        elif isinstance(note, str):
            forecast.say(f"{named(task)}: {note}")
        else:
            forecast.measured(task[2], note)

    with stop_requests(execution) as request:

        def signalled() -> int:
            return request.pending() or (stop.number if isinstance(stop, Stopped) else 0)

        groups = placement.gpu_groups()
        pool = Pool(0 if groups else min(execution.jobs, len(entries)), work, placement, started)
        try:
            gpus = GpuSchedule(pool, groups) if groups else None
            take = gpus.take if gpus else None
            for task, seconds, error in pool.run(tasks, on_note=on_note, cancelled=signalled, take=take):
                entry, config = task[:3], task[2]
                where = f" on {gpus.describe(task, placement.of(config).processes)}" if gpus else ""
                retry = gpus.finish(task, error, may_retry=not (stop or signalled())) if gpus else ""
                if isinstance(error, Stopped | TimeUp):
                    stop = stop if isinstance(stop, Stopped) else error
                    pool.waiting.clear()
                    if error.saved:
                        forecast.say(f"{named(entry)}: checkpoint written {error.saved}")
                elif isinstance(error, Busy):
                    refusals[config.key] += 1
                    if refusals[config.key] == 1 and stop is None and not signalled():
                        forecast.say(f"{named(entry)}: {SKIPPED}")
                        pool.waiting.insert(0, task)  # tried once more, after all others
                elif retry:
                    forecast.say(f"{named(entry)} (FAILED{where}: {error}); {retry}")
                elif not (error and signalled()):  # else the signal has ended a process that was still starting
                    outcome = f"FAILED{where}: {error}" if error else f"{seconds:.1f} s{where}"
                    forecast.say(f"{named(entry)} ({outcome})")
                    forecast.finished(config)
                    yield entry, error
            pool.close(patience=30)
        except BaseException:
            pool.close(patience=0)
            raise
        if number := signalled():
            raise_stop(number)
        if stop is not None:
            raise TimeUp()
        stop_for_others(sum(count > 1 for count in refusals.values()))


def work(connection: Connection, placement: Placement, started: float | None) -> None:
    """What a process of the pool does: train one entry after another, until told to stop or left alone."""
    with importing_torch():
        import torch

        from aldsgd.workers.precision import prepare_device
        from experiments.running.samples import content

    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C reaches the whole group; the runner stops its workers
    survive_closed_terminal(has_hung_up)
    avoid_tqdm_semaphore()
    execution = placement.common
    if not execution.all_cores or execution.jobs > 1:
        torch.set_num_threads(execution.threads or 1)
    store, sending = RunStore(execution.results), threading.Lock()
    # The epochs of runs side by side would fill the screen.
    quiet = execution.quiet or execution.gpus is None or execution.jobs > 1

    def report(message: object) -> None:
        with sending, suppress(ConnectionError):  # the runner is gone, which the next step will notice
            connection.send(message)

    def pass_on(message: Warning | str, *_args: object, **_kwargs: object) -> None:
        """Let the runner print a warning, so that it appears once for all processes."""
        report(message if isinstance(message, DisconnectedWarning) else UserWarning(str(message)))

    warnings.showwarning = pass_on

    def give_up(error: Exception) -> None:
        report((0.0, _describe(error)))
        os._exit(1)

    def placed(config: RunConfig) -> Execution:
        planned = placement.of(config)
        if planned.gpus and "," not in os.environ[VISIBLE]:  # after a failure, a group of GPUs is split
            planned = replace(planned, processes=1)
        return replace(planned, quiet=quiet)

    with suppress(EOFError, ConnectionError, Stopped), signals_as_exceptions(), stop_requests(execution) as request:
        # During a task the connection is readable only if the runner asks to stop, or has died.
        request.cancelled = connection.poll
        for *_, config, samples in iter(connection.recv, None):
            began, name = time.perf_counter(), config.dataset
            error: str | BaseException | None = None
            try:
                require_inherited_source()
                if samples is not None and content(config, execution) != samples:
                    raise ConfigError(
                        f"{name} gives other samples in each process; seed the random numbers in its module"
                    )
                prepare_device(execution.device, execution.deterministic)
                apart = LINE_SECONDS if len(placement.by_key) > 1 else 0.0
                display: dict[str, Any] = {"on_pace": report, "say": report, "apart": apart}
                train_as_placed(store, config, placed(config), started=started, give_up=give_up, **display)
            except (Stopped, TimeUp, Busy) as stop:
                error = stop
            except Exception as caught:
                error = _describe(caught)
                expected = isinstance(caught, ConfigError | OSError | MemoryError)
                if execution.all_cores and not (expected or execution.gpus and is_gpu_failure(error)):
                    traceback.print_exc()  # as in one process, since the user did not ask for a pool
            report((time.perf_counter() - began, error))


def _describe(error: Exception) -> str:
    """Return the type of an error and its first line."""
    # When the memory runs out, torch adds a paragraph on its allocator, and calls the only visible GPU "GPU 0".
    line = re.sub(r"GPU \d+ has (a total capacity of .*? is free).*", r"The GPU has \1", str(error).partition("\n")[0])
    return f"{type(error).__name__}: {line}".strip()
