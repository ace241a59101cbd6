"""The table that the studies on choosing leaders share."""

from dataclasses import replace

import pandas as pd

from aldsgd.tables.means import GAIN
from aldsgd.tables.paired import Measure, differences
from experiments.report.study_table import MEGABYTES, RATE, SECONDS, beside_dpsgd, versus
from experiments.shared.scales import DPSGD


def _over_conditions(runs: pd.DataFrame) -> pd.Series:
    """Return the worst worker's gain over D-PSGD, averaged for each seed that has it under all of the conditions."""
    gains = differences(runs, "worst", versus(variant=DPSGD)).groupby(["variant", "seed"])["value"]
    count = runs["condition"].nunique()
    means = runs.join(gains.mean().where(gains.count() == count).rename("gain"), on=["variant", "seed"])["gain"]
    return means.where((runs["variant"] != DPSGD) & (count > 1))


def _relative_time(runs: pd.DataFrame) -> pd.Series:
    """Return the modelled time divided by that of D-PSGD, each summed over the seeds that both have."""
    pairs = differences(runs, "seconds", versus(family=DPSGD)).groupby("method")[["seconds", "value"]].sum()
    return runs["method"].map(pairs["seconds"] / (pairs["seconds"] - pairs["value"]))


table = beside_dpsgd(
    RATE,
    MEGABYTES,
    SECONDS,
    Measure("time relative to D-PSGD", _relative_time, form="{:.2f}"),
    Measure(
        "worst worker, minus D-PSGD, averaged over the conditions",
        _over_conditions,
        form=replace(GAIN, better="higher"),
    ),
    note="All methods train for the same number of epochs and are evaluated only at the end. Their modelled time "
    "differs, and is also given relative to D-PSGD under the same condition.",
)
