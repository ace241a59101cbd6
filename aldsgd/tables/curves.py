"""Read any column of a full log as curves over epochs, bytes or modelled time, and reduce each curve to a number."""

import re
from collections.abc import Collection
from dataclasses import dataclass, field

import numpy as np
import pandas as pd

from aldsgd.logs import RUN
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError, amount
from aldsgd.tables.headings import MODELS

#: Axis -> its unit.
UNITS = {"epochs": "epochs", "bytes": "logical bytes", "time": "modelled seconds"}
#: Column -> what a reader calls it, if that is not the column's name.
NAMES = {"train_loss": "training loss", "consensus_distance": "consensus distance"}
#: A column that is measured on the test samples: BatchNorm policy, model and metric.
EVALUATED = re.compile(r"(?:(own|fresh)_)?(worst|mean|best|averaged)_(\w+)")
#: The columns that name one curve.
CURVE = ["method", "seed", "worker"]


@dataclass(frozen=True)
class Quantity:
    """What is compared.

    Attributes:
        name: What a reader calls it, such as "test accuracy".
        higher_is_better: Its direction.
        columns: The title of each part of a table or figure -> its column of the log.
        of_workers: The column with each worker's own value, if there is one.
    """

    name: str
    higher_is_better: bool
    columns: dict[str, str] = field(default_factory=dict)
    of_workers: str = ""

    @classmethod
    def of(cls, runs: Collection[Run], metric: str | None = None) -> "Quantity":
        """Return a metric of the task, "test_loss", or any one column. Raises ConfigError unless all runs have it."""
        metric = metric or next(iter(runs)).metrics[0]
        logged = set.intersection(*({*run.final} for run in runs)) - {"epoch", "worker"}
        metrics = {name.removeprefix("test_") for name in logged if name.startswith("test_")}
        columns = {name for name in logged if not re.match(r"(own_|fresh_)?test_", name)}
        samples = {"validation" if run.config.get("validation") else run.meta.get("samples", "test") for run in runs}
        if (tested := metric.removeprefix("test_")) in metrics:
            parts, name = {model: f"{model}_{tested}" for model in MODELS}, f"{' or '.join(sorted(samples))} {tested}"
            of_workers = f"test_{tested}"
        elif metric in columns:
            match = EVALUATED.fullmatch(metric)
            parts, name, tested = {metric: metric}, NAMES.get(metric, metric), match[3] if match else metric
            of_workers = metric if metric == "train_loss" else ""
        else:
            others = sorted(name for name in columns if not EVALUATED.fullmatch(name))
            known = ", ".join([*sorted(metrics - {"loss"}), *logged & {"test_loss"}, *others])
            raise ConfigError(f"not every run has the metric {metric!r}; all have: {known}")
        is_higher_better = tested in metrics - {"loss"} and all(run.higher_is_better(tested) for run in runs)
        return cls(name, is_higher_better, parts, of_workers)

    @property
    def is_evaluated(self) -> bool:
        """Whether it is measured on the test samples."""
        return any(map(EVALUATED.fullmatch, self.columns.values()))

    @property
    def scale(self) -> int:
        """The factor from a log's values to those shown. Accuracies are logged as fractions, and shown in percent."""
        return 100 if self.name.endswith("accuracy") else 1

    @property
    def label(self) -> str:
        return self.name + " (%)" * (self.scale == 100)


@dataclass(frozen=True)
class Summary:
    """How a curve is reduced to one number. By default, that is its value at the end of the budget.

    Attributes:
        last: Take the mean of this many last evaluations.
        best: Take the best evaluation.
        target: Take the cost of the first evaluation that reaches this value, in the unit that tables show.
    """

    last: int | None = None
    best: bool = False
    target: float | None = None

    def __post_init__(self) -> None:
        if self.last is not None and self.last < 1:
            raise ConfigError(f"--last {self.last} must be at least 1")
        if self.target is not None and not np.isfinite(self.target):
            raise ConfigError(f"--target {self.target} must be finite")

    @property
    def is_endpoint(self) -> bool:
        return self == Summary()

    def of(self, points: pd.DataFrame, quantity: Quantity, budget: float | None = None) -> pd.Series:
        """Return the number of each of ``curves_of`` up to a budget, by default its own end. No NaN is skipped."""
        points = points.set_index(CURVE)
        end = points.groupby(CURVE)["x"].transform("last") if budget is None else budget
        if self.is_endpoint:
            return _interpolate(points.assign(x=points["x"] - end).query("on_curve or x == 0"))
        curves = points.loc[points["on_curve"] & (points["x"] <= end), "value"].groupby(CURVE)
        if self.best:
            return curves.agg("max" if quantity.higher_is_better else "min", skipna=False)
        if (fewest := curves.size().min()) < self.last:
            raise ConfigError(f"--last {self.last} is more than the {amount(fewest, 'evaluation')} of a run")
        return curves.tail(self.last).groupby(CURVE).mean(skipna=False)

    def first_reached(self, points: pd.DataFrame, quantity: Quantity) -> pd.DataFrame:
        """Return the first point of each curve that reaches the target. It is blank if there is none."""
        assert self.target is not None
        if quantity.scale == 100 and not 1 < self.target <= 100:
            raise ConfigError(f"--target {self.target:g} must be an accuracy in percent, above 1 and at most 100")
        values = points["value"]
        reached = values >= self.target if quantity.higher_is_better else values <= self.target
        reached |= np.isclose(values, self.target, rtol=1e-7, atol=0)  # 100 * 0.57 is less than 57
        first = points[reached & points["on_curve"]].drop_duplicates(CURVE)
        return points[CURVE].drop_duplicates().merge(first, "left").set_index(CURVE)

    @property
    def description(self) -> str:
        """The sentence for a caption."""
        if self.best:
            return "Each value is the best of a run's evaluations, chosen on the same samples, so it is optimistic."
        return f"Each value is the mean of a run's last {amount(self.last, 'evaluation')}." if self.last else ""

    @property
    def mark(self) -> str:
        """The words for the heading of a column."""
        return " (best epoch, optimistic)" if self.best else f" (last {self.last})" if self.last else ""


def _interpolate(points: pd.DataFrame) -> pd.Series:
    """Return each curve's value at x = 0, on the line between two points. After its last point, a curve is constant."""
    before = points[points["x"] <= 0].groupby(CURVE).tail(1)
    after = points[points["x"] > 0].groupby(CURVE).head(1).reindex(before.index)
    share = before["x"] / (before["x"] - after["x"])
    return before["value"] + (share * (after["value"] - before["value"])).where(share > 0, 0)


def spent(log: pd.DataFrame, axis: str) -> pd.Series:
    """Return the epochs, bytes or modelled seconds that were spent by each row of a full log."""
    if axis != "time":
        return log["epoch" if axis == "epochs" else "logical_bytes"].astype(float)
    for run in log.drop_duplicates("key")["run"]:
        if run.config.get("real"):
            raise ConfigError(f"{run.stem} ran in real time, so it has no modelled time: choose another --at")
    seconds = log["modelled_compute_s"] + log["modelled_communication_s"]
    return log.get("virtual_s", seconds).fillna(seconds)  # such runs end together, which a rounded sum would hide


def curves_of(log: pd.DataFrame, quantity: Quantity, axis: str = "epochs", *, of_workers: bool = False) -> pd.DataFrame:
    """Return a row for each run, evaluation ``x`` and ``worker``, with the ``value`` in the unit that is shown.

    ``worker`` is a key of ``quantity.columns``, or with ``of_workers`` "worst", "mean" and the number of each. A value
    is NaN once its run has diverged, and ``diverged`` says whether that ever happens.
    """
    if of_workers and not quantity.of_workers:
        raise ConfigError(f"single workers have no {quantity.name}; take a metric of the task, test_loss or train_loss")
    runs, evaluation = ["method", "seed"], ["method", "seed", "epoch"]
    points = log[[*evaluation, "logical_bytes", "dataset", "graphs"]].assign(
        x=spent(log, axis),
        on_curve=log["on_curve"] | (not quantity.is_evaluated),
        diverged=log.groupby(runs)["diverged"].transform("any"),
    )
    # A column that each worker has too, such as train_loss, has the network's value under another name.
    parts = {part: log.get(f"mean_{name}", log.get(name)) for part, name in quantity.columns.items() if not of_workers}
    if of_workers or quantity.of_workers == "test_loss":  # no run logs the worst and the mean test loss
        workers = log.groupby(evaluation)[quantity.of_workers]
        reductions = {"worst": "min" if quantity.higher_is_better else "max", "mean": "mean"}
        parts |= {part: workers.transform(reduction, skipna=False) for part, reduction in reductions.items()}
    once = points.drop_duplicates(evaluation)
    curves = [once.assign(worker=part, value=values) for part, values in parts.items()]
    curves += [points.assign(worker=log["worker"].astype(str), value=log[quantity.of_workers])] if of_workers else []
    points = pd.concat(curves)
    values = points["value"].astype(float).mask(log["diverged"].reindex(points.index))
    return points.assign(value=quantity.scale * values).reset_index(drop=True)


def one_row_per_run(log: pd.DataFrame) -> pd.DataFrame:
    """Return the last row of each run of a full log, which says whether the run has diverged."""
    return log.drop_duplicates(RUN, keep="last").reset_index(drop=True)
