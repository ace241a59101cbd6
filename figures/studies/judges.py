"""What every method gains over D-PSGD under each condition, the best first. python -m figures.studies.judges"""

import numpy as np

from experiments.report.captions import spoken
from experiments.report.runs import REFERENCE, Experiment, Runs, mean_by_seed
from figures import style
from figures.common import Figure, by_condition, figure, finish, script, strips

#: Panels beside one another.
ACROSS = 5


@figure("judges")
def draw(runs: Experiment, lowest: float = -np.inf) -> Figure:
    """lowest: percentage points below which a gain is a number at the edge."""
    cells = by_condition(runs)
    plain = cells.pop(REFERENCE, [Runs(())] * len(runs.conditions))
    gains = {name: [a.minus(b, "worst") for a, b in zip(own, plain, strict=True)] for name, own in cells.items()}
    means = {name: mean_by_seed(own) for name, own in gains.items()}
    order = sorted(gains, key=lambda name: -np.mean([*means[name].values()]) if means[name] else np.inf)
    panels = {"mean over conditions": means} if len(runs.conditions) > 1 else {}
    for place, number in enumerate(runs.conditions):
        panels[spoken(runs.named(number) or str(number))] = {name: own[place] for name, own in gains.items()}
    rows, high = -(-len(panels) // ACROSS), 0.17 * len(order)
    fig, grid = style.grid(
        rows, -(-len(panels) // rows), 0.6 + rows * (0.6 + high), 0.6 + high, across=2, sharex="all", sharey="all"
    )
    for axes, (title, shown) in zip(grid.flat, panels.items(), strict=False):
        strips(axes, {name: [100 * gain for gain in shown[name].values()] for name in order}, lowest)
        axes.axvline(0, color="0.4", linewidth=0.6)
        axes.set(
            title=style.wrapped(style.verbatim(title), 7, 0.7) if style.narrow() else style.verbatim(title),
            xlabel="gain (points)" if style.narrow() else "worst worker, minus D-PSGD (points)",
        )
    for axes in grid.flat[len(panels) :]:
        axes.remove()
    if np.isfinite(lowest):
        grid.flat[0].set_xlim(left=max(lowest, grid.flat[0].get_xlim()[0]))
    return finish(
        fig, runs, note=f"test accuracy of the worst worker, minus that under {REFERENCE} in the same condition"
    )


if __name__ == "__main__":
    raise SystemExit(script("judges", draw))
