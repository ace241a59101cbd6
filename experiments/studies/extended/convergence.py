"""Extends ``convergence`` with all-reduce, training without communication, and tuned learning rates."""

from experiments.report.tables import convergence as report
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import CIFAR10, MAIN, MID, MID_SEEDS, Entry, every_method

SEEDS = MID_SEEDS


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: every standard method, at preset mid each at its tuned learning rate."""
    if preset == "mid":
        return at_own_rates("resnet_small", MID.but(seed=seed), MAIN)
    return every_method(CIFAR10[preset].but(seed=seed))


table = report.table
