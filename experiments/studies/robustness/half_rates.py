"""Do the findings depend on whether the learning rates are tuned at half or at full training length?

    python -m experiments.studies.robustness.half_rates --preset mid --data DIR

Here each method uses the learning rate that was best at half the epochs, in a grid that started at
0.1. These runs were made first. ``final_accuracy`` (eight-layer ResNet, 20 epochs, 53.8 % graph)
and ``sparsity`` (three-layer CNN, 12 epochs, 100 % and 38.5 % graphs) use the learning rate that is
best at the full length (``own_rates``). The table shows the primary comparisons with both choices.

For reference, a single worker with all the images reaches 79.8 % with the ResNet and 63.3 % with
the CNN.

Expectation: the verdicts are the same. A verdict that changes was due to the learning rate.

Cost: one CPU core; 80 runs of 2 to 10 minutes, some of them shared with ``final_accuracy`` and
``sparsity``.
"""

from itertools import product

from experiments.report.study_table import AT_RATES, beside_dpsgd
from experiments.running.configuration import RunConfig
from experiments.running.script import script
from experiments.settings import MID, SMOKE
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import MID_CNN, Entry, method
from experiments.shared.setups.paper import cell, of_graphs

SEEDS = {"smoke": (0, 1), "mid": (0, 1, 2, 3, 4)}
#: Method -> the best rate at half the epochs: of the main comparison, and by level of those on other graphs.
MAIN = {
    "D-PSGD (released schedule)": 0.2,
    "D-PSGD": 1.6,
    "D-PSGD, three graphs": 1.6,
    "MATCHA": 0.2,
    "all-reduce": 0.8,
    "AL-DSGD on D-PSGD": 0.8,
    "AL-DSGD, three graphs": 1.6,
    "AL-DSGD on MATCHA": 0.2,
}
LEVELS = {
    "100": {
        "D-PSGD": 1.6, "D-PSGD, three graphs": 1.6, "AL-DSGD on D-PSGD": 0.8, "AL-DSGD, three graphs": 1.6,
    },
    "38.5": {
        "D-PSGD": 0.8, "D-PSGD, three graphs": 0.4, "AL-DSGD on D-PSGD": 0.8, "AL-DSGD, three graphs": 0.4,
    },
}  # fmt: skip


def on_graphs(base: RunConfig, level: str) -> list[Entry]:
    """The methods on one and on three graphs of a level."""
    found: list[Entry] = []
    for family, graphs in product(("D-PSGD", "AL-DSGD on D-PSGD"), (1, 3)):
        label = of_graphs(family, graphs)
        found.append((f"{label}, {level} %", cell(base.but(lr=LEVELS[level][label]), family, level, graphs), level))
    return found


def configurations(preset: str, seed: int) -> list[Entry]:
    """The main comparison, each method at its own rate, and other graphs under their level, as the primary
    comparisons look for them."""
    if preset == "mid":
        main = [(label, method(MID.but(lr=rate, seed=seed), label), OWN_RATES) for label, rate in MAIN.items()]
        return main + [entry for level in LEVELS for entry in on_graphs(MID_CNN.but(seed=seed), level)]
    return [(label, method(SMOKE.but(seed=seed), label), OWN_RATES) for label in ("D-PSGD", "AL-DSGD, three graphs")]


table = beside_dpsgd(*AT_RATES, graphs=1)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
