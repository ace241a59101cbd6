"""An experiment with changed settings, a sweep or edited code, as a command shows it and a results folder remembers it.

A file in ``changed_settings/`` holds the recorded configuration of each row. Reading it therefore plans nothing, and
imports no module that a configuration names.
"""

import json
import shlex
import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.records.labels import edit_hash
from aldsgd.records.runs import write
from aldsgd.support.errors import ConfigError, checked_format, one_line
from aldsgd.tables.words import without_folder
from experiments.shared.trials import Plan
from experiments.study.catalogue import default_folder
from experiments.study.log import planned_log
from experiments.study.lookup import find_runs, missing_configs
from experiments.study.migrations import migrate_changed_settings
from experiments.study.stored_trials import read_plan, store_plan
from experiments.study.sweep import Point, Sweep, values_text

_FOLDER = "changed_settings"
_FORMAT = 2


@dataclass(frozen=True, kw_only=True)
class ChangedExperiment:
    """The commands of a script that differ only in their seeds.

    Attributes:
        name: The stem of its output files.
        script: The name of the script.
        changes: The command-line arguments that change its settings. Files are named without their folders.
        seeds: Their runs count if they exist.
        points: The rows at each value of a sweep. Any other change has one point.
        comparisons: What the points can be compared with: other settings, the closest first, and the unedited code.
        uses_recorded_runs: Whether runs that the folder lacks are taken from the project's results.
    """

    name: str
    script: str
    preset: str = ""
    changes: Sequence[str]
    change_note: str
    seeds: Sequence[int] = ()
    points: Sequence[Plan]
    comparisons: Sequence[Sweep]
    uses_recorded_runs: bool = False

    @property
    def title(self) -> str:
        edits = [edit for trial, _ in self.points[0] for edit in trial.config.edits]
        changes = [shlex.join(self.changes), f"edited code ({edit_hash(edits)})" if edits else ""]
        return f"{self.script} with {' and '.join(filter(None, changes))}"

    def arguments(self) -> list[str]:
        """Return the command-line arguments that select its runs."""
        preset = ["--preset", self.preset] if self.preset else []
        return [*preset, *self.changes, "--seeds", *map(str, self.seeds)]

    def folders(self, folder: Path | str) -> list[Path | str]:
        return [folder, *([default_folder()] if self.uses_recorded_runs else [])]

    def _sources(self, folder: Path | str) -> dict[str, Any]:
        names = {"study": self.script, "preset": self.preset, "changes": shlex.join(self.changes)}
        return {"folders": self.folders(folder), "further_seeds": self.seeds, "change_note": self.change_note, **names}

    def load(self, folder: Path | str) -> list[pd.DataFrame]:
        """Return the full log at each point."""
        logs = [planned_log(plan, full=True, **self._sources(folder)) for plan in self.points]
        swept = self.comparisons[0].points if self.comparisons and len(logs) > 1 else ()
        for log, point in zip(logs, swept, strict=False):
            log["change_note"] = f"{self.change_note} These rows have {values_text(point.values)}.".strip()
        return logs

    def compare(self, folder: Path | str) -> list[tuple[Sweep, pd.DataFrame]]:
        """Return the closest comparison of settings and that of code with their logs, if both sides have runs."""
        found: dict[bool, tuple[Sweep, pd.DataFrame]] = {}
        for sweep in self.comparisons:
            if sweep.is_of_code not in found and len(log := sweep.log(**self._sources(folder))):
                found[sweep.is_of_code] = sweep, log
        return list(found.values())

    def save(self, folder: Path | str) -> None:
        """Let the folder's page show it. Its runs do not need this file, so a failure is only a warning."""
        sweeps = [sweep for sweep in self.comparisons if [point.plan for point in sweep.points] == self.points]
        plans = *self.points, *(sweep.default.plan for sweep in sweeps)
        fields = {name: getattr(self, name) for name in ("script", "preset", "changes", "change_note")} | {
            "format": _FORMAT,
            "seeds": sorted({seed for plan in plans for _, seeds in plan for seed in seeds}),
            "uses_recorded_runs": any(find_runs(missing_configs(plans, [folder]), self.folders(folder)[1:])),
            "points": [*map(store_plan, self.points)],
            "comparisons": [
                {
                    "default": store_plan(sweep.default.plan),
                    "default_values": sweep.default.values,
                    "values": [point.values for point in sweep.points],
                    "reference": sweep.reference,
                }
                for sweep in sweeps
            ],
        }
        try:
            write({Path(folder, _FOLDER, f"{self.name}.json"): json.dumps(fields) + "\n"})
        except (ConfigError, TypeError) as error:  # TypeError: an option of a user's method that JSON cannot hold
            warnings.warn(f"the folder's page will lack this experiment: {one_line(error)}", stacklevel=2)


def _read(path: Path) -> ChangedExperiment:
    fields = json.loads(path.read_bytes())
    if "overrides" in fields:
        fields = migrate_changed_settings(fields, path.parents[1])
    else:
        checked_format(path, fields["format"], _FORMAT)
        fields["points"] = [read_plan(stored, fields["seeds"]) for stored in fields["points"]]
        fields["comparisons"] = [
            Sweep(
                Point(dict(each["default_values"]), read_plan(each["default"], fields["seeds"])),
                [Point(dict(values), plan) for values, plan in zip(each["values"], fields["points"], strict=True)],
                str(each["reference"]),
            )
            for each in fields["comparisons"]
        ]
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
        seeds=[*map(int, fields["seeds"])],
        points=fields["points"],
        comparisons=fields["comparisons"],
        uses_recorded_runs=bool(fields["uses_recorded_runs"]),
    )


def changed_experiments(folder: Path) -> list[ChangedExperiment]:
    """Return what a results folder remembers. A file that cannot be read is left out with a warning."""
    by_runs: dict[tuple[Any, ...], ChangedExperiment] = {}
    for path in sorted((folder / _FOLDER).glob("[!.]*.json")):
        try:
            one = _read(path)
            keys = dict.fromkeys(trial.config.but(seed=0).key for plan in one.points for trial, _ in plan)
        except (ConfigError, OSError, ValueError, TypeError, LookupError, AttributeError, RecursionError) as error:
            warnings.warn(f"{path} is left out, because it cannot be read ({one_line(error)})", stacklevel=2)
            continue
        runs = one.script, one.preset, *keys
        other = by_runs.get(runs, one)
        by_runs[runs] = replace(
            max(other, one, key=lambda each: len(each.comparisons)),
            seeds=sorted({*one.seeds, *other.seeds}),
            uses_recorded_runs=one.uses_recorded_runs or other.uses_recorded_runs,
        )
    return list(by_runs.values())
