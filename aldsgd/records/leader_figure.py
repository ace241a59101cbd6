"""Draw who leads: on the graph, and over the epochs."""

import textwrap
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
from matplotlib.colors import Normalize
from matplotlib.figure import Figure, SubFigure

from aldsgd.records.frames import labelled_runs
from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from aldsgd.support.inline_figure import InlineFigure

LEADERS = {"loss_leader_weight": "loss leader", "degree_leader_weight": "degree leader"}
#: More configurations do not fit into one figure. With more workers, the nodes are too small for their numbers.
MOST_ROWS, MOST_NUMBERED = 24, 16


def plot_leaders(folder: str | Path, experiment: str | None = None, **fields: Any) -> Figure:
    """Draw who leads in stored runs, like ``Result.plot_leaders``, with one row per configuration.

    The arguments are those of ``read_results``. Seeds are averaged, and runs without a log of leaders are left out.
    """
    return draw_leaders(labelled_runs(folder, experiment, fields))


def draw_leaders(entries: Sequence[tuple[str, Run]]) -> Figure:
    """Return the figure of some (label, run), with one row per label. Raises ConfigError if none has leaders."""
    rows: dict[str, list[Run]] = {}
    for label, run in entries:
        if all(column in run.workers and run.workers[column].notna().any() for column in LEADERS):
            rows.setdefault(label, []).append(run)
    if not rows:
        raise ConfigError("no run has a log of its leaders; AL-DSGD and its variants keep one since version 0.12")
    if len(rows) > MOST_ROWS:
        raise ConfigError(f"{len(rows)} configurations do not fit into one figure; select some, as with graph='ring'")
    figure = InlineFigure(figsize=(9, 2.2 * len(rows)), layout="constrained")
    for row, (label, runs) in zip(figure.subfigures(len(rows), squeeze=False).flat, rows.items(), strict=True):
        title = textwrap.fill(label + f" (mean of {len(runs)} seeds)" * (len(runs) > 1), 105)
        row.suptitle(title, fontsize="medium", parse_math=False)
        _draw_row(row, runs)
    return figure


def _draw_row(row: SubFigure, runs: Sequence[Run]) -> None:
    """Draw the followers per step of both leaders: over the whole run on the graph, and between the evaluations."""
    epochs, n = np.append(0, runs[0].series("epoch")), len(runs[0].by_worker("epoch"))
    steps = np.mean([run.series("step") for run in runs], axis=0)
    graph = nx.empty_graph(n)
    graph.add_edges_from(edge for run in runs for edge in run.meta["extra"].get("edges", ()))
    is_small = n <= MOST_NUMBERED
    places = nx.kamada_kawai_layout(graph) if n <= 100 and nx.is_connected(graph) else nx.circular_layout(graph)
    panels = row.subplots(1, 4, width_ratios=[3, 4, 3, 4]).reshape(2, 2)
    for (on_graph, in_time), (column, name) in zip(panels, LEADERS.items(), strict=True):
        totals = np.mean([run.by_worker(column) for run in runs], axis=0)
        followers = np.diff(totals, prepend=0) / np.diff(steps, prepend=0).clip(min=1)
        scale = Normalize(0, np.nanmax(followers) or 1)
        mesh = in_time.pcolormesh(epochs, np.arange(n + 1) - 0.5, followers, cmap="Blues", norm=scale, rasterized=True)
        row.colorbar(mesh, ax=in_time, label="followers per step")
        in_time.set(xlabel="epoch", ylabel="worker")
        in_time.locator_params(integer=True, min_n_ticks=1)
        shares = scale(totals[:, -1] / max(steps[-1], 1))
        colours, size = mesh.cmap(shares), 220 if is_small else 1200 / n
        nx.draw(graph, places, on_graph, node_color=colours, node_size=size, edge_color="0.6", edgecolors="0.3")
        for worker, place in places.items() if is_small else ():
            colour = "white" if shares[worker] > 0.6 else "black"
            on_graph.annotate(worker, place, ha="center", va="center", fontsize="small", color=colour)
        on_graph.margins(0.12)
        on_graph.set_title(name, fontsize="medium")
