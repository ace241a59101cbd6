"""The twelve runs with the paper's network that docs/preregistration.md names, and the curve of group sizes."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from statistics import fmean

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.words import span
from experiments.report.paper import wording
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE
from experiments.report.paper.main_seeds import CONFIGS, FURTHER_SEEDS, MainSeeds
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import CIFAR10
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.catalogue import load_study
from experiments.study.lookup import load_rows
from experiments.study.results import Row

MATCHA, ON_MATCHA = "MATCHA", "AL-DSGD on MATCHA"


def _trial(label: str, level: str, base: str, graphs: int) -> Trial:
    method = {"method": "aldsgd", "core": base} if label in (AL_DSGD, ON_MATCHA) else {"method": base}
    return Trial(label, on_graphs(CIFAR10["paper"].but(graph=f"paper:{level}", **method), graphs), AUTHORS)


TRIALS = {
    "baseline": Trial(BASELINE, CONFIGS["baseline"], AUTHORS),
    "al_dsgd": Trial(AL_DSGD, CONFIGS["al_dsgd"], AUTHORS),
    "control": Trial(CONTROL, CONFIGS["control"], AUTHORS),
    "every_edge": _trial(EVERY_EDGE, "100", "dpsgd", graphs=1),
    "medium_baseline": _trial(BASELINE, "69.2", "dpsgd_released", graphs=1),
    "medium_al_dsgd": _trial(AL_DSGD, "69.2", "dpsgd_released", graphs=2),
    "sparse_baseline": _trial(BASELINE, "53.8", "dpsgd_released", graphs=1),
    "sparse_al_dsgd": _trial(AL_DSGD, "53.8", "dpsgd_released", graphs=3),
    "sparse_matcha": _trial(MATCHA, "53.8", "matcha", graphs=1),
    "sparse_on_matcha": _trial(ON_MATCHA, "53.8", "matcha", graphs=3),
    "sparsest_matcha": _trial(MATCHA, "38.5", "matcha", graphs=1),
    "sparsest_on_matcha": _trial(ON_MATCHA, "38.5", "matcha", graphs=3),
}
#: A run -> the run without leaders or rotation, over which its gain is measured.
BASELINES = {
    "al_dsgd": "baseline",
    "control": "baseline",
    "every_edge": "baseline",
    "medium_al_dsgd": "medium_baseline",
    "sparse_al_dsgd": "sparse_baseline",
    "sparse_on_matcha": "sparse_matcha",
    "sparsest_on_matcha": "sparsest_matcha",
}


@dataclass(frozen=True)
class FullSizeRuns:
    """The recorded runs of ``TRIALS``. Asking for a name that has none raises ``MissingRuns``.

    Attributes:
        runs: Name -> seed -> run, for the seeds that may be averaged together.
        main: The three runs of the main experiment, also with the seeds that must be shown apart.
    """

    runs: Mapping[str, Mapping[int, Run]]
    main: MainSeeds

    @classmethod
    def among(cls, rows: Sequence[Row]) -> "FullSizeRuns":
        """Pick the runs from the rows of a study."""
        main = MainSeeds.among(rows)
        apart = main.keys_apart
        by_key = {row.config.key: {seed: run for seed, run in row.runs.items() if run.key not in apart} for row in rows}
        return cls({name: by_key.get(trial.config.key, {}) for name, trial in TRIALS.items()}, main)

    @classmethod
    def load(cls, *folders: Path) -> "FullSizeRuns":
        """Find the runs in results folders, with the seeds that the scripts' tables have."""
        added_seeds = load_study("main_result").extra_seeds(folders[0], "paper")
        return cls.among(load_rows([(trial, [0, *FURTHER_SEEDS]) for trial in TRIALS.values()], folders, added_seeds))

    def __contains__(self, name: str) -> bool:
        return bool(self.runs[name])

    def only(self, seeds: Collection[int]) -> "FullSizeRuns":
        kept = {name: {seed: own[seed] for seed in own if seed in seeds} for name, own in self.runs.items()}
        return replace(self, runs=kept)

    def paired(self, *names: str) -> "FullSizeRuns":
        """Return the runs of the seeds that all of these names have."""
        return self.only(set.intersection(*(set(self.row(name).runs) for name in names)))

    def row(self, name: str) -> Row:
        """Return the runs of a name as the row of a table or figure."""
        trial = TRIALS[name]
        if name not in self:
            level = wording.level_of(trial.config)
            raise MissingRuns(f'the full-size run of "{trial.label}" at {level} is missing ({trial.config.key})')
        return Row(trial, sorted(self.runs[name]), self.runs[name])

    def mean(self, name: str, measure: Callable[[Run], float]) -> float:
        """Return the mean of a measure over the seeds."""
        return fmean(self.row(name).values(measure).values())

    def accuracy(self, name: str, worker: str) -> float:
        """Return the final test accuracy (%) of the "mean" or the "worst" worker, averaged over the seeds."""
        return self.mean(name, partial(_final_accuracy, worker=worker))

    def difference(self, name: str, other: str, measure: Callable[[Run], float]) -> Interval:
        """Return a measure of one run minus that of another, paired by seed."""
        both = self.paired(name, other)
        ours, theirs = (both.row(each).values(measure) for each in (name, other))
        return mean_interval([ours[seed] - theirs[seed] for seed in sorted(ours)])

    def gain(self, name: str, worker: str = "mean") -> Interval:
        """Return a run's final accuracy minus that of its baseline, in percentage points."""
        return self.difference(name, BASELINES[name], partial(_final_accuracy, worker=worker))


def _final_accuracy(run: Run, worker: str) -> float:
    return 100 * run.final[f"{worker}_accuracy"]


def count_seeds(counts: Collection[int]) -> str:
    """Return a text such as "1 seed" or "1 to 3 seeds"."""
    return f"{span(list(counts))} seed{'s' * (max(counts) > 1)}"


def describe_setting(rows: Sequence[Row]) -> str:
    return f"CIFAR-10, the paper's ResNet-50, 200 epochs, {count_seeds([len(row.runs) for row in rows])}."


def mean_by_group_size(row: Row) -> dict[int, float]:
    """Return ``accuracy_by_group_size`` in percent, averaged over the seeds."""
    by_seed = [accuracy_by_group_size(run) for run in row.runs.values()]
    return {size: 100 * fmean(each[size] for each in by_seed) for size in by_seed[0]}


def fitted_accuracy(group_size: float) -> float:
    """Return the accuracy (%) on the curve from which the pre-registered predictions were made."""
    return 100 - 12.64 * (group_size / 2) ** -0.443


def accuracy_by_group_size(run: Run) -> dict[int, float]:
    """Return size of a connected group -> the mean final accuracy of the workers in groups of that size."""
    accuracies, groups = run.ends("test_accuracy"), islands(run.config)
    return {
        size: fmean(accuracies[worker] for group in groups if len(group) == size for worker in group)
        for size in sorted(set(map(len, groups)))
    }
