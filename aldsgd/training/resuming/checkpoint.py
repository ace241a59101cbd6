"""Checkpoints of a run, from which it goes on after a crash, on as many processes as one likes.

A checkpoint is a folder ``epoch-000010`` with one file of named tensors per worker and ``state.json``: the identity of
the run, its state (the epoch, the meters, the rows recorded so far), the shapes of the tensors, the SHA-256 of every
file and of all that. It is written under another name and renamed when whole. Tensors are read with ``weights_only``,
the rest is JSON, so that loading executes no code. Batches, augmentation, dropout and schedules are functions of (seed,
worker, step): they have no state to keep.

A checkpoint from within epoch 11 is called ``epoch-000010-step-000117``, or ``epoch-000010-trained`` if only the
evaluation is missing, so that the names sort by progress. Its state also has the entry ``mid_epoch``, which is
all that format 5 adds to format 4. The optional entries ``cpu_engine``, ``cpu_layout`` and ``divides_threads`` let a
run resume with the same engine, processes and threads, and ``sources`` shows whether the code has changed meanwhile.

Runs resume from the earlier formats as well. Formats 2 and 3 described runs in other words
(``migrations.py``); format 1 kept neither identity nor names: the files hold a list of parameters and
buffers.
"""

import contextlib
import hashlib
import io
import json
import math
import os
import pickle
import shutil
import warnings
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.as_python import digest
from aldsgd.support.atomic import rename
from aldsgd.support.errors import ConfigError, checked_format, difference, one_line, writing
from aldsgd.support.paths import user_path
from aldsgd.tracking.opened_files import INPUTS_FILE

FORMAT = 5
#: The first format that describes a run as ``aldsgd.training.resuming.identity`` does.
CURRENT_IDENTITY = 4
KEPT = 2
#: What of an identity was worked out, and so ends in other digits on another device or under another torch.
WORKED_OUT = ("exchanges", "normalisation", "schedule", "model", "first loss")
#: How far such numbers may lie apart, relative to their size.
ROUNDING = 1e-4
DAMAGED = (
    OSError, ValueError, LookupError, TypeError, AttributeError, RuntimeError, RecursionError, pickle.UnpicklingError,
)  # fmt: skip


#: Two descriptions of runs, which are equal where the runs are, and the names of what neither of them proves.
Compared = tuple[Any, Any, list[str]]


def compared(there: Any, here: Any) -> Compared:
    """Two identities, without what only one version knows and what has its default there, and with the same numbers
    where these differ by rounding."""
    if not (isinstance(there, dict) and isinstance(here, dict)):
        return there, here, []
    alone = there.keys() ^ here.keys()
    there, here = (
        {name: own[name] for name in own if name not in {"defaults", *(alone & {*own.get("defaults", ())})}}
        for own in (there, here)
    )
    for name in WORKED_OUT:
        if close(there.get(name), here.get(name)):
            there[name] = here[name] = None
        elif name == "exchanges":  # whose numbers tell nobody anything
            there[name], here[name] = digest(str(there.get(name))), digest(str(here.get(name)))
    return there, here, []


def close(one: Any, other: Any) -> bool:
    """Whether numbers, or lists of them, differ by rounding alone, as far as both go."""
    if isinstance(one, list) and isinstance(other, list):
        return all(map(close, one, other))
    if isinstance(one, float) and isinstance(other, float):
        return math.isclose(one, other, rel_tol=ROUNDING, abs_tol=ROUNDING**2)
    return one == other


class Snapshot:
    """One whole checkpoint.

    Attributes:
        state, identity: what ``Checkpoints.save`` was given; the identity is None in format 1. tensors: ``layout`` of
        each worker's, by its number. format: that of the file.
    """

    def __init__(self, path: Path):
        """Raises one of DAMAGED where the checkpoint is not whole, and ConfigError where a newer version wrote it."""
        self.path = path
        record = json.loads((path / "state.json").read_text(encoding="utf-8"))
        checked_format(path, record["format"], FORMAT)
        self.format = record["format"]
        first = self.format == 1
        if not first and record.pop("sha256") != _digest(record):
            raise ValueError("state.json was changed or damaged")
        workers = range(len(record["files"])) if first else map(int, record["tensors"])
        if not record["files"] or set(record["files"]) != set(map(_name, workers)):
            raise ValueError("it names other files than those of its workers")
        for name, checksum in record["files"].items():
            with open(path / name, "rb") as file:
                if hashlib.file_digest(file, "sha256").hexdigest() != checksum:
                    raise ValueError(f"{name} was changed or damaged")
        if first:
            self.state, self.identity = _state_of_first_format(record["state"]), None
            self.tensors = {worker: layout(self._read(worker)) for worker in workers}
        else:
            self.state, self.identity = record["state"], record["identity"]
            self.tensors = {int(worker): tensors for worker, tensors in record["tensors"].items()}

    def _read(self, worker: int) -> dict[str, Tensor]:
        tensors = torch.load(self.path / _name(worker), map_location="cpu", weights_only=True)
        if not isinstance(tensors, list):
            return tensors
        # Format 1 knew plain SGD alone, of which nothing has to be kept.
        buffers = {f"buffer.{k}": buffer for k, buffer in enumerate(tensors[1:])}
        return {"x": tensors[0], **buffers, "optimizer.present": torch.tensor(0.0)}

    def worker(self, worker: int) -> dict[str, Tensor]:
        """The tensors saved for ``worker``, on the CPU. Raises ConfigError where they are not those any more."""
        try:
            tensors = self._read(worker)
            if layout(tensors) == self.tensors[worker]:
                return tensors
        except DAMAGED:
            pass
        raise ConfigError(f"{self.path / _name(worker)} was changed while the run was resuming from it; start it again")


class Checkpoints:
    """The checkpoints of one run in ``folder``, which need not exist yet.

    identity: what determines the run's numbers (JSON-able), so that no other run goes on from them.
    """

    def __init__(self, folder: str | Path, identity: Mapping | str = ""):
        self.folder, self.identity = user_path(folder), json.loads(json.dumps(identity))

    def of(self, identity: Callable[[], Mapping]) -> "Checkpoints":
        """These, of the run with this identity if they know none: a loop of one's own may name their folder alone."""
        if not self.identity:
            self.identity = json.loads(json.dumps(identity()))
        return self

    def save(self, epoch: int, state: dict, workers: Iterable[tuple[int, Mapping[str, Tensor]]]) -> None:
        """Keep ``state`` (JSON-able) and the tensors of all workers, and drop all but the newest checkpoints.

        Raises ConfigError where the folder cannot be written; nothing of this checkpoint is left then.
        """
        name = f"epoch-{epoch:06d}"
        if mid_epoch := isinstance(state, dict) and state.get("mid_epoch"):
            name += f"-step-{mid_epoch['position']:06d}" if mid_epoch["train_loss"] is None else "-trained"
        target, partial = self.folder / name, self.folder / ".partial"
        record = {"format": FORMAT, "identity": self.identity, "state": state, "tensors": {}, "files": {}}
        try:
            with writing(f"the checkpoint {target}", "; make room, or choose another --results"):
                _drop(partial)
                partial.mkdir(parents=True)
                for worker, tensors in workers:
                    # Copies: a view would be saved with the models of all workers behind it.
                    tensors, buffer = {k: v.detach().cpu().clone() for k, v in tensors.items()}, io.BytesIO()
                    torch.save(tensors, buffer)
                    (partial / _name(worker)).write_bytes(buffer.getbuffer())
                    record["tensors"][str(worker)] = layout(tensors)
                    record["files"][_name(worker)] = hashlib.sha256(buffer.getbuffer()).hexdigest()
                record = json.loads(json.dumps(record))
                (partial / "state.json").write_text(json.dumps(record | {"sha256": _digest(record)}), encoding="utf-8")
                _drop(target)
                rename(partial, target)
        finally:
            _drop(partial)
        paths = self._paths()
        kept = paths[paths.index(target) :][:KEPT]
        for other in paths:
            if other not in kept:  # older, or of a later epoch and passed over when the run went on from an earlier one
                _drop(other)

    def gather_and_save(self, network: LocalNetwork, state: dict, tensors: Iterable[Mapping[str, Tensor]]) -> None:
        """Send each worker's tensors to rank 0, which saves them. Every process must call this.

        ``tensors`` has an entry for every worker and centre. Those that another process hosts only give the shapes.
        """
        workers = (
            (i, dict(zip(own, network.bring(i, list(own.values())), strict=True))) for i, own in enumerate(tensors)
        )
        try:
            if network.rank == 0:
                self.save(state["epoch"], state, workers)
        except ConfigError:
            deque(workers, maxlen=0)  # the other processes send their tensors even if the disk is full
            raise
        deque(workers, maxlen=0)

    def newest(
        self,
        check: Callable[[Snapshot], None] = lambda snapshot: None,
        earlier: Callable[[dict, int], Compared] | None = None,
    ) -> Snapshot | None:
        """The newest whole checkpoint, or None; one that is damaged is passed over with a warning.

        check: raises ValueError (or KeyError, TypeError) for what cannot be of this run although it is whole, such as
        an epoch beyond the last: that is passed over too. earlier: compares an identity of format 2 or 3 with this run.
        Warns of what a checkpoint cannot prove to be the same. Raises ConfigError for one of another run, naming what
        differs, and for a folder that cannot be read.
        """
        for path in self._paths():
            try:
                snapshot = Snapshot(path)
                if snapshot.format == 1 or self.identity and not snapshot.identity:
                    there = here = None
                    unproven = ["method, model, data and settings"]
                elif snapshot.format < CURRENT_IDENTITY and earlier:
                    there, here, unproven = earlier(snapshot.identity, snapshot.format)
                else:
                    there, here, unproven = compared(snapshot.identity, self.identity)
                if there == here:
                    check(snapshot)
                    if unproven:
                        warnings.warn(
                            f"the checkpoint {path} does not prove that this run has the same {', '.join(unproven)}: "
                            f"if that has changed, remove {self.folder} to start from scratch",
                            stacklevel=2,
                        )
                    return snapshot
            except ConfigError:
                raise
            except DAMAGED as error:
                warnings.warn(f"the checkpoint {path} is skipped: {one_line(error)}", stacklevel=2)
                continue
            advice = "remove the folder to start from scratch, choose another folder, or give the settings of that run"
            if isinstance(there, dict) and isinstance(here, dict) and there.get("data") != here.get("data"):
                advice = (
                    "if an earlier version trained it on CIFAR or Fashion-MNIST, load the data with file_order=True "
                    f"(--file-order) to resume; otherwise {advice}"
                )
            raise ConfigError(f"{self.folder} holds a checkpoint of another run ({difference(there, here)}); {advice}")
        return None

    def is_whole(self) -> bool:
        """Return whether there is a checkpoint, and the newest one is undamaged."""
        try:
            return bool(Snapshot(self._paths()[0]))
        except ConfigError:
            raise
        except DAMAGED:
            return False

    def copy_newest(self, target: Path, changes: Mapping[str, Any]) -> None:
        """Make the newest checkpoint one of another run, whose identity differs by ``changes``.

        Raises ConfigError if it is damaged.
        """
        try:
            snapshot = Snapshot(self._paths()[0])
            copy = Checkpoints(target, {**snapshot.identity, **changes})
        except ConfigError:
            raise
        except DAMAGED as error:
            raise ConfigError(
                f"{self.folder} is damaged ({one_line(error)}); restore it, or repeat the command that trained that run"
            ) from None
        copy.save(snapshot.state["epoch"], snapshot.state, ((i, snapshot.worker(i)) for i in snapshot.tensors))

    def drop_first_format(self) -> None:
        """Drop those of format 1, whose wrong labels, if they had any, were others for the same seed."""
        for path in self._paths():
            with contextlib.suppress(*DAMAGED):
                if json.loads((path / "state.json").read_text(encoding="utf-8"))["format"] == 1:
                    _drop(path)

    def remove(self) -> None:
        """Drop all checkpoints of the run, and the folder where nothing else is in it."""
        with contextlib.suppress(ConfigError, OSError):
            for path in (*self._paths(), self.folder / ".partial", self.folder / INPUTS_FILE):
                _drop(path)
            self.folder.rmdir()
            self.folder.parent.rmdir()

    def _paths(self) -> list[Path]:
        """The checkpoints, newest first."""
        try:
            names = os.listdir(self.folder)
        except FileNotFoundError:
            return []
        except OSError as error:
            raise ConfigError(f"the checkpoints in {self.folder} cannot be read ({error.strerror})") from None
        return [self.folder / name for name in sorted(names, reverse=True) if name.startswith("epoch-")]


def _state_of_first_format(state: dict) -> dict:
    """Convert the progress of format 1 to that of the present format."""
    meters = dict(state["meters"])
    seconds = [state["seconds_compute"], meters.pop("seconds"), state["seconds_evaluation"]]
    same = {name: state[name] for name in ("epoch", "step", "rows", "wire_bytes")}
    return same | {"meters": meters, "seconds": seconds, "diverged": None}


def layout(tensors: Mapping[str, Tensor]) -> dict[str, list]:
    """{name: [shape, dtype]} of named tensors."""
    return {name: [list(tensor.shape), str(tensor.dtype)] for name, tensor in tensors.items()}


def _name(worker: int) -> str:
    return f"worker-{worker:05d}.pt"


def _digest(record: dict) -> str:
    return hashlib.sha256(json.dumps(record, sort_keys=True).encode()).hexdigest()


def _drop(path: Path) -> None:
    """Remove a file or a folder, as far as it can be."""
    with contextlib.suppress(OSError):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path, ignore_errors=True)
        else:
            path.unlink(missing_ok=True)
