"""Find the runs of the code as it was before an edit, be it of this project or of a user's module."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from aldsgd.records.keys import key
from aldsgd.records.store import RunStore
from experiments.running.record import named_code
from experiments.shared.trials import Plan
from experiments.study.stored_trials import RecordedConfig
from experiments.study.sweep import CODE, Point, Sweep

#: The fields of a record that have the hashes of the user's method, model and data function.
_HASHES = ("method_source", "model_source", "data_source")
Version = tuple[str | None, ...]


def _version_of(record: Mapping[str, Any]) -> Version:
    return tuple(record.get(name) for name in _HASHES)


def _setting_of(record: Mapping[str, Any]) -> str:
    return key({name: value for name, value in record.items() if name not in (*_HASHES, "seed")})


def _earlier_record(record: Mapping[str, Any], store: RunStore) -> Mapping[str, Any]:
    """Return the record of the version that was first trained in this setting just before, or else this record."""
    setting = _setting_of(record)
    runs = [run for run in store.runs() if _setting_of(run.config) == setting]
    records: dict[Version, Mapping[str, Any]] = {}
    for run in sorted(runs, key=lambda run: run.file.stat().st_mtime_ns):
        records.setdefault(_version_of(run.config), run.config)
    versions = list(records)
    position = versions.index(_version_of(record)) if _version_of(record) in records else 0
    return records[versions[position - 1]] if position else record


def _describe_versions(record: Mapping[str, Any], earlier: Mapping[str, Any]) -> list[str]:
    return [
        f"The edited {name} is version {now[:6]}, and the unedited one is version {before[:6]}."
        for kind, name in named_code(record).items()
        if (now := record[f"{kind}_source"]) != (before := str(earlier.get(f"{kind}_source")))
    ]


def against_earlier_version(plan: Plan, folder: Path | str) -> Sweep | None:
    """Return the rows beside those of their unedited code, or None if there is no edit.

    An edit of custom code is known by the runs that the folder has of its earlier version.
    """
    store, unedited, notes = RunStore(folder), [], []
    for trial, seeds in plan:
        record = trial.config.record()
        earlier = _earlier_record(record, store) if named_code(record) else record
        notes += (described := _describe_versions(record, earlier))
        unedited.append(
            (replace(trial, config=RecordedConfig(earlier).but(seed=seeds[0])) if described else trial, seeds)
        )
    if not notes:
        if not any(trial.config.edited_files for trial, _ in plan):
            return None
        unedited = [
            (replace(trial, config=replace(trial.config, edits=(), stored_edits=())), seeds) for trial, seeds in plan
        ]
    default, points = Point({CODE: "unedited"}, unedited), [Point({CODE: "edited"}, plan)]
    return Sweep(default, points, note=" ".join(dict.fromkeys(notes)))
