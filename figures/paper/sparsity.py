"""Final accuracy and its gain against the number of edges of the communication graph.

python -m figures.paper.sparsity results/sparsity.mid.csv --out my_figures
"""

import sys

import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import final_values
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.tables.setting import listed

SUBJECT = (
    "The worst worker's final test accuracy, the mean over the workers, and the gain in that mean over the base "
    "algorithm, from dense graphs on the left of each panel to sparse ones on the right. AL-DSGD rotates between three "
    "graphs, unless its name says otherwise."
)
DODGE = 0.2  # the distance between the points of two methods, in levels


def plot(log: pd.DataFrame) -> Figure:
    log = values.drawable(log)
    log["block"] = log["comparison"].str.capitalize()
    frame = pd.concat(
        [values.of_runs(final_values(log), "worst", "mean"), values.gains(log, "mean")], ignore_index=True
    )
    levels = log.drop_duplicates("graph").sort_values("edges", ascending=False, kind="stable")
    order, looks = list(levels["graph"]), palette.looks(pd.concat([log[log["graphs"] != 2], log]))  # two graphs last

    figure, facets = panels.facets(frame)
    for axes, data in facets.items():
        methods = list(data["method"].unique())
        dodge = min(DODGE * (len(methods) - 1), 0.8)
        sns.pointplot(
            data,
            x="graph",
            y="value",
            hue="method",
            order=order,
            hue_order=methods,
            palette=[looks[method].color for method in methods],
            markers=[looks[method].marker for method in methods],
            linestyles=[looks[method].linestyle for method in methods],
            errorbar=seeds.interval,
            dodge=dodge,
            linewidth=1.2,
            markersize=4.5,
            markeredgewidth=0.4,
            err_kws={"linewidth": 0.8},
            legend=False,
            ax=axes,
        )
        if values.GAIN in axes.get_ylabel():
            axes.update_datalim([(0, -0.1), (0, 0.1)])  # in case no gain has a value
            axes.axhline(0, **panels.REFERENCE)
            axes.autoscale(axis="y")
        else:
            for method, graph in data.loc[data["diverged"], ["method", "graph"]].drop_duplicates().to_numpy():
                offset = dodge * (methods.index(method) - (len(methods) - 1) / 2) / max(len(methods) - 1, 1)
                panels.mark_diverged(axes, [order.index(graph) + offset], color=looks[method].color)
        axes.set_xticks(range(len(order)), levels["edges"].astype("string").fillna(levels["graph"].map(style.verbatim)))
        axes.set_xlabel("edges per graph")
        panels.separate(axes, len(order))
    style.key(figure, seeds.handles(looks, log), handlelength=3)

    edges = panels.split_runs(log).query("graphs > 1")["edges"].unique()
    split = f"With {listed(edges)} edges, AL-DSGD's rotating graphs leave such groups too." if len(edges) else ""
    return panels.finish(figure, log, frame, SUBJECT, panels.explain_methods(log), split)


if __name__ == "__main__":
    sys.exit(main(plot, "paper_sparsity", find_log="figures.catalogue:recorded_log"))
