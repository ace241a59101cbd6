"""Turn the options of a study's script into a request in which every default is decided.

A command trains the missing runs of its preset and then shows them. ``--show`` and ``--list`` skip the training.
``$ALDSGD_DATA`` and ``./data`` only say where the data is, and never affect this decision.
"""

from argparse import Namespace
from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import Enum
from functools import cached_property, partial
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.records.listings import no_such_folder
from aldsgd.support.commands import EXTENDED, call
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from aldsgd.tracking.certified import edits
from experiments.cli.changes import Changes, read_changes
from experiments.cli.run_lists import (
    RunList,
    asks_for_more_than_logs,
    distinct,
    lacking_runs,
    plan_command,
    reuses_recorded_runs,
)
from experiments.running.configuration import Planned, RunConfig
from experiments.running.options import OWN, Execution, execution
from experiments.running.record import named_code
from experiments.shared.trials import Plan, Trial
from experiments.study.catalogue import default_folder, has_extended, is_extended, with_extended
from experiments.study.definition import Study
from experiments.study.overrides import Overrides, as_flags

#: How many of the preset's seeds are trained on the digits. With fewer, the intervals are too wide to be of use.
DIGITS_SEEDS = 3


class Action(Enum):
    LIST = "list"
    SHOW = "show"
    #: Train the missing runs, and then show the results.
    TRAIN = "train"


@dataclass(frozen=True)
class Request:
    """What a command line asks for, with every default decided.

    Attributes:
        seeds: The seeds that replace the preset's, if any.
        with_edits: Whether it is about the code as it is now, and not about the unedited code.
    """

    study: Study
    options: Namespace
    changes: Changes
    preset: str
    seeds: Sequence[int] | None
    execution: Execution
    action: Action
    with_edits: bool = True

    @property
    def own_folder(self) -> str:
        """The folder in which new runs are stored."""
        return str(self.execution.results)

    @cached_property
    def studies(self) -> list[Study]:
        """The studies to train and show: the script's own, and on request the extended one."""
        # The pre-registered rules of preset long are in the table of the extended study.
        is_requested = self.options.details or self.preset == "long"
        if not is_requested or self.changes or self.execution.extend:
            return [self.study]
        return [study for study in with_extended(self.study) if self.preset in study.seeds]

    @cached_property
    def edited_files(self) -> list[str]:
        return sorted({file for run_list in self.run_lists for file in run_list.edited_files})

    @property
    def is_changed(self) -> bool:
        """Whether the runs differ from those that the script declares."""
        return bool(self.changes or self.execution.extend or self.edited_files)

    def selection(self, overrides: Overrides) -> dict[str, Any]:
        """Return the keyword arguments for ``Study.planned_runs``."""
        adapt = partial(
            _adapt,
            options=self.options,
            folder=self.own_folder,
            with_edits=self.with_edits,
            extend=self.execution.extend,
        )
        return {"overrides": overrides, "seeds": self.seeds, "link": self.options.link, "adapt": adapt}

    @property
    def shown_presets(self) -> Sequence[str]:
        """The presets whose tables are printed. Only ``preset`` is listed or trained."""
        if self.options.preset or self.is_changed or self.seeds or self.options.link or self.action is Action.LIST:
            return [self.preset]
        return self.study.shown_presets(self.folders[self.study.output][-1], self.preset)

    @cached_property
    def defaults(self) -> list[Overrides]:
        """What the changed settings can be compared with, the closest first."""
        return self.changes.defaults(self.study, self.preset)

    @cached_property
    def run_lists(self) -> list[RunList]:
        """The runs of each study. Those of the first include every value of a sweep, and the default if it is due."""
        variants = [*self.changes.points, *(self.defaults[:1] if self.changes.trains_default else [])]
        plans = [plan_command(self.studies, self.preset, self.own_folder, **self.selection(each)) for each in variants]
        if len(plans) == 1:
            return plans[0]
        shared = set.intersection(*({config.key for *_, config in plan.runs} for (plan,) in plans))
        runs = [
            (label if config.key in shared else label + self.changes.point_name(overrides), seed, config)
            for overrides, (plan,) in zip(variants, plans, strict=True)
            for label, seed, config in plan.runs
        ]
        # Seed by seed, so that an interrupted sweep already shows every value.
        runs = sorted(distinct(runs), key=lambda run: run[1])
        return [replace(plans[0][0], runs=runs)]

    @cached_property
    def folders(self) -> dict[str, list[str]]:
        """The folders that hold the runs of each study, by the name of its table."""
        pairs = zip(self.studies, self.run_lists, strict=True)
        return {study.output: self._folders_of(study, run_list) for study, run_list in pairs}

    def _folders_of(self, study: Study, run_list: RunList) -> list[str]:
        """Return the user's folder, the project's, or both.

        A command that names a folder uses only that. Any other command reuses the project's recorded runs, and adds
        the missing ones to ``my_results``. A table that is made from a stored list cannot span two folders.
        """
        own = self.own_folder
        if not reuses_recorded_runs(self.options, self.execution):
            return [own]
        recorded = default_folder([study], self.preset)
        if self.action is Action.SHOW and not Path(own).is_dir():
            return [recorded]
        if study.is_listed:
            is_own = self.action is not Action.SHOW or run_list.is_stored_in(own)
            return [own] if is_own and not run_list.is_stored_in(recorded) else [recorded]
        lacking = lacking_runs(run_list.runs, [recorded])
        is_mixed = lacking if self.action is Action.TRAIN else len(lacking_runs(lacking, [own])) < len(lacking)
        return [own, recorded] if is_mixed else [recorded]

    def missing_runs(self, run_list: RunList) -> list[Planned]:
        return distinct(lacking_runs(run_list.runs, self.folders[run_list.name]))

    def run_list_of(self, study: Study) -> RunList:
        return next(run_list for run_list in self.run_lists if run_list.name == study.output)

    def plan(self, overrides: Overrides) -> Plan:
        """Return the rows of the first study's table."""
        return self.study.plan(self.preset, **self.selection(overrides))

    def log(self, overrides: Overrides, further_seeds: Sequence[int] = (), *, full: bool = False) -> pd.DataFrame:
        """Return the log of the first study."""
        folders = self.folders[self.study.output]
        return self.study.load_log(folders, self.preset, further_seeds, full=full, **self.selection(overrides))

    def training_command(self, flags: Sequence[str]) -> str:
        """Return the command that trains this request with these changed settings."""
        words = ["--preset", self.preset, *flags, *self.other_flags()]
        words += ["--details"] if self.options.details else []
        words += ["--workers", str(self.options.workers)] if self.options.workers else []
        words += ["--seeds", *map(str, self.seeds)] if self.seeds else []
        words += ["--data", "DIR"] if any(config.dataset != "digits" for *_, config in self.run_lists[0].runs) else []
        words += ["--results", self.options.results] if self.options.results else []
        return call(self.study.name.removesuffix(EXTENDED) if is_extended(self.study) else self.study.name, *words)

    def other_flags(self) -> list[str]:
        """Return the options that select other runs, but are no settings of a study."""
        values = {"link": self.options.link, "extend": self.execution.extend}
        return as_flags({name: value for name, value in values.items() if value})


def _adapt(
    configs: list[RunConfig], *, options: Namespace, folder: str, with_edits: bool, extend: int | None = None
) -> list[RunConfig]:
    """Return the configurations under which a results folder has these runs, given the user's code and files."""
    if not (extend or edits() or any(named_code(vars(config)) or config.paths_as_names() for config in configs)):
        return configs
    from experiments.running.extending import extended
    from experiments.running.versions.present import present

    configs, only_shows = [extended(config, extend or None) for config in configs], options.show or options.list
    return present(configs, folder, execution(options, folder), only_shows=only_shows, with_edits=with_edits)


def _recorded_preset(study: Study, options: Namespace, changes: Changes) -> str | None:
    """Return the largest preset that has runs of the requested seeds, or None if there is something to train first."""
    studies = with_extended(study) if options.details else [study]
    study = study if options.results else studies[-1]
    folder = options.results or default_folder([study])
    adapt = partial(_adapt, options=options, folder=folder, with_edits=False)
    selection = {"overrides": changes.points[0], "seeds": options.seeds, "adapt": adapt}
    preset = study.default_preset(folder, **selection)
    log = study.load_log([folder], preset, **selection)
    seeds = set(log.seed.tolist())
    if not seeds or not seeds.issuperset(options.seeds or ()) or preset not in study.seeds:
        return None
    if study.is_listed:  # the script may have changed since it stored its list
        planned = study.planned_runs(preset, seeds=[min(seeds)], adapt=adapt)
        if not {run.config.key for run in planned} <= set(log.key):
            return None
    if options.results and preset == "cpu":
        from experiments.study.interruption import was_interrupted  # which showing our own runs does not need

        return None if was_interrupted(studies, folder, options.seeds) else "cpu"
    return preset


def check_options(study: Study, options: Namespace, changes: Changes) -> None:
    """Raise ConfigError for options that are invalid or do not fit together."""
    execution(options)  # also removes repeated seeds
    if options.out == "":
        raise ConfigError("--out is empty; name a folder, or leave it out")
    if options.show and options.results and not user_path(options.results).is_dir():
        raise ConfigError(f"{no_such_folder(options.results)}; name another, or leave out --show to train")
    if not (options.workers or options.details):
        return
    purpose = f"{'--workers' if options.workers else '--details'} is for the extended study"
    if changes or options.extend:
        raise ConfigError(f"{purpose}, whose settings are fixed; omit {changes.flags()[0] if changes else '--extend'}")
    if options.preset and options.preset not in with_extended(study)[-1].seeds:
        raise ConfigError(f"{purpose}, which has no preset {options.preset}; use --preset cpu")


def _take_dataset_from_data_option(study: Study, options: Namespace) -> None:
    """Treat ``--data table:sales.csv`` as ``--dataset``, as ``experiments.run`` does."""
    from experiments.running.run_options import named_data

    options.dataset = getattr(options, "dataset", None)
    if dataset := named_data(options):
        if study.is_listed:
            raise ConfigError(f"the dataset of {study.name} is fixed, so --data must name a folder")
        options.dataset = dataset


def with_workers(study: Study, workers: int) -> Study:
    """Return the same runs with another number of workers, on a ring where the graph is one of the paper's eight."""

    def trials(preset: str, seed: int) -> list[Trial]:
        before, resized = study.trials_of_seed(preset, seed), []
        for trial in before:
            ring = {"graph": "ring" if workers > 2 else "line"} if trial.config.graph.startswith("paper:") else {}
            resized.append(replace(trial, config=trial.config.but(workers=workers, **ring)))
        if len({trial.config.key for trial in resized}) < len({trial.config.key for trial in before}):
            raise ConfigError(
                "these runs differ in their graphs or numbers of workers, so that --workers leaves nothing to compare: "
                f"compare methods, with {call('convergence', '--workers', str(workers))}"
            )
        return resized

    return replace(study, trials=trials, is_listed=True)


def read_request(study: Study, options: Namespace) -> Request:
    """Return what the options ask of a study's script."""
    if options.data:
        _take_dataset_from_data_option(study, options)
    changes = Changes() if study.is_listed else read_changes(options)
    if changes.typed.keys() == {"workers"} and not changes.swept and has_extended(study):
        changes = Changes()  # by itself, --workers resizes the extended study
    elif changes:
        options.workers = None
    check_options(study, options, changes)
    if options.workers:
        study = with_workers(with_extended(study)[-1], options.workers)
    presets = (with_extended(study)[-1] if options.details else study).seeds
    usual = next(preset for preset in ("mid", "cpu", *presets) if preset in presets)
    names_data = bool(options.data or options.download)
    adds_runs = not options.preset and changes.adds_runs(study, usual)
    changes = replace(changes, on_digits=adds_runs and not ("dataset" in changes.typed or names_data))

    recorded = None
    if options.preset:
        preset = options.preset
    elif adds_runs or options.link or options.workers or asks_for_more_than_logs(options):
        preset = "cpu"
    elif names_data:
        preset = "cpu" if options.results else usual
    else:
        recorded = _recorded_preset(study, options, changes)
        preset = recorded or "cpu"
    if preset not in study.seeds:
        raise ConfigError(f"choose what to train: --preset {' or '.join(study.seeds)}")

    # A run of preset long takes hours, so --preset alone does not start it.
    is_held_back = preset == "long" and not (names_data or options.results)
    only_shows = options.show or is_held_back or (recorded and not options.extend)
    action = Action.LIST if options.list else Action.SHOW if only_shows else Action.TRAIN
    folder = f"{OWN}/workers_{options.workers}" if options.workers else None
    how = execution(Namespace(**vars(options) | {"preset": preset}), folder)
    seeds = options.seeds or (list(study.seeds[preset][:DIGITS_SEEDS]) if changes.on_digits else None)
    request = Request(study, options, changes, preset, seeds, how, action)
    if action is Action.SHOW and request.edited_files:
        edited = [run for run in request.run_lists[0].runs if run[2].edited_files]
        if len(lacking_runs(edited, [request.own_folder])) == len(edited):
            return replace(request, with_edits=False)
    return request
