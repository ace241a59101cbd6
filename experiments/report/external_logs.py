"""Read the logs that have no record as runs: unfinished ones, and those of the authors' code, MATCHA's and forks.

An external run is a folder with one number per worker and epoch: in a file per worker and metric, such as
``dsgd-lr0.4-r3-acc.log`` or ``r3-acc.log``, or in a file per worker, such as ``3.json``, with a list per metric.
"""

import json
import os
import re
import warnings
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import chain, repeat
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd

from aldsgd.files.encodings import read_text
from aldsgd.files.rows import read_column, read_rows, split_rows
from aldsgd.records.keys import key
from aldsgd.records.runs import Run, is_stray, visible_files
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError, one_line, plain

#: Some forks end the name of the run with two hyphens for one metric, and with one for the others.
#: Others put settings, such as delay0.5, between the worker and the metric.
LOG_FILE = re.compile(
    r"(?:(?P<run>.*?)[-_]+)?r(?P<worker>\d{1,4})(?P<settings>(?:-[A-Za-z_]+[\d.]+)*)-(?P<metric>[A-Za-z][\w-]*)\.log"
)
JSON_FILE = re.compile(r"(?P<worker>\d{1,4})\.json")
NEEDED_FILES = "files such as r0-acc.log or 0.json, with a number per epoch"
#: Our column -> its name in ``.log`` files and in ``.json`` files.
METRICS = {
    "test_accuracy": ("acc", "test_acc"),
    "train_loss": ("losses", "train_loss"),
    "test_loss": ("testloss", "test_loss"),
}
EXPONENT = re.compile(r"[eE][-+]\d\d")
MOST_BYTES = 2**22

#: Metric -> worker -> its file. A JSON file has all metrics, and is under the name "".
Files = dict[str, dict[int, Path]]


@dataclass(frozen=True)
class ForeignRun(Run):
    """A run whose configuration is unknown. ``meta["about"]`` says so in captions, and ``mark`` after its name."""

    name: str
    mark: str


def _as_run(workers: pd.DataFrame, path: Path, meta: dict[str, Any], name: str, mark: str) -> ForeignRun:
    """Return the run of some workers' rows, up to the last epoch that all have. A missing value is "", and not NaN."""
    workers = workers.astype({"epoch": int, "worker": int}).sort_values(["epoch", "worker"])
    workers = workers[workers["epoch"] <= workers.groupby("worker")["epoch"].max().min()]
    summaries = workers[["epoch"]].drop_duplicates().reindex(columns=workers.columns, fill_value="")
    text = pd.concat([workers, summaries]).to_csv(index=False, na_rep="nan")
    identity = key({"path": str(path.resolve()), "name": name})
    config = {"method": "unknown", "dataset": "", "model": "", "log": identity}
    return ForeignRun(config, meta, path.resolve(), identity, text, name, mark)


def read_csv_run(path: Path) -> ForeignRun:
    """Read the CSV of one of our runs without its record, up to its last complete evaluation."""
    if is_unfinished := path.suffix == ".part":  # the last line of a running job may be half written
        table = split_rows(read_text(path, 2**28).rpartition("\n")[0], plain(str(path)))
    else:
        table = read_rows(path)
    tested = [name for name in table.header if name.startswith("test_")]
    metrics = [name.removeprefix("test_") for name in tested if name != "test_loss"]
    if not metrics or not {"epoch", "worker", "train_loss"} <= set(table.header):
        raise ConfigError(f"{path} needs the columns epoch, worker, train_loss and test_accuracy, or another metric")
    rows = pd.DataFrame({name: table.column(name) for name in ("epoch", "worker", "train_loss", *tested)})
    if rows.filter(regex="accuracy$").max(axis=None) > 1:
        raise ConfigError(f"{path} has an accuracy above 1: write accuracies from 0 to 1, or with a percent sign")
    is_blank = pd.DataFrame(table.cells[1:], columns=table.header)[rows.columns] == ""
    is_kept = rows["worker"].isin(rows.loc[~is_blank["train_loss"], "worker"].dropna())  # no central model trains
    if is_unfinished:  # the summary row of an epoch is written after those of its workers
        is_kept &= rows["epoch"].isin(rows.loc[is_blank["worker"], "epoch"])
    if not is_kept.any():
        raise ConfigError(f"{table.place} holds no complete evaluation yet")
    for row in rows.index[is_kept & (is_blank["epoch"] | is_blank[f"test_{metrics[0]}"])]:
        raise ConfigError(f"line {table.lines[row + 1]} of {table.place} lacks its epoch or its test_{metrics[0]}")
    if rows[is_kept].duplicated(["epoch", "worker"]).any():
        raise ConfigError(f"{table.place} holds several runs: name one by its key")

    directions = dict.fromkeys(metrics, True)
    for name in (name for name in metrics if {f"worst_{name}", f"best_{name}"} <= set(table.header)):
        directions[name] = not (table.column(f"worst_{name}") > table.column(f"best_{name}")).any()
    meta = {"extra": {"more_is_better": directions}, "about": "Read from a log without its configuration."}
    name = re.sub(r"(\.[0-9a-f]{12})?\.csv(\.part)?$", "", path.name).replace("-", " ")
    return _as_run(rows.astype(object).mask(is_blank, "")[is_kept], path, meta, name, " (unfinished)" * is_unfinished)


def unfinished_runs(folder: Path) -> list[ForeignRun]:
    """Return the unfinished runs of a results folder. One without an evaluation gives a warning."""
    runs, store = [], RunStore(folder)
    for path in visible_files(store.folder, "*.csv.part"):
        found = re.search(r"-([0-9a-f]{12})\.", path.name)
        if found is None or store.find(found[1]) is None:
            try:
                runs.append(read_csv_run(path))
            except ConfigError as error:
                warnings.warn(f"{error}, so it is left out", stacklevel=2)
    return runs


def external_runs(folder: Path, metric: str | None = None) -> list[ForeignRun]:
    """Return the external runs in a folder and below it. Each that cannot be read is named in a warning.

    ``metric`` is a column of our logs, or the name that the files give a metric, such as "vacc".
    """
    column = next((name for name in METRICS if metric in (None, name, name.removeprefix("test_"))), metric or "")
    found, runs = dict(_find_runs(folder)), []
    runs_in = Counter(place for place, _ in found)
    for (place, prefix), files in found.items():
        name = place.resolve().name + f", {prefix or 'no prefix'}" * (runs_in[place] > 1)
        try:
            runs.append(_read_run(place, name, files, column))
        except ConfigError as error:
            warnings.warn(f"{place.parent / name} is left out: {error}", stacklevel=2)
    return runs


def _find_runs(folder: Path) -> Iterator[tuple[tuple[Path, str], Files]]:
    """Yield ((folder, prefix of the file names), files) for each run. Links are followed, but only once."""
    seen = set()

    def report(error: OSError) -> None:
        if not isinstance(error, FileNotFoundError):
            warnings.warn(f"{error.filename} is left out: {error.strerror}", stacklevel=1)

    for parent, subfolders, names in os.walk(folder, onerror=report, followlinks=True):
        if os.path.realpath(parent) in seen:
            subfolders.clear()
            continue
        seen.add(os.path.realpath(parent))
        subfolders[:] = sorted(name for name in subfolders if not is_stray(name))
        runs: dict[str, Files] = {}
        for name in sorted(name for name in names if not is_stray(name)):
            if match := LOG_FILE.fullmatch(name) or JSON_FILE.fullmatch(name):
                parts = {"run": "json", "settings": "", "metric": ""} | match.groupdict("")
                by_worker = runs.setdefault(parts["run"] + parts["settings"], {}).setdefault(parts["metric"], {})
                if by_worker.setdefault(int(parts["worker"]), Path(parent, name)).name != name:
                    warnings.warn(f"{Path(parent, name)} is left out: its worker has another such file", stacklevel=1)
        yield from (((Path(parent), prefix), files) for prefix, files in runs.items())


def _read_run(folder: Path, name: str, files: Files, column: str) -> ForeignRun:
    """Return an external run. Raises ConfigError if it has no values, or impossible ones."""
    values, losses = _read_metric(files, column), _read_metric(files, "train_loss")
    if not values:
        columns = {in_logs: each for each, (in_logs, _) in METRICS.items()}
        others = sorted({columns.get(each, each) for each in files} - {"", column})
        wanted = METRICS.get(column, (column, column))
        lacking = f"its JSON files have no list {wanted[1]}" if "" in files else f"no r*-{wanted[0]}.log has a value"
        raise ConfigError(lacking + f"; --metric takes one of {', '.join(others)}" * bool(others))
    if column == "test_accuracy":
        _check_percentages(values)

    place, workers = folder.parent / name, 1 + max(worker for by_worker in files.values() for worker in by_worker)
    if missing := sorted(set(range(workers)) - values.keys()):
        warnings.warn(f"{place} has no values of worker {', '.join(map(str, missing[:16]))}", stacklevel=3)
    shortest, longest = (function(values, key=lambda worker: len(values[worker])) for function in (min, max))
    if len(values[shortest]) < len(values[longest]):
        warnings.warn(
            f"{place} is compared at epoch {len(values[shortest])}, the last one of worker {shortest}; worker "
            f"{longest} has {len(values[longest])} epochs",
            stacklevel=3,
        )
    ours, scale = column if column in METRICS else f"test_{column}", 100 if column.endswith("accuracy") else 1
    rows = [
        {"epoch": index + 1, "worker": worker, "test_accuracy": "", "train_loss": loss, ours: value / scale}
        for worker, own in values.items()
        for index, (value, loss) in enumerate(zip(own, chain(losses.get(worker, ()), repeat("")), strict=False))
    ]
    meta = {
        "extra": {"more_is_better": {"accuracy": True, ours.removeprefix("test_"): "acc" in column}},
        "samples": "test" if column in METRICS else "logged",
        "about": "Logged by another program, so the setting is not verified.",
    }
    mark = f" (external, only {len(values)} of {workers} workers)" if missing else " (external)"
    return _as_run(pd.DataFrame(rows), folder, meta, name, mark)


def _read_metric(files: Files, column: str) -> dict[int, np.ndarray]:
    """Return worker -> a metric at each epoch, for the workers that have at least one value."""
    in_logs, in_json = METRICS.get(column, (column, column))
    values = {worker: _read_json(path, in_json) for worker, path in files.get("", {}).items()}
    values |= {worker: _read_log(path) for worker, path in files.get(in_logs, {}).items()}
    return {worker: values[worker] for worker in sorted(values) if len(values[worker])}


def _read_log(path: Path) -> np.ndarray:
    lines = read_text(path, MOST_BYTES).split("\n")
    # A number that was cut before its exponent, such as 9.1 of 9.15e+01, would be read as another number.
    if len(lines) > 1 and EXPONENT.search(lines[-2]) and not EXPONENT.search(lines[-1]):
        lines.pop()
    return read_column("\n".join(lines), plain(path.name)) if any(map(str.strip, lines)) else np.empty(0)


def _read_json(path: Path, name: str) -> np.ndarray:
    text = read_text(path, MOST_BYTES)
    try:
        content = json.loads(text)
    except (ValueError, RecursionError) as error:
        raise ConfigError(f"{path.name} is not JSON ({one_line(error)})") from None
    values = content.get(name, []) if isinstance(content, dict) else []
    if not isinstance(values, list) or not all(type(value) in (int, float) for value in values):
        raise ConfigError(f"{name} in {path.name} is not a list of numbers")
    return np.array(values, dtype=float)


def _check_percentages(accuracies: Mapping[int, np.ndarray]) -> None:
    for worker, values in accuracies.items():
        if len(wrong := np.flatnonzero((values < 0) | (values > 100))):
            raise ConfigError(f"worker {worker} has an accuracy of {values[wrong[0]]:g} % at epoch {wrong[0] + 1}")
    if all((values <= 1).all() for values in accuracies.values()):
        raise ConfigError("no accuracy is above 1, but they must be in percent")
