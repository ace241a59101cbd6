"""A complete run, as readers see it: its configuration and its rows."""

import hashlib
import io
import json
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.support.atomic import flush, replace_file
from aldsgd.support.cache import cache_dir
from aldsgd.support.choices import POLICIES
from aldsgd.support.errors import ConfigError, package, writing

if TYPE_CHECKING:
    import pandas as pd

#: Of a run's record.
FORMAT = 1
#: Columns of whole numbers.
WHOLE = ("epoch", "step", "worker")
#: How the columns begin that only some methods give their workers.
_OF_METHOD = ("loss_leader_", "degree_leader_", "state_")
#: How the columns begin that describe one model, such as its evaluation under each BatchNorm policy.
_OF_ONE_MODEL = ("test_", *_OF_METHOD, *(f"{policy}_test_" for policy in POLICIES))
#: The first line of the file that Git leaves in place of one that Git LFS has not downloaded.
LFS_POINTER = "version https://git-lfs.github.com/spec/"
#: The subfolder of a results folder that keeps damaged files after they were replaced.
REPLACED = "replaced"


def method_columns(names: Iterable[str]) -> list[str]:
    """Return those of some columns that only some methods have."""
    return [name for name in names if name.startswith(_OF_METHOD)]


def as_written(path: Path) -> str:
    """The text of a file of records, without what editors, git and file managers change around its lines."""
    text = path.read_text(encoding="utf-8-sig", errors="replace")
    if text.startswith(LFS_POINTER):
        raise ConfigError(f"{path} is only a Git LFS pointer: install Git LFS, and run git lfs pull")
    return text.rstrip("\n") + "\n"


def is_stray(name: str) -> bool:
    """Whether a file is hidden, like the ._NAME of macOS, or is the lock file of a spreadsheet."""
    return name.startswith((".", "~$"))


def visible_files(folder: Path, pattern: str = "*") -> list[Path]:
    """Return the matching paths in a folder, sorted, without stray files."""
    return sorted(path for path in folder.glob(pattern) if not is_stray(path.name))


def keep_copy(paths: Sequence[Path]) -> Path:
    """Copy files of one subfolder of a results folder to ``replaced/HASH/`` before they are replaced or removed."""
    root = paths[0].parents[1]
    with writing(root / REPLACED, ": make room, or move it away"):
        contents = {path: path.read_bytes() for path in paths if path.is_file()}
        folder = root / REPLACED / hashlib.sha256(b"".join(contents.values())).hexdigest()[:8]
        for path, content in contents.items():
            copy = folder / path.relative_to(root)
            replace_file(copy, partial(Path.write_bytes, data=content))
            flush(copy)
    return folder


def write(files: Mapping[Path, str], advice: str = ": make room, or move it away") -> None:
    """Write texts one after another, each as a whole. Raises ConfigError where one cannot be written."""
    for path, text in files.items():
        with writing(path, advice):
            replace_file(path, partial(Path.write_bytes, data=text.encode()))


def parse_numbers(rows: str) -> np.ndarray:
    """Parse lines of a log exactly. A blank cell is NaN."""
    filled = f"\n{rows}\n".replace(",,", ",nan,").replace(",,", ",nan,")
    filled = filled.replace(",\n", ",nan\n").replace("\n,", "\nnan,")
    return np.loadtxt(io.StringIO(filled), delimiter=",", comments=None, ndmin=2)


@dataclass(frozen=True)
class Run:
    """A complete run: ``config`` (resolved), ``meta`` (the rest of the JSON), ``text`` (its CSV).

    ``file``: its own CSV, or, where its experiment is packed, the file that says what each run was. ``stem``: name of
    its own files. Runs are read once and shared by everyone who asks for them: change a copy.
    """

    config: dict
    meta: dict
    file: Path
    stem: str
    text: str = field(repr=False)

    @property
    def key(self) -> str:
        """What names the run, which is checked when it is read."""
        return self.stem.rpartition("-")[2]

    @property
    def packed(self) -> bool:
        return self.file.suffix != ".csv"

    @cached_property
    def csv(self) -> Path:
        """A CSV of this run alone, its JSON beside it: its own files, or of a packed run copies in the cache."""
        return self.lay_out(cache_dir() / "runs") if self.packed else self.file

    def lay_out(self, folder: Path) -> Path:
        """Write the two files of the run into a folder, as when it was recorded; returns the path of its CSV."""
        path = folder / f"{self.stem}.csv"
        write({path.with_suffix(".json"): self.record_text, path: self.text})
        return path

    @property
    def record_text(self) -> str:
        """The contents of the run's own JSON file."""
        return json.dumps({"format": FORMAT, "complete": True, "config": self.config} | self.meta, indent=1) + "\n"

    def is_same(self, other: "Run | None") -> bool:
        """Whether another run has the same record and numbers, wherever it is stored."""
        return other is not None and (self.text, self.config, self.meta) == (other.text, other.config, other.meta)

    @property
    def again(self) -> str:
        """What makes the store forget the run, so that it can be trained again."""
        return f"delete its line, which has {self.key}," if self.packed else "delete it and its JSON"

    @cached_property
    def _lines(self) -> tuple[list[str], list[str]]:
        """(columns, lines) of the CSV."""
        head, *lines = self.text.splitlines() or [""]
        return head.split(","), lines

    def _numbers(self, lines: Sequence[str]) -> np.ndarray:
        """The cells (lines, columns) of some lines, blanks as NaN. Raises ConfigError for what no run writes."""
        shape = len(lines), len(self._lines[0])
        try:
            return parse_numbers("\n".join(lines)).reshape(shape) if lines else np.empty(shape)
        except ValueError as error:
            raise ConfigError(f"{self.file} cannot be read ({error}): {self.again}, and train it again") from None

    @cached_property
    def cells(self) -> dict[str, np.ndarray]:
        """Each column by its name. The worker of the network's rows is NaN, with which comparisons are false."""
        names, lines = self._lines
        return dict(zip(names, self._numbers(lines).T, strict=True))

    @cached_property
    def metrics(self) -> tuple[str, ...]:
        """Names of the task's metrics, the one that tables show first."""
        return tuple(
            name.removeprefix("test_") for name in self._lines[0] if name.startswith("test_") and name != "test_loss"
        )

    def higher_is_better(self, metric: str) -> bool:
        """Whether more of a metric is better, as its task says; runs recorded before tasks did so tell it by their
        worst and their best worker."""
        said = self.meta.get("extra", {}).get("more_is_better", {}).get(metric)
        return not self.final[f"worst_{metric}"] > self.final[f"best_{metric}"] if said is None else said

    @cached_property
    def rows(self) -> "pd.DataFrame":
        """Every row of the CSV, blanks as NaN; ``worker`` is a nullable integer."""
        return self._frame(slice(None), lambda name: True).astype({"worker": "Int64"})

    @cached_property
    def network(self) -> "pd.DataFrame":
        """Rows of the whole network, one per epoch, without the columns that only workers have."""
        rows = np.isnan(self.cells["worker"])
        return self._frame(rows, lambda name: name != "worker" and not name.startswith(_OF_ONE_MODEL))

    @cached_property
    def on_curve(self) -> np.ndarray:
        """Which evaluations used the same samples: all but the last, if those before it took ``interim_images``."""
        part = self.config.get("interim_images") or np.inf
        last = self.series("epoch") == self.config.get("epochs")
        apart = part < (self.config.get("test_images") or np.inf) and not last.all()
        return ~(last & apart)

    @cached_property
    def has_diverged(self) -> np.ndarray:
        """For each evaluation, whether the run had diverged by then: its loss had exploded, or was not finite."""
        (names, lines), step = self._lines, self.meta.get("extra", {}).get("diverged")
        watched = [names.index(name) for name in ("train_loss", f"test_{self.metrics[0]}") if name in names]
        # Only the text tells "nan" and "inf" from a blank cell, which is that of a worker that took no step.
        rows = (line.split(",") for line in lines if "n" in line)
        epochs = [int(row[names.index("epoch")]) for row in rows if any("n" in row[place] for place in watched)]
        diverged = self.series("epoch") >= min(epochs, default=math.inf)
        if step is not None:
            diverged |= self.series("step") > step
            diverged[-1] = True  # in virtual time, the logged step is the mean over the workers
        return diverged

    def series(self, column: str) -> np.ndarray:
        """Return a column of ``network``. Making a frame for each run would slow the tables down."""
        return self.cells[column][np.isnan(self.cells["worker"])]

    def by_worker(self, column: str) -> np.ndarray:
        """Return a column of ``workers`` as an array (workers, evaluations)."""
        workers = self.cells["worker"]
        numbers = np.unique(workers[workers < self.config.get("workers", math.inf)])
        return np.stack([self.cells[column][workers == number] for number in numbers])

    @cached_property
    def final(self) -> dict[str, float]:
        """The last row of the whole network, column to number. Raises ConfigError where there is none."""
        names, lines = self._lines
        worker = names.index("worker")
        last = next((line for line in reversed(lines) if not line.split(",", worker + 1)[worker]), None)
        if last is None:
            raise ConfigError(f"{self.file} holds no evaluation of the network: {self.again}, and train it again")
        return dict(zip(names, self._numbers([last])[0].tolist(), strict=True))

    @property
    def workers(self) -> "pd.DataFrame":
        """Rows of the single workers, one per epoch and worker, without the columns of the network."""
        rows = self.cells["worker"] < self.config.get("workers", math.inf)
        return self._frame(rows, self.is_of_workers)

    @staticmethod
    def is_of_workers(column: str) -> bool:
        """Return whether the workers' rows have values in a column."""
        return column in (*WHOLE, "train_loss") or column.startswith(_OF_ONE_MODEL)

    def ends(self, column: str) -> dict[int, float]:
        """Return worker -> its value in a column at the last epoch."""
        own, epochs = self.cells["worker"] < self.config.get("workers", math.inf), self.cells["epoch"]
        last = own & (epochs == epochs[own].max(initial=0))
        workers, values = (self.cells[name][last].tolist() for name in ("worker", column))
        return dict(zip(map(int, workers), values, strict=True))

    def _frame(self, rows: np.ndarray | slice, kept: Callable[[str], bool]) -> "pd.DataFrame":
        """Some rows of the columns whose name is ``kept``; training needs no pandas."""
        columns = {name: cells[rows] for name, cells in self.cells.items() if kept(name)}
        # Much quicker than ``astype`` of a frame, and tables ask for hundreds.
        for name in WHOLE:
            if name in columns and not np.isnan(columns[name]).any():
                columns[name] = columns[name].astype("int64")
        return package("pandas", "reading the rows of a run").DataFrame(columns)
