"""The time of a step between hosts over real links, and its ratio to the modelled time."""

from figures.general import table_figure

draw = table_figure("real_links", "measured (s a step)", "measured / modelled")
