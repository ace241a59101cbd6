"""The table that the comparisons of current gossip methods share."""

from experiments.report.columns import ENDS, EPOCHS, MEGABYTES, RATE, Column, Line, by_label, versus
from experiments.study.results import Results


def without_leaders(line: Line) -> Results:
    """Select AL-DSGD's base algorithm. Other methods have no such baseline."""
    return versus(method=line.row.record["core"] if line.row.record["method"] == "aldsgd" else None)(line)


table = by_label(
    [
        *ENDS,
        Column.less("mean, less D-PSGD's", versus(method="dpsgd"), "mean", name="mean gain"),
        Column.less("averaged, less D-PSGD's", versus(method="dpsgd"), "averaged"),
        Column.less("mean, less its core's", without_leaders, "mean", optional=True, name="mean gain on core"),
        RATE,
        EPOCHS,
        MEGABYTES,
    ],
    "Differences are to D-PSGD, or to a method's base algorithm, under the same condition.",
    plotted=("mean", "averaged", "megabytes"),
)
