"""Packed runs: all that an experiment lists of one preset, in two files that a person can open.

``experiments/NAME.PRESET.csv`` is the log: the rows of all runs, each with the label of its run. ``NAME.PRESET.jsonl``
says what each run was, a line for each. A run that several experiments list has rows in the log of each, and one full
line: the others name the log that has it. Cells stay as they were written, so a run's own CSV comes back byte for byte.
"""

import csv
import hashlib
import json
import re
import warnings
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from operator import itemgetter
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
KEY_AND_FORMAT = re.compile(r'"key": "(\w+)", "format": (\d+)')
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


def is_entry(entry: object) -> bool:
    """Whether a value that was read from a file names a run of a list."""
    return (
        isinstance(entry, dict)
        and (type(entry.get("label")), type(entry.get("seed")), type(entry.get("key"))) == (str, int, str)
        and isinstance(entry.get("condition"), str | None)
    )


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
    """The packed runs of an experiment and preset. Either of its two files may be damaged or missing.

    Raises ConfigError if a later version wrote it.

    Attributes:
        path: The ``.jsonl`` file.
        rows_path: The ``.csv`` file.
        keys: The runs whose record is in this log.
    """

    def __init__(self, path: Path):
        self.path, self.rows_path = path, path.with_suffix(".csv")
        self._lines = as_written(path).split("\n")[:-1] if path.exists() else []
        self._runs: dict[str, Run | None] = {}
        # A command opens every log to find its runs, so a line is parsed only when it is needed.
        self._records: dict[str, str] = {}
        self.keys = self._records.keys()
        for line in self._lines:
            if found := KEY_AND_FORMAT.search(line):
                checked_format(path, int(found[2]), FORMAT)
                self._records.setdefault(found[1], line)

    @cached_property
    def listed(self) -> list[dict]:
        """The entry on each line of the ``.jsonl`` file; empty for a line that cannot be read."""
        return [*map(_entry_of_line, self._lines)]

    @cached_property
    def entries(self) -> list[dict]:
        """The list of the runs. An entry whose line is lost or damaged is rebuilt from the first cells of its rows."""
        entries = {(entry["label"], entry["seed"]): entry for entry in self.listed if entry}
        starts: dict[str, list[str]] = {}
        for entry in entries.values():
            starts.setdefault(entry["key"], []).append(before(entry))
        count, rows_by_key = len(entries), self._rows[1]
        for key, rows in rows_by_key.items():
            known = tuple(starts.get(key, ()))
            unknown = [row for row in rows if not row.startswith(known)]
            # If a known entry has lost its rows, then the unknown ones are those rows with an edited label.
            if unknown and all(any(row.startswith(start) for row in rows) for start in known):
                for entry in filter(None, map(_entry_of_row, unknown)):
                    entries.setdefault((entry["label"], entry["seed"]), entry)
        if len(entries) == count:
            return list(entries.values())
        places = {key: place for place, key in enumerate(rows_by_key)}
        return sorted(entries.values(), key=lambda entry: places.get(entry["key"], len(places)))

    def run(self, key: str) -> Run | None:
        """Return a complete run, or None if its line or one of its rows is damaged."""
        if key not in self._runs:
            self._runs[key] = self._read_run(self._records[key]) if key in self.keys else None
        return self._runs[key]

    def rewritten(self, runs: Mapping[str, Run]) -> dict[Path, str]:
        """Return the texts of this log with the given versions of its runs."""
        homes = {entry["key"]: self.path.with_name(f"{entry.get('record')}.jsonl") for entry in self.entries}
        return texts(self.path, self.entries, runs, homes | dict.fromkeys(self.keys, self.path))

    def _read_run(self, line: str) -> Run | None:
        names, rows = self._rows
        try:
            meta = json.loads(line)
            entry = {field: meta.pop(field, None) for field in (*BEFORE, BEHIND)}
            config, columns = meta.pop("config"), meta.pop("columns", None)
            name, start, recorded = stem(config), before(entry), meta["csv_sha256"]
        except (ValueError, LookupError, TypeError, AttributeError, RecursionError):
            return None
        if (
            not is_entry(entry)
            or name[-12:] != entry["key"]
            or meta.get("complete") is not True
            or not names
            and not rows
        ):
            return None
        lines = [row[len(start) : -13] for row in rows.get(entry["key"], ()) if row.startswith(start)]
        with suppress(ValueError, LookupError, TypeError):  # then the checksum fails
            if columns:
                own_cells = itemgetter(*map(names.index, columns))
                lines = [",".join(own_cells(line.split(","))) for line in lines]
                names = columns
        text = "\n".join([",".join(names), *lines, ""])
        return Run(config, meta, self.path, name, text) if is_recorded(self.rows_path, text, recorded) else None

    @cached_property
    def _rows(self) -> tuple[list[str], dict[str, list[str]]]:
        """(columns of the runs, key -> rows) of the log; empty if its CSV cannot be read."""
        ALTERED.discard(self.rows_path)
        try:
            head, *lines = as_written(self.rows_path).split("\n")
        except OSError as error:
            if isinstance(error, PermissionError):
                skip_forbidden(self.rows_path)
            return [], {}
        found: dict[str, list[str]] = {}
        for line in lines:
            found.setdefault(line[-12:], []).append(line)
        return head.split(",")[len(BEFORE) : -1], found


def _entry_of_line(line: str) -> dict:
    head, has_record, _ = line.partition(RECORD)
    with suppress(ValueError, RecursionError):
        if is_entry(entry := json.loads(head + "}" if has_record else head)):
            return entry
    return {}


def _entry_of_row(row: str) -> dict | None:
    with suppress(ValueError, csv.Error):
        label, condition, seed, *_, key = next(csv.reader([row]))
        if re.fullmatch(r"[0-9a-f]{12}", key):
            return {"label": label, "condition": condition or None, "seed": int(seed), "key": key}
    return None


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
