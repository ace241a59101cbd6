"""The runs that a command plans, and the stored lists of runs from which tables are made."""

from argparse import Namespace, _ActionsContainer
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from experiments.running.configuration import Planned
from experiments.running.options import OWN, Execution
from experiments.shared.trials import block_names
from experiments.study.catalogue import is_extended
from experiments.study.definition import Study
from experiments.study.lookup import as_stored, find_runs, list_entries


@dataclass(frozen=True)
class RunList:
    """The labelled runs of one study at one preset, in the order in which they are trained.

    Attributes:
        conditions: Label -> the name of the condition under which that row is compared.
        only_complete: Whether the stored list leaves out the missing runs.
    """

    name: str
    preset: str
    runs: Sequence[Planned]
    conditions: Mapping[str, str] = field(default_factory=dict)
    only_complete: bool = False

    @property
    def edited_files(self) -> list[str]:
        """The files of this project that the user has edited, and that matter for these runs."""
        return sorted({file for _, _, config in self.runs if config.edits for file in config.edited_files})

    @property
    def stored_name(self) -> str:
        """The name of the stored list. That of edited code never replaces that of the unedited code."""
        return f"{self.name}_edited" if self.edited_files else self.name

    def is_stored_in(self, folder: str) -> bool:
        """Return whether a folder lists these runs under their labels, and has all of them."""
        listed = {(entry["label"], entry["key"]) for entry in list_entries(folder, [self.stored_name], self.preset)}
        is_listed = listed and all((label, config.key) in listed for label, _, config in self.runs)
        return bool(is_listed) and len(complete_runs(self.runs, folder)) == len(self.runs)

    def write(self, folder: str) -> None:
        """Store the list, if any of its runs is complete."""
        if complete := complete_runs(self.runs, folder):
            runs = complete if self.only_complete else self.runs
            records = [(label, seed, config.record()) for label, seed, config in runs]
            write_experiment(folder, self.stored_name, self.preset, records, self.conditions)


def plan_command(studies: Sequence[Study], preset: str, folder: str, **selection: Any) -> list[RunList]:
    """Return the runs of each study of a command. The keyword arguments are those of ``Study.planned_runs``."""
    run_lists = []
    for study in studies:
        planned = study.planned_runs(preset, **selection)
        if study.is_listed:
            labels = [trial.label for trial, _ in planned]
            conditions = {trial.label: trial.comparison for trial, _ in planned if trial.comparison}
        else:  # a label is unique only within its group
            names = block_names([trial for trial, _ in planned])
            labels, conditions = [f"{trial.label} ({names[trial.group]})" for trial, _ in planned], {}
        runs = [(label, run.seed, run.config) for label, run in zip(labels, planned, strict=True)]
        # The paper's scripts reuse what earlier versions of paper_grid have stored.
        if not study.is_listed or is_extended(study):
            runs = as_stored(runs, folder)
        run_lists.append(RunList(study.output, preset, runs, conditions))
    return run_lists


def add_list_options(arguments: _ActionsContainer) -> None:
    """Add ``--list`` and ``--measure``. The latter implies the former, which the caller must see to."""
    arguments.add_argument(
        "--list", action="store_true", help="list the runs, and the time that the missing ones take; train nothing"
    )
    arguments.add_argument(
        "--measure",
        action="store_true",
        help="like --list, but first time some steps of each network on this machine's GPU or CPU; needs no CIFAR",
    )


def asks_for_more_than_logs(options: Namespace) -> bool:
    """Return whether a command needs the runner even for runs that are recorded."""
    return bool(options.save_models or options.tensorboard or options.keep_state)


def reuses_recorded_runs(options: Namespace, execution: Execution) -> bool:
    """Return whether a command takes runs from the project's results. Naming a folder or an engine rules that out."""
    is_open = not options.results and execution.engine == "auto"
    return is_open and execution.results == OWN and not asks_for_more_than_logs(options)


def distinct(entries: Iterable[Planned]) -> list[Planned]:
    """Keep the first entry of each run."""
    by_key: dict[str, Planned] = {}
    for entry in entries:
        by_key.setdefault(entry[2].key, entry)
    return list(by_key.values())


def lacking_runs(runs: Sequence[Planned], folders: Sequence[str]) -> list[Planned]:
    """Return the runs that none of the folders has."""
    found = find_runs([config for _, _, config in runs], folders) if folders else [None] * len(runs)
    return [run for run, recorded in zip(runs, found, strict=True) if recorded is None]


def complete_runs(runs: Sequence[Planned], folder: str) -> list[Planned]:
    keys = [config.key for _, _, config in runs]
    recorded = RunStore(folder).found(set(keys))
    return [run for run, key in zip(runs, keys, strict=True) if key in recorded]
