"""Packed runs: all that an experiment lists of one preset, in two files that a person can open.

``experiments/NAME.PRESET.csv`` is the log: the rows of all runs, each with the label of its run. ``NAME.PRESET.jsonl``
says what each run was, a line for each. A run that several experiments list has rows in the log of each, and one full
line: the others name the log that has it. Cells stay as they were written, so a run's own CSV comes back byte for byte.
"""

import hashlib
import json
import warnings
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path

from aldsgd.records.keys import stem
from aldsgd.records.runs import FORMAT, Run, as_written
from aldsgd.records.sharing import Forbidden, skip_forbidden, still_forbidden
from aldsgd.support.errors import checked_format
from aldsgd.support.paths import user_path

#: What comes before a run's own columns, and behind them.
BEFORE, BEHIND = ("label", "condition", "seed"), "key"
#: Where a line turns from what a list says of a run to its record.
RECORD = ', "format": '
#: Files that were found to hold other numbers than were recorded.
ALTERED: set[Path] = set()


def cell(text: str) -> str:
    """A text as a cell of a CSV."""
    text = " ".join(text.splitlines())
    return '"' + text.replace('"', '""') + '"' if '"' in text or "," in text else text


def is_recorded(path: Path, text: str, recorded: str | None) -> bool:
    """Whether rows are those that were recorded, whose SHA-256 this is; says so where they are not."""
    if hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest() == recorded:
        return True
    ALTERED.add(path)
    warnings.warn(
        f"{path} no longer holds the numbers that were recorded, perhaps because a spreadsheet saved it again: its "
        "runs are left out; restore the original file",
        stacklevel=3,
    )
    return False


def before(entry: Mapping) -> str:
    """What the rows of a listed run begin with."""
    return f"{cell(entry['label'])},{cell(entry.get('condition') or '')},{entry['seed']},"


def instead(root: Path | str, command: str) -> str:
    """What to do where runs below ``root`` are missing: bring an altered file back, or else make them."""
    if forbidden := still_forbidden(user_path(root)):
        return str(Forbidden(forbidden[0]))
    altered = sorted(path for path in ALTERED if user_path(root) in path.parents)
    return f"{altered[0]} was altered: restore the original file" if altered else command


class Log:
    """The packed runs of an experiment and preset; ``path`` is that of the lines.

    ``listed``: what a list says of each run, in its order; empty for a line that cannot be read. ``keys``: of the runs
    whose full line is here. Raises OSError where there is no such file, and ConfigError where a later version wrote it.
    """

    def __init__(self, path: Path):
        self.path, self.listed = path, []
        self._records: dict[str, tuple[dict, str]] = {}
        self._read: dict[str, Run | None] = {}
        self.keys = self._records.keys()
        for line in as_written(path).split("\n")[:-1]:
            head, record, about = line.partition(RECORD)
            if (number := about.partition(",")[0]).isdecimal():
                checked_format(path, int(number), FORMAT)
            try:
                entry = json.loads(head + "}" if record else head)
                if record:
                    self._records.setdefault(entry["key"], (entry, f'{{"format": {about}'))
            except (ValueError, LookupError, TypeError, RecursionError):
                entry = {}
            self.listed.append(entry)

    def run(self, key: str) -> Run | None:
        """A complete run; None where its line or a row is damaged."""
        if key not in self._read:
            self._read[key] = self._run(*self._records[key]) if key in self.keys else None
        return self._read[key]

    def _run(self, entry: dict, about: str) -> Run | None:
        try:
            meta = json.loads(about)
            config, columns = meta.pop("config"), meta.pop("columns", None)
            name, (names, rows) = stem(config), self._rows
            if name[-12:] != entry["key"] or meta.get("complete") is not True:
                return None
            start = before(entry)
            lines = [row[len(start) : -13] for row in rows.pop(entry["key"], ()) if row.startswith(start)]
            if columns:
                places = [names.index(name) for name in columns]
                lines = [",".join([cells[place] for place in places]) for cells in (line.split(",") for line in lines)]
            text = "\n".join([",".join(columns or names), *lines, ""])
            if is_recorded(self.path.with_suffix(".csv"), text, meta["csv_sha256"]):
                return Run(config, meta, self.path, name, text)
        except PermissionError:
            skip_forbidden(self.path.with_suffix(".csv"))
        except (OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
            pass
        return None

    @cached_property
    def _rows(self) -> tuple[list[str], dict[str, list[str]]]:
        """(columns of the runs, key -> rows) of the log."""
        ALTERED.discard(self.path.with_suffix(".csv"))
        head, *lines = as_written(self.path.with_suffix(".csv")).split("\n")
        found: dict[str, list[str]] = {}
        for line in lines:
            found.setdefault(line[-12:], []).append(line)
        return head.split(",")[len(BEFORE) : -1], found


def texts(path: Path, listed: Sequence[Mapping], runs: Mapping[str, Run], homes: Mapping[str, Path]) -> dict[Path, str]:
    """The two files of a log, path to text, the rows first.

    ``listed`` as of ``Log``; ``homes``: key of each run -> the log that has its full line.
    """
    columns = {entry["key"]: runs[entry["key"]].text.partition("\n")[0].split(",") for entry in listed}
    union = list(dict.fromkeys(name for own in columns.values() for name in own))
    rows, abouts, told = [",".join([*BEFORE, *union, BEHIND])], [], set()
    for entry in listed:
        run, own = runs[entry["key"]], columns[entry["key"]]
        start, end = before(entry), f",{run.key}"
        for row in run.text.split("\n")[1:-1]:
            if own != union:
                cells = dict(zip(own, row.split(","), strict=True))
                row = ",".join([cells.get(name, "") for name in union])
            rows.append(start + row + end)
        about = {name: entry[name] for name in (*BEFORE, BEHIND) if entry.get(name) is not None}
        if homes[run.key] == path and run.key not in told:
            about |= {"format": FORMAT, "complete": True, "config": run.config} | run.meta
            about |= {"columns": own} if own != union else {}
            told.add(run.key)
        else:
            about["record"] = homes[run.key].stem
        abouts.append(json.dumps(about))
    return {path.with_suffix(".csv"): "\n".join([*rows, ""]), path: "\n".join([*abouts, ""])}
