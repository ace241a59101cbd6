"""The declaration of an experiment: its runs, its seeds, its table and its figures."""

import warnings
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from inspect import signature
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from aldsgd.records.listings import MissingRuns, lists
from aldsgd.support.commands import call, call_for_list, find, registry
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from experiments.running.configuration import RunConfig, linked
from experiments.shared.trials import Trial
from experiments.study.lookup import list_entries, load_rows, remembered
from experiments.study.overrides import Overrides
from experiments.study.results import Results, describe_missing

if TYPE_CHECKING:
    import pandas as pd

#: The presets that are shown by default, the one closest to the paper's setting first.
DEFAULT_PRESETS = ("paper", "mid", "cpu", "smoke")
#: A preset is shown by default once this fraction of its rows has a run.
MIN_SHARE = 1 / 3
#: The presets that a study with ``full_size_first`` shows together, in this order.
FULL_SIZE_AND_MID = ("paper", "mid")


class PlannedRun(NamedTuple):
    """One seed of a trial."""

    trial: Trial
    seed: int

    @property
    def config(self) -> RunConfig:
        return self.trial.config


@dataclass(frozen=True, kw_only=True)
class Study:
    """An experiment, as the command line, the tables and the figures see it.

    Attributes:
        name: Name of the script that trains it.
        output: Name of its table, its figure and its stored list of runs. The default is ``name``.
        trials: Yields the rows of the table for a preset. If it has a parameter ``seed``, it is called for each seed,
            and must put that seed into its configurations.
        seeds: The seeds of each preset. Its keys are the supported presets.
        table: Builds the table from what ``load`` returns.
        figures: The modules that draw its figures, as ``figures/catalogue.py`` describes. They are given by name so
            that matplotlib loads late. Without any, it gets the general figure.
        verdicts: Returns the answers to its questions from the results of ``verdict_preset``, with all their seeds.
        verdicts_by_seed: Returns the separate verdicts that its pre-registered rules give, for ``--details``.
        verdict_preset: The preset for which the rules were written.
        full_size_first: Whether the runs of preset paper are shown before those of preset mid, instead of replacing
            them. The former are too slow to repeat, so only the latter give intervals.
        in_all: Whether ``experiments.all`` trains it.
    """

    name: str
    output: str = ""
    trials: Callable[..., Iterable[Trial]]
    seeds: Mapping[str, Sequence[int]]
    table: Callable[[Results], Any]
    figures: Sequence[str] = ("figures.paper.final_accuracy",)
    verdicts: Callable[[Results], list[str]] | None = None
    verdicts_by_seed: Callable[[Results], list[str]] | None = None
    verdict_preset: str = "paper"
    full_size_first: bool = False
    in_all: bool = True
    #: Whether its rows come from a stored list of runs, as in ``ListedStudy``.
    is_listed = False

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

    def plan(self, preset: str, **selection: Any) -> list[tuple[Trial, Sequence[int]]]:
        """Return each row of the table with its seeds. The keyword arguments are those of ``planned_runs``."""
        rows: dict[tuple, list[PlannedRun]] = {}
        for run in self.planned_runs(preset, **selection):
            rows.setdefault((run.trial.group, run.trial.label), []).append(run)
        return [
            (replace(runs[0].trial, config=runs[0].config.but(seed=0)), tuple(run.seed for run in runs))
            for runs in rows.values()
        ]

    @property
    def list_names(self) -> set[str]:
        """The names under which this study's script may have stored a list of runs."""
        script = find(self.name)
        return {self.output, script.listed_as if script else self.name}

    def extra_seeds(self, folder: Path | str, preset: str) -> list[int]:
        """Return the seeds beyond the declared ones for which the script was run in a folder, with ``--seeds``.

        The paper's six scripts share their runs, so a seed that one of them has listed counts for all.
        """
        six = [script for script in registry().values() if script.readme_presets]
        names = set(self.list_names)
        if any(script.name == self.name for script in six):
            names |= {name for script in six for name in (script.listed_as, script.tables[0])}
        listed = {entry["seed"] for entry in list_entries(folder, names, preset)}
        return sorted(listed - set(self.seeds[preset]))

    def load(self, folder: Path | str, preset: str | None = None, **selection: Any) -> Results:
        """Return what a results folder holds of the study.

        Args:
            folder: The results folder.
            preset: By default, the first of ``preferred_presets`` that has enough runs.
            **selection: The keyword arguments of ``planned_runs``.

        Raises:
            ConfigError: the runs are damaged, or do not fit the study's table.
        """
        if not preset:
            presets = self.preferred_presets(folder)
            return first_with_enough_runs(self.load(folder, each, **selection) for each in presets)
        load = partial(self.load_planned, [folder], preset, **selection)
        return load() if selection else remembered((f"{self.output}.{preset}", str(folder), self.trials), load)

    def load_log(
        self,
        folders: Sequence[Path | str],
        preset: str,
        further_seeds: Sequence[int] = (),
        *,
        full: bool = False,
        **selection: Any,
    ) -> "pd.DataFrame":
        """Return the log of the planned runs that some folders have. Runs of ``further_seeds`` count if they exist.

        Runs from another folder than the first are marked as borrowed.
        """
        from experiments.study.log import keys_apart, planned_log  # training needs no pandas

        has_all_seeds = not selection.get("seeds")
        seeds = [*(self.extra_seeds(folders[0], preset) if has_all_seeds else ()), *further_seeds]
        apart = keys_apart(folders) if has_all_seeds and preset == "paper" else ()
        plan = self.plan(preset, **selection)
        return planned_log(plan, folders, seeds, full=full, apart=apart, study=self.name, preset=preset)

    def load_planned(
        self, folders: Sequence[Path | str], preset: str, further_seeds: Sequence[int] = (), **selection: Any
    ) -> Results:
        """Return the planned rows, with the runs that the folders have under their keys.

        Rows from another folder than the first are marked as borrowed. Runs of ``further_seeds`` count if they exist.
        """
        folder, plan = folders[0], self.plan(preset, **selection)
        extra_seeds = [] if selection.get("seeds") else self.extra_seeds(folder, preset)
        rows = load_rows(plan, folders, [*extra_seeds, *further_seeds])
        others = [run for row in rows for run in row.runs.values() if "accuracy" not in run.metrics]
        if others and not self.is_listed:
            raise ConfigError(
                f"these tables show accuracy, but {others[0].config['dataset']} is measured by "
                f"{others[0].metrics[0]}; the runs are stored, and {call('compare', results=folder)} shows them"
            )
        listed = any(preset in lists(folder, each) for each in self.list_names)
        return Results(preset, rows, folder=user_path(folder), name=f"{self.output}.{preset}", listed=listed)

    def preferred_presets(self, folder: Path | str) -> list[str]:
        """Return the presets, the largest first. With ``full_size_first``, mid comes first while paper lacks rows."""
        presets = [*DEFAULT_PRESETS, *self.seeds]
        if self.full_size_first and "paper" in self.seeds and self.load(folder, "paper").recorded_share < 1:
            presets.insert(0, "mid")
        return [preset for preset in dict.fromkeys(presets) if preset in self.seeds]

    def presets_shown_with(self, folder: Path | str, default: str) -> Sequence[str]:
        """Return the presets to show if the user names none. They include the default preset."""
        if not self.full_size_first or default not in FULL_SIZE_AND_MID:
            return [default]
        declared = [preset for preset in FULL_SIZE_AND_MID if preset in self.seeds]
        return [preset for preset in declared if preset == default or self.load(folder, preset).has_runs]

    def output_names(self, folder: Path | str) -> list[str]:
        """Return the names of the tables and figures to show: NAME for the default preset, NAME.PRESET for another."""
        default = self.load(folder).preset
        presets = self.presets_shown_with(folder, default)
        return [self.output if preset == default else f"{self.output}.{preset}" for preset in presets]

    def recorded_presets(self, folder: Path | str) -> list[str]:
        """Return the presets of which a results folder has runs."""
        return [preset for preset in self.seeds if self.load(folder, preset).has_runs]

    def recorded_table(self, folder: Path | str, preset: str | None = None) -> Any:
        """Return the table of a results folder."""
        return self.make_table(self.load(folder, preset))

    def make_table(self, results: Results) -> Any:
        """Return ``table`` with a caption that counts the missing runs, whose rows and columns it may leave out."""
        if takes_log(self.table):
            if not results.has_runs:
                command = call_for_list(self.output, results.preset, results=results.folder)
                raise MissingRuns(f"no run of {self.name} is recorded in {results.folder}: train them with {command}")
            return self.table(results.log)
        table, missing = self.table(results), describe_missing(results.rows)
        return table._replace(caption=f"{table.caption} {missing}") if missing else table


def takes_log(function: Callable[..., Any]) -> bool:
    return next(iter(signature(function).parameters)) == "log"


def first_with_enough_runs(candidates: Iterable[Results]) -> Results:
    """Return the first results that reach ``MIN_SHARE``, or else the most complete ones."""
    incomplete = []
    for results in candidates:
        if results.recorded_share >= MIN_SHARE:
            return results
        incomplete.append(results)
    return max(incomplete, key=lambda results: (results.recorded_share, results.preset == "mid"))
