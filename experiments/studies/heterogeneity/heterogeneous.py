"""Claim under test: leaders help where workers are not alike, and plain gossip survives there.

What:     identical workers (as in the paper) against learning rates spread log-uniformly over two decades about the
          tuned one, rising or falling with the worker's degree; 60 % wrong labels at two, four and six of the eight
          workers (which ones follows from the seed); shards in proportion to 1, 2, ..., 8. 53.8 % graph, five seeds.
          Tested on clean labels.
          mid: leaders judged by a second draw as well; each method at its own best rate under each condition, ten
          seeds, each with 10,000 training images of its own; all 10,000 test images.
          cpu: Fashion-MNIST cut to 10,000 training and 2,000 test images, an MLP, 8 epochs, lr 0.2 (tuned for identical
          workers with D-PSGD). paper: CIFAR-10, narrow ResNet-50, 200 epochs.
Command:  python -m experiments.studies.heterogeneity.heterogeneous --data DIR
Hardware: one CPU core; 210 runs of about 3 s each, 11 minutes. mid: 490 runs of about 3 s each.
Expect:   open. A worker with clean labels has the smaller loss, so leaders should find it.
"""

from experiments.report.columns import beside_dpsgd
from experiments.running.script import script
from experiments.shared.scales import MID_FASHION, SMALL, Entry, method
from experiments.shared.scales import SEEDS as OTHERS
from experiments.shared.setups.heterogeneous import COMPARED, MID_COMPARED, at_rate, conditions

SEEDS = OTHERS | {"mid": tuple(range(10))}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "MATCHA, noise at 4"; in preset mid each at its own rate."""
    if preset == "mid":
        return [
            (f"{label}, {name}", method(conditions(at_rate(label, name, seed))[name], label), name)
            for name in conditions(MID_FASHION)
            for label in MID_COMPARED
        ]
    return [
        (f"{label}, {name}", method(base, label))
        for name, base in conditions(SMALL[preset].but(seed=seed)).items()
        for label in COMPARED
    ]


table = beside_dpsgd()


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
