"""Small tables cut out of those of studies, one for each question of docs/findings.md: ``excerpts.toml``."""

import tomllib
from collections.abc import Callable, Mapping
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from aldsgd.tables.cells import Cell, Table
from experiments.report.captions import brief
from experiments.report.runs import Experiment


class Excerpt(NamedTuple):
    """What its caption says, and which cells it shows: "TABLE | ROW | COLUMN" with places to fill in.

    Such a name stands at a column, where {} is the text of the row, or at a row, whose places a column fills with
    several texts. What was not run is "-".
    """

    told: str
    rows: Mapping[str, str]
    columns: Mapping[str, str | list[str]]
    head: str = "method"
    #: Name of a row or title of a column -> what a reader sees instead.
    shown: Mapping[str, str] = {}

    def name(self, row: str, column: str) -> str:
        texts = self.columns[column]
        return texts.format(self.rows[row]) if isinstance(texts, str) else self.rows[row].format(*texts)


EXCERPTS = {
    name: Excerpt(**entry)
    for name, entry in tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8")).items()
}


def excerpt(entry: Excerpt, root: Path, source: Callable[[str], Table]) -> Table:
    """One of ``EXCERPTS``; ``source`` gives the tables that it is cut out of."""
    tables, runs = cache(source), cache(partial(Experiment, root))
    rows, groups = [], []
    for row in entry.rows:
        cells: dict[str, Cell | str] = {entry.head: row}
        for column in entry.columns:
            name, label, title = entry.name(row, column).split(" | ")
            shown = tables(name).cell(label, title)
            cells[column] = "-" if shown is None or str(shown) == "" else shown
            groups += [runs(name).of(label)] if label in runs(name).labels else []
        rows.append(cells)
    return Table.of(
        f"{entry.told}. {brief(groups or runs(name).by_label.values())}.", rows, shown=entry.shown, is_markdown=True
    )
