"""Claim under test: that no gain is seen after 20 epochs hangs neither on five seeds nor on one choice of ours.

What:     the headline pair of ``final_accuracy``, each at its own rate, with five more seeds; and AL-DSGD on three
          graphs at 0.8, between its two recorded rates, where D-PSGD on the same graphs has its own. On three
          graphs also, each at the rate that ``own_rates`` chooses for it: the order that the paper prints, with the
          force times the rate; and leaders as weak as the released defaults (forces of 0.1, at every 40th batch).
          mid: all of CIFAR-10, an eight-layer ResNet, 20 epochs, 8 workers on the paper's 53.8 % graph.
Alone:    one worker with all the images reaches 79.8 % (``alone``).
Command:  python -m experiments.studies.robustness.doubts --preset mid --data DIR
Hardware: one CPU core; mid: 50 runs of 9 to 20 minutes, 25 of them of ``final_accuracy`` and ``half_rates``.
Expect:   written before the runs, on the worst worker's accuracy, 95 % intervals paired by seed, without correction for
          several looks, which favours a finding. Where the interval of a row of AL-DSGD less D-PSGD on one graph lies
          above zero, the README names that gain. That leaders end lower on the same graphs is said only of the rows
          whose interval lies below zero. The primary comparisons keep their five seeds. Weak leaders are
          plain gossip at 39 steps of 40, so we expect them near D-PSGD on three graphs: a gain over D-PSGD on one graph
          is put down to leaders only where the interval against D-PSGD on three lies above zero, too.
          Added when two rows had gained: D-PSGD at 1.6, recorded earlier, where it ends higher.
"""

from experiments.report.columns import AVERAGED, MEGABYTES, RATE, WORST, Column, by_label
from experiments.report.primary_comparisons import THREE
from experiments.report.runs import REFERENCE
from experiments.running.script import script
from experiments.shared.rates import OWN_RATES, at_own_rates, own_rate
from experiments.shared.scales import MID, OTHERWISE, SMOKE, Entry, method
from experiments.shared.setups.paper import CONTROL, HEADLINE

SEEDS = {"smoke": (0, 1), "mid": tuple(range(10))}
#: The rate at which D-PSGD ends highest on the test images, of those that are recorded, on one graph and on three.
LUCKIEST = 1.6


def configurations(preset: str, seed: int) -> list[Entry]:
    """The headline pair; with the first five seeds also the others."""
    base = (MID if preset == "mid" else SMOKE).but(seed=seed)
    if seed >= 5:
        return at_own_rates("resnet_small", base, HEADLINE)
    others = {(THREE, "rate 0.8"): base.but(lr=0.8)}
    others |= {(label, f"rate {LUCKIEST}"): base.but(lr=LUCKIEST) for label in (REFERENCE, CONTROL)}
    others |= {(THREE, name): base.but(lr=own_rate(name, THREE), **changes) for name, changes in OTHERWISE.items()}
    return [
        *at_own_rates("resnet_small", base, (*HEADLINE, CONTROL)),
        *((f"{label}, {name}", method(config, label), OWN_RATES) for (label, name), config in others.items()),
    ]


def less(value: str, variant: str, lr: float | None = None) -> Column:
    """A difference to D-PSGD on one graph or on three, at its own rate or another."""
    rate = lr or own_rate("resnet_small", variant)
    return Column.less(f"{value}, less {variant} at {rate:g}", lambda row: row.beside(variant).select(lr=rate), value)


table = by_label([
    RATE, WORST, AVERAGED, MEGABYTES, less("averaged", REFERENCE),
    *(less("worst", variant, lr) for variant in (REFERENCE, CONTROL) for lr in (None, LUCKIEST)),
])  # fmt: skip


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
