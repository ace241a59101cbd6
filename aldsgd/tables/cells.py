"""What a table is made of: cells that hold numbers and know how they are written."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval
from aldsgd.tables.escaping import printable

if TYPE_CHECKING:
    import pandas as pd

UNKNOWN = "not measured"
#: The sentence by which a caption says that its table has a column per worker. Narrow layouts leave out both.
WORKER_COLUMNS = "Numbered columns are single workers."


def heading_row(first_column: str, text: str) -> "dict[str, Cell | str]":
    """Return a row that names the block below it."""
    return {first_column: f"**{text}**"}


def is_heading(line: Sequence[str]) -> bool:
    """Return whether a row only names the block below it: its only cell is "**TEXT**"."""
    return len(line[0]) > 4 and line[0].startswith("**") and line[0].endswith("**") and not any(line[1:])


def holds_text(cells: Sequence[str]) -> bool:
    """Return whether most cells of a column that are not blank begin with a word, or are sentences."""
    filled = [cell for cell in cells if cell not in ("", "-", "\N{EN DASH}", "nan", UNKNOWN)]
    return 2 * sum(bool(re.match(r"[^\d+-]|.*\.$", cell)) for cell in filled) > len(filled)


class Table(NamedTuple):
    """A table of text and ``Cell``, in no particular format.

    Attributes:
        caption: One paragraph.
        rows: The lines, under their headings.
        concise: Whether a terminal shows all columns and the whole caption, instead of a summary.
        title: A few words that distinguish the table from others; empty if its caption begins with its name.
        is_markdown: Whether links, code and bold type are markup. Otherwise all is plain text, as a user's names are.
        to_plot: The columns that the general figure shows. By default, it shows the first ones with intervals.
        secondary: The columns that are left out, like those of single workers, in one column of a two-column page.
        notes: Details that stand below the table, so that its caption can be short.
        rule_above: The index of a row that LaTeX separates from the earlier ones by a rule.
    """

    caption: str
    rows: "pd.DataFrame"
    concise: bool = False
    title: str = ""
    is_markdown: bool = False
    to_plot: Sequence[str] = ()
    secondary: Sequence[str] = ()
    notes: str = ""
    rule_above: int = 0

    @classmethod
    def of(
        cls, caption: str, rows: Sequence[Mapping[str, Any]], *, plotted: Sequence[str] = (), **fields: Any
    ) -> "Table":
        """Make a table from one dictionary per row, heading -> cell. The longest row orders the columns."""
        import pandas as pd

        rows = rows or [{"": UNKNOWN}]
        columns = dict.fromkeys(column for row in sorted(rows, key=len, reverse=True) for column in row)
        frame = pd.DataFrame([{column: row.get(column, "") for column in columns} for row in rows], dtype=object)
        return cls(caption, frame, to_plot=plotted, **fields)

    @property
    def plotted(self) -> list[str]:
        """The titles of the columns for the general figure. Each has at least one number."""
        cells = {
            title: [cell for cell in column if isinstance(cell, Cell) and cell.value is not None]
            for title, column in zip(self.rows, self.rows.to_numpy().T, strict=True)
        }
        with_intervals = [title for title, own in cells.items() if own and isinstance(own[0], Estimate)]
        return [title for title in self.to_plot if cells.get(title)] or with_intervals[:3]

    @property
    def workers(self) -> list[str]:
        """The titles of the columns of single workers."""
        return [title for title in self.rows if title.isdecimal()] if WORKER_COLUMNS in self.caption else []

    def without_workers(self) -> "Table":
        """Return the table without the columns of single workers."""
        caption = self.caption.replace(f" {WORKER_COLUMNS}", "")
        return self._replace(rows=self.rows.drop(columns=self.workers), caption=caption)

    def for_one_column(self) -> "Table":
        """Return the table with only its main columns."""
        table = self.without_workers()
        return table._replace(rows=table.rows.drop(columns=list(self.secondary)), secondary=())

    @property
    def row_names(self) -> list[str]:
        """The first cell of each row, followed by the second if the first ones are not distinct."""
        names = self.rows.iloc[:, 0].astype(str)
        return list(names if names.is_unique else names + ", " + self.rows.iloc[:, 1].astype(str))

    def cell(self, row: str, column: str) -> "Cell | str | None":
        """Return a cell, or None if no single row has this name. Raises ConfigError for an unknown column.

        A row is named by its first cell, or as in ``row_names``.
        """
        if column not in self.rows:
            raise ConfigError(f"there is no column {column!r}; there are: {', '.join(self.rows)}")
        own = self.rows[[row in names for names in zip(self.row_names, self.rows.iloc[:, 0], strict=True)]]
        return own.iloc[0][column] if len(own) == 1 else None

    @property
    def text(self) -> list[list[str]]:
        """The headings of the columns, then each row as it is written."""
        return [[printable(str(cell)) for cell in line] for line in [self.rows.columns, *self.rows.to_numpy()]]


@dataclass(frozen=True)
class Cell:
    """A number or an interval in the unit of its column, and how it is written."""

    value: Interval | float | None
    form: Callable[[Any], str] = field(default=str, compare=False)
    missing: str = ""

    def __str__(self) -> str:
        return self.missing if self.value is None else self.form(self.value)

    def __getstate__(self) -> dict[str, Any]:
        """Replace the form, which is often a lambda, by its text, so that another process can send a table."""
        return vars(self) | {"form": partial(_written, str(self))}


def _written(text: str, value: object) -> str:
    return text


@dataclass(frozen=True)
class Estimate(Cell):
    """An interval, or none. CSV files get its mean, low, high and n. The other fields are for the axis of a figure."""

    unit: str = field(default="", compare=False)
    is_difference: bool = field(default=False, compare=False)


def number(value: float) -> str:
    """Three significant digits, and every digit before the point."""
    return f"{value:.0f}" if 100 <= abs(value) < 1e6 else f"{value:.3g}"
