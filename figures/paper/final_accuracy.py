"""Every worker's final accuracy under each method.

python -m figures.paper.final_accuracy results/final_accuracy.mid.csv --out my_figures
"""

import sys

import pandas as pd
import seaborn as sns
from matplotlib.axes import Axes
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import last_epoch
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.plots.sheets import narrow

SUBJECT = (
    "Test accuracy after the last epoch, with one dot per worker, from worker 0 on the left, and one colour per "
    "method. The number above a method is its worst worker's gain over its baseline, in percentage points and paired "
    "by seed; it is bold if its interval excludes zero."
)


def plot_block(axes: Axes, workers: pd.DataFrame, gains: pd.DataFrame, looks: dict[str, palette.Look]) -> None:
    methods, colors = list(workers["method"].unique()), {method: look.color for method, look in looks.items()}
    dots = {"marker": "o", "markersize": 3, "markeredgewidth": 0, "linestyle": "none", "legend": False}
    bars = {"errorbar": seeds.interval, "err_style": "bars", "err_kws": {"elinewidth": 0.5}}
    sns.lineplot(
        workers, x=panels.worker_places(workers), y="value", hue="method", palette=colors, **dots, **bars, ax=axes
    )
    panels.mark_diverged(axes, map(methods.index, workers.loc[workers["diverged"], "method"].unique()))
    panels.name_methods(axes, methods, letters=8)

    texts, upright = values.gain_texts(gains).droplevel("block").reindex(methods), narrow() or len(methods) > 4
    if narrow():  # there is no room for the names and the intervals
        axes.set(xticks=[], xlabel="method")
    else:
        texts["mean"] += (" " if upright else "\n") + texts["interval"]
        panels.separate(axes, len(methods))
    panels.write_above(axes, texts["mean"].fillna("").str.strip(), texts["excludes_zero"].eq(True), upright=upright)


def plot(log: pd.DataFrame) -> Figure:
    """Draw one row of panels per dataset, and one panel per comparison."""
    log = values.drawable(log)
    final = last_epoch(log)
    has_edges = (final["used_edges"].ne("") & final["workers"].eq(8)).all()
    if has_edges and log["block"].nunique() == 1 and log["method"].nunique() <= 4:
        from aldsgd.plots.groups import plot_by_group

        return plot_by_group(log)
    workers, gains, looks = values.of_workers(final), values.gains(log, "worst"), palette.looks(log)
    tasks, parts = workers.groupby(["dataset", "model"], sort=False), []
    figure = style.empty((1.6 if narrow() else 2.0) * len(tasks))
    for place, ((dataset, model), task) in zip(figure.add_gridspec(len(tasks), 1), tasks, strict=True):
        blocks = task.groupby("block", sort=False)
        row = place.subgridspec(1, len(blocks)).subplots(sharey=True, squeeze=False)[0]
        name = style.verbatim(dataset if log["model"].nunique() == 1 else f"{dataset}, {model}")
        for axes, (block, data) in zip(row, blocks, strict=True):
            plot_block(axes, data, own := gains[gains["block"] == block], looks)
            title = data["comparison"].iloc[0] if log["graph"].nunique() == 1 else block
            axes.set(title=panels.title(title[:1].upper() + title[1:]), ylabel=f"{name}\n{values.ACCURACY}")
            parts.append(pd.concat([data, own]).assign(panel=style.panel_letter(axes)))
        panels.make_room_for_labels(figure, row)
    if narrow():
        dots = {method: look._replace(marker="o", linestyle="none") for method, look in looks.items()}
        style.key(figure, seeds.handles(dots, log))
    return panels.finish(figure, log, pd.concat(parts), SUBJECT, panels.explain_methods(log))


if __name__ == "__main__":
    sys.exit(main(plot, "paper_final_accuracy", find_log="figures.catalogue:recorded_log"))
