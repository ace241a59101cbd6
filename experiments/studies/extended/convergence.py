"""Extends ``convergence`` with all-reduce, no communication, tuned learning rates, and new BatchNorm statistics."""

import pandas as pd

from aldsgd.logs import curves, over_workers
from aldsgd.tables.cells import Table
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure
from experiments.report.paper import batchnorm
from experiments.report.study_table import MEGABYTES, SECONDS, base_algorithm, by_label, versus
from experiments.settings import CIFAR10, MID, MID_SEEDS
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import MAIN, Entry, side_by_side

SEEDS = MID_SEEDS


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, at preset mid each at its tuned learning rate."""
    if preset == "mid":
        three = batchnorm.three_runs(batchnorm.BOTH_KINDS.but(seed=seed))
        both = [(label, config, batchnorm.COMPARISON) for label, config in three.items()]
        return [*at_own_rates("resnet_small", MID.but(seed=seed), MAIN), *both]
    return side_by_side(CIFAR10[preset].but(seed=seed))


_by_label = by_label(
    [
        Measure("accuracy over epochs", "area"),
        Measure("minus D-PSGD", "area", versus(family="D-PSGD", graphs=1)),
        Measure("minus MATCHA", "area", versus(family="MATCHA", graphs=1)),
        Measure("minus its base algorithm on the same graphs", "area", base_algorithm),
        Measure("last mean worker", "mean"),
        Measure("last training loss", "mean_train_loss", form=Column(digits=None)),
        MEGABYTES,
        SECONDS,
    ],
    "Accuracy over epochs: the mean worker's test accuracy, averaged over all evaluated epochs except the last.",
    plotted=("accuracy over epochs", "minus D-PSGD", "last mean worker"),
)


def table(log: pd.DataFrame) -> Table:
    """The runs on BatchNorm have other graphs and test images, and a table of their own."""
    log = log[log["comparison"] != batchnorm.COMPARISON]
    areas = over_workers(curves(log)).groupby("key")["mean"].mean(skipna=False)
    return _by_label(log.assign(area=log["key"].map(areas)))
