"""The table of any comparison: means over seeds, and differences from other rows, paired by seed.

    paired_table(runs, [Measure("worst worker", "worst"), Measure("gain", "worst", minus="baseline")], caption)

Sweeps, edits, reruns, tuned methods and side studies differ only in which row they subtract from which.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

import pandas as pd

from aldsgd.logs import BLOCK, paired_gains
from aldsgd.tables.cells import Cell, Table, heading_row
from aldsgd.tables.curves import Quantity
from aldsgd.tables.means import Column, Line, mean_lines, table_of_lines

#: A column of the runs, or a function that computes one from them.
Source = str | Callable[[pd.DataFrame], Any]


class Measure(NamedTuple):
    """A column of a table.

    Attributes:
        heading: What stands above it.
        value: The value of each run.
        minus: For a difference, the ``method`` of the row that is subtracted from each run, or "" if there is none.
        form: How the mean is written, by default like the runs' metric. A format such as "{:g}" gives a plain number,
            which also a diverged run has, and "{}" gives the text of the first seed. Infinity is "not reached".
    """

    heading: str
    value: Source
    minus: Source = ""
    form: Column | str | None = None


def form_of(quantity: Quantity, *, is_difference: bool = False) -> Column:
    """Return how a metric is written: an accuracy in percent with two decimals, and others with three digits."""
    is_percent = quantity.scale == 100
    level = Column(quantity.scale, 2 if is_percent else None, interval=True, unit=quantity.label)
    if not is_difference:
        return level
    better: Any = "higher" if quantity.higher_is_better else "lower"
    return replace(level, over="baseline", better=better, unit="points" if is_percent else quantity.name)


def differences(runs: pd.DataFrame, value: Source, minus: Source) -> pd.DataFrame:
    """Return the runs that have a partner, with ``value`` minus the partner's. It is NaN if either run diverged."""
    runs = runs.assign(value=_values(runs, value), baseline=_values(runs, minus))
    # The names are unique, and a partner may have another graph or dataset.
    anywhere = runs[["method", "seed", "baseline", "diverged", "value"]].assign(**dict.fromkeys(BLOCK, ""))
    gains = paired_gains(anywhere, ["value"])[["method", "seed", "diverged", "value"]]
    gains["value"] = gains["value"].mask(gains["diverged"])
    return runs.drop(columns=["diverged", "value"]).merge(gains, on=["method", "seed"])


def _values(runs: pd.DataFrame, source: Source) -> Any:
    return source(runs) if callable(source) else runs[source]


def _plain_cell(row: pd.DataFrame, form: str) -> Cell | str:
    if form == "{}":
        return str(row["value"].iloc[0])
    mean = row["value"].astype(float).mean(skipna=False)
    if math.isfinite(mean):
        return Cell(mean, form.format)
    return Cell(None, missing="diverged" if row["diverged"].any() else "not reached" * math.isinf(mean))


def _cells(runs: pd.DataFrame, measure: Measure) -> list[Cell | str]:
    """Return a measure's cell in each row."""
    frame = runs[["method", "seed", "diverged"]].assign(value=_values(runs, measure.value))
    if isinstance(measure.form, str):
        return [_plain_cell(row, measure.form) for _, row in frame.groupby("method", sort=False)]
    form = measure.form or form_of(Quantity.of(runs["run"].dropna()), is_difference=bool(measure.minus))
    if not measure.minus:
        return [line["value"] for line in mean_lines(frame, {"value": form})]
    frame["baseline"] = _values(runs, measure.minus)
    references = dict(zip(runs["method"], runs.get("reference", [""] * len(runs)), strict=True))
    own_baseline = set(frame.loc[frame["baseline"] == frame["method"], "method"])
    gains = differences(frame, "value", "baseline")[["method", "seed", "value"]]
    lines = mean_lines(frame.drop(columns="value").merge(gains, "left"), {"value": replace(form, over="baseline")})
    return [
        form.cell(None, references[line["method"]]) if line["method"] in own_baseline else line["value"]
        for line in lines
    ]


def paired_lines(
    runs: pd.DataFrame, measures: Sequence[Measure], keys: Sequence[str] = ("method",), *, with_seeds: bool = False
) -> list[Line]:
    """Return the rows of ``paired_table``, for a table that has further rows or another arrangement."""
    rows = runs.assign(block=runs.get("block", ""), hidden=runs.get("hidden", False)).drop_duplicates("method")
    columns: dict[str, Sequence[Cell | str]] = {key: rows[key].tolist() for key in keys}
    columns |= {"seeds": [*map(Cell, runs.groupby("method", sort=False).size())]} if with_seeds else {}
    shown = [index for index, is_hidden in enumerate(rows["hidden"]) if not is_hidden]
    for measure in (each for each in measures if callable(each.value) or each.value in runs):
        cells = _cells(runs, measure)
        if any(str(cells[index]) for index in shown):
            columns[measure.heading] = cells
    lines: list[Line] = []
    blocks, previous = rows["block"].tolist(), ""
    for index in shown:
        if blocks[index] != previous:
            lines.append(heading_row(keys[0], previous := blocks[index]))
        lines.append({heading: cells[index] for heading, cells in columns.items()})
    return lines


def paired_table(
    runs: pd.DataFrame,
    measures: Sequence[Measure],
    caption: str,
    keys: Sequence[str] = ("method",),
    *,
    with_seeds: bool = False,
    **fields: Any,
) -> Table:
    """Return a row for each ``method``, in the order of the frame. A column without any value is left out.

    Args:
        runs: One row per run of a full log, in which ``method`` is unique to a row of the table. Optional columns are
            ``block``, a heading above adjacent rows; ``hidden``, which marks rows that are only subtracted; and
            ``reference``, the word that stands in place of a row's difference from itself.
        measures: The columns after the keys.
        caption: One paragraph.
        keys: The columns that name a row for a reader.
        with_seeds: Whether a column counts each row's seeds.
        **fields: Further fields of the ``Table``, such as its ``title``.
    """
    return table_of_lines(caption, paired_lines(runs, measures, keys, with_seeds=with_seeds), **fields)
