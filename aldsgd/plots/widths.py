"""The widths of figures. Importing them loads no matplotlib."""

PAGE_WIDTH = 7.0  # inches: both columns of a two-column page
COLUMN_WIDTH = 3.5  # one of them
WIDTH_RANGE = (1.0, 60.0)
