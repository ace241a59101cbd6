"""What the arguments of ``compare`` stand for, and which table and figure they get."""

import os
import sys
from argparse import Namespace
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from experiments.report.comparison import Selection, compared, distinct, latest
from experiments.report.external_logs import external_logs
from experiments.report.layouts import LAYOUTS, layout
from experiments.report.paper.main_result import headline_rows
from experiments.report.paper.wording import method_label
from experiments.report.worker_logs import WorkerLog, final_table, log_of_runs, read_csv_log, unfinished_logs
from experiments.running.options import OWN
from experiments.study.catalogue import default_folder, load_study
from figures.compare import draw_comparison
from figures.options import OWN_FIGURES
from figures.worker_curves import draw_logs

Source = Selection | WorkerLog


def find_sources(options: Namespace, select: Callable[[str], Selection]) -> list[Source]:
    """Return the complete runs and the other logs that the command line names."""
    sources: list[Source] = []
    for text in options.runs:
        try:
            sources.append(select(text))
        except ConfigError:
            if not (logs := named_logs(text, options.metric)):
                raise
            sources += logs
    if not options.runs:
        folder = options.results or Path(OWN)
        sources += logs_at(folder, options.metric) or latest(folder)
    if all(isinstance(source, WorkerLog) and source.name.endswith("(external)") for source in sources):
        study = load_study("main_result")
        rows = headline_rows(study.load(default_folder([study], "paper"), "paper"))
        sources += [Selection(method_label(row.label, row.config), row.runs) for row in rows if row.runs]
    return sources


def logs_at(path: Path, metric: str | None) -> list[WorkerLog]:
    """Return the logs in a file, or in a folder that has no complete run."""
    if os.path.isfile(path):
        return [] if path.with_suffix(".json").exists() else [read_csv_log(path, metric)]
    if not os.path.isdir(path) or RunStore(path).stored_keys():
        return []
    return external_logs(path) or unfinished_logs(path, metric)


def named_logs(text: str, metric: str | None) -> list[WorkerLog]:
    """Return the logs at PATH or NAME@PATH. A new name keeps the mark of an external or unfinished run."""
    if "@" not in text or os.path.exists(user_path(text)):
        return logs_at(user_path(text), metric)
    name, _, path = text.partition("@")
    logs = logs_at(user_path(path), metric)
    if len(logs) != 1:
        return [replace(log, name=f"{name}, {log.name}") for log in logs]
    mark = next((mark for mark in (" (external)", " (unfinished)") if logs[0].name.endswith(mark)), "")
    return [replace(logs[0], name=name + mark)]


def as_logs(sources: Sequence[Source], options: Namespace) -> list[WorkerLog]:
    if options.at != "epochs":
        raise ConfigError("unfinished and external runs are compared by epochs: leave out --at")
    named = iter(distinct([source for source in sources if isinstance(source, Selection)]))
    logs = [log_of_runs(next(named), options.metric) if isinstance(each, Selection) else each for each in sources]
    return logs if options.until is None else [log.until(options.until) for log in logs]


def show(sources: Sequence[Source], options: Namespace) -> None:
    """Print the table and draw the figure. Only complete runs have the seeds that paired differences need."""
    formatted = LAYOUTS[options.format or layout(options.wide)]
    selections, paths = [source for source in sources if isinstance(source, Selection)], []
    if len(selections) < len(sources):
        logs = as_logs(sources, options)
        print(formatted(final_table(logs)))
        paths += draw_logs(logs, (options.out or OWN_FIGURES) / "compare", options.width)
    else:
        print(formatted(compared(selections, options.at, options.metric, options.until)))
        if options.out:
            paths += draw_comparison(selections, options.out, options.at, options.metric, options.width)
        if options.out and len(selections) == 1:
            paths += draw_logs([log_of_runs(selections[0], options.metric)], options.out / "workers", options.width)
    for path in paths:
        print(path, file=sys.stderr if options.format else sys.stdout)  # a format is asked for where a program reads
