"""The table `convergence`."""

from experiments.report.columns import MEGABYTES, SECONDS, Column, by_label, core

table = by_label(
    [
        Column.end("accuracy over epochs", "area"),
        Column.less("less D-PSGD's", lambda row: row.counterpart("D-PSGD", graphs=1), "area"),
        Column.less("less MATCHA's", lambda row: row.counterpart("MATCHA", graphs=1), "area"),
        Column.less("less its core's on the same graphs", core, "area"),
        Column.end("last mean worker", "mean"), Column.mean("last training loss", "loss"), MEGABYTES, SECONDS,
    ],
    "Accuracy over epochs: the mean worker's test accuracy, averaged over all evaluated epochs except the last.",
)  # fmt: skip
