"""The table that the studies on choosing leaders share."""

from aldsgd.support.statistics import Interval, mean_by_seed, over_seeds
from aldsgd.tables.cells import Cell
from experiments.report.columns import MEGABYTES, RATE, SECONDS, Column, Line, beside_dpsgd, versus
from experiments.report.runs import REFERENCE
from experiments.study.results import Results, Row


def time_ratio(row: Row, other: Row) -> float | None:
    """Return the modelled time of one row divided by that of another, over the seeds that both have."""
    ours, theirs = row.values("seconds"), other.values("seconds")
    seeds = ours.keys() & theirs.keys()
    return sum(ours[seed] for seed in seeds) / sum(theirs[seed] for seed in seeds) if seeds else None


def mean_gain(results: Results, ours: str, theirs: str) -> Interval | None:
    """Return the worst worker's gain of one method over another, averaged over the conditions for each seed."""
    pairs = [(part.select(variant=ours).first, part.select(variant=theirs).first) for part in results.conditions]
    return over_seeds(mean_by_seed([one.minus(other, "worst") for one, other in pairs])) if ours != theirs else None


def _over_conditions(line: Line) -> Cell:
    several = len(line.results.conditions) > 1
    return line.unit.gain(mean_gain(line.results, line.row.variant, REFERENCE) if several else None)


def _relative_time(line: Line) -> Cell:
    return Cell(time_ratio(line.row, versus(family=REFERENCE)(line).row), "{:.2f}".format)


COLUMNS = (
    RATE,
    MEGABYTES,
    SECONDS,
    Column("times D-PSGD's", _relative_time, name="times"),
    Column(
        "worst, less D-PSGD's, mean over conditions", _over_conditions, optional=True, name="worst gain in the mean"
    ),
)
table = beside_dpsgd(
    *COLUMNS,
    note="All methods train for the same number of epochs and are evaluated only at the end. Their modelled time "
    "differs, and is also given relative to D-PSGD under the same condition.",
)
