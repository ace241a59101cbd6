"""Do the findings depend on how BatchNorm's statistics are handled? Repeat them with GroupNorm.

    python -m experiments.studies.robustness.groupnorm --preset mid --data DIR

D-PSGD, AL-DSGD with three graphs, and all-reduce train a network with GroupNorm, which has no
running statistics. Each method uses its best learning rate, 8 workers on the paper's 53.8 % graph,
and five seeds. Preset mid trains an eight-layer ResNet on all of CIFAR-10 for 12 epochs.

Expectation: if BatchNorm does not matter, the result is that of ``final_accuracy``, where
all-reduce gains and leaders do not. A confidence interval above zero for leaders would mean that
this result depends on BatchNorm, or on training for 20 epochs.

Cost: one CPU core. Preset mid: 15 runs of about 10 minutes.
"""

from experiments.report.study_table import AT_RATES, beside_dpsgd
from experiments.running.script import script
from experiments.settings import SMOKE
from experiments.shared.rates import at_own_rates
from experiments.shared.scales import GROUPS, Entry, method

SEEDS = {"smoke": (0, 1), "mid": (0, 1, 2, 3, 4)}
COMPARED = ("D-PSGD", "AL-DSGD, three graphs", "all-reduce")


def configurations(preset: str, seed: int) -> list[Entry]:
    """The methods side by side."""
    if preset == "mid":
        return at_own_rates("GroupNorm", GROUPS.but(seed=seed), COMPARED)
    return [(label, method(SMOKE.but(model="resnet_small_gn", seed=seed), label)) for label in COMPARED]


table = beside_dpsgd(*AT_RATES, graphs=1)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
