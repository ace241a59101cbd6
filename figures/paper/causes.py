"""The gains from rotation alone and from connectivity alone."""

from functools import partial

from figures.paper.ablation import plot_gains
from figures.paper.common import METHOD, PaperFigure

_NOTES = (
    "The first row of each block stays on graph A and leaves two workers disconnected from the others. "
    f"The control rotates graphs A, B and C. {METHOD} It rotates like the control. "
    "The authors' D-PSGD uses only the first two matchings of a graph, so exchanging the second and third "
    "connects all workers."
)
FIGURE = PaperFigure("causes", partial(plot_gains, notes=_NOTES))
draw = FIGURE.draw
