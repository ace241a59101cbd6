"""Every worker's final accuracy with D-PSGD, MATCHA and AL-DSGD on each."""

from figures.paper.common import PaperFigure
from figures.paper.workers import plot_workers

FIGURE = PaperFigure("final_accuracy", plot_workers)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
