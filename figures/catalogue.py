"""The functions that draw each study.

A module of ``Study.figures`` defines either a ``FIGURE``, which plots results as those in ``figures/paper`` do, or a
function ``draw``, which reads a results folder itself. A study without such a module gets the general figure.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from importlib import import_module
from inspect import signature
from pathlib import Path

from experiments.study.definition import Study
from experiments.study.results import Results
from figures import style

#: Takes the folder of results, the output folder and the width in inches, and returns the files written.
Draw = Callable[..., list[Path]]


def draw_functions(study: Study, preset: str = "") -> list[Draw]:
    """Return the functions that draw a study. With a preset, return only those that can select one."""
    functions = [
        replace(module.FIGURE, study=study.name).draw if hasattr(module, "FIGURE") else module.draw
        for module in map(import_module, study.figures)
    ]
    functions = functions or [partial(import_module("figures.general").draw, study)]
    if not preset:
        return functions
    return [partial(draw, preset=preset) for draw in functions if selects_preset(draw)]


def selects_preset(draw: Draw) -> bool:
    return "preset" in signature(draw, follow_wrapped=False).parameters


def save_figures(study: Study, results: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Draw the runs that a script has loaded, which may have changed settings, and return the files written."""
    modules = [import_module(name) for name in study.figures]
    if figures := [module.FIGURE for module in modules if hasattr(module, "FIGURE")]:
        return [path for figure in figures for path in figure.save(results, stem, width)]
    if not modules or results.changes:  # a function that reads the folder itself would draw the unchanged runs
        return import_module("figures.general").save(study, results, stem, width)
    functions = draw_functions(study, results.name.partition(".")[2])
    return [path for draw in functions for path in draw(results.folder, stem.parent, width)]
