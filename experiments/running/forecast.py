"""Tell the user what a command is going to train and how long that will take, and correct this while it trains.

This module does not import torch, which alone takes seconds to load.
"""

import os
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount
from experiments.running import estimate
from experiments.running.configuration import Planned, RunConfig
from experiments.running.estimate import DAY, on_gpu, roughly, run_seconds, total_seconds
from experiments.running.gpus import idle_gpus_note
from experiments.running.options import Execution, launched
from experiments.running.placement import LONG_SECONDS, Job, Placement, place

#: A run reports its speed after so many seconds and steps, and then again at this interval.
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
        if self._first is None:
            self._first, self._reported_at = (step, now - self.evaluation_seconds()), now
        elif now - self._reported_at >= MEASURE_SECONDS and step - self._first[0] >= MEASURE_STEPS:
            self._reported_at = now
            seconds = now - self.evaluation_seconds() - self._first[1]
            self.report(Pace(seconds / (step - self._first[0]), min(step + 1, self.steps), self.steps))


def missing_runs(store: RunStore, entries: Iterable[Planned]) -> list[Planned]:
    """Return the entries whose runs are not complete in the store."""
    return [entry for entry in entries if store.load(entry[2].record()) is None]


def kind_of(config: RunConfig) -> tuple:
    """Return what runs must share for the measured speed of one to apply to the others."""
    return config.model, config.dataset, config.workers, config.batch


class Forecast:
    """The time that the ``missing`` runs of a command will take. ``say`` prints its lines."""

    def __init__(self, missing: Sequence[Planned], execution: Execution) -> None:
        self.configs = {config.key: config for *_, config in missing}
        self.store = RunStore(execution.results)
        self.say: Callable[[str], None] = partial(print, flush=True)
        jobs = [Job.from_store(self.store, config) for config in self.configs.values()]
        self._adopt(jobs, place(jobs, execution))
        self._resumed = {job.config.key for job in jobs if job.left < 1 or job.engine}
        # Measured time divided by expected time: for each kind of run, and for the kinds not measured yet.
        self._factors: dict[tuple, float] = {}
        self._machine_factor = 1.0
        self._announced_end: float | None = None
        self._announced_at = 0.0
        self._advice: set[str] = set()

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
        announced = self._hardware(), self._engine()
        self._adopt([job for job in jobs if job.config.key in self.configs], placement)
        if self._left and (self._hardware(), self._engine()) != announced:
            self.announce()
        self._advise()  # only now is the cost of a custom model known

    def runs_done(self) -> float:
        """Return the number of finished runs plus the finished shares of the others."""
        return len(self._expected) - sum(self._left.values())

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
            basis = "a guess until some steps have been timed" if on_gpu(self.execution) else "a rough estimate"
            self.say(f"{line}: about {roughly(self.seconds())} in total ({basis})")
            self._advise()
        else:
            self.say(f"{line}; the time will be estimated once some steps have been timed")
        if engine := self._engine():
            self.say(engine)

    def _hardware(self) -> str:
        jobs, processes = self.execution.jobs, max(launched(), self.placement.most_processes)
        if self.execution.gpus is not None:
            return amount(jobs * processes, "GPU") + (", which share the workers of each run" if processes > 1 else "")
        words = "the GPU" if on_gpu(self.execution) else "the CPU"
        words += f" in {processes} processes" if processes > 1 else ""
        return f"{words}, {jobs} at a time" if jobs > 1 else words

    def _engine(self) -> str:
        chosen = sum(each.engine == "fused" and bool(each.engine_reason) for each in self.placement.by_key.values())
        return f"engine: fused for {amount(chosen, 'run')} (--engine loop uses plain PyTorch)" if chosen else ""

    def _advise(self) -> None:
        """Say once which GPUs a long job leaves idle, and how to shorten a very long one."""
        notes = []
        if self._has_long_run or self.seconds() >= LONG_SECONDS:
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
        seconds = pace.step_seconds * pace.steps * (1 + estimate.evaluation_share(config))
        self._factors[kind_of(config)] = factor = seconds / self._expected[key]
        if estimate.is_predictable(config):
            self._machine_factor = factor
        self._left[key] = 1 - pace.done / pace.steps
        milliseconds = 1000 * pace.step_seconds
        self._correct(f"measured {milliseconds:,.{0 if milliseconds >= 10 else 1}f} ms per step")

    def finished(self, config: RunConfig, seconds: float | None = None) -> None:
        """Remove a run from the estimate. ``seconds``: how long it trained, without the start-up."""
        key = config.key
        if self._left.pop(key, None) is not None and seconds is not None and key not in self._resumed:
            self._factors[kind_of(config)] = seconds / self._expected[key]
            self._correct(f"the last run took {roughly(seconds)}")

    def _correct(self, measurement: str) -> None:
        now, seconds = time.perf_counter(), self.seconds()
        if self.execution.quiet or seconds <= REPEAT_SECONDS / 2:
            return
        if self._announced_end is not None:
            close = 1 / TOLERANCE <= (self._announced_end - now) / seconds <= TOLERANCE
            if close or now - self._announced_at < REPEAT_SECONDS:
                return
        self._announced_at, self._announced_end = now, now + seconds
        self.say(f"{measurement}: about {roughly(seconds)} left for {amount(len(self._left), 'run')}")
        self._advise()


def announce(name: str, entries: Sequence[Planned], execution: Execution) -> Forecast:
    """Print how many runs of an experiment are missing and how long they will take.

    Prints nothing if a configuration cannot be read. The caller's own checks report that, in all processes together.
    """
    if os.environ.get("RANK", "0") != "0" or not os.environ.get("WORLD_SIZE", "1").isdecimal():
        return Forecast([], execution)  # only rank 0 prints, and a wrong environment is reported when the ranks meet
    try:
        for *_, config in entries:
            config.hold()
        missing = missing_runs(RunStore(execution.results), entries)
        forecast = Forecast(missing, execution)
    except ConfigError:
        return Forecast([], execution)
    complete = len(entries) - len(missing)
    print(f"{name}: {amount(len(entries), 'run')}, {complete} already complete in {execution.results}", flush=True)
    if missing:
        forecast.announce()
    return forecast
