"""Read any logged column of a run as a curve over epochs, bytes or modelled time, and reduce a curve to a number."""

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


@dataclass(frozen=True)
class Quantity:
    """What is compared.

    Attributes:
        name: What a reader calls it, such as "test accuracy".
        higher_is_better: Its direction.
        columns: The title of each part of a table or figure -> its column of the log.
    """

    name: str
    higher_is_better: bool
    columns: dict[str, str] = field(default_factory=dict)

    @classmethod
    def of(cls, runs: Collection[Run], metric: str | None = None) -> "Quantity":
        """Return a metric of the task, "test_loss", or any one column. Raises ConfigError unless all runs have it."""
        metric = metric or next(iter(runs)).metrics[0]
        metrics = set.intersection(*({*run.metrics, "loss"} for run in runs))
        logged = set.intersection(*({*run.final} for run in runs)) - {"epoch", "worker"}
        columns = {name for name in logged if not re.match(r"(own_|fresh_)?test_", name)}
        samples = " or ".join(sorted({"validation" if run.config.get("validation") else "test" for run in runs}))
        if (tested := metric.removeprefix("test_")) in metrics:
            parts, name = {model: f"{model}_{tested}" for model in MODELS}, f"{samples} {tested}"
        elif metric in columns:
            match = EVALUATED.fullmatch(metric)
            parts, name, tested = {metric: metric}, NAMES.get(metric, metric), match[3] if match else metric
        else:
            others = sorted(name for name in columns if not EVALUATED.fullmatch(name))
            known = ", ".join([*sorted(metrics - {"loss"}), "test_loss", *others])
            raise ConfigError(f"not every run has the metric {metric!r}; all have: {known}")
        is_higher_better = tested in metrics - {"loss"} and all(run.higher_is_better(tested) for run in runs)
        return cls(name, is_higher_better, parts)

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

    def of(self, values: np.ndarray, quantity: Quantity) -> float:
        """Return the last value, the mean of the last ones, or the best one. A NaN among them is not skipped."""
        if len(values) < (self.last or 1):
            raise ConfigError(f"--last {self.last} is more than the {amount(len(values), 'evaluation')} of a run")
        if self.best:
            return float(values.max() if quantity.higher_is_better else values.min())
        return float(values[-(self.last or 1) :].mean())

    def first_reached(self, values: np.ndarray, quantity: Quantity) -> int | None:
        """Return the index of the first value that reaches the target, if there is one."""
        assert self.target is not None
        if quantity.scale == 100 and not 1 < self.target <= 100:
            raise ConfigError(f"--target {self.target:g} must be an accuracy in percent, above 1 and at most 100")
        reached = values >= self.target if quantity.higher_is_better else values <= self.target
        reached |= np.isclose(values, self.target, rtol=1e-7, atol=0)  # 100 * 0.57 is less than 57
        return int(reached.argmax()) if reached.any() else None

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


def spent(run: Run, axis: str) -> np.ndarray:
    """Return the epochs, bytes or modelled seconds that a run had spent at each evaluation."""
    if axis != "time":
        return run.series("epoch" if axis == "epochs" else "logical_bytes")
    if run.config.get("real"):
        raise ConfigError(f"{run.stem} ran in real time, so it has no modelled time: choose another --at")
    if "virtual_s" in run.final:  # runs in virtual time end together, which a rounded sum would hide
        return run.series("virtual_s")
    return run.series("modelled_compute_s") + run.series("modelled_communication_s")


def column_of(run: Run, column: str) -> np.ndarray:
    """Return a column at each evaluation, and NaN once the run has diverged."""
    if column in ("worst_loss", "mean_loss"):  # only the workers' rows have these
        losses = run.by_worker("test_loss")
        values = losses.max(axis=0) if column == "worst_loss" else losses.mean(axis=0)
    else:
        values = run.series(column)
    return np.where(run.has_diverged, np.nan, values)


def curve(run: Run, column: str, axis: str) -> tuple[np.ndarray, np.ndarray]:
    """Return a column against an axis, without a last evaluation that used other test samples than the earlier ones."""
    length = len(run.series("epoch", on_curve=bool(EVALUATED.fullmatch(column))))
    return spent(run, axis)[:length], column_of(run, column)[:length]


def value_at(run: Run, column: str, axis: str, budget: float) -> float:
    """Return a column at a budget, interpolated between two evaluations; NaN before the first."""
    if budget == spent(run, axis)[-1]:
        return float(column_of(run, column)[-1])
    return float(np.interp(budget, *curve(run, column, axis), left=np.nan))


def common_start(runs: Collection[Run], axis: str) -> float:
    """Return the smallest budget by which every run was evaluated."""
    return max(float(spent(run, axis)[0]) for run in runs)


def common_end(runs: Collection[Run], axis: str) -> float:
    """Return the budget at which all runs end, or else the largest one that all their curves reach."""
    ends = {float(spent(run, axis)[-1]) for run in runs}
    return ends.pop() if len(ends) == 1 else min(float(spent(run, axis)[run.on_curve][-1]) for run in runs)


def one_row_per_run(log: pd.DataFrame) -> pd.DataFrame:
    """Return the last row of each run of a full log, which says whether the run has diverged."""
    return log.drop_duplicates(RUN, keep="last").reset_index(drop=True)


def curves_by_seed(runs: pd.DataFrame, column: str, axis: str) -> pd.DataFrame:
    """Return a row for each run and point ``x`` on an axis, with the ``value`` of a column.

    The seeds of a method may have sent different bytes. They are interpolated to the same points, as far as all go.
    """
    parts = []
    for method, seeds in runs.groupby("method", sort=False):
        own = [curve(run, column, axis) for run in seeds["run"]]
        x = np.unique(np.concatenate([costs for costs, _ in own]))
        start, end = max(costs[0] for costs, _ in own), min(costs[-1] for costs, _ in own)
        x = x[(start <= x) & (x <= end)] if start <= end else x[:1]
        values = np.concatenate([np.interp(x, costs, values, left=np.nan) for costs, values in own])
        points = {"seed": seeds["seed"].repeat(len(x)), "x": np.tile(x, len(own)), "value": values}
        parts.append(pd.DataFrame({"method": method, **points}))
    return pd.concat(parts).merge(runs[["method", "seed", "dataset", "graphs", "diverged"]])
