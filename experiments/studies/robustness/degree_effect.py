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

from functools import partial
from itertools import product

import numpy as np
import pandas as pd

from aldsgd.records.runs import Run
from aldsgd.tables.means import Column
from aldsgd.tables.paired import Measure
from experiments.report.study_table import by_label, of_run
from experiments.running.record import graph_of
from experiments.running.script import script
from experiments.settings import CIFAR10
from experiments.shared.scales import DPSGD, ONE, Entry
from experiments.shared.setups.paper import on_level


def configurations(preset: str, seed: int) -> list[Entry]:
    """Two methods, two levels, one and three graphs, labelled as in ``sparsity``."""
    base, cases = CIFAR10[preset].but(seed=seed), product(("100", "53.8"), (DPSGD, ONE), (1, 3))
    return [on_level(base, label, level, graphs) for level, label, graphs in cases]


def by_degree(run: Run) -> tuple[np.ndarray, np.ndarray]:
    """Return each worker's degree in graph A, and its final accuracy."""
    ends = run.ends(f"test_{run.metrics[0]}")
    return graph_of(run).degrees[list(ends)], np.array(list(ends.values()))


def slope(run: Run) -> float:
    return float(np.polyfit(*by_degree(run), 1)[0])


def at_degree(degree: int, runs: pd.DataFrame) -> pd.Series:
    """Return the mean accuracy of each run's workers of one degree, in percent."""
    own = [accuracy[degrees == degree] for degrees, accuracy in map(by_degree, runs["run"])]
    return pd.Series([100 * values.mean() if len(values) else np.nan for values in own]).mask(runs["diverged"])


table = by_label(
    [
        Measure("points per neighbour", of_run(slope), form=Column(scale=100, digits=2, interval=True)),
        *(Measure(f"degree {degree}", partial(at_degree, degree), form="{:.2f}") for degree in range(1, 8)),
    ],
    "Points per neighbour: the least-squares slope of a worker's accuracy against its degree in graph A, fitted "
    "once per run. A slope is significant if its interval excludes zero. The other columns give the mean "
    "accuracy of the workers of each degree.",
    plotted=("points per neighbour",),
)


if __name__ == "__main__":
    script(__file__, __doc__, configurations, table=table)
