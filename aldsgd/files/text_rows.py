"""A text as rows of cells: what separates them, which lines are one row, and which are none."""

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
from aldsgd.files.cells import number as read_number
from aldsgd.files.data_names import Asked
from aldsgd.files.headings import Columns, are_names_of_rows, heading
from aldsgd.files.total_rows import totals_in
from aldsgd.support.errors import ConfigError, amount, brief

#: Lines that are looked at for the heading, and for how cells are spelt; so many may be one cell.
HEAD = 1000
#: Bytes that are parsed at once, which hold the longest line; more take longer.
BLOCK = 2**22
#: Of those that cut a text equally well the first is taken; blanks only where no other does.
SEPARATORS = ("\t", ";", ",", "|")
#: What people draw lines with, and leave in empty rows.
DRAWN = ' -–—=_*.+:|#`~"\t;,\n'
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
    text, separator, points, marked = cut(text)
    text = joined(text, separator, path)
    lines = enumerate((line[0] for line in re.finditer("^.*", text, re.M)), start=1)
    head = [*islice((pair for pair in lines if is_row(pair[1], separator)), HEAD)]
    cells = split([line for _, line in head], separator)
    first, found = heading(cells, path, known, asked, marked)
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
    spelt = Spelling(asked.decimal, asked.day_first).beside(
        spelling(zip(*usual, strict=True)), Spelling("." if points else None)
    )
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


def cut(text: str, words: bool = False) -> tuple[str, str, bool, Sequence[str]]:
    """The text without the comments above its first row; what cuts its lines into cells; whether that tells that points
    are decimal; and the names of columns that a comment may hold. words: blanks separate cells where nothing else does,
    numbers or not, and nothing is a comment."""
    above = 0
    if stated := re.match(r'"?sep=(.)"?[^\w\n]*\n', text):  # for spreadsheets
        text = text[stated.end() - 1 :]
    elif not words and (comments := re.match(r"\s*(?:#.*\n(?:[ \t]*\n)*)+(?=[^#])", text)):
        above = comments.end()
    lines = [line.lstrip("# ") for line in text[:above].split("\n")]
    text = "\n" * text.count("\n", 0, above) + text[above:]
    head = [line[0] for line in islice(re.finditer("^.*", text, re.M), HEAD)]
    separator = stated[1] if stated else separator_of(head)
    if separator == "," and not stated and not words and are_commas_within_numbers(head[:100]):
        separator = ""
    points = separator in ("", ",")
    if not separator and (words or any(is_value(word) for line in head[:100] for word in line.split())):
        rows = text.split("\n") if words else below_sentences(text.split("\n"))
        text, separator, lines = in_columns(rows), "\t", ["\t".join(line.split()) for line in lines]
    marked = split([line for line in lines if line.strip()][-2:], separator or ",")
    units = len(marked) > 1 and len(marked[0]) == len(marked[1]) == len({*marked[0]}) > len({*marked[1]})
    return text, separator or ",", points, marked[-1 - units] if marked else ()


def separator_of(lines: Sequence[str]) -> str:
    """What cuts most lines into the same number of cells, two or more, that hold no other separator; nothing where none
    does."""

    def fit(separator: str) -> float:
        rows = [row for row in split(lines[:100], separator) if any(row)]
        width, count = Counter(map(len, rows)).most_common(1)[0] if rows else (0, 0)
        cells = [cell for row in rows if len(row) == width for cell in row]
        # Numbers with spaces between them are several cells.
        several = [cell for cell in cells if " " in cell and not is_value(cell) and all(map(is_value, cell.split()))]
        others = {*SEPARATORS} - {separator} if separator != "\t" or count < len(rows) else set()  # no tab is a letter
        clean = [cell for cell in cells if others.isdisjoint(cell) or is_value(cell)]
        return width > 1 and len(several) < len(cells) / 3 and count / len(rows) + len(clean) / len(cells)

    fits = {separator: fit(separator) for separator in SEPARATORS}
    best = max(SEPARATORS, key=fits.__getitem__)
    return best if fits[best] else ""


def are_commas_within_numbers(lines: Sequence[str]) -> bool:
    """Return whether the lines are a table with spaces between its cells and commas only in numbers, such as 1,600.

    The table must have a header without commas. Otherwise, ``Room 1,600`` is more likely to be two CSV cells.
    """
    rows = [row for row in split([" ".join(line.split()) for line in lines], " ") if row]
    width = Counter(map(len, rows)).most_common(1)[0][0]
    table = [row for row in rows if len(row) == width]
    header = table[0]
    with_commas = [cell for row in rows[rows.index(header) :] for cell in row if "," in cell]
    return (
        width > 1
        and 2 * len(table) > len(rows)
        and not any("," in name for name in header)
        and all(read_number(cell, ".") or read_number(cell, ",") for cell in with_commas)
    )


def split(lines: Sequence[str], separator: str) -> list[list[str]]:
    """Tidy cells of each row."""
    return [[*map(tidy, row)] for row in csv.reader(lines, delimiter=separator, skipinitialspace=True)]


def below_sentences(lines: list[str]) -> list[str]:
    """Lines of words, of which those above many of equal lengths are one cell each."""
    counts = [len(line.split()) for line in lines]
    usual = next(filter(None, reversed(counts)), 0)
    first = next((i for i in range(len(lines), 0, -1) if counts[i - 1] not in (0, usual)), 0)
    first -= first > 0 and counts[first - 1] == usual - 1  # R leaves the name of the rows' names out
    above = [f'"{line.replace(chr(34), "")}"' if line.strip() else "" for line in lines[:first]]
    return above + lines[first:] if len(lines) - first > 10 else lines


def in_columns(lines: Sequence[str]) -> str:
    """Lines of words with tabs between the cells; where lines differ in their number of words, cells are what stands
    below each other, if each word of the first line is one."""
    rows = [*csv.reader((" ".join(line.split()) for line in lines), delimiter=" ")]
    words = [row for row in rows if row]
    if len({*map(len, words)}) > 1:
        plain = {"header": None, "dtype": str, "keep_default_na": False, "skip_blank_lines": False}
        text = "\n".join(lines)
        frame = pd.read_fwf(io.StringIO(text), infer_nrows=len(lines), **plain)
        first, *below = (row for row in frame.to_numpy().tolist() if any(row))
        if [*filter(None, first)] == words[0] and all(first[1:]) and (first[0] or all(row[0] for row in below)):
            rows = frame.to_numpy().tolist()
    return "".join("\t".join(row) + "\n" for row in rows)


def joined(text: str, separator: str, path: Path | str) -> str:
    """The text with a line for each row, also where quotes enclose the end of one; a quote that does not close is a
    letter. Raises ConfigError for lines that can be one row or several."""

    def closed(row: str) -> bool:
        with suppress(csv.Error):
            return bool([*csv.reader([row], delimiter=separator, skipinitialspace=True, strict=True)])
        return False

    lines = text.split("\n") if '"' in text else []
    odd = [i for i, line in enumerate(lines) if line.count('"') % 2][::-1]
    while odd:
        if closed(lines[first := odd.pop()]):
            continue
        last = min(odd.pop() if odd else len(lines), first + HEAD)
        part, row = lines[first : last + 1], " ".join(lines[first : last + 1])
        usual = lines[first - 1].count(separator)
        if not closed(row):
            lines[first : last + 1] = [line.replace('"', "") if line.count('"') % 2 else line for line in part]
        elif usual > (separator != "\t") and all(line.count(separator) == usual for line in part):
            raise ConfigError(
                f"lines {first + 1} to {last + 1} of {path} are one row by their quotes, and several by their "
                "separators: remove the quotes, or double those within a cell"
            )
        else:
            lines[first : last + 1] = [row, *[""] * (len(part) - 1)]
    return "\n".join(lines) if lines else text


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
        text = re.sub(rf'(?<![^{re.escape(separator)}\n]) *("(?:[^"\n]|"")*+")', r"\1", text)
    frame = pyarrow.csv.read_csv(
        pyarrow.BufferReader(text.encode()),
        pyarrow.csv.ReadOptions(use_threads=False, column_names=names, block_size=BLOCK + 100 * width),
        pyarrow.csv.ParseOptions(delimiter=separator, ignore_empty_lines=False, invalid_row_handler=skip),
        pyarrow.csv.ConvertOptions(
            column_types=dict.fromkeys(names, "string"), null_values=[""], strings_can_be_null=True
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
        elif separator == "\t" and len(own) > len(names) == sum(map(bool, filled)) and '"' not in line:
            more[number] = [*filter(None, own)]  # a second tab to put a number below the others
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
