"""Records one run: its rows as they come, in a CSV, and a JSON beside it that makes it complete.

Columns and fields are explained in ``results/FORMAT.md``. Nothing here imports torch.
"""

import contextlib
import hashlib
import json
import math
import os
import uuid
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO, Literal

import numpy as np

from aldsgd.records.keys import canonical
from aldsgd.records.runs import FORMAT, Run, keep_copy
from aldsgd.support.atomic import flush, rename, replace_file
from aldsgd.support.errors import ConfigError, writing
from aldsgd.support.paths import permitted

try:
    import fcntl
except ImportError:  # not on Windows
    fcntl = None  # type: ignore[assignment]

#: Of runs in virtual time.
VIRTUAL_COLUMNS = ("virtual_s", "gradients", "messages_lost", "staleness_mean", "staleness_max")
CLOCK_COLUMNS = ("seconds_compute", "seconds_mixing", "seconds_evaluation")
MAKE_ROOM = ": make room or move it away, then run the command again"


class AlreadyComplete(ConfigError):
    """The run that was to be recorded is complete already; ``run`` holds it. Nothing was touched."""

    def __init__(self, run: Run):
        super().__init__(f"{run.file} holds this run, complete: {run.again} to train it again")
        self.run = run


class Busy(ConfigError):
    """Another process is recording the run."""


def columns(
    metrics: Sequence[str] = ("accuracy",),
    also: Sequence[str] = (),
    virtual: bool = False,
    of_method: Sequence[str] = (),
) -> tuple[str, ...]:
    """Columns of a run's CSV, for the metrics of its task in order; the first is the one that tables show.

    ``also``: further policies of BatchNorm, each with columns of its own for what is tested. ``virtual``: with those of
    runs in virtual time. ``of_method``: those that the method gives its workers.
    """
    tested = [f"test_{metric}" for metric in ("loss", *metrics)]
    summaries = [f"{which}_{metric}" for metric in metrics for which in ("worst", "mean", "best", "averaged")]
    found = [*tested, *summaries, "averaged_loss"]
    return (
        "epoch", "step", "worker", "train_loss", *found, *(f"{policy}_{name}" for policy in also for name in found),
        "consensus_distance", "logical_bytes", "rounds", "modelled_compute_s", "modelled_communication_s",
        *(VIRTUAL_COLUMNS if virtual else ()), *of_method, *CLOCK_COLUMNS,
    )  # fmt: skip


class RunWriter:
    """Records one run; complete only once ``finish`` has returned.

    Rows are appended to ``<stem>.csv.part`` and flushed, so that a running experiment can be watched; ``finish``
    writes ``<stem>.json`` atomically and then renames the rows to ``<stem>.csv``, which makes the run complete at
    once. Leaving the block without ``finish`` leaves the ``.part`` file behind, unless the run was refused before
    its first row, and changes no finished file. Where there are no locks, each writer has a part of its own, and
    the first to finish counts.
    Entering raises AlreadyComplete when the run is complete, be it that another process has just finished it, and
    ConfigError when the folder cannot be written, when the name is taken by another configuration or a folder, or
    when another process is recording the same run; nothing is touched then. A full disk is a ConfigError at any time.
    """

    def __init__(self, store: Any, config: Mapping, environment: Mapping, columns: Sequence[str]):
        self.store, self.config, self.environment = store, dict(config), dict(environment)
        self.columns = tuple(columns)
        self.path = store.folder / f"{store.stem(config)}.csv"
        self.part = self.path.with_suffix(".csv.part")
        self._opened: list[BinaryIO] = []
        self._hash = hashlib.sha256()
        self._locked = self._begun = False

    def __enter__(self) -> "RunWriter":
        if run := self.store.load(self.config):
            raise AlreadyComplete(run)
        self.store.check_writable()
        for path in (self.path, self.path.with_suffix(".json"), self.part):
            if path.is_dir():
                raise ConfigError(f"{path} is a folder, where the run's file should be: move it away")
        try:
            with writing(self.part, MAKE_ROOM):
                self._open_part()
            if run := self.store.load(self.config):
                self.part.unlink(missing_ok=True)
                raise AlreadyComplete(run)
            self._write([",".join(self.columns)])
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, kind: object = None, error: object = None, trace: object = None) -> None:
        if isinstance(error, ConfigError) and not self._begun:
            with contextlib.suppress(OSError):
                self.part.unlink(missing_ok=True)
        for file in self._opened:
            with contextlib.suppress(OSError):  # a full disk has been reported; what is left is no complete run
                file.close()

    def append(self, rows: list[dict]) -> None:
        """Add rows: dictionaries of column to number, blank where None. ValueError: no such column."""
        self._write(lines_of(rows, self.columns))
        self._begun = True

    def finish(self, extra: Mapping | None = None) -> Run:
        """Make the run complete; ``extra`` is kept in the JSON. Returns the run as a reader sees it."""
        meta = {
            "format": FORMAT,
            "complete": True,
            "config": json.loads(canonical(self.config)),
            "environment": _plain(self.environment),
            "extra": _plain(dict(extra or {})),
            "csv_sha256": self._hash.hexdigest(),
        }
        text = json.dumps(meta, indent=1, allow_nan=False) + "\n"
        if not self._locked and (run := self.store.load(self.config)):  # of somebody whom no lock could keep out
            self._file.close()
            self.part.unlink(missing_ok=True)
            return run
        with writing(self.part, MAKE_ROOM):
            os.fsync(self._file.fileno())  # some file systems only say now that the disk is full
            if fcntl is None:  # Windows renames no open file
                self._file.close()
        json_path = self.path.with_suffix(".json")
        if self.path.exists():  # of an earlier training, whose files are damaged
            keep_copy([self.path, json_path])
        with writing(json_path, MAKE_ROOM):
            replace_file(json_path, partial(write_through, text.encode()))
        with writing(self.path, MAKE_ROOM):
            rename(self.part, self.path)
            flush(self.path.parent)  # what follows drops the checkpoints
        self._file.close()
        run = self.store.load(self.config)
        if run is None:
            raise ConfigError(f"{self.path} was changed by another program while it was written: run again")
        return run

    def _write(self, lines: list[str]) -> None:
        data = "".join(f"{line}\n" for line in lines).encode()
        self._hash.update(data)
        with writing(self.part, MAKE_ROOM):
            self._file.write(data)
            self._file.flush()

    def _open_part(self) -> None:
        """Open and lock the usual part, or else one of this writer's own. Raises Busy if another process holds it."""
        if self.part.exists() and not permitted(self.part, os.W_OK):
            # It belongs to another user. Its lock is held until the run ends, so that no third process starts the run.
            with contextlib.suppress(OSError):
                self._open("rb")
                self._lock()
        else:
            self._open("ab")
            self._locked = self._lock()
            if self._locked:
                self._file.truncate(0)
                return
            self._file.close()
            with contextlib.suppress(OSError):
                if not os.path.getsize(self.part):
                    self.part.unlink()
        self.part = self.path.with_name(f"{self.path.stem}.{uuid.uuid4().hex[:12]}.csv.part")
        self._open("ab")

    def _open(self, mode: Literal["ab", "rb"]) -> None:
        self._file: BinaryIO = open(self.part, mode)
        self._opened.append(self._file)

    def _lock(self) -> bool:
        """Whether the part is locked now: not where the system, or the file system, has no locks."""
        busy = Busy(f"{self.path.stem} is being recorded by another process: wait for it, or stop it")
        if fcntl is None:
            return False
        try:
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise busy from None
        except OSError:  # a file system without locks
            return False
        # Between opening and locking, the other process may have renamed this very file to its final name.
        with contextlib.suppress(OSError):
            if os.path.samestat(os.fstat(self._file.fileno()), os.stat(self.part)):
                return True
        raise busy


def lines_of(rows: Sequence[Mapping], names: Sequence[str]) -> list[str]:
    """Return rows as lines of a CSV with these columns. Raises ValueError if a row has another column."""
    if unknown := {name for row in rows for name in row} - set(names):
        raise ValueError(f"no such columns in a run's CSV: {sorted(unknown)}")
    return [",".join(_cell(row.get(name)) for name in names) for row in rows]


def write_through(data: bytes, path: Path) -> None:
    """Write a file that is on the disk when this returns."""
    path.write_bytes(data)
    flush(path)


def _cell(value: Any) -> str:
    """A number as the shortest text that reads back as the same number; None is blank."""
    value = value.item() if hasattr(value, "item") else value  # of NumPy or torch
    if value is None:
        return ""
    if isinstance(value, int):
        return str(int(value))
    if isinstance(value, float):
        return repr(value)
    raise TypeError(f"a run's CSV holds plain numbers, not {type(value).__name__}")


def _plain(value: Any) -> Any:
    """JSON-able copy: NumPy scalars as numbers, non-finite floats and anything unknown as text."""
    if isinstance(value, Mapping):
        return {str(name): _plain(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return [_plain(entry) for entry in value]
    if isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, float) and not math.isfinite(value):
        return str(value)
    return value if value is None or isinstance(value, bool | int | float | str) else str(value)
