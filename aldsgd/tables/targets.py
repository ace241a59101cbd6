"""The sentences on the target accuracy of the experiment on communication, for its table and its figure."""

import pandas as pd

from aldsgd.logs import METHOD, first_at_target, target_accuracy, target_reference
from aldsgd.tables.setting import listed


def describe_target(points: pd.DataFrame) -> str:
    """Return the sentence that defines the target by the curve from which it is taken."""
    target, end = target_accuracy(points), target_reference(points).iloc[-1]
    reference = f"{end['method']} {end['comparison']}".removesuffix(" as the authors compare")
    if pd.isna(target):
        return f"There is no target accuracy, because {reference} diverged."
    subset = f" ({end['test_images']:,} test images)" if end["epoch"] < end["epochs"] else ""
    return (
        f"The target is a mean accuracy of {100 * target:.1f} %, which is 95 % of the accuracy of {reference} after "
        f"epoch {end['epoch']}{subset}."
    )


def describe_lost_target(points: pd.DataFrame, target: float) -> str:
    """Name the single runs that reach the target and then lose it. They have no interval that would show this noise."""
    first, lasting = (first_at_target(points, target, stays=stays) for stays in (False, True))
    is_single = first.groupby(METHOD)["seed"].transform("size") == 1
    lost = first.loc[is_single & first["epoch"].notna() & (first["epoch"] != lasting["epoch"]), "method"].unique()
    return f"The accuracy of {listed(lost)} falls below it again." if len(lost) else ""
