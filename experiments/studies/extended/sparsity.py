"""Extends ``sparsity`` with one, two and three graphs, with the bytes that each method sends.

This tests claim C5. Preset mid uses the small CNN at two levels, with tuned learning rates.
"""

from itertools import product

from aldsgd.support.errors import amount
from experiments.report.tables import sparsity as report
from experiments.shared.rates import own_rate
from experiments.shared.scales import CIFAR10, LEVELS, MID_CNN, MID_SEEDS, Entry
from experiments.shared.setups.paper import cell, of_graphs

SEEDS = MID_SEEDS
COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA")


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs, labelled like "MATCHA, 2 graphs, 69.2 %"."""
    entries: list[Entry] = []
    if preset == "mid":
        for level, num_graphs, name in product(("100", "38.5"), (1, 3), ("D-PSGD", "AL-DSGD on D-PSGD")):
            base = MID_CNN.but(seed=seed, lr=own_rate(f"cnn, {level} %", of_graphs(name, num_graphs)))
            entries.append(
                (f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs), level)
            )
    else:
        base = CIFAR10[preset].but(seed=seed)
        for level, num_graphs, name in product(LEVELS, (1, 2, 3), COMPARED):
            entries.append((f"{name}, {amount(num_graphs, 'graph')}, {level} %", cell(base, name, level, num_graphs)))
    return entries


table = report.table
