"""Find studies and their logs by name, through ``experiments/registry.toml``. Nothing else imports a script.

A name means one study: NAME is the one that a script declares, and NAME_extended the one that ``--details`` adds.
Finding the paper's studies imports nothing from ``experiments/studies/``.
"""

import os
import warnings
from collections.abc import Callable, Iterable, Sequence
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
    fields = {"seeds": SEEDS, "figures": ()} | fields
    trials = partial(_as_trials, configurations)
    return Study(trials=trials, table=table or resolve_name(DEFAULT_TABLE), is_listed=True, **fields)


def _as_trials(configurations: Configurations, preset: str, seed: int) -> list[Trial]:
    return [Trial(label, config, "".join(condition)) for label, config, *condition in configurations(preset, seed)]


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
    return from_configurations(
        module.get("configurations", lambda preset, seed: []),
        name=name,
        seeds=module.get("SEEDS", SEEDS) if "configurations" in module else {},
        table=module.get("table"),
        figures=() if is_extended else script.figures,
        in_all="configurations" in module and "APART" not in module,
    )


def is_extended(study: Study) -> bool:
    """Return whether a study is the one that ``--details`` adds to a script."""
    return study.name.endswith(EXTENDED) and study.name not in registry()


def has_extended(study: Study) -> bool:
    return study.name in registry() and bool(registry()[study.name].extended)


def with_extended(study: Study) -> list[Study]:
    """Return a study, and the extended study that ``--details`` adds to it, if there is one."""
    return [study, study_named(study.name + EXTENDED)] if has_extended(study) else [study]


def paper_studies() -> list[Study]:
    """Return the paper's six studies."""
    return [study_named(name) for name, script in registry().items() if script.readme_presets]


def load_log(name: str, folder: Path | str, preset: str | None = None, *, full: bool = False) -> pd.DataFrame:
    """Return the log of a study by its name, as ``Study.load`` does. With ``full``, it has all fields and metrics."""
    # The report reads the runs of the extended studies, and works without their scripts.
    study = _of_stored_list(name) if name.endswith(EXTENDED) and name not in registry() else study_named(name)
    if full and not study.is_listed:
        return study.load_log([folder], preset or study.default_preset(folder), full=True)
    return study.load(folder, preset)


def _lists_of(study: Study) -> list[str]:
    """Return the stored lists that show that a study's script was run."""
    script = registry().get(study.name)
    return [study.output, *(script.lists if script else ()), *["paper_grid"] * bool(script and script.readme_presets)]


def recorded_studies(folder: Path | str, *, paper_only: bool = False) -> list[Study]:
    """Return the studies that were run in a folder, the paper's first. Raises ConfigError if it has none.

    A study that only shares the runs of others is not among them.
    """
    try:
        listed, no_lists = names(folder), None
    except NoExperiments as error:
        listed, no_lists = [], error
    logged = {name for name, _ in all_log_files(folder)}
    # Planning every study would take many seconds, so our side studies are found by their lists and logs.
    scripts = [name for name, each in registry().items() if each.extended or not each.registered or name in logged]
    logs = {}
    for study in paper_studies() if paper_only else map(study_named, scripts):
        try:
            if not study.is_listed and not (log := study.load(folder)).empty:
                logs[study.name] = study, log
        except ConfigError as error:
            if registry()[study.name].registered:
                raise
            warnings.warn(f"experiments.{study.name} is left out: {error}", stacklevel=2)  # a user's draft
    were_run = [name for name, (study, _) in logs.items() if name in logged or set(_lists_of(study)) & set(listed)]
    covered = {key for name in were_run for key in logs[name][1].key.unique()}
    for name, preset in all_lists(user_path(folder)) if len(were_run) < len(logs) and not paper_only else ():
        covered |= {entry["key"] for entry in list_entries(folder, [name], preset)}
    studies = [
        study
        for name, (study, log) in logs.items()
        if name in were_run or (log.coverage.iloc[0] >= MIN_COVERAGE and not covered.issuperset(log.key.unique()))
    ]
    studies += [] if paper_only else map(study_named, listed)
    studies = studies or [study for study, _ in logs.values()]
    if not studies:
        raise no_lists or ConfigError(f"{folder} has no runs of the paper's six experiments; leave out --paper")
    return list({study.output: study for study in studies}.values())


def folder_logs(folder: Path | str, *, paper_only: bool = False) -> list[tuple[Study, pd.DataFrame]]:
    """Return each of ``recorded_studies`` with each log that is shown of it."""
    studies = recorded_studies(folder, paper_only=paper_only)
    logs = [(study, study.load(folder, preset)) for study in studies for preset in study.shown_presets(folder)]
    return [(study, log) for study, log in logs if not log.empty]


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
        wanted = {(name, preset): study_named(name) for name, preset in all_log_files(root) if name in registry()}
        for script in (script for script in registry().values() if script.readme_presets):
            presets = [preset for name in (*script.lists, "paper_grid") for preset in lists(root, name)]
            wanted |= {(script.name, preset): study_named(script.name) for preset in presets}
        for (_, preset), study in (wanted | {(study.name, preset): study for study, preset in new}).items():
            if preset in study.seeds and not study.is_listed:
                write_log(root, f"{study.name}.{preset}", partial(study.load_log, [root], preset))


def write_log(folder: Path | str, stem: str, load: Callable[[], pd.DataFrame]) -> None:
    """Write a log if it has runs. The runs are stored without it, so a failure is only a warning."""
    try:
        if not (log := load()).empty:
            replace_log(user_path(folder) / f"{stem}.csv", to_csv(log))
    except ConfigError as error:
        warnings.warn(f"the log {stem}.csv is not written: {one_line(error)}", stacklevel=1)


def default_folder(studies: Sequence[Study] = (), preset: str | None = None) -> str:
    """Return the folder to read if a command names none.

    That is ``results`` in the working directory, unless only the bundled folder has runs of these studies.
    """

    def has_runs(folder: Path) -> bool:
        if not studies:
            return any((folder / part).is_dir() for part in ("runs", "experiments", "theory", "bench"))
        recorded = [each for study in studies for each in study.recorded_presets(folder)]
        return preset in recorded if preset else bool(recorded)

    return RESULTS if is_bundled(RESULTS) or has_runs(Path(RESULTS)) or not has_runs(BUNDLED) else str(BUNDLED)


def folder_for(requests: Sequence[str], *, paper: bool = False) -> Path:
    """Return the default folder for some tables or figures, each given as NAME or NAME.PRESET."""
    named = [study_named(request.partition(".")[0]) for request in requests]
    return Path(default_folder(paper_studies() if paper else [study for study in named if study.seeds]))
