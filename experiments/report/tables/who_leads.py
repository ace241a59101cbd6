"""The tables of the study ``who_leads``."""

from aldsgd.support.statistics import Interval, over_seeds
from experiments.report.cells import Cell
from experiments.report.columns import MEGABYTES, RATE, SECONDS, Column, Row, beside_dpsgd
from experiments.report.runs import REFERENCE, Runs, mean_by_seed


def times(own: Runs, other: Runs) -> float | None:
    """The modelled time of runs over that of others, paired by seed; None where they share none."""
    ours, theirs = own.values("seconds"), other.values("seconds")
    seeds = set(ours) & set(theirs)
    return sum(ours[seed] for seed in seeds) / sum(theirs[seed] for seed in seeds) if seeds else None


def mean_gain(runs: Runs, ours: str, theirs: str) -> Interval | None:
    """The worst worker's gain of one method over another: mean over the conditions for each seed, then over seeds.

    None where a condition or all seeds in common are missing.
    """
    places = [runs.select(condition=number) for number in runs.conditions]
    gains = [here.select(variant=ours).minus(here.select(variant=theirs), "worst") for here in places]
    return over_seeds(mean_by_seed(gains)) if ours != theirs else None


def over_conditions(row: Row) -> Cell:
    """The worst worker's gain over D-PSGD, in the mean over several conditions."""
    several = len(row.runs.conditions) > 1
    return row.unit.gain(mean_gain(row.runs, row.variant, REFERENCE) if several else None)


#: What a rule costs, and what it gains in the mean.
COLUMNS = (
    RATE,
    Column("epochs", lambda row: Cell(row.config["epochs"] if len(row.runs.field("epochs")) > 1 else None), True),
    MEGABYTES, SECONDS,
    Column(f"times {REFERENCE}'s", lambda row: Cell(times(row.own, row.counterpart(REFERENCE)), "{:.2f}".format),
           name="times"),
    Column(f"worst, less {REFERENCE}'s, mean over conditions", over_conditions, True, "worst gain in the mean"),
)  # fmt: skip
table = beside_dpsgd(
    *COLUMNS,
    note="All methods train for the same number of epochs and are evaluated only at the end. Their modelled time "
    "differs, and is also given relative to D-PSGD under the same condition. The comparison in equal time: "
    "equal_time.",
)
