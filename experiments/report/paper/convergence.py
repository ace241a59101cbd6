"""The worst worker's training loss and test accuracy over the epochs."""

from collections.abc import Callable, Sequence
from functools import partial

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.tables.cells import Table
from experiments.report.paper import wording
from experiments.study.results import Results, Row

#: Reads epoch -> value from a run.
Curve = Callable[[Run], dict[int, float]]


def worst_loss(run: Run) -> dict[int, float]:
    """Return the highest training loss of any worker at each evaluated epoch. It is NaN if a worker diverged."""
    return dict(zip(map(int, run.series("epoch")), run.by_worker("train_loss").max(axis=0).tolist(), strict=True))


def network_curve(run: Run, column: str) -> dict[int, float]:
    """Return a column at the epochs that were evaluated on the same test images."""
    epochs, values = (run.series(name, on_curve=True).tolist() for name in ("epoch", column))
    return dict(zip(map(int, epochs), values, strict=True))


worst_accuracy: Curve = partial(network_curve, column="worst_accuracy")
mean_accuracy: Curve = partial(network_curve, column="mean_accuracy")


def common_epochs(runs: Sequence[Run], curve: Curve) -> list[int]:
    """Return the epochs at which all runs have a value."""
    epochs = [set(curve(run)) for run in runs]
    return sorted(set.intersection(*epochs)) if epochs else []


def late_epochs(row: Row) -> list[int]:
    """Return the epochs after the first drop of the learning rate, or all if those make no curve."""
    epochs = common_epochs(list(row.runs.values()), worst_accuracy)
    first_drop = min((epoch for epoch, _ in row.config.lr_drops), default=0)
    late = [epoch for epoch in epochs if epoch > first_drop]
    return late if len(late) > 2 else epochs


def curve_note(results: Results) -> str:
    """Return the sentence on the test images of the curves, if they are not those of the final evaluation."""
    config = results.rows[0].config
    if not config.interim_images:
        return ""
    return f"Only the last epoch uses more than {config.interim_images:,} test images, so it is left out."


def value_at(curve: Curve, epoch: int, run: Run) -> float:
    return curve(run)[epoch]


def convergence_table(results: Results) -> Table:
    results = results.without_missing_rows()
    epochs = common_epochs([run for row in results.rows for run in row.runs.values()], worst_accuracy)
    shown = list(dict.fromkeys(epochs[max(0, round(share * len(epochs)) - 1)] for share in (0.25, 1) if epochs))

    def average_accuracy(run: Run) -> float:
        accuracies = worst_accuracy(run)
        return float(np.mean([accuracies[epoch] for epoch in epochs])) if epochs else float("nan")

    def line_of(row: Row) -> wording.Line:
        line = wording.row_head(row)
        for epoch in shown:
            loss = row.interval(partial(value_at, worst_loss, epoch))
            line[f"train loss, epoch {epoch}"] = wording.estimate(loss, scale=1, digits=3)
        for epoch in shown:
            line[f"accuracy, epoch {epoch}"] = wording.estimate(row.interval(partial(value_at, worst_accuracy, epoch)))
        line["accuracy averaged over epochs"] = wording.estimate(row.interval(average_accuracy))
        if results.baseline_of(row) is not None:
            line["gain in average"] = wording.difference(results.gain(row, average_accuracy))
        return line

    lines = wording.blocks(results, line_of)
    subject = (
        "Training loss and test accuracy (%) of the worst worker at the given epochs: the highest loss and the "
        "lowest accuracy of any worker."
    )
    table = wording.study_table("Convergence", results, lines, subject, curve_note(results), wording.GAINS)
    early = [f"{quantity}, epoch {epoch}" for epoch in shown[:-1] for quantity in ("train loss", "accuracy")]
    return table._replace(secondary=early)
