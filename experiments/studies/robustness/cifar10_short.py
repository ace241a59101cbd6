"""Check on a CPU that D-PSGD and AL-DSGD can train the paper's network on CIFAR-10.

    python -m experiments.studies.robustness.cifar10_short --data DIR

This runs the first 3 of the paper's 200 epochs: the narrow ResNet-50 on all of CIFAR-10 with random
crops and flips, 8 workers that start from different models, batch size 16, learning rate 0.4, and
the 100 % graph A. Every worker is evaluated on all 10,000 test images at the end. Preset paper runs
all 200 epochs and evaluates after each.

Expectation: both methods learn, with a mean accuracy above 30 % and every worker above chance
(10 %). Three epochs with one seed cannot rank the methods.

Cost: one CPU core; 2 runs of about 30 minutes.
"""

from experiments.running.script import script
from experiments.settings import PAPER
from experiments.shared.scales import PLAIN, Entry, method

SEEDS = dict.fromkeys(("smoke", "cpu", "paper"), (0,))
#: Not one of ``experiments.all``.
APART = True
EPOCHS = {"smoke": 1, "cpu": 3, "paper": 200}
EVAL_EVERY = {"smoke": 1, "cpu": 3, "paper": 1}
PAPER = PAPER.but(graph="paper:100", **PLAIN)


def configurations(preset: str, seed: int) -> list[Entry]:
    """D-PSGD and AL-DSGD; ``smoke`` trains a small network on a few hundred images instead."""
    base = PAPER.but(epochs=EPOCHS[preset], eval_every=EVAL_EVERY[preset], seed=seed)
    if preset == "smoke":
        base = base.but(model="resnet_small", train_images=512, test_images=200, bn_images=128)
    return [(label, method(base, label)) for label in ("D-PSGD", "AL-DSGD on D-PSGD")]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS)
