"""The gains from rotation alone and from connectivity alone."""

from figures.paper.common import PaperFigure
from figures.paper.gains import plot_gains

FIGURE = PaperFigure("causes", plot_gains)
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
