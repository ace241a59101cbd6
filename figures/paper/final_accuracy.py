"""Every worker's final accuracy with D-PSGD, MATCHA and AL-DSGD on each."""

import sys

from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from experiments.study.results import Results
from figures.paper.common import PaperFigure
from figures.paper.groups import can_show_groups, plot_workers_by_group
from figures.paper.workers import plot_workers


def plot(results: Results) -> Figure:
    return plot_workers_by_group(results) if can_show_groups(results) else plot_workers(results)


FIGURE = PaperFigure("final_accuracy", plot)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
