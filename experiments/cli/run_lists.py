"""The runs that a command plans, and the stored lists of runs from which tables are made."""

from argparse import Namespace, _ActionsContainer
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from aldsgd.records.listings import write_experiment
from aldsgd.records.store import RunStore
from experiments.running.configuration import Planned
from experiments.shared.trials import Plan, block_names, runs_of
from experiments.study.definition import Study
from experiments.study.lookup import find_runs


@dataclass(frozen=True)
class RunList:
    """The labelled runs of one study at one preset, as a results folder lists them.

    Attributes:
        conditions: Label -> the name of the condition under which that row is compared.
        only_complete: Whether the stored list leaves out the missing runs.
    """

    name: str
    preset: str
    runs: Sequence[Planned]
    conditions: Mapping[str, str] = field(default_factory=dict)
    only_complete: bool = False

    @classmethod
    def of(cls, study: Study, preset: str, plan: Plan) -> "RunList":
        """Return the list of some rows. One that stands for a log must also say which runs are missing."""
        trials = runs_of(plan)
        if study.full_log:
            runs = [(trial.label, trial.config.seed, trial.config) for trial in trials]
            return cls(
                study.output, preset, runs, {trial.label: trial.comparison for trial in trials if trial.comparison}
            )
        blocks = block_names(trials)  # a label is unique only within its block
        runs = [(f"{trial.label} ({blocks[trial.group]})", trial.config.seed, trial.config) for trial in trials]
        return cls(study.output, preset, runs, only_complete=True)

    def write(self, folder: str) -> bool:
        """Store the list if any of its runs is complete, and return whether that is so."""
        if complete := complete_runs(self.runs, folder):
            runs = complete if self.only_complete else self.runs
            records = [(label, seed, config.record()) for label, seed, config in runs]
            write_experiment(folder, self.name, self.preset, records, self.conditions)
        return bool(complete)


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


def distinct(entries: Iterable[Planned]) -> list[Planned]:
    """Keep the first entry of each run."""
    by_key: dict[str, Planned] = {}
    for entry in entries:
        by_key.setdefault(entry[2].key, entry)
    return list(by_key.values())


def lacking_runs(runs: Sequence[Planned], folders: Sequence[str]) -> list[Planned]:
    """Return the runs that none of the folders has."""
    found = find_runs([config for _, _, config in runs], folders)
    return [run for run, recorded in zip(runs, found, strict=True) if recorded is None]


def complete_runs(runs: Sequence[Planned], folder: str) -> list[Planned]:
    keys = [config.key for _, _, config in runs]
    recorded = RunStore(folder).found(set(keys))
    return [run for run, key in zip(runs, keys, strict=True) if key in recorded]
