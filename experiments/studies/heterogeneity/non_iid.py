"""Do leaders help when the workers' data are not IID? The paper studies only IID data.

    python -m experiments.studies.heterogeneity.non_iid --data DIR

Labels are split among the workers by a Dirichlet distribution with alpha = 10 (mild skew), 1 or 0.1
(a few classes per worker), with at least 32 images per worker. Every method trains 8 workers on the
paper's 53.8 % graph, with five seeds, and is evaluated on all classes. No outcome was predicted:
the worker with the lowest loss may simply have the easiest classes.

Preset cpu trains an MLP on 10,000 training and 2,000 test images of Fashion-MNIST for 8 epochs,
with learning rate 0.2 (tuned for D-PSGD on IID data). Preset paper trains the narrow ResNet-50 on
CIFAR-10 for 200 epochs.

Cost: one CPU core; 150 runs of about 3 s, 8 minutes in total.
"""

from experiments.report.study_table import beside_dpsgd
from experiments.running.script import script
from experiments.shared.scales import SMALL, Entry, side_by_side

ALPHAS = (10.0, 1.0, 0.1)
#: A floor under the shards; digits are too few for the same one.
SMALLEST = {"smoke": 2, "cpu": 32, "paper": 32}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method at every alpha, labelled "MATCHA, alpha 0.1"."""
    base, entries = SMALL[preset].but(split="dirichlet", min_shard=SMALLEST[preset], seed=seed), []
    for alpha in ALPHAS:
        entries += side_by_side(base.but(dirichlet_alpha=alpha), suffix=f", alpha {alpha:g}")
    return entries


table = beside_dpsgd()


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
