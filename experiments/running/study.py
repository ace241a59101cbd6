"""The declaration of one of the paper's experiments: its runs, its seeds and its outputs."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from importlib import import_module
from pathlib import Path

from aldsgd.records.listings import lists, read_experiment
from aldsgd.support.commands import registry
from aldsgd.support.errors import ConfigError
from experiments.report.cells import Table
from experiments.report.columns import Maker
from experiments.report.paper.results import Results, load_rows
from experiments.running.configuration import linked
from experiments.running.overrides import Overrides
from experiments.shared.scales import Entry
from experiments.shared.trials import Trial

#: The presets that are shown by default, the one closest to the paper's setting first.
DEFAULT_PRESETS = ("paper", "mid", "cpu", "smoke")
#: A preset is shown by default once this fraction of its rows has a run.
MIN_SHARE = 1 / 3
NO_OVERRIDES = Overrides()


@dataclass(frozen=True, kw_only=True)
class Details:
    """Further runs of a script, with more methods and tuned learning rates. ``--details`` prints their table.

    Attributes:
        name: Name of their list in the results folder, and of their table and figure.
        configurations: Returns their labelled runs for a preset and a seed.
        table: Builds their table from that list.
        last: Labels that are trained after all others.
        presets: The presets that have further runs. None means all of the study's.
    """

    name: str
    configurations: Callable[[str, int], list[Entry]]
    table: Maker
    last: Sequence[str] = ()
    presets: Sequence[str] | None = None


@dataclass(frozen=True, kw_only=True)
class Study:
    """An experiment, as the command line, the tables and the figures see it.

    Attributes:
        name: Name of the script, and of the module in ``figures/paper`` that draws its figure.
        output: Name of its table and its figure.
        trials: Yields the rows of the table for a preset.
        seeds: The seeds of each preset. Its keys are the supported presets.
        table: Builds the table from the recorded runs.
        verdicts: Returns the sentences of a pre-registered rule from the results of preset paper.
        details: Further runs that the script trains after the trials.
    """

    name: str
    output: str
    trials: Callable[[str], Iterable[Trial]]
    seeds: Mapping[str, Sequence[int]]
    table: Callable[[Results], Table]
    verdicts: Callable[[Results], list[str]] | None = None
    details: Details | None = None

    def plan(
        self,
        preset: str,
        *,
        overrides: Overrides = NO_OVERRIDES,
        seeds: Sequence[int] | None = None,
        link: str | None = None,
    ) -> list[tuple[Trial, Sequence[int]]]:
        """Return each trial with the seeds that it is trained for."""
        return [
            (replace(trial, config=linked(trial.config, link)), seeds or self.seeds[preset][: trial.max_seeds])
            for trial in overrides.apply(self.trials(preset))
        ]

    def extra_seeds(self, folder: Path | str, preset: str) -> list[int]:
        """Return the seeds beyond the declared ones for which the script was run in a folder, with ``--seeds``."""
        if self.details is None or preset not in lists(folder, self.details.name):
            return []
        listed = read_experiment(folder, f"{self.details.name}.{preset}")["runs"]
        return sorted({run["seed"] for run in listed} - set(self.seeds[preset]))

    def load(self, folder: Path | str, preset: str | None = None) -> Results:
        """Return what a results folder has of a preset, by default of the largest preset with enough runs."""
        if preset is not None:
            if preset not in self.seeds:
                raise ConfigError(f"{self.name} has no preset {preset!r}; it has: {', '.join(self.seeds)}")
            return Results(preset, load_rows(self.plan(preset), [folder], self.extra_seeds(folder, preset)))
        candidates = []
        for name in DEFAULT_PRESETS:
            if name in self.seeds:
                candidates.append(self.load(folder, name))
                if candidates[-1].recorded_share >= MIN_SHARE:
                    return candidates[-1]
        return max(candidates, key=lambda results: (results.recorded_share, results.preset == "mid"))

    def recorded_table(self, folder: Path, preset: str | None = None) -> Table:
        """Return the table of a results folder, for ``paper_tables.py``."""
        return self.table(self.load(folder, preset))


def load_study(name: str) -> Study:
    """Return the study that the registered script of this name declares."""
    study: Study = import_module(registry()[name].module).STUDY
    return study


def find_study(name: str) -> Study | None:
    """Return the study for a script name ("sparsity") or the name of its main table ("paper_sparsity"), or None."""
    for script_name, script in registry().items():
        # Only scripts with a figure in figures/paper declare a Study. This check avoids importing the others.
        if f"figures.paper.{script_name}" in script.figures and name in (script_name, *script.tables):
            study = load_study(script_name)
            return study if name in (study.name, study.output) else None
    return None
