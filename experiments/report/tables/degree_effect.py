"""The tables of the study ``degree_effect``."""

from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.records.runs import Run
from aldsgd.support.statistics import mean_interval
from experiments.report.captions import caption, words
from experiments.report.cells import PERCENT, Cell, Table
from experiments.report.runs import Experiment
from experiments.running.configuration import graph_of

if TYPE_CHECKING:
    import pandas as pd


def by_degree(run: Run) -> "pd.DataFrame":
    """``worker``, ``degree`` in graph A and final ``accuracy`` of a run's workers."""
    last = run.final_workers
    own = graph_of(run.config).degrees[last["worker"].to_numpy()]
    import pandas as pd

    return pd.DataFrame({"worker": last["worker"], "degree": own, "accuracy": last[f"test_{run.metrics[0]}"]})


def degree_slope(run: Run) -> float:
    """Accuracy (fraction) per neighbour: least-squares slope over the workers of one run."""
    frame = by_degree(run)
    return float(np.polyfit(frame["degree"], frame["accuracy"], 1)[0])


def table(root: Path, name: str) -> Table:
    """Points of accuracy per neighbour, one slope per run."""
    import pandas as pd

    experiment = Experiment(root, name)
    means, slopes = {}, {}
    for label in experiment.labels:
        runs = [entry.run for entry in experiment.of(label)]
        means[label] = 100 * pd.concat(map(by_degree, runs)).groupby("degree")["accuracy"].mean()
        slopes[label] = mean_interval(list(map(degree_slope, runs)))
    most = max(int(mean.index.max()) for mean in means.values())
    rows = [
        {
            name: label,
            "seeds": Cell(len(experiment.of(label))),
            "points per neighbour": PERCENT.show(slopes[label]),
            **{f"degree {d}": Cell(mean.get(d), "{:.2f}".format) for d in range(1, most + 1)},
        }
        for label, mean in means.items()
    ]
    note = (
        "Points per neighbour: the least-squares slope of a worker's accuracy against its degree in graph A, fitted "
        "once per run. A slope is significant if its interval excludes zero. The other columns give the mean "
        "accuracy of the workers of each degree."
    )
    return Table.of(caption(experiment, note, words(PERCENT)), rows)
