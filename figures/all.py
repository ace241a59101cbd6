"""Draw every figure that the recorded results allow. ``figures/options.py`` has the help text, with examples."""

import os
import sys
from collections.abc import Collection, Sequence
from functools import partial
from importlib import import_module
from pathlib import Path

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from aldsgd.plots.options import OWN_FIGURES, output_folder
from aldsgd.plots.sheets import requested
from aldsgd.plots.widths import PAGE_WIDTH
from aldsgd.records.listings import MissingRuns, NoExperiments, lists
from aldsgd.records.log_files import is_bundled
from aldsgd.records.store import check_folder
from aldsgd.support.commands import registry
from aldsgd.support.errors import ConfigError
from aldsgd.support.forked import reporting, run_all
from aldsgd.support.paths import user_path
from aldsgd.theory import records
from experiments.report.selections import logs_outside_experiments, unlisted_runs
from experiments.running.command import plain_warnings
from experiments.study.catalogue import folder_for, folder_logs, load_log, refresh_logs, study_named
from experiments.study.definition import Study
from experiments.study.lookup import loading_once
from figures.catalogue import draw_study
from figures.common import Draw
from figures.options import parser
from figures.worker_curves import draw_workers

#: Learning-rate searches are drawn only on request, since their tables say what they chose.
SEARCHES = tuple(name for name, entry in registry().items() if entry.module.startswith("experiments.searches."))
#: The grid is also drawn only on request, since the figures of the paper's scripts show all its runs.
ON_REQUEST = (*SEARCHES, "paper_grid")
#: The figures of the report and of the theory have no log of their own. Their name -> their module and their script.
COMPUTED = {
    prefix + module.removeprefix(package): (module, script.name)
    for package, prefix in {"figures.report.": "", "figures.theory.": "theory_"}.items()
    for script in registry().values()
    for module in script.figures
    if module.startswith(package)
}


def _computed(results: Path) -> list[str]:
    """Return the theory's figures whose tables a folder has. Our own folder also has the figures of our report."""
    return [
        name
        for name, (_, script) in COMPUTED.items()
        if (records.described(results, script) if name.startswith("theory_") else is_bundled(results))
    ]


def selected(results: Path, request: str) -> list[Draw]:
    """Return the functions that draw NAME or NAME.PRESET. Raises ConfigError if that is not recorded."""
    name, _, preset = request.partition(".")
    if modules := [module for own, (module, script) in COMPUTED.items() if name in (own, script)]:
        if preset:
            raise ConfigError(f"the figure of {name} has no choice of preset; write --only {name}")
        return [import_module(module).draw for module in modules]
    study = study_named(name)
    listed = lists(results, study.output)
    if (preset in listed if preset else listed) or not study.load(results, preset or None).empty:
        presets = [preset] if preset else [each.partition(".")[2] for each in study.shown_presets(results).values()]
        return [partial(draw_study, study, preset=each) for each in presets]
    if presets := [each for each in {**study.seeds, **listed} if len(study.load(results, each))]:
        raise ConfigError(f"{name} has no runs of preset {preset} in {results}; it has: {', '.join(presets)}")
    known = dict.fromkeys([*_computed(results), *(study.name for study, _ in folder_logs(results).values())])
    raise ConfigError(f"there is no experiment {name} in {results}; choose one of: {', '.join(known)}")


def _has_only_baselines(results: Path, study: Study) -> bool:
    """Return whether a study merely shares some baselines with a user's other runs, which ``runs`` shows together."""
    if is_bundled(results) or lists(results, study.output) or not unlisted_runs(results):
        return False
    return load_log(study.name, results)["baseline"].eq("").all()


def wanted_figures(results: Path, only: Collection[str] | None, *, paper: bool) -> list[Draw]:
    if only:
        return [function for request in only for function in selected(results, request)]
    computed = [] if paper else _computed(results)
    try:
        studies = {name: study for name, (study, _) in folder_logs(results, paper_only=paper).items()}
    except ConfigError:
        if not computed:
            raise
        studies = {}
    studies = {name: study for name, study in studies.items() if name not in ON_REQUEST} or studies
    if not paper and (left_out := [name for name, study in studies.items() if _has_only_baselines(results, study)]):
        print(
            f"left out, because methods are missing or have changed settings: {', '.join(left_out)}. To draw one, "
            "repeat its training command with --show, or use --page.",
            file=sys.stderr,
        )
        studies = {name: study for name, study in studies.items() if name not in left_out}
    functions: list[Draw] = [
        partial(draw_study, study, preset=name.partition(".")[2]) for name, study in studies.items()
    ]
    return [*functions, *(import_module(COMPUTED[name][0]).draw for name in computed)]


def _draw_if_recorded(function: Draw, results: Path, out: Path, width: float) -> list[Path] | MissingRuns:
    try:
        return function(results, out, width)
    except MissingRuns as error:
        return error


def draw(
    results: Path,
    out: Path,
    width: float = PAGE_WIDTH,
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
        from figures.page.index import write_page  # only here, since it loads the checker

        return write_page(results, Path(out), width)
    # The project's own folder is left to its committed figures.
    logs = {} if only or paper or is_bundled(results) else logs_outside_experiments(results)
    try:
        functions = wanted_figures(results, only, paper=paper)
    except NoExperiments:
        if not logs:
            raise
        functions = []
    written, missing = draw_workers(logs.values(), Path(out, "runs"), width), []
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


def _folder_of_page(results: Path) -> Path:
    """Return the folder for the page of a results folder. The name "paper" is reserved for the project's page."""
    name = results.resolve().name
    return OWN_FIGURES / ("paper" if is_bundled(results) else f"my_{name}" if name.lower() == "paper" else name)


@reporting()
@loading_once()
def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line. An error is one line and exit code 2."""
    plain_warnings()
    try:
        options = parser().parse_args(arguments)
        if options.results:
            refresh_logs(options.results)
        results = options.results or folder_for(options.only or [], paper=options.paper or options.page)
        with requested(options.figure_width, options.figure_style) as width:
            out = output_folder(options.out or (_folder_of_page(results) if options.page else None))
            check_folder(out, out, "out")
            written = draw(results, out, width, options.only, paper=options.paper, page=options.page)
        if options.page:
            print(f"Open {written[-1]} in a browser.", flush=True)
        else:
            print(*written, sep="\n", flush=True)
            if any(path.with_suffix(".caption.txt").exists() for path in written):
                print("Each caption is in the .caption.txt and .caption.tex files beside its figure.", file=sys.stderr)
    except ConfigError as error:
        print(f"figures.all: {error}", file=sys.stderr)
        return 2
    except BrokenPipeError:  # the reader, such as head, has seen enough
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 141
    return 0


if __name__ == "__main__":
    sys.exit(main())
