"""The quickstart's figure: each method's accuracy against epochs."""

from figures.compare import plot as plot
