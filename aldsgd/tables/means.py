"""Turn a frame with one row per run into a table of means over seeds, with Student's 95 % intervals.

pandas skips NaN when it averages. Here, a row with a diverged seed or a missed target says so instead of a number, and
any other mean over fewer seeds than its row has gives their count.
"""

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Literal

import pandas as pd

from aldsgd.logs import t_interval
from aldsgd.support.statistics import Interval, verdict
from aldsgd.tables.cells import Cell, Estimate, Table, heading_row, number
from aldsgd.tables.setting import span

#: A row of a table: heading -> cell.
Line = dict[str, Cell | str]
_Run = Mapping[str, Any]
DIVERGED = "A row that says diverged has no mean, because the training of at least one seed diverged."


def _diverged(count: int, seeds: int) -> str:
    return "diverged" if count == seeds else f"{count} of {seeds} diverged"


@dataclass(frozen=True)
class Column:
    """How the mean of a quantity is written.

    Attributes:
        scale: The factor from the frame's unit to the table's, such as 100 for percent.
        digits: The number of decimals, or None for three significant digits.
        interval: Whether the half-width of the interval is written. A CSV table has its bounds in any case.
        over: For a paired difference, the frame's column that names the subtracted row.
        better: Which direction is better. A difference then says "better" or "worse" if its interval allows that, and
            any other column marks the best value of each block.
        is_cost: Whether it is the cost of reaching a target, which is NaN for a run that missed the target.
        unit: The label of its axis in a figure.
    """

    scale: float = 1
    digits: int | None = 1
    interval: bool = False
    over: str = ""
    better: Literal["higher", "lower", ""] = ""
    is_cost: bool = False
    unit: str = ""

    def write(self, value: Interval) -> str:
        sign, has_width = "+" * bool(self.over), self.interval and value.n > 1
        if self.digits is None:
            # Every digit before the point, and as many as the interval can distinguish.
            digits = max(3, len(f"{abs(value.mean):.0f}")) if abs(value.mean) < 1e6 else 3
            while (
                has_width and digits < 6 and abs(float(f"{value.mean:.{digits}g}") - value.mean) > value.half_width / 2
            ):
                digits += 1
            mean, width = f"{value.mean:{sign}z.{digits}g}", number(value.half_width)
        else:
            mean, width = f"{value.mean:{sign}z.{self.digits}f}", f"{value.half_width:.{self.digits}f}"
        word = verdict(value, self.better == "higher") if self.over and self.better else ""
        if word and float(mean) == 0:  # a bare zero would contradict the word
            mean, width = f"{value.mean:+.1g}", f"{value.half_width:.1g}"
        return " ".join(filter(None, (mean, f"± {width}" if has_width else "", word)))

    def cell(self, value: Interval | None, text: str = "") -> Estimate:
        return Estimate(value, lambda _: text, text, unit=self.unit, is_difference=bool(self.over))

    def of(self, seeds: Iterable[float]) -> Estimate:
        """Return the cell of the mean of one value per seed. A NaN is not skipped, and is taken for a diverged run."""
        values = list(seeds)
        if not values:
            return self.cell(None)
        centre, half_width = t_interval(values)
        mean = Interval(self.scale * centre, self.scale * half_width, len(values))
        diverged = sum(not math.isfinite(value) for value in values)
        return self.cell(mean, _diverged(diverged, mean.n) if diverged else self.write(mean))


ACCURACY = Column(scale=100)
GAIN = Column(scale=100, digits=2, interval=True, over="baseline", unit="points")


def _mean_cell(row: Sequence[_Run], name: str, column: Column, diverged: Collection[tuple[str, int]]) -> Estimate:
    """Return the cell of one quantity. ``diverged`` has the name and the seed of each diverged run of the block."""
    no_mean = Interval(math.nan, math.nan, len(row))
    subtracted = [(run.get(column.over), run["seed"]) for run in row]
    if column.over in row[0] and all(pd.isna(other) or not other for other, _ in subtracted):
        return column.cell(None)
    if row[0].get("only_gains") is True and not column.over:
        return column.cell(None)
    if count := sum(run["diverged"] for run in row):
        return column.cell(no_mean, _diverged(count, len(row)))
    if any(other in diverged for other in subtracted):
        return column.cell(no_mean, "baseline diverged")
    values = [run[name] for run in row if pd.notna(run[name])]
    if column.is_cost and (missed := len(row) - len(values)):
        return column.cell(None) if column.over else column.cell(no_mean, f"{missed} of {len(row)} seeds miss it")
    cell = column.of(values)
    return replace(cell, form=lambda _: f"{cell} (n = {len(values)})") if 0 < len(values) < len(row) else cell


def _mark_best(lines: Sequence[Line], name: str, column: Column) -> None:
    means = pd.Series([getattr(getattr(line[name], "value", None), "mean", math.nan) for line in lines]).dropna()
    best = means.index[means == (means.max() if column.better == "higher" else means.min())]
    for line in (lines[index] for index in best if len(best) < len(lines)):
        cell = line[name]
        assert isinstance(cell, Estimate) and isinstance(cell.value, Interval)
        line[name] = column.cell(cell.value, f"{cell} (best)")


def describe_seeds(runs: pd.DataFrame, keys: Sequence[str]) -> str:
    """Return the sentence that says how many runs a number is made from. ``keys`` distinguish the rows."""
    counts = runs.groupby(list(keys))["seed"].nunique()
    if counts.max() == 1:
        return "Each number comes from a single run."
    return f"Means over {span(counts)} seeds; ± gives the 95 % interval."


def mean_lines(
    runs: pd.DataFrame, columns: Mapping[str, Column], keys: Sequence[str] = ("method",), *, with_seeds: bool = False
) -> list[Line]:
    """Return the means over seeds, with rows and blocks in the order of the frame.

    Args:
        runs: One row per run, with ``seed``, the keys and the quantities. Optional columns are ``diverged``;
            ``block``, the heading above the rows that are compared with each other; and ``only_gains``, which is True
            for a row whose other cells stay blank.
        columns: The name of each quantity, which is also its heading -> how it is written.
        keys: The columns that name a row. A baseline is named by the first.
        with_seeds: Whether a column counts each row's seeds.
    """
    # Plain dictionaries, since slicing a frame for each of thousands of cells takes seconds.
    needed = {"block", "diverged", "only_gains", "seed", *keys, *columns, *(column.over for column in columns.values())}
    blocks: dict[str, dict[tuple[str, ...], list[_Run]]] = {}
    for run in runs[[name for name in runs if name in needed]].to_dict("records"):
        names = tuple("" if pd.isna(run[key]) else str(run[key]) for key in keys)
        blocks.setdefault(run.get("block", ""), {}).setdefault(names, []).append({"diverged": False} | run)
    lines: list[Line] = []
    for title, rows in blocks.items():
        diverged = {(names[0], run["seed"]) for names, row in rows.items() for run in row if run["diverged"]}
        own = []
        for names, row in rows.items():
            if len({run["seed"] for run in row}) < len(row):
                raise ValueError(f"the row {names} has a seed twice, which would narrow its interval")
            line: Line = dict(zip(keys, names, strict=True))
            line |= {"seeds": Cell(len(row))} if with_seeds else {}
            own.append(line | {name: _mean_cell(row, name, column, diverged) for name, column in columns.items()})
        for name, column in columns.items():
            if column.better and not column.over:
                _mark_best(own, name, column)
        lines += [heading_row(keys[0], f"{title} ({span(map(len, rows.values()), 'seed')})"), *own] if title else own
    return lines


def table_of_lines(caption: str, lines: Sequence[Mapping[str, Cell | str]], **fields: Any) -> Table:
    """Return the table of some rows of means. Its caption explains the mark of diverged runs, if there are any."""
    is_marked = any(isinstance(cell, Estimate) and "diverged" in str(cell) for line in lines for cell in line.values())
    caption += f" {DIVERGED}" * (is_marked and "diverged" not in caption)
    return Table.of(caption, lines, **{"concise": True, **fields})
