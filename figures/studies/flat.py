"""Flatness at the mean of the workers, and the barrier between them. python -m figures.studies.flat

`paper_tables.py --table flat` has the same numbers.
"""

import sys

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from figures import style
from figures.common import Figure, figure, script, strips
from figures.theory.common import Frames, frames

PANELS = {
    "curvature": ("largest curvature", "of the training loss"),
    "rise": ("random directions", "rise of the training loss (1e-4)"),
    "barrier": ("between workers", "height of the barrier"),
}


@figure("flat", frames)
def draw(tables: Frames) -> Figure:
    rows = tables["flat"]
    names = list(dict.fromkeys(rows["method"]))
    high = 0.2 * len(names)
    fig, (panels,) = style.grid(1, 3, 1.2 + high, 0.5 + high, sharey="all")
    for axes, (column, (title, label)) in zip(panels, PANELS.items(), strict=True):
        scale = 1e4 if "1e-4" in label else 1
        strips(axes, {name: (scale * rows[rows["method"] == name][column]).tolist() for name in names})
        axes.set(title=title, xlabel=label)
    seeds = rows["seed"].nunique()
    style.heading(fig, f"Means of identical workers: mean and 95 % interval over n = {seeds} seeds")
    return fig


if __name__ == "__main__":
    raise SystemExit(script("flat", draw))
