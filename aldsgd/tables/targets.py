"""The sentence on the target accuracy of the experiment on communication, for its table and its figure."""

import pandas as pd

from aldsgd.logs import target_accuracy, target_reference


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
