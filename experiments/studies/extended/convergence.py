"""Extends ``convergence`` with all-reduce, training without communication, and tuned learning rates."""

from experiments.report.columns import MEGABYTES, SECONDS, Column, base_algorithm, by_label, versus
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, MAIN, MID, MID_SEEDS, Entry, every_method

SEEDS = MID_SEEDS


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, at preset mid each at its tuned learning rate."""
    if preset == "mid":
        return at_own_rates("resnet_small", MID.but(seed=seed), MAIN)
    return every_method(CIFAR10[preset].but(seed=seed))


table = by_label(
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
