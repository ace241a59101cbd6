"""Do leaders help when workers differ in quality, and how well does D-PSGD cope?

    python -m experiments.studies.heterogeneity.heterogeneous --data DIR

Identical workers, as in the paper, are compared with three kinds of unequal workers:
- learning rates spread log-uniformly over two orders of magnitude around the tuned value, rising or
  falling with the worker's degree;
- 60 % wrong labels at two, four or six of the eight workers, chosen by the seed;
- shard sizes in the proportion 1 : 2 : ... : 8.

All runs use the paper's 53.8 % graph and are evaluated on clean labels. No outcome was predicted,
but leaders should find the workers with clean labels, whose loss is lower.

Preset cpu trains an MLP on 10,000 training and 2,000 test images of Fashion-MNIST for 8 epochs,
with five seeds and learning rate 0.2 (tuned for D-PSGD with identical workers). Preset mid tunes
each method under each condition, and adds leaders that are chosen on a second mini-batch. It has
ten seeds, each with its own 10,000 training images, and uses all 10,000 test images. Preset paper
trains the narrow ResNet-50 on CIFAR-10 for 200 epochs.

Cost: one CPU core; 210 runs of about 3 s, 11 minutes in total. Preset mid: 490 runs of about 3 s.
"""

from experiments.report.study_table import beside_dpsgd
from experiments.running.script import script
from experiments.settings import SEEDS as OTHERS
from experiments.shared.rates import own_rate
from experiments.shared.scales import SMALL, Entry
from experiments.studies.common.conditions import HETEROGENEOUS, HETEROGENEOUS_METHODS, compared

SEEDS = OTHERS | {"mid": tuple(range(10))}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "MATCHA, noise at 4"; in preset mid each at its own rate."""
    base, methods = SMALL[preset].but(seed=seed), HETEROGENEOUS_METHODS
    if preset == "mid":
        return compared(base, HETEROGENEOUS, methods, lambda name, label: own_rate(f"fashionmnist, {name}", label))
    return [entry[:2] for entry in compared(base, HETEROGENEOUS, methods[:-1])]


table = beside_dpsgd()


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
