"""The small gains over D-PSGD on fresh seeds."""

import sys

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from figures.paper.common import PaperFigure
from figures.paper.gains import plot_gains

FIGURE = PaperFigure("replication", plot_gains)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
