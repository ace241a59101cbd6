"""Files as tables of cells, whatever saved them. What was read accounts for all of a file: each line is a row or is
said to be left out, each row has as many cells as the heading has names. What does not add up is refused by its line.
"""

import csv
import io
import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import IO

import numpy as np
import pandas as pd
import pyarrow

from aldsgd.files.cells import Spelling, is_value
from aldsgd.files.data_names import Asked
from aldsgd.files.encodings import content_of, reading, text_of
from aldsgd.files.headings import Columns
from aldsgd.files.text_rows import HEAD, Sheet, separated
from aldsgd.files.workbooks import with_points, workbook
from aldsgd.support.errors import ConfigError, brief

#: How files of other formats begin, and the function of pandas that reads them, or the name by which they are refused.
FORMATS = {
    b"PAR1": "read_parquet", b"ARROW1": "read_feather", b"\xff\xff\xff\xff": "read_stream",
    b"<stata_d": "read_stata", b"PK\3\4": "workbook",
    b"\xd0\xcf\x11\xe0": "workbook", b"\x93NUMPY": "NumPy", b"\x89HDF": "HDF5", b"MATLAB 5": "MATLAB",
    b"SQLite f": "SQLite", b"RDX": "R", b"X\n\0": "R", b"$FL": "SPSS", b"%PDF": "PDF", b"\x80\x04": "pickle",
    b"\x80\x05": "pickle", b"{\\rtf": "RTF",
} | {bytes((version, order, 1, 0)): "read_stata" for version in range(102, 116) for order in (1, 2)}  # fmt: skip
#: A line of LIBSVM: a target, then numbers of features with their values.
LIBSVM = re.compile(r"[-+\d.,eE]+(?:[ \t]+(?:qid|\d+):[-+\d.eE]+)*[ \t]*(?:#.*)?")
#: A word of ARFF, or several in quotes, in which a backslash keeps the next sign.
WORD = r"""('(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|[^\s{,]++)"""
ATTRIBUTE = re.compile(rf"\s*@attribute\s+{WORD}\s*+(.+)", re.I)


def read_cells(path: Path, known: Columns, asked: Asked) -> Sheet:
    """The cells of a file. known: columns that its heading has to hold. Raises ConfigError for what is no
    table, and for what can be read in two ways."""
    content = content_of(path)
    form = next((form for mark, form in FORMATS.items() if content.startswith(mark)), "")
    if asked.sheet is not None and form != "workbook":
        raise ConfigError(f"{path} is not a workbook, so it has no sheet {asked.sheet!r}: leave the sheet out")
    with reading(path):
        if form.startswith("read_"):
            return Sheet(of_format(io.BytesIO(content), form))
        if form not in ("", "workbook"):
            raise ConfigError(f"{path} is a file of {form}, which is not read: save the table as CSV or Parquet")
        text, notes = workbook(io.BytesIO(content), path, known, asked) if form else text_of(content, path)
        del content  # as large as the text
        sheet = of_text(path, text, known, asked)
        return sheet._replace(frame=with_points(sheet.frame, known) if form else sheet.frame, notes=notes + sheet.notes)


def of_format(file: IO, form: str) -> pd.DataFrame:
    """A frame of another format, which says itself what its columns are."""
    if form == "read_stream":  # as Hugging Face's datasets keep theirs
        frame = pyarrow.ipc.open_stream(file).read_pandas()
    else:
        frame = getattr(pd, form)(file)
        # An index with a name is a column that pandas set apart.
        frame = frame.reset_index([level for level in frame.index.names if level is not None])
    for name, cells in frame.items():
        if cells.dtype == object and any(isinstance(cell, bytes) for cell in cells.head(HEAD)):  # as texts
            frame[name] = cells.map(lambda cell: cell.decode(errors="replace") if isinstance(cell, bytes) else cell)
    return frame.set_axis(range(1, len(frame) + 1)).set_axis(map(str, frame.columns), axis=1)


def of_text(path: Path, text: str, known: Columns, asked: Asked) -> Sheet:
    """The table of a text: cells with something between them, or a format that is one."""
    begin = text[: 2**16]
    start = begin.lstrip().lower()
    if start.startswith(("<!", "<html", "<?xml", "<table")):
        raise ConfigError(f"{path} is a web page or XML, whatever its name says: save the table as CSV or .xlsx")
    if re.search(r"^\s*@relation\s", begin, re.I | re.M):
        return Sheet(of_arff(text), spelt=Spelling("."))
    records = [line for line in f"{begin.strip()}\n".split("\n")[:20] if line and line[0] != "#"]
    times = all(is_value(" ".join(line.split()[1:])) for line in records)  # behind each number, as in 36.6 10:15
    if any(":" in line for line in records) and all(map(LIBSVM.fullmatch, records)) and not times:
        return Sheet(of_libsvm(text, known), ("groups of rows (qid) left out",) * (" qid:" in begin))
    # A heading may begin with a bracket, too, and records may have a comment above them, which is then refused.
    if re.search(r"""^\s*(?:\{\s*["']|\[\s*[\[{])""", "\n".join(start.split("\n", 5)[:5]), re.M):
        return Sheet(of_json(text, path))
    return separated(path, text, known, asked)


def of_libsvm(text: str, known: Columns) -> pd.DataFrame:
    """A column for each number of a feature, and last the target; what is not there is zero."""
    from sklearn.datasets import load_svmlight_file

    values, target = load_svmlight_file(io.BytesIO(text.encode()), zero_based=True)
    if values.shape[1] > 2**16 or np.prod(values.shape, dtype=float) > 2**28:
        raise ValueError(f"LIBSVM of {values.shape[1]:,} features, which are too many for a table")
    frame = pd.DataFrame(values.toarray()).rename(columns="feature {}".format)
    frame = frame.drop(columns="feature 0" if not frame["feature 0"].any() else [])
    frame = frame.reindex(columns=[*known], fill_value=0.0) if known and not {"target"} & {*known} else frame
    return frame.assign(target=target if (target % 1).any() else target.astype(int))


def of_json(text: str, path: Path) -> pd.DataFrame:
    """Records, columns or rows in JSON, or a record a line. Raises ConfigError for a line that is none."""
    try:
        found = json.loads(text)
    except ValueError:
        found = []
        for number, line in enumerate(text.split("\n"), start=1):
            record = line.strip(" \t\r,")
            try:
                found += [json.loads(record)] if record else []
            except ValueError:
                said = f"line {number} of {path} is not a whole JSON record, {brief(record)}"
                raise ConfigError(f"{said}: correct it, or save the table as CSV") from None
    if isinstance(found, dict):
        if {"columns", "data"} <= found.keys() <= {"columns", "index", "data"}:
            return pd.DataFrame(**found)  # as pandas can write it
        kinds = {*map(type, found.values())}
        if kinds == {dict} and all(key.isdecimal() and not all(map(str.isdecimal, found[key])) for key in found):
            found = [*found.values()]  # records by their numbers
        elif list not in kinds and kinds != {dict}:
            found = [found]  # one record
    if isinstance(found, list) and all(isinstance(record, dict) for record in found):
        # The longest ones first: others may lack names in the middle.
        names = dict.fromkeys(name for record in sorted(found, key=len, reverse=True) for name in record)
        return pd.DataFrame(found, columns=[*names]).rename(columns=str)
    if isinstance(found, list) and isinstance(found[0], list) and all(isinstance(name, str) for name in found[0]):
        return pd.DataFrame(found[1:], columns=found[0])
    return pd.DataFrame(found).rename(columns=str)


def of_arff(text: str) -> pd.DataFrame:
    """The rows below ``@data`` in ARFF, the format of Weka, which says itself which of its columns are numbers.
    Other cells stay texts, with ``?`` for gaps. Raises ValueError for what is none."""
    above, _, below = re.split(r"^\s*(@data\b.*\n)", text, maxsplit=1, flags=re.I | re.M)
    found = [part.groups() for part in map(ATTRIBUTE.match, above.split("\n")) if part]
    names, kinds = [arff_cells(name)[0] for name, _ in found], [kind.strip() for _, kind in found]
    # What a row between braces leaves out: zero, or the first of the words.
    usual = [arff_cells(kind.strip("{}"))[0] if kind[0] == "{" else "0" for kind in kinds]
    lines = enumerate(map(str.strip, below.split("\n")), start=above.count("\n") + 2)
    frame = pd.DataFrame(
        [arff_row(*line, usual) for line in lines if line[1][:1] not in "%"], columns=range(len(names))
    )
    for j, kind in enumerate(kinds):
        if re.match(r"(?:numeric|real|integer)\b", kind, re.I):  # "real[0, 9]", too
            frame[j] = [np.nan if cell in ("?", "") else float(cell) for cell in frame[j]]
    return frame.set_axis(names, axis=1)


def arff_cells(line: str) -> list[str]:
    """Those between commas, or between tabs where there are none, without their quotes."""
    quote, mark = "'" if "'" in line else '"', "," if "," in line else "\t"
    (found,) = csv.reader([line], delimiter=mark, quotechar=quote, escapechar="\\", skipinitialspace=True)
    return [cell.strip() for cell in found]


def arff_row(number: int, line: str, usual: Sequence[str]) -> list[str]:
    """The cells of a line, of which one between braces holds those alone that differ from the ``usual`` ones. Raises
    ValueError for another number of cells."""
    found = [*usual] if line[0] == "{" else arff_cells(line)
    if len(found) != len(usual):
        raise ValueError(f"line {number} has {len(found)} cells, and there are {len(usual)} attributes")
    for place, text in re.findall(rf"(\d+)\s+{WORD}", line.strip("{}")) if line[0] == "{" else ():
        if int(place) > (last := len(usual) - 1):
            raise ValueError(f"line {number} has a cell {place}, and attributes are numbered from 0 to {last}")
        (found[int(place)],) = arff_cells(text)
    return found
