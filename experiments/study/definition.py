"""The declaration of an experiment: its runs, its seeds, its table, its figure and its verdicts."""

import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from inspect import signature
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.logs import read_log
from aldsgd.records.listings import lists
from aldsgd.records.log_files import FULL_SIZE_AND_MID, default_preset, log_files
from aldsgd.support.commands import call, registry
from aldsgd.support.errors import ConfigError
from aldsgd.tables.cells import Table
from aldsgd.tables.run_log import make_log
from experiments.running.configuration import linked
from experiments.shared.trials import Plan, Trial, runs_of
from experiments.study.log import keys_apart, listed_log, planned_log
from experiments.study.lookup import list_entries, remembered
from experiments.study.overrides import Overrides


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
        full_log: Whether its table needs all fields and metrics of the runs. A file NAME.PRESET.csv lacks them, so a
            results folder has its stored list of runs instead.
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
    full_log: bool = False

    def __post_init__(self) -> None:
        object.__setattr__(self, "output", self.output or self.name)
        if len(self.figures) > 1:
            raise ConfigError(f"{self.name} names several figures, which would share one file name; keep one")

    def plan(
        self,
        preset: str,
        *,
        overrides: Overrides | None = None,
        seeds: Sequence[int] | None = None,
        link: str | None = None,
        adapt: Callable[[Plan], Plan] | None = None,
    ) -> Plan:
        """Return each row of the table with its seeds. Raises ConfigError if the study has no such preset.

        They are runs of the unedited code. A command passes ``adapt`` to get those of the code as it is now.
        """
        if preset not in self.seeds:
            raise ConfigError(f"{self.name} has no preset {preset!r}; it has: {', '.join(self.seeds)}")
        arguments = preset, overrides or {}, seeds, link
        plan = remembered((self.trials, repr(arguments)), lambda: list(self._rows(*arguments)))
        return adapt(plan) if adapt else plan

    def _rows(
        self, preset: str, overrides: Overrides, seeds: Sequence[int] | None, link: str | None
    ) -> Iterator[tuple[Trial, Sequence[int]]]:
        declared, takes_seed = self.seeds[preset], "seed" in signature(self.trials).parameters
        for seed in (seeds or declared) if takes_seed else [None]:
            trials = list(self.trials(preset, seed=seed) if takes_seed else self.trials(preset))
            rows = {(trial.group, trial.label) for trial in trials}
            for trial in (trial for trial in trials if trial.baseline and (trial.group, trial.baseline) not in rows):
                warnings.warn(f"{self.name}: the block of {trial.label!r} has no row {trial.baseline!r}", stacklevel=1)
            if overrides:
                from experiments.study.changing import apply_overrides  # which recorded tables do not need

                trials = apply_overrides(overrides, trials)
            for trial in trials:
                own = seeds or declared[: trial.max_seeds]
                if not takes_seed:
                    yield replace(trial, config=linked(trial.config, link).but(seed=own[0])), tuple(own)
                elif seed in own:
                    yield replace(trial, config=linked(trial.config, link)), (trial.config.seed,)

    def planned_runs(self, preset: str, **selection: Any) -> list[Trial]:
        """Return a trial for each run, seed by seed. The keyword arguments are those of ``plan``."""
        return runs_of(self.plan(preset, **selection))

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
        """Plan the runs of a preset, and return the log of those that the folders have. It may be empty.

        Args:
            folders: Results folders. Runs from another than the first are marked as borrowed.
            further_seeds: Their runs count if they exist.
            full: Add all other fields and metrics of the runs.
            **selection: The keyword arguments of ``plan``.

        Raises:
            ConfigError: the runs are damaged, or do not fit the study's table.
        """
        plan, has_all_seeds, full = self.plan(preset, **selection), not selection.get("seeds"), full or self.full_log

        def make() -> pd.DataFrame:
            extra = self.extra_seeds(folders[0], preset) if has_all_seeds else []
            of_extra_seeds: dict[str, Any] = selection | {"seeds": extra}
            optional = self.plan(preset, **of_extra_seeds) if extra else []
            rows = [*plan, *((trial, ()) for trial, _ in optional)]
            apart = keys_apart(folders) if has_all_seeds and preset == "paper" else ()
            seeds = [*extra, *further_seeds]
            return planned_log(rows, folders, seeds, full=full, apart=apart, study=self.name, preset=preset)

        log = remembered(
            (self.name, preset, *map(str, folders), repr((plan, further_seeds)), has_all_seeds, full), make
        )
        if not self.full_log and (log.test_accuracy.isna() & ~log.diverged).any():
            raise ConfigError(
                f"these tables show accuracy, which {log.dataset.iloc[0]} does not have; the runs are stored, and "
                f"{call('compare', results=folders[0])} shows them"
            )
        return log.copy(deep=False)

    def load(self, folder: Path | str, preset: str | None = None, **selection: Any) -> pd.DataFrame:
        """Return the log that a results folder has of a preset, by default of the largest one with enough runs.

        It is made from the stored runs, or read from its file if the folder has only that. A stored list opens whole,
        even if its script has changed since. The keyword arguments of ``plan`` select other runs.
        """
        preset = preset or self.default_preset(folder, **selection)
        if selection:
            return self.load_log([folder], preset, **selection)
        if self.full_log:
            is_stored = preset in lists(folder, self.output)
            return listed_log(folder, f"{self.output}.{preset}", study=self.name) if is_stored else make_log([])
        log, file = self.load_log([folder], preset), log_files(folder, self.name).get(preset)
        return read_log(file) if file and log.empty else log

    def default_preset(self, folder: Path | str, **selection: Any) -> str:
        """Return the preset to show if the user names none."""

        def coverage(preset: str) -> int:
            return max(self.load(folder, preset, **selection)["coverage"][:1], default=0)

        if self.full_log:
            return ["cpu", *lists(folder, self.output)][-1]
        return default_preset(self.seeds, coverage, self.full_size_first)

    def shown_presets(self, folder: Path | str, default: str = "") -> dict[str, str]:
        """Return the default preset, and with ``full_size_first`` the one beside it, each with the name of its table.

        That is NAME for the default preset, and NAME.PRESET for the other.
        """
        default = default or self.default_preset(folder)
        together = FULL_SIZE_AND_MID if self.full_size_first and default in FULL_SIZE_AND_MID else [default]
        return {
            preset: self.output if preset == default else f"{self.output}.{preset}"
            for preset in together
            if preset == default or (preset in self.seeds and not self.load(folder, preset).empty)
        }
