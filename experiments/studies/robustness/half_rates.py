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

from experiments.report.study_table import AT_RATES, beside_dpsgd
from experiments.running.script import script
from experiments.settings import MID, SMOKE
from experiments.shared.comparisons import on_graphs
from experiments.shared.rates import OWN_RATES
from experiments.shared.scales import CONTROL, DPSGD, MID_CNN, ON_MATCHA, ONE, RELEASED, THREE, Entry, method

SEEDS = {"smoke": (0, 1), "mid": (0, 1, 2, 3, 4)}
#: Method -> the best rate at half the epochs: of the main comparison, and by level of those on other graphs.
MAIN = {RELEASED: 0.2, DPSGD: 1.6, CONTROL: 1.6, "MATCHA": 0.2, "all-reduce": 0.8, ONE: 0.8, THREE: 1.6, ON_MATCHA: 0.2}
LEVELS = {
    "100": {DPSGD: 1.6, CONTROL: 1.6, ONE: 0.8, THREE: 1.6},
    "38.5": {DPSGD: 0.8, CONTROL: 0.4, ONE: 0.8, THREE: 0.4},
}


def configurations(preset: str, seed: int) -> list[Entry]:
    """The main comparison, each method at its own rate, and other graphs under their level, as the primary
    comparisons look for them."""
    if preset == "smoke":
        return [(label, method(SMOKE.but(seed=seed), label), OWN_RATES) for label in (DPSGD, THREE)]
    runs: list[Entry] = [(label, method(MID.but(lr=lr, seed=seed), label), OWN_RATES) for label, lr in MAIN.items()]
    for level, rates in LEVELS.items():
        for label, lr in rates.items():
            config = method(MID_CNN.but(graph=f"paper:{level}", lr=lr, seed=seed), label)
            runs.append((f"{label}, {level} %", on_graphs(config, config.graphs), level))
    return runs


table = beside_dpsgd(*AT_RATES, graphs=1)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
