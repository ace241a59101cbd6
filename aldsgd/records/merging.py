"""Check that the runs of another results folder fit those of this one, and join the lists of the two."""

from collections.abc import Sequence
from pathlib import Path

from aldsgd.records.inputs import first_conflict, first_split
from aldsgd.records.keys import key
from aldsgd.records.listings import (
    all_lists,
    check_undamaged,
    listed_names,
    listed_runs,
    lists,
    load_experiment,
    read_experiment,
)
from aldsgd.records.runs import Run
from aldsgd.records.same_data import check_same_data, differing_settings
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError


def joined(root: Path, other: Path) -> dict[tuple[str, str], list[dict]]:
    """Return (experiment, preset) -> the entries of both folders, for each list of the other folder.

    Raises ConfigError if a list or a run of the other folder is damaged, if it lacks a run that only it lists, or if
    runs that would share a table differ in their data, or in their settings under one label.
    """
    for name in listed_names(other):
        check_undamaged(other, name)
    found = {}
    for name, preset in all_lists(other):
        full = f"{name}.{preset}"
        check_undamaged(root, name, preset)
        entries = read_experiment(root, full)["runs"] if preset in lists(root, name) else []
        known = {(entry["label"], entry["seed"]): entry["key"] for entry in entries}
        for entry in read_experiment(other, full)["runs"]:
            if (key_here := known.get((entry["label"], entry["seed"]))) is None:
                entries.append(entry)
            elif key_here != entry["key"]:
                raise ConfigError(
                    f"{root} and {other} have different runs for {entry['label']!r}, seed {entry['seed']}, of {full}: "
                    "their settings differ, so keep the folders apart"
                )
        _check_fit(root, other, name, preset, known_keys=set(known.values()))
        found[name, preset] = entries
    return found


def check_other_seeds(ours: Sequence[Run], theirs: Sequence[Run]) -> None:
    """Raise ConfigError if two runs that differ in the seed alone, listed or not, were trained on different data."""
    by_settings: dict[str, list[Run]] = {key(run.config | {"seed": None}): [] for run in theirs}
    for run in (*ours, *theirs):
        by_settings.get(key(run.config | {"seed": None}), []).append(run)
    for runs in by_settings.values():
        check_same_data(runs, "keep the folders apart")


def check_same_code(ours: Sequence[Run], theirs: Sequence[Run]) -> None:
    """Raise ConfigError if the keys of two folders would merge different versions of the user's code, or split one."""
    if conflict := first_conflict(ours, theirs):
        one, other, name = conflict
        raise ConfigError(
            f"{one.file} and {other.file} have the same hash of their code, but differ in its input {name}: keep the "
            "folders apart"
        )
    if split := first_split(ours, theirs):
        raise ConfigError(
            f"{split[0].file} and {split[1].file} are runs of the same code under two hashes, so they would not count "
            "as seeds of one configuration: keep the folders apart, or train the missing seeds in one of them"
        )
    saved: dict[str, list[Run]] = {}
    for run in ours:
        if str(run.config.get("method")).startswith("python:"):
            saved.setdefault(key(run.config | {"seed": None}), []).append(run)
    for other in theirs:
        for one in saved.get(key(other.config | {"seed": None}), ()):
            if part := fingerprint_difference(one, other):
                raise ConfigError(
                    f"{one.file} and {other.file} have the same name and settings, but another {part}: keep the "
                    "folders apart"
                )


def fingerprint_difference(one: Run, other: Run) -> str | None:
    """Return what is known to differ between two runs from Python. Those of version 0.9 have no fingerprint."""
    extras = [run.meta.get("extra", {}) for run in (one, other)]
    if extras[0].get("parameters") != extras[1].get("parameters"):
        return "number of parameters"
    here, there = (extra.get("fingerprint") for extra in extras)
    return None if None in (here, there) else min((part for part, _ in here.items() ^ there.items()), default=None)


def _check_fit(root: Path, other: Path, name: str, preset: str, *, known_keys: set[str]) -> None:
    """Raise ConfigError unless the runs that two folders list for an experiment can share a table."""
    # A copy of a results folder inherits the lists of its unfinished experiments, so the absence of these runs is no
    # sign of damage. A packed list is different: all its runs were complete when it was packed.
    is_packed = lists(other, name)[preset].suffix == ".jsonl"
    planned = set() if is_packed else known_keys - RunStore(other).stored_keys()
    theirs = load_experiment(other, f"{name}.{preset}", skip=planned)
    ours = [(entry["label"], entry["seed"], run) for entry, run in listed_runs(root, name, preset)]
    configs = {label: run.config for label, _, run in ours}
    for label, seed, run in theirs:
        if run.config.get("seed", seed) != seed:
            raise ConfigError(
                f"{other} lists a run of seed {run.config['seed']} as seed {seed}: run {name} there again"
            )
        if differing := differing_settings(run.config, configs.get(label, run.config)):
            raise ConfigError(
                f"{root} and {other} have different runs for {label!r}, seed {seed}, of {name}.{preset}: their "
                f"settings differ in {', '.join(differing)}, so keep the folders apart"
            )
    check_same_data((run for *_, run in (*ours, *theirs)), "keep the folders apart")
