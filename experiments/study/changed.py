"""The experiments with changed settings, sweeps and edited code that a results folder remembers, for its page.

A file in ``changed_settings/`` holds the recorded configuration of each row. Reading it therefore plans nothing, and
imports no module that a configuration names.
"""

import json
import shlex
import warnings
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

from aldsgd.records.keys import file_name_only
from aldsgd.records.labels import edit_hash
from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, checked_format, one_line
from experiments.shared.trials import Trial
from experiments.study.catalogue import default_folder
from experiments.study.lookup import load_rows
from experiments.study.migrations import migrate_changed_settings
from experiments.study.results import Results
from experiments.study.stored_trials import StoredTrial, read_trial, store_trials
from experiments.study.sweep import Point, Sweep, store_sweep

_FOLDER = "changed_settings"
_FORMAT = 2


class Comparison(NamedTuple):
    """What the points of an experiment are compared with. The fields are those of a ``Sweep``."""

    default: Sequence[Trial]
    default_values: Mapping[str, Any]
    values: Sequence[Mapping[str, Any]]
    reference: str


@dataclass(frozen=True, kw_only=True)
class ChangedExperiment:
    """The commands of a script that differ only in their seeds.

    Attributes:
        name: The stem of its output files.
        script: The name of the script.
        changes: The command-line arguments that change its settings.
        points: The rows at each value of a sweep. Any other change has one point.
        uses_recorded_runs: Whether runs that the folder lacks are taken from the project's results.
    """

    name: str
    script: str
    preset: str
    changes: Sequence[str]
    change_note: str
    seeds: Sequence[int]
    points: Sequence[Sequence[Trial]]
    comparisons: Sequence[Comparison]
    uses_recorded_runs: bool

    @property
    def title(self) -> str:
        edits = [edit for trial in self.points[0] for edit in trial.config.edits]
        changes = [shlex.join(self.changes), f"edited code ({edit_hash(edits)})" if edits else ""]
        return f"{self.script} with {' and '.join(filter(None, changes))}"

    def arguments(self) -> list[str]:
        """Return the command-line arguments that select its runs."""
        preset = ["--preset", self.preset] if self.preset else []
        return [*preset, *self.changes, "--seeds", *map(str, self.seeds)]

    def _results(self, folder: Path, trials: Sequence[Trial]) -> Results:
        also = [default_folder()] if self.uses_recorded_runs else []
        rows = load_rows([(trial, self.seeds) for trial in trials], [folder, *also])
        return Results(self.preset, rows, " ".join(self.changes), self.change_note, folder=folder, name=self.name)

    def load(self, folder: Path) -> list[Results]:
        """Return the results at each point."""
        return [self._results(folder, trials) for trials in self.points]

    def sweeps(self, folder: Path) -> list[Sweep]:
        """Return those of its comparisons that have runs on both sides."""
        changed = self.load(folder)
        sweeps = [
            Sweep(
                Point(each.default_values, self._results(folder, each.default)),
                [*map(Point, each.values, changed)],
                each.reference,
            )
            for each in self.comparisons
        ]
        return [sweep for sweep in sweeps if sweep.series]


def remember(
    folder: Path | str,
    name: str,
    *,
    script: str,
    changes: Sequence[str],
    points: Sequence[Results],
    sweeps: Sequence[Sweep],
) -> None:
    """Write the file of one command. The runs are complete without it, so a failure is only a warning."""
    rows = [row for results in (*points, *(sweep.default.results for sweep in sweeps)) for row in results.rows]
    fields = {
        "format": _FORMAT,
        "script": script,
        "preset": points[0].preset,
        "changes": list(changes),
        "change_note": points[0].change_note,
        "seeds": sorted({seed for row in rows for seed in row.seeds}),
        "uses_recorded_runs": any(row.borrowed for row in rows),
        "points": [*map(store_trials, points)],
        "comparisons": [*map(store_sweep, sweeps)],
    }
    try:
        write({Path(folder, _FOLDER, f"{name}.json"): json.dumps(fields) + "\n"})
    except (ConfigError, TypeError) as error:  # TypeError: an option of a user's method that JSON cannot hold
        warnings.warn(f"the folder's page will lack this experiment: {one_line(error)}", stacklevel=2)


def _read(path: Path) -> ChangedExperiment:
    fields = json.loads(path.read_bytes())
    if "overrides" in fields:
        fields = migrate_changed_settings(fields, path.parents[1])
    else:
        checked_format(path, fields["format"], _FORMAT)

    def trials(stored: Sequence[StoredTrial]) -> list[Trial]:
        return [*map(read_trial, stored)]

    # The page is sent to others, so it names the user's files without their folders.
    changes, change_note = [*map(str, fields["changes"])], str(fields["change_note"])
    for change in changes:
        change_note = change_note.replace(change, file_name_only(change))
    return ChangedExperiment(
        name=path.stem,
        script=str(fields["script"]),
        preset=str(fields["preset"]),
        changes=[*map(file_name_only, changes)],
        change_note=change_note,
        seeds=[*map(int, fields["seeds"])],
        points=[*map(trials, fields["points"])],
        comparisons=[Comparison(**each | {"default": trials(each["default"])}) for each in fields["comparisons"]],
        uses_recorded_runs=bool(fields["uses_recorded_runs"]),
    )


def _joined(one: ChangedExperiment, other: ChangedExperiment) -> ChangedExperiment:
    return replace(
        one,
        seeds=sorted({*one.seeds, *other.seeds}),
        comparisons=max(one.comparisons, other.comparisons, key=len),
        uses_recorded_runs=one.uses_recorded_runs or other.uses_recorded_runs,
    )


def changed_experiments(folder: Path) -> list[ChangedExperiment]:
    """Return what a results folder remembers. A file that cannot be read is left out with a warning."""
    by_runs: dict[tuple[str, ...], ChangedExperiment] = {}
    for path in sorted((folder / _FOLDER).glob("[!.]*.json")):
        try:
            experiment = _read(path)
            keys = [trial.config.key for trials in experiment.points for trial in trials]
        except (ConfigError, OSError, ValueError, TypeError, LookupError, AttributeError, RecursionError) as error:
            warnings.warn(f"{path} is left out, because it cannot be read ({one_line(error)})", stacklevel=2)
            continue
        runs = experiment.script, experiment.preset, *keys
        by_runs[runs] = _joined(by_runs[runs], experiment) if runs in by_runs else experiment
    return list(by_runs.values())
