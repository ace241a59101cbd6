"""The one store of runs: a CSV and a JSON beside it for every trained configuration, until its experiment is packed.

A run counts as complete only when its JSON parses, says so, and carries the SHA-256 of the CSV that lies
beside it, so a file that a crash left half-written is never mistaken for a result. Columns and fields are
explained in ``results/FORMAT.md``. Nothing here imports torch.
"""

import json
import os
import re
import time
import uuid
import warnings
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aldsgd.records.keys import key, stem
from aldsgd.records.packed import ALTERED, Log, is_recorded
from aldsgd.records.runs import FORMAT, Run, as_written, is_stray, keep_copy, visible_files
from aldsgd.records.sharing import Forbidden, skip_forbidden, still_forbidden
from aldsgd.support.errors import ConfigError, amount, checked_format, writing
from aldsgd.support.paths import user_path

if TYPE_CHECKING:
    from aldsgd.records.writer import RunWriter

#: Nanoseconds after which a file counts as settled: a younger one may change again without a newer time of change.
SETTLED = 2_000_000_000

#: Names of the files that list an experiment's runs; file managers and sync clients keep copies under others.
LISTED = re.compile(r"([^.()]+)(?:\.(\w+))?\.jsonl?")
#: One of the two files of a log, and suffix -> that of the other.
HALF, HALVES = re.compile(r"([^.()]+\.\w+)(\.csv|\.jsonl)"), {".csv": ".jsonl", ".jsonl": ".csv"}

#: (function, file or folder) -> (what tells whether it changed, what the function made of it), for all stores of this
#: process.
_KNOWN: dict[tuple[Callable, Path], tuple[tuple, Any]] = {}


def unchanged[T](make: Callable[[Path], T], path: Path, beside: Path | None = None, replaced: bool = False) -> T | None:
    """``make(path)`` of a file or a folder, made again only where it, or the file beside it, has changed.

    None where both are gone. replaced: whether the files are always replaced as a whole, so that young ones are others.
    """
    try:
        files = [file for file in (path, beside) if file and file.exists()] or [path]
        state = tuple((one.st_ino, one.st_size, one.st_mtime_ns, one.st_ctime_ns) for one in map(os.stat, files))
        known = _KNOWN.get((make, path))
        if known is not None and known[0] == state:
            return known[1]
        made = make(path)
    except PermissionError as error:
        skip_forbidden(Path(error.filename or path))
        return None
    except OSError:
        return None
    if made is not None and (replaced or time.time_ns() - max(max(times) for _, _, *times in state) > SETTLED):
        _KNOWN[make, path] = state, made
    return made


class RunStore:
    """The runs under ``root/runs``, and packed ones under ``root/experiments``. Opening a store writes nothing.

    Args:
        root: the results folder; it need not exist yet.
    """

    def __init__(self, root: Any):
        self.root = user_path(root)
        self.folder, self.lists = self.root / "runs", self.root / "experiments"

    def stem(self, config: Mapping) -> str:
        """File name without suffix: data set, method and key."""
        return stem(config)

    def checkpoint_folder(self, config: Mapping) -> Path:
        """Return the folder in which a run keeps its checkpoints until it has finished."""
        return self.root / "checkpoints" / stem(config)

    def check_writable(self) -> None:
        """Raise ConfigError unless files can be made in the folder of runs (which is created)."""
        check_folder(self.folder, self.root)

    def load(self, config: Mapping) -> Run | None:
        """The complete run of this configuration, or None (absent, half-written or altered).

        Raises ConfigError when the file of that name belongs to another configuration, or may not be read.
        """
        path = self.folder / f"{self.stem(config)}.json"
        run_key = path.stem.rpartition("-")[2]
        run = self._read(path) or self._packed([run_key]).get(run_key)
        if run is None and (forbidden := self._forbidden(path)):
            raise Forbidden(forbidden[0])  # training it again would replace somebody's run
        return run

    def _forbidden(self, path: Path) -> list[Path]:
        """Return those of a run's two files that may not be read."""
        return [file for file in still_forbidden(self.root) if file in (path, path.with_suffix(".csv"))]

    def runs(self) -> list[Run]:
        """Every complete run, each once, in the order of the names of their own files; unfinished ones are left out."""
        found = self.found(self.stored_keys())
        for path in visible_files(self.lists, "*.jsonl"):
            if LISTED.fullmatch(path.name) and (log := open_log(path)):
                self.warn_about_lost_records(log)
        return sorted(found.values(), key=lambda run: run.stem)

    def find(self, run_key: str) -> Run | None:
        """The complete run with this key, whatever its data set and method, or None."""
        return self.found([run_key]).get(run_key)

    def found(self, keys: Collection[str]) -> dict[str, Run]:
        """Key -> run, of those keys that have a complete one; for many, much quicker than one after another."""
        paths, loose = self._paths(), {}
        for run_key in paths.keys() & keys:
            if (run := next(filter(None, map(self._read, paths[run_key])), None)) is not None:
                loose[run_key] = run
        # Asked last, because a run is in its log before its own files go.
        found = self._packed([run_key for run_key in keys if run_key not in loose]) | loose
        logs = self._logs()
        homes = (paths.get(run_key) or logs.get(run_key) for run_key in keys if run_key not in found)
        lost = sorted(files[0] for files in homes if files)
        if lost := [path for path in lost if path.with_suffix(".csv") not in ALTERED and not self._forbidden(path)]:
            warnings.warn(
                f"{lost[0]} or its CSV is damaged or gone, and {len(lost)} runs are left out: restore the original "
                "files",
                stacklevel=2,
            )
        return found

    def warn_about_lost_records(self, log: Log) -> None:
        """Warn if a log has the rows of runs whose record is gone, from its own ``.jsonl`` file or from another."""
        paths, logs = self._paths(), self._logs()
        lost = {entry["key"]: entry for entry in log.entries if entry["key"] not in logs and entry["key"] not in paths}
        if lost:
            home = next(iter(lost.values())).get("record", log.path.stem)
            warnings.warn(
                f"{self.lists / home}.jsonl lacks the records of {amount(len(lost), 'run')} in {log.rows_path.name}, "
                "which are left out: restore the original file, or train them again",
                stacklevel=1,
            )

    def add(self, run: Run) -> Path:
        """Write a complete run to files of its own, and return its CSV. Files that are in the way are kept."""
        path = self.folder / f"{run.stem}.csv"
        if path.exists() and not run.is_same(self._read(path.with_suffix(".json"))):
            keep_copy([path, path.with_suffix(".json")])
        return run.lay_out(self.folder)

    def stored_keys(self) -> set[str]:
        """Return the keys of all runs that were finished here, including those whose files are now damaged."""
        return self._paths().keys() | self._logs().keys()

    def writer(
        self,
        config: Mapping,
        environment: Mapping,
        metrics: Sequence[str] = ("accuracy",),
        also: Sequence[str] = (),
        virtual: bool = False,
        of_method: Sequence[str] = (),
    ) -> "RunWriter":
        """A context manager that records one run (RunWriter); ``environment`` as from ``environment()``."""
        from aldsgd.records.writer import RunWriter, columns  # reading runs does not need it

        return RunWriter(self, config, environment, columns(metrics, also, virtual, of_method))

    def _paths(self) -> dict[str, list[Path]]:
        """key -> JSON files of that key."""
        return unchanged(runs_in, self.folder) or {}

    def _logs(self) -> dict[str, list[Path]]:
        """Key -> the logs that have the run's record. There are several only if it was trained again."""
        return unchanged(logs_in, self.lists) or {}

    def _packed(self, keys: Collection[str]) -> dict[str, Run]:
        """Key -> run, from the logs of experiments."""
        known = self._logs()
        wanted = [(run_key, path) for run_key in keys for path in known.get(run_key, ())]
        logs = {path: open_log(path) for path in {path for _, path in wanted}}
        found: dict[str, Run] = {}
        for run_key, path in wanted:
            if run_key not in found and (log := logs[path]) and (run := log.run(run_key)):
                found[run_key] = run
        return found

    def _read(self, path: Path) -> Run | None:
        return unchanged(read_run, path, path.with_suffix(".csv"))


def runs_in(folder: Path) -> dict[str, list[Path]]:
    """key -> JSON files of that key, also where only the CSV is there."""
    found: dict[str, dict[Path, None]] = {}
    others = []
    # The name of a run begins with that of its data, which may begin with a dot.
    for name in sorted(name for name in os.listdir(folder) if not name.startswith(("._", "~$"))):
        if match := re.fullmatch(r"(.*-([0-9a-f]{12}))\.(?:json|csv)", name):
            found.setdefault(match[2], {})[folder / f"{match[1]}.json"] = None
        elif name.endswith(".json") and not is_stray(name):
            others.append(name)
    if others:
        told = f"{folder / others[0]} and {len(others) - 1} more are" if others[1:] else f"{folder / others[0]} is"
        warnings.warn(f"{told} not read: the names of a run's files end with its key, as recorded", stacklevel=2)
    return {run_key: [*paths] for run_key, paths in found.items()}


def logs_in(folder: Path) -> dict[str, list[Path]]:
    """Key -> the logs that have the run's record."""
    files = sorted(name for name in os.listdir(folder) if not is_stray(name))
    if copies := [name for name in files if name.endswith((".json", ".jsonl")) and not LISTED.fullmatch(name)]:
        kind = "log is called NAME.PRESET.jsonl" if copies[0].endswith("l") else "list of runs is called NAME.json"
        warnings.warn(f"{folder / copies[0]} is not read: a {kind}, not a copy of it", stacklevel=2)
    for name in files:
        if (half := HALF.fullmatch(name)) and (other := half[1] + HALVES[half[2]]) not in files:
            told = f"{folder / name} is not read without {other}: bring that back, or pack again if that was stopped"
            warnings.warn(told, stacklevel=2)
    names = [name for name in files if name.endswith(".jsonl") and name not in copies]
    logs = [log for log in (open_log(folder / name) for name in names) if log]
    found: dict[str, list[Path]] = {}
    for log in logs:
        for run_key in log.keys:
            found.setdefault(run_key, []).append(log.path)
    return found


def open_log(path: Path) -> Log | None:
    """A log; None where both of its files are gone."""
    return unchanged(Log, path, path.with_suffix(".csv"), replaced=True)


def read_run(path: Path) -> Run | None:
    """The complete run of a JSON file; None where it is half-written or altered. Raises ConfigError where it belongs to
    another configuration than its name says."""
    record = as_written(path)
    try:
        meta = json.loads(record)
        config = dict(meta.pop("config"))
        named = key(config)
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
        return None
    if named != path.stem.rpartition("-")[2]:
        raise ConfigError(
            f"{path} belongs to another configuration than its name says: move it away, "
            "or choose another folder with --results"
        )
    checked_format(path, meta.get("format"), FORMAT)
    csv = path.with_suffix(".csv")
    ALTERED.discard(csv)
    text = as_written(csv)
    if meta.get("complete") is not True or not is_recorded(csv, text, meta.get("csv_sha256")):
        return None
    return Run(config, meta, csv, path.stem, text)


def check_folder(folder: Path, root: Path, name: str = "results") -> None:
    """Raise ConfigError unless files can be made in ``folder`` (which is created), a part of ``root``, which the option
    ``name`` gives."""
    probe = folder / f".probe.{uuid.uuid4().hex[:12]}"  # jobs on two machines can have the same process number
    with writing(f"the {name} folder {root}", f": choose another with --{name}"):
        folder.mkdir(parents=True, exist_ok=True)
        probe.touch()
        probe.unlink(missing_ok=True)
