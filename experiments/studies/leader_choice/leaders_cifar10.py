"""Do the findings on leaders carry over from Fashion-MNIST to a convolutional network on CIFAR-10?

    python -m experiments.studies.leader_choice.leaders_cifar10 --data DIR

This repeats the main comparisons of ``leaders``, and adds our own rule. It compares
D-PSGD, all-reduce, DSGD-AC,
AL-DSGD on D-PSGD, fading leaders (this repository's rule), and LSGD and EASGD at their defaults.
DSGD-AC uses Metropolis weights, because its update is unstable with equal weights. The conditions
are identical workers, 60 % wrong labels at four of the eight workers, and Dirichlet label skew with
alpha = 0.1.

Preset cpu trains a small CNN on 6,000 training and 2,000 test images for 8 epochs, on the paper's
53.8 % graph, with five seeds. Each method uses the best of at least four learning rates
(``leader_rates``, "cifar10"), tuned with identical workers and used under every condition.

Pre-registered rule: the findings carry over if fading leaders beat the paper's AL-DSGD on average
over the conditions, and all-reduce beats both under each condition. If the paper's AL-DSGD or LSGD
beats D-PSGD with identical workers, with a confidence interval that excludes zero, then our
conclusion about leaders is too narrow.

Cost: one CPU core; 105 runs of about 15 s.
"""

from experiments.running.script import script
from experiments.settings import CPU, SMOKE
from experiments.shared.rates import leader_rate
from experiments.shared.scales import Entry
from experiments.studies.common.conditions import CIFAR10, CIFAR10_METHODS, compared
from experiments.studies.common.leader_table import table

SEEDS = {"smoke": (0, 1), "cpu": (0, 1, 2, 3, 4)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "LSGD, identical"."""
    if preset == "smoke":
        return compared(SMOKE.but(seed=seed), CIFAR10[:1], CIFAR10_METHODS)
    base = CPU.but(eval_every=CPU.epochs, seed=seed)
    return compared(base, CIFAR10, CIFAR10_METHODS, lambda _, label: leader_rate("cifar10", label))


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
