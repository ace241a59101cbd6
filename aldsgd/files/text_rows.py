"""A text as a data table: its header, its rows as a DataFrame, and the lines that are no rows."""

import csv
import io
import re
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from itertools import islice, takewhile
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow.csv
from pyarrow import compute

from aldsgd.files.cells import Spelling, filled, is_value, spelling, tidy
from aldsgd.files.data_names import Asked
from aldsgd.files.headings import Columns, are_names_of_rows, heading
from aldsgd.files.rows import DRAWN, normalise, split
from aldsgd.files.total_rows import totals_in
from aldsgd.support.errors import ConfigError, amount, brief

#: Lines that are looked at for the heading, and for how cells are spelt.
HEAD = 1000
#: Bytes that are parsed at once, which hold the longest line; more take longer.
BLOCK = 2**22
#: A line that is drawn in a cell.
LINE = re.compile("[-–—=_]{2,}")
#: Answers, beside which NA is none.
ANSWERS = frozenset("yes no y n true false t f male female m".split())


class Sheet(NamedTuple):
    """The cells of a file: a frame, blank ones NaN, with its lines or rows as the index; what there is to say about how
    it was read; how most of it is spelt; and the lines before its last row that are none, for want of cells or as
    totals."""

    frame: pd.DataFrame
    notes: tuple[str, ...] = ()
    spelt: Spelling = Spelling()
    left: tuple[int, ...] = ()


def separated(path: Path, text: str, known: Columns, asked: Asked) -> Sheet:
    """The rows of a text whose cells have a separator between them, or stand below each other."""
    text, comments = _without_top_comments(text)
    has_tabs = "\t" in text
    text, separator = normalise(text, str(path), words=False)
    is_spaced = separator == "\t" and not has_tabs
    # The last comment may name the columns, or give their units below a comment that does.
    marked = [line.split() for line in comments[-2:]] if is_spaced else split(comments[-2:], separator)
    has_units = len(marked) > 1 and len(marked[0]) == len(marked[1]) == len({*marked[0]}) > len({*marked[1]})
    lines = enumerate((line[0] for line in re.finditer("^.*", text, re.M)), start=1)
    head = [*islice((pair for pair in lines if is_row(pair[1], separator)), HEAD)]
    cells = split([line for _, line in head], separator)
    first, found = heading(cells, path, known, asked, marked[-1 - has_units] if marked else ())
    title = next((line for (_, line), row in zip(head, cells, strict=True) if row is found), None)
    width = Counter(map(len, cells[first:])).most_common(1)[0][0] if cells[first:] else 0
    usual = [row for row in cells[first:] if len(row) == width]
    if found and width == len(found) + 1 and are_names_of_rows(usual):
        found = ["", *found]  # R leaves the name of the rows' names out
    names = named(found) if found else [f"column {j + 1}" for j in range(width)]
    if not names:
        raise ConfigError(f"{path} has 0 rows: name a file with a table")
    if not usual:
        return Sheet(pd.DataFrame(columns=names))

    start = head[first][0]
    frame, unsure = rows_of(text, start, separator, width)
    frame, left, empty = only_rows(frame, unsure, text, separator, title, names, path)
    # Names without cells, cells without names, and separators at the ends of lines.
    blank = [j for j in frame if (j >= len(names) or names[j].startswith("Unnamed: ")) and frame[j].isna().all()]
    if found is None:
        blank += takewhile(lambda j: names[j] not in known and frame[j].isna().all(), reversed(frame.columns))
    frame = frame.drop(columns=blank).rename(columns=dict(enumerate(names)))
    usual_mark = Spelling("." if is_spaced or separator == "," else None)
    spelt = Spelling(asked.decimal, asked.day_first).beside(spelling(zip(*usual, strict=True)), usual_mark)
    frame = with_gaps(frame, "\n".join(line for _, line in head[first:]), known)
    typed = with_numbers(frame, spelt.mark, known)
    totals = [*totals_in(typed, spelt.mark)]
    if gone := [line for some, _ in totals for line in some]:  # without whose gaps whole numbers are no floats
        typed = with_numbers(frame.drop(gone), spelt.mark, known)

    above = first - (title is not None)
    notes = ("no heading",) * (found is None) + (f"{amount(above, 'line')} above the table left out",) * bool(above)
    notes += (f"{amount(len(left), 'row')} of one cell left out",) * bool(left)
    notes += tuple(f"{told} left out" for _, told in totals)
    last = typed.index[-1] if len(typed) else 0
    return Sheet(typed, notes, spelt, tuple(line for line in sorted([*empty, *left, *gone]) if start < line < last))


def _without_top_comments(text: str) -> tuple[str, list[str]]:
    """Return the text with empty lines for the comments above its first row, and these comments."""
    comments = re.match(r"\s*(?:#.*\n(?:[ \t]*\n)*)+(?=[^#])", text)
    lines = comments[0].split("\n") if comments else [""]
    text = "\n" * (len(lines) - 1) + text[comments.end() :] if comments else text
    return text, [line.lstrip("# ") for line in lines if line.strip("# ")]


def is_row(line: str, separator: str) -> bool:
    """Whether a line has more than nothing, or what people draw; signs in cells, such as + and -, may be findings, or
    the points and commas of a text."""
    cells = [cell.strip(' "\n') for cell in line.split(separator)] if separator != "|" and separator in line else []
    return bool(line.strip(DRAWN)) or any(cell and not LINE.fullmatch(cell) for cell in cells)


def named(heading: Sequence[str]) -> list[str]:
    """The names of columns as pandas has them, each its own."""
    plain = [re.sub("^'(.*)'$", r"\1", name) for name in (heading[0].lstrip("# "), *heading[1:])]
    shown = ",".join('"' + name.replace('"', '""') + '"' for name in plain)
    return [*pd.read_csv(io.StringIO(shown), index_col=False).columns]


def rows_of(text: str, start: int, separator: str, width: int) -> tuple[pd.DataFrame, list[int]]:
    """The cells of all lines from number ``start`` on that have as many as ``width``, by their numbers; and the numbers
    of lines that may be no rows, or have more cells or less."""
    names, other = [*map(str, range(width))], []

    def skip(row: pyarrow.csv.InvalidRow) -> str:
        other.append(row.number)
        return "skip"

    text = text.split("\n", start - 1)[-1].rstrip("\n")
    if '"' in text and f'{separator} "' in text:  # blanks before the quotes of a cell, not those within
        text = re.sub(rf'(?<![^{re.escape(separator)}\n]) *("(?>[^"\n]|"")*+")', r"\1", text)
    frame = pyarrow.csv.read_csv(
        pyarrow.BufferReader(text.encode()),
        pyarrow.csv.ReadOptions(use_threads=False, column_names=names, block_size=BLOCK + 100 * width),
        pyarrow.csv.ParseOptions(delimiter=separator, ignore_empty_lines=False, invalid_row_handler=skip),
        pyarrow.csv.ConvertOptions(
            column_types=dict.fromkeys(names, "string"), null_values=["", " "], strings_can_be_null=True
        ),
    ).to_pandas()
    numbers = np.delete(np.arange(start, start + len(frame) + len(other)), np.array(other, dtype=int) - 1)
    frame = frame.set_axis(numbers).set_axis(range(width), axis=1)
    alone, drawn = np.full(len(frame), width > 2), np.ones(len(frame), dtype=bool)
    for j, cells in frame.items():  # most rows have a word in the first column, and another cell
        if j and alone.any():
            alone &= cells.isna().to_numpy()
        if drawn.any():
            drawn &= ~cells.str.contains(f"[^{re.escape(DRAWN)}]", na=False).to_numpy(dtype=bool)
    return frame, sorted({*(start - 1 + number for number in other), *numbers[alone | drawn].tolist()})


def only_rows(
    frame: pd.DataFrame, unsure: Sequence[int], text: str, separator: str, title: str | None, names: Sequence[str],
    path: Path,
) -> tuple[pd.DataFrame, list[int], list[int]]:  # fmt: skip
    """The frame without what is no row of the ``unsure`` lines, and with the others; the numbers of lines of one cell,
    as sentences and notes are; and of those of empty cells. Raises ConfigError for a row of too few or many cells."""
    wanted = max((j + 1 for j, name in enumerate(names) if not name.startswith("Unnamed: ")), default=0)
    again = frame.index[frame[0] == next(csv.reader([title], delimiter=separator))[0]] if title else []
    if frame.shape[1] < wanted or frame.iloc[:, len(names) :].notna().any(axis=None):
        again = frame.index  # which have another number of cells than the heading
    unsure = sorted({*unsure, *again})
    lines = text.split("\n") if unsure else []
    left, empty, short, more = [], [], {}, {}
    for number in unsure:
        line = lines[number - 1]
        own = next(csv.reader([line], delimiter=separator, skipinitialspace=True), [])
        filled = [cell.strip() for cell in own]
        if not is_row(line, separator):
            empty += [number] * (separator in line or len(names) == 1)
        elif wanted > 2 and filled[0] and not any(filled[1:]):
            left.append(number)
        elif len(own) < wanted or any(filled[len(names) :]):
            short[number] = len(own)
        elif line != title:
            more[number] = (own + [""] * frame.shape[1])[: frame.shape[1]]
    last = max([*more, *frame.index.difference(unsure)[-1:]], default=0)
    for number, count in short.items():
        if number < last or 2 * count > wanted:
            raise ConfigError(
                f"line {number} of {path} has {count} cells, {brief(lines[number - 1].strip())}, below a heading of "
                f"{wanted}: write a separator for each empty cell, and quote cells that hold one"
            )
    if unsure:
        rows = pd.DataFrame.from_dict(more, "index", str, frame.columns).replace("", None)
        frame = frame.drop(unsure, errors="ignore")
        frame = pd.concat([frame, rows]).sort_index() if more else frame
    return frame, [*left, *short], empty


def with_gaps(frame: pd.DataFrame, text: str, known: Columns) -> pd.DataFrame:
    """The cells with gaps for NA too, if it stands among numbers or answers, or where all other texts are in quotes, as
    R writes them. It stays in a column that training had as a text. text: the first rows."""
    some = [name for name in frame if (frame[name] == "NA").any()]
    if not some or '"NA"' in text:
        return frame
    bare = {*re.findall(r"[^\W\d_]+", re.sub(r'"[^"]*"', "", text))}
    if not ('"' in text and bare <= {"NA", "TRUE", "FALSE", "Inf", "NaN", "e"}):
        known_cells = (filled(map(tidy, frame[name].dropna().unique()[:HEAD])) for name in some)
        if not any(each and all(is_value(cell) or cell.lower() in ANSWERS for cell in each) for each in known_cells):
            return frame
    return frame.assign(**{name: frame[name].mask(frame[name] == "NA") for name in some if not known.get(name)})


def with_numbers(frame: pd.DataFrame, mark: str | None, known: Columns) -> pd.DataFrame:
    """The frame with numbers for texts that can be nothing else: not digits after a zero, such as a class 007; nor what
    may be thousands by the decimal sign, ``mark``; nor sums such as 650.00 beside a gap, which would look whole."""
    found = {}
    for name, cells in frame.items():
        if cells.dtype.kind != "O" or known.get(name):
            continue
        texts = pyarrow.array(cells, pyarrow.string(), from_pandas=True)
        for kind in (pyarrow.int64(), pyarrow.float64())[: 2 - (mark == ",")]:
            with suppress(pyarrow.ArrowInvalid):
                compute.cast(texts[:HEAD], kind)  # where most are none, it takes long to say so
                numbers = compute.cast(texts, kind)
                values = numbers.to_pandas().to_numpy()
                odd = compute.and_(compute.starts_with(texts, "0"), compute.greater_equal(numbers, 1))
                if kind == pyarrow.float64() and mark is None:
                    odd = compute.match_substring_regex(texts, r"^0\d|\.\d{3}$")
                sums = kind == pyarrow.float64() and texts.null_count and not (np.nan_to_num(values) % 1).any()
                if not sums and not compute.any(odd).as_py():
                    found[name] = values
                break
    return frame.assign(**found)
