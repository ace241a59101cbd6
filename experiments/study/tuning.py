"""Give several methods the same search over learning rates on validation samples, and plan their final runs."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from experiments.running.configuration import Planned, RunConfig
from experiments.shared.trials import Trial
from experiments.study.lookup import load_rows
from experiments.study.results import Results

#: The default grid has the default learning rate times these factors.
GRID_FACTORS = (1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2)
TUNING_SEEDS = (100, 101, 102)
FINAL_SEEDS = (0, 1, 2, 3, 4)
#: The share of the training samples that is held out by default.
VALIDATION_SHARE = 0.1


@dataclass(frozen=True, kw_only=True)
class Tuning:
    """A comparison in which every method gets its own learning rate from the same search.

    Attributes:
        methods: The label of each method -> its run, at any learning rate. The first is the baseline.
        rates: The learning rates that are tried, in ascending order.
        validation: The number of training samples on which the search is evaluated, in place of the test set.
        tuning_seeds: The seeds of the search.
        seeds: The seeds of the final runs, which train on all samples and are evaluated on the test set.
    """

    methods: Mapping[str, RunConfig]
    rates: Sequence[float]
    validation: int
    tuning_seeds: Sequence[int]
    seeds: Sequence[int]

    def _candidates(self, label: str) -> list[Trial]:
        config = self.methods[label].but(validation=self.validation)
        return [Trial(f"{label}, lr {rate:g}", config.but(lr=rate), label) for rate in self.rates]

    def search_runs(self) -> list[Planned]:
        trials = [trial for label in self.methods for trial in self._candidates(label)]
        return [(trial.label, seed, trial.config.but(seed=seed)) for seed in self.tuning_seeds for trial in trials]

    def search_results(self, folder: Path | str) -> Results:
        """Return a row for each method and learning rate. Its ``comparison`` is the label of the method."""
        planned = [(trial, self.tuning_seeds) for label in self.methods for trial in self._candidates(label)]
        return Results("", load_rows(planned, [folder]))

    def choose(self, search: Results) -> dict[str, float]:
        """Return the learning rate at which each method's mean worker ends best on the validation samples."""
        return {label: search.under(label).best("mean").row.record["lr"] for label in self.methods}

    def at_edge(self, chosen: Mapping[str, float]) -> list[str]:
        """Return the methods that might do better outside the grid."""
        return [label for label, rate in chosen.items() if rate in (self.rates[0], self.rates[-1])]

    def _finalists(self, chosen: Mapping[str, float]) -> list[Trial]:
        baseline = next(iter(self.methods))
        return [
            Trial(label, config.but(lr=chosen[label]), "", baseline=None if label == baseline else baseline)
            for label, config in self.methods.items()
        ]

    def final_runs(self, chosen: Mapping[str, float]) -> list[Planned]:
        trials = self._finalists(chosen)
        return [(trial.label, seed, trial.config.but(seed=seed)) for seed in self.seeds for trial in trials]

    def final_results(self, chosen: Mapping[str, float], folder: Path | str) -> Results:
        return Results("", load_rows([(trial, self.seeds) for trial in self._finalists(chosen)], [folder]))
