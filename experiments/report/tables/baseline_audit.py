"""The table `baseline_audit`."""

from experiments.report.columns import LESS_RELEASED, MEGABYTES, Column, Row, beside_dpsgd, released
from experiments.shared.setups.paper import islands


def groups(row: Row) -> str:
    """Workers that are cut off from one another."""
    found = islands(row.config)
    return " ".join(f"{{{','.join(map(str, group))}}}" for group in found) if len(found) > 1 else "all connected"


table = beside_dpsgd(
    *LESS_RELEASED,
    # A worker alone is the worst with leaders and without, and the same: the mean worker's too.
    Column.less("mean, less released schedule's", released, "mean"),
    MEGABYTES,
    Column("groups", groups),
    note="Groups: sets of workers that the schedule disconnects from each other. MB sent: 10⁶ bytes sent by all "
    "workers together in the whole run.",
)
