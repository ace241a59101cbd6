"""Describe a single evaluation at which a method's worst worker falls below the baseline's."""

from functools import partial
from statistics import fmean

from aldsgd.tables.words import listed
from experiments.report.paper import wording
from experiments.report.paper.convergence import (
    Curve,
    common_epochs,
    late_epochs,
    network_curve,
    value_at,
    worst_accuracy,
)
from experiments.study.results import Results, Row


def _percent_by_seed(row: Row, curve: Curve, epoch: int) -> list[float]:
    return [100 * value for _, value in sorted(row.values(partial(value_at, curve, epoch)).items())]


def find_dip(row: Row, baseline: Row) -> int | None:
    """Return the epoch of the only late evaluation, neither the first nor the last, that is below the baseline."""
    shared = common_epochs(list(baseline.runs.values()), worst_accuracy)
    epochs = [epoch for epoch in late_epochs(row) if epoch in shared]

    def worst(of: Row, epoch: int) -> float:
        return fmean(_percent_by_seed(of, worst_accuracy, epoch))

    below = [epoch for epoch in epochs if worst(row, epoch) < worst(baseline, epoch)]
    return below[0] if len(below) == 1 and below[0] in epochs[1:-1] else None


def describe_dip(results: Results, row: Row) -> str:
    """Return a sentence with each seed's accuracies at the dip, or "" if the row has none."""
    baseline = results.baseline_of(row)
    if baseline is None or (epoch := find_dip(row, baseline)) is None:
        return ""
    worst, averaged = (
        listed(f"{value:.1f}" for value in _percent_by_seed(row, curve, epoch))
        for curve in (worst_accuracy, partial(network_curve, column="averaged_accuracy"))
    )
    by_seed = " by seed" * (len(row.runs) > 1)
    return (
        f"At epoch {epoch} only, the worst worker of {wording.name_of(row)} dips to {worst} %{by_seed}, "
        f"while its averaged model has {averaged} %."
    )
