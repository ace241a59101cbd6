"""What a table is made of: cells that hold numbers and know how they are written."""

import math
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, verdict
from aldsgd.tables.escaping import printable
from aldsgd.tables.headings import default_heading, shown_label

if TYPE_CHECKING:
    import pandas as pd

UNKNOWN = "not measured"
#: The sentence by which a caption says that its table has a column per worker. Narrow layouts leave out both.
WORKER_COLUMNS = "Numbered columns are single workers."


class Label(str):
    """A cell that programs know by one text and readers by another, ``shown``."""

    shown: str

    def __new__(cls, text: str, shown: str = "") -> "Label":
        label = super().__new__(cls, text)
        label.shown = shown or text
        return label


def shown_text(cell: object) -> str:
    """Return what a reader sees of a cell."""
    return cell.shown if isinstance(cell, Label) else str(cell)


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
        rows: The lines. Programs read the titles of its columns and the names of its rows, so these never change.
        titles: The short name of a column -> its title.
        shown: The title of a column or the name of a row -> what a reader sees instead.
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
    titles: Mapping[str, str] = {}
    shown: Mapping[str, str] = {}
    concise: bool = False
    title: str = ""
    is_markdown: bool = False
    to_plot: Sequence[str] = ()
    secondary: Sequence[str] = ()
    notes: str = ""
    rule_above: int = 0

    @classmethod
    def of(
        cls,
        caption: str,
        rows: Sequence[Mapping[str, Any]],
        titles: Mapping[str, str] | None = None,
        *,
        is_markdown: bool = False,
        plotted: Sequence[str] = (),
        **fields: Any,
    ) -> "Table":
        """Make a table from one dictionary per row, title -> cell. The longest row orders the columns."""
        import pandas as pd

        rows = rows or [{"": UNKNOWN}]
        columns = dict.fromkeys(column for row in sorted(rows, key=len, reverse=True) for column in row)
        frame = pd.DataFrame([{column: row.get(column, "") for column in columns} for row in rows], dtype=object)
        return cls(caption, frame, titles or {}, is_markdown=is_markdown, to_plot=plotted, **fields)

    @property
    def plotted(self) -> list[str]:
        """The titles of the columns for the general figure. Each has at least one number."""
        cells = {
            title: [cell for cell in column if isinstance(cell, Cell) and cell.value is not None]
            for title, column in zip(self.rows, self.rows.to_numpy().T, strict=True)
        }
        named = (self.titles.get(name, name) for name in self.to_plot)
        with_intervals = [title for title, own in cells.items() if own and isinstance(own[0], Estimate)]
        return [title for title in named if cells.get(title)] or with_intervals[:3]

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

    def heading(self, title: str) -> str:
        """Return what a reader sees above a column."""
        if title in self.shown:
            return self.shown[title]
        # The column of a study's run labels has the study's name as its title, and the caption begins with that name.
        if title == self.rows.columns[0] and self.caption.startswith(f"{title}: "):
            return "configuration"
        return default_heading(title)

    @property
    def row_names(self) -> list[str]:
        """The first cell of each row, followed by the second if the first ones are not distinct."""
        names = self.rows.iloc[:, 0].astype(str)
        return list(names if names.is_unique else names + ", " + self.rows.iloc[:, 1].astype(str))

    def cell(self, row: str, column: str) -> "Cell | str | None":
        """Return a cell, or None if the row is not among ``row_names``. Raises ConfigError for an unknown column.

        What a reader sees of a row or a column finds it as well.
        """
        title = self.titles.get(column, column)
        if title not in self.rows:
            title = next((known for known in self.rows if self.heading(known) == column), title)
        if title not in self.rows:
            raise ConfigError(f"there is no column {title!r}; there are: {', '.join(self.rows)}")
        own = self.rows[[name == row for name in self.row_names]]
        if own.empty:
            own = self.rows[[line[0] == row for line in self.text[1:]]]
        return own.iloc[0][title] if len(own) == 1 else None

    @property
    def text(self) -> list[list[str]]:
        """The headings of the columns, then each row as it is written."""
        lines = [[self.heading(title) for title in self.rows.columns]]
        for row in self.rows.to_numpy().tolist():
            name, *cells = map(shown_text, row)
            lines.append([self.shown.get(name, shown_label(name)), *cells])
        return [[printable(str(cell)) for cell in line] for line in lines]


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


def mean_only(interval: Interval | None) -> Cell:
    """An interval of which the mean alone is written."""
    return Estimate(interval, lambda interval: number(interval.mean))


@dataclass(frozen=True)
class Unit:
    """How a metric is written: accuracies are fractions and shown in percent, others are plain numbers.

    seeds: the most that a row has; a difference over fewer says so. on: which samples were tested.
    """

    metric: str = "accuracy"
    higher_is_better: bool = True
    seeds: int = field(default=0, compare=False)
    on: str = field(default="test", compare=False)

    @classmethod
    def of(cls, rows: Sequence[Mapping[int, Run]]) -> "Unit":
        """Return the unit of the first metric of rows (seed -> run). Raises ConfigError if they do not share it."""
        runs = [run for row in rows for run in row.values()]
        metric, *others = dict.fromkeys(run.metrics[0] for run in runs) or ["accuracy"]
        if others:
            raise ConfigError(
                f"runs of {' and of '.join([metric, *others])} cannot share a table: list them separately"
            )
        on = dict.fromkeys("validation" if run.config.get("validation") else "test" for run in runs)
        seeds = max(map(len, rows), default=0)
        return cls(metric, all(run.higher_is_better(metric) for run in runs), seeds, " and ".join(on) or "test")

    @property
    def scale(self) -> int:
        return 100 if self.metric.endswith("accuracy") else 1

    @property
    def label(self) -> str:
        """The name of an axis, such as "test accuracy (%)"."""
        return f"{self.on} {self.metric}" + " (%)" * (self.scale == 100)

    def show(self, interval: Interval | None, missing: str = "") -> Cell:
        """An interval as "mean ± half-width"; a single value stands alone."""
        return Estimate(scaled(interval, self.scale), lambda i: self._text(i, ""), missing, self.label)

    def gain(self, interval: Interval | None) -> Cell:
        """A difference with its sign and its verdict; blank for none."""

        def text(i: Interval) -> str:
            few = f"(n = {i.n})" if i.n < self.seeds else ""
            return " ".join(filter(None, (self._text(i, "+"), verdict(i, self.higher_is_better), few)))

        unit = "points" if self.scale == 100 else self.metric
        return Estimate(scaled(interval, self.scale), text, unit=unit, is_difference=True)

    def _text(self, interval: Interval, sign: str) -> str:
        if self.scale == 100:
            return plus_minus(interval, sign)
        mean, half = interval.mean, interval.half_width
        # Every digit before the point, and as many as the interval can tell.
        digits = max(3, len(f"{abs(mean):.0f}")) if abs(mean) < 1e6 else 3
        while digits < 6 and abs(float(f"{mean:.{digits}g}") - mean) > half / 2:
            digits += 1
        shown = f"{mean:{sign}z.{digits}g}"
        return shown if math.isnan(half) else f"{shown} ± {number(half)}"


PERCENT = Unit()


def scaled(interval: Interval | None, factor: float) -> Interval | None:
    if interval is None:
        return None
    return Interval(factor * interval.mean, factor * interval.half_width, interval.n, interval.level)


def plus_minus(interval: Interval, sign: str = "") -> str:
    """Mean and half-width with two decimals; sign: "" or "+", as in a format."""
    mean = f"{interval.mean:{sign}z.2f}"
    if interval.half_width < abs(interval.mean) < 0.005:  # a word is said of it, which a bare zero would belie
        return f"{interval.mean:{sign}.1g} ± {interval.half_width:.1g}"
    return mean if math.isnan(interval.half_width) else f"{mean} ± {interval.half_width:.2f}"


def points(interval: Interval | None) -> Estimate:
    """Return a difference of accuracies in percentage points, with its sign and without a verdict."""
    return Estimate(scaled(interval, 100), lambda one: plus_minus(one, "+"), "-", "points", True)
