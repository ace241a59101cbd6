"""Workbooks as texts of cells: which of their sheets has the table, and what a spreadsheet has made of it."""

import csv
import io
import re
import zipfile
from collections.abc import Iterable
from datetime import date, timedelta
from pathlib import Path
from typing import Any

import pandas as pd

from aldsgd.files.cells import UNMARKED, YEAR_LAST, filled, of_dates, of_numbers
from aldsgd.files.data_names import Asked
from aldsgd.files.headings import Columns, top
from aldsgd.support.errors import ConfigError, package


def workbook(content: io.BytesIO, path: Path, known: Columns, asked: Asked) -> tuple[str, tuple[str, ...]]:
    """The sheet that holds the table, as a text, and what to say of it: of those that one sees, with the columns that
    are known, or rows enough to learn from."""
    calamine = package("python_calamine", "a workbook")
    book = calamine.CalamineWorkbook.from_filelike(content)
    seen = calamine.SheetVisibleEnum.Visible
    names = [sheet.name for sheet in book.sheets_metadata if sheet.visible == seen or sheet.name == asked.sheet]
    if asked.sheet not in (None, *names):
        raise ConfigError(f"{path} has no sheet {asked.sheet!r}; there are: {', '.join(names)}")
    sheets = {name: read_sheet(book, name) for name in ([asked.sheet] if asked.sheet else names)}
    found = {name: sheet.to_python(skip_empty_area=False, preserve_errors=True) for name, (sheet, _) in sheets.items()}
    found = {name: rows for name, rows in found.items() if len(rows) > 1 < len(rows[0])}
    for likely in (lambda rows: known and any({*known} <= {*map(str, row)} for row in rows[:100]),
                   lambda rows: len(rows) > 10):  # fmt: skip
        found = {name: rows for name, rows in found.items() if likely(rows)} or found
    if len(found) != 1:
        several = f"tables on the sheets {', '.join(map(repr, found))}: name one with --sheet"
        raise ConfigError(f"{path} has {several if found else 'no sheet with a table: name another file'}")
    [(name, rows)] = found.items()
    check_cells(rows, f"sheet {name!r} of {path}", calamine.CellError)
    for (first, left), (last, right) in sheets[name][1]:
        for row in rows[first : last + 1] if left == right else ():  # it holds for each of its rows; others are titles
            row[left] = rows[first][left]
    for column in zip(*rows, strict=True):
        refuse_turned(column, path)
    start = top([[*map(str, row)] for row in rows[:100]])
    rows[start] = [f"{cell:.15g}" if isinstance(cell, float) else cell for cell in rows[start]]  # names such as 0.5
    notes = (f"sheet {name!r} of {len(names)}",) * (len(names) > 1)
    check_formulas(content, path)
    text = io.StringIO()
    csv.writer(text, delimiter="\t", lineterminator="\n").writerows([*map(unmarked, row)] for row in rows)
    return text.getvalue(), notes


def read_sheet(book: Any, name: str) -> tuple[Any, list]:
    """Return a sheet and the ranges of its merged cells, which calamine cannot read in an .ods file."""
    try:
        sheet = book.get_sheet_by_name(name, load_merged_cells=True)
    except package("python_calamine", "a workbook").MergedCellsNotSupported:
        return book.get_sheet_by_name(name, load_merged_cells=False), []
    return sheet, sheet.merged_cell_ranges or []


def check_cells(rows: list[list], place: str, error: type[Any]) -> None:
    """Raise ConfigError for the first cell that holds an error, such as #REF!."""
    for i, row in enumerate(rows, start=1):
        for j, cell in enumerate(row, start=1):
            if isinstance(cell, error):
                raise ConfigError(f"cell {column_letters(j)}{i} in {place} holds {cell.value}: correct it, or empty it")


def column_letters(number: int) -> str:
    """Return "A" for 1, and "AA" for 27."""
    before, last = divmod(number - 1, 26)
    return (column_letters(before) if before else "") + chr(ord("A") + last)


def check_formulas(content: io.BytesIO, path: Path) -> None:
    """Raise ConfigError if a newer workbook has formulas without results, which would be read as empty cells."""
    if zipfile.is_zipfile(content):
        with zipfile.ZipFile(content) as parts:
            sheets = b"".join(parts.read(part) for part in parts.namelist() if part.startswith("xl/worksheets/sheet"))
        results = re.findall(rb"</f>(?:<v>([^<]*))?", sheets)
        if results and not any(result.strip(b"0") for result in results):
            raise ConfigError(f"{path} has formulas that were never calculated: save it again in a spreadsheet")


def refuse_turned(cells: Iterable, path: Path) -> None:
    """Raise ConfigError for a column in which a spreadsheet has exchanged days and months: it took what days up to 12
    allow for dates, and left all others as texts."""
    days = [cell.day for cell in cells if isinstance(cell, date)]
    texts = [cell for cell in cells if isinstance(cell, str) and YEAR_LAST.fullmatch(cell)] if days else []
    if texts and max(days) <= 12 and all(max(map(int, re.findall(r"\d+", text)[:2])) > 12 for text in texts):
        raise ConfigError(
            f"{path} has {texts[0]} as a text beside dates up to the 12th of a month, in which a spreadsheet may have "
            "exchanged day and month: write all as 2024-12-31"
        )


def unmarked(cell: Any) -> Any:
    """A cell of a workbook, a number without its decimal sign, which says nothing of the texts beside it; a length
    of time in days."""
    if isinstance(cell, timedelta):
        return f"{unmarked(cell / timedelta(days=1))} days"
    if not isinstance(cell, float):
        return " ".join(cell.split()) if isinstance(cell, str) else cell
    if cell.is_integer():
        return int(cell)
    digits, _, power = repr(cell).partition("e")
    whole, _, part = digits.partition(".")
    return f"{int(whole + part)}e{int(power or 0) - len(part)}"


def with_points(frame: pd.DataFrame, known: Columns) -> pd.DataFrame:
    """A workbook's table with the points that ``unmarked`` took, in columns of texts, where they are names."""
    for name in frame:
        texts = filled({*map(str, frame[name].dropna())}) if frame[name].dtype.kind == "O" else []
        if known.get(name) or not (of_numbers(texts) or of_dates(texts)):
            frame[name] = frame[name].replace(
                {text: f"{float(text):.15g}" for text in texts if UNMARKED.fullmatch(text)}
            )
    return frame
