"""Draw a study: with ``plot(log)`` of the module that it names, or else as the figure of its table."""

import sys
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.plots import style
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.support.installation import is_command
from experiments.report.missing import require_log, warn_of_missing_runs
from experiments.study.catalogue import folder_for, paper_studies, refresh_logs, study_named
from experiments.study.definition import Study


def _import_seaborn() -> None:
    """A command does without cumulative densities and widgets, whose optional packages take half a second to load."""
    optional = ("scipy.stats", "ipywidgets") if is_command() else ()
    hidden: dict[str, Any] = {name: None for name in optional if name not in sys.modules}
    sys.modules.update(hidden)
    try:
        import_module("seaborn")
    finally:
        for name in hidden:
            del sys.modules[name]


_import_seaborn()  # before a command forks, so that it is loaded only once


def plot_function(study: Study) -> style.Plot:
    """Return the function that makes a study's figure from its log."""
    if study.figures:
        return import_module(study.figures[0]).plot
    return partial(import_module("figures.general").plot_study, study)


def save_figures(study: Study, log: pd.DataFrame, stem: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Draw a log of a study, which may have changed settings, and return the files written."""
    return style.draw(plot_function(study), log, stem, width)


def _named_log(study: Study, results: Path, preset: str = "") -> tuple[pd.DataFrame, str]:
    """Return a study's log and the name of its figure. Raises MissingRuns if the folder has none of its runs."""
    log = require_log(study.output, results, preset or None)
    warn_of_missing_runs(study, log, results)
    if log["preset"].iloc[0] != "paper" and study in paper_studies():  # a bare name would suggest the paper's network
        preset = log["preset"].iloc[0]
    return log, ".".join(filter(None, (study.output, preset)))


def recorded_log(output: str, results: Path | None) -> tuple[pd.DataFrame, str]:
    """Return the log and the file name for a plotting script that was given no log."""
    if results:
        refresh_logs(results)
    return _named_log(study_named(output), results or folder_for([output]))


def draw_study(study: Study, results: Path, out: Path, width: float = PAGE_WIDTH, preset: str = "") -> list[Path]:
    """Draw a study from a folder of results, and return the files written."""
    log, name = _named_log(study, results, preset)
    return save_figures(study, log, Path(out, name), width)
