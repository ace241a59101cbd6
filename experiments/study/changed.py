"""The experiments with changed settings, sweeps and edited code that a results folder remembers, for its page.

A file in ``changed_settings/`` holds the recorded configuration of each row. Reading it therefore plans nothing, and
imports no module that a configuration names.
"""

import json
import shlex
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aldsgd.records.labels import edit_hash
from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, checked_format, one_line
from aldsgd.tables.words import without_folder
from experiments.shared.trials import Plan
from experiments.study.catalogue import default_folder
from experiments.study.lookup import find_runs
from experiments.study.migrations import migrate_changed_settings
from experiments.study.stored_trials import read_plan, store_plan, store_sweep
from experiments.study.sweep import Point, Sweep, planned_runs, values_text

if TYPE_CHECKING:
    import pandas as pd

_FOLDER = "changed_settings"
_FORMAT = 2


@dataclass(frozen=True, kw_only=True)
class ChangedExperiment:
    """The commands of a script that differ only in their seeds.

    Attributes:
        name: The stem of its output files.
        script: The name of the script.
        changes: The command-line arguments that change its settings. Files are named without their folders.
        points: The rows at each value of a sweep. Any other change has one point.
        comparisons: What the points are compared with.
        uses_recorded_runs: Whether runs that the folder lacks are taken from the project's results.
    """

    name: str
    script: str
    preset: str
    changes: Sequence[str]
    change_note: str
    seeds: Sequence[int]
    points: Sequence[Plan]
    comparisons: Sequence[Sweep]
    uses_recorded_runs: bool

    @property
    def title(self) -> str:
        edits = [edit for trial, _ in self.points[0] for edit in trial.config.edits]
        changes = [shlex.join(self.changes), f"edited code ({edit_hash(edits)})" if edits else ""]
        return f"{self.script} with {' and '.join(filter(None, changes))}"

    def arguments(self) -> list[str]:
        """Return the command-line arguments that select its runs."""
        preset = ["--preset", self.preset] if self.preset else []
        return [*preset, *self.changes, "--seeds", *map(str, self.seeds)]

    def _sources(self, folder: Path) -> dict[str, Any]:
        names = {"study": self.script, "preset": self.preset, "changes": shlex.join(self.changes)}
        folders = [folder, *([default_folder()] if self.uses_recorded_runs else [])]
        return {"folders": folders, "further_seeds": self.seeds, "change_note": self.change_note, **names}

    def load(self, folder: Path) -> list["pd.DataFrame"]:
        """Return the full log at each point."""
        from experiments.study.log import planned_log  # training needs no pandas

        logs = [planned_log(plan, full=True, **self._sources(folder)) for plan in self.points]
        swept = self.comparisons[0].points if self.comparisons and len(logs) > 1 else ()
        for log, point in zip(logs, swept, strict=False):
            log["change_note"] = f"{self.change_note} These rows have {values_text(point.values)}.".strip()
        return logs

    def sweeps(self, folder: Path) -> list["pd.DataFrame"]:
        """Return the logs of those of its comparisons that have runs on both sides."""
        return [log for sweep in self.comparisons if len(log := sweep.log(**self._sources(folder)))]


def remember(
    folders: Sequence[Path | str], name: str, points: Sequence[Plan], sweeps: Sequence[Sweep], **fields: Any
) -> None:
    """Write the file of one command into the first folder. Its runs do not need it, so a failure is only a warning.

    ``fields`` are the script, preset, changes and change_note of a ``ChangedExperiment``.
    """
    configs = [config for plan in (*points, *(sweep.default.plan for sweep in sweeps)) for config in planned_runs(plan)]
    lacking = [config for config, run in zip(configs, find_runs(configs, folders[:1]), strict=True) if run is None]
    fields |= {
        "seeds": sorted({config.seed for config in configs}),
        "uses_recorded_runs": any(find_runs(lacking, folders[1:])),
        "points": [*map(store_plan, points)],
        "comparisons": [*map(store_sweep, sweeps)],
    }
    try:
        write({Path(folders[0], _FOLDER, f"{name}.json"): json.dumps({"format": _FORMAT} | fields) + "\n"})
    except (ConfigError, TypeError) as error:  # TypeError: an option of a user's method that JSON cannot hold
        warnings.warn(f"the folder's page will lack this experiment: {one_line(error)}", stacklevel=2)


def _read(path: Path) -> ChangedExperiment:
    fields = json.loads(path.read_bytes())
    if "overrides" in fields:
        fields = migrate_changed_settings(fields, path.parents[1])
    else:
        checked_format(path, fields["format"], _FORMAT)
    seeds = [*map(int, fields["seeds"])]
    points = [read_plan(stored, seeds) for stored in fields["points"]]
    # The page is sent to others, so it names the user's files without their folders.
    changes, change_note = [*map(str, fields["changes"])], str(fields["change_note"])
    for change in changes:
        change_note = change_note.replace(change, without_folder(change))
    return ChangedExperiment(
        name=path.stem,
        script=str(fields["script"]),
        preset=str(fields["preset"]),
        changes=[*map(without_folder, changes)],
        change_note=change_note,
        seeds=seeds,
        points=points,
        comparisons=[
            Sweep(
                Point(dict(each["default_values"]), read_plan(each["default"], seeds)),
                [Point(dict(values), plan) for values, plan in zip(each["values"], points, strict=True)],
                str(each["reference"]),
            )
            for each in fields["comparisons"]
        ],
        uses_recorded_runs=bool(fields["uses_recorded_runs"]),
    )


def _joined(one: ChangedExperiment, other: ChangedExperiment) -> ChangedExperiment:
    return replace(
        max(one, other, key=lambda each: len(each.comparisons)),
        seeds=sorted({*one.seeds, *other.seeds}),
        uses_recorded_runs=one.uses_recorded_runs or other.uses_recorded_runs,
    )


def changed_experiments(folder: Path) -> list[ChangedExperiment]:
    """Return what a results folder remembers. A file that cannot be read is left out with a warning."""
    by_runs: dict[tuple[str, ...], ChangedExperiment] = {}
    for path in sorted((folder / _FOLDER).glob("[!.]*.json")):
        try:
            experiment = _read(path)
            keys = [trial.config.key for plan in experiment.points for trial, _ in plan]
        except (ConfigError, OSError, ValueError, TypeError, LookupError, AttributeError, RecursionError) as error:
            warnings.warn(f"{path} is left out, because it cannot be read ({one_line(error)})", stacklevel=2)
            continue
        runs = experiment.script, experiment.preset, *keys
        by_runs[runs] = _joined(by_runs[runs], experiment) if runs in by_runs else experiment
    return list(by_runs.values())
