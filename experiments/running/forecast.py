"""Tell the user what a command is going to train and how long that will take, and correct this while it trains.

This module does not import torch, which alone takes seconds to load.
"""

import os
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from importlib.util import find_spec
from typing import Any

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount
from aldsgd.training.watching import WIDTH
from experiments.running import estimate
from experiments.running.configuration import Planned, RunConfig
from experiments.running.default_device import PATIENCE_SECONDS, with_chosen_gpus
from experiments.running.estimate import DAY, REFERENCE_GPU, kind_of, on_gpu, roughly, total_seconds
from experiments.running.gpus import idle_gpus_note
from experiments.running.options import Execution, launched
from experiments.running.placement import Job, jobs_of, place

#: A run reports its speed after so many seconds and steps, again at this interval, and after its last step.
MEASURE_SECONDS, MEASURE_STEPS = 10.0, 3
#: Without a bar, the progress is printed at most once in so many seconds.
LINE_SECONDS = 60.0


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


class Forecast:
    """The time that the jobs of a command will take, and the display of their progress."""

    def __init__(self, jobs: Sequence[Job], execution: Execution) -> None:
        self.placement, self.execution = place(jobs, execution), execution
        self._jobs = {job.config.key: job for job in jobs}
        self._left = {job.config.key: job.left for job in jobs}
        # Measured time divided by expected time: for each kind of run, and for the kinds not measured yet.
        self._factors: dict[tuple, float] = {}
        self._machine_factor = 1.0
        self._next_line_at = 0.0
        self._advice: set[str] = set()
        self._bar: Any = None

    def revised(self, jobs: Sequence[Job], execution: Execution) -> "Forecast":
        """Return the forecast for the inspected jobs, and announce it if it has other hardware than this one."""
        final = Forecast(jobs, execution)
        final._advice = self._advice
        if jobs and final._hardware() != self._hardware():
            final.announce()
        final._advise()  # only now is the cost of a custom model known
        return final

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
            self._bar.set_description_str(f"about {roughly(self.seconds())} left for {amount(len(self._left), 'run')}")

    def say(self, line: str) -> None:
        """Print a line, above the bar if there is one."""
        (print if self._bar is None else self._bar.write)(line)
        sys.stdout.flush()

    def say_progress(self, progress: str) -> None:
        """Print the progress and the time left, unless the bar shows them."""
        if self._bar is None and not self.execution.quiet:
            self.say(f"{progress} about {roughly(self.seconds())} left")

    def share_done(self) -> float:
        """Return the finished share of all runs, including the steps of those that are under way."""
        return 1 - sum(self._left.values()) / max(len(self._jobs), 1)

    def seconds(self) -> float:
        """Return the expected seconds until all runs are complete."""
        return total_seconds([self._seconds_left(key) for key in self._left], self.placement.at_once)

    def _seconds_left(self, key: str) -> float:
        factor = self._factors.get(kind_of(self._jobs[key].config), self._machine_factor)
        return self._left[key] * self._expected(key) * factor

    def _expected(self, key: str) -> float:
        """Return the seconds of a whole run, before any measurement."""
        return self.placement.durations[key] / self._jobs[key].left

    def announce(self) -> None:
        """Print the number of runs, the device and the rough total time."""
        line = f"{amount(len(self._left), 'run')} to train on {self._hardware()}"
        if any(estimate.is_predictable(job.config) for job in self._jobs.values()):
            basis = f"at the speed of an {REFERENCE_GPU}" if on_gpu(self.execution) else "a rough estimate"
            self.say(f"{line}: about {roughly(self.seconds())} in total ({basis})")
            self._advise()
        else:
            self.say(f"{line}; the time will be estimated once some steps have been timed")
        if self.execution.may_choose_gpu and on_gpu(self.execution):
            self.say(f"device: {self.execution.device}, which is idle and faster (--device cpu keeps the CPU)")

    def _hardware(self) -> str:
        jobs, processes = self.placement.at_once, max(launched(), self.placement.most_processes)
        if self.execution.gpus is not None:
            return amount(jobs * processes, "GPU") + (", which share the workers of each run" if processes > 1 else "")
        words = "the GPU" if on_gpu(self.execution) else "the CPU"
        words += f" in {processes} processes" if processes > 1 else ""
        return f"{words}, {jobs} at a time" if jobs > 1 else words

    def _advise(self) -> None:
        """Say once which GPUs a long job leaves idle, and how to shorten a very long one."""
        notes = []
        if any(job.is_long for job in self._jobs.values()) or self.seconds() > PATIENCE_SECONDS:
            notes.append(idle_gpus_note(self.execution, used=self.placement.at_once * self.placement.most_processes))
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
        self._factors[kind_of(config)] = factor = seconds / self._expected(key)
        if estimate.is_predictable(config):
            self._machine_factor = factor
        self._left[key] = 1 - pace.done / pace.steps
        self._redraw()
        if pace.done < pace.steps and time.perf_counter() >= self._next_line_at:
            self._next_line_at = time.perf_counter() + LINE_SECONDS
            self.say_progress(f"{100 * self.share_done():.1f} % done at {1000 * pace.step_seconds:,.1f} ms per step:")
            self._advise()

    def finished(self, config: RunConfig) -> None:
        """Remove a run from the estimate."""
        self._left.pop(config.key, None)
        self._redraw()


def announce(name: str, entries: Sequence[Planned], execution: Execution) -> Forecast:
    """Print how many runs of an experiment are missing and how long they will take, and on which device.

    Prints nothing if a configuration cannot be read. The caller's own checks report that, in all processes together.
    """
    if os.environ.get("RANK", "0") != "0" or not os.environ.get("WORLD_SIZE", "1").isdecimal():
        return Forecast([], execution)  # only rank 0 prints, and a wrong environment is reported when the ranks meet
    try:
        store, complete, missing = RunStore(execution.results), list[RunConfig](), list[RunConfig]()
        for *_, config in entries:
            config.hold()
            (complete if store.load(config.record()) else missing).append(config)
        jobs = jobs_of(missing, execution, complete)
        # Otherwise the runner decides between the CPU and a GPU, once it has the data.
        if on_gpu(execution) or all(map(estimate.is_predictable, missing)):
            execution = with_chosen_gpus(jobs, execution)
        forecast = Forecast(jobs, execution)
    except ConfigError:
        return Forecast([], execution)
    forecast.say(f"{name}: {amount(len(entries), 'run')}, {len(complete)} already complete in {execution.results}")
    if missing:
        forecast.announce()
    return forecast
