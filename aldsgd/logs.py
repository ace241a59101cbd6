"""Read the log of an experiment, and compute what its table and its figure show.

A log is a DataFrame with a row for each run, epoch and worker; ``results/FORMAT.md`` describes its columns. The unit of
observation is a run, because its workers exchange models. Methods are compared by runs that share a seed. Unlike in
pandas and seaborn, a NaN is never skipped: a diverged run makes every mean that it belongs to NaN.
"""

import csv
import math
import warnings
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from aldsgd.support.errors import ConfigError, package

#: Methods are compared within a block, and a run is one seed of a method.
BLOCK = ["dataset", "model", "graph", "comparison"]
METHOD = [*BLOCK, "method"]
RUN = [*METHOD, "seed"]
#: The heading of a gain -> the column that it is a difference of.
GAINS = {"gain, mean": "mean", "gain, worst": "worst"}
#: The columns of a log, with their types. A cell of a float or an "Int64" may be blank.
COLUMNS = {
    **dict.fromkeys(("study", "preset", *METHOD, "baseline"), "str"),
    **{"seed": "int64", "key": "str", "epoch": "int64", "worker": "int64"},
    **dict.fromkeys(("train_loss", "test_accuracy", "mean_accuracy", "averaged_accuracy"), "float64"),
    **dict.fromkeys(("logical_bytes", "test_images", "edges", "train_images"), "Int64"),
    **dict.fromkeys(("on_curve", "diverged", "borrowed", "apart"), "bool"),
    **dict.fromkeys(("graphs", "workers", "epochs", "batch"), "int64"),
    **dict.fromkeys(("lr", "momentum", "weight_decay", "c1", "c2", "p1", "p2", "retrained_accuracy"), "float64"),
    **dict.fromkeys(("lr_drops", "precision", "split", "algorithm", "core", "original"), "str"),
    **dict.fromkeys(("device", "engine", "look", "used_edges", "unused_edges", "changes", "change_note"), "str"),
    **dict.fromkeys(("position", "evaluations", "runs", "planned_runs", "missing_runs", "coverage"), "int64"),
}
#: The columns by which a log is named and checked. A figure would not notice the absence of ``look``.
ESSENTIAL = [*RUN, "key", "epoch", "worker", "workers", "test_accuracy", "mean_accuracy", "diverged", "look"]
ESSENTIAL += ["study", "position", "evaluations", "runs", "missing_runs"]
#: The columns whose values differ between the workers of a run.
_OF_WORKER = r"train_loss$|worker$|retrained_|(own_|fresh_)?test_(?!images)|state_|\w+_leader_weight$"
_MEASURED = r"(mean_)?train_loss$|(own_|fresh_)?(test_(?!images)|worst_|mean_|best_|averaged_)|consensus_distance$"


def read_log(path: str | Path, needed: Collection[str] = COLUMNS) -> pd.DataFrame:
    """Read a log. Raises ConfigError, which names the cause, if it has lost a needed column, rows or its numbers."""
    try:
        if len(pd.read_csv(path, nrows=0, encoding="utf-8-sig").columns) == 1:
            raise ValueError("its first line is not separated by commas, as when a spreadsheet uses semicolons or tabs")
        cells = pd.read_csv(path, dtype=str, keep_default_na=False, encoding="utf-8-sig")
        return _complete_runs(_parse(cells, needed), path)
    except OSError as error:
        raise ConfigError(f"{path} cannot be read ({error.strerror})") from None
    except (ValueError, csv.Error) as error:
        cause = "it is not saved as CSV in UTF-8" if isinstance(error, UnicodeError) else " ".join(str(error).split())
        advice = "restore the original, or let the experiment's script write it again"
        raise ConfigError(f"{path} is not a complete log: {cause}; {advice}") from None


def _parse(cells: pd.DataFrame, needed: Collection[str]) -> pd.DataFrame:
    if missing := [name for name in needed if name not in cells]:
        raise ValueError(f"its first line lacks {', '.join(missing[:4])}" + " and other columns" * (len(missing) > 4))
    log = cells.loc[cells[[*RUN, "epoch"]].ne("").any(axis=1)].filter(items=COLUMNS)
    for name in log:
        kind, (codes, texts) = COLUMNS[name], pd.factorize(log[name])
        try:
            log[name] = pd.array([_parse_cell(text, kind) for text in texts], dtype=kind).take(codes)
        except ValueError as error:
            raise ValueError(f"its column {name} has {error}, perhaps from a spreadsheet") from None
    if log.filter(like="_accuracy").max(axis=None) > 1:
        raise ValueError("it has an accuracy above 1")
    if "lr_drops" in log and not log.lr_drops.drop_duplicates().str.fullmatch(r"(\d+x[\d.e+-]+ ?)*").all():
        raise ValueError("its column lr_drops was reformatted, perhaps by a spreadsheet")
    return log.sort_values(["position", "epoch", "worker"], ignore_index=True)


def _parse_cell(text: str, kind: str) -> object:
    if kind == "str":
        return text.removeprefix("'")  # which keeps a spreadsheet from taking the text for a formula
    if not text and kind in ("float64", "Int64"):
        return None
    try:
        return float(text) if kind == "float64" else int(text)
    except ValueError:
        raise ValueError(f"{text[:30]!r} in place of a number") from None


def _complete_runs(log: pd.DataFrame, path: str | Path) -> pd.DataFrame:
    """Check the rows against the counts that were written with them."""
    if log.empty:
        raise ValueError("it has no rows")
    if log.duplicated([*RUN, "epoch", "worker"]).any():
        raise ValueError("it has a row twice")
    counts = log.groupby(RUN, sort=False).epoch.transform("size")
    lacks_values = log.filter(["test_accuracy", "mean_accuracy", "logical_bytes"]).isna().any(axis=1) & ~log.diverged
    for row in log[(counts != log.evaluations * log.workers) | lacks_values].head(1).itertuples():
        raise ValueError(f"rows or values of {row.method}, seed {row.seed}, were deleted or changed")
    means = log.groupby([*RUN, "epoch"], sort=False).test_accuracy.transform("mean")
    if ((means - log.mean_accuracy).abs().gt(1e-6) & ~log.diverged).any():
        raise ValueError("its accuracies were rounded or edited, so that they no longer have their recorded means")
    if deleted := max(0, log.runs.max() - log.key.nunique()):
        warnings.warn(f"{deleted} of the {log.runs.max()} runs were deleted from {path}", stacklevel=3)
    return log.assign(missing_runs=log.missing_runs + deleted)


def pooled(log: pd.DataFrame) -> pd.DataFrame:
    """Return the runs that may be averaged. A pre-registered rule sets apart GPU runs that differ from the CPU's."""
    return log[~log.apart]


def mark_borrowed(log: pd.DataFrame) -> pd.DataFrame:
    """Add "(project's runs)" to the names of the methods whose runs are not the user's own."""
    log = log.copy()
    for *block, method in log.loc[log.borrowed, METHOD].drop_duplicates().itertuples(index=False):
        in_block = log[BLOCK].eq(block).all(axis=1)
        for column in ("method", "baseline", "original"):
            log.loc[in_block & (log[column] == method), column] = f"{method} (project's runs)"
    return log


def _without_diverged_values(log: pd.DataFrame) -> pd.DataFrame:
    """An exploded model still has an accuracy, which is no result."""
    measured = log.columns[log.columns.str.match(_MEASURED)]
    return log.assign(**{name: log[name].mask(log.diverged) for name in measured}) if log.diverged.any() else log


def last_epoch(log: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of each run's last epoch."""
    return _without_diverged_values(log[log.epoch == log.groupby([*RUN, "key"], dropna=False).epoch.transform("max")])


def curves(log: pd.DataFrame) -> pd.DataFrame:
    """Return the epochs that were evaluated on the same test images. The last one may have used more."""
    return _without_diverged_values(log[log.on_curve])


def over_workers(log: pd.DataFrame, metric: str = "accuracy", higher_is_better: bool = True) -> pd.DataFrame:
    """Return a row for each run and epoch, with the ``worst``, ``mean`` and ``best`` worker.

    ``averaged`` is the metric of the averaged model, and ``worst_loss`` the highest training loss of any worker. Each
    is left out if the user has deleted its column.
    """
    log, evaluation = _without_diverged_values(log), [*RUN, "key", "epoch"]
    workers = log.groupby(evaluation, sort=False, dropna=False)
    values, first = workers[f"test_{metric}"], workers.head(1).reset_index(drop=True)
    lowest, highest = values.min(skipna=False).to_numpy(), values.max(skipna=False).to_numpy()
    optional = {"averaged": first[f"averaged_{metric}"]} if f"averaged_{metric}" in log else {}
    if "train_loss" in log:
        optional["worst_loss"] = workers.train_loss.max(skipna=False).to_numpy()
    return first.loc[:, ~first.columns.str.match(_OF_WORKER)].assign(
        worst=lowest if higher_is_better else highest,
        mean=first[f"mean_{metric}"],
        best=highest if higher_is_better else lowest,
        **optional,
    )


def final_values(log: pd.DataFrame) -> pd.DataFrame:
    """Return a row for each run, with the accuracies of ``over_workers`` after the last epoch."""
    return over_workers(last_epoch(log))


def with_workers(log: pd.DataFrame) -> pd.DataFrame:
    """Return the ``final_values``, and the accuracy of each single worker in a column named by its number."""
    workers = last_epoch(log).pivot(index=RUN, columns="worker", values="test_accuracy").rename(columns=str)
    return final_values(log).join(workers, on=RUN)


def subtract(own: pd.Series, other: pd.Series) -> pd.Series:
    """Return ``own`` minus ``other`` at the labels that both have, such as their seeds."""
    own, other = own.astype(float).align(other.astype(float), join="inner")
    # Equal accuracies that were averaged in another order differ by rounding, which t would call significant.
    return (own - other).mask(np.isclose(own, other, rtol=8 * np.finfo(float).eps, atol=0), 0.0)


def paired_gains(
    runs: pd.DataFrame, columns: Sequence[str], over: str = "baseline", by: Sequence[str] = ()
) -> pd.DataFrame:
    """Return the runs that have a partner, with their own value minus the partner's in ``columns``.

    A partner is the run of the method that the column ``over`` names, with the same block, seed and ``by``.
    """
    place = [*BLOCK, "seed", *by]
    partners = runs[[*place, "method", "diverged", *columns]].rename(columns={"method": over})
    pairs = runs.merge(partners, on=[*place, over], suffixes=("", " of partner"))
    gains = pairs[runs.columns].assign(diverged=pairs.diverged | pairs["diverged of partner"])
    return gains.assign(**{name: subtract(pairs[name], pairs[f"{name} of partner"]) for name in columns})


def gain_rows(runs: pd.DataFrame, over: str, gains: Mapping[str, str] = GAINS) -> pd.DataFrame:
    """Return the ``paired_gains`` under their headings, as rows of a table that have no other values."""
    pairs = paired_gains(runs, list(gains.values()), over)
    values = {heading: pairs[column] for heading, column in gains.items()}
    return pairs[[*RUN, "core", "diverged"]].assign(baseline=pairs[over], only_gains=True, **values)


def variant_name(method: str, core: str) -> str:
    """Return the name of the row that has a user's variant minus AL-DSGD."""
    return f"{method.partition(' on ')[0]} minus AL-DSGD{', on MATCHA' * (core == 'matcha')}"


def with_gains(runs: pd.DataFrame, gains: Mapping[str, str] = GAINS) -> pd.DataFrame:
    """Add each run's gains over its baseline. A user's variant gets further rows, with its gains over AL-DSGD."""
    runs = mark_borrowed(runs)
    variants = gain_rows(runs[runs.original.ne(runs.baseline) | runs.original.eq("")], "original", gains)
    variants["method"] = [*map(variant_name, variants.method, variants.core)]
    runs = runs.merge(gain_rows(runs, "baseline", gains)[[*RUN, *gains]], "left", RUN)
    return pd.concat([runs, variants], ignore_index=True)


def target_reference(points: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of ``over_workers`` that set the target: D-PSGD on equal terms, or else the first method."""
    preferred = points[(points.method == "D-PSGD") & (points.comparison == "on equal terms")]
    first = (points if preferred.empty else preferred).iloc[0]
    return points[(points[METHOD] == first[METHOD]).all(axis="columns")]


def target_accuracy(points: pd.DataFrame) -> float:
    """Return 95 % of the accuracy at which the reference's mean worker ends. It is NaN if the reference diverged."""
    return 0.95 * target_reference(points).groupby("seed").tail(1)["mean"].mean(skipna=False)


def first_at_target(points: pd.DataFrame, target: float | pd.Series, stays: bool = False) -> pd.DataFrame:
    """Return a row for each run, with the ``epoch`` and ``logical_bytes`` at which its mean worker reaches a target.

    They are NaN if it never does. With ``stays``, it must not fall below the target again.
    """
    points = points.assign(reached=points["mean"] >= target).reset_index(drop=True)
    if stays:
        points["reached"] = points[::-1].groupby(RUN)["reached"].cummin()
    costs = {"epoch": float, "logical_bytes": float}
    first = points.loc[points["reached"], [*RUN, *costs]].drop_duplicates(RUN).astype(costs)
    return points.drop_duplicates(RUN, keep="last").drop(columns=["reached", *costs]).merge(first, "left", RUN)


def t_interval(values: Sequence[float] | pd.Series | np.ndarray) -> tuple[float, float]:
    """Return the mean of n values, and the half-width t(0.975, n - 1) s / sqrt(n) of its 95 % Student-t interval."""
    sample = np.asarray(values, dtype=float)
    n = len(sample)
    if n < 2 or not np.isfinite(sample).all():
        return float(sample.sum()) if n else math.nan, math.nan
    deviation = sample.std(ddof=1) if np.ptp(sample) else 0.0  # equal values have none, however their mean is rounded
    quantile = package("scipy.special", "an interval over seeds").stdtrit(n - 1, 0.975)
    return float(sample.mean()), float(quantile * deviation / math.sqrt(n))


def over_seeds(runs: pd.DataFrame, column: str, by: Sequence[str] = METHOD) -> pd.DataFrame:
    """Return a row for each group: the ``mean`` of a column, its ``half_width``, and the ``seeds`` and ``diverged``."""
    groups, values = runs.groupby(list(by), sort=False, dropna=False), runs[column].astype(float).to_numpy()
    intervals = [t_interval(seeds) for _, seeds in pd.Series(values).groupby(groups.ngroup().to_numpy())]
    summary = groups.diverged.agg(seeds="size", diverged="sum").reset_index()
    return summary.join(pd.DataFrame(intervals, columns=["mean", "half_width"], dtype=float))


def drop_epochs(log: pd.DataFrame) -> list[int]:
    """Return the epochs after which a learning rate drops."""
    return sorted({int(drop.partition("x")[0]) for drops in log.lr_drops.unique() for drop in drops.split()})


def describe_missing(log: pd.DataFrame) -> str:
    """Return the sentence that counts the planned runs that are missing, or "" if there are none."""
    missing, planned = log.missing_runs.max(), log.planned_runs.max()
    sentence = f"Incomplete: {missing} of {planned} planned run{'s' * int(planned != 1)}"
    return f"{sentence} {'is' if missing == 1 else 'are'} missing." if missing > 0 else ""


def describe_diverged(log: pd.DataFrame) -> str:
    """Return the sentence that names the methods with diverged runs, or "" if there are none."""
    methods = log.groupby(["method", "key"], sort=False).diverged.any().groupby("method", sort=False)
    counts = [f"{name} ({runs.sum()} of {len(runs)})" for name, runs in methods if runs.any()]
    return f"Runs that diverged have no result, nor has a mean with one: {', '.join(counts)}." if counts else ""
