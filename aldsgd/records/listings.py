"""Which runs an experiment is made of: the list that its script writes, and that tables and figures read."""

import contextlib
import glob
import json
import os
import warnings
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from aldsgd.records.keys import canonical, key
from aldsgd.records.packed import instead
from aldsgd.records.runs import Run, as_written, write
from aldsgd.records.same_data import DifferentData, check_same_data, differing_settings
from aldsgd.records.sharing import Forbidden, locked
from aldsgd.records.store import LISTED, RunStore, check_folder, open_log
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import permitted, user_path


class MissingRuns(ConfigError):
    """An experiment was not run, or not all of it."""


class NoExperiments(ConfigError):
    """A results folder has no list of runs."""


#: (label of the curve or row, seed, run)
Listed = tuple[str, int, Run]


#: Presets, from the one that says least about the paper; long has the paper's epochs, but few seeds.
PRESETS = ("smoke", "cpu", "long", "mid", "paper")


def lists(root: Path | str, name: str) -> dict[str, Path]:
    """Preset -> the file that lists an experiment's runs of it, the preset that says most about the paper last.

    The preset that was listed first has ``experiments/NAME.json``, another ``NAME.PRESET.json``. Packed runs are listed
    by ``NAME.PRESET.jsonl``, until a command lists others. Raises ConfigError where NAME.json is damaged.
    """
    folder = user_path(root) / "experiments"
    paths = [path for suffix in ("jsonl", "json") for path in folder.glob(f"{glob.escape(name)}.*.{suffix}")]
    found = {path.name.split(".")[1]: path for path in paths if LISTED.fullmatch(path.name)}
    if (first := folder / f"{name}.json").exists():
        found[_read(first)["preset"]] = first
    return {preset: found[preset] for preset in sorted(found, key=lambda preset: (*PRESETS, preset).index(preset))}


def names(root: Path | str) -> list[str]:
    """Every experiment that is listed. Raises ConfigError where there is none, as in a mistyped folder."""
    if not user_path(root).is_dir():
        raise ConfigError(f"there is no results folder {root}: name one with --results, or run an experiment first")
    for folder in (user_path(root), user_path(root) / "experiments"):
        if os.path.isdir(folder) and not permitted(folder, os.R_OK | os.X_OK):
            raise Forbidden(folder)
    found = {
        match[1] for path in (user_path(root) / "experiments").glob("*.json*") if (match := LISTED.fullmatch(path.name))
    }
    if not found and any((user_path(root) / "runs").glob("*.json")):
        raise NoExperiments(
            f"{root} holds runs, but no finished experiment: repeat the command that trained them, or compare them "
            f"with {call('compare', results=root)}"
        )
    if not found and any((user_path(root) / "checkpoints").glob("*")):
        raise NoExperiments(f"no run has finished in {root}: repeat the training command to resume it")
    if not found:
        raise NoExperiments(f"no experiment has been run in {root}: start with {call('quickstart', results=root)}")
    return sorted(found)


def shown(root: Path | str, name: str, preset: str) -> str:
    """What the runs of a preset are called where an experiment is asked for: NAME, or NAME.PRESET where NAME is a
    preset that says more about the paper."""
    return name if [*lists(root, name)][-1:] == [preset] else f"{name}.{preset}"


def path_of(root: Path | str, name: str, preset: str) -> Path:
    """Where ``write_experiment`` lists the runs of a preset."""
    first = user_path(root) / "experiments" / f"{name}.json"
    try:
        found = lists(root, name)
    except Forbidden:
        raise
    except ConfigError:  # a damaged list is written anew
        return first
    listed = found.get(preset, first)
    taken = listed.suffix == ".jsonl" or (preset not in found and first in found.values())
    return first.with_name(f"{name}.{preset}.json") if taken else listed


def check_experiment(root: Path | str, name: str, preset: str) -> None:
    """Raise ConfigError unless ``write_experiment`` can list runs of this preset; call it before any training."""
    path = path_of(root, name, preset)
    check_folder(path.parent, user_path(root))
    if path.is_dir():
        raise ConfigError(f"{path} is a folder, where the list of runs should be: move it away")
    for listing in (path, path.with_name(f"{name}.{preset}.jsonl")):
        if listing.exists() and not permitted(listing, os.R_OK):
            raise Forbidden(listing)


def write_experiment(
    root,
    name: str,
    preset: str,
    entries: Iterable[tuple[str, int, Mapping]],
    conditions: Mapping[str, str] | None = None,
) -> Path:
    """Write which runs the tables and figures of an experiment are made of, and return the file (``lists``).

    ``entries`` holds (label, seed, configuration) triples; the label names the curve or the row. ``conditions``: label
    -> under which condition its runs were made, where that does not follow from their configurations, such as where
    each method has a learning rate of its own. Written atomically; packed runs that are listed so already are left as
    they are. Raises ConfigError if it cannot be written, or a label has the same seed twice.

    Complete runs of other seeds stay in the list, so that jobs with one seed each add up to one table. Those with
    other settings or other data are left out, with a warning.
    """
    root, entries = user_path(root), list(entries)
    runs = [
        {"label": label, "seed": int(seed), "key": key(config)}
        | ({"condition": conditions[label]} if conditions and label in conditions else {})
        for label, seed, config in entries
    ]
    if _repeated(runs):
        raise ConfigError(f"experiment {name} lists a label twice with the same seed: give each run its own label")
    check_experiment(root, name, preset)
    listed_runs(root, name, preset)  # read them now, so that the lock is held only briefly
    with locked(_list_lock(root, name)):
        configs = {label: config for label, _, config in entries}
        return write_list(root, name, preset, _with_other_seeds(root, name, preset, runs, configs))


def add_to_list(root: Path, name: str, preset: str, runs: list[dict]) -> Path:
    """Write a list from ``joined``, and keep the entries that another job has added since."""
    check_experiment(root, name, preset)
    with locked(_list_lock(root, name)):
        present = read_experiment(root, f"{name}.{preset}")["runs"] if preset in lists(root, name) else []
        given = {(run["label"], run["seed"]) for run in runs}
        added = [_without_none(run) for run in present if (run["label"], run["seed"]) not in given]
        return write_list(root, name, preset, runs + added)


def _list_lock(root: Path, name: str) -> Path:
    """Return the lock to hold between reading an experiment's list and replacing it."""
    return root / "experiments" / f".{name}.lock"


def listed_runs(root: Path, name: str, preset: str) -> list[tuple[dict, Run]]:
    """Return the entries of a list whose runs are complete, each with its run; none if there is no readable list."""
    try:
        entries = read_experiment(root, f"{name}.{preset}")["runs"]
    except ConfigError:
        return []
    runs = RunStore(root).found([entry["key"] for entry in entries])
    return [(entry, runs[entry["key"]]) for entry in entries if entry["key"] in runs]


def _with_other_seeds(
    root: Path, name: str, preset: str, runs: list[dict], configs: Mapping[str, Mapping]
) -> list[dict]:
    """Add to a new list the runs of other seeds from the present one. ``configs``: a configuration of each label."""
    listed, seeds = listed_runs(root, name, preset), {entry["seed"] for entry in runs}
    by_seed: dict[int, list[tuple[dict, Run]]] = {}
    for entry, run in listed:
        if entry["seed"] not in seeds and entry["label"] in configs:
            by_seed.setdefault(entry["seed"], []).append((entry, run))
    if not by_seed:
        return runs

    new_runs = list(RunStore(root).found([entry["key"] for entry in runs]).values())
    conditions = {entry["label"]: entry.get("condition") for entry in runs}
    kept, left_out = [], dict[str, list[int]]()
    for seed, pairs in by_seed.items():
        differing = {field for entry, run in pairs for field in differing_settings(run.config, configs[entry["label"]])}
        reason = f"other settings ({', '.join(sorted(differing))})" if differing else None
        try:
            check_same_data([*new_runs, *(run for _, run in pairs)])
        except DifferentData:
            reason = reason or "different data"
        if reason:
            left_out.setdefault(reason, []).append(seed)
        else:
            kept += [_without_none(entry | {"condition": conditions[entry["label"]]}) for entry, _ in pairs]
    for reason, others in left_out.items():
        warnings.warn(
            f"the table of {name} no longer includes seed{'s' if others[1:] else ''} {', '.join(map(str, others))}, "
            f"trained with {reason}; the runs stay in {root}",
            stacklevel=3,
        )
    present = [_without_none(entry) for entry, _ in listed]
    if sorted(map(canonical, present)) == sorted(map(canonical, runs + kept)):
        return present  # nothing is new, so a packed list stays packed
    return sorted(runs + kept, key=lambda entry: entry["seed"]) if kept else runs


def _without_none(entry: dict) -> dict:
    return {field: value for field, value in entry.items() if value is not None}


def write_list(root: Path, name: str, preset: str, runs: list[dict]) -> Path:
    """Write a list of runs, unless they are packed and listed so already; returns its file."""
    check_experiment(root, name, preset)
    path = path_of(root, name, preset)
    packed = path.with_name(f"{name}.{preset}.jsonl")
    with contextlib.suppress(ConfigError):  # where there is none, or it is damaged
        if not path.exists() and _read(packed)["runs"] == [{"condition": None} | run for run in runs]:
            return packed
    text = json.dumps({"experiment": name, "preset": preset, "runs": runs}, indent=1) + "\n"
    write({path: text}, ": choose another --results")
    return path


def joined(root: Path, other: Path) -> dict[tuple[str, str], list[dict]]:
    """(experiment, preset) of all that another folder lists -> the runs listed here or there, as for ``write_list``.

    Raises ConfigError if a run of the other folder is damaged, if it lacks a run that only it lists, or if runs that
    would share a table differ in their data, or in their settings under one label.
    """
    found = {}
    for name, preset in [(one, preset) for one in names(other) for preset in lists(other, one)]:
        full = f"{name}.{preset}"
        runs = read_experiment(root, full)["runs"] if preset in lists(root, name) else []
        known = {(run["label"], run["seed"]): run["key"] for run in runs}
        for run in read_experiment(other, full)["runs"]:
            if (key_here := known.get((run["label"], run["seed"]))) is None:
                runs.append(run)
            elif key_here != run["key"]:
                raise ConfigError(
                    f"{root} and {other} have different runs for {run['label']!r}, seed {run['seed']}, of {full}: "
                    "their settings differ, so keep the folders apart"
                )
        _check_fit(root, other, name, preset)
        found[name, preset] = [_without_none(run) for run in runs]
    return found


def _planned_keys(root: Path, other: Path, name: str, preset: str) -> set[str]:
    """Return the keys that ``root`` lists for an experiment and that were never trained in ``other``.

    A copy of a results folder inherits the lists of its unfinished experiments, so the absence of these runs is no
    sign of damage. A packed list is different: all its runs were complete when it was packed.
    """
    if preset not in lists(root, name) or lists(other, name)[preset].suffix == ".jsonl":
        return set()
    listed_keys = {entry["key"] for entry in read_experiment(root, f"{name}.{preset}")["runs"]}
    return listed_keys - RunStore(other).stored_keys()


def _check_fit(root: Path, other: Path, name: str, preset: str) -> None:
    """Raise ConfigError unless the runs that two folders list for an experiment can share a table."""
    theirs = load_experiment(other, f"{name}.{preset}", skip=_planned_keys(root, other, name, preset))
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


def read_experiment(root: Path | str, name: str) -> dict:
    """What ``write_experiment`` wrote of the preset that says most about the paper, or of the one that "NAME.PRESET"
    names. Raises ConfigError, naming the command, if there is none."""
    name, _, preset = name.partition(".")
    found = lists(root, name)
    if not found or (preset and preset not in found):
        path = user_path(root) / "experiments" / f"{name}.json"
        command = call(name, *(["--preset", preset] if preset else ()), results=root)
        raise MissingRuns(f"{path} is not there: make it with {command}")
    return _read(found[preset] if preset else [*found.values()][-1])


def _read(path: Path) -> dict:
    """A list of runs, packed or not. Raises ConfigError where it is damaged."""
    name, preset = (*path.name.split("."), "")[:2]
    if os.path.isfile(path) and not permitted(path, os.R_OK):
        raise Forbidden(path)
    try:
        if path.suffix == ".jsonl":
            log = open_log(path)
            listing = {"preset": preset, "runs": log.listed if log else []}
        else:
            listing = json.loads(as_written(path))
        runs = [
            {"label": entry["label"], "seed": entry["seed"], "key": entry["key"], "condition": entry.get("condition")}
            for entry in listing["runs"]
        ]
        kinds = {tuple(type(value) for value in list(entry.values())[:3]) for entry in runs}
        named = all(isinstance(entry["condition"], str | None) for entry in runs)
        if kinds == {(str, int, str)} and named and not _repeated(runs):
            return {"experiment": name, "preset": str(listing["preset"]), "runs": runs}
    except (OSError, LookupError, TypeError, RecursionError, UnicodeError, json.JSONDecodeError):
        pass
    rows = path.with_suffix(".csv")
    hurt = f"{rows} is gone" if path.suffix == ".jsonl" and not rows.exists() else f"{path} is damaged"
    raise ConfigError(f"{hurt}: restore the original file, or recreate it with {call(name, results=path.parents[1])}")


def _repeated(runs: list[dict]) -> bool:
    return len({(run["label"], run["seed"]) for run in runs}) < len(runs)


def load_experiment(root, name: str, partial: bool = False, *, skip: Collection[str] = ()) -> list[Listed]:
    """(label, seed, run) of every run of an experiment, in the order in which it was listed.

    Raises ConfigError, naming the command that makes them, when a listed run is missing or incomplete; where
    ``partial``, such runs are left out, and only a list without any complete run raises. Also raises if the runs
    were trained on different copies of their data. Runs whose keys are in ``skip`` are treated as not listed.
    """
    listing, store = read_experiment(root, name), RunStore(root)
    entries = [entry for entry in listing["runs"] if entry["key"] not in skip]
    runs = store.found([entry["key"] for entry in entries])
    found = [(entry["label"], entry["seed"], runs.get(entry["key"])) for entry in entries]
    complete = [entry for entry in found if entry[2] is not None]
    check_same_data((run for *_, run in complete), "remove those of one copy, and train them again")
    if len(complete) == len(found) or (partial and complete):
        return complete
    label, seed, _ = next(entry for entry in found if entry[2] is None)
    command = f"make them with {call(listing['experiment'], '--preset', listing['preset'], results=root)}"
    raise MissingRuns(
        f"{len(found) - len(complete)} of {len(found)} runs of {name} are missing or altered in {root} (first: "
        f"{label}, seed {seed}): {instead(root, command)}"
    )
