"""Read and write the list of an experiment's runs, which its tables and figures are made of."""

import json
import os
import re
import warnings
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from aldsgd.records.keys import canonical, key
from aldsgd.records.other_seeds import entries_from_runs, fitting_seeds
from aldsgd.records.packed import instead, is_entry
from aldsgd.records.runs import Run, as_written, keep_copy, visible_files, write
from aldsgd.records.same_data import check_same_data
from aldsgd.records.sharing import Forbidden, locked
from aldsgd.records.store import LISTED, RunStore, check_folder, open_log, unchanged
from aldsgd.support.commands import call, call_for_list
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
#: Up to version 0.12, the lists of the extended studies had these names. A folder that has such a list keeps its files.
_FORMER_NAMES = {
    former + edited: f"{name}_extended{edited}"
    for name in "main_result final_accuracy convergence sparsity communication ablation baseline_audit".split()
    for former in ["published" if name == "main_result" else name]
    for edited in ("", "_edited")
}


def lists(root: Path | str, name: str) -> dict[str, Path]:
    """Return preset -> the file that lists an experiment's runs, in the order of ``PRESETS``.

    The preset that was listed first has ``experiments/NAME.json``, another ``NAME.PRESET.json``. Packed runs are listed
    by ``NAME.PRESET.jsonl``, until a command lists others. A damaged list is left out with a warning, so that the
    command that rebuilds it can start.
    """
    found = {}
    for path in _list_files(root, name):
        if _is_damaged(path):
            warnings.warn(_damage_message(path), stacklevel=1)
        else:
            found[_preset_of(path)] = path
    return {preset: found[preset] for preset in sorted(found, key=lambda preset: (*PRESETS, preset).index(preset))}


def names(root: Path | str) -> list[str]:
    """Return every experiment that is listed. Raises ConfigError if there is none, or if a list is damaged."""
    folder = user_path(root)
    if not folder.is_dir():
        raise ConfigError(f"{no_such_folder(root)}: name one with --results, or run an experiment first")
    if found := listed_names(folder):
        if damaged := [path for name in found for path in _list_files(folder, name) if _is_damaged(path)]:
            raise ConfigError(_damage_message(damaged[0]))
        return found
    if visible_files(folder / "runs", "*.json"):
        raise NoExperiments(
            f"{root} holds runs, but no finished experiment: repeat the command that trained them, or compare them "
            f"with {call('compare', results=root)}"
        )
    if visible_files(folder / "checkpoints"):
        raise NoExperiments(f"no run has finished in {root}: repeat the training command to resume it")
    raise NoExperiments(f"no experiment has been run in {root}: start with {call('quickstart', results=root)}")


def no_such_folder(root: Path | str) -> str:
    """Begin the message about a missing results folder. The page prints PATH/TO in place of the folders around it."""
    return f"there is no results folder {root}" + " (replace PATH/TO by where it lies)" * ("PATH/TO" in str(root))


def listed_names(root: Path) -> list[str]:
    """Return every experiment that is listed; none if the folder has only single runs, or does not exist."""
    for folder in (root, root / "experiments"):
        if os.path.isdir(folder) and not permitted(folder, os.R_OK | os.X_OK):
            raise Forbidden(folder)
    return sorted(unchanged(_lists_in, root / "experiments") or ())


def all_lists(root: Path) -> dict[tuple[str, str], Path]:
    """Return (experiment, preset) -> file, for every readable list in a folder."""
    return {(name, preset): path for name in listed_names(root) for preset, path in lists(root, name).items()}


def shown(root: Path | str, name: str, preset: str) -> str:
    """Return the name by which a preset's runs are asked for: NAME for the largest preset, otherwise NAME.PRESET."""
    return name if [*lists(root, name)][-1:] == [preset] else f"{name}.{preset}"


def read_experiment(root: Path | str, name: str) -> dict:
    """Return the list of "NAME.PRESET", or of the largest preset of "NAME".

    Raises ConfigError, naming the command that writes it, if there is none or it is damaged.
    """
    name, _, preset = name.partition(".")
    check_undamaged(root, name, preset)
    found = lists(root, name)
    if not found or (preset and preset not in found):
        path = user_path(root) / "experiments" / f"{name}.json"
        raise MissingRuns(f"{path} is not there: make it with {call_for_list(name, preset, results=root)}")
    preset = preset or [*found][-1]
    entries = _entries(user_path(root), found[preset])
    return {"experiment": name, "preset": preset, "runs": [{"condition": None} | entry for entry in entries]}


def check_undamaged(root: Path | str, name: str, preset: str = "") -> None:
    """Raise ConfigError if a preset, or without one any preset, has a damaged list and no readable one."""
    files = _list_files(root, name)
    readable = {_preset_of(path) for path in files if not _is_damaged(path)}
    for path in filter(_is_damaged, files):
        damaged = _preset_of(path) or preset
        if damaged not in readable and preset in ("", damaged):
            raise ConfigError(_damage_message(path))


def load_experiment(root: Path | str, name: str, *, skip: Collection[str] = ()) -> list[Listed]:
    """Return (label, seed, run) of every run of an experiment, in the order in which it was listed.

    Raises ConfigError, naming the command that makes them, when a listed run is missing or incomplete. Also raises
    if the runs were trained on different copies of their data. The keys in ``skip`` are treated as not listed.
    """
    listing = read_experiment(root, name)
    entries = [entry for entry in listing["runs"] if entry["key"] not in skip]
    runs = RunStore(root).found({entry["key"] for entry in entries})
    complete = [(entry["label"], entry["seed"], runs[entry["key"]]) for entry in entries if entry["key"] in runs]
    check_same_data((run for *_, run in complete), "remove those of one copy, and train them again")
    if len(complete) == len(entries):
        return complete
    first = next(entry for entry in entries if entry["key"] not in runs)
    command = f"make them with {call_for_list(listing['experiment'], listing['preset'], results=root)}"
    raise MissingRuns(
        f"{len(entries) - len(complete)} of {len(entries)} runs of {name} are missing or altered in {root} (first: "
        f"{first['label']}, seed {first['seed']}): {instead(root, command)}"
    )


def listed_runs(root: Path, name: str, preset: str) -> list[tuple[dict, Run]]:
    """Return the entries of a list whose runs are complete, each with its run; none if there is no readable list."""
    entries = _present_entries(root, name, preset)
    runs = RunStore(root).found({entry["key"] for entry in entries})
    return [(entry, runs[entry["key"]]) for entry in entries if entry["key"] in runs]


def check_experiment(root: Path | str, name: str, preset: str) -> None:
    """Raise ConfigError unless ``write_experiment`` can list runs of this preset; call it before any training."""
    path = _path_to_write(root, name, preset)
    check_folder(path.parent, user_path(root))
    if path.is_dir():
        raise ConfigError(f"{path} is a folder, where the list of runs should be: move it away")


def write_experiment(
    root: Path | str,
    name: str,
    preset: str,
    entries: Iterable[tuple[str, int, Mapping]],
    conditions: Mapping[str, str] | None = None,
) -> Path:
    """Write the list of an experiment's runs, and return its file.

    Runs of other seeds stay in the list, so that jobs with one seed each add up to one table. Those with other settings
    or other data are left out, with a warning. If the present list is damaged, the other seeds are found among the
    stored runs.

    Args:
        root: The results folder.
        name: The experiment.
        preset: The scale of its runs.
        entries: (label, seed, configuration) of each run. The label names its curve or row.
        conditions: Label -> the group within which it is compared, if that does not follow from the configurations.
    """
    root, entries = user_path(root), list(entries)
    runs: list[dict] = [
        {"label": label, "seed": int(seed), "key": key(config), "condition": (conditions or {}).get(label)}
        for label, seed, config in entries
    ]
    if _has_repeats(runs):
        raise ConfigError(f"experiment {name} lists a label twice with the same seed: give each run its own label")
    check_experiment(root, name, preset)
    configs, store = {label: config for label, _, config in entries}, RunStore(root)
    with lists_locked(root):
        earlier, path = _present_entries(root, name, preset), _path_to_write(root, name, preset)
        if path.exists() and _is_damaged(path):
            earlier = [*{_place(entry): entry for entry in earlier + entries_from_runs(store, configs)}.values()]
            warnings.warn(
                f"{path} was damaged, and is rebuilt from the runs of preset {preset} that can be read; to list a run "
                "that you restore later, repeat the command with its seed",
                stacklevel=2,
            )
        packed_keys = {entry["key"] for entry in _packed_entries(root, name, preset)}
        kept, left_out = fitting_seeds(store, runs, earlier, configs=configs, packed_keys=packed_keys)
        for reason in dict.fromkeys(left_out.values()):
            seeds = [str(seed) for seed in left_out if left_out[seed] == reason]
            warnings.warn(
                f"the table of {name} no longer includes seed{'s' if seeds[1:] else ''} {', '.join(seeds)}, {reason}; "
                f"no run is deleted from {root}",
                stacklevel=2,
            )
        if kept and sorted(map(canonical, _stored(earlier))) == sorted(map(canonical, _stored(runs + kept))):
            runs = earlier  # nothing is new, so a packed list stays packed
        elif kept:
            runs = sorted(runs + kept, key=lambda entry: entry["seed"])
        return write_list(root, name, preset, runs)


def lists_locked(root: Path) -> AbstractContextManager[None]:
    """Return the lock to hold between reading a folder's lists or logs and replacing them."""
    return locked(root / "experiments" / ".lock")


def write_list(root: Path, name: str, preset: str, runs: Sequence[Mapping]) -> Path:
    """Write a list of runs, unless they are packed and listed so already, and return its file."""
    check_experiment(root, name, preset)
    path, entries = _path_to_write(root, name, preset), _stored(runs)
    packed = packed_path(root, name, preset)
    if not path.exists() and packed.exists() and _packed_entries(root, name, preset) == entries:
        return packed
    if path.exists() and _is_damaged(path):
        keep_copy([path])
    text = json.dumps({"experiment": name, "preset": preset, "runs": entries}, indent=1) + "\n"
    write({path: text}, ": choose another --results")
    return path


def _list_files(root: Path | str, name: str) -> list[Path]:
    """Return an experiment's lists. Of those with one preset, the last one counts."""
    folder = user_path(root) / "experiments"
    paths = (unchanged(_lists_in, folder) or {}).get(name, [])
    for path in paths:
        if not permitted(path, os.R_OK):
            raise Forbidden(path)
    return paths


def _lists_in(folder: Path) -> dict[str, list[Path]]:
    found: dict[str, list[Path]] = {}
    for path in sorted(
        visible_files(folder, "*.json*"), key=lambda path: (path.suffix == ".json", -len(path.suffixes))
    ):
        if (match := LISTED.fullmatch(path.name)) and (match[2] or path.suffix == ".json") and os.path.isfile(path):
            found.setdefault(_name_of(path), []).append(path)
    return found


def packed_path(root: Path | str, name: str, preset: str) -> Path:
    """Return the ``.jsonl`` file that has, or will have, the packed list of a preset."""
    stems = [name, *(path.name.partition(".")[0] for path in _list_files(root, name))]
    paths = [user_path(root) / "experiments" / f"{stem}.{preset}.jsonl" for stem in reversed(stems)]
    return next(filter(os.path.exists, paths), paths[0])


def _path_to_write(root: Path | str, name: str, preset: str) -> Path:
    own, files = packed_path(root, name, preset).with_suffix(".json"), _list_files(root, name)
    first = own.with_name(f"{own.name.partition('.')[0]}.json")
    if first in files and _preset_of(first) == preset:
        return first
    if own in files or (first in files and _preset_of(first)):
        return own
    return own if first not in files and own.with_suffix(".jsonl") in files else first


def _name_of(path: Path) -> str:
    stem = path.name.partition(".")[0]
    return _FORMER_NAMES.get(stem, stem)


def _preset_of(path: Path) -> str:
    """Return the preset of a list. That of a damaged NAME.json may be unknown, and is then empty."""
    if path.name.count(".") == 2:
        return path.name.split(".")[1]
    if listing := unchanged(_parse_list, path):
        return listing["preset"]
    with suppress(OSError):
        if match := re.search(r'"preset": "(\w+)"', as_written(path)):
            return match[1]
    return ""


def _parse_list(path: Path) -> dict | None:
    """Return the preset and the entries of a list that is not packed, or None if it is damaged."""
    text = as_written(path)
    with suppress(LookupError, TypeError, RecursionError, ValueError):
        listing = json.loads(text)
        if listing["runs"] and all(map(is_entry, listing["runs"])) and not _has_repeats(listing["runs"]):
            return {"preset": str(listing["preset"]), "runs": _stored(listing["runs"])}
    return None


def _is_damaged(path: Path) -> bool:
    if path.suffix == ".jsonl":
        log = open_log(path)
        return log is None or not (any(log.listed) or log.entries)
    return unchanged(_parse_list, path) is None


def _damage_message(path: Path) -> str:
    command = call_for_list(_name_of(path), _preset_of(path), results=path.parents[1])
    return f"{path} is damaged: restore the original file, or rebuild it by repeating the training command, {command}"


def _entries(root: Path, path: Path) -> list[dict]:
    """Return the entries of a readable list.

    A list that was written while the packed log could not be read lacks the seeds of that log, so they are added here.
    """
    name, preset, store = _name_of(path), _preset_of(path), RunStore(root)
    packed = _packed_entries(root, name, preset)
    if path.suffix == ".jsonl":
        return packed
    entries = (unchanged(_parse_list, path) or {}).get("runs", [])
    if {entry["seed"] for entry in packed} <= {entry["seed"] for entry in entries}:
        return entries
    runs = store.found({entry["key"] for entry in entries})
    configs = {entry["label"]: runs[entry["key"]].config for entry in entries if entry["key"] in runs}
    kept, _ = fitting_seeds(store, entries, packed, configs=configs, packed_keys={entry["key"] for entry in packed})
    return sorted(entries + _stored(kept), key=lambda entry: entry["seed"]) if kept else entries


def _present_entries(root: Path, name: str, preset: str) -> list[dict]:
    """Return what is known of a preset's list, whichever of its files can be read."""
    readable = [path for path in _list_files(root, name) if not _is_damaged(path) and _preset_of(path) == preset]
    return list(_entries(root, readable[-1]) if readable else _packed_entries(root, name, preset))


def _packed_entries(root: Path, name: str, preset: str) -> list[dict]:
    log = open_log(packed_path(root, name, preset))
    if log is None:
        return []
    RunStore(root).warn_about_lost_records(log)
    return _stored(log.entries)


def _stored(entries: Iterable[Mapping]) -> list[dict]:
    """Return entries as a list stores them."""
    fields = ("label", "seed", "key", "condition")
    return [{field: entry[field] for field in fields if entry.get(field) is not None} for entry in entries]


def _place(entry: Mapping) -> tuple[str, int]:
    return entry["label"], entry["seed"]


def _has_repeats(entries: Sequence[Mapping]) -> bool:
    return len(set(map(_place, entries))) < len(entries)
