"""Let seaborn average over seeds as our tables do: with Student's interval, and never without a diverged seed."""

from collections.abc import Mapping, Sequence

import pandas as pd
from matplotlib.lines import Line2D

from aldsgd.logs import t_interval
from aldsgd.plots import style
from aldsgd.plots.palette import Look


def interval(values: pd.Series) -> tuple[float, float]:
    """Return the ends of the 95 % Student-t interval. This is seaborn's ``errorbar``, whose default is a bootstrap."""
    mean, half_width = t_interval(values)
    return mean - half_width, mean + half_width


def complete(frame: pd.DataFrame, by: Sequence[str], value: str = "value") -> pd.DataFrame:
    """Return the rows of the points at which every seed has a value. seaborn would average the others in silence."""
    is_missing = ~(frame[value].abs() < float("inf"))
    return frame[~is_missing.groupby([frame[name] for name in by], dropna=False).transform("any")]


def handles(looks: Mapping[str, Look], log: pd.DataFrame, column: str = "method") -> list[Line2D]:
    """Return the legend's entry of each method, which says so if one of its runs diverged."""
    diverged = set(log.loc[log["diverged"], column])
    labels = {name: style.verbatim(name) + " (diverged)" * (name in diverged) for name in looks}
    return [Line2D([], [], label=labels[name], markersize=4.5, **look._asdict()) for name, look in looks.items()]
