"""The values that a figure shows, for ``explore.ipynb``."""

from aldsgd.plots.source_data import source_table

__all__ = ["source_table"]
