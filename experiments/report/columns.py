"""The general table of a side study: a line for each label, and columns that the study declares.

    table = by_label([WORST, Column.less("worst, less MATCHA's", versus(variant="MATCHA"), "worst")])
    table = beside_dpsgd()  # the final accuracies, and their differences to D-PSGD under the same condition

The title of a column is its name in CSV files. ``headings.py`` says what readers see instead.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from statistics import fmean
from typing import Any, NamedTuple

from aldsgd.tables.cells import PERCENT, Cell, Table, Unit, mean_only
from baselines.discovery import variant_of
from experiments.report.captions import caption, title_of, words
from experiments.report.runs import REFERENCE, RELEASED, rate_of, require_runs
from experiments.study.measures import Measure
from experiments.study.results import Results, Row

Note = str | Callable[[Results], str]


class Line(NamedTuple):
    """What a cell is computed from: all results, the row of its line, and how their metric is written."""

    results: Results
    row: Row
    unit: Unit


#: Selects the row that is subtracted from a line. It may select nothing.
Baseline = Callable[[Line], Results]


@dataclass(frozen=True)
class Column:
    """A column of the general table.

    Attributes:
        title: Its name in CSV files.
        cell: Computes the cell of a line.
        optional: Whether it is left out if all its cells are blank.
        name: A short name by which pages and figures refer to it.
    """

    title: str
    cell: Callable[[Line], Cell | str]
    _: KW_ONLY
    optional: bool = False
    name: str = ""

    @classmethod
    def end(cls, title: str, measure: Measure | str) -> "Column":
        """A measure in the unit of the runs' metric, with its interval over seeds."""
        return cls(title, lambda line: line.unit.show(line.row.interval(measure)), name=_name_of(measure))

    @classmethod
    def mean(cls, title: str, measure: Measure | str) -> "Column":
        """A measure in its own unit, of which only the mean is written."""
        return cls(title, lambda line: mean_only(line.row.interval(measure)), name=_name_of(measure))

    @classmethod
    def number(cls, title: str, measure: Measure, form: str, *, name: str = "") -> "Column":
        """The mean of a measure as a plain number, without an interval in CSV files either."""
        return cls(title, lambda line: Cell(fmean(line.row.values(measure).values()), form.format), name=name)

    @classmethod
    def less(cls, title: str, baseline: Baseline, measure: Measure | str, **options: Any) -> "Column":
        """A measure minus that of a baseline, paired by seed. It is blank where there is no baseline."""

        def cell(line: Line) -> Cell:
            return line.unit.gain(line.results.with_rows([line.row]).less(baseline(line), measure))

        return cls(title, cell, **options)

    @classmethod
    def if_evaluated(cls, title: str, measure: str) -> "Column":
        """A measure that only some studies evaluate."""

        def cell(line: Line) -> Cell:
            interval = line.row.interval(measure)
            return line.unit.show(interval if interval and not math.isnan(interval.mean) else None)

        return cls(title, cell, optional=True, name=measure)


def _name_of(measure: Measure | str) -> str:
    return measure if isinstance(measure, str) else ""


def versus(**fields: Any) -> Baseline:
    """Return the baseline that has these fields under a line's condition, on as many graphs if there is a choice."""

    def baseline(line: Line) -> Results:
        candidates = line.results.condition(line.row).select(**fields)
        return (candidates.select(graphs=line.row.record.get("graphs")) or candidates).first

    return baseline


def base_algorithm(line: Line) -> Results:
    """Select the method that a line's method runs on top of, on the same graphs. Most methods have none."""
    core = line.row.record.get("core")
    family = variant_of({"method": core, "graphs": 1}) if core else None
    return versus(family=family, graphs=line.row.record.get("graphs"))(line)


def less_dpsgd(**fields: Any) -> list[Column]:
    """Return the worst worker and the averaged model, minus D-PSGD with these fields under the same condition."""
    dpsgd = versus(family=REFERENCE, **fields)
    return [Column.less(f"{end}, less {REFERENCE}'s", dpsgd, end, name=f"{end} gain") for end in ("worst", "averaged")]


def _only_at_mid(column: Column) -> Column:
    return replace(
        column, cell=lambda line: column.cell(line) if line.results.preset == "mid" else Cell(None), optional=True
    )


WORST, MEAN = Column.end("worst worker", "worst"), Column.end("mean worker", "mean")
AVERAGED = Column.end("averaged model", "averaged")
ENDS = (WORST, MEAN, AVERAGED)
RATE = Column("learning rate", lambda line: Cell(rate_of([*line.row.runs.values()][0]), "{:g}".format), name="lr")
MEGABYTES, SECONDS = Column.mean("logical MB", "megabytes"), Column.mean("modelled s", "seconds")
#: Accuracy on the labels of each worker's own shard.
PERSONALISED = [Column.if_evaluated(f"{end} worker, personalised", f"personalised_{end}") for end in ("worst", "mean")]
LESS_RELEASED = [
    Column.less(f"{end}, less released schedule's", versus(family=RELEASED), end, optional=True)
    for end in ("worst", "averaged")
]
#: For studies whose preset mid tunes each method's learning rate, and evaluates several kinds of BatchNorm statistics.
AT_RATES = [
    _only_at_mid(column)
    for column in (
        RATE,
        Column.less("worst, less its core's on the same graphs", base_algorithm, "worst", name="worst gain on core"),
        Column.if_evaluated("worst worker, statistics anew", "fresh_worst"),
        Column.if_evaluated("mean worker, statistics anew", "fresh_mean"),
        Column.if_evaluated("averaged model, mean of the workers' statistics", "own_averaged"),
    )
]


def filled(results: Results, columns: Iterable[Column], text: str, head: str = "", **options: Any) -> Table:
    """Return the general table with a caption. The labels stand under ``head``; ``options`` go to ``Table.of``."""
    unit = results.unit
    lines = [Line(results, row, unit) for row in results.recorded_rows]
    cells: dict[str, Sequence[Cell | str]] = {
        head or results.name: results.labels,
        "seeds": [Cell(len(line.row.runs)) for line in lines],
    }
    titles: dict[str, str] = {}
    for column in columns:
        own = [column.cell(line) for line in lines]
        if not column.optional or any(not isinstance(cell, Cell) or cell.value is not None for cell in own):
            cells[column.title] = own
            titles |= {column.name: column.title} if column.name else {}
    rows = [dict(zip(cells, line, strict=True)) for line in zip(*cells.values(), strict=True)]
    return Table.of(text, rows, titles, title=title_of(results), **options)


def by_label(
    columns: Sequence[Column],
    note: Note = "",
    *,
    plotted: Sequence[str] = (),
    shown: Mapping[str, str] | None = None,
    explain_unit: bool = True,
) -> Callable[[Results], Table]:
    """Return the function that makes a study's table.

    Args:
        columns: The columns after the label and the number of seeds.
        note: The sentences of the caption that explain them.
        plotted: The names or titles of the columns that the general figure shows, the most important one first.
        shown: The headings of those columns that ``headings.py`` does not know.
        explain_unit: Whether the caption ends with the usual sentences on the metric and its intervals.
    """

    def table(results: Results) -> Table:
        require_runs(results)
        sentences = note(results) if callable(note) else note, words(results.unit) if explain_unit else ""
        return filled(results, columns, caption(results, *sentences), plotted=plotted, shown=shown or {})

    return table


def beside_dpsgd(*columns: Column, note: Note = "", **fields: Any) -> Callable[[Results], Table]:
    """Return the table of the final accuracies, their differences to D-PSGD with these fields, and further columns."""
    all_columns = [*ENDS, *less_dpsgd(**fields), *PERSONALISED, *columns]
    return by_label(all_columns, note, plotted=("worst gain", "worst", "averaged"))


def methods(results: Results) -> Table:
    """Return the table of a study that declares none: final accuracies, differences to D-PSGD, consensus and cost."""
    require_runs(results, whole=True)
    unit = results.unit
    ends = [replace(end, title=f"{end.title} ({'%' if unit == PERCENT else unit.metric})") for end in ENDS]
    columns = [*ends, *less_dpsgd(), *PERSONALISED, Column.mean("consensus distance", "consensus"), MEGABYTES, SECONDS]
    legend = (
        "Consensus distance: ||X - JX||²/n. MB sent: 10⁶ bytes sent by all workers together in the whole run. "
        "Modelled time: computation plus communication, under the cost model of the runs."
    )
    return filled(results, columns, caption(results, words(unit), legend), head="method")
