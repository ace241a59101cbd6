"""Find the runs that an argument of ``compare`` selects, and make their log.

A selection is a DataFrame with a row for each configuration, as ``rows_of`` returns it.
"""

import json
import os
import re
import warnings
from collections import Counter
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from os.path import expanduser
from pathlib import Path
from typing import Any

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
from aldsgd.records.listings import all_lists, read_experiment
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.cache import cache_dir
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, amount
from aldsgd.tables.curves import Quantity
from aldsgd.tables.headings import shown_label
from aldsgd.tables.run_log import make_log
from aldsgd.tables.words import symbol
from baselines.discovery import METHODS, label_of
from experiments.report.external_logs import ForeignRun, external_runs, unfinished_runs
from experiments.running.configuration import DEFAULTS
from experiments.running.outdated import lost_its_defaults
from experiments.running.versions.present import is_of_code_on_disk
from experiments.shared.scales import DPSGD
from experiments.study.fields import Record, agree, own_fields

#: The comma between two fields of a selection. A value may contain other commas.
BETWEEN_FIELDS = r",(?=\s*\w+=)"
#: A key, alone or at the end of the name of a run's file.
KEY = re.compile(r"(?:[^=]*-)?([0-9a-f]{12})(?:\.csv|\.json)?")
#: The defaults as a record holds them, with lists in place of tuples.
STORED_DEFAULTS = json.loads(json.dumps(DEFAULTS))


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

    def row_in(self, folder: Path) -> pd.DataFrame:
        """Return the runs that fit. Raises ConfigError unless they have one configuration, apart from its code."""
        rows = rows_of(self.runs_in(folder))
        if rows.empty:
            advice = "name a key, fields such as method=dpsgd, a method as tables call it, such as D-PSGD, or a folder"
            raise ConfigError(f"no complete run in {folder} fits {self.wanted!r}; {instead(folder, advice)}")
        if len(rows) == 1:
            return rows
        names = sorted(varying_fields(rows["config"]), key=lambda name: (_is_version(name), name))
        if not all(map(_is_version, names)):
            example = ",".join(f"{name}={json.dumps(rows['config'][0].get(name))}" for name in names[:3])
            raise ConfigError(
                f"{self.wanted!r} fits runs that differ in {', '.join(names[:6])}; add fields, such as {example}"
            )
        return distinct(rows).assign(on_disk=rows["runs"].map(_is_on_disk)).sort_values(["on_disk", "recorded"]).tail(1)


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


def rows_of(runs: Iterable[Run]) -> pd.DataFrame:
    """Return a row for each configuration, with its ``runs`` and ``config``, and when it was last ``recorded``.

    Its ``label`` names the method, and is followed by the ``mark``. D-PSGD comes first, then its variants and the other
    methods. Within a method, smaller settings and older code lead. The trials of a search, which are evaluated on
    held-out training samples, come after these, and the foreign runs last.
    """
    rows, places = [], []
    for group in by_configuration(runs):
        first, recorded = group[0], max(run.file.stat().st_mtime_ns for run in group)
        config, variant, is_foreign = first.config, label_of(first), isinstance(first, ForeignRun)
        words = (first.name, first.mark) if isinstance(first, ForeignRun) else (with_edits(_label(first), config), "")
        rows.append((*words, group, config, recorded))
        numbers = [(name, value) for name, value in sorted(config.items()) if isinstance(value, int | float)]
        method = variant.partition(",")[0] != DPSGD, variant != DPSGD, variant, "edits" in config
        age = recorded if any(map(_is_version, config)) else 0
        places.append((is_foreign, bool(config.get("validation")), method, numbers, age))
    frame = pd.DataFrame(rows, columns=["label", "mark", "runs", "config", "recorded"])
    return frame.take(sorted(frame.index, key=places.__getitem__))


def _is_version(field: str) -> bool:
    return field == "edits" or field.endswith("_source")


def _is_on_disk(runs: list[Run]) -> bool:
    """Return whether the code that some runs were trained with is the code on disk."""
    return is_of_code_on_disk(runs[0], RunStore(runs[0].file.parent.parent))


def _with_folders(rows: pd.DataFrame) -> list[str]:
    """Return the marked labels. That of a foreign run follows as many folders as it takes to distinguish it."""
    paths = [
        (*(run.file.parent.parts[1:] if isinstance(run, ForeignRun) else ()), label)
        for label, (run, *_) in zip(rows["label"] + rows["mark"], rows["runs"], strict=True)
    ]
    ends = Counter(path[start:] for path in set(paths) for start in range(len(path)))
    return ["/".join(next((path[-n:] for n in range(1, len(path)) if ends[path[-n:]] == 1), path)) for path in paths]


def distinct(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the rows with labels that all differ. Of several versions, they mark that on disk, or the newest."""
    labels = distinct_labels(_with_folders(rows), [*rows["config"]])
    versions: dict[str, list[int]] = {}
    for i, config in enumerate(rows["config"]):
        if any(_is_version(name) and describe_field(config, name) in labels[i] for name in config):
            settings = {name: value for name, value in config.items() if not _is_version(name)}
            versions.setdefault(key(settings | {"seed": 0}), []).append(i)
    for places in (places for places in versions.values() if len(places) > 1):
        on_disk, times = rows["runs"].iloc[places].map(_is_on_disk), rows["recorded"].iloc[places]
        if on_disk.any():
            marks = on_disk.map({True: ", on disk", False: ", not on disk"})
        else:
            marks = (times == times.max()).map({True: ", newest" * (times.nunique() > 1), False: ", older"})
        for i, mark in zip(places, marks, strict=True):
            labels[i] = re.sub(r", (older|newest|(not )?on disk)$", "", labels[i]) + mark
    return rows.assign(label=numbered(labels), mark="")


def log_of(rows: pd.DataFrame) -> pd.DataFrame:
    """Return the full log of a selection, in which each configuration is a ``method``."""
    entries = [({"method": shown_label(row.label)}, run) for row in distinct(rows).itertuples() for run in row.runs]
    return make_log(entries, full=True)


def latest(folder: Path) -> pd.DataFrame:
    """Return the runs with the newest one's settings, or else its own runs of another length, rate or model code."""
    rows = rows_of(RunStore(folder).runs())
    if rows.empty:
        train = f"train more first, such as {call('run', '--method', 'dpsgd', results=folder)}"
        raise ConfigError(f"{folder} has no complete run: {instead(folder, train)}")
    by_age = rows.sort_index().sort_values("recorded", kind="stable")
    by_preference = sorted(by_age.itertuples(), key=lambda row: "edits" in row.config and _is_on_disk(row.runs))
    edits = {row.config.get("method"): row.config.get("edits") for row in by_preference}
    current = by_age[[config.get("edits") in (None, edits[config.get("method")]) for config in by_age["config"]]]
    newest, conditions = by_age["runs"].iloc[-1][0], current["config"].map(_condition)
    wanted = _condition(newest.config)
    similar = current.index[[agree(each, wanted) for each in conditions]]
    if len(similar) == 1:
        own = conditions[[label_of(runs[0]) == label_of(newest) for runs in current["runs"]]]
        changes = own.map(lambda each: varying_fields([each, wanted]))
        varied = next((each for each in changes[::-1] if each in ({"epochs"}, {"lr"}, {"model_source"})), set[str]())
        similar = changes.index[changes.map(varied.issuperset)]
    if left_out := len(rows) - len(similar):
        warnings.warn(
            f"left out: {amount(left_out, 'configuration')} with other settings; name the folder to compare all",
            stacklevel=2,
        )
    return rows[rows.index.isin(similar)]


def unlisted_runs(folder: Path) -> list[Run]:
    """Return the complete runs that no experiment lists: those of ``experiments.run``, or with changed settings."""
    listings = (read_experiment(folder, f"{name}.{preset}") for name, preset in all_lists(folder))
    listed, store = {entry["key"] for listing in listings for entry in listing["runs"]}, RunStore(folder)
    return sorted(store.found(store.stored_keys() - listed).values(), key=lambda run: run.stem)


def logs_outside_experiments(folder: Path, shown: Collection[str] = ()) -> dict[str, pd.DataFrame]:
    """Return for each metric the log of what a folder holds beside its experiments and the runs with keys ``shown``."""
    runs = [run for run in unlisted_runs(folder) if run.key not in shown]
    if (rows := rows_of([*runs, *unfinished_runs(folder), *external_runs(folder)])).empty:
        return {}
    rows = distinct(rows.assign(label=rows["label"] + rows["config"].map(_describe_changed_options)))
    metrics = rows.groupby([Quantity.of(runs).label for runs in rows["runs"]], sort=False)
    return {str(metric): log for metric, own in metrics if len(log := log_of(own))}


def _describe_changed_options(config: Record) -> str:
    """Return the method's numeric options that differ from their defaults, as the end of a label."""
    method = METHODS.get(config.get("method", ""))
    return "".join(
        f", {symbol(name)} {config[name]:g}"
        for name, default in (method.defaults if method else {}).items()
        if isinstance(config.get(name), int | float) and config[name] != default
    )


def other_differences(labels: Iterable[str], records: Collection[Record]) -> list[str]:
    """Return for each record the settings in which it differs from others, unless its label or its method says so."""
    settings = []
    for record in records:
        config, ignored = _condition(record), own_fields(record) | {"seed"}
        ignored |= set() if config.get("graph") else {name for name in config if name.startswith("graph")}
        settings.append({name: value for name, value in config.items() if name not in ignored})
    counts = pd.DataFrame([{name: repr(value) for name, value in config.items()} for config in settings]).nunique()
    descriptions = []
    for label, record, config in zip(labels, records, settings, strict=True):
        texts = [describe_field(config, name) for name in record if name in config and counts[name] > 1]
        descriptions.append("; ".join(text for text in texts if text not in label))
    return descriptions


def _condition(record: Record) -> dict[str, Any]:
    """Return a configuration with the defaults that its record leaves out, and without fields that have no effect."""
    return STORED_DEFAULTS | dict(record) | dict.fromkeys(idle_fields(record))
