"""Make the log of an experiment from its runs, and write it as CSV. ``aldsgd/logs.py`` reads it."""

import json
import math
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
import pandas as pd

from aldsgd.baselines.discovery import METHODS, VARIANTS, label_of
from aldsgd.logs import COLUMNS
from aldsgd.records.keys import without_folders
from aldsgd.records.packed import cell
from aldsgd.records.runs import Run
from aldsgd.support.as_python import tuples
from aldsgd.tables.words import plain_name, without_folder

#: The columns that say what a run stands for in its experiment, and the run, or None if it is planned and missing.
#: The value of a column is one for the whole run, or an array with one for each row.
Entry = tuple[Mapping[str, Any], Run | None]
_BLANKS = {"str": "", "bool": False, "int64": 0, "Int64": math.nan, "float64": math.nan}
_STORED = ("epoch", "worker", "train_loss", "test_accuracy", "mean_accuracy", "averaged_accuracy", "logical_bytes")
#: The fields of a record whose names a log uses for something else -> their columns.
_RENAMED = {"dataset": "dataset_id", "model": "model_id", "method": "algorithm", "test_images": "final_test_images"}


def make_log(entries: Iterable[Entry], *, full: bool = False, **constants: Any) -> pd.DataFrame:
    """Return the log of some runs, with a row for each run, epoch and worker.

    Args:
        entries: The runs in the order of the table. Their columns, of which ``method`` is needed, replace those that
            follow from the records. A missing run that several entries share is counted once if they give its ``key``.
        full: Add all other fields of the records and columns of the runs, and the ``run`` itself.
        **constants: The columns that all runs share, such as ``study`` and ``preset``.
    """
    entries = list(entries)
    recorded = [(columns, run) for columns, run in entries if run is not None]
    missing = len({columns.get("key", index) for index, (columns, run) in enumerate(entries) if run is None})
    count = len({run.key for _, run in recorded})
    shared = {"runs": count, "planned_runs": count + missing, "missing_runs": missing} | constants
    if not recorded:
        return pd.DataFrame(columns=list(COLUMNS)).astype(COLUMNS)

    descriptions, measurements = [], []
    for position, (columns, run) in enumerate(recorded):
        arrays = {name: value for name, value in columns.items() if isinstance(value, np.ndarray)}
        own = {name: value for name, value in columns.items() if name not in arrays}
        descriptions.append(_describe(run, full=full) | {"position": position} | shared | own)
        measurements.append(_measure(run, full=full) | arrays)
    lengths = [len(measured["epoch"]) for measured in measurements]
    rows = pd.DataFrame(
        {
            name: np.concatenate([_column(measured, name) for measured in measurements])
            for name in dict.fromkeys(name for measured in measurements for name in measured)
        }
    )
    runs = pd.DataFrame(descriptions).drop(columns=rows.columns, errors="ignore")
    runs = _typed(runs.reindex(columns=[name for name in {**COLUMNS, **runs} if name not in rows]))
    log = pd.concat([runs.take(np.repeat(runs.index, lengths)).reset_index(drop=True), _typed(rows)], axis=1)
    return log[list({**COLUMNS, **dict.fromkeys(log.columns)})].copy()


def _column(measured: Mapping[str, np.ndarray], name: str) -> np.ndarray:
    if name in measured:
        return measured[name]
    return np.full(len(measured["epoch"]), _BLANKS[COLUMNS.get(name, "float64")])


def _typed(frame: pd.DataFrame) -> pd.DataFrame:
    kinds = {name: kind for name, kind in COLUMNS.items() if name in frame}
    blanks = {name: _BLANKS[kind] for name, kind in kinds.items() if frame[name].hasnans and kind != "Int64"}
    return frame.astype(dict.fromkeys(blanks, object)).fillna(blanks).astype(kinds)


def _describe(run: Run, *, full: bool) -> dict[str, Any]:
    """Return the columns that have one value for the whole run."""
    record = {_RENAMED.get(name, name): tuples(value) for name, value in without_folders(run.config).items()}
    extra, hardware = run.meta.get("extra", {}), run.meta.get("environment", {}).get("hardware", {})
    lr = record.get("lr")
    columns = {name: value for name, value in record.items() if full or name in COLUMNS} | {
        "dataset": plain_name(str(record.get("dataset_id"))),
        "model": plain_name(str(record.get("model_id"))),
        "graph": without_folder(record.get("graph") or ""),
        "graphs": (record.get("graphs") or 1) if record.get("graph") else 0,
        "key": run.key,
        "lr": lr if isinstance(lr, int | float) else math.nan,  # each worker may have its own
        "lr_drops": " ".join(f"{epoch}x{factor:g}" for epoch, factor in record.get("lr_drops") or ()),
        "momentum": record.get("momentum") or 0.0,
        "device": hardware.get("device") or "cpu",
        "engine": extra.get("engine"),
        "look": _look(run),
        "evaluations": len(run.series("epoch")),
    }
    if full:
        columns |= {"metric": run.metrics[0], "higher_is_better": run.higher_is_better(run.metrics[0]), "run": run}
    return columns


def _look(run: Run) -> str:
    """Return the colour, marker and line of a method as JSON, if it has fixed ones and is none of the paper's."""
    if run.config.get("method") in METHODS.of_paper:
        return ""
    label = label_of(run)
    return json.dumps(VARIANTS[label].look) if label in VARIANTS and VARIANTS[label].look else ""


def _measure(run: Run, *, full: bool) -> dict[str, np.ndarray]:
    """Return the columns that have a value for each epoch and worker. The network's are repeated for each worker."""
    cells = run.cells
    is_worker, is_network = cells["worker"] < run.config.get("workers", math.inf), np.isnan(cells["worker"])
    epochs = cells["epoch"][is_network]
    evaluation = np.searchsorted(epochs, cells["epoch"][is_worker]).clip(max=len(epochs) - 1)
    columns = {
        name: values[is_worker] if run.is_of_workers(name) else values[is_network][evaluation]
        for name, values in cells.items()
        if full or name in _STORED
    }
    interim, final = (run.config.get(name) or math.nan for name in ("interim_images", "test_images"))
    images = np.where(epochs == run.config.get("epochs"), final, np.fmin(interim, final))
    of_evaluations = {"test_images": images, "on_curve": run.on_curve, "diverged": run.has_diverged}
    of_evaluations |= {f"mean_{name}": run.series(name) for name in ("train_loss", "step") if full and name in cells}
    return columns | {name: values[evaluation] for name, values in of_evaluations.items()}


def to_csv(log: pd.DataFrame) -> str:
    """Return the text of a log's file. Its flags are 0 or 1, which a spreadsheet does not translate."""
    columns = []
    for name, kind in COLUMNS.items():
        # Most columns repeat a few values, so formatting only the distinct ones is several times faster than pandas.
        codes, values = pd.factorize(log[name])
        columns.append(np.array([*(_cell(value, kind) for value in values), ""], dtype=object)[codes])
    return "\n".join([",".join(COLUMNS), *map(",".join, zip(*columns, strict=True)), ""])


def _cell(value: Any, kind: str) -> str:
    if kind != "str":
        return repr(float(value)).removesuffix(".0") if kind == "float64" else str(int(value))
    # A spreadsheet would take such a text for a formula.
    return cell(f"'{value}" if value.startswith(("=", "+", "-", "@", "'")) else value)
