"""What a step takes between hosts over real links, and by the model. python -m figures.studies.real_links"""

import sys

from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from experiments.report.tables.real_links import SHOWN, Timed, timed
from figures import style
from figures.common import Figure, dots, figure, script


@figure("real_links", timed)
def draw(found: list[Timed]) -> Figure:
    fig, (panels,) = style.grid(1, len(SHOWN), 2.6, 2.0, sharey="all")
    for axes, links in zip(panels, SHOWN, strict=True):
        own = [each for each in found if each.links == links]
        dots(axes, [each.method for each in own], [each.measured for each in own], scale=1)
        line = {"markeredgecolor": style.ALERT, "markeredgewidth": 1.5, "markersize": 11}
        axes.plot([each.modelled for each in own], range(len(own)), "|", **line)
        axes.locator_params(axis="x", nbins=4)
        axes.set(title=links, xlabel="seconds per step", xlim=(0, None))
    style.heading(fig, "time of a training step between four emulated hosts with rate-limited links")
    measured = Line2D([], [], color=style.INK, marker="o", markersize=4.5, label="measured, with its 95 % interval")
    style.key(fig, [measured, Line2D([], [], marker="|", linestyle="none", **line, label="modelled")])
    return fig


if __name__ == "__main__":
    raise SystemExit(script("real_links", draw))
