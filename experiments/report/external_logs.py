"""Read the logs of the authors' code, of MATCHA's and of their forks, which have one number per worker and epoch.

A run is a folder with a file per worker and metric, such as ``dsgd-lr0.4-r3-acc.log`` or ``r3-acc.log``, or with a file
per worker, such as ``3.json``, that maps each metric to a list.
"""

import json
import os
import re
import warnings
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd

from aldsgd.files.encodings import read_text
from aldsgd.files.rows import read_column
from aldsgd.records.labels import numbered
from aldsgd.records.runs import is_stray
from aldsgd.support.errors import ConfigError, one_line, plain
from experiments.report.worker_logs import WorkerLog, quantity_of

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
ABOUT = "Logged by another program, so the setting is not verified."

#: Metric -> worker -> its file. A JSON file has all metrics, and is under the name "".
Files = dict[str, dict[int, Path]]


def external_logs(folder: Path, metric: str | None = None) -> list[WorkerLog]:
    """Return the runs in a folder and below it. Each run that cannot be read is named in a warning.

    ``metric`` is a column of our logs, or the name that the files give a metric, such as "vacc".
    """
    column = next((name for name in METRICS if metric in (None, name, name.removeprefix("test_"))), metric or "")
    runs, logs = dict(_find_runs(folder)), []
    runs_in = Counter(place for place, _ in runs)
    for (place, prefix), files in runs.items():
        *folders, name = place.resolve().parts
        name += f", {prefix or 'no prefix'}" * (runs_in[place] > 1)
        try:
            log = _read_run(f"{place.parent / name}", files, column)
            logs.append(replace(log, name=name, folders=tuple(folders[1:])))
        except ConfigError as error:
            warnings.warn(f"{place.parent / name} is left out: {error}", stacklevel=2)
    return with_distinct_names(logs)


def with_distinct_names(logs: Sequence[WorkerLog]) -> list[WorkerLog]:
    """Put as many folders before each repeated name as it takes to distinguish the logs."""
    logs = list(logs)
    while True:
        places: dict[str, set[tuple[str, ...]]] = {}
        for log in logs:
            places.setdefault(log.label, set()).add(log.folders)
        ambiguous = [i for i, log in enumerate(logs) if log.folders and len(places[log.label]) > 1]
        if not ambiguous:
            break
        for i in ambiguous:
            logs[i] = replace(logs[i], name=f"{logs[i].folders[-1]}/{logs[i].name}", folders=logs[i].folders[:-1])
    labels = numbered([log.label for log in logs])
    return [replace(log, name=log.name + label[len(log.label) :]) for log, label in zip(logs, labels, strict=True)]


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


def _read_run(place: str, files: Files, column: str) -> WorkerLog:
    """Return the log of a run. Raises ConfigError if it has no values, or impossible ones."""
    values, losses = (_read_metric(files, name) for name in (column, "train_loss"))
    if not values:
        ours = {in_logs: name for name, (in_logs, _) in METRICS.items()}
        others = sorted({ours.get(name, name) for name in files} - {"", column})
        wanted = METRICS.get(column, (column, column))
        lacking = f"its JSON files have no list {wanted[1]}" if "" in files else f"no r*-{wanted[0]}.log has a value"
        raise ConfigError(lacking + f"; --metric takes one of {', '.join(others)}" * bool(others))
    if column == "test_accuracy":
        _check_percentages(values)

    workers = 1 + max(worker for by_worker in files.values() for worker in by_worker)
    if missing := sorted(set(range(workers)) - values.keys()):
        warnings.warn(f"{place} has no values of worker {', '.join(map(str, missing[:16]))}", stacklevel=3)
    shortest, longest = (function(values, key=lambda worker: len(values[worker])) for function in (min, max))
    if len(values[shortest]) < len(values[longest]):
        warnings.warn(
            f"{place} is compared at epoch {len(values[shortest])}, the last one of worker {shortest}; worker "
            f"{longest} has {len(values[longest])} epochs",
            stacklevel=3,
        )
    frames = [
        pd.DataFrame({"epoch": np.arange(1, len(own) + 1), "worker": worker, "seed": None, "value": own}).assign(
            train_loss=pd.Series(losses.get(worker, ()), dtype=float)
        )
        for worker, own in values.items()
    ]
    mark = "external" + f", only {len(values)} of {workers} workers" * bool(missing)
    return WorkerLog("", pd.concat(frames, ignore_index=True), quantity_of(column, "acc" in column), ABOUT, mark=mark)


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
