"""The gain of each published method, by the number of configurations that its baseline has tried."""

from figures.general import table_figure

# The last two rows of the table are counts.
draw = table_figure("tuning_debt", "1 tried", "3 tried", "all tried", unit="gain (points)", rows=slice(-2))
