"""What the notebook ``explore.ipynb`` needs to browse a folder: its experiments, their conditions and their graphs."""

from pathlib import Path

import networkx as nx
import pandas as pd
from matplotlib.figure import Figure

from aldsgd.logs import last_epoch
from aldsgd.plots import style
from aldsgd.records.labels import numbered
from aldsgd.records.listings import all_lists, shown
from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError, checked_choice
from aldsgd.tables.curves import Quantity
from aldsgd.tables.headings import shown_label
from experiments.report.selections import log_of, other_differences, rows_of
from experiments.report.study_table import study_runs
from experiments.running.record import graph_of
from experiments.study.log import listed_log
from experiments.study.lookup import list_entries

#: The name of the runs that no experiment lists, such as those of ``experiments.run``.
OWN = "own runs"
MOST_GRAPHS = 4


def experiments(root: Path) -> dict[str, set[str]]:
    """Return the keys of each experiment's complete runs. Raises ConfigError if there is no run."""
    if not (keys := {run.key for run in RunStore(root).runs()}):
        raise ConfigError(f"{root} holds no complete run: make some with {call('quickstart', results=root)}")
    found = {
        shown(root, name, preset): keys & {entry["key"] for entry in list_entries(root, [name], preset)}
        for name, preset in all_lists(root)
    }
    found[OWN] = keys.difference(*found.values())
    return {name: own for name, own in found.items() if own}


def conditions(root: Path, experiment: str) -> dict[str, pd.DataFrame]:
    """Return the full log of each condition of an experiment. One without a name is called after its settings."""
    checked_choice("experiment", experiment, known := experiments(root))
    if experiment == OWN:
        log = log_of(rows_of(run for run in RunStore(root).runs() if run.key in known[OWN]))
    else:
        log = listed_log(root, experiment)
    groups = [runs for _, runs in study_runs(log).groupby("condition")]
    configs = [
        max((run.config for run in runs["run"]), key=lambda config: bool(config.get("graph"))) for runs in groups
    ]
    settings = other_differences([""] * len(groups), configs)
    names = [runs["comparison"].iloc[0] or text or "all runs" for runs, text in zip(groups, settings, strict=True)]
    return {
        name: log[log["position"].isin(runs["position"])] for name, runs in zip(numbered(names), groups, strict=True)
    }


def plot_on_graphs(log: pd.DataFrame) -> Figure:
    """Draw the workers of the first run of a few methods on graph A, coloured by result and sized by degree."""
    final = last_epoch(log[log["graphs"] > 0])
    if (runs := final.drop_duplicates("method").head(MOST_GRAPHS)).empty:
        raise ConfigError("none of these methods has a graph")
    quantity = Quantity.of(runs["run"])
    final = final[final["position"].isin(runs["position"])]
    results = quantity.scale * final.set_index(["position", "worker"])[f"test_{log['metric'].iloc[0]}"]
    scale = {"vmin": results.min(), "vmax": results.max(), "cmap": "viridis"}
    figure, (panels,) = style.grid(1, len(runs), 2.8, 1.7, across=2)
    for axes, run in zip(panels, runs.itertuples(), strict=True):
        graph = graph_of(run.run).to_networkx()
        places, sizes = nx.circular_layout(graph), [40 + 30 * degree for _, degree in graph.degree]
        nx.draw_networkx_edges(graph, places, ax=axes, edge_color="0.7")
        colors = results[run.position][list(graph)]
        nodes = nx.draw_networkx_nodes(graph, places, ax=axes, node_size=sizes, node_color=colors, **scale)
        for worker, place in places.items():  # beside its disc, where it can be read with every colour
            axes.annotate(str(worker), place * 1.32, ha="center", va="center", fontsize=style.small())
        title = f"{style.verbatim(shown_label(run.method))}, seed {run.seed}" + " (diverged)" * run.diverged
        axes.set(title=title, xlim=(-1.5, 1.5), ylim=(-1.5, 1.5))
        axes.set_axis_off()
    bar = figure.colorbar(nodes, ax=list(panels), location="bottom", shrink=0.5, aspect=30)
    bar.set_label(f"worker's {style.verbatim(quantity.label)}")
    return figure
