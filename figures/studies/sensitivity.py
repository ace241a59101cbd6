"""Accuracy over AL-DSGD's coefficients, and over each method's learning rate."""

import numpy as np
from matplotlib.axes import Axes

from experiments.shared.setups.paper import sweep_of
from experiments.study.results import Results
from figures import style
from figures.common import Figure, figure, finish
from figures.style import ends


def coefficient_map(axes: Axes, runs: Results, best: str, degree: str) -> None:
    """Draw the mean worker's accuracy as a grid of numbers over the two coefficients ``best`` and ``degree``."""
    axes.set(xlabel=f"{best} (lowest-loss leader)", ylabel=f"{degree} (highest-degree leader)")
    axes.grid(False)
    if not runs:
        axes.text(0.5, 0.5, "not measured", transform=axes.transAxes, ha="center")
        return
    grid = 100 * runs.frame.groupby([degree, best])["mean"].agg(lambda seeds: seeds.mean(skipna=False)).unstack()
    axes.pcolormesh(grid.to_numpy(), cmap="Blues", vmin=0, vmax=100)
    for (row, column), accuracy in np.ndenumerate(grid.to_numpy()):
        axes.text(
            column + 0.5,
            row + 0.5,
            f"{accuracy:.1f}" if np.isfinite(accuracy) else "\N{EN DASH}",
            ha="center",
            va="center",
            color="white" if accuracy > 55 else "black",
            fontsize=style.small(),
        )
    axes.set_xticks(np.arange(grid.shape[1]) + 0.5, [f"{value:g}" for value in grid.columns])
    axes.set_yticks(np.arange(grid.shape[0]) + 0.5, [f"{value:g}" for value in grid.index])


def learning_rates(axes: Axes, runs: Results) -> None:
    """Draw each method's accuracy against the learning rate."""
    rates = sorted(runs.field("lr"))
    for place, variant in enumerate(runs.variants):
        mean, half = ends([runs.select(variant=variant, lr=rate).interval("mean") for rate in rates])
        low, high = np.clip(mean - half, 0, 100), np.clip(mean + half, 0, 100)
        style.curve(axes, place, variant, rates, mean, low, high, of=len(runs.variants))
    axes.set(xscale="log", xlabel="learning rate", ylabel="mean worker's test accuracy (%)")
    axes.set_xticks(rates, [f"{rate:g}" for rate in rates])
    axes.minorticks_off()


@figure("sensitivity")
def draw(runs: Results) -> Figure:
    """Two maps of the coefficients, and one panel of learning rates."""
    weights_only, force_only, by_rate = (
        runs.with_rows(row for row in runs.recorded_rows if sweep_of(row.record) == sweep)
        for sweep in ("weights", "forces", "lr")
    )
    fig, ((weights, force, rates),) = style.grid(1, 3, 2.9, 2.0, width_ratios=(1, 1, 1.25))
    coefficient_map(weights, weights_only, "c1", "c2")
    coefficient_map(force, force_only, "p1", "p2")
    learning_rates(rates, by_rate)
    weights.set_title("(a) accuracy (%), weights only")
    force.set_title("(b) accuracy (%), force only")
    rates.set_title("(c) learning rates")
    note = "(a) and (b) show the mean worker under AL-DSGD; (b) applies the force before the averaging"
    return finish(fig, runs, by_rate.variants, note=note)
