"""The tables on how the comparison of AL-DSGD with D-PSGD depends on their learning rates."""

import math
from collections.abc import Iterator
from pathlib import Path

import pandas as pd

from aldsgd.logs import first_at_target, target_accuracy
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import Interval
from aldsgd.tables.cells import Cell, Table
from aldsgd.tables.means import Line, table_of_lines
from experiments.report.evaluations import (
    JUDGED_GAIN,
    cell_of,
    describe_briefly,
    difference,
    interval_of,
    load_points,
    select,
    values,
)
from experiments.shared.rates import OWN_RATES, SHARED
from experiments.shared.scales import CONTROL, DPSGD, OTHERWISE, THREE

RECOMMENDED = "as in the authors' README"
#: A schedule and a way of tuning -> the study and its comparison.
_TUNINGS = {
    "step decay, each tuned on half the epochs": ("half_rates", OWN_RATES),
    "step decay, each tuned on all epochs": ("final_accuracy_extended", OWN_RATES),
    "step decay, both at D-PSGD's learning rate": ("final_accuracy_extended", SHARED),
    "momentum, shorter grid for D-PSGD": ("momentum", "first grid"),
    "momentum, same grid for both": ("momentum", OWN_RATES),
    "momentum, both at D-PSGD's learning rate": ("momentum", SHARED),
}


def equal_rate_pairs(root: Path) -> Iterator[tuple[str, pd.DataFrame, pd.DataFrame]]:
    """Yield the name of the leaders' setting, its runs, and the D-PSGD runs with the same graphs and learning rate."""
    shared = select(load_points(root, "final_accuracy_extended", "mid"), comparison=SHARED)
    doubts, fresh = load_points(root, "doubts", "mid"), load_points(root, "replication", "mid")
    yield RECOMMENDED, select(shared, variant=THREE), select(shared, variant=CONTROL)
    yield RECOMMENDED, select(doubts, label=f"{THREE}, rate 0.8"), select(doubts, label=CONTROL)
    yield RECOMMENDED, select(doubts, label=THREE), select(doubts, label=f"{CONTROL}, rate 1.6")
    for name in OTHERWISE:
        yield name, select(doubts, label=f"{THREE}, {name}"), select(doubts, label=CONTROL)
    for name in OTHERWISE:
        yield f"{name}, fresh seeds", select(fresh, method=f"AL-DSGD, {name}"), select(fresh, method=DPSGD)


def dpsgd_target(points: pd.DataFrame) -> float:
    """Return 95 % of the accuracy at which the curve of D-PSGD's mean worker ends on one graph, or NaN without it."""
    dpsgd = select(points, variant=DPSGD, on_curve=True)
    return target_accuracy(dpsgd) if len(dpsgd) else math.nan


def bytes_to_reach(points: pd.DataFrame, target: float) -> pd.Series:
    """Return the bytes that each seed sends until it first reaches a target, which are NaN if it never does."""
    return values(first_at_target(points[points["on_curve"]], target), "logical_bytes")


def extra_bytes(al_dsgd: pd.DataFrame, dpsgd: pd.DataFrame, target: float) -> Interval | None:
    """Return the fraction by which AL-DSGD's bytes to the target exceed D-PSGD's, or None if a seed misses it."""
    ours, theirs = bytes_to_reach(al_dsgd, target), bytes_to_reach(dpsgd, target)
    if al_dsgd["diverged"].any() or dpsgd["diverged"].any():
        return Interval(math.nan, math.nan, len(ours))
    return None if ours.hasnans or theirs.hasnans else interval_of((ours / theirs - 1).dropna())


def _rate(points: pd.DataFrame) -> Cell:
    return Cell(float(points["lr"].iloc[0]), "{:g}".format)


def equal_rates_table(root: Path) -> Table:
    """Return the measures of claims C7 (speed) and C6 (bytes) for every recorded pair."""
    target = dpsgd_target(load_points(root, "communication_extended", "mid"))
    lines: list[Line] = [
        {
            "leaders": name,
            "learning rate": _rate(al_dsgd),
            "seeds": Cell(speed.n),
            "gain in speed (points)": cell_of(speed),
            "extra bytes (%)": cell_of(extra_bytes(al_dsgd, dpsgd, target)),
        }
        for name, al_dsgd, dpsgd in equal_rate_pairs(root)
        if (speed := difference(al_dsgd, dpsgd, "area"))
    ]
    caption = (
        "AL-DSGD minus D-PSGD on the same three graphs at the same learning rate, with 95 % confidence intervals. "
        "Speed is the mean worker's test accuracy, averaged over all epochs except the last. Bytes are counted until "
        "the mean worker reaches 95 % of the accuracy at which the curve of D-PSGD on one graph ends. CIFAR-10, "
        "small ResNet, 8 workers, 20 epochs."
    )
    return table_of_lines(caption, lines)


def tuning_table(root: Path) -> Table:
    """Return the gain of the worst worker for each way in which we chose the learning rates."""
    lines: list[Line] = []
    shown = []
    for name, (study, comparison) in _TUNINGS.items():
        points = select(load_points(root, study, "mid"), comparison=comparison)
        al_dsgd, dpsgd = select(points, variant=THREE), select(points, variant=DPSGD)
        if gain := difference(al_dsgd, dpsgd, "worst"):
            rates = {"AL-DSGD's learning rate": _rate(al_dsgd), "D-PSGD's learning rate": _rate(dpsgd)}
            lines.append({"schedule and tuning": name, **rates, "difference": cell_of(gain, JUDGED_GAIN)})
            shown += [al_dsgd, dpsgd]
    if not lines:
        raise MissingRuns("this table needs the runs of momentum, half_rates or final_accuracy --details at preset mid")
    subject = "Gain of the worst worker in points, AL-DSGD on three graphs minus D-PSGD on one."
    return table_of_lines(f"{subject} {describe_briefly(pd.concat(shown))}.", lines)
