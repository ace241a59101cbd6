"""The paper's own numbers, which somebody who can open it types into a file, beside ours."""

import math
from pathlib import Path

import pandas as pd

from aldsgd.support.errors import ConfigError
from baselines.discovery import VARIANTS
from experiments.report.captions import brief
from experiments.report.cells import Table, Unit
from experiments.report.runs import Runs, experiment

TYPED = Path("reported", "paper.csv")
#: What a row may be of -> one of ``runs.VALUES``.
MEASURES = {"worst worker": "worst", "mean worker": "mean", "averaged model": "averaged"}
#: Where ours are looked for, the closest to the paper's setting first.
OURS = ("paper_grid", "published.long", "final_accuracy", "published")


def from_tables(root: Path) -> Table:
    """The paper's own numbers beside ours of the same method and graph. Raises ConfigError for a row that says
    nothing that can be compared."""
    path, rows = root / TYPED, []
    typed = pd.read_csv(path, comment="#", dtype=str).fillna("") if path.exists() else pd.DataFrame()
    for line, row in enumerate(typed.itertuples(), 1):
        if row.method not in VARIANTS or row.measure not in MEASURES or not is_number(row.value):
            raise ConfigError(
                f"{path}, row {line}: method ({row.method!r}) must stand in docs/methods.md, value ({row.value!r}) "
                f"be a number, and measure ({row.measure!r}) one of: {', '.join(MEASURES)}"
            )
        own = ours(root, row.method, row.graph, row.network)
        rows.append(
            {
                "paper's table": row.table,
                "method": row.method,
                "graph": row.graph,
                "measure": row.measure,
                "network": row.network,
                "paper (%)": f"{float(row.value):g}",
                "ours (%)": Unit.of(own).show(own.interval(MEASURES[row.measure]), "not measured"),
                "ours is of": brief([own]) if own else "",
            }
        )
    caption = "The numbers copied from the paper's tables, beside ours for the same method and graph."
    return Table.of(caption, rows, shown={"ours is of": "our setting"})


def is_number(text: str) -> bool:
    """Whether a cell is a number."""
    try:
        return math.isfinite(float(text))
    except ValueError:
        return False


def ours(root: Path, method: str, graph: str, network: str) -> Runs:
    """Our runs of a method on a graph, with the network if there are any, else with another."""
    found = [experiment(root, name).select(variant=method, graph=graph) for name in OURS]
    return next(filter(None, [*(runs.select(model=network) for runs in found), *found]), Runs(())).first


#: Further tables by name.
TABLES = {"from_tables": from_tables}
