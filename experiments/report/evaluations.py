"""The evaluations of our own studies, from which the report's tables compare methods across studies.

``points`` has one row per run and evaluation. A diverged run has NaN at every epoch, and so has each mean with it.
"""

import math
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from aldsgd.logs import over_workers, subtract
from aldsgd.records.listings import MissingRuns
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.cells import Estimate
from aldsgd.tables.means import GAIN, Column
from aldsgd.tables.run_log import make_log
from aldsgd.tables.setting import listed, span
from baselines.discovery import label_of
from experiments.study.catalogue import load_log

#: A gain in points that says "better" or "worse" if its interval allows that.
JUDGED_GAIN = replace(GAIN, better="higher")
PERCENT = Column(100, digits=2, interval=True, unit="test accuracy (%)")


def evaluations(log: pd.DataFrame) -> pd.DataFrame:
    """Return the points of a full log, with the ``variant``: the name of a method, whatever its row is labelled."""
    points = over_workers(log.assign(diverged=log.groupby("key")["diverged"].transform("any")))
    variants = {key: label_of(run) for key, run in points.groupby("key")["run"].first().items()} if len(log) else {}
    return points.assign(variant=points["key"].map(variants))


def load_points(root: Path, study: str, preset: str | None = None) -> pd.DataFrame:
    """Return the points of a study, by default at its largest preset. There are none if it was not run."""
    try:
        return evaluations(load_log(study, root, preset, full=True))
    except MissingRuns:
        return evaluations(make_log([]))


def select(points: pd.DataFrame, **fields: Any) -> pd.DataFrame:
    if points.empty:
        return points
    return points[np.logical_and.reduce([points[name].to_numpy() == value for name, value in fields.items()])]


def values(points: pd.DataFrame, measure: str) -> pd.Series:
    """Return a column of one method by seed after the last epoch, or with "area" its mean worker's average."""
    is_last = ~points["key"].duplicated(keep="last").to_numpy()
    seeds = pd.Index(points["seed"].to_numpy()[is_last])
    for seed in seeds[seeds.duplicated()]:
        raise ConfigError(f"seed {seed} is counted twice: give every run a seed of its own")
    if measure == "area":
        return points["mean"][points["on_curve"]].groupby(points["seed"]).mean(skipna=False)
    return pd.Series(points[measure].to_numpy(float)[is_last], seeds)


def interval_of(seeds: pd.Series) -> Interval | None:
    return mean_interval(seeds) if len(seeds) else None


def difference(ours: pd.DataFrame, theirs: pd.DataFrame, measure: str) -> Interval | None:
    """Return one method minus another, paired by seed, or None if they share no seed."""
    return interval_of(subtract(values(ours, measure), values(theirs, measure)))


def minus(points: pd.DataFrame, ours: str, theirs: str, measure: str) -> Interval | None:
    """Return the ``difference`` between two variants."""
    return difference(select(points, variant=ours), select(points, variant=theirs), measure)


def has_diverged(interval: Interval | None) -> bool:
    return interval is not None and math.isnan(interval.mean)


def cell_of(interval: Interval | None, column: Column = GAIN, unit: str = "", missing: str = "-") -> Estimate:
    if interval is None:
        return column.cell(None, missing)
    value = Interval(column.scale * interval.mean, column.scale * interval.half_width, interval.n)
    return column.cell(value, "diverged" if has_diverged(value) else f"{column.write(value)} {unit}".rstrip())


def describe_briefly(points: pd.DataFrame) -> str:
    """Return a text such as "CIFAR-10, small ResNet, 8 workers, 20 epochs, 5 seeds"."""
    seeds = points.groupby(["study", "method"])["seed"].nunique()
    counts = span(points["workers"], "worker"), span(points["epochs"], "epoch"), span(seeds, "seed")
    subset = " (a subset)" * bool(points["train_images"].notna().any())
    return ", ".join([listed(points["dataset"].unique()) + subset, listed(points["model"].unique()), *counts])
