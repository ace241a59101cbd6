"""Find studies and their logs by name, through ``experiments/registry.toml``. Nothing else imports a script.

A name means one study: NAME is the one that a script declares, and NAME_extended the one that ``--details`` adds.
Finding the paper's studies imports nothing from ``experiments/studies/``.
"""

import os
import warnings
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

import pandas as pd

from aldsgd.records.listings import NoExperiments, all_lists, lists, names
from aldsgd.records.log_files import BUNDLED, MIN_COVERAGE, all_log_files, is_bundled, replace_log
from aldsgd.records.sharing import locked
from aldsgd.support.commands import EXTENDED, Script, find, registry
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.paths import permitted, user_path
from aldsgd.tables.run_log import to_csv
from experiments.settings import SEEDS
from experiments.shared.scales import Entry
from experiments.shared.trials import Trial
from experiments.study.definition import Study
from experiments.study.lookup import forget, list_entries

#: Commands that work on the studies, and so are none themselves.
ENTRY_POINTS = ("experiments.all", "experiments.download", "experiments.run", "figures.all", "paper_tables")
#: The table of a script that defines none.
DEFAULT_TABLE = "experiments.report.study_table:methods"
#: The default results folder, in the working directory.
RESULTS = "results"
#: Returns the labelled runs for a preset and a seed.
Configurations = Callable[[str, int], list[Entry]]


def is_study(script: Script) -> bool:
    """Return whether a script is an experiment, a search or a theory check, and not a tool."""
    return script.module not in ENTRY_POINTS and not script.module.startswith("experiments.tools.")


def from_configurations(configurations: Configurations, *, table: Callable | None = None, **fields: Any) -> Study:
    """Return the study of a script that gives (label, configuration) pairs. Its default table compares methods."""

    def trials(preset: str, seed: int) -> list[Trial]:
        return [Trial(label, config, "".join(condition)) for label, config, *condition in configurations(preset, seed)]

    fields = {"seeds": SEEDS, "figures": ()} | fields
    return Study(trials=trials, table=table or resolve_name(DEFAULT_TABLE), full_log=True, **fields)


def _of_stored_list(name: str) -> Study:
    return from_configurations(lambda preset, seed: [], name=name, seeds={}, in_all=False)


def study_named(name: str) -> Study:
    """Return a study by its name, or by that of its table, such as "paper_sparsity".

    If no script declares it, as for a list that a user's program or an earlier version wrote, the study has no presets.
    It can then be shown but not trained.
    """
    script = find(name)
    if script is None or not is_study(script):
        own = (study_named(each.name) for each in registry().values() if not each.registered)
        return next((study for study in own if study.output == name), _of_stored_list(name))
    is_extended = name == script.name + EXTENDED
    module = vars(import_module(script.extended if is_extended else script.module))
    name, study = name if is_extended else script.name, module.get("STUDY")
    if isinstance(study, Study):
        if study.name == name:
            return study
        warnings.warn(f"{script.module} is left out: its STUDY needs name={name!r}", stacklevel=1)  # as in a copy
    if "configurations" not in module:
        return _of_stored_list(name)
    return from_configurations(
        module["configurations"],
        name=name,
        seeds=module.get("SEEDS", SEEDS),
        table=module.get("table"),
        figures=() if is_extended else script.figures,
        in_all="APART" not in module,
    )


def with_extended(study: Study) -> list[Study]:
    """Return a study, and the extended study that ``--details`` adds to it, if there is one."""
    has_extended = study.name in registry() and registry()[study.name].extended
    return [study, study_named(study.name + EXTENDED)] if has_extended else [study]


def paper_studies() -> list[Study]:
    """Return the paper's six studies."""
    return [study_named(name) for name, script in registry().items() if script.readme_presets]


def load_log(name: str, folder: Path | str, preset: str | None = None, *, full: bool = False) -> pd.DataFrame:
    """Return the log of a study by its name, as ``Study.load`` does. With ``full``, it has all fields and metrics."""
    # The report reads the runs of the extended studies, and works without their scripts.
    study = _of_stored_list(name) if name.endswith(EXTENDED) and name not in registry() else study_named(name)
    if full and not study.full_log:
        return study.load_log([folder], preset or study.default_preset(folder), full=True)
    return study.load(folder, preset)


def _were_run(folder: Path | str) -> dict[tuple[str, str], Study]:
    """Return (name, preset) -> study for the logs of a folder, and for those that its stored lists call for.

    Versions up to 0.12 wrote no logs, and listed a script's runs under its extended study or under ``paper_grid``.
    """
    found = [(name, preset) for name, preset in all_log_files(folder) if name in registry()]
    for script in registry().values():
        if script.extended:
            listed = [*script.lists, *["paper_grid"] * bool(script.readme_presets)]
            found += [(script.name, preset) for name in listed for preset in lists(folder, name)]
    studies = {name: study_named(name) for name, _ in found}
    return {(name, preset): studies[name] for name, preset in found if not studies[name].full_log}


def _with_runs(studies: Iterable[Study], folder: Path | str) -> Iterator[Study]:
    """Yield the studies that have a log in the folder. A stored list that stands for one is not opened yet."""
    for study in studies:
        try:
            if study.full_log or not study.load(folder).empty:
                yield study
        except ConfigError as error:
            if registry()[study.name].registered:
                raise
            warnings.warn(f"experiments.{study.name} is left out: {error}", stacklevel=2)  # a user's draft


def folder_logs(folder: Path | str, *, paper_only: bool = False) -> dict[str, tuple[Study, str]]:
    """Return the name of each table that a folder shows -> the study and the preset of its log, the paper's first.

    Raises ConfigError if it has none.
    """
    try:
        listed, no_lists = names(folder), None
    except NoExperiments as error:
        listed, no_lists = [], error
    six, were_run = paper_studies(), {name: study for (name, _), study in _were_run(folder).items()}
    studies = [were_run[name] for name in registry() if name in were_run and (were_run[name] in six or not paper_only)]
    if not (studies := list(_with_runs(studies, folder))):
        # Runs that were trained one by one may still make a table. One that only shares some of them is left out.
        shared = list(_with_runs(six, folder))
        lists_of_others = () if paper_only else all_lists(user_path(folder))
        taken = {entry["key"] for name, preset in lists_of_others for entry in list_entries(folder, [name], preset)}
        logs = [(study, study.load(folder)) for study in shared]
        studies = [study for study, log in logs if log["coverage"].iloc[0] >= MIN_COVERAGE and set(log["key"]) - taken]
        studies = studies or ([] if listed and not paper_only else shared)
    studies += [] if paper_only else _with_runs(map(study_named, listed), folder)
    if not studies:
        raise no_lists or ConfigError(f"{folder} has no runs of the paper's six experiments; leave out --paper")
    return {name: (study, preset) for study in studies for preset, name in study.shown_presets(folder).items()}


def refresh_logs(folder: Path | str, new: Iterable[tuple[Study, str]] = ()) -> None:
    """Write the logs of a folder again from its runs. A read-only folder is left as it is.

    These are the logs that it has, those of the paper's scripts that were run there, and ``new`` (study, preset).
    """
    root = user_path(folder)
    if not root.is_dir() or not permitted(root, os.W_OK):
        return
    # The tasks of a job array end together. Each reads the runs inside the lock, so the last one writes them all.
    with locked(root / ".lock"), warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".* is damaged: ")  # whoever needs that list reports it
        forget()
        files, six = all_log_files(root), paper_studies()
        wanted = {log: study for log, study in _were_run(root).items() if log in files or study in six}
        for (name, preset), study in (wanted | {(study.name, preset): study for study, preset in new}).items():
            if preset in study.seeds and not study.full_log:
                write_log(root, f"{name}.{preset}", partial(study.load_log, [root], preset))


def write_log(folder: Path | str, stem: str, load: Callable[[], pd.DataFrame]) -> None:
    """Write a log if it has runs. The runs are stored without it, so a failure is only a warning."""
    try:
        if not (log := load()).empty:
            replace_log(user_path(folder) / f"{stem}.csv", to_csv(log))
    except ConfigError as error:
        warnings.warn(f"the log {stem}.csv is not written: {one_line(error)}", stacklevel=1)


def default_folder(studies: Sequence[Study] = (), preset: str | None = None) -> str:
    """Return the folder to read if a command names none.

    That is ``results`` in the working directory, unless only the bundled folder has runs of these studies. For a given
    preset, it is the bundled folder unless the former has its runs.
    """

    def has_runs(folder: Path) -> bool:
        if not studies:
            return any((folder / part).is_dir() for part in ("runs", "experiments", "theory", "bench"))
        return folder.is_dir() and any(len(study.load(folder, preset)) for study in studies)

    is_local = is_bundled(RESULTS) or has_runs(Path(RESULTS)) or not (preset or has_runs(BUNDLED))
    return RESULTS if is_local else str(BUNDLED)


def folder_for(requests: Sequence[str], *, paper: bool = False) -> Path:
    """Return the default folder for some tables or figures, each given as NAME or NAME.PRESET."""
    named = [study_named(request.partition(".")[0]) for request in requests]
    return Path(default_folder(paper_studies() if paper else [study for study in named if study.seeds]))
