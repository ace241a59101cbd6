"""Where the squared gradient ends for smaller and smaller steps: D-PSGD's goes to zero, AL-DSGD's stops at a floor.

python -m figures.theory_floor

Eight workers on the exponential graph, runs that go on until the squared gradient at the mean model no longer falls;
95 % intervals over runs, mostly narrower than a marker.
"""

from figures import style
from figures.common import Figure, figure, script
from figures.theory_common import Frames, frames, ticks_at

PROBLEMS = {"quadratics": "quadratics with additive noise", "logistic": "non-convex logistic regression"}
METHODS = ("AL-DSGD on D-PSGD", "D-PSGD")


@figure("theory_floor", frames)
def draw(tables: Frames) -> Figure:
    rows = tables["floor"]
    fig, (panels,) = style.grid(1, 2, 2.6, 1.9, sharey="all")
    for axes, letter, (problem, title) in zip(panels, "ab", PROBLEMS.items(), strict=True):
        axes.set_title(f"({letter}) {title}")
        axes.set(xscale="log", yscale="log", xlabel=r"step $\eta$", ylabel=r"$\|\nabla F\|^2$ at the end")
        for method in METHODS:
            own = rows[(rows["problem"] == problem) & (rows["method"] == method)].sort_values("eta")
            bars = [own["mean"] - own["low"], own["high"] - own["mean"]]
            axes.errorbar(own["eta"], own["mean"], bars, **style.look(method)._asdict(), elinewidth=0.7)
        ticks_at(axes, rows["eta"])
    style.legend(fig, METHODS)
    return fig


if __name__ == "__main__":
    raise SystemExit(script("theory_floor", draw))
