"""The table of a learning-rate search, and the rule that picks its best run."""

from pathlib import Path

from experiments.report.captions import caption, samples
from experiments.report.cells import Cell, Table
from experiments.report.runs import Experiment
from experiments.shared.rates import LONGER


def chosen(runs: Experiment) -> dict[tuple[str, str], str]:
    """(condition or data set, method) -> label of the run with the best mean worker; of a condition that was tried
    again at all epochs, of these runs alone."""
    places = runs.by_name or {name: runs.select(dataset=name) for name in runs.field("dataset")}
    return {
        (place, variant): tried.select(variant=variant).best("mean")[0].label
        for place, tried in places.items()
        for variant in dict.fromkeys(entry.variant for entry in tried)
        if not runs.under(place + LONGER).select(variant=variant)
    }


def table(root: Path, name: str) -> Table:
    """Every method over its grid of learning rates, one seed; the best of each is marked."""
    runs = Experiment(root, name)
    best = set(chosen(runs).values())
    rows = [
        {name: label, "mean worker": Cell(100 * own.interval("mean").mean, "{:.2f}".format)}
        | {"chosen": "chosen" * (label in best)}
        for label, own in runs.by_label.items()
    ]
    held = "held-out" if runs.field("validation") != [None] else "test"
    return Table.of(caption(runs, f"Accuracy in percent on {held} {samples(runs)}."), rows)
