"""Every worker's final accuracy with the authors' D-PSGD schedule and with every edge."""

import sys

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from figures.paper.common import PaperFigure
from figures.paper.workers import plot_workers

FIGURE = PaperFigure("baseline_audit", plot_workers)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
