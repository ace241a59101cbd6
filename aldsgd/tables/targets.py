"""The target accuracy of the experiment on communication, and when a run reaches it.

``points`` has a row for each run and epoch, as ``over_workers(curves(log))`` returns it.
"""

import pandas as pd

from aldsgd.logs import METHOD, RUN

TARGET_SHARE = 0.95


def target_reference(points: pd.DataFrame) -> pd.DataFrame:
    """Return the points of the method that sets the target: D-PSGD on equal terms, or else the first method."""
    preferred = points[(points["method"] == "D-PSGD") & (points["comparison"] == "on equal terms")]
    first = (points if preferred.empty else preferred).iloc[0]
    return points[(points[METHOD] == first[METHOD]).all(axis="columns")]


def target_accuracy(points: pd.DataFrame) -> float:
    """Return 95 % of the accuracy at which the reference's mean worker ends. It is NaN if the reference diverged."""
    return TARGET_SHARE * target_reference(points).groupby("seed").tail(1)["mean"].mean(skipna=False)


def first_at_target(points: pd.DataFrame, target: float, column: str = "mean", stays: bool = False) -> pd.DataFrame:
    """Return a row for each run, with the ``epoch`` and ``logical_bytes`` at which it reaches a target, or NaN.

    With ``stays``, that is the first evaluation from which the run never falls below the target again.
    """
    points = points.assign(reached=points[column] >= target).reset_index(drop=True)
    if stays:
        points["reached"] = points[::-1].groupby(RUN)["reached"].cummin()
    costs = {"epoch": float, "logical_bytes": float}
    first = points.loc[points["reached"], [*RUN, *costs]].drop_duplicates(RUN).astype(costs)
    return points.drop_duplicates(RUN, keep="last").drop(columns=["reached", *costs]).merge(first, "left", RUN)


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
