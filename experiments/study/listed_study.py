"""The kind of study that our own scripts declare with ``configurations``. The paper's six experiments do not use it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from inspect import signature
from pathlib import Path
from typing import Any

from aldsgd.records.listings import lists, shown
from aldsgd.support.paths import user_path
from experiments.shared.scales import Entry, resized
from experiments.shared.trials import Trial
from experiments.study.definition import Study
from experiments.study.listed import listed_results
from experiments.study.lookup import remembered
from experiments.study.results import Results

#: Returns the labelled runs for a preset and a seed.
Configurations = Callable[[str, int], list[Entry]]


@dataclass(frozen=True, kw_only=True)
class ListedStudy(Study):
    """A study whose table selects runs by their labels and settings, instead of following the trials.

    Its rows come from the list of runs that its script has stored. They therefore lie in one folder, and the command
    line cannot change their settings.
    """

    is_listed = True

    @classmethod
    def from_configurations(
        cls,
        configurations: Configurations,
        *,
        table: Callable[..., Any],
        figures: Sequence[str] = (),
        **fields: Any,
    ) -> "ListedStudy":
        """Return the study of a script that declares (label, configuration) pairs.

        ``table`` takes either the results, or their folder and the name of their list of runs.
        """
        takes_results = len(signature(table).parameters) == 1
        return cls(
            trials=partial(_as_trials, configurations),
            table=table if takes_results else lambda results: table(results.folder, results.name),
            figures=figures,
            **fields,
        )

    def with_workers(self, workers: int) -> "ListedStudy":
        """Return the same study with another number of workers."""

        def configurations(preset: str, seed: int) -> list[Entry]:
            return [(trial.label, trial.config, trial.comparison) for trial in self.trials_of_seed(preset, seed)]

        return replace(self, trials=partial(_as_trials, resized(configurations, workers)))

    def load(self, folder: Path | str, preset: str | None = None, **selection: Any) -> Results:
        """Return the runs of the stored list, by default of the largest preset. ``selection`` has no effect."""
        name = f"{self.output}.{preset}" if preset else self.output
        return remembered((name, str(folder)), lambda: self._load_list(folder, preset, name))

    def _load_list(self, folder: Path | str, preset: str | None, name: str) -> Results:
        # Studies share runs, so a lookup by key would find parts of studies that nobody has trained.
        stored = lists(folder, self.output)
        if preset in stored or (stored and not preset):
            return listed_results(folder, name)
        return Results(preset or "cpu", [], folder=user_path(folder), name=name)

    def load_stored_as(self, name: str, folder: Path | str, preset: str) -> Results:
        """Return the runs of the list with this name, which differs from ``output`` for edited code."""
        return replace(replace(self, output=name).load(folder, preset), name=shown(folder, name, preset))

    def declares(self, results: Results, **selection: Any) -> bool:
        """Return whether the script is still the one that stored these results, judging by their first seed."""
        first_seed = min(seed for row in results.rows for seed in row.runs)
        stored = {run.key for row in results.rows for run in row.runs.values()}
        planned = self.planned_runs(results.preset, seeds=[first_seed], **selection)
        return all(run.config.key in stored for run in planned)

    def output_names(self, folder: Path | str) -> list[str]:
        return [self.output]

    def recorded_presets(self, folder: Path | str) -> list[str]:
        return list(lists(folder, self.output))


def _as_trials(configurations: Configurations, preset: str, seed: int) -> list[Trial]:
    return [
        Trial(label, config, condition[0] if condition else "")
        for label, config, *condition in configurations(preset, seed)
    ]
