"""Do the results for eight workers also hold for sixteen?

    python -m experiments.studies.robustness.sixteen_workers --data DIR

This compares D-PSGD, MATCHA, AL-DSGD on each of them, and AL-DSGD with three rotating graphs
(permuted copies of one graph). It uses graphs 1 to 4 of MATCHA, which have 16 nodes and 22 to 65
edges, with five seeds.

Preset cpu trains an MLP on 10,000 training and 2,000 test images of Fashion-MNIST for 8 epochs (320
steps), with learning rate 0.2 (tuned for D-PSGD with 8 workers). Preset paper trains the narrow
ResNet-50 on CIFAR-10 for 200 epochs.

Expectation: the methods differ less on the denser graphs.

Cost: one CPU core; 100 runs of about 3 s, 5 minutes in total.
"""

from experiments.report.study_table import beside_dpsgd
from experiments.running.script import script
from experiments.shared.scales import SMALL, Entry, side_by_side

COMPARED = ("D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", "AL-DSGD on MATCHA", "AL-DSGD, three graphs")


def configurations(preset: str, seed: int) -> list[Entry]:
    """Every method on every graph, labelled "MATCHA, graph 2"."""
    base = SMALL[preset].but(workers=16, seed=seed)
    return [run for k in (1, 2, 3, 4) for run in side_by_side(base.but(graph=f"matcha:{k}"), COMPARED, f", graph {k}")]


table = beside_dpsgd()


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
