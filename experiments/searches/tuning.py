"""Tune D-PSGD's learning rate for each dataset of preset cpu, before any methods are compared.

    python -m experiments.searches.tuning --data DIR

D-PSGD is trained on the base graph over a grid of learning rates, with seed 100, which no
experiment uses. The search selects the highest final mean worker accuracy. A test checks that the
best learning rate lies inside the grid and is the one in ``experiments.shared.scales``. Preset
paper tries the same grid in the paper's setting, with 200 epochs per run.

Cost: one CPU core; 18 runs of about 12 s.
"""

from experiments.report.tables.searches import table
from experiments.running.script import script
from experiments.settings import CIFAR10, CIFAR100
from experiments.shared.scales import SMALL, TUNING_SEED, Entry, method

RATES = (0.05, 0.1, 0.2, 0.4, 0.8, 1.6)
SEEDS = dict.fromkeys(("smoke", "cpu", "paper"), (TUNING_SEED,))


def configurations(preset: str, seed: int) -> list[Entry]:
    """One run per data set and rate, labelled "cifar10, lr 0.2"."""
    bases = {SETTING[preset].dataset: method(SETTING[preset], "D-PSGD") for SETTING in (CIFAR10, CIFAR100, SMALL)}
    return [(f"{name}, lr {lr:g}", base.but(lr=lr, seed=seed)) for name, base in bases.items() for lr in RATES]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
