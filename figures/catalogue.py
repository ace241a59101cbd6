"""The functions that draw each study."""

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
    modules = [import_module(module) for module in study.figures]
    if not study.by_label:
        functions = [replace(module.FIGURE, study=study.name).draw for module in modules]
    else:
        functions = [module.draw for module in modules] or [partial(import_module("figures.general").draw, study)]
    if not preset:
        return functions
    return [partial(draw, preset=preset) for draw in functions if selects_preset(draw)]


def selects_preset(draw: Draw) -> bool:
    return "preset" in signature(draw, follow_wrapped=False).parameters


def save_figures(study: Study, results: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Draw the runs that a script has loaded, which may have changed settings, and return the files written."""
    if study.by_label:
        functions = draw_functions(study, results.name.partition(".")[2])
        return [path for draw in functions for path in draw(results.folder, stem.parent, width)]
    return [path for module in study.figures for path in import_module(module).FIGURE.save(results, stem, width)]
