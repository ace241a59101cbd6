"""Accuracy over AL-DSGD's coefficients, and over each method's learning rate."""

import pandas as pd
import seaborn as sns
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.plots import seeds, style
from aldsgd.plots.curves import draw_curves, looks_of
from aldsgd.tables.headings import shown_label
from aldsgd.tables.setting import describe_setting, span
from experiments.report.study_table import study_runs
from experiments.shared.setups.paper import sweep_of

QUANTITY = "mean worker's test accuracy (%)"


def coefficient_map(axes: Axes, runs: pd.DataFrame, best: str, degree: str) -> None:
    """Draw the mean worker's accuracy as a grid of numbers over the two coefficients ``best`` and ``degree``."""
    if len(runs):
        cells = runs.groupby([degree, best])
        grid, diverged = cells["value"].mean(skipna=False).unstack(), cells["diverged"].any().unstack(fill_value=False)
        text = {"annot": True, "fmt": ".1f", "annot_kws": {"fontsize": style.small()}}
        sns.heatmap(grid, cmap="Blues", vmin=0, vmax=100, cbar=False, ax=axes, **text)
        for row, column in zip(*diverged.to_numpy().nonzero(), strict=True):
            axes.text(column + 0.5, row + 0.5, "×", ha="center", va="center", color=style.ALERT)
        axes.invert_yaxis()
        axes.tick_params(labelrotation=0)
    axes.set(xlabel=f"{best} (lowest-loss leader)", ylabel=f"{degree} (highest-degree leader)")
    axes.grid(False)


def plot(log: pd.DataFrame) -> Figure:
    """Two maps of the coefficients, and one panel of learning rates."""
    runs = study_runs(log)
    panel = runs["run"].map(lambda run: sweep_of(run.config)).map({"weights": "a", "forces": "b", "lr": "c"})
    runs = runs.assign(
        panel=panel, method=runs["variant"].map(shown_label), value=100 * runs["mean"], quantity=QUANTITY
    )
    figure, ((weights, force, rates),) = style.grid(1, 3, 2.9, 2.0, width_ratios=(1, 1, 1.25))
    coefficient_map(weights, runs[panel == "a"], "c1", "c2")
    coefficient_map(force, runs[panel == "b"], "p1", "p2")
    if len(by_rate := runs[panel == "c"]):
        looks = looks_of(by_rate)
        draw_curves(rates, by_rate.assign(x=by_rate["lr"]), looks)
        rates.set(xscale="log", xlabel="learning rate", ylabel=QUANTITY)
        rates.set_xticks(by_rate["lr"].unique(), [f"{rate:g}" for rate in by_rate["lr"].unique()])
        rates.minorticks_off()
        style.key(figure, seeds.handles(looks, by_rate), 3)
    weights.set_title("(a) accuracy (%), weights only")
    force.set_title("(b) accuracy (%), force only")
    rates.set_title("(c) learning rates")
    return style.describe(
        figure,
        runs[["panel", "quantity", "method", "seed", "c1", "c2", "p1", "p2", "lr", "diverged", "value"]],
        "(a) and (b) show the mean worker under AL-DSGD, and × where a seed diverged; (b) applies the force before the "
        "averaging. In (c), bars give the 95 % interval, and a curve ends where a seed diverged.",
        f"Values are means over {span(runs.groupby('label').size(), 'seed')}.",
        describe_setting(log.assign(diverged=False)),  # the panels mark those runs, which are too many to name
    )
