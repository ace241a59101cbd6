"""A sweep: the same rows at several values of one or two settings, each paired by seed with the default."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from aldsgd.support.statistics import Interval
from experiments.running.configuration import NAMES, RunConfig
from experiments.study.changing import options_of
from experiments.study.results import Measure, Results, Row
from experiments.study.stored_trials import store_trials

#: The name under which an edit of the source code appears among the settings.
CODE = "code"
#: Fields that differ only because another setting was changed.
_DERIVED = ("lr_drops", "eval_every", "disconnected", "edits")


class Point(NamedTuple):
    """The results with these values of the swept settings."""

    values: Mapping[str, Any]
    results: Results


class Outcome(NamedTuple):
    """One row at one point. ``baseline`` is the row that its study subtracts from it, at the same point."""

    values: Mapping[str, Any]
    row: Row
    baseline: Row | None

    @property
    def diverged_seeds(self) -> list[int]:
        return [seed for seed, run in self.row.runs.items() if run.meta.get("extra", {}).get("diverged") is not None]


@dataclass(frozen=True)
class Series:
    """One row of a study at the default and at each point."""

    default: Outcome
    changed: Sequence[Outcome]

    def is_default(self, outcome: Outcome) -> bool:
        return outcome.row.config.key == self.default.row.config.key

    @property
    def affected(self) -> list[Outcome]:
        return [outcome for outcome in self.changed if not self.is_default(outcome)]

    @property
    def outcomes(self) -> list[Outcome]:
        """All outcomes. The default comes first, unless it is one of the points."""
        return [*self.changed] if any(map(self.is_default, self.changed)) else [self.default, *self.changed]

    def effect(self, outcome: Outcome, measure: Measure) -> Interval | None:
        """Return an outcome minus the default, paired by seed. None for the default itself, and after divergence."""
        if self.is_default(outcome) or outcome.diverged_seeds or self.default.diverged_seeds:
            return None
        return outcome.row.minus(self.default.row, measure)


@dataclass(frozen=True)
class Sweep:
    """The results at some points, and at the default. A changed setting, or an edit, is a sweep with one point."""

    default: Point
    points: Sequence[Point]
    #: What the table calls ``default``.
    reference: str = "default"

    @property
    def names(self) -> list[str]:
        """The settings that differ between the points and the default."""
        return list(self.default.values)

    @property
    def compared_rows(self) -> list[Row]:
        """The rows that the settings affect, with their defaults and baselines, whether or not they have runs."""
        affected = (series for series in _align(self.default, self.points) if series.affected)
        outcomes = (outcome for series in affected for outcome in series.outcomes)
        return [row for outcome in outcomes for row in (outcome.row, outcome.baseline) if row]

    @cached_property
    def series(self) -> list[Series]:
        """The rows that the settings affect, if they have a recorded seed in common with the default."""
        return [
            series
            for series in _align(self.default, self.points)
            if any(outcome.row.runs.keys() & series.default.row.runs.keys() for outcome in series.affected)
        ]


def _align(default: Point, points: Sequence[Point]) -> list[Series]:
    """Follow each row of the default through the points."""
    # A graph or a model that all rows share may be what is swept.
    rows = default.results.rows
    varying = [name for name in ("graph", "model") if len({getattr(row.config, name) for row in rows}) > 1]

    def place(row: Row) -> tuple[str, ...]:
        return row.config.dataset, row.trial.comparison, row.label, *(getattr(row.config, name) for name in varying)

    def outcomes(point: Point) -> dict[tuple[str, ...], Outcome]:
        return {place(row): Outcome(point.values, row, point.results.baseline_of(row)) for row in point.results.rows}

    at_points = [outcomes(point) for point in points]
    return [
        Series(outcome, [at_point[where] for at_point in at_points if where in at_point])
        for where, outcome in outcomes(default).items()
    ]


def _settings_of(config: RunConfig) -> dict[str, Any]:
    settings = {name: getattr(config, name) for name in NAMES} | options_of(config) | dict(config.options)
    settings |= config.paths_as_names() | {CODE: "edited" if config.record().get("edits") else "unedited"}
    return {name: value for name, value in settings.items() if name not in _DERIVED}


def make_sweep(
    default: Results | None, changed: Sequence[Results], names: Sequence[str] = (), *, reference: str = "default"
) -> Sweep:
    """Return the sweep of planned results. Without ``names``, it is over all settings in which they differ.

    If the settings are not valid with their defaults, ``default`` is None, and the first point takes its place.
    """
    if default is None:
        default, reference = changed[0], "first value"
    default_values: dict[str, Any] = {}
    changed_values: list[dict[str, Any]] = []
    for results in changed:
        changed_values.append({})
        for series in _align(Point({}, default), [Point({}, results)]):
            for outcome in series.affected:
                before, after = _settings_of(series.default.row.config), _settings_of(outcome.row.config)
                for name in names or after:
                    if after.get(name) != before.get(name):
                        default_values.setdefault(name, before.get(name))
                        changed_values[-1].setdefault(name, after.get(name))
    default_values = {name: default_values[name] for name in names or default_values if name in default_values}
    points = [Point(default_values | values, results) for values, results in zip(changed_values, changed, strict=True)]
    return Sweep(Point(default_values, default), points, reference)


def store_sweep(sweep: Sweep) -> dict[str, Any]:
    """Return, for JSON, what a sweep adds to the trials of its points."""
    return {
        "default": store_trials(sweep.default.results),
        "default_values": sweep.default.values,
        "values": [point.values for point in sweep.points],
        "reference": sweep.reference,
    }
