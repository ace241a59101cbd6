"""The recorded runs of a study's trials. They are looked up by key, so no list of runs is needed."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, over_seeds, paired_by_seed
from experiments.running.configuration import RunConfig
from experiments.shared.trials import Trial, equivalent_configs

#: Reads one number from a run.
Measure = Callable[[Run], float]
#: (label, seed, configuration) of a run, as the runner takes it.
Planned = tuple[str, int, RunConfig]


def worst_worker(run: Run) -> float:
    """Return the lowest test accuracy of any worker after the last epoch."""
    return run.final["worst_accuracy"]


def mean_worker(run: Run) -> float:
    """Return the workers' mean test accuracy after the last epoch."""
    return run.final["mean_accuracy"]


MEASURES: dict[str, Measure] = {"mean": mean_worker, "worst": worst_worker}


@dataclass(frozen=True)
class Row:
    """A trial, the seeds that are planned for it, and the recorded runs among them (seed -> run)."""

    trial: Trial
    seeds: Sequence[int]
    runs: Mapping[int, Run]

    @property
    def label(self) -> str:
        return self.trial.label

    @property
    def config(self) -> RunConfig:
        return self.trial.config

    @property
    def missing_seeds(self) -> list[int]:
        return [seed for seed in self.seeds if seed not in self.runs]

    def values(self, measure: Measure) -> dict[int, float]:
        return {seed: measure(run) for seed, run in self.runs.items()}

    def interval(self, measure: Measure) -> Interval | None:
        """Return the mean over seeds with its 95 % interval, or None if no run is recorded."""
        return over_seeds(self.values(measure))

    def minus(self, other: "Row | None", measure: Measure) -> Interval | None:
        """Return the difference to another row, paired by seed, or None if they share no seed."""
        return None if other is None else paired_by_seed(self.values(measure), other.values(measure))


@dataclass(frozen=True)
class Results:
    """Everything that a table or a figure is made from.

    Attributes:
        preset: The scale of the runs.
        rows: One row per trial, including those without a recorded run.
        changes: The settings that the user changed, as command-line arguments. Empty for the study as declared.
        change_note: The sentences with which a caption states the changes. Selecting methods is not a change.
        chosen_seeds: The seeds that replace the preset's, if any.
    """

    preset: str
    rows: Sequence[Row]
    changes: str = ""
    change_note: str = ""
    chosen_seeds: Sequence[int] = ()

    @property
    def groups(self) -> list[list[Row]]:
        """The rows, split into the groups within which they are compared."""
        groups: dict[tuple[str, ...], list[Row]] = {}
        for row in self.rows:
            groups.setdefault(row.trial.group, []).append(row)
        return list(groups.values())

    @property
    def recorded_share(self) -> float:
        """The fraction of the rows that have at least one run."""
        return sum(bool(row.runs) for row in self.rows) / len(self.rows)

    def find(self, label: str | None, comparison: str) -> Row | None:
        """Return the first row with this label in a comparison."""
        return next((row for row in self.rows if (row.label, row.trial.comparison) == (label, comparison)), None)

    def baseline_of(self, row: Row) -> Row | None:
        wanted = row.trial.group, row.trial.baseline
        return next((other for other in self.rows if (other.trial.group, other.label) == wanted), None)

    def gain(self, row: Row, measure: Measure) -> Interval | None:
        """Return a row minus its baseline, paired by seed."""
        return row.minus(self.baseline_of(row), measure)

    def missing(self) -> list[tuple[Row, int]]:
        """Return (row, seed) of every run that is not recorded, seed by seed, each configuration once."""
        pairs = sorted(((row, seed) for row in self.rows for seed in row.missing_seeds), key=lambda pair: pair[1])
        distinct: dict[str, tuple[Row, int]] = {}
        for row, seed in pairs:
            distinct.setdefault(row.config.but(seed=seed).key, (row, seed))
        return list(distinct.values())


def find_runs(configs: Sequence[RunConfig], folders: Sequence[Path | str]) -> list[Run | None]:
    """Return the recorded run of each configuration from the first folder that has it, or None."""
    keys = [[equivalent.key for equivalent in equivalent_configs(config)] for config in configs]
    recorded: dict[str, Run] = {}
    for folder in reversed(folders):
        recorded |= RunStore(folder).found({key for candidates in keys for key in candidates})
    return [next((recorded[key] for key in candidates if key in recorded), None) for candidates in keys]


def as_stored(entries: Sequence[Planned], folder: str) -> list[Planned]:
    """Replace each configuration by an equivalent one, if that is what the folder has a run of."""
    resolved = []
    for (label, seed, config), run in zip(entries, find_runs([entry[2] for entry in entries], [folder]), strict=True):
        if run is not None:
            config = next(equivalent for equivalent in equivalent_configs(config) if equivalent.key == run.key)
        resolved.append((label, seed, config))
    return resolved


def load_rows(
    planned: Sequence[tuple[Trial, Sequence[int]]], folders: Sequence[Path | str], extra_seeds: Sequence[int] = ()
) -> list[Row]:
    """Return a row for each (trial, seeds). Runs of ``extra_seeds`` are used if they exist, and never missed.

    Raises ConfigError for a run that has no accuracy, and for runs on different copies of a dataset.
    """
    wanted = [(index, seed) for index, (_, seeds) in enumerate(planned) for seed in sorted({*seeds, *extra_seeds})]
    runs = find_runs([planned[index][0].config.but(seed=seed) for index, seed in wanted], folders)
    check_same_data(filter(None, runs), "remove those of one copy, and train them again")
    runs_by_row: list[dict[int, Run]] = [{} for _ in planned]
    for (index, seed), run in zip(wanted, runs, strict=True):
        if run is None:
            continue
        if "accuracy" not in run.metrics:
            raise ConfigError(
                f"these tables show accuracy, but {run.config['dataset']} is measured by {run.metrics[0]}; "
                f"the runs are stored, and {call('compare', results=folders[0])} shows them"
            )
        runs_by_row[index][seed] = run
    return [Row(trial, seeds, row_runs) for (trial, seeds), row_runs in zip(planned, runs_by_row, strict=True)]
