"""The twelve runs with the paper's network that docs/preregistration.md names, and the curve of group sizes."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import pandas as pd

from aldsgd.logs import last_epoch, over_workers
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import Interval, mean_interval
from aldsgd.tables.setting import level_name, span
from experiments.settings import PAPER, SEEDS
from experiments.shared.comparisons import on_graphs
from experiments.shared.setups.paper import islands
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.catalogue import study_named
from experiments.study.log import keys_apart, planned_log
from experiments.study.lookup import keys_of, remembered

BASELINE, AL_DSGD, CONTROL, EVERY_EDGE = "D-PSGD (baseline)", "AL-DSGD", "D-PSGD (control)", "D-PSGD, every edge"
MATCHA, ON_MATCHA = "MATCHA", "AL-DSGD on MATCHA"
#: The gains that the first author's CV gives, in percentage points.
ANNOUNCED = {"mean": 2.1, "worst": 5.8}
FURTHER_SEEDS = (1, 2, 3, 4)


def _trial(label: str, level: str, base: str, graphs: int) -> Trial:
    method = {"method": "aldsgd", "core": base} if label in (AL_DSGD, ON_MATCHA) else {"method": base}
    return Trial(label, on_graphs(PAPER.but(graph=f"paper:{level}", **method), graphs), AUTHORS)


TRIALS = {
    "baseline": _trial(BASELINE, "100", "dpsgd_released", graphs=1),
    "al_dsgd": _trial(AL_DSGD, "100", "dpsgd_released", graphs=2),
    "control": _trial(CONTROL, "100", "dpsgd_released", graphs=2),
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
#: The three runs of the main experiment.
MAIN = ("baseline", "al_dsgd", "control")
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


class DivergedRun(MissingRuns):
    """A run that a rule needs has diverged, so it has no result."""


@dataclass(frozen=True)
class FullSizeRuns:
    """The recorded runs of ``TRIALS``. Asking for a name that has none, or a diverged one, raises ``MissingRuns``.

    Attributes:
        log: All of these runs, including those that may not be pooled with seed 0.
        recorded: (name in ``TRIALS``, seed) -> the evaluations of that run in ``log``.
        used: Those of ``recorded`` from which numbers are computed.
    """

    log: pd.DataFrame
    recorded: Mapping[tuple[str, int], pd.DataFrame]
    used: Collection[tuple[str, int]]

    @classmethod
    def among(cls, log: pd.DataFrame) -> "FullSizeRuns":
        """Pick the runs from any log by their keys, so that no run of other settings or edited code is judged."""
        seeds = log["seed"].unique().tolist()
        names = {key: name for name in TRIALS for seed in seeds for key in keys_of(TRIALS[name].config.but(seed=seed))}
        log = log[log["key"].isin(names)].drop_duplicates(["key", "epoch", "worker"])
        points = over_workers(log).assign(name=lambda points: points["key"].map(names))
        recorded = dict(iter(points.groupby(["name", "seed"], sort=False)))
        return cls(log, recorded, [run for run in recorded if not recorded[run]["apart"].any()])

    @classmethod
    def load(cls, *folders: Path) -> "FullSizeRuns":
        """Find the runs in results folders, with the seeds that the scripts' tables have."""

        def find() -> FullSizeRuns:
            plan = [(trial, SEEDS["paper"]) for trial in TRIALS.values()]
            added_seeds = study_named("main_result").extra_seeds(folders[0], "paper")
            return cls.among(planned_log(plan, folders, added_seeds, apart=keys_apart(folders), preset="paper"))

        return remembered(("full-size runs", *folders), find)

    @property
    def has_further_seeds(self) -> bool:
        return any(self.only(FURTHER_SEEDS).seeds(name) for name in MAIN)

    @property
    def devices_disagree(self) -> bool:
        return bool(self.log["apart"].any())

    def only(self, seeds: Collection[int]) -> "FullSizeRuns":
        """Return the runs of these seeds, whether or not they may be pooled with others."""
        return replace(self, used=[(name, seed) for name, seed in self.recorded if seed in seeds])

    def seeds(self, *names: str) -> list[int]:
        """Return the seeds that all of these names have."""
        return sorted(set.intersection(*({seed for own, seed in self.used if own == name} for name in names)))

    def paired(self, *names: str) -> "FullSizeRuns":
        for name in names:
            self._runs(name)  # so that the error names the run that is missing
        return self.only(self.seeds(*names))

    def _runs(self, name: str) -> dict[int, pd.DataFrame]:
        runs, trial = {seed: self.recorded[name, seed] for seed in self.seeds(name)}, TRIALS[name]
        run = f'the full-size run of "{trial.label}" at {level_name(trial.config.graph)}'
        if not runs:
            raise MissingRuns(f"{run} is missing ({trial.config.key})")
        if diverged := [seed for seed in runs if runs[seed]["diverged"].iloc[-1]]:
            raise DivergedRun(f"{run} diverged with seed {diverged[0]}")
        return runs

    def curves(self, name: str) -> pd.DataFrame:
        return pd.concat(self._runs(name).values())

    def accuracy(self, name: str, worker: str = "mean", epochs: tuple[int, int] = (200, 200)) -> pd.Series:
        """Return each seed's test accuracy (%), averaged over the evaluations from one epoch to another."""
        first, last = epochs
        curves = {seed: (run["epoch"].to_numpy(), run[worker].to_numpy()) for seed, run in self._runs(name).items()}
        return pd.Series({seed: 100 * y[(first <= x) & (x <= last)].mean() for seed, (x, y) in curves.items()})

    def gains(self, name: str, worker: str = "mean", over: str = "", epochs: tuple[int, int] = (200, 200)) -> pd.Series:
        """Return each seed's ``accuracy`` minus that of another run, by default its baseline, in percentage points."""
        over = over or BASELINES[name]
        both = self.paired(name, over)
        return both.accuracy(name, worker, epochs) - both.accuracy(over, worker, epochs)

    def gain(self, name: str, worker: str = "mean", over: str = "", epochs: tuple[int, int] = (200, 200)) -> Interval:
        return mean_interval(self.gains(name, worker, over, epochs).to_numpy())

    def bytes_sent(self, name: str) -> float:
        return float(np.mean([run["logical_bytes"].max() for run in self._runs(name).values()]))

    def by_group_size(self, name: str) -> pd.Series:
        """Return size of a connected group -> the mean final accuracy (%) of the workers in groups of that size."""
        ends = last_epoch(self.log[self.log["key"].isin(self.curves(name)["key"])])
        sizes = {worker: len(group) for group in islands(TRIALS[name].config.record()) for worker in group}
        return 100 * ends.groupby(ends["worker"].map(sizes))["test_accuracy"].mean()


def describe_runs(points: pd.DataFrame) -> str:
    seeds = points.groupby("name")["seed"].nunique()
    return f"CIFAR-10, the paper's ResNet-50, 200 epochs, {span(seeds, 'seed')}."


def fitted_accuracy[Size: (float, np.ndarray)](group_size: Size) -> Size:
    """Return the accuracy (%) on the curve from which the pre-registered predictions were made."""
    return 100 - 12.64 * (group_size / 2) ** -0.443
