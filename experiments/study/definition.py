"""The declaration of an experiment: its runs, its seeds, its table, its figure and its verdicts."""

import warnings
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from inspect import signature
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from aldsgd.logs import read_log
from aldsgd.records.listings import MissingRuns, lists
from aldsgd.records.log_files import FULL_SIZE_AND_MID, default_preset, log_files
from aldsgd.support.commands import call, registry
from aldsgd.support.errors import ConfigError
from aldsgd.tables.cells import Table
from aldsgd.tables.run_log import make_log
from experiments.running.configuration import RunConfig, linked
from experiments.shared.trials import Plan, Trial
from experiments.study.log import keys_apart, listed_log, planned_log
from experiments.study.lookup import find_runs, list_entries, remembered
from experiments.study.overrides import Overrides


class PlannedRun(NamedTuple):
    """One seed of a trial."""

    trial: Trial
    seed: int

    @property
    def config(self) -> RunConfig:
        return self.trial.config


@dataclass(frozen=True, kw_only=True)
class Study:
    """An experiment. Its table, its figure and its verdicts are functions of its log (``aldsgd/logs.py``).

    Attributes:
        name: Name of the study and of its log.
        output: Name of the files of its table and figure, and of its stored list of runs. The default is ``name``.
        trials: Yields the rows of the table for a preset. If it has a parameter ``seed``, it is called for each seed,
            and must put that seed into its configurations.
        seeds: The seeds of each preset. Its keys are the supported presets.
        table: Makes the table.
        figures: The module whose ``plot`` draws the figure. It is given by name so that matplotlib loads late. Without
            one, the table is drawn.
        verdicts: Returns the answers to the study's questions, from all seeds of ``verdict_preset``.
        verdicts_by_seed: Returns the separate verdicts that its pre-registered rules give, for ``--details``.
        verdict_preset: The preset for which the rules were written.
        full_size_first: Whether the runs of preset paper are shown before those of preset mid, instead of replacing
            them. The former are too slow to repeat, so only the latter give intervals.
        in_all: Whether ``experiments.all`` trains it.
        is_listed: Whether its runs are those of the list that its script has stored, and not those that it plans now.
            They then lie in one folder, the command line cannot change their settings, and its log has all their
            fields and metrics.
    """

    name: str
    output: str = ""
    trials: Callable[..., Iterable[Trial]]
    seeds: Mapping[str, Sequence[int]]
    table: Callable[[pd.DataFrame], Table]
    figures: Sequence[str] = ("figures.paper.final_accuracy",)
    verdicts: Callable[[pd.DataFrame], list[str]] | None = None
    verdicts_by_seed: Callable[[pd.DataFrame], list[str]] | None = None
    verdict_preset: str = "paper"
    full_size_first: bool = False
    in_all: bool = True
    is_listed: bool = False

    def __post_init__(self) -> None:
        object.__setattr__(self, "output", self.output or self.name)
        if len(self.figures) > 1 and not self.is_listed:  # whose figures choose their own file names
            raise ConfigError(f"{self.name} names several figures, which would share one file name; keep one")

    def trials_of_seed(self, preset: str, seed: int) -> list[Trial]:
        return list(remembered((self.trials, preset, seed), lambda: self._make_trials(preset, seed)))

    def _make_trials(self, preset: str, seed: int) -> list[Trial]:
        if "seed" in signature(self.trials).parameters:
            trials = list(self.trials(preset, seed=seed))
        else:
            trials = [replace(trial, config=trial.config.but(seed=seed)) for trial in self.trials(preset)]
        rows = {(trial.group, trial.label) for trial in trials}
        for trial in trials:
            if trial.baseline and (trial.group, trial.baseline) not in rows:
                warnings.warn(f"{self.name}: the block of {trial.label!r} has no row {trial.baseline!r}", stacklevel=1)
        return trials

    def planned_runs(
        self,
        preset: str,
        *,
        overrides: Overrides | None = None,
        seeds: Sequence[int] | None = None,
        link: str | None = None,
        adapt: Callable[[list[RunConfig]], list[RunConfig]] | None = None,
    ) -> list[PlannedRun]:
        """Return the runs of a preset, seed by seed. Raises ConfigError if the study has no such preset.

        They are runs of the unedited code. A command passes ``adapt`` to get those of the code as it is now.
        """
        if preset not in self.seeds:
            raise ConfigError(f"{self.name} has no preset {preset!r}; it has: {', '.join(self.seeds)}")
        runs = []
        for seed in seeds or self.seeds[preset]:
            trials = self.trials_of_seed(preset, seed)
            if overrides:
                from experiments.study.changing import apply_overrides  # which recorded tables do not need

                trials = apply_overrides(overrides, trials)
            for trial in trials:
                if seeds or seed in self.seeds[preset][: trial.max_seeds]:
                    runs.append(PlannedRun(replace(trial, config=linked(trial.config, link)), seed))
        if adapt is None:
            return runs
        adapted = zip(runs, adapt([run.config for run in runs]), strict=True)
        return [PlannedRun(replace(run.trial, config=config), run.seed) for run, config in adapted]

    def plan(self, preset: str, **selection: Any) -> Plan:
        """Return each row of the table with its seeds. The keyword arguments are those of ``planned_runs``."""
        rows: dict[tuple, list[PlannedRun]] = {}
        for run in self.planned_runs(preset, **selection):
            rows.setdefault((run.trial.group, run.trial.label), []).append(run)
        return [
            (replace(runs[0].trial, config=runs[0].config.but(seed=0)), tuple(run.seed for run in runs))
            for runs in rows.values()
        ]

    def extra_seeds(self, folder: Path | str, preset: str) -> list[int]:
        """Return the seeds beyond the declared ones for which the script was run in a folder, with ``--seeds``.

        The paper's six scripts share their runs, so a seed that one of them has listed counts for all.
        """
        six = {name: script for name, script in registry().items() if script.readme_presets}
        scripts = six.values() if self.name in six else [each for each in registry().values() if each.name == self.name]
        names = {self.output, *(name for script in scripts for name in script.lists)}
        return sorted({entry["seed"] for entry in list_entries(folder, names, preset)} - set(self.seeds[preset]))

    def load_log(
        self,
        folders: Sequence[Path | str],
        preset: str,
        further_seeds: Sequence[int] = (),
        *,
        full: bool = False,
        **selection: Any,
    ) -> pd.DataFrame:
        """Return the log of a preset. It is empty if the folders have no run.

        Args:
            folders: Results folders. Runs from another than the first are marked as borrowed.
            further_seeds: Their runs count if they exist.
            full: Add all other fields and metrics of the runs.
            **selection: The keyword arguments of ``planned_runs``.

        Raises:
            ConfigError: the runs are damaged, or do not fit the study's table.
        """
        folder = folders[0]
        if self.is_listed:
            is_stored = preset in lists(folder, self.output)
            return listed_log(folder, f"{self.output}.{preset}", study=self.name) if is_stored else make_log([])
        plan, has_all_seeds = self.plan(preset, **selection), not selection.get("seeds")
        seeds = [*(self.extra_seeds(folder, preset) if has_all_seeds else ()), *further_seeds]
        apart = keys_apart(folders) if has_all_seeds and preset == "paper" else ()
        log = planned_log(plan, folders, seeds, full=full, apart=apart, study=self.name, preset=preset)
        if not log.empty and (log.test_accuracy.isna() & ~log.diverged).any():
            raise ConfigError(
                f"these tables show accuracy, which {log.dataset.iloc[0]} does not have; the runs are stored, and "
                f"{call('compare', results=folder)} shows them"
            )
        return log

    def load(self, folder: Path | str, preset: str | None = None, **selection: Any) -> pd.DataFrame:
        """Return the log that a results folder has of a preset, by default of the largest one with enough runs.

        It is made from the stored runs, or read from its file if the folder has only that.
        """
        preset = preset or self.default_preset(folder, **selection)
        if selection:
            return self.load_log([folder], preset, **selection)
        log = remembered((self.output, self.trials, preset, str(folder)), lambda: self.load_log([folder], preset))
        file = log_files(folder, self.name).get(preset)
        return read_log(file) if file and log.empty else log.copy(deep=False)

    def coverage(self, folder: Path | str, preset: str, **selection: Any) -> int:
        """Return the percentage of the table's rows of which a folder has a run."""
        plan = self.plan(preset, **selection)
        extra = [] if selection.get("seeds") else self.extra_seeds(folder, preset)
        wanted = [
            (row, trial.config.but(seed=seed)) for row, (trial, own) in enumerate(plan) for seed in (*own, *extra)
        ]
        runs = find_runs([config for _, config in wanted], [folder])
        rows = {row for (row, _), run in zip(wanted, runs, strict=True) if run}
        if not rows and not selection and (file := log_files(folder, self.name).get(preset)):
            return int(read_log(file).coverage.iloc[0])
        return 100 * len(rows) // max(1, len(plan))

    def default_preset(self, folder: Path | str, **selection: Any) -> str:
        """Return the preset to show if the user names none."""
        if self.is_listed:
            return ["cpu", *lists(folder, self.output)][-1]
        return default_preset(self.seeds, lambda each: self.coverage(folder, each, **selection), self.full_size_first)

    def shown_presets(self, folder: Path | str, default: str = "") -> list[str]:
        """Return the default preset, and with ``full_size_first`` the one that is shown beside it."""
        default = default or self.default_preset(folder)
        if not self.full_size_first or default not in FULL_SIZE_AND_MID:
            return [default]
        declared = [preset for preset in FULL_SIZE_AND_MID if preset in self.seeds]
        return [preset for preset in declared if preset == default or self.coverage(folder, preset)]

    def output_names(self, folder: Path | str) -> list[str]:
        """Return the names of the tables and figures to show: NAME for the default preset, NAME.PRESET for another."""
        default = self.default_preset(folder)
        presets = self.shown_presets(folder, default)
        return [self.output if preset == default else f"{self.output}.{preset}" for preset in presets]

    def recorded_presets(self, folder: Path | str) -> list[str]:
        """Return the presets of which a results folder has runs."""
        if self.is_listed:
            return list(lists(folder, self.output))
        return [preset for preset in self.seeds if self.coverage(folder, preset)]

    def recorded_table(self, folder: Path | str, preset: str | None = None) -> Table:
        """Return the table of a results folder. Raises MissingRuns, with the command that trains it, without a run."""
        preset = preset or self.default_preset(folder)
        if (log := self.load(folder, preset)).empty:
            command = call(self.name, "--preset", preset, results=folder)
            raise MissingRuns(f"no run of {self.name} is recorded in {folder}: train them with {command}")
        return self.table(log)
