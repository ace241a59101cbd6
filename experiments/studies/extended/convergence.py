"""Extends ``convergence`` with all-reduce, no communication, tuned learning rates, and new BatchNorm statistics."""

from aldsgd.tables.cells import Table
from experiments.report.columns import MEGABYTES, SECONDS, Column, base_algorithm, by_label, versus
from experiments.report.paper import batchnorm
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, MAIN, MID, MID_SEEDS, Entry, every_method
from experiments.study.results import Results

SEEDS = MID_SEEDS


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, at preset mid each at its tuned learning rate."""
    if preset == "mid":
        both = [(label, config.but(seed=seed), batchnorm.COMPARISON) for label, config in batchnorm.CONFIGS.items()]
        return [*at_own_rates("resnet_small", MID.but(seed=seed), MAIN), *both]
    return every_method(CIFAR10[preset].but(seed=seed))


_by_label = by_label(
    [
        Column.end("accuracy over epochs", "area"),
        Column.less("less D-PSGD's", versus(family="D-PSGD", graphs=1), "area"),
        Column.less("less MATCHA's", versus(family="MATCHA", graphs=1), "area"),
        Column.less("less its core's on the same graphs", base_algorithm, "area"),
        Column.end("last mean worker", "mean"),
        Column.mean("last training loss", "loss"),
        MEGABYTES,
        SECONDS,
    ],
    "Accuracy over epochs: the mean worker's test accuracy, averaged over all evaluated epochs except the last.",
    plotted=("area", "less D-PSGD's", "mean"),
)


def table(results: Results) -> Table:
    """The runs on BatchNorm have other graphs and test images, and a table of their own."""
    return _by_label(results.with_rows(row for row in results.rows if row.comparison != batchnorm.COMPARISON))


TABLES = {"lagging_statistics": batchnorm.statistics_table}
