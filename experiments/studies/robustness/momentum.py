"""Do leaders help when training uses momentum and a cosine schedule? The paper uses no momentum.

    python -m experiments.studies.robustness.momentum --preset mid --data DIR

This compares all-reduce with D-PSGD and AL-DSGD, each on one graph and on three. Every worker has
its own Nesterov momentum of 0.9, and the learning rate follows a cosine to zero. Each method runs
at its own best learning rate and at D-PSGD's, with 8 workers on the paper's 53.8 % graph and five
seeds. Preset mid trains an eight-layer ResNet on all of CIFAR-10 for 12 epochs. For reference, a
single worker with all the images reaches 79.8 % in 20 epochs without momentum (table ``alone``).

No outcome was predicted. The primary comparison is AL-DSGD on three graphs against D-PSGD on one. A
gain is due to rotating the graphs if D-PSGD gains as much from three graphs, and due to leaders if
AL-DSGD is still better on the same three.

"First grid" is the primary comparison as it was first run, when D-PSGD's grid of learning rates
ended at 0.16 and AL-DSGD's at 0.64. The result that counts comes from a later search, with the same
grid for all methods, in which every learning rate within one point of the best was tried at the
full length.

Cost: one CPU core; 35 runs of about 4 minutes.
"""

from experiments.report.study_table import AT_RATES, beside_dpsgd
from experiments.running.script import script
from experiments.settings import SMOKE
from experiments.shared.rates import at_own_rates, at_shared_rate, own_rate
from experiments.shared.scales import GOSSIP, MOMENTUM, Entry, method, side_by_side

SEEDS = {"smoke": (0, 1), "mid": (0, 1, 2, 3, 4)}
COMPARED = (*GOSSIP, "all-reduce")
#: The rates of the named comparison when the two methods had different grids.
FIRST = {"D-PSGD": 0.08, "AL-DSGD, three graphs": 0.32}


def configurations(preset: str, seed: int) -> list[Entry]:
    """The methods side by side."""
    if preset == "mid":
        base = MOMENTUM.but(seed=seed)
        first = [(f"{label}, first grid", method(base.but(lr=lr), label), "first grid") for label, lr in FIRST.items()]
        shared = at_shared_rate(base.but(lr=own_rate("momentum", "D-PSGD")), COMPARED)
        return [*at_own_rates("momentum", base, COMPARED), *shared, *first]
    base = SMOKE.but(momentum=0.9, nesterov=True, schedule="cosine", lr=0.01, seed=seed)
    return side_by_side(base, COMPARED)


table = beside_dpsgd(*AT_RATES, graphs=1)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, SEEDS, table=table)
