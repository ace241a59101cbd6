"""The three runs of the main experiment, with seed 0 and the further seeds that docs/preregistration.md names."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean

from aldsgd.records.runs import Run
from aldsgd.support.statistics import Interval, paired_by_seed
from experiments.shared.scales import CIFAR10
from experiments.shared.trials import AUTHORS, Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Results, Row

FURTHER_SEEDS = (1, 2, 3, 4)
#: By so many points may a method's mean worker differ between the GPU and the CPU.
DEVICE_TOLERANCE = 0.6
_BASELINE = CIFAR10["paper"].but(graph="paper:100", method="dpsgd_released", graphs=1)
CONFIGS = {
    "baseline": _BASELINE,
    "al_dsgd": _BASELINE.but(method="aldsgd", core="dpsgd_released", graphs=2),
    "control": _BASELINE.but(graphs=2),
}


def exceeds(value: float, threshold: float) -> bool:
    """Return whether ``value > threshold``, without letting rounding error decide a tie."""
    return value > threshold + 1e-6


def _used_gpu(run: Run) -> bool:
    return bool(run.meta.get("environment", {}).get("hardware", {}).get("device"))


@dataclass(frozen=True)
class MainSeeds:
    """The finished runs, by their name in ``CONFIGS`` and then by seed. A seed may lack some of the three."""

    runs: Mapping[str, Mapping[int, Run]]

    @classmethod
    def among(cls, rows: Iterable[Row]) -> "MainSeeds":
        """Pick the runs from the rows of a study."""
        by_key = {row.config.key: row.runs for row in rows}
        return cls({name: by_key.get(config.key, {}) for name, config in CONFIGS.items()}).only([0, *FURTHER_SEEDS])

    @classmethod
    def load(cls, root: Path) -> "MainSeeds":
        """Find the runs in a results folder."""
        trials = [Trial(name, config, AUTHORS) for name, config in CONFIGS.items()]
        return cls.among(load_rows([(trial, [0, *FURTHER_SEEDS]) for trial in trials], [root]))

    def only(self, seeds: Collection[int]) -> "MainSeeds":
        return MainSeeds({name: {seed: own[seed] for seed in own if seed in seeds} for name, own in self.runs.items()})

    @property
    def further(self) -> "MainSeeds":
        return self.only(FURTHER_SEEDS)

    @property
    def has_runs(self) -> bool:
        return any(self.runs.values())

    @property
    def complete_seeds(self) -> list[int]:
        """The seeds of which all three runs are finished."""
        return sorted(set.intersection(*map(set, self.runs.values())))

    def accuracies(self, name: str, worker: str) -> dict[int, float]:
        """Return seed -> the final test accuracy (%) of the "mean" or the "worst" worker."""
        return {seed: 100 * run.final[f"{worker}_accuracy"] for seed, run in self.runs[name].items()}

    def gain(self, name: str, worker: str, over: str = "baseline") -> Interval | None:
        """Return one run minus another in percentage points, paired by seed, or None if they share no seed."""
        return paired_by_seed(self.accuracies(name, worker), self.accuracies(over, worker))

    def gpu_minus_cpu(self) -> dict[str, float]:
        """Return the mean worker of the further seeds on a GPU minus that of seed 0 on a CPU, where both exist."""
        differences = {}
        for name, runs in self.runs.items():
            accuracies = self.accuracies(name, "mean")
            on_gpu = [accuracies[seed] for seed, run in runs.items() if seed != 0 and _used_gpu(run)]
            if on_gpu and 0 in runs and not _used_gpu(runs[0]):
                differences[name] = fmean(on_gpu) - accuracies[0]
        return differences

    @property
    def devices_disagree(self) -> bool:
        return any(exceeds(abs(difference), DEVICE_TOLERANCE) for difference in self.gpu_minus_cpu().values())

    @property
    def keys_apart(self) -> set[str]:
        """The keys of the further seeds' runs if the pre-registered rule forbids pooling them with seed 0."""
        return {run.key for runs in self.further.runs.values() for run in runs.values() if self.devices_disagree}


def split_by_device(results: Results) -> tuple[Results, Results]:
    """Return the results without the runs that must be shown apart, and those runs. Usually there are none."""
    has_further_seeds = results.preset == "paper" and any(seed != 0 for _, seed, _ in results)
    apart: set[str] = set()
    if has_further_seeds and not results.chosen_seeds:  # the rows may lack some of the three runs, or span two folders
        apart = MainSeeds.load(results.folder).keys_apart | MainSeeds.among(results.rows).keys_apart

    def part(*, is_apart: bool) -> Results:
        runs = [{seed: run for seed, run in row.runs.items() if (run.key in apart) == is_apart} for row in results.rows]
        return replace(results, rows=[replace(row, runs=own) for row, own in zip(results.rows, runs, strict=True)])

    return part(is_apart=False), part(is_apart=True)


def pooled(results: Results) -> Results:
    """Return the results with the seeds that may be averaged together."""
    return split_by_device(results)[0]
