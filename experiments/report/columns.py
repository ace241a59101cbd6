"""What studies make their tables of: a row for each label of their runs, and columns that say what stands in it.

table = by_label([*ENDS, Column.less("worst, less MATCHA's", lambda row: row.beside("MATCHA"), "worst")])
table = beside_dpsgd()    # where every label ends, and its differences to D-PSGD under the same condition
"""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NamedTuple

from experiments.report.captions import caption, legend, setting, words
from experiments.report.cells import PERCENT, Cell, Table, Unit, mean_only
from experiments.report.runs import REFERENCE, RELEASED, Experiment, Runs, rate_of

#: What makes the table of a study, of the folder of its results and its name there ("NAME" or "NAME.PRESET").
Maker = Callable[[Path, str], Table]


class Row(NamedTuple):
    """What a column is filled from: all runs of a study, those of one label, and how their metric is written."""

    runs: Experiment
    own: Runs
    unit: Unit

    @property
    def variant(self) -> str:
        """The label of the method."""
        return self.own[0].variant

    @property
    def config(self) -> dict:
        """The configuration, of one seed."""
        return self.own[0].run.config

    @property
    def here(self) -> Runs:
        """All runs under the same condition."""
        return self.runs.select(condition=self.own[0].condition)

    def beside(self, variant: str | None) -> Runs:
        """The runs of another method under the same condition."""
        return self.here.select(variant=variant)

    def counterpart(self, variant: str, **fields: Any) -> Runs:
        """The same on as many graphs, where there are such runs."""
        return self.runs.counterpart(self.own[0].label, variant, **fields)


@dataclass(frozen=True)
class Column:
    """Its title, and what makes the cell of a row. optional: left out where every row is blank. name: by which pages
    and claims look it up, whatever its title says."""

    title: str
    cell: Callable[[Row], Cell | str]
    optional: bool = False
    name: str = ""

    @classmethod
    def end(cls, title: str, value: str) -> "Column":
        """One of ``runs.VALUES`` with its interval over the seeds."""
        return cls(title, lambda row: row.unit.show(row.own.interval(value)), name=value)

    @classmethod
    def mean(cls, title: str, value: str) -> "Column":
        """The mean of such a value alone."""
        return cls(title, lambda row: mean_only(row.own.interval(value)), name=value)

    @classmethod
    def less(
        cls, title: str, others: Callable[[Row], Runs], value: str, optional: bool = False, name: str = ""
    ) -> "Column":
        """The difference of such a value to that of other runs, paired by seed; blank where there are none."""
        return cls(title, lambda row: row.unit.gain(row.own.less(others(row), value)), optional, name)

    @classmethod
    def tested(cls, title: str, value: str) -> "Column":
        """A value that only some experiments test."""

        def cell(row: Row) -> Cell:
            interval = row.own.interval(value)
            return row.unit.show(None if math.isnan(interval.mean) else interval)

        return cls(title, cell, True, value)


WORST, MEAN = Column.end("worst worker", "worst"), Column.end("mean worker", "mean")
AVERAGED = Column.end("averaged model", "averaged")
ENDS = (WORST, MEAN, AVERAGED)
RATE = Column("learning rate", lambda row: Cell(rate_of(row.own[0].run), "{:g}".format), name="lr")
MEGABYTES, SECONDS = Column.mean("logical MB", "megabytes"), Column.mean("modelled s", "seconds")
#: On the labels of each worker's own shard.
PERSONALISED = tuple(Column.tested(f"{which} worker, personalised", f"personalised_{which}")
                     for which in ("worst", "mean"))  # fmt: skip


def released(row: Row) -> Runs:
    """The schedule that the released code calls D-PSGD, under the same condition."""
    return row.counterpart(RELEASED)


def core(row: Row) -> Runs:
    """What a method wraps, on as many graphs, under the same condition."""
    name = row.runs.cores.get(row.own[0].family)
    return row.counterpart(name, graphs=row.config.get("graphs")) if name else Runs(())


LESS_RELEASED = tuple(Column.less(f"{value}, less released schedule's", released, value, optional=True)
                      for value in ("worst", "averaged"))  # fmt: skip


def in_mid(column: Column) -> Column:
    """A column that only preset mid has."""
    blank = Cell(None)
    return replace(column, cell=lambda row: column.cell(row) if row.runs.preset == "mid" else blank, optional=True)


#: Of experiments whose preset mid gives each method a rate of its own, and tests each policy of BatchNorm.
AT_RATES = tuple(map(in_mid, (
    RATE,
    Column.less("worst, less its core's on the same graphs", core, "worst", name="worst gain on core"),
    Column.tested("worst worker, statistics anew", "fresh_worst"),
    Column.tested("mean worker, statistics anew", "fresh_mean"),
    Column.tested("averaged model, mean of the workers' statistics", "own_averaged"),
)))  # fmt: skip


def filled(caption: str, runs: Experiment, head: str, columns: Sequence[Column]) -> Table:
    """The table with a row for every label, which stands under ``head``."""
    rows = [Row(runs, own, Unit.of(runs)) for own in runs.by_label.values()]
    found: dict[str, Sequence[Cell | str]] = {head: runs.labels, "seeds": [Cell(len(row.own)) for row in rows]}
    for column in columns:
        cells = [column.cell(row) for row in rows]
        if not column.optional or any(not isinstance(cell, Cell) or cell.value is not None for cell in cells):
            found[column.title] = cells
    titles = {column.name: column.title for column in columns if column.name and column.title in found}
    return Table.of(caption, [dict(zip(found, c, strict=True)) for c in zip(*found.values(), strict=True)], titles)


def by_label(columns: Iterable[Column], note: str | Callable[[Experiment], str] = "") -> Maker:
    """The table of a study."""
    columns = tuple(columns)

    def table(root: Path, name: str) -> Table:
        runs = Experiment(root, name)
        told = note(runs) if callable(note) else note
        return filled(caption(runs, told, words(Unit.of(runs))), runs, name, columns)

    return table


def beside_dpsgd(*columns: Column, note: str | Callable[[Experiment], str] = "", **fields: Any) -> Maker:
    """The table of a study that compares methods with D-PSGD, with ``columns`` of its own behind those that all have.

    fields: what the runs of D-PSGD must have besides the condition, such as ``graphs=1``.
    """
    return by_label([*ENDS, *less_dpsgd(**fields), *PERSONALISED, *columns], note)


def less_dpsgd(**fields: Any) -> list[Column]:
    """Differences of the worst worker and of the averaged model."""

    def plain(row: Row) -> Runs:
        return row.counterpart(REFERENCE, **fields)

    return [
        Column.less(f"{value}, less {REFERENCE}'s", plain, value, name=f"{value} gain")
        for value in ("worst", "averaged")
    ]


def methods(root: Path, name: str) -> Table:
    """The table of an experiment that has none of its own: differences to D-PSGD, disagreement and cost."""
    runs = Experiment(root, name, whole=True)
    unit = Unit.of(runs)
    named = "%" if unit == PERCENT else unit.metric
    ends = [replace(column, title=f"{column.title} ({named})") for column in ENDS]
    columns = [*ends, *less_dpsgd(), *PERSONALISED, Column.mean("consensus distance", "consensus"), MEGABYTES, SECONDS]
    return filled(f"{name}: {setting(runs)} {legend(unit)}", runs, "method", columns)
