"""The runs of a fair comparison, and the choice of each method's best trial. Nothing here trains."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from aldsgd.method.ranges import Range
from aldsgd.tuning.spaces import Axis, Point


@dataclass(frozen=True, kw_only=True)
class Contender:
    """One method of a comparison.

    Attributes:
        label: Its name in the table.
        method: Its name in records, such as "aldsgd".
        core: The name of its base algorithm, if it has one.
        fixed: The options and settings that the user has set to one value.
        space: What is tried for each of the searched ones.
        points: Its trials.
        original: For a variant, the label of AL-DSGD, with which it is also paired.
    """

    label: str
    method: str
    core: str | None
    fixed: Mapping[str, Any]
    space: Mapping[str, Axis]
    points: Sequence[Point]
    original: str | None = None

    def is_at_edge(self, name: str, value: Any) -> bool:
        """Return whether a value is at an end of its list, or in the outer tenth of its range. Zero is no edge."""
        axis = self.space[name]
        if isinstance(axis, Range):
            return bool(value > axis.at(0.9) or value < axis.at(0.1) and axis.low != 0)
        return all(type(each) in (int, float) for each in axis) and value in (axis[0], axis[-1]) and value != 0


class Job(NamedTuple):
    """One run of a comparison."""

    contender: Contender
    point: Point
    seed: int

    @property
    def options(self) -> dict[str, Any]:
        """The options of the method and the settings that are its own."""
        return {**self.contender.fixed, **self.point}


@dataclass(frozen=True, kw_only=True)
class Search:
    """The plan of a comparison.

    Attributes:
        contenders: The methods. The first is the baseline.
        validation: The number of training samples on which the trials are evaluated, in place of the test set.
        tuning_seeds: The seeds of each trial.
        seeds: The seeds of the final runs, which train on all samples and are evaluated on the test set.
    """

    contenders: Sequence[Contender]
    validation: int
    tuning_seeds: Sequence[int]
    seeds: Sequence[int]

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
        return [Job(contender, chosen[contender.label], seed) for seed in self.seeds for contender in self.contenders]

    def by_method[T](self, of_final_jobs: Sequence[T]) -> dict[str, dict[int, T]]:
        """Arrange what belongs to the ``final_jobs`` as label -> seed -> item."""
        return {
            contender.label: dict(zip(self.seeds, of_final_jobs[i :: len(self.contenders)], strict=True))
            for i, contender in enumerate(self.contenders)
        }


@dataclass(frozen=True)
class Scores:
    """The outcome of a search.

    Attributes:
        search: The plan.
        values: For each of its ``jobs``, the mean worker's final metric on the validation samples.
        metric: The name of that metric.
        higher_is_better: Its direction.
    """

    search: Search
    values: Sequence[float]
    metric: str
    higher_is_better: bool

    @cached_property
    def by_label(self) -> dict[str, np.ndarray]:
        """For each method, its scores (trials, seeds)."""
        contenders = self.search.contenders
        by_trial = np.array(self.values, dtype=float).reshape(len(self.search.tuning_seeds), -1).T
        ends = np.cumsum([len(contender.points) for contender in contenders])[:-1]
        return {each.label: part for each, part in zip(contenders, np.split(by_trial, ends), strict=True)}

    @cached_property
    def chosen(self) -> dict[str, Point]:
        """For each method, the first trial with the best mean over the seeds. One that ended in NaN is the worst."""
        sign, chosen = 1 if self.higher_is_better else -1, {}
        for contender in self.search.contenders:
            means = sign * self.by_label[contender.label].mean(axis=1)
            chosen[contender.label] = contender.points[np.where(np.isnan(means), -np.inf, means).argmax()]
        return chosen

    def at_edge(self, contender: Contender) -> list[str]:
        """Return the options of a method that might have a better value outside their list or range."""
        return [name for name, value in self.chosen[contender.label].items() if contender.is_at_edge(name, value)]
