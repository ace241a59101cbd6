"""Train the runs of a comparison with ``train``, so that they may use any objects of the calling program."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from torch import nn

import aldsgd.baselines.discovery as discovery
from aldsgd.data.datasets import Data
from aldsgd.data.shards import steps_per_epoch
from aldsgd.data.tasks import Loss, task_of
from aldsgd.graphs import Topology
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.catalogue import Method, Setting
from aldsgd.records.runs import Run
from aldsgd.training.result import Result
from aldsgd.training.settings import Settings
from aldsgd.training.start_run import train
from aldsgd.training.watching import bar
from aldsgd.tuning.planning import TUNABLE
from aldsgd.tuning.search import Job, Scores, Search
from aldsgd.workers.optimizer import factor
from aldsgd.workers.virtual_workers import drawing


@dataclass(frozen=True)
class _GivenGraphs(Setting):
    """A setting whose graphs are objects, and not names."""

    given: tuple[Topology, ...] = ()

    @property
    def topologies(self) -> tuple[Topology, ...]:  # type: ignore[override]
        return self.given


@dataclass(frozen=True, kw_only=True)
class Problem:
    """What all runs of a comparison share: the entry of each method by its label, and arguments of ``compare``."""

    entries: Mapping[str, Method]
    build: Callable[[], nn.Module] | str
    data: Data
    graphs: tuple[Topology, ...]
    allow_disconnected: bool
    loss: Loss | None
    settings: Mapping[str, Any]

    def prepare(self, job: Job) -> tuple[Algorithm, dict[str, Any]]:
        """Return the method of a run, built as a command builds it, and its settings. Raises ConfigError."""
        given = {**self.settings, **{name: job.options[name] for name in TUNABLE if name in job.options}}
        settings, workers = Settings(**given, seed=job.seed), self.graphs[0].n
        steps = steps_per_epoch(len(self.data.train_inputs), workers, settings.batch)
        setting = _GivenGraphs(
            workers=workers,
            seed=job.seed,
            steps_per_epoch=steps,
            disconnected=self.allow_disconnected,
            epochs=settings.epochs,
            rate=lambda: partial(factor, settings, steps),
            given=self.graphs,
        )
        parts = discovery.nested_methods(self.entries[job.contender.label], job.options, None)
        with drawing("own method", job.seed):
            return discovery.build_nested(parts, setting), given | {"seed": job.seed}

    def train(self, job: Job) -> Result:
        method, settings = self.prepare(job)
        return train(method, self.build, self.data, loss=self.loss, **settings)


def _log_of(job: Job, result: Result) -> Run:
    """Return a run without its models. It has the command's name of its method, which decides its colour."""
    run = result.as_run(job.contender.label)
    return replace(run, config=run.config | {"method": job.contender.method, "core": job.contender.core})


def train_comparison(search: Search, problem: Problem, *, progress: bool) -> tuple[Scores, list[Run]]:
    """Train the trials and then the ``final_jobs``, and return the scores of the former and the logs of the latter."""
    on_validation = replace(problem, data=problem.data.held_out(search.validation))
    metric, higher_is_better = next(iter(task_of(problem.data, problem.loss).metrics.items()))
    jobs = search.jobs()
    for job in jobs[: len(jobs) // len(search.tuning_seeds)]:
        on_validation.prepare(job)  # an invalid value is rejected before any other is trained

    with bar(len(jobs) + len(search.seeds) * len(search.contenders), "run", progress) as shown:

        def train_all[T](problem: Problem, jobs: Sequence[Job], keep: Callable[[Job, Result], T]) -> list[T]:
            kept = []
            for job in jobs:
                kept.append(keep(job, problem.train(job)))  # which frees its models before the next run begins
                shown.update()
            return kept

        values = train_all(on_validation, jobs, lambda _, result: result.final[f"mean_{metric}"])
        scores = Scores(search, values, metric, higher_is_better)
        return scores, train_all(problem, search.final_jobs(scores.chosen), _log_of)
