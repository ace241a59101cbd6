"""The panels and the caption that the figures of the paper's experiments share."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from textwrap import fill
from typing import Any

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd import logs
from aldsgd.plots import sheets, style
from aldsgd.plots.palette import Look
from aldsgd.plots.values import group_sizes, whole
from aldsgd.tables.setting import describe_comparisons, describe_setting, level_name, listed, span

COLUMN_HEIGHT = 4.5  # inches: half a page, which a figure for one column does not exceed
#: A line that marks a value. The legend gives that value, so that no curve can cross it.
REFERENCE: dict[str, Any] = {"color": "0.2", "linewidth": 0.7, "zorder": 1}
METHOD = "AL-DSGD adds to its base algorithm a pull toward two neighbours, the leaders."
_WORKERS = {"worst": "worst worker's", "mean": "mean worker's", "all": "averaged model's"}
_SHORT_TITLES = {
    "As the authors compare": "Authors'\ncomparison",
    "On equal terms": "Equal\nterms",
    "On equal terms, without rotation": "Equal,\none graph",
}


def title(block: str) -> str:
    """Return the title of a block's panel, which must be short where three panels share one column of a page."""
    return style.verbatim(_SHORT_TITLES.get(block, block) if sheets.narrow() else block)


def facets(frame: pd.DataFrame) -> tuple[Figure, dict[Axes, pd.DataFrame]]:
    """Return a figure, and the rows of ``frame`` for each of its panels, whose letters it adds to the frame.

    As in ``seaborn.FacetGrid``, each quantity has a row of panels and each block a column. The quantities of a single
    block stand side by side, if the figure is wide enough.
    """
    labels = frame["worker"].map(_WORKERS) + " " + frame["quantity"]
    rows, blocks = labels.unique(), frame["block"].unique()
    height, each = (5.8, 1.35) if len(rows) > 1 else (3.0, 2.3)
    if len(blocks) == 1:
        figure, panels = style.grid(1, len(rows), 3.1, each, sharex="all")
    else:
        figure, panels = style.grid(
            len(rows), len(blocks), height, each, across=len(blocks), sharex="all", sharey="row"
        )
        sheets.lower_to_style(figure, least=0.55)
    parts = {}
    for index, axes in enumerate(panels.flat):
        label, block = rows[index // len(blocks)], blocks[index % len(blocks)]
        in_panel = (labels == label) & (frame["block"] == block)
        frame.loc[in_panel, "panel"] = style.panel_letter(axes)
        axes.set(ylabel=label, title=title(block) if index < len(blocks) > 1 else "")
        parts[axes] = frame[in_panel]
    return figure, parts


def forest(rows: pd.DataFrame, width_ratios: Sequence[float]) -> tuple[Figure, list[Axes], pd.DataFrame]:
    """Return a figure whose panels have a line for each ``block`` and each ``method`` of it, and the rows' ``line``."""
    names: list[str] = []
    lines = []
    for block, own in rows.groupby("block", sort=False):
        lines.append(own.assign(line=range(len(names) + 1, len(names) + 1 + len(own))))
        names += [block, *own["method"]]
    placed = pd.concat(lines).astype({"line": float})
    labels = [style.wrapped(style.verbatim(name), 7, 1.5 if sheets.narrow() else 2.1) for name in names]
    height = 0.6 + 0.11 * max(2, *(len(label.splitlines()) for label in labels)) * len(labels)
    count, each = len(width_ratios), min(height, COLUMN_HEIGHT - 0.4)
    figure, _ = style.grid(1, count, height + 0.4, each, across=count, sharey="all", width_ratios=width_ratios)
    for axes in figure.axes:
        axes.set_yticks(range(len(labels)), labels)
        axes.set_ylim(len(labels) - 0.4, -0.6)
        axes.tick_params(axis="y", length=0, gridOn=False)
        for heading in set(range(len(labels))) - set(placed["line"]):
            axes.get_yticklabels()[heading].set_fontweight("bold")
            axes.axhline(heading, color="0.8", linewidth=0.6)
    return figure, figure.axes, placed


def thin_markers(axes: Axes, count: int = 5) -> None:
    """Leave a few markers on each curve, at other places than those of its neighbours."""
    for index, line in enumerate(axes.lines):
        spacing = max(1, len(line.get_xydata()) // count)
        line.set(markevery=(index % spacing, spacing), markersize=3.2 if sheets.narrow() else 4.5, markeredgewidth=0.4)


def draw_bands(axes: Axes, means: pd.DataFrame, x: str, looks: Mapping[str, Look]) -> None:
    """Shade the intervals of ``logs.over_seeds``. seaborn would take a millisecond to average each point."""
    for method, own in means.dropna(subset="half_width").sort_values(x).groupby("method"):
        low, high = own["mean"] - own["half_width"], own["mean"] + own["half_width"]
        axes.fill_between(own[x], low, high, color=looks[method].color, alpha=0.13, linewidth=0)


def mark_drops(panels: Iterable[Axes], epochs: Sequence[int]) -> list[Line2D]:
    """Draw a line at each drop of the learning rate, and return its entry of the legend."""
    label = "learning rate drops" + (f"\n(epochs {listed(epochs)})" if len(epochs) > 1 else "")
    return [axes.axvline(epoch, linestyle=":", label=label, **REFERENCE) for axes in panels for epoch in epochs][:1]


def mark_diverged(axes: Axes, positions: Iterable[float], **look: Any) -> None:
    """Write a word at the positions at which a method has no value to draw."""
    where = {"transform": axes.get_xaxis_transform(), "rotation": 90, "ha": "center", "va": "bottom"}
    for position in positions:
        axes.text(position, 0.03, "diverged", fontsize=sheets.small(), **{"color": style.ALERT, **where, **look})


def worker_places(workers: pd.DataFrame) -> pd.Series:
    """Return the horizontal position of each worker's dot. The methods are centred at 0, 1, ..."""
    count = workers.groupby("method")["worker"].transform("max") + 1
    return pd.factorize(workers["method"])[0] + 0.84 * ((workers["worker"] + 0.5) / count - 0.5)


def name_methods(axes: Axes, names: Sequence[str], *, letters: int) -> None:
    """Label the positions 0, 1, ... of the horizontal axis, each of which has room for lines of so many letters."""
    upright = len(names) > 4 or any(len(word) > letters for name in names for word in name.split())
    wrap = partial(fill, width=20 if upright else letters, break_long_words=False, break_on_hyphens=False)
    labels = [style.verbatim("\n".join(map(wrap, name.split("\n")))) for name in names]
    axes.set_xticks(range(len(names)), labels, fontsize=sheets.small(), rotation=90 * upright)
    axes.set(xlim=(-0.5, len(names) - 0.5), xlabel="")
    axes.tick_params(axis="x", length=0)
    axes.xaxis.grid(False)


def separate(axes: Axes, count: int) -> None:
    """Draw grid lines between the positions 0, 1, ... of the horizontal axis."""
    axes.set_xticks([position - 0.5 for position in range(1, count)], minor=True)
    axes.tick_params(axis="x", which="minor", length=0, gridOn=True)


def write_above(axes: Axes, texts: Sequence[str], bold: Iterable[bool], *, upright: bool = False) -> None:
    """Write texts above the positions 0, 1, ... of a panel. As tick labels they are outside it, and get their room."""
    top = axes.secondary_xaxis("top")
    top.set_xticks(range(len(texts)), texts, fontsize=sheets.small(7), rotation=90 * upright)
    top.tick_params(length=0)
    top.spines["top"].set_visible(False)
    for text, is_bold in zip(top.get_xticklabels(), bold, strict=True):
        text.set_fontweight("bold" if is_bold else "normal")


def make_room_for_labels(figure: Figure, panels: Sequence[Axes]) -> None:
    """Heighten a figure by the labels below and above a row of its panels, which would otherwise flatten them."""
    for side in (panels, [top for axes in panels for top in axes.child_axes]):
        heights = [text.get_window_extent().height for axes in side for text in axes.get_xticklabels()]
        figure.set_figheight(figure.get_figheight() + max(heights, default=0) / figure.dpi)


def split_runs(log: pd.DataFrame) -> pd.DataFrame:
    """Return a row of each run with the authors' schedule whose workers form groups that never communicate."""
    runs = log[log["used_edges"] != ""].drop_duplicates("key")
    is_split = [group_sizes(run.used_edges, run.workers)[0] < run.workers for run in runs.itertuples()]
    return runs[runs[["algorithm", "core"]].eq("dpsgd_released").any(axis=1) & np.array(is_split, bool)]


def explain_methods(log: pd.DataFrame) -> str:
    """Return the sentences that define the methods, and the comparisons in the panels' titles."""
    algorithms, is_split = set(log["algorithm"].unique()), (split_runs(log)["graphs"] == 1).any()
    sentences = [
        METHOD * ("aldsgd" in algorithms),
        "MATCHA draws a random subset of the edges at each step." * ("matcha" in algorithms),
        describe_comparisons(log),
        "On graph A alone, the authors' D-PSGD splits the workers into groups that never communicate." * int(is_split),
    ]
    return " ".join(filter(None, sentences))


def explain_lag(log: pd.DataFrame) -> str:
    """Return the sentence on why the workers' curves dip, for the two networks with which that was seen."""
    lag = "Before each drop of the learning rate, single workers fall behind, partly through BatchNorm statistics."
    return lag if logs.drop_epochs(log) and log["model"].iloc[0] in ("small ResNet", "narrow ResNet-50") else ""


def finish(figure: Figure, log: pd.DataFrame, frame: pd.DataFrame, *sentences: str, intervals: str = "bars") -> Figure:
    """Give a figure its letters, its source data and a caption that ends with the setting.

    In one column, the panels give way to a long legend. An axis of accuracy is cut where an interval passes 0 or 100 %.
    """
    if sheets.narrow():
        figure.set_figheight(min(figure.get_figheight(), COLUMN_HEIGHT * max(1, sheets.magnification())))
    style.letter_panels(figure)
    for axes in figure.axes:
        for axis, limit in ((axes.xaxis, axes.set_xlim), (axes.yaxis, axes.set_ylim)):
            if axis.get_label_text().endswith("(%)"):
                limit(*np.clip(axis.get_view_interval(), -2, 102))
    counts = log.groupby(logs.METHOD)["seed"].nunique()
    seeds = f"Values are means over {span(counts)} seeds, and {intervals} give 95 % intervals."
    setting, (graph, edges) = describe_setting(log), log.iloc[0][["graph", "edges"]]
    if graph.startswith("paper:"):  # the authors' percentages mean nothing outside their paper
        level = level_name(graph)
        setting = setting.replace(f"{level} graphs", f'graphs of {edges} edges that the authors call "{level}"')
    apart = "GPU runs that differ from seed 0 are left out by a pre-registered rule." * (
        whole(log)["apart"].nunique() > 1
    )
    frame = frame[["panel", *frame.columns.drop("panel")]]
    return style.describe(
        figure, frame, *sentences, seeds if counts.max() > 1 else "Each method was run once.", apart, setting
    )
