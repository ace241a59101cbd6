"""Tell the user what a command is going to train and how long that will take, and correct this while it trains.

This module does not import torch, which alone takes seconds to load.
"""

import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, amount
from experiments.running import estimate
from experiments.running.configuration import RunConfig
from experiments.running.estimate import DAY, on_gpu, roughly, run_seconds, total_seconds
from experiments.running.gpus import expected_gpu_count, idle_gpus_note
from experiments.running.interrupted import checkpointed_epochs
from experiments.running.options import Execution, launched
from experiments.running.placement import LONG_SECONDS, Job, Placement, place

#: One run of an experiment: the label of its curve or table row, its seed, and its configuration.
Planned = tuple[str, int, RunConfig]
#: The name of each preset of a script -> a function that returns its runs.
Presets = Mapping[str, Callable[[], Sequence[Planned]]]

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
    """The time that the remaining runs of a command will take.

    Args:
        missing: the runs to train.
        execution: how they are trained.
        presets: the other presets of the script, of which the cheaper ones are suggested.
        prior: returns the expected seconds of a run before any measurement; by default ``estimate.run_seconds``.

    Attributes:
        say: prints a line.
    """

    def __init__(
        self,
        missing: Sequence[Planned],
        execution: Execution,
        *,
        presets: Presets | None = None,
        prior: Callable[[RunConfig], float] | None = None,
    ) -> None:
        self.configs = {config.key: config for *_, config in missing}
        self._requested, self._prior = execution, prior
        self.store, self.presets = RunStore(execution.results), presets or {}
        self.say: Callable[[str], None] = partial(print, flush=True)
        jobs = [Job.from_store(self.store, config) for config in self.configs.values()]
        self._adopt(jobs, place(jobs, execution))
        started = (self.store.root / "checkpoints").is_dir()
        epochs = {key: checkpointed_epochs(self.store, each) if started else None for key, each in self.configs.items()}
        self._left = {key: 1 - (epochs[key] or 0) / max(config.epochs, 1) for key, config in self.configs.items()}
        self._resumed = {key for key, done in epochs.items() if done is not None}
        # Measured time divided by expected time: for each kind of run, and for the kinds not measured yet.
        self._factors: dict[tuple, float] = {}
        self._machine_factor = 1.0
        self._announced_end: float | None = None
        self._announced_at, self._advised, self._mentioned_gpus = 0.0, False, False

    def _adopt(self, jobs: Sequence[Job], placement: Placement) -> None:
        self.placement, self._jobs = placement, jobs
        self._kept_plain = sum(job.is_long and job.workload.fusable and job.engine in ("auto", "loop") for job in jobs)
        self.execution = replace(placement.common, jobs=max(1, min(placement.common.jobs, len(jobs))))
        self._expected = {job.config.key: self._expect(job) for job in jobs}

    def _expect(self, job: Job) -> float:
        execution = replace(self.placement.of(job.config), jobs=self.execution.jobs)
        if self._prior and execution.engine == self._requested.engine and execution.processes == 1:
            return self._prior(job.config)
        return run_seconds(job.config, execution, job.workload)

    def revise(self, jobs: Sequence[Job], placement: Placement) -> None:
        """Take the final placement of the runs, and announce it if it is not the expected one."""
        announced = self._hardware(), self._engine()
        self._adopt(jobs, placement)
        self._left = {key: share for key, share in self._left.items() if key in self._expected}
        if self._left and (self._hardware(), self._engine()) != announced:
            self.announce()
        self._mention_idle_gpus()  # only now is the cost of a custom model known

    def expected(self, config: RunConfig) -> float:
        """Return the seconds that a whole run was expected to take before any measurement."""
        return self._expected[config.key]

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
        line = f"{amount(len(self._left), 'run')} to train on {self._hardware()}"
        if not self._left:
            self.say("0 runs to train")
            return
        if any(map(estimate.is_predictable, self.configs.values())):
            basis = "a guess until some steps have been timed" if on_gpu(self.execution) else "a rough estimate"
            self.say(f"{line}: about {roughly(self.seconds())} in total ({basis})")
            self._mention_idle_gpus()
            self._advise()
        else:
            self.say(f"{line}; the time will be estimated once some steps have been timed")
            self._mention_idle_gpus()
        if engine := self._engine():
            self.say(engine)

    def _mention_idle_gpus(self) -> None:
        """Say once which GPUs stay idle: always with ``--gpus``, and otherwise if the job is long."""
        if self._mentioned_gpus or not self._left:
            return
        if self.execution.gpus is not None:
            note = self._explain_unused_gpus()
        elif any(job.is_long for job in self._jobs) or self.seconds() >= LONG_SECONDS:
            note = idle_gpus_note(self.execution)
        else:
            return
        self._mentioned_gpus = True
        if note:
            self.say(note)

    def _explain_unused_gpus(self) -> str:
        gpus, used = expected_gpu_count(self.execution), self.execution.jobs * self.placement.most_processes
        if used >= gpus:
            return ""
        cause = "a run's workers must be divided evenly among its GPUs"
        if not all(job.allows_processes for job in self._jobs):
            cause = "a run with a custom method, a custom data function or asynchronous workers stays on one GPU"
        return f"note: this command uses only {used} of the {gpus} GPUs, because {cause}"

    def _hardware(self) -> str:
        execution = self.execution
        if execution.gpus is not None:
            spread = self.placement.most_processes > 1
            count = execution.jobs * self.placement.most_processes
            gpus = amount(count, "GPU") + (f" ({', '.join(names)})" if (names := execution.gpu_names[:count]) else "")
            if spread:
                return f"{gpus}, which share the workers of each run"
            return gpus if count == 1 else f"{gpus}, one run on each at a time"
        words = f"the GPU ({execution.device})" if on_gpu(execution) else execution.device
        if execution.device == "cpu":
            words = "the CPU"
        if launched() > 1:
            return f"{'GPUs' if on_gpu(execution) else words} in {launched()} processes"
        counts = {each.processes for each in self.placement.by_key.values()} or {1}
        processes = f" in {'up to ' if len(counts) > 1 else ''}{max(counts)} processes" if max(counts) > 1 else ""
        if execution.jobs > 1:
            return f"{words}, {execution.jobs} at a time" + (f", each{processes}" if processes else "")
        return words + processes

    def _engine(self) -> str:
        if self._kept_plain and self._requested.engine == "auto" and not on_gpu(self._requested):
            return f"engine: plain PyTorch for {amount(self._kept_plain, 'resumed run')} (--engine fused is faster)"
        chosen = sum(each.engine == "fused" and bool(each.engine_reason) for each in self.placement.by_key.values())
        return f"engine: fused for {amount(chosen, 'run')} (--engine loop uses plain PyTorch)" if chosen else ""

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
        self._mention_idle_gpus()
        self._advise()

    def _advise(self) -> None:
        if self._advised or self.seconds() <= DAY:
            return
        self._advised, choices = True, self.cheaper_choices()
        width = max(len(option) for option, _ in choices)
        lines = [f"  {option:{width}}  {effect}".rstrip() for option, effect in choices]
        self.say("\n".join(["This will take more than a day. Cheaper choices:", *lines]))

    def cheaper_choices(self) -> list[tuple[str, str]]:
        """Return options that would take less time, each with the time that it would take."""
        total, execution = self.seconds(), self.execution
        configs = [self.configs[key] for key in self._left]
        choices = self._smaller_presets() or [
            ("a smaller --preset", "or fewer --epochs, if the script has that option")
        ]
        if len(seeds := dict.fromkeys(config.seed for config in configs)) > 1:
            seed = next(iter(seeds))
            share = self._plan_seconds([config for config in configs if config.seed == seed], self._requested)
            share /= self._plan_seconds(configs, self._requested)
            effect = f"about {roughly(total * share)}; one seed instead of {len(seeds)}"
            choices.append((f"--seeds {seed}", effect))
        if on_gpu(execution):
            return choices

        automatic = Execution(all_cores=True)
        ratio = self._plan_seconds(configs, automatic) / self._plan_seconds(configs, self._requested)
        if launched() == 1 and ratio < 1 / TOLERANCE:
            effect = f"about {roughly(total * ratio)}; without --engine, --jobs, --threads and OMP_NUM_THREADS"
            choices.append(("the defaults", effect))
        gpu_seconds = sum(run_seconds(config, replace(execution, device="cuda", jobs=1)) for config in configs)
        guess = f"about {roughly(gpu_seconds)} on a GPU (a guess)"
        return [*choices, ("--device cuda", guess if all(map(estimate.is_predictable, configs)) else "on a GPU")]

    def _plan_seconds(self, configs: Iterable[RunConfig], execution: Execution) -> float:
        return place([Job.from_store(self.store, config) for config in configs], execution).seconds

    def _smaller_presets(self) -> list[tuple[str, str]]:
        presets = []
        for name, entries in self.presets.items():
            with suppress(ConfigError):  # a preset may need a learning-rate search that is not recorded
                configs = {config.key: config for *_, config in entries()}
                complete = self.store.found(configs)
                seconds = self._plan_seconds((configs[key] for key in configs if key not in complete), self._requested)
                if seconds < self.placement.seconds and configs.keys().isdisjoint(self.configs):
                    presets.append((seconds * self._machine_factor, name))
        return [
            (f"--preset {name}", f"about {roughly(seconds)}" if seconds else "already recorded; prints the results")
            for seconds, name in sorted(presets, reverse=True)
        ]


def announce(
    name: str,
    entries: Sequence[Planned],
    execution: Execution,
    presets: Presets,
    prior: Callable[[RunConfig], float] | None = None,
) -> Forecast:
    """Print how many runs of an experiment are missing and how long they will take.

    Prints nothing if a configuration cannot be read. The caller's own checks report that, in all processes together.
    """
    if os.environ.get("RANK", "0") != "0" or not os.environ.get("WORLD_SIZE", "1").isdecimal():
        return Forecast([], execution)  # only rank 0 prints, and a wrong environment is reported when the ranks meet
    try:
        for *_, config in entries:
            config.hold()
        missing = missing_runs(RunStore(execution.results), entries)
        forecast = Forecast(missing, execution, presets=presets, prior=prior)
    except ConfigError:
        return Forecast([], execution)
    complete = len(entries) - len(missing)
    print(f"{name}: {amount(len(entries), 'run')}, {complete} already complete in {execution.results}", flush=True)
    if missing:
        forecast.announce()
    return forecast
