"""Give several methods the same search over learning rates on validation samples, and plan their final runs."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from experiments.running.configuration import Planned, RunConfig
from experiments.shared.trials import Trial
from experiments.study.results import Results, Row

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

    def search_runs(self) -> list[Planned]:
        return [
            (f"{label}, lr {rate!r}", seed, config.but(seed=seed, lr=rate, validation=self.validation))
            for seed in self.tuning_seeds
            for label, config in self.methods.items()
            for rate in self.rates
        ]

    def search_results(self, planned: Sequence[Planned], folder: Path | str) -> Results:
        """Return a row for each method and learning rate. Its ``comparison`` is the label of the method."""
        return _load(planned, folder, lambda label, config: Trial(label, config, label.rpartition(", lr ")[0]))

    def choose(self, search: Results) -> dict[str, float]:
        """Return the learning rate at which each method's mean worker ends best on the validation samples."""
        return {label: search.under(label).best("mean").row.record["lr"] for label in self.methods}

    def at_edge(self, chosen: Mapping[str, float]) -> list[str]:
        """Return the methods that might do better outside the grid."""
        return [label for label, rate in chosen.items() if rate in (self.rates[0], self.rates[-1])]

    def final_runs(self, chosen: Mapping[str, float]) -> list[Planned]:
        return [
            (label, seed, config.but(seed=seed, lr=chosen[label]))
            for seed in self.seeds
            for label, config in self.methods.items()
        ]

    def final_results(self, planned: Sequence[Planned], folder: Path | str) -> Results:
        """Return a row for each method. The first is the baseline of the others."""
        first = next(iter(self.methods))
        # Rows are paired only on one graph, so a method that uses none gets the name of the others' graph.
        graph = next((config.graph for config in self.methods.values() if config.uses_graph), RunConfig.graph)

        def trial_of(label: str, config: RunConfig) -> Trial:
            return Trial(label, config.but(graph=graph), "", baseline=None if label == first else first)

        return _load(planned, folder, trial_of)


def _load(planned: Sequence[Planned], folder: Path | str, trial_of: Callable[[str, RunConfig], Trial]) -> Results:
    """Return a row for each label of these complete runs."""
    stored = RunStore(folder).found({config.key for *_, config in planned})
    check_same_data(stored.values(), "remove those of one copy, and train them again")
    rows = []
    for label in dict.fromkeys(label for label, *_ in planned):
        configs = {seed: config for other, seed, config in planned if other == label}
        runs = {seed: stored[config.key] for seed, config in configs.items()}
        rows.append(Row(trial_of(label, next(iter(configs.values()))), list(runs), runs))
    return Results("", rows)
