"""Draw every figure that the recorded results allow: those of the experiments and of the theory.

python -m figures.all                                     all figures, into my_figures
python -m figures.all --paper                             the paper's six figures
python -m figures.all --page                              the same with their tables, on one page
python -m figures.all --only sparsity theory_floor        the figures of some scripts
python -m figures.all --only sparsity.cpu                 from preset cpu instead of the default one
"""

import sys
from collections.abc import Collection
from functools import partial
from importlib import import_module
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.records.listings import MissingRuns, NoExperiments, lists
from aldsgd.support.commands import find, registry
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import run_all
from aldsgd.support.paths import user_path
from aldsgd.theory import records
from experiments.report.paper.full_size import FullSizeRuns
from experiments.report.worker_logs import unlisted_runs
from experiments.study.catalogue import recorded_studies, studies_of, study_named
from experiments.study.definition import Study
from figures import style
from figures.catalogue import Draw, draw_functions
from figures.common import holds_committed_runs, script
from figures.page.index import write_page
from figures.worker_curves import draw_logs, logs_outside_experiments

#: Learning-rate searches are drawn only on request, since their tables say what they chose.
SEARCHES = tuple(name for name, entry in registry().items() if entry.module.startswith("experiments.searches."))
#: The grid is also drawn only on request, since the figures of the paper's scripts show all its runs.
ON_REQUEST = (*SEARCHES, "paper_grid")


def recorded(results: Path) -> list[str]:
    """Return the name of everything that has results to draw. Raises ConfigError if there is nothing."""
    # The theory scripts have no list of runs.
    unlisted = [name for name, entry in registry().items() if entry.figures and records.described(results, name)]
    try:
        listed = [study.output for study in recorded_studies(results)]
    except ConfigError:
        if not unlisted:
            raise
        listed = []
    # These are computed from the runs of other experiments.
    has_mid = any("mid" in lists(results, name) for name in ("paper_final_accuracy", "final_accuracy"))
    has_baseline = any(FullSizeRuns.load(results).seeds(name) for name in ("baseline", "sparse_baseline"))
    derived = {"leader_effects": has_mid, "group_size": has_mid, "full_size_curves": has_baseline}
    return [*listed, *unlisted, *(name for name, possible in derived.items() if possible)]


def _without_those_on_request(names: list[str]) -> list[str]:
    return [name for name in names if name not in ON_REQUEST] or names


def figures_of_study(results: Path, study: Study) -> list[Draw]:
    """Return the functions that draw a study at the presets that are shown if the user names none."""
    presets = [name.partition(".")[2] for name in study.output_names(results)]
    return [function for preset in presets for function in draw_functions(study, preset)]


def figures_named(results: Path, name: str) -> list[Draw]:
    """Return the functions that draw one study, or the one registered figure that has this name."""
    if not find(name) and name in _registered_figures():
        module, _ = _registered_figures()[name]
        return [import_module(module).draw]
    return figures_of_study(results, study_named(name))


def _registered_figures() -> dict[str, tuple[str, str]]:
    """Return the name that ``--only`` gives each figure of the report and the theory -> its module and its results."""
    prefixes = {"figures.report": "", "figures.theory": "theory_"}
    figures = {}
    for entry in registry().values():
        for module in entry.figures:
            package, _, name = module.rpartition(".")
            if package in prefixes:
                figures[prefixes[package] + name] = module, entry.listed_as
    return figures


def selected(results: Path, request: str) -> list[Draw]:
    """Return the functions that draw NAME or NAME.PRESET. Raises ConfigError if that is not recorded."""
    name, _, preset = request.partition(".")
    studies = [study for study in studies_of(name) or [study_named(name)] if study.load(results).has_runs]
    if not studies:  # theory scripts and derived figures have no runs of their own
        available = recorded(results)
        _, source = _registered_figures().get(name, (None, None))
        if name not in available and source not in available:
            raise ConfigError(f"there is no experiment {name} in {results}; choose one of: {', '.join(available)}")
    if not preset:
        functions = [function for study in studies for function in figures_of_study(results, study)]
        return functions or figures_named(results, name)
    if not any(draw_functions(study, preset) for study in studies):
        raise ConfigError(f"the figure of {name} has no choice of preset; write --only {name}")
    presets = {study.output: study.recorded_presets(results) for study in studies}
    if not (studies := [study for study in studies if preset in presets[study.output]]):
        known = ", ".join(dict.fromkeys(each for own in presets.values() for each in own))
        raise ConfigError(f"{name} has no runs of preset {preset} in {results}; it has: {known}")
    return [function for study in studies for function in draw_functions(study, preset)]


def shares_only_some_runs(results: Path, name: str) -> bool:
    """Return whether the figure ``runs`` says more than a study's own, which would have no complete comparison."""
    if holds_committed_runs(results) or not unlisted_runs(results):
        return False
    loaded = study_named(name).load(results)
    return loaded.has_runs and not loaded.listed and not any(all(row.runs for row in rows) for rows in loaded.groups)


def wanted_figures(results: Path, only: Collection[str] | None, *, paper: bool) -> list[Draw]:
    if only:
        return [function for request in only for function in selected(results, request)]
    if paper:
        wanted = [study.output for study in recorded_studies(results, paper_only=True)]
    else:
        wanted = _without_those_on_request(recorded(results))
    if not paper and (incomplete := [name for name in wanted if shares_only_some_runs(results, name)]):
        print(
            f"left out, because methods are missing or have changed settings: {', '.join(incomplete)}. To draw one, "
            "repeat its training command with --show, or use --page.",
            file=sys.stderr,
        )
        wanted = [name for name in wanted if name not in incomplete]
    return [function for name in wanted for function in figures_named(results, name)]


def _studies_on_page(results: Path) -> list[Study]:
    """Return the paper's six studies for the project's folder, and all that were trained for any other."""
    if holds_committed_runs(results):
        return recorded_studies(results, paper_only=True)
    try:
        names = _without_those_on_request([study.output for study in recorded_studies(results)])
    except NoExperiments:
        return []
    return [study_named(name) for name in names if not shares_only_some_runs(results, name)]


def _draw_if_recorded(function: Draw, results: Path, out: Path, width: float) -> list[Path] | MissingRuns:
    try:
        return function(results, out, width)
    except MissingRuns as error:
        return error


def draw(
    results: Path,
    out: Path,
    width: float = style.PAGE_WIDTH,
    only: Collection[str] | None = None,
    *,
    paper: bool = False,
    page: bool = False,
) -> list[Path]:
    """Draw all figures, the ``paper``'s six, or ``only`` those named, and return the files written.

    All figures include one named ``runs``, of the runs that belong to no experiment or are unfinished. ``page`` also
    writes the tables and index.html.

    Raises ConfigError if a name is not recorded, or if there is nothing to draw.
    """
    results = user_path(results)
    if page:
        return write_page(results, Path(out), width, _studies_on_page(results))
    # The project's own folder is left to its committed figures.
    logs = [] if only or paper or holds_committed_runs(results) else logs_outside_experiments(results)
    try:
        functions = wanted_figures(results, only, paper=paper)
    except NoExperiments:
        if not logs:
            raise
        functions = []
    written, missing = draw_logs(logs, Path(out, "runs"), width), []
    for outcome in run_all([partial(_draw_if_recorded, function, results, out, width) for function in functions]):
        if isinstance(outcome, MissingRuns):
            missing.append(outcome)
        else:
            written += outcome
    if not written:
        raise missing[0] if missing else ConfigError(f"the runs in {results} have no rows of single workers")
    for reason in missing:
        print(f"left out: {reason}", file=sys.stderr)
    return written


if __name__ == "__main__":
    sys.exit(script("all", draw))
