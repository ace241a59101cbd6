"""Does one leader for all workers, or one per group, work as well as local leaders while sending less?

    python -m experiments.studies.leader_choice.leaders --data DIR

The methods with global or group leaders are LSGD (one group, two groups of four, four groups of
two), LSGD+, EASGD, MGRAWA, WASGD+ and DPPF. They use their defaults: communication every 4 to 32
steps, and no momentum. They are compared at equal epochs with AL-DSGD on D-PSGD, D-PSGD and
all-reduce, which communicate at every step. The table also shows bytes and modelled time.

The conditions are: identical workers; learning rates spread over two orders of magnitude; 60 %
wrong labels at 2, 4 or 6 of the eight workers; Dirichlet label skew with alpha = 0.1; and one
worker with only wrong labels.

Preset cpu trains an MLP on Fashion-MNIST for 8 epochs, with 2,500 training and 2,000 test images
drawn for each of ten seeds. Each method is tuned under each condition (``leader_rates``). Preset
paper trains the narrow ResNet-50 on CIFAR-10 for 200 epochs, with one learning rate for all
methods.

Global leaders should suffer most from label skew, since each worker's loss is measured on its own
shard. The rule below predates only some of the runs: those with spread learning rates, with wrong
labels at 2 and 6 workers, and with one worker whose labels are all wrong.

Pre-registered rule: the losses identify the right worker to follow if LSGD has a higher
worst-worker accuracy than all-reduce, both with wrong labels at 6 workers and with spread learning
rates. Where all-reduce has the higher worst-worker accuracy, following the lowest loss is worse
than plain averaging.

Cost: one CPU core; 770 runs of about 1.5 s.
"""

from experiments.running.script import script
from experiments.settings import PAPER, SMOKE
from experiments.shared.rates import leader_rate
from experiments.shared.scales import LEADING, Entry
from experiments.studies.common.conditions import LEADERS, LEADERS_METHODS, compared
from experiments.studies.common.leader_table import table

SEEDS = {"smoke": (0, 1), "cpu": tuple(range(10)), "paper": (0, 1, 2, 3, 4)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method under every condition, labelled "LSGD, noise at 4"."""
    if preset == "smoke":
        return compared(SMOKE.but(seed=seed), LEADERS[:1], LEADERS_METHODS)
    base, rate = (LEADING, leader_rate) if preset == "cpu" else (PAPER, None)
    return compared(base.but(seed=seed), LEADERS, LEADERS_METHODS, rate)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
