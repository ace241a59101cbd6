"""Find studies by name, through the registry (``experiments/registry.toml``). Nothing else imports a script.

Each of the paper's scripts has the study that it declares, and an extended study for ``--details``. Any other script
has one study. Finding the former imports nothing from ``experiments/studies/``, and importing a script loads neither
torch nor pandas.
"""

import warnings
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name
from typing import TYPE_CHECKING

from aldsgd.records.listings import NoExperiments, names
from aldsgd.support import installation
from aldsgd.support.commands import Script, find, registry
from aldsgd.support.errors import ConfigError
from experiments.shared.scales import SEEDS
from experiments.study.definition import MIN_SHARE, Study
from experiments.study.listed_study import ListedStudy

if TYPE_CHECKING:
    import pandas as pd

#: Commands that work on the studies, and so are none themselves.
ENTRY_POINTS = ("experiments.all", "experiments.download", "experiments.run", "figures.all", "paper_tables")
#: The table of a script that defines none.
DEFAULT_TABLE = "experiments.report.columns:methods"
#: The default results folder, in the working directory.
RESULTS = "results"
#: The recorded runs that come with the project: all of them in a checkout, and the paper's in an installed package.
BUNDLED = installation.folder() / RESULTS


def is_study(script: Script) -> bool:
    """Return whether a script is an experiment, a search or a theory check, and not a tool."""
    return script.module not in ENTRY_POINTS and not script.module.startswith("experiments.tools.")


def declared_study(script: Script) -> Study | None:
    """Return the ``STUDY`` of a script, if it has one."""
    study = vars(import_module(script.module)).get("STUDY") if is_study(script) else None
    if not isinstance(study, Study):
        return None
    if study.name != script.name:  # as in a copy of another script
        warnings.warn(f"{script.module} is left out: its STUDY needs name={script.name!r}", stacklevel=1)
        return None
    return study


def listed_study(name: str) -> ListedStudy:
    """Return the study behind a stored list of runs, from the module that defines its ``configurations``.

    If there is no such module, as for a list that a user's program or an earlier version wrote, the study has no
    presets. It can then be reported but not trained.
    """
    script = find(name)
    module = vars(import_module(script.report)) if script and is_study(script) else {}
    return ListedStudy.from_configurations(
        module.get("configurations", lambda preset, seed: []),
        name=script.name if script else name,
        output=script.listed_as if script else name,
        seeds=module.get("SEEDS", SEEDS) if "configurations" in module else {},
        table=module.get("table") or resolve_name(DEFAULT_TABLE),
        figures=[each for each in script.figures if not each.startswith("figures.paper.")] if script else (),
        in_all="configurations" in module and "APART" not in module,
    )


def is_extended(study: Study) -> bool:
    """Return whether a study is the extended one of its script."""
    script = find(study.name)
    return bool(script and script.extended and study.output == script.listed_as)


def has_extended(study: Study) -> bool:
    """Return whether the script of a study has an extended study too."""
    script = find(study.name)
    return bool(script and script.extended) and not is_extended(study)


def with_extended(study: Study) -> list[Study]:
    """Return a study, and the extended study that ``--details`` adds to it, if there is one."""
    return [study, listed_study(study.name)] if has_extended(study) else [study]


def studies_of(name: str) -> list[Study]:
    """Return the studies of a command, or the one study whose table has this name. An unknown name has none."""
    script = find(name)
    if script is None:
        owners = [each for each in registry().values() if name in each.tables or not each.registered]
        return [study for study in map(declared_study, owners) if study and study.output == name]
    declared, listed = declared_study(script), listed_study(name)
    if declared is None:
        return [listed]
    return [declared, listed] if listed.seeds and listed.output != declared.output else [declared]


def load_study(name: str) -> Study:
    """Return the first study of a command."""
    script = find(name)
    return (declared_study(script) if script else None) or studies_of(name)[0]


def study_named(table: str) -> Study:
    """Return the study whose table has this name. "paper_sparsity" is the paper's, and "sparsity" the extended one."""
    if find(table) and (first := load_study(table)).output == table:
        return first
    studies = studies_of(table) or [listed_study(table)]
    return next((study for study in studies if study.output == table), studies[0])


def paper_studies() -> list[Study]:
    """Return the paper's six studies."""
    return [load_study(name) for name, script in registry().items() if script.readme_presets]


def recorded_studies(folder: Path | str, *, paper_only: bool = False) -> list[Study]:
    """Return the studies of which a folder has runs, the paper's first. Raises ConfigError if it has none."""
    # Planning every study would take many seconds, so those that select by label are found by the names of their lists.
    scripts = [script for script in registry().values() if script.extended or not script.registered]
    declared = paper_studies() if paper_only else [study for study in map(declared_study, scripts) if study]
    try:
        listed, no_lists = names(folder), None
    except NoExperiments as error:
        listed, no_lists = [], error
    loaded = []
    for study in (study for study in declared if not study.is_listed):
        try:
            loaded.append((study, study.load(folder)))
        except ConfigError as error:
            if registry()[study.name].registered:
                raise
            warnings.warn(f"experiments.{study.name} is left out: {error}", stacklevel=2)  # a user's draft
    begun = [(study, results) for study, results in loaded if results.has_runs]
    # A few runs that a study shares with another one do not show that it was trained.
    studies = [study for study, results in begun if results.listed or results.recorded_share >= MIN_SHARE]
    studies += [] if paper_only else map(study_named, listed)
    studies = studies or [study for study, _ in begun]
    if not studies:
        raise no_lists or ConfigError(f"{folder} has no runs of the paper's six experiments; leave out --paper")
    return list({study.output: study for study in studies}.values())


def load_log(name: str, folder: Path | str, preset: str | None = None, *, full: bool = False) -> "pd.DataFrame":
    """Return the log of a study by its name, by default of the largest preset that has enough runs."""
    if name.endswith("_extended"):
        study = listed_study(name.removesuffix("_extended"))
        return study.load(folder, preset).log.assign(study=name)
    results = (load_study(name) if name in registry() else study_named(name)).load(folder, preset)
    return results.full_log if full else results.log


def folder_logs(folder: Path | str, *, paper_only: bool = False) -> list[tuple[Study, "pd.DataFrame"]]:
    """Return the studies that were run in a folder, each with the logs to show. Raises ConfigError without any."""
    return [
        (study, study.load(folder, name.partition(".")[2]).log)
        for study in recorded_studies(folder, paper_only=paper_only)
        for name in study.output_names(folder)
    ]


def default_folder(studies: Sequence[Study] = (), preset: str | None = None) -> str:
    """Return the folder to read if a command names none.

    That is ``results`` in the working directory, unless only the bundled folder has runs of these studies.
    """

    def has_runs(folder: Path) -> bool:
        if not studies:
            return any((folder / part).is_dir() for part in ("runs", "experiments", "theory", "bench"))
        return any(study.load(folder, preset).has_runs for study in studies)

    own = Path(RESULTS)
    return RESULTS if own.resolve() == BUNDLED.resolve() or has_runs(own) or not has_runs(BUNDLED) else str(BUNDLED)


def folder_for(requests: Sequence[str], *, paper: bool = False) -> Path:
    """Return the default folder for some tables or figures, each given as NAME or NAME.PRESET."""
    wanted = [request.partition(".")[0] for request in requests]
    named = [*(load_study(name) for name in wanted if find(name)), *map(study_named, wanted)]
    return Path(default_folder(paper_studies() if paper else [study for study in named if study.seeds]))
