"""The tables of ``compare``: differences to the first row, paired by seed, or else the result of every worker."""

import math
import warnings
from dataclasses import replace

import pandas as pd

from aldsgd.records.labels import varying_fields
from aldsgd.records.same_data import check_same_data
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import WHEN
from aldsgd.tables.cells import WORKER_COLUMNS, Cell, Table
from aldsgd.tables.curves import UNITS, Quantity, Summary, curves_of, one_row_per_run, spent
from aldsgd.tables.headings import MODELS
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure, form_of, paired_table
from aldsgd.tables.setting import listed
from aldsgd.tables.words import capitalized
from experiments.report.conditions import describe_conditions, describe_each_setting, paired_runs, rounding_note
from experiments.report.selections import other_differences
from experiments.running.outdated import check_current, outdated

LONGEST_IN_HEADING = 30
_COST = Column(digits=None, interval=True, is_cost=True)


def compared(
    log: pd.DataFrame,
    axis: str = "epochs",
    metric: str | None = None,
    until: float | None = None,
    summary: Summary | None = None,
) -> Table:
    """Return the table of a full log, whose first method is the baseline.

    Args:
        log: Each of its methods is one configuration.
        axis: The budget that is made equal: "epochs", "bytes" or "time".
        metric: A metric of the task or a column of the log; by default the first metric.
        until: The size of the budget; by default the largest that every run has reached. Runs that differ only in
            their epochs are each taken at their end, since an extended run equals its original until then.
        summary: How a curve is reduced to a number; by default to its value at the budget.
    """
    summary, frame = summary or Summary(), one_row_per_run(log)
    runs, names = frame["run"].tolist(), frame["method"].unique()
    check_same_data(runs, "use one copy of the data, and --file-order to match runs of earlier versions")
    check_current(runs)
    quantity = Quantity.of(runs, metric)
    if summary.target is None:
        values, subject = _values(log, quantity, summary, axis, until)
        forms = [replace(form_of(quantity, is_difference=each), scale=1) for each in (False, True)]
    else:
        values, subject = _costs(log, quantity, summary, axis, until)
        forms = [_COST, replace(_COST, better="lower")]
    if not summary.is_endpoint and not log["on_curve"].all():
        subject += " A last evaluation on more test samples than the earlier ones is left out."

    frame = frame[["method", "seed", "diverged", "run"]].join(values, on=["method", "seed"]).assign(baseline=names[0])
    rounding = rounding_note(paired_runs(frame))
    is_other = frame["run"].map(lambda run: run.config.get("validation") != runs[0].config.get("validation"))
    if is_other.any() and quantity.is_evaluated:
        frame.loc[is_other, "baseline"] = ""
        subject += " Rows that are evaluated on different validation or test samples are not subtracted."
    has_partner = frame["seed"].isin(frame.loc[frame["method"] == names[0], "seed"]) | (frame["baseline"] == "")
    is_paired = has_partner.groupby(frame["method"], sort=False).any()
    if not is_paired.all():
        warnings.warn(
            f"no difference is shown for {listed(is_paired.index[~is_paired])}, for lack of a seed in common with "
            f"{names[0]}: train them with the same --seeds",
            stacklevel=2,
        )
    reference = names[0] if len(names[0]) <= LONGEST_IN_HEADING else "the first row"
    levels = [Measure(name, name, form=forms[0]) for name in values]
    gains = [Measure(f"{name}, minus {reference}", name, "baseline", forms[1]) for name in values]
    caption = (
        f"{subject} Mean ± half-width of the 95 % Student-t interval over seeds. {describe_conditions(log)} "
        f"Differences are paired by seed; {WHEN}. {rounding}"
    )
    frame = frame.assign(runs=frame["method"].map(_row_names(frame)))
    return paired_table(frame, [*levels, *gains], caption.strip(), ["runs"], with_seeds=True, concise=False)


def _row_names(runs: pd.DataFrame) -> dict[str, str]:
    """Return the name of each method, followed by whatever else distinguishes its runs."""
    firsts, names = runs.drop_duplicates("method"), {}
    old = set(runs.loc[runs["run"].map(outdated).notna(), "method"])  # check_current has said what their version did
    differences = other_differences(firsts["method"], [run.config for run in firsts["run"]])
    for method, settings in zip(firsts["method"], differences, strict=True):
        notes = "; ".join(filter(None, [settings, "outdated: an earlier version's numbers" * (method in old)]))
        names[method] = f"{method} ({notes})" if notes else method
    return names


def _values(
    log: pd.DataFrame, quantity: Quantity, summary: Summary, axis: str, until: float | None
) -> tuple[pd.DataFrame, str]:
    """Return a quantity at an equal budget, by method and seed, and the first sentences of its caption."""
    budget: float | None = _budget(log, axis, until)
    chosen = "the furthest point that every run has reached" if until is None else "as asked"
    place = f"{budget:{',.0f' if axis == 'bytes' else 'g'}} {UNITS[axis]}, {chosen}"
    configs = [run.config for run in log.drop_duplicates("key")["run"]]
    if until is None and axis == "epochs" and varying_fields(configs) == {"epochs"}:
        budget, place = None, "each run's last epoch"
    elif summary.is_endpoint:
        place += " (interpolated between evaluations where necessary)"
    values = summary.of(curves_of(log, quantity, axis), quantity, budget).unstack()[list(quantity.columns)]
    unit = " in percent, differences in percentage points," if quantity.scale == 100 else ""
    subject = f"{capitalized(quantity.name)}{unit} {'at' if summary.is_endpoint else 'up to'} {place}."
    headings = [MODELS.get(part, quantity.name) + summary.mark for part in values]
    return values.set_axis(headings, axis=1), f"{subject} {summary.description}".strip()


def _costs(
    log: pd.DataFrame, quantity: Quantity, summary: Summary, axis: str, until: float | None
) -> tuple[pd.DataFrame, str]:
    """Return the costs of reaching a target, by method and seed, and the first sentence of their caption."""
    points = curves_of(log, quantity, axis).query("worker not in ('worst', 'averaged')")
    first = summary.first_reached(points if until is None else points[points["x"] <= until], quantity)
    costs = {"epochs": first["epoch"], "MB": first["logical_bytes"] / 1e6}
    costs |= {"seconds": first["x"]} if axis == "time" else {}
    subject = f"the mean worker's {quantity.label}" if "mean" in quantity.columns else quantity.label
    limit = "" if until is None else f", within {until:g} {UNITS[axis]}"
    sentence = f"The cost of the first evaluation at which {subject} reaches {summary.target:g}{limit}."
    return pd.DataFrame(costs).astype(float).add_suffix(" to target").droplevel("worker"), sentence


def _budget(log: pd.DataFrame, axis: str, until: float | None) -> float:
    """Return the budget at which the runs are compared. Raises ConfigError unless all were evaluated by then."""
    costs, run = spent(log, axis), log["position"]
    start, ends = costs.groupby(run).first().max(), costs.groupby(run).last()
    # Unless all end together, a last evaluation on other test samples cannot be compared.
    end = ends.iloc[0] if ends.nunique() == 1 else costs[log["on_curve"]].groupby(run).last().min()
    if end < start:
        advice = "take --at epochs" if axis != "epochs" else "train them for as long"
        raise ConfigError(f"at {end:g} {UNITS[axis]} not every run had been evaluated yet, only at {start:g}: {advice}")
    if until is not None and not start <= until <= end:
        raise ConfigError(
            f"--until {until:g} must be from {start:g} to {end:g} {UNITS[axis]}, where every run was evaluated"
        )
    return float(end if until is None else until)


def marked_names(log: pd.DataFrame) -> pd.Series:
    """Return the ``method`` of each row, which says so if one of its runs diverged, even after the log's last epoch."""
    diverged = [row.method for row in log.drop_duplicates("position").itertuples() if row.run.has_diverged[-1]]
    return log["method"].mask(log["method"].isin(diverged), log["method"] + " (diverged)")


def worker_table(
    log: pd.DataFrame, metric: str | None = None, summary: Summary | None = None, *, title: str = ""
) -> Table:
    """Return the result of each worker of each method: at its last epoch, or as ``summary`` says."""
    summary, runs = summary or Summary(), one_row_per_run(log)
    quantity = Quantity.of(runs["run"], metric)
    points = curves_of(log, quantity, of_workers=True)
    subject = f"{quantity.label} of the mean and the worst worker"
    if summary.target is None:
        values = summary.of(points, quantity)
    else:
        values = summary.first_reached(points, quantity)["epoch"].fillna(math.inf)
        subject = f"first epoch at which the {subject} reaches {summary.target:g}"
    form = "{:.4g}" if summary.target is not None or quantity.scale != 100 else "{:.1f}"
    measures = [Measure(name + summary.mark, name, form=form) for name in ("mean", "worst")]
    measures += [Measure(str(worker), str(worker), form=form) for worker in sorted(log["worker"].unique())]
    averaged = "Values are means over the seeds." * bool(runs["method"].duplicated().any())
    sentences = f"The {subject}.", WORKER_COLUMNS, summary.description, averaged, describe_each_setting(runs)
    frame = runs[["method", "seed", "diverged"]].assign(runs=marked_names(runs), epoch=runs["epoch"].map(Cell))
    frame = frame.join(values.unstack(), on=["method", "seed"])
    return paired_table(frame, measures, " ".join(filter(None, sentences)), ["runs", "epoch"], title=title)
