"""Make the log of a study from the store of runs: from the runs that it plans, or from those that a folder lists."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from statistics import fmean
from typing import Any

import numpy as np
import pandas as pd

from aldsgd.graphs import parse_set
from aldsgd.records.listings import read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path
from aldsgd.tables.run_log import Entry, make_log
from aldsgd.tables.words import plain_name, without_folder
from experiments.settings import PAPER
from experiments.shared.trials import BASE_NAMES, Plan, Trial, base_algorithm, is_variant, is_whole_al_dsgd, method_name
from experiments.study.lookup import find_runs, keys_of, remembered

#: By so many points may a method's mean worker differ between the GPU and the CPU (docs/preregistration.md).
DEVICE_TOLERANCE = 0.6
_OTHER_DATA = "remove those of one copy, and train them again"


def planned_log(
    plan: Plan,
    folders: Sequence[Path | str],
    further_seeds: Sequence[int] = (),
    *,
    full: bool = False,
    apart: Collection[str] = (),
    **constants: Any,
) -> pd.DataFrame:
    """Return the log of the planned runs that some folders have. Raises ConfigError for runs on different data.

    Args:
        plan: What ``Study.plan`` returns.
        folders: Runs from another folder than the first are marked as borrowed.
        further_seeds: Their runs count if they exist, and are never missed.
        full: As in ``make_log``, like ``constants``.
        apart: The keys of the runs that may not be pooled with the others.
    """
    wanted: dict[tuple[Any, ...], Trial] = {}
    for trial, seeds in plan:
        for seed in sorted({*seeds, *further_seeds}):
            if seed == trial.config.seed or (trial.group, trial.label, seed) not in wanted:
                wanted[trial.group, trial.label, seed] = replace(trial, config=trial.config.but(seed=seed))
    runs = dict(zip(wanted, find_runs([trial.config for trial in wanted.values()], folders), strict=True))
    check_same_data(filter(None, runs.values()), _OTHER_DATA)
    keys = {run.key for run in runs.values() if run}
    own = RunStore(folders[0]).found(keys).keys() if folders[1:] else keys
    retrained = RunStore(Path(folders[0], "retrained")).found(keys)

    rows: dict[tuple[Any, ...], tuple[Trial, list[Run]]] = {}
    for place, run in runs.items():
        rows.setdefault(place[:2], (wanted[place], []))[1].extend([run] if run else [])
    entries: list[Entry] = []
    for trial, columns, row_runs in _shown_rows(rows.values()):
        for run in row_runs:
            marks: dict[str, Any] = {"borrowed": run.key not in own, "apart": run.key in apart}
            marks |= {"label": trial.label} if full else {}
            entries.append((columns | marks | _at_last_epoch(trial, run, retrained.get(run.key)), run))
    planned = [(trial.group, trial.label, seed) for trial, seeds in plan for seed in seeds]
    is_missing = {keys_of(wanted[place].config)[0]: runs[place] is None for place in planned}
    counts = {"planned_runs": len(is_missing), "missing_runs": sum(is_missing.values())}
    counts["coverage"] = 100 * sum(bool(row_runs) for _, row_runs in rows.values()) // max(1, len(rows))
    log = make_log(entries, full=full, **counts | constants)
    log.attrs["folders"] = tuple(map(user_path, folders))
    return log


def listed_log(folder: Path | str, name: str, **constants: Any) -> pd.DataFrame:
    """Return the full log of the stored list NAME.PRESET, or of the largest preset of NAME.

    Raises:
        MissingRuns: the folder has no such list.
        ConfigError: the list is damaged, or its runs were trained on different copies of a dataset.
    """
    listing = read_experiment(folder, name)
    runs = RunStore(folder).found([entry["key"] for entry in listing["runs"]])
    check_same_data(runs.values(), _OTHER_DATA)
    by_label: dict[str, list[Entry]] = {}
    for entry in listing["runs"]:
        columns = {"method": entry["label"], "label": entry["label"], "comparison": entry["condition"] or ""}
        by_label.setdefault(entry["label"], []).append((columns | {"seed": entry["seed"]}, runs.get(entry["key"])))
    entries = [entry for seeds in by_label.values() for entry in seeds]
    shared = {"study": listing["experiment"], "preset": listing["preset"], "planned_runs": len(entries)}
    return make_log(entries, full=True, **shared | constants)


def _shown_rows(all_rows: Iterable[tuple[Trial, list[Run]]]) -> Iterator[tuple[Trial, dict[str, Any], list[Run]]]:
    """Yield each trial with its columns and its runs, block by block.

    Blocks share runs, so an incomplete block is left out if it only repeats runs of the blocks before it.
    """
    blocks: dict[tuple[str, ...], list[tuple[Trial, list[Run]]]] = {}
    for trial, runs in all_rows:
        blocks.setdefault(trial.group, []).append((trial, runs))
    shown: set[str] = set()
    for rows in blocks.values():
        keys = {runs[0].key for _, runs in rows if runs}
        if keys - shown or all(runs for _, runs in rows):
            block = {trial.label: trial for trial, _ in rows}
            yield from ((trial, _describe(trial, block), runs) for trial, runs in rows if runs)
        shown |= keys


def _describe(trial: Trial, block: Mapping[str, Trial]) -> dict[str, Any]:
    """Return the columns that say where a row stands in its table."""
    dataset, model, graph, comparison = trial.group
    config, baseline = trial.config, block.get(trial.baseline or "")
    originals = [
        other
        for other in (block.values() if is_variant(config) else ())
        if is_whole_al_dsgd(other.label, other.config)
        and (other.config.core, other.config.graphs) == (config.core, config.graphs)
    ]
    return {
        "dataset": plain_name(dataset),
        "model": plain_name(model),
        "graph": without_folder(graph),
        "edges": len(parse_set(graph, 1)[0].edges) if graph.startswith("paper:") else None,
        "comparison": comparison,
        "method": method_name(trial),
        "baseline": method_name(baseline) if baseline else "",
        "original": method_name(originals[0]) if originals else "",
    }


def _at_last_epoch(trial: Trial, run: Run, retrained: Run | None) -> dict[str, np.ndarray]:
    """Return the columns that only the rows of a run's last epoch have."""
    config, base = trial.config, base_algorithm(trial.config)
    values: dict[str, Any] = {}
    if base in BASE_NAMES and not config.graph.startswith("file:"):  # a record has only the name of a graph's file
        values |= _edges(config.graph, config.graphs, config.workers, has_all=base != "dpsgd_released")
    epochs = run.cells["epoch"][run.cells["worker"] < config.workers]
    columns = {
        name: np.where(epochs == epochs.max(initial=0), text, "").astype(object) for name, text in values.items()
    }
    if retrained and not retrained.has_diverged.any():
        accuracies = [*retrained.ends("test_accuracy").values()]
        columns["retrained_accuracy"] = np.r_[np.full(len(epochs) - len(accuracies), np.nan), accuracies]
    return columns


@cache
def _edges(graph: str, count: int, workers: int, *, has_all: bool) -> dict[str, str]:
    """Return the edges that a schedule uses and those that it omits, as "0-4 1-5|0-2" for two graphs.

    The authors' D-PSGD uses only the first two matchings. No edges are given for many workers or changing graphs.
    """
    try:
        graphs = parse_set(graph, count, workers) if workers <= 16 else ()
    except ConfigError:
        return {}
    parts = {"used_edges": slice(None if has_all else 2), "unused_edges": slice(0) if has_all else slice(2, None)}
    return {
        name: "|".join(" ".join(f"{i}-{j}" for edges in each.matchings[part] for i, j in edges) for each in graphs)
        for name, part in parts.items()
    }


def keys_apart(folders: Sequence[Path | str]) -> set[str]:
    """Return the keys of the main experiment's further seeds, if they may not be pooled with seed 0.

    The pre-registered rule forbids it if a method's mean worker in the GPU runs differs from seed 0 on a CPU by
    more than ``DEVICE_TOLERANCE``.
    """
    return remembered(("apart", *map(str, folders)), lambda: _keys_apart(folders))


def _keys_apart(folders: Sequence[Path | str]) -> set[str]:
    def used_gpu(run: Run) -> bool:
        return bool(run.meta.get("environment", {}).get("hardware", {}).get("device"))

    baseline = PAPER.but(graph="paper:100", method="dpsgd_released")
    keys, differences = set(), []
    for config in (baseline, baseline.but(graphs=2), baseline.but(method="aldsgd", core="dpsgd_released", graphs=2)):
        first, *further = find_runs([config.but(seed=seed) for seed in range(5)], folders)
        keys |= {run.key for run in further if run}
        on_gpu = [run.final["mean_accuracy"] for run in further if run and used_gpu(run)]
        if on_gpu and first and not used_gpu(first):
            differences.append(100 * abs(fmean(on_gpu) - first.final["mean_accuracy"]))
    return keys if any(difference > DEVICE_TOLERANCE + 1e-6 for difference in differences) else set()
