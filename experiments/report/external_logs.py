"""Read the logs of the authors' code and of MATCHA's: one file per worker and metric, with one number per epoch."""

import re
import warnings
from collections import Counter
from pathlib import Path

import pandas as pd

from aldsgd.files.encodings import content_of, text_of
from aldsgd.graphs.groups import join_first
from aldsgd.support.errors import ConfigError, brief
from experiments.report.cells import Unit
from experiments.report.worker_logs import WorkerLog

FILE_NAME = re.compile(r"(?P<run>[^.].*)-r(?P<worker>\d{1,4})-(?P<metric>[A-Za-z_]+)\.log")
EXPONENT = re.compile(r"[eE][-+]\d\d")
MOST_BYTES = 2**22
#: The graphs in those programs have this many workers, or twice as many.
USUAL_WORKERS = 8
#: Metric -> worker -> its file.
Files = dict[str, dict[int, Path]]


def external_logs(folder: Path) -> list[WorkerLog]:
    """Return the runs in a folder, or else in its subfolders. The list is empty if there are no such files."""
    runs: dict[tuple[Path, str], Files] = {}
    for pattern in ("*.log", "*/*.log"):
        for path in [] if runs else sorted(folder.glob(pattern)):
            if match := FILE_NAME.fullmatch(path.name):
                files = runs.setdefault((path.parent, match["run"]), {})
                files.setdefault(match["metric"], {})[int(match["worker"])] = path
    runs_in = Counter(place for place, _ in runs)
    logs, empty = [], []
    for (place, run), files in runs.items():
        name = place.resolve().name + (f", {run}" if runs_in[place] > 1 else "")
        if log := _read_run(name, files):
            logs.append(log)
        else:
            empty.append(name)
    if empty and not logs:
        raise ConfigError(f"{empty[0]} has no test accuracies: they belong in files whose names end like -r0-acc.log")
    for name in empty:
        warnings.warn(f"{name} has no test accuracies, so it is left out", stacklevel=2)
    return logs


def _read_numbers(path: Path) -> pd.Series:
    """Return a file's numbers by epoch, counted from 1."""
    content = content_of(path, MOST_BYTES + 1)
    if len(content) > MOST_BYTES:
        raise ConfigError(f"{path} is larger than {MOST_BYTES // 2**20} MB, the limit for one number per epoch")
    lines, values = text_of(content, path)[0].split("\n"), []
    # A number that was cut before its exponent, such as 9.1 of 9.15e+01, would be read as another number.
    if len(lines) > 1 and EXPONENT.search(lines[-2]) and not EXPONENT.search(lines[-1]):
        lines.pop()
    for number, line in enumerate(lines, start=1):
        if line.strip() and not line.startswith("#"):
            try:
                values.append(float(line.strip(' \t",;').replace(",", ".")))
            except ValueError:
                raise ConfigError(f"line {number} of {path} is not one number: {brief(line)}") from None
    return pd.Series(values, index=pd.RangeIndex(1, len(values) + 1, name="epoch"), dtype=float)


def _read_run(name: str, files: Files) -> WorkerLog | None:
    """Return the log of a run, or None if it stopped before its first evaluation."""
    accuracies, losses = (
        {worker: _read_numbers(path) for worker, path in sorted(files.get(metric, {}).items())}
        for metric in ("acc", "losses")
    )
    epochs = max(map(len, accuracies.values()), default=0)
    if not epochs:
        return None
    frames = [
        values.to_frame("value").assign(worker=worker, seed=None, train_loss=losses.get(worker, float("nan")))
        for worker, values in accuracies.items()
        if len(values)
    ]
    rows = pd.concat(frames).reset_index()

    problems = _missing_workers(files)
    for metric, by_worker in (("acc", accuracies), ("losses", losses)):
        for worker, values in by_worker.items():
            if len(values) < epochs:
                problems.append(f"{files[metric][worker].name} (worker {worker}) has {len(values)} of {epochs} epochs")
    problems += _impossible_values(accuracies, losses)
    if rows["value"].max() <= 1:
        problems.append("no accuracy is above 1, but the numbers are read as percentages")
    for problem in problems:
        warnings.warn(f"{name}: {problem}", stacklevel=3)
    about = "; ".join(["logged by another program, so its setting is not verified", *problems]) + "."
    return WorkerLog(f"{name} (external)", rows, Unit("accuracy"), about, workers=_count_workers(files)[1])


def _impossible_values(accuracies: dict[int, pd.Series], losses: dict[int, pd.Series]) -> list[str]:
    """Name the workers with an accuracy that is no percentage, or with a loss that is not finite."""
    checks = (
        (accuracies, lambda values: values.between(0, 100), "an accuracy is not between 0 and 100 %"),
        (losses, lambda values: values.abs() < float("inf"), "a training loss is not finite"),
    )
    problems = []
    for by_worker, is_valid, problem in checks:
        invalid = {worker: values[~is_valid(values)] for worker, values in by_worker.items()}
        found = [f"{worker} ({bad.iloc[0]:g} at epoch {bad.index[0]})" for worker, bad in invalid.items() if len(bad)]
        if found:
            problems.append(f"{problem} for worker{'s' * (len(found) > 1)} {join_first(found, 8)}")
    return problems


def _count_workers(files: Files) -> tuple[int, int]:
    """Return how many workers the run had at least, and how many it probably had. The files do not say."""
    seen = 1 + max(worker for by_worker in files.values() for worker in by_worker)
    return seen, next((count for count in (USUAL_WORKERS, 2 * USUAL_WORKERS) if seen <= count), seen)


def _missing_workers(files: Files) -> list[str]:
    """Name the workers without accuracies."""
    seen, usual = _count_workers(files)
    problems = []
    for workers, condition in ((range(seen), ""), (range(seen, usual), f", if the run had the usual {usual} workers")):
        if missing := [str(worker) for worker in workers if worker not in files["acc"]]:
            problems.append(
                f"the accuracy of worker{'s' * (len(missing) > 1)} {join_first(missing, 16)} is missing{condition}"
            )
    return problems
