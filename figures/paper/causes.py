"""The gains from rotation alone and from connectivity alone."""

from functools import partial

from aldsgd.plots.panels import METHOD
from figures.paper import ablation

_NOTES = (
    "The first row of each block stays on graph A and leaves two workers disconnected from the others. "
    f"The control rotates graphs A, B and C. {METHOD} It rotates like the control. "
    "The authors' D-PSGD uses only the first two matchings of a graph, so exchanging the second and third "
    "connects all workers."
)
plot = partial(ablation.plot, notes=_NOTES)
