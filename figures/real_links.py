"""What a step takes between hosts over real links, and by the model. python -m figures.real_links"""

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
        axes.set(title=links, xlabel="seconds a step", xlim=(0, None))
    style.heading(
        fig, "a step between four hosts over real links\ndots: measured, with the 95 % interval; lines: modelled"
    )
    return fig


if __name__ == "__main__":
    raise SystemExit(script("real_links", draw))
