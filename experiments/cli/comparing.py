"""What the arguments of ``compare`` stand for, and which table and figure they get."""

import sys
import warnings
from argparse import Namespace
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import pandas as pd

from aldsgd.logs import pooled
from aldsgd.plots import style
from aldsgd.plots.options import OWN_FIGURES
from aldsgd.records.packed import instead
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.tables.curves import Summary, one_row_per_run
from experiments.report.comparison import compared, worker_table
from experiments.report.external_logs import (
    METRICS,
    NEEDED_FILES,
    ForeignRun,
    external_runs,
    read_csv_run,
    unfinished_runs,
)
from experiments.report.layouts import LAYOUTS, layout
from experiments.report.selections import Query, latest, log_of, rows_of
from experiments.running.options import OWN
from experiments.shared.trials import AUTHORS
from experiments.study.catalogue import BUNDLED, default_folder, load_log, study_named
from figures.compare import plot
from figures.worker_curves import draw_workers


def find_log(texts: Sequence[str], results: Path | None = None, metric: str | None = None) -> pd.DataFrame:
    """Return the full log of the runs that the command line names."""
    if queries := [Query.parse(text) for text in texts]:
        folder = results or _folder_of(queries)
        rows = pd.concat([_named(_rows_of(query, folder, metric), query.name) for query in queries])
    else:
        folder = results or Path(OWN)
        is_complete = bool(RunStore(folder).stored_keys())
        rows = rows_of(external_runs(folder, metric) + ([] if is_complete else unfinished_runs(folder)))
        rows = pd.concat([latest(folder), rows]) if is_complete or rows.empty else rows
    if rows["mark"].str.startswith(" (external").all() and metric in (None, "accuracy", *METRICS):
        rows = pd.concat([rows, *_main_result()])
    ours = BUNDLED.resolve()
    is_ours = [not row.mark and row.runs[0].file.resolve().is_relative_to(ours) for row in rows.itertuples()]
    return log_of(rows if all(is_ours) else rows.assign(mark=rows["mark"].mask(is_ours, " (project's runs)")))


def _main_result() -> list[pd.DataFrame]:
    """Return the full-size runs of the main result, as the authors compare them."""
    folder = default_folder([study_named("main_result")], "paper")
    runs = one_row_per_run(pooled(load_log("main_result", folder, "paper", full=True)))
    methods = runs[runs["comparison"] == AUTHORS].groupby("method", sort=False)
    return [rows_of(own["run"]).assign(label=name) for name, own in methods]


def _folder_of(queries: Sequence[Query]) -> Path:
    """Return the one folder for the selections that name none, so that two folders are mixed only if both are named."""
    named = [query.folder for query in queries if query.folder and RunStore(query.folder).stored_keys()]
    if named:
        return named[0]
    unplaced = [query for query in queries if not query.folder and not query.log]
    return Path(OWN) if any(query.runs_in(Path(OWN)) for query in unplaced) else Path("results")


def _rows_of(query: Query, default: Path, metric: str | None) -> pd.DataFrame:
    if query.log:
        return rows_of([read_csv_run(query.log)])
    if query.folder is None or query.wanted:
        if not query.folder and not query.runs_in(default) and query.runs_in(Path("results")):
            raise ConfigError(
                f"no complete run in {default} fits {query.wanted!r}; to mix in the runs of results, write "
                f"results:{query.wanted}"
            )
        return query.row_in(query.folder or default)
    runs = [*external_runs(query.folder, metric), *(query.runs_in(query.folder) or unfinished_runs(query.folder))]
    if not runs:
        advice = f"it needs a subfolder runs or experiments, or {NEEDED_FILES}"
        raise ConfigError(f"{query.folder} has no run that can be read: {instead(query.folder, advice)}")
    return rows_of(runs)


def _named(rows: pd.DataFrame, name: str) -> pd.DataFrame:
    """Give one row the user's name, or put it before the labels of several."""
    return rows.assign(label=name if len(rows) == 1 else f"{name}, " + rows["label"]) if name else rows


def _until(log: pd.DataFrame, epoch: float) -> pd.DataFrame:
    if not (first := log.groupby("method")["epoch"].min()).max() <= epoch:
        raise ConfigError(f"{first.idxmax()} has no evaluation up to epoch {epoch:g}: give a larger --until")
    return log[log["epoch"] <= epoch]


def _at_common_epoch(log: pd.DataFrame) -> pd.DataFrame:
    is_common = log.groupby("epoch")["method"].transform("nunique") == log["method"].nunique()
    if is_common.any():
        return _until(log, log.loc[is_common, "epoch"].max())
    warnings.warn("these runs were never evaluated at the same epoch, so each is shown at its last", stacklevel=2)
    return log


def show(log: pd.DataFrame, options: Namespace) -> None:
    """Print the table and draw the figures. Only complete runs have the seeds that paired differences need."""
    formatted, metric = LAYOUTS[options.format or layout(options.wide)], options.metric
    summary, paths = Summary(options.last, options.best, options.target), []
    if any(isinstance(run, ForeignRun) for run in log["run"]):
        if options.at != "epochs":
            raise ConfigError("unfinished and external runs are compared by epochs: leave out --at")
        log, out = log if options.until is None else _until(log, options.until), options.out or OWN_FIGURES
        shown = _at_common_epoch(log) if options.until is None and options.target is None else log
        print(formatted(worker_table(shown, metric, summary)), flush=True)
        paths += draw_workers([shown], out / "compare", options.width, metric)
        if log["method"].nunique() > 1:
            paths += style.draw(partial(plot, metric=metric, of_workers=True), log, out / "overlay", options.width)
    else:
        print(formatted(compared(log, options.at, metric, options.until, summary)), flush=True)
        if options.out:
            curves = partial(plot, axis=options.at, metric=metric, target=options.target)
            paths += style.draw(curves, log, options.out / "compare", options.width)
        if options.out and log["method"].nunique() == 1 and metric is None:
            paths += draw_workers([log], options.out / "workers", options.width)
    for path in paths:
        print(path, file=sys.stderr if options.format else sys.stdout)  # a format is asked for where a program reads
