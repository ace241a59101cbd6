"""A sweep: the same rows at several values of one or two settings, each paired by seed with the default."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from aldsgd.tables.setting import block_names, listed
from aldsgd.tables.words import symbol, without_folder
from experiments.running.configuration import NAMES, RunConfig
from experiments.shared.trials import Plan, Trial
from experiments.study.changing import options_of
from experiments.study.log import planned_log
from experiments.study.lookup import missing_configs

#: The name under which an edit of the source code appears among the settings.
CODE = "code"
#: Fields that differ only because another setting was changed.
_DERIVED = ("lr_drops", "eval_every", "disconnected", "edits")


def value_text(value: Any) -> str:
    if isinstance(value, float):
        return repr(value).removesuffix(".0")
    return "none" if value is None else without_folder(str(value))


def values_text(values: Mapping[str, Any]) -> str:
    """Return the values of a point, such as "lambda_N = 0.4, w_N = 0.1"."""
    return ", ".join(f"{symbol(name)} = {value_text(value)}" for name, value in values.items())


class Point(NamedTuple):
    """The rows with these values of the swept settings."""

    values: Mapping[str, Any]
    plan: Plan


class Sweep(NamedTuple):
    """Some points, and the default that is subtracted from each. A changed setting or an edit has one point.

    Attributes:
        reference: What the table calls the default.
        note: Sentences for the caption.
    """

    default: Point
    points: Sequence[Point]
    reference: str = "default"
    note: str = ""

    def compared(self) -> list[Point]:
        """Return the default and the points with only the rows that the settings affect, and their baselines."""
        varying = _varying(self.default.plan)
        pairs = [pair for point in self.points for pair in _changed_trials(self.default.plan, point.plan)]
        places = {_place(trial, varying, label) for _, trial in pairs for label in (trial.label, trial.baseline)}
        return [
            Point(values, [(trial, seeds) for trial, seeds in plan if _place(trial, varying, trial.label) in places])
            for values, plan in (self.default, *self.points)
        ]

    @property
    def is_of_code(self) -> bool:
        return list(self.default.values) == [CODE]

    def log(self, folders: Sequence[Path | str], further_seeds: Sequence[int] = (), **constants: Any) -> pd.DataFrame:
        """Return the full log of the compared rows. It is empty unless a changed run has its default run.

        A ``method`` is a row of the study at one point. ``baseline`` names its baseline at that point, and ``default``
        the same row at the default. ``series`` is the same at all points, and consists of a ``group`` and a ``name``.
        ``values`` are those of the ``point``, whose number is 0 for the default. Rows that are only baselines are
        ``hidden``. The other arguments are those of ``planned_log``.
        """
        points = self.compared()
        logs = [planned_log(point.plan, folders, further_seeds, full=True, **constants) for point in points]
        if logs[0].empty:
            return logs[0]
        log = pd.concat([each.assign(point=i) for i, each in enumerate(logs) if len(each)], ignore_index=True).copy()
        blocks = log[["dataset", "model", "graph", "comparison"]]
        blocks = blocks.assign(**{name: "" for name in ("graph", "model") if name not in _varying(self.default.plan)})
        distinct = blocks.drop_duplicates()
        group = blocks.merge(distinct.assign(group=block_names(distinct)), "left")["group"]
        prefix, setting = (
            (group + ": ").where(group != "", ""),
            log["point"].map(lambda i: values_text(points[i].values)),
        )
        log = log.assign(
            group=group,
            name=log["method"],
            series=prefix + log["method"],
            setting=setting,
            values=log["point"].map(lambda i: points[i].values),
            method=prefix + log["method"] + ", " + setting,
            baseline=(prefix + log["baseline"] + ", " + setting).where(log["baseline"] != "", ""),
        )

        at_default = log[log["point"] == 0].drop_duplicates(["series", "seed"])
        default_key = log[["series", "seed"]].merge(at_default, "left")["key"]
        affected = log.loc[default_key.notna() & (log["key"] != default_key), "series"]
        if affected.empty:
            return log[:0]
        # A point that has the default's runs takes its place.
        defaults = log[log["key"] == default_key].groupby("series")["method"].last()
        log = log.assign(default=log["series"].map(defaults), hidden=~log["series"].isin(affected))
        log = log[(log["point"] > 0) | (log["method"] == log["default"]) | log["hidden"]]
        log = log.drop_duplicates(["method", "seed", "epoch", "worker"], keep="last")
        order = {name: index for index, name in enumerate(at_default["series"].unique())}
        log = log.iloc[log["series"].map(order).to_numpy().argsort(kind="stable")]

        plans = [point.plan for point in points]
        planned, missing = missing_configs(plans, []), missing_configs(plans, folders)
        return log.assign(planned_runs=len(planned), missing_runs=len(missing), **self._words())

    def _words(self) -> dict[str, str]:
        """Return the columns from which the table and the figure take their title and their caption."""
        names = list(self.default.values)
        if self.is_of_code:
            return {"title": "Effect of the edit", "reference": "unedited", "note": self.note}
        subject = values_text(self.points[0].values) if len(self.points) == 1 else listed(map(symbol, names))
        note = f"The {self.reference} is {values_text(self.default.values)}."
        return {"title": f"Effect of {subject}", "reference": self.reference, "note": note}


def _varying(plan: Plan) -> list[str]:
    """Return the fields that distinguish blocks. A graph or a model that all rows share may be what is swept."""
    return [name for name in ("graph", "model") if len({getattr(trial.config, name) for trial, _ in plan}) > 1]


def _place(trial: Trial, varying: Sequence[str], label: str | None) -> tuple[Any, ...]:
    dataset, model, graph, comparison = trial.group
    return dataset, comparison, label, "graph" in varying and graph, "model" in varying and model


def _changed_trials(default: Plan, changed: Plan) -> list[tuple[Trial, Trial]]:
    """Return each row that has other runs than at the default, after that row of the default."""
    varying = _varying(default)
    before = {(trial.config.seed, _place(trial, varying, trial.label)): trial for trial, _ in default}
    pairs = [
        (before.get((trial.config.seed, _place(trial, varying, trial.label)), trial), trial) for trial, _ in changed
    ]
    return [(one, other) for one, other in pairs if one.config.key != other.config.key]


def _settings_of(config: RunConfig) -> dict[str, Any]:
    settings = {name: getattr(config, name) for name in NAMES} | options_of(config) | dict(config.options)
    return {name: value for name, value in (settings | config.paths_as_names()).items() if name not in _DERIVED}


def make_sweep(
    default: Plan | None, changed: Sequence[Plan], names: Sequence[str] = (), *, reference: str = "default"
) -> Sweep:
    """Return the sweep of some plans. Without ``names``, it is over all settings in which they differ.

    If the settings are not valid with their defaults, ``default`` is None, and the first point takes its place.
    """
    if default is None:
        default, reference = changed[0], "first value"
    default_values: dict[str, Any] = {}
    changed_values: list[dict[str, Any]] = [{} for _ in changed]
    for plan, values in zip(changed, changed_values, strict=True):
        for pair in _changed_trials(default, plan):
            before, after = (_settings_of(trial.config) for trial in pair)
            for name in (name for name in names or after if after.get(name) != before.get(name)):
                default_values.setdefault(name, before.get(name))
                values.setdefault(name, after.get(name))
    default_values = {name: default_values[name] for name in names or default_values if name in default_values}
    points = [Point(default_values | values, plan) for values, plan in zip(changed_values, changed, strict=True)]
    return Sweep(Point(default_values, default), points, reference)
