"""Where AL-DSGD agrees: the rate over the weights on both leaders, and against alpha.

Random loss ranks. Above: the rate at the core's own alpha over b = (1-p1-p2) c1 + p1 (best) and c = (1-p1-p2) c2 + p2
(maximum degree); red: rate one or more; the star marks the README's coefficients. Below: its best value over b and c,
and at the cell nearest to the README's coefficients, for other alphas.
"""

import matplotlib
import numpy as np
from matplotlib.figure import Figure, SubFigure

from aldsgd.plots import style
from aldsgd.theory.leaders import README, pulls
from experiments.report.statements import CORES
from figures.common import figure
from figures.theory.common import Frames, frames, plain

#: b and c of the coefficients of the README.
NAMED = pulls(*README)[1:]


def nearest(own):
    """The row of the map closest to the README's coefficients."""
    return own.loc[((own["best"] - NAMED[0]) ** 2 + (own["degree"] - NAMED[1]) ** 2).idxmin()]


def maps(area: SubFigure, rows) -> None:
    levels = list(dict.fromkeys(rows["level"]))
    lines = [(core, count) for core in dict.fromkeys(rows["core"]) for count in sorted(rows["graphs"].unique())]
    grid = area.subplots(len(lines), len(levels), sharex=True, sharey=True, squeeze=False)
    size = round(1 / np.diff(np.unique(rows["best"])).min())
    edges = (np.arange(size + 2) - 0.5) / size
    colors = matplotlib.colormaps["viridis_r"].with_extremes(over=style.ALERT)
    for line, (core, count) in zip(grid, lines, strict=True):
        for axes, level in zip(line, levels, strict=True):
            own = rows[(rows["core"] == core) & (rows["graphs"] == count) & (rows["alpha_factor"] == 1)
                       & (rows["level"] == level)]  # fmt: skip
            cells = np.full((size + 1, size + 1), np.nan)
            cells[(own["degree"] * size).round().astype(int), (own["best"] * size).round().astype(int)] = own["rate"]
            # As vectors: an embedded image would not give the same PDF twice.
            image = axes.pcolormesh(
                edges, edges, np.where(cells >= 1 - 1e-5, 2.0, cells), cmap=colors, vmin=0.3, vmax=1.0
            )
            axes.set_aspect("equal")
            axes.plot(*NAMED, "*", color="white", markeredgecolor="black", markersize=6)
            axes.grid(False)
            axes.set(xticks=[0, 1] if style.narrow() else [0, 0.5, 1], yticks=[0, 1] if style.narrow() else [0, 0.5, 1])
            axes.xaxis.set_major_formatter("{x:g}")
            axes.yaxis.set_major_formatter("{x:g}")
            if axes in grid[0]:
                axes.set_title(f"{level} %")
        line[0].set_ylabel(f"{CORES[core]}{f' ×{count}' if count > 1 else ''}\nc (degree)")
    for axes in grid[-1]:
        axes.set_xlabel("b (loss)")
    where = {"location": "bottom", "aspect": 40} if style.narrow() else {"pad": 0.01}
    bar = area.colorbar(image, ax=grid, shrink=0.6, label="contraction rate r (red: 1 or more)", extend="max", **where)
    bar.outline.set_linewidth(0.5)


def alphas(area: SubFigure, rows) -> None:
    pairs = [(core, count) for core in dict.fromkeys(rows["core"]) for count in sorted(rows["graphs"].unique())]
    shape = (-(-len(pairs) // 2), 2) if style.narrow() else (1, len(pairs))
    panels = area.subplots(*shape, sharex=True, sharey=True, squeeze=False)
    for axes, (core, count) in zip(panels.flat, pairs, strict=False):
        axes.set_title(f"{CORES[core]}{f' ×{count}' if count > 1 else ''}")
        chosen = rows[(rows["core"] == core) & (rows["graphs"] == count)]
        for k, level in enumerate(dict.fromkeys(chosen["level"])):
            own = chosen[chosen["level"] == level].groupby("alpha_factor")
            x = list(own.groups)
            axes.plot(x, [nearest(group)["rate"] for _, group in own], **plain(k), label=f"{level} %")
            axes.plot(x, own["rate"].min(), color=plain(k)["color"], linestyle=":", linewidth=1)
        axes.axhline(1, color="0.4", linewidth=0.8, linestyle=":")
        axes.set_ylim(0.1, 1.2)
    for axes in panels[-1]:
        axes.set_xlabel("α / default α")
    for axes in panels[:, 0]:
        axes.set_ylabel("contraction rate r")
    note = "at the cell nearest to the README's coefficients; dotted: at the best b and c"
    style.key(area.figure, panels[0, 0].get_legend_handles_labels()[0], 5, note)


@figure("theory_leader_map", lambda results, _: frames(results, "theory_leader_mixing"))
def draw(tables: Frames) -> Figure:
    rows = tables["leader_map"]
    fig = style.empty(6.4 if style.narrow() else 7.2)
    upper, lower = fig.subfigures(2, 1, height_ratios=(1.5, 1) if style.narrow() else (2.6, 1))
    maps(upper, rows)
    alphas(lower, rows)
    return fig
