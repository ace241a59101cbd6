"""The twelve runs with the paper's network that docs/preregistration.md names, and the curve of group sizes."""

from collections.abc import Sequence
from pathlib import Path
from statistics import fmean

from aldsgd.records.listings import MissingRuns
from aldsgd.records.runs import Run
from experiments.report.paper import wording
from experiments.report.paper.main_result import AL_DSGD, BASELINE, CONTROL, EVERY_EDGE
from experiments.report.paper.main_seeds import CONFIGS, FURTHER_SEEDS, MainSeeds
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import CIFAR10
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Row

MATCHA, ON_MATCHA = "MATCHA", "AL-DSGD on MATCHA"
SETTING = "CIFAR-10, the paper's ResNet-50, 200 epochs, one seed."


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


class FullSizeRuns(dict[str, Run]):
    """Seed 0 of each recorded run of ``TRIALS``, by its name. Asking for any other run raises ``MissingRuns``.

    Attributes:
        main: The three runs of the main experiment, with their further seeds too.
    """

    main: MainSeeds

    @classmethod
    def among(cls, rows: Sequence[Row]) -> "FullSizeRuns":
        """Pick the runs from the rows of a study."""
        by_key = {row.config.key: row.runs[0] for row in rows if 0 in row.runs}
        runs = cls({name: by_key[key] for name, trial in TRIALS.items() if (key := trial.config.key) in by_key})
        runs.main = MainSeeds.among(rows)
        return runs

    @classmethod
    def load(cls, root: Path) -> "FullSizeRuns":
        """Find the runs in a results folder."""
        planned = [(trial, [0, *FURTHER_SEEDS] if name in CONFIGS else [0]) for name, trial in TRIALS.items()]
        return cls.among(load_rows(planned, [root]))

    def __missing__(self, name: str) -> Run:
        label, config = TRIALS[name].label, TRIALS[name].config
        raise MissingRuns(f'the full-size run of "{label}" at {wording.level_of(config)} is missing ({config.key})')

    def row(self, name: str) -> Row:
        """Return a run as the row of a table or figure."""
        return Row(TRIALS[name], [0], {0: self[name]})

    def accuracy(self, name: str, worker: str) -> float:
        """Return the final test accuracy (%) of the "mean" or the "worst" worker."""
        return 100 * self[name].final[f"{worker}_accuracy"]

    def gain(self, name: str, worker: str = "mean") -> float:
        """Return a run's final accuracy minus that of its baseline, in percentage points."""
        return self.accuracy(name, worker) - self.accuracy(BASELINES[name], worker)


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
