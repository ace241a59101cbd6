"""Draw every figure that the recorded results allow: those of the experiments, the theory and the benchmarks.

python -m figures.all                                     all figures, into figures/generated
python -m figures.all --only sparsity theory_floor        the figures of some scripts
python -m figures.all --only sparsity.cpu                 from preset cpu instead of the largest recorded one
"""

import sys
from collections.abc import Callable, Collection, Mapping
from functools import partial
from importlib import import_module
from inspect import signature
from pathlib import Path

from aldsgd.records.listings import MissingRuns, lists, names
from aldsgd.support.commands import find, registry
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from aldsgd.theory import records
from experiments.running.study import find_study
from figures import judges, losses, style
from figures.common import against_bytes, overview, script

#: Takes the folder of results, the output folder and the width in inches, and returns the files written.
Draw = Callable[..., list[Path]]


def delay(config: Mapping) -> str:
    """How long a message is under way, in gradients."""
    return f"{config['latency'] / config['compute_seconds']:g}"


#: Experiments that use a general plot or another experiment's. All others without a figure get ``overview``.
ALIKE = {
    "ablation": overview,
    **dict.fromkeys(("compression", "local_steps"), against_bytes),
    **dict.fromkeys(
        ("leaders", "leaders_cifar10", "equal_time", "proposal", "who_leads"), partial(judges.draw, lowest=-10)
    ),
    "heterogeneous": partial(judges.draw, lowest=-3),
    "staleness": partial(losses.draw, value=delay, label="message delay (gradient steps)"),
}
#: Learning-rate searches are drawn only on request, since their tables say what they chose.
SEARCHES = tuple(name for name, entry in registry().items() if entry.module.startswith("experiments.searches."))
#: The grid is also drawn only on request, since the figures of the paper's scripts show all its runs.
ON_REQUEST = (*SEARCHES, "paper_grid")


def recorded(results: Path) -> list[str]:
    """Return the name of everything that has results to draw. Raises ConfigError if there is nothing."""
    # These have no list of runs: theory scripts and benchmarks.
    unlisted = [
        name
        for name, entry in registry().items()
        if entry.figures and (records.described(results, name) or (results / "bench" / f"{name}.csv").is_file())
    ]
    try:
        listed = names(results)
    except ConfigError:
        if not unlisted:
            raise
        listed = []
    # These are computed from the runs of other experiments.
    derived = {"tuning_debt": "referee" in listed, "primary": "mid" in lists(results, "final_accuracy")}
    return [*listed, *unlisted, *(name for name, possible in derived.items() if possible)]


def usual(results: Path) -> list[str]:
    """Return what is drawn without --only."""
    available = recorded(results)
    return [name for name in available if name not in ON_REQUEST] or available


def figures_of(name: str) -> list[Draw]:
    """Return the functions that draw the figures of a script, or the one figure in the module ``figures.NAME``."""
    entry = find(name)
    modules = entry.figures if entry else [f"figures.{name}"] * bool(script_drawn_by(name))
    functions = [import_module(module).draw for module in modules]
    if name in ALIKE or not functions:
        functions.append(partial(ALIKE.get(name, overview), name=entry.listed_as if entry else name))
    return functions


def figure_of(name: str) -> Draw:
    """Return one function that draws all figures of a script."""
    functions = figures_of(name)
    if len(functions) == 1:
        return functions[0]
    return lambda *arguments, **options: [path for function in functions for path in function(*arguments, **options)]


def script_drawn_by(module_name: str) -> str | None:
    """Return the name of the results that the module ``figures.<module_name>`` draws, if it is registered."""
    return next((entry.listed_as for entry in registry().values() if f"figures.{module_name}" in entry.figures), None)


def selected(results: Path, request: str) -> list[Draw]:
    """Return the functions that draw NAME or NAME.PRESET. Raises ConfigError if that is not recorded."""
    name, _, preset = request.partition(".")
    entry, available = find(name), recorded(results)
    stored_as = entry.listed_as if entry else name if name in available else script_drawn_by(name) or name
    if stored_as not in available:
        raise ConfigError(f"there is no experiment {name} in {results}; choose one of: {', '.join(available)}")
    if not preset:
        return figures_of(name)
    functions = [one for one in figures_of(name) if "preset" in signature(one, follow_wrapped=False).parameters]
    presets = lists(results, stored_as)
    if not functions or not presets:
        raise ConfigError(f"the figure of {name} has no choice of preset; write --only {name}")
    if preset not in presets:
        # The paper's figures look their runs up by key, so they can draw a preset that has no list of runs.
        study = find_study(name)
        if study and preset in study.seeds and study.load(results, preset).recorded_share:
            return [partial(import_module(f"figures.paper.{study.name}").draw, preset=preset)]
        raise ConfigError(f"{name} has no runs of preset {preset} in {results}; it has: {', '.join(presets)}")
    return [partial(function, preset=preset) for function in functions]


def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH, only: Collection[str] | None = None) -> list[Path]:
    """Draw all figures, or ``only`` those named, and return the files written.

    Raises ConfigError if a name is not recorded, or if no figure has complete runs.
    """
    results = user_path(results)
    if only:
        functions = [function for request in only for function in selected(results, request)]
    else:
        functions = [function for name in usual(results) for function in figures_of(name)]
    written, missing = [], []
    for function in functions:
        try:
            written += function(results, out, width)
        except MissingRuns as error:
            missing.append(error)
    if not written:
        raise missing[0]
    for reason in missing:
        print(f"left out: {reason}", file=sys.stderr)
    return written


if __name__ == "__main__":
    sys.exit(script("all", draw))
