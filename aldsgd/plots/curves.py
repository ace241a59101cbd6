"""The figure of any comparison: each method's mean over the seeds, against epochs, bytes, time or a setting."""

import json
from collections.abc import Mapping

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.transforms import ScaledTranslation

from aldsgd.baselines.discovery import VARIANTS, label_of
from aldsgd.logs import over_seeds
from aldsgd.plots import palette, seeds, style
from aldsgd.plots.palette import Look
from aldsgd.support.errors import amount
from aldsgd.tables.setting import span

#: Of more curves than this, only a few have a colour and a name. The others are grey, and none has an interval.
MOST_LOOKS = 12
#: A curve of more points has a band and about six markers. With fewer, each point has a bar.
FEW_POINTS = 8
#: The bars of all methods share this width in points, so that they do not hide each other.
_DODGE = 12
_GREY = Look(style.ASIDE, ".", "-")


def looks_of(runs: pd.DataFrame, column: str = "method") -> dict[str, Look]:
    """Return a distinct look for each name in a full log. Whatever a row is called, its algorithm decides if it can."""
    first = runs.drop_duplicates(column)
    declared = [json.dumps(getattr(VARIANTS.get(label_of(run)), "look", None)) for run in first["run"]]
    return palette.looks(first.assign(look=declared), column)


def marker_size(marker: object) -> float:
    return 7 if marker == "*" else 4.5  # a star covers less of its square


def draw_curves(axes: Axes, values: pd.DataFrame, looks: Mapping[str, Look], *, spans_seeds: bool = False) -> None:
    """Draw each method's mean ``value`` against ``x``. A point at which any seed has no value is a gap.

    The interval is Student's, or with ``spans_seeds`` a band from the lowest to the highest seed. A method without a
    look is grey. One that is ``hidden``, like a baseline that a setting does not affect, is only a dashed line.
    """
    points = over_seeds(values, "value", ["method", "x"])
    points = points.assign(low=points["mean"] - points["half_width"], high=points["mean"] + points["half_width"])
    if spans_seeds:
        extremes = values.groupby(["method", "x"], sort=False)["value"].agg(["min", "max"], skipna=False)
        points[["low", "high"]] = extremes.to_numpy()
    elif values["quantity"].iloc[0].endswith("(%)"):  # an interval over two seeds can exceed what an accuracy can be
        points[["low", "high"]] = points[["low", "high"]].clip(0, 100)
    constant = set(values.loc[values["hidden"], "method"]) if "hidden" in values else set()
    methods = points.groupby("method", sort=False)
    dodged = [method for method in points["method"].unique() if method not in constant]
    has_bars = methods.size().max() <= FEW_POINTS and not spans_seeds
    for index, (method, own) in enumerate(methods):
        x, mean, low, high = own.sort_values("x")[["x", "mean", "low", "high"]].to_numpy(dtype=float).T
        look = looks.get(str(method), _GREY)._asdict() | {"zorder": 2 + (method in looks)}
        look["markersize"] = marker_size(look["marker"])
        if method in constant:
            axes.plot(x, mean, color=look["color"], linestyle=(4 * index, (4, 4)))  # equal ones alternate their dashes
        elif len(methods) > MOST_LOOKS:
            axes.plot(x, mean, **look, linewidth=0.6)
        elif has_bars:
            bars = axes.errorbar(x, mean, [mean - low, high - mean], **look, linewidth=1, elinewidth=0.8)
            shift = min(_DODGE / len(dodged), 6) * (dodged.index(method) - (len(dodged) - 1) / 2)
            for artist in bars.get_children():  # only now, so that the limits of the axes follow from the data alone
                artist.set_transform(axes.transData + ScaledTranslation(shift / 72, 0, axes.figure.dpi_scale_trans))
            axes.margins(x=0.12)
        else:
            step = max(1, len(x) // 6)
            axes.fill_between(x, low, high, color=look["color"], alpha=0.15, linewidth=0)
            axes.plot(x, mean, **look, markevery=(index % 11 * step // 11, step))


def plot_curves(
    values: pd.DataFrame,
    looks: Mapping[str, Look],
    *sentences: str,
    columns: int = 3,
    is_shared: bool = False,
    bands: tuple[str, ...] = (),
) -> Figure:
    """Return a figure with a panel for each title, in the order of the frame.

    Args:
        values: A row for each point of each run, with ``title``, ``quantity`` (the label of the vertical axis),
            ``method``, ``seed``, ``x``, ``value`` and ``diverged``. A difference has a ``baseline``. Without
            ``title`` and ``x``, this is the source data.
        looks: The methods of the legend.
        *sentences: The caption.
        columns: The most panels in a row of a page.
        is_shared: Whether all panels have the same axes.
        bands: The titles of the panels whose bands span the seeds.
    """
    names, named = list(looks), dict(looks)
    if len(names) > MOST_LOOKS:
        places = np.linspace(0, len(names) - 1, len(palette.SPARE), dtype=int)
        colors = [palette.color(index, color) for index, color in enumerate(palette.SPARE)]
        named = {names[i]: looks[names[i]]._replace(color=color) for i, color in zip(places, colors, strict=True)}
    panels = values.groupby("title", sort=False)
    across, share = 1 if len(panels) <= 3 else 2, "all" if is_shared else ""
    columns = min(len(panels), across if style.narrow() else columns)
    rows = -(-len(panels) // columns)
    figure, grid = style.grid(rows, columns, 0.6 + 1.9 * rows, 1.3, across=across, sharex=share, sharey=share)
    for axes in grid.flat[len(panels) :]:
        axes.remove()
    letters = {}
    for axes, (title, own) in zip(figure.axes, panels, strict=True):
        draw_curves(axes, own, named, spans_seeds=title in bands)
        axes.set(title=style.verbatim(str(title)), ylabel=style.verbatim(own["quantity"].iloc[0]))
        letters[title] = style.panel_letter(axes)
    legend = named | ({amount(len(names) - len(named), "other run"): _GREY} if len(named) < len(names) else {})
    is_level = values["baseline"].isna() if "baseline" in values else slice(None)
    handles = seeds.handles(legend, values[is_level])
    for handle in handles:
        handle.set_label(style.wrapped(str(handle.get_label()), style.small(), figure.get_figwidth() - 0.6))
    style.key(figure, handles)
    if not style.narrow():  # there, the legend has added its own height
        figure.set_figheight(figure.get_figheight() + figure.legends[0].get_window_extent().height / figure.dpi)
    style.letter_panels(figure)
    source = values.drop(columns=["title", "x", "hidden"], errors="ignore").assign(panel=values["title"].map(letters))
    drawn = "Each value comes from a single run."
    if (counts := values.groupby("method")["seed"].nunique()).max() > 1:
        spread = "bands span the seeds, and bars give" if bands else "bars and bands give"
        drawn = f"Points are means over {span(counts, 'seed')}; {spread} the 95 % interval. Bars are shifted sideways."
    return style.describe(figure, source[["panel", *source.columns[:-1]]], *sentences[:1], drawn, *sentences[1:])
