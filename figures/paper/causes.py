"""The gains from rotation alone and from connectivity alone."""

import sys
from functools import partial

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from figures.paper.common import METHOD, PaperFigure
from figures.paper.gains import plot_gains

_NOTES = (
    "The first row of each block stays on graph A and leaves two workers disconnected from the others. "
    f"The control rotates graphs A, B and C. {METHOD} It rotates like the control. "
    "The authors' D-PSGD uses only the first two matchings of a graph, so exchanging the second and third "
    "connects all workers."
)
FIGURE = PaperFigure("causes", partial(plot_gains, notes=_NOTES))
draw = FIGURE.draw

if __name__ == "__main__":
    raise SystemExit(FIGURE.main())
