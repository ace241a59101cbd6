"""The table that the studies on choosing leaders share."""

from aldsgd.support.statistics import mean_by_seed, over_seeds
from aldsgd.tables.cells import Cell
from experiments.report.columns import MEGABYTES, RATE, SECONDS, Column, Line, beside_dpsgd, versus
from experiments.report.runs import REFERENCE


def _over_conditions(line: Line) -> Cell:
    """Return the worst worker's gain over D-PSGD, averaged over the conditions for each seed."""
    ours, conditions = line.row.variant, line.results.conditions
    pairs = [(part.select(variant=ours).first, part.select(variant=REFERENCE).first) for part in conditions]
    gain = over_seeds(mean_by_seed([one.minus(other, "worst") for one, other in pairs]))
    return line.unit.gain(gain if len(conditions) > 1 and ours != REFERENCE else None)


def _relative_time(line: Line) -> Cell:
    """Return the modelled time divided by that of D-PSGD, over the seeds that both have."""
    ours, theirs = line.row.values("seconds"), versus(family=REFERENCE)(line).values("seconds")
    seeds = ours.keys() & theirs.keys()
    ratio = sum(ours[seed] for seed in seeds) / sum(theirs[seed] for seed in seeds) if seeds else None
    return Cell(ratio, "{:.2f}".format)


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
