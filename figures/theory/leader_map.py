"""Where AL-DSGD agrees: the rate over the weights on both leaders, and against alpha.

Random loss ranks. Above: the rate at the core's own alpha over b = (1-p1-p2) c1 + p1 (best) and c = (1-p1-p2) c2 + p2
(maximum degree); red: rate one or more; the star marks the README's coefficients. Below: its best value over b and c,
and at the cell nearest to the README's coefficients, for other alphas.
"""

import matplotlib
import pandas as pd
from matplotlib.figure import Figure, SubFigure

from aldsgd.plots import style
from aldsgd.theory.leaders import README, pulls
from experiments.report.statements import CORES
from figures.common import figure
from figures.theory.common import GUIDE, Frames, frames, plain, rotating

#: b and c of the coefficients of the README.
NAMED = pulls(*README)[1:]


def maps(area: SubFigure, rows: pd.DataFrame) -> None:
    grid = area.subplots(rows["base"].nunique(), rows["level"].nunique(), sharex=True, sharey=True, squeeze=False)
    colors = matplotlib.colormaps["viridis_r"].with_extremes(over=style.ALERT)
    ticks = [0, 1] if style.narrow() else [0, 0.5, 1]
    for line, (base, of_base) in zip(grid, rows[rows["alpha_factor"] == 1].groupby("base"), strict=True):
        for axes, (level, own) in zip(line, of_base.groupby("level", sort=False), strict=True):
            cells = own.pivot(index="degree", columns="best", values="rate")
            cells = cells.mask(cells >= 1 - 1e-5, 2.0)
            # As vectors: an embedded image would not give the same PDF twice.
            image = axes.pcolormesh(cells.columns, cells.index, cells, cmap=colors, vmin=0.3, vmax=1.0)
            axes.plot(*NAMED, "*", color="white", markeredgecolor="black", markersize=6)
            axes.grid(False)
            axes.set(aspect="equal", xticks=ticks, yticks=ticks, title=f"{level} %" if axes in grid[0] else "")
            axes.xaxis.set_major_formatter("{x:g}")
            axes.yaxis.set_major_formatter("{x:g}")
        line[0].set_ylabel(f"{base}\nc (degree)")
    for axes in grid[-1]:
        axes.set_xlabel("b (loss)")
    where = {"location": "bottom", "aspect": 40} if style.narrow() else {"pad": 0.01}
    bar = area.colorbar(image, ax=grid, shrink=0.6, label="contraction rate r (red: 1 or more)", extend="max", **where)
    bar.outline.set_linewidth(0.5)


def alphas(area: SubFigure, rows: pd.DataFrame) -> None:
    bases = rows.groupby("base")
    shape = (-(-len(bases) // 2), 2) if style.narrow() else (1, len(bases))
    panels = area.subplots(*shape, sharex=True, sharey=True, squeeze=False)
    distances = (rows[["best", "degree"]] - list(NAMED)).pow(2).sum(axis=1)
    for axes, (base, of_base) in zip(panels.flat, bases, strict=False):
        axes.set(title=base, ylim=(0.1, 1.2))
        for k, (level, own) in enumerate(of_base.groupby("level", sort=False)):
            nearest = own[distances[own.index] == distances.min()]
            axes.plot(nearest["alpha_factor"], nearest["rate"], **plain(k), label=f"{level} %")
            axes.plot(own.groupby("alpha_factor")["rate"].min(), color=plain(k)["color"], linestyle=":", linewidth=1)
        axes.axhline(1, **GUIDE)
    for axes in panels[-1]:
        axes.set_xlabel("α / default α")
    for axes in panels[:, 0]:
        axes.set_ylabel("contraction rate r")
    style.caption(area.figure, "at the cell nearest to the README's coefficients; dotted: at the best b and c")
    style.key(area.figure, panels[0, 0].get_legend_handles_labels()[0], 5)


@figure("theory_leader_map", lambda results, _: frames(results, "theory_leader_mixing"))
def draw(tables: Frames) -> Figure:
    rows = tables["leader_map"]
    rows = rows.assign(base=rows["core"].map(CORES) + rotating(rows))
    fig = style.empty(6.4 if style.narrow() else 7.2)
    upper, lower = fig.subfigures(2, 1, height_ratios=(1.5, 1) if style.narrow() else (2.6, 1))
    maps(upper, rows)
    alphas(lower, rows)
    return fig
