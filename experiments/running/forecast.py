"""Tell the user what a command is going to train and how long that will take, and correct this while it trains.

This module does not import torch, which alone takes seconds to load.
"""

import os
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from importlib.util import find_spec
from typing import Any

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount
from aldsgd.training.watching import WIDTH
from experiments.running import estimate
from experiments.running.configuration import Planned, RunConfig
from experiments.running.default_device import (
    PATIENCE_SECONDS,
    is_compared_with_the_cpu,
    with_chosen_gpus,
)
from experiments.running.estimate import DAY, REFERENCE_GPU, kind_of, on_gpu, roughly, run_seconds, total_seconds
from experiments.running.gpus import idle_gpus_note
from experiments.running.options import Execution, launched
from experiments.running.placement import Job, Placement, place

#: A run reports its speed after so many seconds and steps, again at this interval, and after its last step.
MEASURE_SECONDS, MEASURE_STEPS = 10.0, 3
#: The total is announced again if it is off by this factor, but at most once in so many seconds.
TOLERANCE, REPEAT_SECONDS = 1.25, 60.0


@dataclass(frozen=True)
class Pace:
    """The measured speed of a run that is under way: ``done`` of its ``steps`` are taken."""

    step_seconds: float
    done: int
    steps: int


class Stopwatch:
    """Times the steps of a run and reports a ``Pace`` now and then. Call it after each step, with its number.

    The first step, which may compile or warm up, is not counted.

    Args:
        steps: the number of steps of the whole run.
        report: receives each measurement.
        evaluation_seconds: returns the time that the run has spent on evaluations, which is not counted either.
    """

    def __init__(self, steps: int, report: Callable[[Pace], None], evaluation_seconds: Callable[[], float]) -> None:
        self.steps, self.report, self.evaluation_seconds = steps, report, evaluation_seconds
        self._first: tuple[int, float] | None = None
        self._reported_at = 0.0

    def __call__(self, step: int) -> None:
        now = time.perf_counter()
        is_due = now - self._reported_at >= MEASURE_SECONDS or step + 1 == self.steps
        if self._first is None:
            self._first, self._reported_at = (step, now - self.evaluation_seconds()), now
        elif is_due and step - self._first[0] >= MEASURE_STEPS:
            self._reported_at = now
            seconds = now - self.evaluation_seconds() - self._first[1]
            self.report(Pace(seconds / (step - self._first[0]), min(step + 1, self.steps), self.steps))


def missing_runs(store: RunStore, entries: Iterable[Planned]) -> list[Planned]:
    """Return the entries whose runs are not complete in the store."""
    return [entry for entry in entries if store.load(entry[2].record()) is None]


class Forecast:
    """The time that the ``missing`` runs of a command will take, and the display of their progress."""

    def __init__(self, missing: Sequence[Planned], execution: Execution) -> None:
        self.configs = {config.key: config for *_, config in missing}
        store = RunStore(execution.results)
        jobs = [Job.from_store(store, config) for config in self.configs.values()]
        # Otherwise the runner decides between the CPU and a GPU, once it has the data.
        if on_gpu(execution) or all(map(estimate.is_predictable, self.configs.values())):
            execution = with_chosen_gpus(jobs, execution)
        self._adopt(jobs, place(jobs, execution))
        # Measured time divided by expected time: for each kind of run, and for the kinds not measured yet.
        self._factors: dict[tuple, float] = {}
        self._machine_factor = 1.0
        self._announced_end: float | None = None
        self._announced_at = 0.0
        self._advice: set[str] = set()
        self._bar: Any = None

    def _adopt(self, jobs: Sequence[Job], placement: Placement) -> None:
        self.placement = placement
        self.execution = replace(placement.common, jobs=max(1, min(placement.common.jobs, len(jobs))))
        self._left = {job.config.key: job.left for job in jobs}
        self._has_long_run = any(job.is_long for job in jobs)
        self._expected = {}
        for job in jobs:
            placed = replace(placement.of(job.config), jobs=self.execution.jobs)
            self._expected[job.config.key] = run_seconds(job.config, placed, job.workload)

    def revise(self, jobs: Sequence[Job], placement: Placement) -> None:
        """Take the final placement of the runs, and announce it if it is not the expected one."""
        announced = self._hardware()
        self._adopt([job for job in jobs if job.config.key in self.configs], placement)
        if self._left and self._hardware() != announced:
            self.announce()
        self._advise()  # only now is the cost of a custom model known

    @contextmanager
    def progress_bar(self, *, wanted: bool = True) -> Iterator[None]:
        """Show the progress of all runs together within the block, if there is a terminal and tqdm is installed."""
        if wanted and self._left and not self.execution.quiet and sys.stderr.isatty() and find_spec("tqdm"):
            from tqdm import tqdm

            self._bar = tqdm(total=1, ncols=WIDTH, bar_format="{percentage:3.0f}%|{bar}| {desc}", leave=False)
            self._redraw()
        with nullcontext() if self._bar is None else self._bar:
            yield

    def _redraw(self) -> None:
        if self._bar is not None:
            self._bar.n = self.share_done()
            self._bar.set_description_str(self._time_left())

    def say(self, line: str) -> None:
        """Print a line, above the bar if there is one."""
        (print if self._bar is None else self._bar.write)(line)
        sys.stdout.flush()

    def say_progress(self, progress: str) -> None:
        """Print the progress and the time left, unless the bar shows them."""
        if self._bar is None and not self.execution.quiet:
            self.say(f"{progress} about {roughly(self.seconds())} left")

    def _time_left(self) -> str:
        return f"about {roughly(self.seconds())} left for {amount(len(self._left), 'run')}"

    def share_done(self) -> float:
        """Return the finished share of all runs, including the steps of those that are under way."""
        return 1 - sum(self._left.values()) / max(len(self._expected), 1)

    def seconds(self) -> float:
        """Return the expected seconds until all runs are complete."""
        return total_seconds([self._seconds_left(key) for key in self._left], self.execution.jobs)

    def _seconds_left(self, key: str) -> float:
        factor = self._factors.get(kind_of(self.configs[key]), self._machine_factor)
        return self._left[key] * self._expected[key] * factor

    def announce(self) -> None:
        """Print the number of runs, the device and the rough total time."""
        if not self._left:
            self.say("0 runs to train")
            return
        line = f"{amount(len(self._left), 'run')} to train on {self._hardware()}"
        if any(map(estimate.is_predictable, self.configs.values())):
            basis = f"at the speed of an {REFERENCE_GPU}" if on_gpu(self.execution) else "a rough estimate"
            self.say(f"{line}: about {roughly(self.seconds())} in total ({basis})")
            self._advise()
        else:
            self.say(f"{line}; the time will be estimated once some steps have been timed")
        if self.execution.may_choose_gpu and on_gpu(self.execution):
            self.say(f"device: {self.execution.device}, which is idle and faster (--device cpu keeps the CPU)")

    def _hardware(self) -> str:
        jobs, processes = self.execution.jobs, max(launched(), self.placement.most_processes)
        if self.execution.gpus is not None:
            return amount(jobs * processes, "GPU") + (", which share the workers of each run" if processes > 1 else "")
        words = "the GPU" if on_gpu(self.execution) else "the CPU"
        words += f" in {processes} processes" if processes > 1 else ""
        return f"{words}, {jobs} at a time" if jobs > 1 else words

    def _advise(self) -> None:
        """Say once which GPUs a long job leaves idle, and how to shorten a very long one."""
        notes = []
        if self._has_long_run or self.seconds() > PATIENCE_SECONDS:
            notes.append(idle_gpus_note(self.execution, used=self.execution.jobs * self.placement.most_processes))
        if self.seconds() > DAY:
            notes.append("This takes over a day. Cheaper choices: a smaller --preset, fewer --seeds, or more GPUs.")
        for note in notes:
            if note and note not in self._advice:
                self._advice.add(note)
                self.say(note)

    def measured(self, config: RunConfig, pace: Pace) -> None:
        """Correct the estimate with the speed of a run that is under way."""
        if (key := config.key) not in self._left:
            return
        training = pace.step_seconds * pace.steps * (1 + estimate.evaluation_share(config))
        seconds = estimate.setup_seconds(self.execution) + training
        self._factors[kind_of(config)] = factor = seconds / self._expected[key]
        if estimate.is_predictable(config):
            self._machine_factor = factor
        self._left[key] = 1 - pace.done / pace.steps
        self._redraw()
        self._correct(1000 * pace.step_seconds)

    def finished(self, config: RunConfig) -> None:
        """Remove a run from the estimate."""
        self._left.pop(config.key, None)
        self._redraw()

    def _correct(self, step_ms: float) -> None:
        now, seconds = time.perf_counter(), self.seconds()
        if self.execution.quiet or seconds <= REPEAT_SECONDS / 2:
            return
        if self._announced_end is not None:
            close = 1 / TOLERANCE <= (self._announced_end - now) / seconds <= TOLERANCE
            if close or now - self._announced_at < REPEAT_SECONDS:
                return
        self._announced_at, self._announced_end = now, now + seconds
        self.say(f"measured {step_ms:,.{0 if step_ms >= 10 else 1}f} ms per step: {self._time_left()}")
        self._advise()


def announce(name: str, entries: Sequence[Planned], execution: Execution) -> Forecast:
    """Print how many runs of an experiment are missing and how long they will take, and on which device.

    Prints nothing if a configuration cannot be read. The caller's own checks report that, in all processes together.
    """
    if os.environ.get("RANK", "0") != "0" or not os.environ.get("WORLD_SIZE", "1").isdecimal():
        return Forecast([], execution)  # only rank 0 prints, and a wrong environment is reported when the ranks meet
    try:
        for *_, config in entries:
            config.hold()
        missing = missing_runs(RunStore(execution.results), entries)
        if execution.may_choose_gpu and is_compared_with_the_cpu(RunStore(execution.results), entries, missing):
            execution = replace(execution, may_choose_gpu=False)
        forecast = Forecast(missing, execution)
    except ConfigError:
        return Forecast([], execution)
    complete = len(entries) - len(missing)
    print(f"{name}: {amount(len(entries), 'run')}, {complete} already complete in {execution.results}", flush=True)
    if missing:
        forecast.announce()
    return forecast
