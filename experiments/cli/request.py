"""Turn the options of a study's script into a request in which every default is decided."""

import os
import shlex
from argparse import Namespace
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from experiments.cli.decision import Action, Situation, decide
from experiments.cli.override_options import read_overrides
from experiments.running.forecast import checkpointed_epochs
from experiments.running.options import OWN, Execution, execution
from experiments.study.catalogue import RESULTS, default_folder
from experiments.study.definition import NO_OVERRIDES, Study
from experiments.study.lookup import list_entries
from experiments.study.overrides import Overrides
from experiments.study.results import Results

#: The learning rate of the MLP on the digits, as in quickstart.
DIGITS_LR = 0.1
#: How many of the preset's seeds are trained on the digits. With fewer, the intervals are too wide to be of use.
DIGITS_SEEDS = 3


@dataclass(frozen=True)
class Request:
    """What a command line asks for, with every default decided."""

    study: Study
    options: Namespace
    overrides: Overrides
    preset: str
    execution: Execution
    #: Where runs are looked up. New runs go into the first folder.
    folders: Sequence[str]
    #: The overrides that the user typed. They differ from ``overrides`` if the runs were moved to the digits.
    typed: Overrides
    #: The studies that are trained after ``study``. Changed settings have none.
    extended: Sequence[Study] = ()
    action: Action = Action.SHOW

    @property
    def moved_to_digits(self) -> bool:
        return self.overrides != self.typed

    def with_default_coefficients(self) -> "Request":
        """Return the same request without the changed coefficients."""
        return next(iter(self.with_defaults()), self) if self.typed.coefficients else self

    def with_defaults(self) -> list["Request"]:
        """Return the requests that the changed settings can be compared with, the closest first."""
        requests = []
        for typed in self.typed.defaults():
            overrides = _on_digits(typed) if self.moved_to_digits else typed
            with suppress(ConfigError):  # an added method may need the change, such as another graph
                self.study.plan(self.preset, overrides=overrides)
                requests.append(replace(self, typed=typed, overrides=overrides))
        return requests

    def change_note(self) -> str:
        """Return the sentences that say what the user changed, and what was chosen for lack of data."""
        if not self.moved_to_digits:
            return self.typed.describe()
        digits = "No data was given, so these runs use the bundled digits."
        return f"{self.typed.describe()} {digits}".strip()

    @property
    def studies(self) -> list[Study]:
        """The studies to train."""
        return [study for study in (self.study, *self.extended) if self.preset in study.seeds]

    @property
    def shown(self) -> list[Study]:
        """The studies to print. The pre-registered rules of preset long are in the table of the extended study."""
        return self.studies if self.options.details or self.preset == "long" else [self.study]

    @property
    def shown_presets(self) -> Sequence[str]:
        """The presets whose tables are printed. Only ``preset`` is listed or trained."""
        if self.options.preset or any(self.selection.values()) or self.action is Action.LIST:
            return [self.preset]
        return self.study.presets_shown_with(self.folders[0], self.preset)

    @property
    def selection(self) -> dict[str, Any]:
        """The keyword arguments for ``Study.planned_runs``."""
        return {"overrides": self.overrides, "seeds": self.options.seeds, "link": self.options.link}

    def load(self) -> Results:
        """Return the rows of the first study's table, with the description of the changed settings."""
        results = self.study.load(self.folders[0], self.preset, also=self.folders[1:], **self.selection)
        changes = shlex.join(self.overrides.flags())
        return replace(results, changes=changes, change_note=self.change_note(), chosen_seeds=self.options.seeds or ())

    def training_command(self) -> str:
        """Return the command that trains the runs of this request."""
        words = ["--preset", self.preset, *self.overrides.flags()]
        words += ["--seeds", *map(str, self.options.seeds)] if self.options.seeds else []
        words += ["--link", self.options.link] if self.options.link else []
        return call(self.study.name, *words, "--data", "DIR", results=self.options.results or RESULTS)


def data_is_named(options: Namespace) -> bool:
    return bool(options.data or options.download)


def data_is_available(options: Namespace) -> bool:
    return data_is_named(options) or bool(os.environ.get("ALDSGD_DATA")) or Path("data").is_dir()


def adds_runs(study: Study, overrides: Overrides, preset: str) -> bool:
    """Return whether the overrides ask for runs that the study does not declare, and do not just select rows."""
    if not overrides:
        return False
    declared = {trial.config.key for trial, _ in study.plan(preset)}
    return any(trial.config.key not in declared for trial, _ in study.plan(preset, overrides=overrides))


def _on_digits(overrides: Overrides) -> Overrides:
    return replace(overrides, dataset="digits", model=overrides.model or "mlp", lr=overrides.lr or DIGITS_LR)


def on_digits_if_no_data(study: Study, options: Namespace, overrides: Overrides) -> Overrides:
    """Move new runs to the bundled digits if there is no data to train them on, so that they still give a table."""
    if options.preset or overrides.dataset or data_is_available(options):
        return overrides
    if not adds_runs(study, overrides, usual_preset(study)):
        return overrides
    return _on_digits(overrides)


def usual_preset(study: Study) -> str:
    return next(preset for preset in ("mid", "cpu", *study.seeds) if preset in study.seeds)


def matches_stored_list(study: Study, folder: str, preset: str) -> bool:
    """Return whether a stored list has the runs that the script declares. It has not if the script was edited."""
    entries = list_entries(folder, [study.output], preset)
    if not entries or preset not in study.seeds:
        return False
    planned = study.planned_runs(preset, seeds=sorted({entry["seed"] for entry in entries}))
    return {run.config.key for run in planned} <= {entry["key"] for entry in entries}


def was_interrupted(studies: Sequence[Study], folder: str, seeds: Sequence[int] | None) -> bool:
    """Return whether a run of preset cpu has left a checkpoint or an unfinished log in the folder."""
    store = RunStore(folder)
    configs = [
        run.config for study in studies if "cpu" in study.seeds for run in study.planned_runs("cpu", seeds=seeds)
    ]
    return any(
        checkpointed_epochs(store, config) is not None
        or (store.folder / f"{store.stem(config.record())}.csv.part").exists()
        for config in configs
    )


def read_situation(studies: Sequence[Study], options: Namespace, overrides: Overrides) -> Situation:
    """Collect what ``decide`` needs to know about the command line, the results folder and the environment."""
    study, preset = studies[0], options.preset
    shown = studies[-1] if options.details and not (preset or options.results) else study
    folder = options.results or (RESULTS if study.fixed else default_folder([shown], preset))
    needs_new_runs = bool(options.link or options.save_models or options.tensorboard or options.workers)
    recorded = shown.load(folder, preset, overrides=overrides, seeds=options.seeds, link=options.link)
    situation = Situation(
        preset=preset,
        recorded=recorded.preset if recorded.has_runs else None,
        usual=usual_preset(studies[-1] if options.details else study),
        names_data=data_is_named(options),
        names_folder=bool(options.results),
    )
    if study.fixed:
        # Its table needs a list of exactly the requested runs. Only training writes one, and it reports absent data.
        outdated = not preset and not matches_stored_list(study, folder, recorded.preset)
        return replace(
            situation,
            names_data=situation.names_data and bool(preset or options.results),
            finds_data=True,
            needs_new_runs=needs_new_runs or bool(options.seeds) or outdated,
            unfinished=situation.recorded == "cpu",
        )
    datasets = {row.config.dataset for row in recorded.rows} if preset else set()
    return replace(
        situation,
        finds_data=data_is_available(options) or all(name == "digits" or ":" in name for name in datasets),
        needs_new_runs=needs_new_runs or adds_runs(study, overrides, usual_preset(study)),
        unfinished=situation.recorded == "cpu" and was_interrupted(studies, folder, options.seeds),
    )


def check_options(studies: Sequence[Study], options: Namespace, overrides: Overrides) -> None:
    """Raise ConfigError for options that are invalid or do not fit together."""
    execution(options)  # also removes repeated seeds
    if options.out == "":
        raise ConfigError("--out is empty; name a folder, or leave it out")
    if options.show and options.results and not user_path(options.results).is_dir():
        raise ConfigError(f"there is no results folder {options.results}; name another, or leave out --show to train")
    if not (options.workers or options.details):
        return
    purpose = f"{'--workers' if options.workers else '--details'} is for the extended study"
    if overrides:
        raise ConfigError(f"{purpose}, whose settings are fixed; omit {overrides.flags()[0]}")
    if options.preset and options.preset not in studies[-1].seeds:
        raise ConfigError(f"{purpose}, which has no preset {options.preset}; use --preset cpu")


def read_request(studies: Sequence[Study], options: Namespace) -> Request:
    """Return what the options ask of a command that consists of these studies."""
    typed = NO_OVERRIDES if studies[0].fixed else read_overrides(options)
    check_options(studies, options, typed)
    if options.workers:
        studies = [studies[-1].with_workers(options.workers)]
    study = studies[0]
    overrides = on_digits_if_no_data(study, options, typed)
    action, preset = decide(read_situation(studies, options, overrides))
    if preset not in study.seeds:
        raise ConfigError(f"choose what to train: --preset {' or '.join(study.seeds)}")
    if overrides != typed and not options.seeds:
        options.seeds = list(study.seeds[preset][:DIGITS_SEEDS])
    action = Action.SHOW if options.show else action

    own_folder = None
    if options.workers:
        own_folder = f"{OWN}/workers_{options.workers}"
    elif overrides and preset != "smoke":
        own_folder = OWN
    how = execution(Namespace(**vars(options) | {"preset": preset}), own_folder)
    folders = [str(how.results)]
    if not options.results and how.results == OWN:
        # Runs that the change does not affect, such as the baselines, are not retrained.
        folders.append(default_folder([study], preset))
    elif not options.results and how.results == RESULTS and action is Action.SHOW and not study.fixed:
        folders = [default_folder([study], preset)]
    extended = [] if overrides else studies[1:]
    action = Action.LIST if options.list else action
    return Request(study, options, overrides, preset, how, folders, typed, extended=extended, action=action)
