"""The runs of a fair comparison, and the choice of each method's best trial. Nothing here trains."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.tables.words import symbol
from aldsgd.tuning.spaces import Axis, Point

#: The warnings of a run that diverges. Their advice does not fit values that a search chose, and the tables say it.
DIVERGENCE_WARNINGS = "the run diverged|.* sent values that are not finite"
#: The key of each contender -> seed -> its final run.
FinalRuns = Mapping[str, Mapping[int, Run]]


def format_value(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(getattr(value, "__name__", value))


def describe_point(point: Mapping[str, Any], marked: Collection[str] = ()) -> str:
    """Return a trial as text, such as "lr=0.2, w_N=0.15". An asterisk follows the ``marked`` options."""
    return ", ".join(f"{symbol(name)}={format_value(value)}{'*' * (name in marked)}" for name, value in point.items())


def final_value(run: Run, model: str) -> float:
    """Return the final metric of the "worst" or "mean" worker, or of the "averaged" model."""
    return run.final[f"{model}_{run.metrics[0]}"]


@dataclass(frozen=True, kw_only=True)
class Contender:
    """One method on one problem of a comparison.

    Attributes:
        label: Its name in the table.
        method: Its name in records, such as "aldsgd".
        core: The name of its base algorithm, if it has one.
        fixed: The options and settings that the user has set to one value.
        space: What is tried for each of the searched ones.
        points: Its trials, each without the options that have no effect in it.
        options: For each trial, its point and the fixed options that have an effect there.
        original: For a variant, the label of AL-DSGD, with which it is also paired.
        problem: The name of its problem, if there are several.
    """

    label: str
    method: str
    core: str | None
    fixed: Mapping[str, Any]
    space: Mapping[str, Axis]
    points: Sequence[Point]
    options: Sequence[Mapping[str, Any]] = ()
    original: str | None = None
    problem: str = ""

    @property
    def key(self) -> str:
        """Its label, followed by its problem if there are several."""
        return f"{self.label} ({self.problem})" if self.problem else self.label


class Job(NamedTuple):
    """One run of a comparison."""

    contender: Contender
    point: Point
    seed: int

    @property
    def options(self) -> dict[str, Any]:
        """The options of the method and the settings that are its own."""
        return dict(self.contender.options[self.contender.points.index(self.point)])

    @property
    def name(self) -> str:
        return f"{self.contender.key}, {describe_point(self.point)}"


@dataclass(frozen=True, kw_only=True)
class Search:
    """The plan of a comparison.

    Attributes:
        contenders: Each method on each problem. The first method is the baseline.
        validation: The number of training samples on which the trials are evaluated, in place of the test set.
        tuning_seeds: The seeds of each trial.
        seeds: The seeds of the final runs, which train on all samples and are evaluated on the test set.
        rank_by: Whose final metric ranks the trials: the "mean" or "worst" worker's, or the "averaged" model's.
        changed: The shared settings that do not have their defaults, such as "batch = 5".
    """

    contenders: Sequence[Contender]
    validation: int
    tuning_seeds: Sequence[int]
    seeds: Sequence[int]
    rank_by: str = "mean"
    changed: Sequence[str] = ()

    @property
    def problems(self) -> dict[str, dict[str, Contender]]:
        """The contenders, as problem -> label -> contender."""
        found: dict[str, dict[str, Contender]] = {}
        for contender in self.contenders:
            found.setdefault(contender.problem, {})[contender.label] = contender
        return found

    @property
    def methods(self) -> list[Contender]:
        """The contenders of the first problem. Those of the others have the same trials."""
        return [*next(iter(self.problems.values())).values()]

    @property
    def budget(self) -> int:
        """The number of trials of each method. A method has fewer only if its space has no more points."""
        return max(len(contender.points) for contender in self.contenders)

    @property
    def names(self) -> list[str]:
        """The options that are searched for any method."""
        return list(dict.fromkeys(name for contender in self.contenders for name in contender.space))

    def jobs(self) -> list[Job]:
        return [
            Job(contender, point, seed)
            for seed in self.tuning_seeds
            for contender in self.contenders
            for point in contender.points
        ]

    def final_jobs(self, chosen: Mapping[str, Point]) -> list[Job]:
        contenders = [contender for contender in self.contenders if contender.key in chosen]
        return [Job(contender, chosen[contender.key], seed) for seed in self.seeds for contender in contenders]


@dataclass(frozen=True)
class Scores:
    """The outcome of a search.

    Attributes:
        search: The plan.
        values: For each of its ``jobs``, the final metric on the validation samples. It is NaN if the run diverged.
        metric: The name of that metric.
        higher_is_better: Its direction.
    """

    search: Search
    values: Sequence[float]
    metric: str
    higher_is_better: bool

    @classmethod
    def of(cls, search: Search, runs: Sequence[Run]) -> "Scores":
        """Return the scores of the runs of ``search.jobs()``. Raises ConfigError if every trial diverged."""
        values = [np.nan if run.has_diverged[-1] else final_value(run, search.rank_by) for run in runs]
        metric = runs[0].metrics[0]
        scores = cls(search, values, metric, runs[0].higher_is_better(metric))
        if not scores.chosen:
            raise ConfigError("every trial diverged, so nothing is chosen; search smaller learning rates")
        return scores

    @cached_property
    def by_key(self) -> dict[str, np.ndarray]:
        """For each contender, its scores (trials, seeds)."""
        contenders = self.search.contenders
        by_trial = np.array(self.values, dtype=float).reshape(len(self.search.tuning_seeds), -1).T
        ends = np.cumsum([len(contender.points) for contender in contenders])[:-1]
        return {each.key: part for each, part in zip(contenders, np.split(by_trial, ends), strict=True)}

    @cached_property
    def chosen(self) -> dict[str, Point]:
        """For each contender, the first trial with the best mean over the seeds. It has none if all diverged."""
        sign, chosen = 1 if self.higher_is_better else -1, {}
        for contender in self.search.contenders:
            means = sign * self.by_key[contender.key].mean(axis=1)
            if np.isfinite(means).any():
                chosen[contender.key] = contender.points[np.where(np.isfinite(means), means, -np.inf).argmax()]
        return chosen

    def arrange(self, runs: Sequence[Run]) -> FinalRuns:
        """Arrange the runs of ``search.final_jobs(chosen)`` by contender and seed."""
        count = len(self.chosen)
        return {key: dict(zip(self.search.seeds, runs[i::count], strict=True)) for i, key in enumerate(self.chosen)}

    def at_edge(self, contender: Contender) -> list[str]:
        """Return the options whose chosen value is the smallest or the largest that was tried. Zero is no edge."""
        chosen = self.chosen.get(contender.key, {})
        tried = {name: [point[name] for point in contender.points if name in point] for name in chosen}
        numbers = {name: own for name, own in tried.items() if all(type(each) in (int, float) for each in own)}
        return [name for name, own in numbers.items() if chosen[name] in {min(own), max(own)} - {0}]
