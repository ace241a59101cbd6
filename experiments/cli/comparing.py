"""What the arguments of ``compare`` stand for, and which table and figure they get."""

import sys
import warnings
from argparse import Namespace
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from aldsgd.logs import pooled
from aldsgd.plots import style
from aldsgd.plots.options import OWN_FIGURES
from aldsgd.records.packed import instead
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.tables.curves import Summary, one_row_per_run
from experiments.report.comparison import compared
from experiments.report.external_logs import NEEDED_FILES, external_logs, with_distinct_names
from experiments.report.layouts import LAYOUTS, layout
from experiments.report.selections import Query, Selection, baseline_first, distinct, latest, log_of, rows_of
from experiments.report.worker_logs import WorkerLog, final_table, log_of_runs, read_csv_log, unfinished_logs
from experiments.running.options import OWN
from experiments.shared.trials import AUTHORS
from experiments.study.catalogue import BUNDLED, default_folder, load_log, study_named
from figures import compare
from figures.worker_curves import draw_logs, draw_overlay

Source = Selection | WorkerLog
#: Follows the label of the project's runs where they stand beside others.
PROJECTS = " (project's runs)"


def find_sources(texts: Sequence[str], results: Path | None = None, metric: str | None = None) -> list[Source]:
    """Return the complete runs and the other logs that the command line names."""
    queries = [Query.parse(text) for text in texts]
    sources: list[Source] = []
    if queries:
        folder = results or _folder_of(queries)
        sources += [source for query in queries for source in _sources_of(query, folder, metric)]
    else:
        folder = results or Path(OWN)
        sources += external_logs(folder, metric)
        if not RunStore(folder).stored_keys():
            sources += unfinished_logs(folder, metric)
        if RunStore(folder).stored_keys() or not sources:
            sources[:0] = latest(folder)
    is_external = all(isinstance(source, WorkerLog) and source.mark.startswith("external") for source in sources)
    if is_external and metric in (None, "accuracy", "test_accuracy", "test_loss", "train_loss"):
        sources += _main_result()
    if all(map(_is_projects, sources)):
        return sources
    return [
        each._replace(label=each.label + PROJECTS) if isinstance(each, Selection) and _is_projects(each) else each
        for each in sources
    ]


def _main_result() -> list[Selection]:
    """Return the full-size runs of the main result, as the authors compare them."""
    folder = default_folder([study_named("main_result")], "paper")
    runs = one_row_per_run(pooled(load_log("main_result", folder, "paper", full=True)))
    rows = runs[runs["comparison"] == AUTHORS].groupby("method", sort=False)
    return [Selection(str(name), dict(zip(own["seed"], own["run"], strict=True))) for name, own in rows]


def _folder_of(queries: Sequence[Query]) -> Path:
    """Return the one folder for the selections that name none, so that two folders are mixed only if both are named."""
    named = [query.folder for query in queries if query.folder and RunStore(query.folder).stored_keys()]
    if named:
        return named[0]
    unplaced = [query for query in queries if not query.folder and not query.log]
    return Path(OWN) if any(query.runs_in(Path(OWN)) for query in unplaced) else Path("results")


def _sources_of(query: Query, default: Path, metric: str | None) -> list[Source]:
    if query.log:
        log = read_csv_log(query.log, metric)
        return [replace(log, name=query.name or log.name)]
    if query.folder is None or query.wanted:
        if not query.folder and not query.runs_in(default) and query.runs_in(Path("results")):
            raise ConfigError(
                f"no complete run in {default} fits {query.wanted!r}; to mix in the runs of results, write "
                f"results:{query.wanted}"
            )
        return [query.row_in(query.folder or default)]
    rows = distinct(baseline_first(rows_of(query.runs_in(query.folder))))
    logs = external_logs(query.folder, metric) + ([] if rows else unfinished_logs(query.folder, metric))
    if not rows and not logs:
        advice = f"it needs a subfolder runs or experiments, or {NEEDED_FILES}"
        raise ConfigError(f"{query.folder} has no run that can be read: {instead(query.folder, advice)}")

    def named(label: str) -> str:
        return label if not query.name else query.name if len(rows) + len(logs) == 1 else f"{query.name}, {label}"

    return [
        *(row._replace(label=named(row.label)) for row in rows),
        *(replace(log, name=named(log.name)) for log in logs),
    ]


def _is_projects(source: Source) -> bool:
    if isinstance(source, WorkerLog):
        return False
    return any(run.file.resolve().is_relative_to(BUNDLED.resolve()) for run in source.runs.values())


def _as_logs(sources: Sequence[Source], options: Namespace) -> list[WorkerLog]:
    if options.at != "epochs":
        raise ConfigError("unfinished and external runs are compared by epochs: leave out --at")
    rows = iter(distinct([source for source in sources if isinstance(source, Selection)]))
    logs = [log_of_runs(next(rows), options.metric) if isinstance(each, Selection) else each for each in sources]
    return with_distinct_names(logs if options.until is None else [log.until(options.until) for log in logs])


def _at_common_epoch(logs: Sequence[WorkerLog]) -> list[WorkerLog]:
    common = set.intersection(*({*log.until(log.last_epoch).rows["epoch"]} for log in logs))
    if not common:
        warnings.warn("these runs were never evaluated at the same epoch, so each is shown at its last", stacklevel=2)
    return [log.until(max(common, default=log.last_epoch)) for log in logs]


def show(sources: Sequence[Source], options: Namespace) -> None:
    """Print the table and draw the figure. Only complete runs have the seeds that paired differences need."""
    formatted = LAYOUTS[options.format or layout(options.wide)]
    summary = Summary(options.last, options.best, options.target)
    rows, paths = [source for source in sources if isinstance(source, Selection)], []
    if len(rows) < len(sources):
        logs = whole = _as_logs(sources, options)
        if options.until is None and options.target is None:
            logs = _at_common_epoch(whole)
        print(formatted(final_table(logs, summary)), flush=True)
        paths += draw_logs(logs, (options.out or OWN_FIGURES) / "compare", options.width)
        if len(logs) > 1:
            paths += draw_overlay(whole, (options.out or OWN_FIGURES) / "overlay", options.width)
    else:
        print(formatted(compared(rows, options.at, options.metric, options.until, summary)), flush=True)
        if options.out:
            plot = partial(compare.plot, axis=options.at, metric=options.metric, target=options.target)
            paths += style.draw(plot, log_of(distinct(rows)), options.out / "compare", options.width)
        if options.out and len(rows) == 1 and options.metric is None:
            paths += draw_logs([log_of_runs(rows[0])], options.out / "workers", options.width)
    for path in paths:
        print(path, file=sys.stderr if options.format else sys.stdout)  # a format is asked for where a program reads
