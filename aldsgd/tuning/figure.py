"""The figures of a tuned comparison: the training curves with the final gains, and who leads."""

from collections.abc import Sequence

import numpy as np
import pandas as pd
from matplotlib.figure import Figure

from aldsgd.logs import describe_diverged
from aldsgd.plots import style
from aldsgd.plots.curves import looks_of, plot_curves
from aldsgd.plots.leaders import draw_leaders
from aldsgd.support.errors import ConfigError, brief
from aldsgd.tables.curves import Quantity, curves_of, one_row_per_run
from aldsgd.tables.headings import MODELS
from aldsgd.tables.paired import differences
from aldsgd.tables.run_log import make_log
from aldsgd.tables.setting import describe_test_images
from aldsgd.tuning.search import FinalRuns, Search
from aldsgd.tuning.tables import WORKERS, describe_budget, describe_setting, planned_runs

_SOURCE = ["label", "problem", "seed", "worker", "value", "diverged", "dataset", "graphs"]


def plot_tuned(search: Search, final: FinalRuns) -> Figure:
    """Return the curves, each method's final gain over the first, and each variant's over AL-DSGD.

    One problem has a panel for the mean and one for the worst worker. Of several, each has one panel.
    """
    log = make_log(planned_runs(search, final), full=True)
    runs = one_row_per_run(log)
    quantity, is_single = Quantity.of(runs["run"]), len(search.problems) == 1
    models, whose = (WORKERS, "") if is_single else ((search.rank_by,), f"{MODELS[search.rank_by]}'s ")
    labels = {each.key: each.label for each in search.contenders}
    points = curves_of(log, quantity).merge(runs[["method", "seed", "label", "problem"]]).query("on_curve")
    curves = [points[points["worker"] == model].assign(quantity=whose + quantity.label) for model in models]
    gains = pd.concat(
        differences(runs, quantity.columns[model], over).assign(worker=model)
        for model in models
        for over in ("baseline", "original")
    )
    gains = gains.loc[gains["label"] != search.methods[0].label, [*_SOURCE, "baseline"]].drop_duplicates()
    unit = "final gain (points)" if quantity.scale == 100 else f"gain in {quantity.name}"
    gains = gains.assign(quantity=unit, value=quantity.scale * gains["value"], baseline=gains["baseline"].map(labels))
    values = pd.concat([*(own[[*_SOURCE, "quantity", "epoch"]] for own in curves), gains], ignore_index=True)
    titles = values["worker"].map(MODELS) if is_single else values["problem"]
    places, panels = pd.factorize(titles)
    values = values.rename(columns={"label": "method"}).assign(
        title=("minus " + values["baseline"].astype("str")).fillna(titles), x=values["epoch"].fillna(pd.Series(places))
    )

    figure = plot_curves(
        values,
        looks_of(runs, "label"),
        f"The {whose}{quantity.label} during training, and the final gains; the axes fit the second half of training.",
        describe_budget(search),
        describe_setting(search, final),
        describe_test_images(log),
        describe_diverged(log),
        columns=4 if values["title"].nunique() == 4 else 3,
        bands=tuple(panels),
    )
    ticks = WORKERS if is_single else [f"({style.panel_letter(axes)})" for axes in figure.axes[: len(panels)]]
    for axes, (title, own) in zip(figure.axes, values.groupby("title", sort=False), strict=True):
        if title in panels:
            style.epoch_axis(axes)
            # The first epochs would take up the axis, and leave the methods no room to differ.
            late = own.loc[(own["x"] >= own["x"].max() / 2) & np.isfinite(own["value"]), "value"]
            if (margin := 0.08 * (late.max() - late.min())) > 0:
                axes.set_ylim(late.min() - margin, late.max() + margin)
        else:
            for line in axes.lines:
                line.set_linestyle("none")
            axes.axhline(0, color=style.INK, linewidth=0.6)
            axes.set_xticks(range(len(panels)), ticks)
            axes.set(xlim=(-0.5, len(panels) - 0.5), xlabel="worker" if is_single else "problem")
    return figure


def plot_who_leads(
    search: Search, runs: FinalRuns, names: Sequence[str], width: float, seed: int | None = None
) -> Figure:
    """Return the figure of who leads, for the contenders whose method and problem include the ``names``."""
    selected = [each for each in search.contenders if {*names} <= {each.label, each.problem}]
    if not selected:
        raise ConfigError(f"{brief(names)} is not one method and problem of: {', '.join(runs)}")
    if seed not in (None, *search.seeds):
        raise ConfigError(f"the final runs have no seed {brief(seed)}; they have: {', '.join(map(str, search.seeds))}")
    entries = [
        (": ".join(filter(None, (each.label, each.problem))) + f", seed {seed}" * (seed is not None), run)
        for each in selected
        for own, run in runs.get(each.key, {}).items()
        if seed in (None, own)
    ]
    figure = draw_leaders(entries, width)
    style.caption(
        figure,
        "Followers of each worker as either leader, on a square-root scale: over the whole run on the graph, and by "
        "epoch beside it. Seeds are averaged unless a title names one. That is so where each seed has its own split. "
        + style.verbatim(describe_setting(search, runs)),
    )
    return figure
