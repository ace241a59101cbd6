"""Build results from a stored list of runs, or from runs at hand, without planning a study."""

from collections.abc import Iterable
from pathlib import Path

from aldsgd.records.listings import read_experiment
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data
from aldsgd.records.store import RunStore
from aldsgd.support.paths import user_path
from aldsgd.support.statistics import by_seed
from experiments.study.results import ListedTrial, Results, Row


def _row(label: str, comparison: str, seeds: list[int], runs: dict[int, Run]) -> Row:
    record = next((run.config for run in runs.values()), {})
    return Row(ListedTrial(label, comparison, record), seeds, runs)


def listed_results(folder: Path | str, name: str) -> Results:
    """Return a row for each label of a stored list, with those of its runs that are complete.

    Args:
        folder: The results folder.
        name: The list, as NAME.PRESET, or as NAME for the largest preset that the folder has.

    Raises:
        MissingRuns: the folder has no such list.
        ConfigError: the list is damaged, or its runs were trained on different copies of a dataset.
    """
    listing = read_experiment(folder, name)
    entries = listing["runs"]
    runs = RunStore(folder).found([entry["key"] for entry in entries])
    check_same_data(runs.values(), "remove those of one copy, and train them again")
    by_label: dict[str, list[dict]] = {}
    for entry in entries:
        by_label.setdefault(entry["label"], []).append(entry)
    rows = [
        _row(
            label,
            own[0]["condition"] or "",
            [entry["seed"] for entry in own],
            {entry["seed"]: runs[entry["key"]] for entry in own if entry["key"] in runs},
        )
        for label, own in by_label.items()
    ]
    return Results(listing["preset"], rows, folder=user_path(folder), name=name, listed=True)


def results_of(entries: Iterable[tuple[str, int, Run]]) -> Results:
    """Return results with a row for each label. Raises ConfigError if a label has a seed twice."""
    by_label: dict[str, list[tuple[int, Run]]] = {}
    for label, seed, run in entries:
        by_label.setdefault(label, []).append((seed, run))
    check_same_data(run for pairs in by_label.values() for _, run in pairs)
    rows = [_row(label, "", [seed for seed, _ in pairs], by_seed(pairs)) for label, pairs in by_label.items()]
    return Results("", rows)
