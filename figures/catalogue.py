"""The functions that draw each study."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from importlib import import_module
from inspect import signature
from pathlib import Path
from typing import Any

from experiments.study.definition import Study
from experiments.study.results import Results
from figures import style
from figures.common import against_bytes, overview

#: Takes the folder of results, the output folder and the width in inches, and returns the files written.
Draw = Callable[..., list[Path]]


def delay(config: Mapping) -> str:
    """How long a message is under way, in gradients."""
    return f"{config['latency'] / config['compute_seconds']:g}"


def _draw_with(
    module: str, results: Path, out: Path, width: float = style.PAGE_WIDTH, *, preset: str = "", **options: Any
) -> list[Path]:
    """Draw with the figure of another study. Its module is imported only now, because it imports this package."""
    return import_module(module).draw(results, out, width, preset=preset, **options)


_like_judges = partial(_draw_with, "figures.studies.judges")
_like_losses = partial(_draw_with, "figures.studies.losses")

#: Experiments that use a general plot or another experiment's. All others without a figure get ``overview``.
ALIKE = {
    "ablation": overview,
    **dict.fromkeys(("compression", "local_steps"), against_bytes),
    **dict.fromkeys(
        ("leaders", "leaders_cifar10", "equal_time", "proposal", "who_leads"), partial(_like_judges, lowest=-10)
    ),
    "heterogeneous": partial(_like_judges, lowest=-3),
    "staleness": partial(_like_losses, value=delay, label="message delay (gradient steps)"),
}


def draw_functions(study: Study, preset: str = "") -> list[Draw]:
    """Return the functions that draw a study. With a preset, return only those that can select one."""
    modules = [import_module(module) for module in study.figures]
    functions = [module.draw if study.by_label else replace(module.FIGURE, study=study.name).draw for module in modules]
    if study.by_label and (study.output in ALIKE or not functions):
        functions.append(partial(ALIKE.get(study.output, overview), name=study.output))
    if not preset:
        return functions
    return [partial(draw, preset=preset) for draw in functions if selects_preset(draw)]


def selects_preset(draw: Draw) -> bool:
    return "preset" in signature(draw, follow_wrapped=False).parameters


def save_figures(study: Study, recorded: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Draw the runs that a script has loaded, which may have changed settings, and return the files written."""
    if study.by_label:
        functions = draw_functions(study, recorded.name.partition(".")[2])
        return [path for draw in functions for path in draw(recorded.folder, stem.parent, width)]
    return [path for module in study.figures for path in import_module(module).FIGURE.save(recorded, stem, width)]
