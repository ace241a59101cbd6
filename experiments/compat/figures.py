"""Parts of the paper's figures that version 0.7 offered and that no figure uses any more."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Any

import numpy as np
from matplotlib.axes import Axes

from experiments.report.paper.communication import bytes_to_reach
from experiments.study.results import Measure, Row
from figures import source_data, style
from figures.common import ends
from figures.paper.common import line_style, name_methods, source_rows
from figures.paper.main_result import plot_worst_worker

curve_style = line_style
plot_workers = plot_worst_worker
#: Legend entries of the methods that the rest of the project calls "released schedule".
LEGEND_NAMES = {
    ("dpsgd_released", None): "D-PSGD, authors' schedule",
    ("aldsgd", "dpsgd_released"): "AL-DSGD, authors' schedule",
}


def plot_values(axes: Axes, rows: Sequence[Row], measure: Measure, *, scale: float, **columns: Any) -> None:
    """Draw one marker per row, with its interval and its number."""
    for position, row in enumerate(rows):
        (mean,), (error,) = ends([row.interval(measure)], scale)
        if np.isfinite(mean):
            axes.errorbar(position, mean, error, **line_style(row, linestyle="none", markersize=4), elinewidth=0.9)
            write_above(axes, f"{mean:.1f}", (position, mean + error))
            source_data.record(axes, source_rows(row, row.values(measure), scale=scale, **columns))
    name_methods(axes, rows, upright=style.narrow())
    axes.margins(y=0.22)


def write_above(axes: Axes, text: str, point: tuple[float, float]) -> None:
    axes.annotate(text, point, (0, 4), textcoords="offset points", ha="center", va="bottom", fontsize=style.small())


def plot_cost(axes: Axes, rows: Sequence[Row], target: float, *, unit: str, unit_size: float) -> None:
    """Draw the bytes that each method needs to reach the target, or say how many of its seeds miss it."""
    cost, quantity = partial(bytes_to_reach, target=target), f"sent to reach the target ({unit})"
    plot_values(axes, rows, cost, scale=1 / unit_size, quantity=quantity, worker="all", epoch=None)
    for position, row in enumerate(rows):
        if missed := sum(map(math.isnan, row.values(cost).values())):
            text = "not reached" if missed == len(row.runs) else f"{missed} of {len(row.runs)} seeds miss it"
            where = axes.get_xaxis_transform()
            axes.text(position, 0.04, text, transform=where, rotation=90, ha="center", color="0.35", size=style.small())
    axes.set_ylabel(quantity)
