"""Turn the options of a study's script into a request in which every default is decided.

A command trains the missing runs of its preset and then shows them. ``--show`` and ``--list`` skip the training.
``$ALDSGD_DATA`` and ``./data`` only say where the data is, and never affect this decision.
"""

from argparse import Namespace
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import Enum
from functools import cached_property
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.records.listings import no_such_folder
from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from aldsgd.tracking.certified import edits
from experiments.cli.changes import Changes, read_changes
from experiments.cli.run_lists import asks_for_more_than_logs, distinct, lacking_runs
from experiments.running.configuration import Planned, RunConfig
from experiments.running.options import OWN, Execution, execution
from experiments.running.record import named_code
from experiments.shared.trials import Plan, block_names, method_name, runs_of
from experiments.study.catalogue import default_folder, with_extended
from experiments.study.definition import Study
from experiments.study.lookup import as_stored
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
    """What a command line asks of one study at one preset, with every default decided.

    Attributes:
        seeds: The seeds that replace the preset's, if any.
        with_edits: Whether it is about the code as it is now, and not about the unedited code.
    """

    study: Study
    options: Namespace
    preset: str
    execution: Execution
    action: Action
    seeds: Sequence[int] | None = None
    changes: Changes = field(default_factory=Changes)
    with_edits: bool = True

    @property
    def own_folder(self) -> str:
        """The folder in which new runs are stored."""
        return str(self.execution.results)

    @cached_property
    def extended(self) -> list["Request"]:
        """The same request for the extended study, if that is due too."""
        # The pre-registered rules of preset long are in the table of the extended study.
        has_rules = self.preset == "long" and not (self.changes or self.execution.extend)
        if not (self.options.details or has_rules):
            return []
        return [replace(self, study=study) for study in with_extended(self.study)[1:] if self.preset in study.seeds]

    @cached_property
    def presets(self) -> list["Request"]:
        """The same request for each preset whose table is printed. Only this one is listed or trained."""
        if self.options.preset or self.is_changed or self.seeds or self.options.link or self.action is Action.LIST:
            return [self]
        presets = self.study.shown_presets(self.folders[-1], self.preset)
        return [self if preset == self.preset else replace(self, preset=preset) for preset in presets]

    @cached_property
    def edited_files(self) -> list[str]:
        """The files of this project that the user has edited, and that matter for these runs."""
        return sorted({file for config in self.configs if config.edits for file in config.edited_files})

    @property
    def is_changed(self) -> bool:
        """Whether the runs differ from those that the script declares."""
        return bool(self.changes or self.execution.extend or self.edited_files)

    @cached_property
    def defaults(self) -> list[Overrides]:
        """What the changed settings can be compared with, the closest first."""
        return self.changes.defaults(self.study, self.preset)

    def selection(self, overrides: Overrides | None = None) -> dict[str, Any]:
        """Return the keyword arguments for ``Study.plan``, by default with the first value of each changed setting."""
        overrides = self.changes.points[0] if overrides is None else overrides
        return {"overrides": overrides, "seeds": self.seeds, "link": self.options.link, "adapt": self._adapt}

    def plan(self, overrides: Overrides | None = None) -> Plan:
        return self.study.plan(self.preset, **self.selection(overrides))

    def _adapt(self, plan: Plan) -> Plan:
        """Return the rows under whose keys the user's folder has these runs, given the user's code and files."""
        configs, extend = [trial.config for trial, _ in plan], self.execution.extend
        if not (extend or edits() or any(named_code(vars(config)) or config.paths_as_names() for config in configs)):
            return plan
        from experiments.running.extending import extended
        from experiments.running.versions.present import present

        configs, only_shows = (
            [extended(config, extend or None) for config in configs],
            self.options.show or self.options.list,
        )
        configs = present(configs, self.own_folder, self.execution, only_shows=only_shows, with_edits=self.with_edits)
        return [(replace(trial, config=config), seeds) for (trial, seeds), config in zip(plan, configs, strict=True)]

    @cached_property
    def labelled_runs(self) -> list[Planned]:
        """The runs of every row, at every value of a sweep, and at the default if that is trained too."""
        runs = []
        for overrides in [*self.changes.points, *(self.defaults[:1] if self.changes.trains_default else [])]:
            trials = runs_of(self.plan(overrides))
            blocks, point = block_names(trials), self.changes.point_name(overrides)
            for trial in trials:
                label = ": ".join(filter(None, [blocks[trial.group], method_name(trial)])) + point
                runs.append((label, trial.config.seed, trial.config))
        return runs

    @cached_property
    def runs(self) -> list[Planned]:
        """Each run once. They come seed by seed, so that an interrupted command already shows every row."""
        return sorted(distinct(self.labelled_runs), key=lambda run: run[1])

    @property
    def configs(self) -> list[RunConfig]:
        return [config for *_, config in self.runs]

    @property
    def reuses_recorded_runs(self) -> bool:
        """Whether runs are taken from the project's results. Naming a folder or an engine rules that out."""
        is_open = not self.options.results and self.execution.engine == "auto"
        return is_open and self.own_folder == OWN and not asks_for_more_than_logs(self.options)

    @cached_property
    def folders(self) -> list[str]:
        """The folders that hold the runs: the user's, the project's, or both."""
        own = self.own_folder
        if not self.reuses_recorded_runs:
            return [own]
        recorded = default_folder([self.study], self.preset)
        if self.action is Action.SHOW and not Path(own).is_dir():
            return [recorded]
        lacking = lacking_runs(self.runs, [recorded])
        is_mixed = lacking if self.action is Action.TRAIN else len(lacking_runs(lacking, [own])) < len(lacking)
        return [own, recorded] if is_mixed else [recorded]

    @property
    def missing(self) -> list[Planned]:
        return lacking_runs(self.runs, self.folders)

    @property
    def stores_runs(self) -> bool:
        return self.folders[0] == self.own_folder

    def to_store(self, runs: Sequence[Planned]) -> list[Planned]:
        """Return those of its runs that belong in the user's folder, as it has them. The others are recorded."""
        return as_stored(lacking_runs(runs, self.folders[1:]), self.own_folder) if self.stores_runs else []

    def log(self, further_seeds: Sequence[int] = (), *, full: bool = False) -> pd.DataFrame:
        return self.study.load_log(self.folders, self.preset, further_seeds, full=full, **self.selection())

    def training_command(self, flags: Sequence[str]) -> str:
        """Return the command that trains this request with these changed settings."""
        words = ["--preset", self.preset, *flags, *self.other_flags()]
        words += ["--seeds", *map(str, self.seeds)] if self.seeds else []
        words += ["--data", "DIR"] if any(config.dataset != "digits" for config in self.configs) else []
        words += ["--results", self.options.results] if self.options.results else []
        return call(self.study.name, *words)

    def other_flags(self) -> list[str]:
        """Return the options that select other runs, but are no settings of a study."""
        values = {"link": self.options.link, "extend": self.execution.extend}
        return as_flags({name: value for name, value in values.items() if value})


def _recorded_preset(study: Study, options: Namespace, changes: Changes) -> str | None:
    """Return the largest preset that has runs of the requested seeds, or None if there is something to train first."""
    shown = with_extended(study)[-1] if options.details and not options.results else study
    folder = options.results or default_folder([shown])
    how = replace(execution(options, folder), extend=0)
    request = Request(shown, options, "cpu", how, Action.SHOW, options.seeds, changes, with_edits=False)
    if (preset := shown.default_preset(folder, **request.selection())) not in shown.seeds:
        return None
    seeds = set(shown.load(folder, preset, **request.selection())["seed"])
    if not seeds or not seeds.issuperset(options.seeds or ()):
        return None
    return None if options.results and preset == "cpu" and _was_interrupted(request) else preset


def _was_interrupted(request: Request) -> bool:
    """Return whether one of the runs has left a checkpoint or an unfinished log."""
    from experiments.running.interrupted import checkpointed_epochs  # which showing our own runs does not need

    store = RunStore(request.own_folder)
    return any(
        checkpointed_epochs(store, config) is not None
        or (store.folder / f"{store.stem(config.record())}.csv.part").exists()
        for each in (request, *request.extended)
        for config in each.configs
    )


def check_options(study: Study, options: Namespace) -> None:
    """Raise ConfigError for options that are invalid or do not fit together."""
    execution(options)  # also removes repeated seeds
    if options.out == "":
        raise ConfigError("--out is empty; name a folder, or leave it out")
    if options.show and options.results and not user_path(options.results).is_dir():
        raise ConfigError(f"{no_such_folder(options.results)}; name another, or leave out --show to train")
    if options.details and options.preset and options.preset not in with_extended(study)[-1].seeds:
        raise ConfigError(
            f"--details is for the extended study, which has no preset {options.preset}; use --preset cpu"
        )


def read_request(study: Study, options: Namespace) -> Request:
    """Return what the options ask of a study's script."""
    changes = read_changes(options)
    check_options(study, options)
    presets = (with_extended(study)[-1] if options.details else study).seeds
    usual = next(preset for preset in ("mid", "cpu", *presets) if preset in presets)
    names_data = bool(options.data or options.download)
    adds_runs = not options.preset and changes.adds_runs(study, usual)
    changes = replace(changes, on_digits=adds_runs and not ("dataset" in changes.typed or names_data))

    recorded = None
    if options.preset:
        preset = options.preset
    elif adds_runs or options.link or asks_for_more_than_logs(options):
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
    how = execution(Namespace(**vars(options) | {"preset": preset}))
    seeds = options.seeds or (list(study.seeds[preset][:DIGITS_SEEDS]) if changes.on_digits else None)
    request = Request(study, options, preset, how, action, seeds, changes)
    if action is Action.SHOW and request.edited_files:
        edited = [run for run in request.runs if run[2].edited_files]
        if len(lacking_runs(edited, [request.own_folder])) == len(edited):
            return replace(request, with_edits=False)
    return request
