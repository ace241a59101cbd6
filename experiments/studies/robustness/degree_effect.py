"""Do workers with few neighbours end up less accurate, and do rotating graphs even this out?

    python -m experiments.studies.robustness.degree_effect --data DIR

Shows each worker's accuracy against its degree in graph A, for D-PSGD and AL-DSGD, with one graph
and with three rotating graphs. It uses the paper's 100 % graphs (degrees 1 to 5) and 53.8 % graphs
(degrees 1 to 3). The slope is fitted per run, so that the confidence interval is over seeds and not
over workers.

Expectation: the slope is positive if the degree matters, and closer to zero with three graphs.

Cost: one CPU core; 40 runs of about 13 s, 9 minutes in total. At presets cpu and paper these are
runs of ``sparsity``, so nothing is trained if they are already recorded.
"""

from typing import TYPE_CHECKING

from aldsgd.support.errors import amount
from experiments.report.tables.degree_effect import table
from experiments.running.script import script
from experiments.shared.scales import CIFAR10, Entry
from experiments.shared.setups.paper import cell

if TYPE_CHECKING:
    pass


def configurations(preset: str, seed: int) -> list[Entry]:
    """Two methods, two levels, one and three graphs, labelled as in ``sparsity``."""
    base = CIFAR10[preset].but(seed=seed)
    return [
        (f"{label}, {amount(graphs, 'graph')}, {level} %", cell(base, label, level, graphs))
        for level in ("100", "53.8")
        for label in ("D-PSGD", "AL-DSGD on D-PSGD")
        for graphs in (1, 3)
    ]


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
