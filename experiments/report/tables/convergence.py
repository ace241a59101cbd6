"""The table `convergence`, and the measure of claim C8."""

from collections.abc import Mapping

from experiments.report.claims import Claim, Measure
from experiments.report.columns import MEGABYTES, SECONDS, Column, by_label, core
from experiments.report.primary_comparisons import ON_MATCHA, ONE
from experiments.report.runs import Experiment
from experiments.report.tables.final_accuracy import against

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


def on_both(runs: Mapping[str, Experiment]) -> list[Measure]:
    """Each core with leaders minus without."""
    return [
        Measure(f"{ours}, minus {theirs}, {column} worker", *against(runs["convergence"], ours, theirs, column))
        for column in ("worst", "mean")
        for ours, theirs in ((ONE, "D-PSGD"), (ON_MATCHA, "MATCHA"))
    ]


PAPER_CLAIMS = (
    Claim(
        "C8",
        "AL-DSGD works on top of both D-PSGD and MATCHA.",
        "The authors' README and a public summary.",
        "convergence",
        on_both,
        "the final accuracy with leaders minus that without, for each base algorithm",
    ),
)
