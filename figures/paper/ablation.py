"""What each part of AL-DSGD adds to the worst worker's accuracy."""

import sys

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from figures.paper.common import PaperFigure
from figures.paper.gains import plot_gains

FIGURE = PaperFigure("ablation", plot_gains)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
