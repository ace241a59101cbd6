"""Tell the user what a command is going to train and how long that will take, and correct this while it trains.

This module does not import torch, which alone takes seconds to load.
"""

import os
import re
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
from experiments.running.options import Execution, launched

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


def checkpointed_epochs(store: RunStore, config: RunConfig) -> int | None:
    """Return the epochs that a run's newest checkpoint has completed, judging by its name; None if there is none."""
    with suppress(OSError):
        names = os.listdir(store.root / "checkpoints" / store.stem(config.record()))
        epochs = [int(match[1]) for name in names if (match := re.match(r"epoch-([0-9]{1,9})", name))]
        return max((done for done in epochs if done < config.epochs), default=None)
    return None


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
        self.execution = replace(execution, jobs=max(1, min(execution.jobs, len(self.configs))))
        self.store, self.presets = RunStore(execution.results), presets or {}
        self.say: Callable[[str], None] = partial(print, flush=True)
        prior = prior or partial(run_seconds, execution=self.execution)
        self._expected = {key: prior(config) for key, config in self.configs.items()}
        started = (self.store.root / "checkpoints").is_dir()
        epochs = {key: checkpointed_epochs(self.store, each) if started else None for key, each in self.configs.items()}
        self._left = {key: 1 - (epochs[key] or 0) / max(config.epochs, 1) for key, config in self.configs.items()}
        self._resumed = {key for key, done in epochs.items() if done is not None}
        # Measured time divided by expected time: for each kind of run, and for the kinds not measured yet.
        self._factors: dict[tuple, float] = {}
        self._machine_factor = 1.0
        self._announced_end: float | None = None
        self._announced_at, self._advised = 0.0, False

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
        if not any(map(estimate.is_predictable, self.configs.values())):
            self.say(f"{line}; the time will be estimated once some steps have been timed")
            return
        basis = "a guess until some steps have been timed" if on_gpu(self.execution) else "a rough estimate"
        self.say(f"{line}: about {roughly(self.seconds())} in total ({basis})")
        self._advise()

    def _hardware(self) -> str:
        execution = self.execution
        words = f"the GPU ({execution.device})" if on_gpu(execution) else execution.device
        if execution.device == "cpu":
            words = "the CPU"
        if launched() > 1:
            return f"{'GPUs' if on_gpu(execution) else words} in {launched()} processes"
        return words + (f", {execution.jobs} at a time" if execution.jobs > 1 else "")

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
        """Remove a run from the estimate. ``seconds``: how long this command has trained it."""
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
            seconds = [self._seconds_left(key) for key in self._left if self.configs[key].seed == seed]
            effect = f"about {roughly(total_seconds(seconds, execution.jobs))}; one seed instead of {len(seeds)}"
            choices.append((f"--seeds {seed}", effect))
        if on_gpu(execution):
            return choices

        def scaled(other: Execution) -> float:
            before, after = (sum(run_seconds(config, how) for config in configs) for how in (execution, other))
            return total * after / before

        fusable = [config.model in estimate.FUSED_SAMPLE_MS and config.precision == "float32" for config in configs]
        if (
            execution.engine != "fused"
            and all(fusable)
            and (fused := scaled(replace(execution, engine="fused"))) < total
        ):
            choices.append(("--engine fused", f"about {roughly(fused)}; needs a C++ compiler"))
        elif execution.engine != "fused" and any(fusable) and not all(fusable):
            names = sorted({config.model for config in configs} & estimate.FUSED_SAMPLE_MS.keys())
            choices.append(("--engine fused", f"about twice as fast on one core, but runs only {', '.join(names)}"))
        jobs = min(estimate.cores(), len(configs))
        if execution.jobs == launched() == 1 and jobs > 1:
            seconds_with_jobs = scaled(replace(execution, jobs=jobs)) / jobs
            choices.append((f"--jobs {jobs}", f"about {roughly(seconds_with_jobs)}; one run per core"))
        gpu_seconds = sum(run_seconds(config, replace(execution, device="cuda", jobs=1)) for config in configs)
        guess = f"about {roughly(gpu_seconds)} on a GPU (a guess)"
        return [*choices, ("--device cuda", guess if all(map(estimate.is_predictable, configs)) else "on a GPU")]

    def _smaller_presets(self) -> list[tuple[str, str]]:
        own = total_seconds([run_seconds(config, self.execution) for config in self.configs.values()], 1)
        presets = []
        for name, entries in self.presets.items():
            with suppress(ConfigError):  # a preset may need a learning-rate search that is not recorded
                configs = {config.key: config for *_, config in entries()}
                complete = self.store.found(configs)
                seconds = [
                    run_seconds(config, self.execution) for key, config in configs.items() if key not in complete
                ]
                if sum(seconds) < own and configs.keys().isdisjoint(self.configs):
                    presets.append((total_seconds(seconds, self.execution.jobs) * self._machine_factor, name))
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
