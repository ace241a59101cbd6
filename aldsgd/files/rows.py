"""The one reader of rows of text. Tables, graphs, matrices, traces and logs are all split here.

The separator and the decimal sign are decided once per file. Comments, titles, empty rows, a last row of totals and
separators at the ends of rows are skipped. A cell that is no number, or could be two numbers, raises an error.
"""

import csv
import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, islice, takewhile
from pathlib import Path

import numpy as np

from aldsgd.files.cells import TOTALS, is_value, number, tidy
from aldsgd.files.encodings import read_text
from aldsgd.files.headings import are_names_of_rows, top
from aldsgd.support.errors import ConfigError, brief, plain
from aldsgd.support.graph_limits import MOST_WORKERS

#: If two of these split a text equally well, the first one is taken.
SEPARATORS = "\t;,|"
#: The characters of rules, code fences and empty rows.
DRAWN = ' -–—=_*.+:|#`~"\t;,\n'
#: The separator and the titles are looked for in this many lines.
HEAD = 100
_MOST_TITLES = 50
#: A spreadsheet's error value: in English, in other languages, in LibreOffice, and in a column that is too narrow.
ERROR_CELL = re.compile(
    r"#(?:(?:REF|VALUE|NUM|NULL|DIV/0|SPILL|CALC|ERROR|FIELD|BEZUG|WERT|ZAHL|VALEUR|NOMBRE|RIF|VALORE?|VERW|WAARDE)!"
    r"|(?:NAME|NOME?|NAAM)\?|(?:N/[ABD]|NV|NA|Н/Д)(?![\w/])|[¡¿]\w{2,12}[!?]|[^\W\d_a-z]{3,12}[!?](?=[,;\t|]|$))"
    r"|\bErr:5\d\d\b|(?<!#)#{3,}+(?=[,;\t|]\w)"
)
#: A comment fills its line, follows a space (but "Pump #2" is a name), or follows a row of numbers.
_COMMENT = re.compile(r"^\s*(?:%|#|//).*|\s(?:#|//)(?!\d).*|^([-−\d\s,;|.]+)(?:#|//).*")


@dataclass(frozen=True)
class Rows:
    """The rows of a file.

    Attributes:
        place: The file's name, for messages.
        lines: The line number of each row, counted from 1.
        cells: The cells of each row, without quotes and surrounding spaces.
        separator: The character between the cells. It is a tab if they were separated by spaces.
        skipped: The number of titles and notes that were left out.
    """

    place: str
    lines: list[int]
    cells: list[list[str]]
    separator: str = ","
    skipped: int = 0

    @property
    def rows(self) -> Iterator[tuple[int, list[str]]]:
        """The line number and the cells of each row."""
        return zip(self.lines, self.cells, strict=True)

    @cached_property
    def words(self) -> set[str]:
        """All different cells."""
        return set(chain.from_iterable(self.cells))

    @cached_property
    def decimal(self) -> str | None:
        """The decimal sign of the file, or None if its cells allow both or need both."""
        has_commas = any("," in word and is_value(word) for word in self.words)
        if not has_commas and self.separator != ";":
            return "."
        needed = {mark for word in self.words for mark, other in (".,", ",.") if _needs(word, mark, other)}
        return needed.pop() if len(needed) == 1 else None

    @property
    def header(self) -> list[str]:
        """The cells of the first row as column names: in lower case, with underscores for spaces."""
        return [cell.lower().replace(" ", "_") for cell in (self.cells[0] if self.cells else [])]

    def column(self, name: str) -> np.ndarray:
        """Return the numbers below a name in ``header``. An empty cell is NaN."""
        if self.header.count(name) != 1:
            raise ConfigError(f"{self.place} needs exactly one column {name}")
        self.check_widths(self.lines, self.cells)
        place = self.header.index(name)
        return self.numbers(self.lines[1:], [row[place : place + 1] for row in self.cells[1:]], math.nan).ravel()

    def numbers(self, lines: Sequence[int], cells: Sequence[list[str]], blank: float | None = None) -> np.ndarray:
        """Convert some or all of the rows to float64 (rows, columns). ``blank`` is the value of an empty cell."""
        self.check_widths(lines, cells)
        with suppress(ValueError):  # plain numbers, many times faster
            if self.decimal == "." and not any("_" in "".join(row) for row in cells):
                return np.array(cells, dtype=float)
        words = set(chain.from_iterable(cells))
        marks = self.decimal or ".,"
        values = {word: {parse_number(word, mark) for mark in marks} - {None} for word in words - {""}}
        values[""] = set() if blank is None else {blank}
        if wrong := {word for word in words if len(values[word]) != 1}:
            rows = zip(lines, cells, strict=True)
            line, word = next((line, word) for line, row in rows for word in row if word in wrong)
            problem = "is not a number"
            if values[word]:
                low, high = sorted(filter(None, values[word]), key=abs)
                problem = f"could be {low:g} or {high:g}: write it without a thousands separator, or with four decimals"
            raise ConfigError(f"line {line} of {self.place}: {brief(word)} {problem}")
        value_of = {word: values[word].pop() for word in words}
        return np.array([[*map(value_of.get, row)] for row in cells], dtype=float)

    def check_widths(self, lines: Sequence[int], cells: Sequence[list[str]]) -> None:
        """Raise ConfigError unless these rows have equally many cells."""
        for line, row in zip(lines, cells, strict=True):
            if len(row) != len(cells[0]):
                raise ConfigError(f"line {line} of {self.place} has {len(row)} entries instead of {len(cells[0])}")


def read_rows(path: str | Path) -> Rows:
    """Read the rows of a text file, which may be compressed. Raises ConfigError."""
    return split_rows(read_text(Path(path), 2**28), plain(str(path)))


def read_column(text: str, place: str) -> np.ndarray:
    """Read a text with one number per line. A header is skipped, and so is a percent sign after a number."""
    rows = split_rows(re.sub(r"(?<=\d) ?%|,+$", "", text, flags=re.M), place, separators="\t;|")
    has_header = len(rows.cells) > 1 and parse_number(rows.cells[0][0], ".") is None and _count_prose(rows.cells) > 0
    numbers = rows.numbers(rows.lines[has_header:], rows.cells[has_header:])
    if numbers.size > len(numbers):
        raise ConfigError(f"line {rows.lines[has_header]} of {place} is not one number")
    return numbers.ravel()


def split_rows(text: str, place: str, *, separators: str = SEPARATORS, titles: bool = True) -> Rows:
    """Split a text into rows.

    Args:
        text: The content of a file.
        place: The file's name, for messages.
        separators: The characters that may separate cells. Leave out the comma if a row holds a single number.
        titles: Whether lines of prose above and below the rows are skipped.
    """
    text, separator = normalise(without_comments(text), place, separators, titles=titles)
    lines = text.split("\n")
    numbers = [number for number, line in enumerate(lines, start=1) if line.strip(DRAWN)]
    cells = [*csv.reader((lines[number - 1] for number in numbers), delimiter=separator, skipinitialspace=True)]
    if " " in text or not text.isascii():
        cells = [[*map(tidy, row)] for row in cells]
    first, last = 0, len(cells)
    if titles and cells:
        first = next((i for i, row in enumerate(cells[:HEAD]) if any(row[1:])), 0)
        first = min(first + top(cells[first:HEAD]), _count_prose(cells))
        notes = takewhile(lambda row: " " in row[0] and not any(row[1:]), reversed(cells[first:]))
        last -= min(len([*notes]), _count_prose(cells[first:][::-1]))
        label, *sums = cells[last - 1]
        last -= label.strip(":").casefold() in TOTALS.difference(map(str.casefold, cells[first])) and all(
            map(is_value, filter(None, sums))
        )
    skipped = len(cells) - (last - first)
    return Rows(place, numbers[first:last], _without_margins(cells[first:last]), separator, skipped)


def plain_numbers(text: str) -> np.ndarray | None:
    """Read a text of plain numbers, without empty cells, with NumPy, which is much faster. Else return None."""
    with suppress(ValueError):
        head = split_rows("\n".join(_head(text)), "")
        if head.cells and head.decimal == ".":
            distinct: dict[str, int] = {}  # the steps of a schedule repeat most rows
            lines = (line for line in text.split("\n") if line.lstrip()[:1] not in "#")
            order = [distinct.setdefault(line, len(distinct)) for line in lines]
            numbers = np.loadtxt([*distinct], delimiter=head.separator.strip() or None, ndmin=2)
            return numbers[order] if len(distinct) < len(order) else numbers
    return None


def parse_number(cell: str, mark: str) -> float | None:
    """Return the number, fraction or percentage in a cell whose decimal sign is ``mark``, or None if there is none."""
    if "/" in cell:
        numerator, denominator = (parse_number(part.strip().replace("/", "?"), mark) for part in cell.split("/", 1))
        return None if numerator is None or not denominator else numerator / denominator
    if found := number(cell, mark):
        return {"": found[0], "%": found[0] / 100}.get(found[1])
    return {"nan": math.nan, "-nan": math.nan, "inf": math.inf, "-inf": -math.inf}.get(cell.lower())


def _needs(word: str, mark: str, other: str) -> bool:
    return ("." in word or "," in word) and number(word, mark) is not None and number(word, other) is None


def without_comments(text: str) -> str:
    """Remove the comments from a text. A spreadsheet's error value also begins with #, but is a cell."""

    def stripped(found: re.Match) -> str:
        line = found[0]
        is_cell = "#" in line and ERROR_CELL.match(line, line.index("#")) and line.lstrip()[0] not in "%/"
        return line if is_cell else _COMMENT.sub(r"\1", line)

    return re.sub(r"^[^#%/\n]*+.+", stripped, text, flags=re.M) if any(mark in text for mark in "#%/") else text


def normalise(
    text: str, place: str, separators: str = SEPARATORS, *, titles: bool = True, words: bool = True
) -> tuple[str, str]:
    """Return the text with one row per line, and the separator of its cells. Every line keeps its number.

    If no separator fits, spaces separate the cells. Without ``words``, this holds only for a text with numbers.
    """
    if stated := re.match(r'"?sep=(.)"?[^\w\n]*(?=\n)', text):  # a first line for Excel
        return _join_quoted(text[stated.end() :], stated[1], place), stated[1]
    head = _head(text)
    if separator := _separator_of(head, separators):
        return _join_quoted(text, separator, place), separator
    if not words and not any(map(is_value, " ".join(head).replace('"', "").split())):
        return _join_quoted(text, ",", place), ","
    lines = text.split("\n")
    rows = [*map(_words, lines[:MOST_WORKERS])]
    if titles and any(rows):
        _merge_prose([row for row in rows if row])
    return "\n".join(map("\t".join, chain(rows, map(_words, lines[MOST_WORKERS:])))), "\t"


def split(lines: Iterable[str], separator: str) -> list[list[str]]:
    """Return the tidy cells of each line."""
    return [[*map(tidy, next(csv.reader([line], delimiter=separator, skipinitialspace=True), []))] for line in lines]


def _words(line: str) -> list[str]:
    return split([" ".join(line.split())], " ")[0] if '"' in line else line.split()


def _head(text: str) -> list[str]:
    """Return the first lines that are not empty; fewer of them if they are long."""
    lines = [found[0] for found in islice(re.finditer(r"^[^\S\n]*+[^\s].*", text, re.M), HEAD)]
    return lines[: 10 if sum(map(len, lines)) > 2**16 else HEAD]


def _separator_of(lines: list[str], separators: str) -> str:
    """Return the separator that gives most lines equally many cells, or "" if spaces separate the cells."""
    lines = [line for line in lines if line.strip(DRAWN)] or lines
    unquoted = re.sub(r'"[^"\n]*"', "", "\n".join(lines))
    spaced = sum(len(line.split()) > 1 for line in lines)
    without_tabs = [line for line in lines if "\t" not in line]

    def fit(separator: str) -> float:
        rows = [row for row in split(lines, separator) if len(row) > 1] if separator in unquoted else []
        if not rows or 2 * len(rows) < spaced:
            return 0
        width, count = Counter(map(len, rows)).most_common(1)[0]
        cells = [cell for row in rows if len(row) == width for cell in row]
        if 3 * sum(map(_holds_several, cells)) >= len(cells):
            return 0
        if separator == "\t" and any(_holds_several(line) and len(line.split()) == width for line in without_tabs):
            return 0  # some rows were typed with tabs and some with spaces
        # Text between tabs may contain any other separator.
        others = set() if separator == "\t" and count == len(lines) else {*SEPARATORS} - {separator}
        return count / len(lines) + sum(others.isdisjoint(cell) or is_value(cell) for cell in cells) / len(cells)

    fits = {separator: fit(separator) for separator in separators}
    best = max(separators, key=fits.__getitem__)
    return "" if not fits[best] or best == "," and _has_commas_in_numbers_only(lines) else best


def _holds_several(cell: str) -> bool:
    return " " in cell and not is_value(cell) and all(map(is_value, cell.split()))


def _has_commas_in_numbers_only(lines: list[str]) -> bool:
    """Recognise cells like 1,600 between spaces. Without a header, "Room 1,600" is more likely two cells of a CSV."""
    rows = [*map(_words, lines)]
    width, count = Counter(map(len, rows)).most_common(1)[0]
    header, *below = rows[[*map(len, rows)].index(width) :]
    is_table = width > 1 and 2 * count > len(rows) and "," not in "".join(header)
    return is_table and all(number(cell, ".") or number(cell, ",") for cell in chain(*below) if "," in cell)


def _count_prose(rows: Sequence[list[str]]) -> int:
    """Count the first rows that consist of words. A word that is also a cell of the table may name a worker."""
    for i, row in enumerate(rows[:_MOST_TITLES]):
        cells = [*filter(None, row)]
        words = [cell for cell in cells if not is_value(cell) and not ERROR_CELL.search(cell)]
        is_prose = words and (cells[0] == words[0] or 2 * len(words) > len(cells))
        below = rows[i + 1 : MOST_WORKERS]
        if not is_prose or not below or any(words[0] in other or other[0] in words for other in below):
            return i
    return _MOST_TITLES


def _merge_prose(rows: list[list[str]]) -> None:
    """In rows that were split at spaces, make each title a single cell again. A title has a length of its own."""
    count = _count_prose(rows)
    widths = {len(row) for row in rows[count:][:HEAD]}
    for i, row in enumerate(rows[:count]):
        below = rows[i + 1 :][:HEAD]
        lacks_corner = {len(row) + 1} == {*map(len, below)} and are_names_of_rows(below)  # as R writes it
        if len(row) in widths or lacks_corner:
            return
        row[:] = [" ".join(row)]


def _without_margins(rows: list[list[str]]) -> list[list[str]]:
    """Remove the first and the last columns if they are empty in every row."""
    end = width = max(map(len, rows), default=0)
    while end and not any(row[end - 1] for row in rows if len(row) >= end):
        end -= 1
    start = next((j for j in range(end) if any(row[j] for row in rows if len(row) > j)), 0)
    return [row[start:end] for row in rows] if start or end < width else rows


def _join_quoted(text: str, separator: str, place: str) -> str:
    """Join the lines of a row whose quoted cell contains line breaks."""
    if '"' not in text or not any(line.count('"') % 2 for line in text.split("\n")):
        return text
    lines, first = text.split("\n"), 0
    reader = csv.reader([*lines, ""], delimiter=separator, skipinitialspace=True)
    for _ in reader:
        part, usual = lines[first : reader.line_num], lines[first - 1].count(separator)
        are_rows = usual > (separator != "\t") and all(line.count(separator) == usual for line in part)
        if len(part) > 1 and (are_rows or '"' not in part[-1]):
            raise ConfigError(
                f"lines {first + 1} to {first + len(part)} of {place} are one row by their quotes, and several by "
                "their separators: remove the quotes, or double those within a cell"
            )
        lines[first : reader.line_num] = [" ".join(part), *[""] * len(part)][: len(part)]
        first = reader.line_num
    return "\n".join(lines)
