"""Flatness at the mean of the workers, and the barrier between them."""

from figures.general import table_figure

draw = table_figure("flat", "largest curvature", "rise of the loss in random directions", "barrier at the end")
