"""Find the runs that an argument of ``compare`` selects, as rows with one configuration each and distinct labels."""

import json
import os
import re
import warnings
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from os.path import expanduser
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from aldsgd.records.keys import key
from aldsgd.records.labels import (
    by_configuration,
    describe_field,
    distinct_labels,
    idle_fields,
    numbered,
    varying_fields,
    with_edits,
)
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.cache import cache_dir
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.statistics import by_seed
from aldsgd.tables.headings import shown_label
from aldsgd.tables.run_log import make_log
from baselines.discovery import label_of
from experiments.report.study_table import REFERENCE
from experiments.running.configuration import DEFAULTS
from experiments.running.outdated import lost_its_defaults
from experiments.running.versions.present import is_of_code_on_disk
from experiments.study.fields import Record, agree, own_fields

#: The comma between two fields of a selection. A value may contain other commas.
BETWEEN_FIELDS = r",(?=\s*\w+=)"
#: A key, alone or at the end of the name of a run's file.
KEY = re.compile(r"(?:[^=]*-)?([0-9a-f]{12})(?:\.csv|\.json)?")
#: The defaults as a record holds them, with lists in place of tuples.
STORED_DEFAULTS = json.loads(json.dumps(DEFAULTS))


class Selection(NamedTuple):
    """The runs of one configuration, by seed."""

    label: str
    runs: Mapping[int, Run]

    @property
    def first(self) -> Run:
        return next(iter(self.runs.values()))

    @property
    def record(self) -> Record:
        return self.first.config


def log_of(rows: Iterable[Selection]) -> pd.DataFrame:
    """Return the full log of selections with distinct labels."""
    entries = [({"method": shown_label(row.label)}, run) for row in rows for run in row.runs.values()]
    return make_log(entries, full=True)


@dataclass(frozen=True)
class Query:
    """An argument of ``compare``, split into its parts: NAME@FOLDER:WANTED.

    Attributes:
        name: The label that the user chose, if any.
        folder: The folder that it names, if any.
        wanted: A key, or a method's label and fields. Empty for a whole folder.
        log: The CSV file that it names, if that has no record beside it.
    """

    name: str = ""
    folder: Path | None = None
    wanted: str = ""
    log: Path | None = None

    @classmethod
    def parse(cls, text: str) -> "Query":
        parts = text.split("@")  # a path may contain this sign too
        parts[:2] = map(expanduser, parts[:2])
        splits = [("@".join(parts[:i]), "@".join(parts[i:])) for i in range(len(parts))]
        name, rest = next((split for split in splits if os.path.exists(split[1].partition(":")[0])), splits[-1])
        path, (folder, _, wanted) = Path(rest), rest.partition(":")
        if os.path.isdir(rest):
            return cls(name, path)
        if os.path.isfile(rest):
            if not (KEY.fullmatch(path.name) and path.with_suffix(".json").exists()):
                return cls(name, log=path)
            home = path.resolve().parent.parent
            return cls(name, None if home == cache_dir().resolve() else home, path.name)  # see Run.csv
        return cls(name, Path(folder), wanted) if os.path.isdir(folder) else cls(name, None, rest)

    def runs_in(self, folder: Path) -> list[Run]:
        """Return the complete runs of a folder that fit. A key also selects the other seeds of its run."""
        store = RunStore(folder)
        if match := KEY.fullmatch(self.wanted):
            if (found := store.find(match[1])) is None:
                return []
            return [run for run in store.runs() if run.config | {"seed": 0} == found.config | {"seed": 0}]
        runs, fields = store.runs(), self.wanted
        label, *others = re.split(BETWEEN_FIELDS, fields, maxsplit=1)
        if label and not re.match(r"\s*\w+\s*=", label):
            runs, fields = [run for run in runs if _label(run) == label.strip()], "".join(others)
        # "none" also stands for an empty list, as in edits=none.
        wanted = [
            (name, [] if value is None and STORED_DEFAULTS.get(name) == [] else value)
            for name, value in parse_fields(fields).items()
        ]
        return [
            run
            for run in runs
            if all(run.config.get(name, STORED_DEFAULTS.get(name)) == value for name, value in wanted)
        ]

    def row_in(self, folder: Path) -> Selection:
        """Return the runs that fit. Raises ConfigError unless they have one configuration, apart from its code."""
        rows = rows_of(self.runs_in(folder))
        if not rows:
            advice = "name a key, fields such as method=dpsgd, a method as tables call it, such as D-PSGD, or a folder"
            raise ConfigError(f"no complete run in {folder} fits {self.wanted!r}; {instead(folder, advice)}")
        if len(rows) > 1 and all(map(_is_version, varying_fields(row.record for row in rows))):
            rows = [max(distinct(rows), key=lambda row: (_is_on_disk(row), _recorded_at(row)))]
        if len(rows) > 1:
            names = sorted(varying_fields(row.record for row in rows), key=lambda name: (_is_version(name), name))
            example = ",".join(f"{name}={json.dumps(rows[0].record.get(name))}" for name in names[:3])
            raise ConfigError(
                f"{self.wanted!r} fits runs that differ in {', '.join(names[:6])}; add fields, such as {example}"
            )
        return rows[0]._replace(label=self.name or rows[0].label)


def parse_fields(text: str) -> dict[str, Any]:
    """Convert "method=dpsgd,graphs=3" to {"method": "dpsgd", "graphs": 3}. Raises ConfigError for any other form."""
    fields: dict[str, Any] = {}
    for part in re.split(BETWEEN_FIELDS, text) if text else ():
        name, equals, value = (piece.strip() for piece in part.partition("="))
        if not equals or not name:
            raise ConfigError(f"{part!r} is not of the form field=value; write, for example, method=dpsgd,graphs=3")
        try:
            fields[name] = None if value == "none" else json.loads(value)
        except ValueError:
            fields[name] = value
    return fields


def _label(run: Run) -> str:
    """Return the label of a run's method, which says if the run lacks defaults of the user's class."""
    return f"{label_of(run)} without its defaults" if lost_its_defaults(run) else label_of(run)


def rows_of(runs: Iterable[Run]) -> list[Selection]:
    """Return a row for each configuration, labelled with its method."""
    rows = []
    for group in by_configuration(runs):
        by_seeds = by_seed((run.config.get("seed", 0), run) for run in group)
        rows.append(Selection(with_edits(_label(group[0]), group[0].config), by_seeds))
    return rows


def _is_version(field: str) -> bool:
    return field == "edits" or field.endswith("_source")


def _recorded_at(row: Selection) -> int:
    return max(run.file.stat().st_mtime_ns for run in row.runs.values())


def _is_on_disk(row: Selection) -> bool:
    """Return whether the code that a row was trained with is the code on disk."""
    return is_of_code_on_disk(row.first, RunStore(row.first.file.parent.parent))


def distinct(rows: Sequence[Selection]) -> list[Selection]:
    """Return the rows with labels that all differ. Of several versions, they mark that on disk, or the newest."""
    labels = distinct_labels([row.label for row in rows], [row.record for row in rows])
    versions: dict[str, dict[int, int]] = {}
    for i, row in enumerate(rows):
        if any(_is_version(name) and describe_field(row.record, name) in labels[i] for name in row.record):
            settings = key({name: value for name, value in row.record.items() if not _is_version(name)} | {"seed": 0})
            versions.setdefault(settings, {})[i] = _recorded_at(row)
    for times in versions.values():
        marks, newest = dict[int, str](), max(times.values())
        if on_disk := [i for i in times if len(times) > 1 and _is_on_disk(rows[i])]:
            marks = {i: "on disk" if i in on_disk else "not on disk" for i in times}
        elif min(times.values()) < newest:
            marks = {i: "newest" if time == newest else "older" for i, time in times.items()}
        for i, mark in marks.items():
            labels[i] = re.sub(r", (older|newest|(not )?on disk)$", "", labels[i]) + f", {mark}"
    return [row._replace(label=label) for row, label in zip(rows, numbered(labels), strict=True)]


def baseline_first(rows: Iterable[Selection]) -> list[Selection]:
    """Sort rows: D-PSGD, its variants, and the other methods. Within a method, smaller settings and older code lead.

    The trials of a search, which are evaluated on held-out training samples, come after all other runs.
    """

    def place(row: Selection) -> tuple:
        numbers = [(name, value) for name, value in sorted(row.record.items()) if isinstance(value, int | float)]
        variant, is_trial = label_of(row.first), bool(row.record.get("validation"))
        is_other = variant.partition(",")[0] != REFERENCE
        age = _recorded_at(row) if any(map(_is_version, row.record)) else 0
        return is_trial, is_other, variant != REFERENCE, variant, "edits" in row.record, numbers, age

    return sorted(rows, key=place)


def latest(folder: Path) -> list[Selection]:
    """Return the runs with the newest one's settings, or else its own runs of another length, rate or model code."""
    rows = sorted(rows_of(RunStore(folder).runs()), key=_recorded_at)
    if not rows:
        train = f"train more first, such as {call('run', '--method', 'dpsgd', results=folder)}"
        raise ConfigError(f"{folder} has no complete run: {instead(folder, train)}")
    by_preference = sorted(rows, key=lambda row: "edits" in row.record and _is_on_disk(row))
    newest, edits = rows[-1].record, {row.record.get("method"): row.record.get("edits") for row in by_preference}
    current = [row for row in rows if row.record.get("edits") in (None, edits[row.record.get("method")])]
    similar = [row for row in current if is_comparable(row.record, newest)]
    if len(similar) == 1:
        changes = [varying_fields(map(_condition, (row.record, newest))) for row in current]
        variant = label_of(rows[-1].first)
        own = [(row, names) for row, names in zip(current, changes, strict=True) if label_of(row.first) == variant]
        varied = next((names for _, names in reversed(own) if names in ({"epochs"}, {"lr"}, {"model_source"})), set())
        similar = [row for row, names in own if names <= varied]
    if left_out := len(rows) - len(similar):
        warnings.warn(
            f"left out: {amount(left_out, 'configuration')} with other settings; name the folder to compare all",
            stacklevel=2,
        )
    return distinct(baseline_first(similar))


def is_comparable(one: Record, other: Record) -> bool:
    """Return whether two configurations differ only in their methods and seeds."""
    return agree(_condition(one), _condition(other))


def other_differences(rows: Sequence[Selection]) -> list[str]:
    """Return for each row the settings in which it differs from others, unless its label or its method says so."""
    settings = []
    for row in rows:
        config, ignored = _condition(row.record), own_fields(row.record) | {"seed"}
        ignored |= set() if config.get("graph") else {name for name in config if name.startswith("graph")}
        settings.append({name: value for name, value in config.items() if name not in ignored})
    values: dict[str, set[str]] = {}
    for config in settings:
        for name, value in config.items():
            values.setdefault(name, set()).add(repr(value))
    descriptions = []
    for row, config in zip(rows, settings, strict=True):
        texts = [describe_field(config, name) for name in row.record if name in config and len(values[name]) > 1]
        descriptions.append("; ".join(text for text in texts if text not in row.label))
    return descriptions


def _condition(record: Record) -> dict[str, Any]:
    """Return a configuration with the defaults that its record leaves out, and without fields that have no effect."""
    return STORED_DEFAULTS | dict(record) | dict.fromkeys(idle_fields(record))
