"""What accuracy do the networks of preset mid reach when a single worker has all the images?

    python -m experiments.studies.robustness.alone --preset mid --data DIR

One worker trains with plain SGD on all of CIFAR-10. Its batch size is that of one of the eight
workers in the other experiments, so it takes eight times as many steps. Each network uses its best
learning rate and five seeds. The eight-layer ResNet reaches 79.8 % in 20 epochs, and the
three-layer CNN reaches 63.3 % in 12 epochs.

Expectation: this is higher than what any gossip method reaches with eight workers in the same
number of epochs.

Cost: one CPU core; 10 runs of about 8 minutes (ResNet) or 2 minutes (CNN).
"""

from experiments.report.columns import AT_RATES, beside_dpsgd
from experiments.running.script import script
from experiments.shared.rates import own_rate
from experiments.shared.scales import ALONE, SMOKE, Entry, method

SEEDS = {"smoke": (0, 1), "mid": (0, 1, 2, 3, 4)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """One worker on each network, labelled "cnn, alone"."""
    if preset == "mid":
        return [
            (setting, method(base.but(lr=own_rate(setting, "no exchange"), seed=seed), "no exchange"), setting)
            for setting, base in ALONE.items()
        ]
    return [("digits, alone", method(SMOKE.but(workers=1, graph="complete", seed=seed), "no exchange"))]


table = beside_dpsgd(*AT_RATES, graphs=1)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
