"""Draw the figure of a study.

A module of ``Study.figures`` defines ``plot(log)``. One that combines several logs, or reads the theory's tables,
defines ``draw(results, out, width)`` instead. A study without a module gets the figure of its table.
"""

from collections.abc import Callable
from functools import partial
from importlib import import_module
from pathlib import Path

import pandas as pd

from aldsgd.plots import style
from aldsgd.plots.widths import PAGE_WIDTH
from experiments.report.missing import require_log, warn_of_missing_runs
from experiments.study.catalogue import folder_for, paper_studies, study_named
from experiments.study.definition import Study

#: Takes the folder of results, the output folder and the width in inches, and returns the files written.
Draw = Callable[..., list[Path]]


def plot_function(study: Study) -> style.Plot:
    """Return the function that makes a study's figure from its log."""
    for module in map(import_module, study.figures):
        if not hasattr(module, "draw"):
            return module.plot
    return partial(import_module("figures.general").plot_study, study)


def save_figures(study: Study, log: pd.DataFrame, stem: Path, width: float = PAGE_WIDTH) -> list[Path]:
    """Draw a log of a study, which may have changed settings, and return the files written."""
    return style.draw(plot_function(study), getattr(log, "log", log), stem, width)


def _named_log(study: Study, results: Path, preset: str = "") -> tuple[pd.DataFrame, str]:
    """Return a study's log and the name of its figure. Raises MissingRuns if the folder has none of its runs."""
    log = require_log(study.output, results, preset or None)
    warn_of_missing_runs(study, log, results)
    if log["preset"].iloc[0] != "paper" and study in paper_studies():  # a bare name would suggest the paper's network
        preset = log["preset"].iloc[0]
    return log, ".".join(filter(None, (study.output, preset)))


def recorded_log(output: str, results: Path | None) -> tuple[pd.DataFrame, str]:
    """Return the log and the file name for a plotting script that was given no log."""
    return _named_log(study_named(output), results or folder_for([output]))


def draw_study(study: Study, results: Path, out: Path, width: float = PAGE_WIDTH, preset: str = "") -> list[Path]:
    """Draw a study from a folder of results, and return the files written."""
    log, name = _named_log(study, results, preset)
    return save_figures(study, log, Path(out, name), width)


def draw_functions(study: Study, preset: str = "") -> list[Draw]:
    """Return the functions that draw a study. Those that read the folder themselves have no choice of preset."""
    if functions := [module.draw for module in map(import_module, study.figures) if hasattr(module, "draw")]:
        return [] if preset else functions
    return [partial(draw_study, study, preset=preset)]
