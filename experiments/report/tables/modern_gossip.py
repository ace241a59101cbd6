"""The table that the comparisons of current gossip methods share."""

from experiments.report import columns
from experiments.report.cells import Cell
from experiments.report.columns import Column
from experiments.report.runs import Runs


def plain(row: columns.Row) -> Runs:
    """D-PSGD under the same condition."""
    return row.here.select(method="dpsgd").first


def core(row: columns.Row) -> Runs:
    """What AL-DSGD wraps, under the same condition."""
    return row.here.select(method=row.config["core"]).first if row.config["method"] == "aldsgd" else Runs(())


#: Of every comparison.
table = columns.by_label(
    [
        *columns.ENDS,
        Column.less("mean, less D-PSGD's", plain, "mean", name="mean gain"),
        Column.less("averaged, less D-PSGD's", plain, "averaged"),
        Column.less("mean, less its core's", core, "mean", optional=True, name="mean gain on core"),
        columns.RATE, Column("epochs", lambda row: Cell(row.config["epochs"])), columns.MEGABYTES,
    ],
    "Differences are to D-PSGD, or to a method's base algorithm, under the same condition.",
)  # fmt: skip
