"""The recorded runs of a study, from which its table and figure are made."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from pathlib import Path

from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, over_seeds, paired_by_seed
from experiments.running.configuration import RunConfig
from experiments.shared.trials import Trial

#: Reads one number from a run.
Measure = Callable[[Run], float]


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
class Recorded:
    """What a results folder holds of one preset of a study.

    Attributes:
        preset: The scale of the runs.
        folder: The results folder.
        name: The name under which ``experiments.report.runs.Experiment`` reads the stored list of runs.
        listed: Whether the folder has such a list, which shows that the study was trained there.
    """

    preset: str
    _: KW_ONLY
    folder: Path = Path("results")
    name: str = ""
    listed: bool = False

    @property
    def has_runs(self) -> bool:
        return self.listed


@dataclass(frozen=True)
class Results(Recorded):
    """The recorded runs of a study, arranged in the rows of its table.

    Attributes:
        rows: One row per trial, including those without a recorded run.
        changes: The settings that the user changed, as command-line arguments. Empty for the study as declared.
        change_note: The sentences with which a caption states the changes. Selecting methods is not a change.
        chosen_seeds: The seeds that replace the preset's, if any.
        omitted_rows: The number of rows that ``without_missing_rows`` has removed.
    """

    rows: Sequence[Row]
    changes: str = ""
    change_note: str = ""
    chosen_seeds: Sequence[int] = ()
    omitted_rows: int = 0

    @property
    def has_runs(self) -> bool:
        return any(row.runs for row in self.rows)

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

    def without_missing_rows(self) -> "Results":
        """Return the rows that a table or figure shows. If nothing is recorded, all rows stay.

        Groups share runs, so an incomplete group is left out if it only repeats runs of the groups before it.
        """
        groups, keys = set(), set[str]()
        for rows in self.groups:
            recorded = {row.config.key for row in rows if row.runs}
            if recorded - keys or all(row.runs for row in rows):
                groups.add(rows[0].trial.group)
            keys |= recorded
        shown = [row for row in self.rows if row.runs and row.trial.group in groups] or self.rows
        return replace(self, rows=shown, omitted_rows=self.omitted_rows + len(self.rows) - len(shown))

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
