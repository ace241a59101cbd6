"""The squared gradient at the end of training against the learning rate, with and without leaders.

Eight workers train until the squared gradient at the mean model stops falling. The curves on D-PSGD use the authors'
code on the exponential graph. The curves on MATCHA use the theorem's setting on the paper's three rotating 100 %
graphs. The 95 % intervals over runs are mostly narrower than a marker.
"""

from pathlib import Path

from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.plots import style
from aldsgd.theory import records
from experiments.report.tables.theory_floor import FLOOR_TESTS, PROBLEM_HEADINGS
from figures.common import figure
from figures.theory.common import Frames, frames, method_look, ticks_at


def read(results: Path, name: str) -> Frames:
    """The table for the authors' code, and the one for the theorem's setting if it is recorded."""
    has_matcha = records.described(results, "theory_floor_matcha") is not None
    return frames(results, name) | (frames(results, "theory_floor_matcha") if has_matcha else {})


@figure("theory_floor", read)
def draw(tables: Frames) -> Figure:
    recorded = [test for test in FLOOR_TESTS if test.table in tables]
    curves = {method: tables[test.table] for test in recorded for method in (test.method, test.control)}
    fig, (panels,) = style.grid(1, 3, 2.6, 1.7, sharey="all")
    for axes, letter, (problem, title) in zip(panels, "abc", PROBLEM_HEADINGS.items(), strict=True):
        axes.set_title(f"({letter}) {title}")
        axes.set(xscale="log", yscale="log", xlabel=r"learning rate $\eta$", ylabel=r"$\|\nabla F\|^2$ at the end")
        for method, rows in curves.items():
            points = rows[(rows["problem"] == problem) & (rows["method"] == method)].sort_values("eta")
            bars = [points["mean"] - points["low"], points["high"] - points["mean"]]
            axes.errorbar(points["eta"], points["mean"], bars, **method_look(method)._asdict(), elinewidth=0.7)
        ticks_at(axes, [eta for rows in curves.values() for eta in rows["eta"]])
    handles = [Line2D([], [], label=method, **method_look(method)._asdict()) for method in curves]
    style.key(fig, handles, handlelength=2 if style.narrow() else 2.6)
    return fig
