"""What the notebook ``explore.ipynb`` shows of a folder of runs: which there are, and pictures (PNG) of those that were
made under one condition."""

import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from textwrap import shorten

import networkx as nx
import numpy as np
from matplotlib.axes import Axes
from matplotlib.collections import PathCollection
from matplotlib.figure import Figure

from aldsgd.plots.curves import tested_on
from aldsgd.records.labels import describe_field
from aldsgd.records.listings import all_lists, shown
from aldsgd.records.runs import Run
from aldsgd.records.store import RunStore
from aldsgd.support.commands import call
from aldsgd.support.errors import ConfigError
from aldsgd.support.inline_figure import as_png
from experiments.report.columns import ENDS, filled
from experiments.report.paper.main_result import headline_rows
from experiments.report.runs import experiment
from experiments.report.selections import baseline_first, distinct, rows_of
from experiments.running.record import graph_of
from experiments.study.catalogue import load_study
from experiments.study.fields import Record, condition_of, own_fields
from experiments.study.listed import results_of
from experiments.study.results import Entry, Results, Row
from figures import general, style
from figures.compare import plot_comparison

#: What stands in the place of an experiment for runs that none lists, as those of ``experiments.run``.
OWN = "own runs"
#: Methods whose workers are drawn before those of others.
FIRST = ("D-PSGD", "AL-DSGD on D-PSGD", "MATCHA", "AL-DSGD on MATCHA")
#: Curves that can be told apart in one panel.
MOST = 12


class Choice(dict):
    """A dictionary that says what can be chosen where a name is not in it."""

    def __missing__(self, name: str) -> None:
        raise ConfigError(f"there is no {name!r}; choose of: {', '.join(self)}")


def stored(root: Path) -> Choice:
    """Experiment -> condition -> its complete runs. Raises ConfigError where there is no run."""
    runs = RunStore(root).runs()
    if not runs:
        raise ConfigError(f"{root} holds no complete run: make some with {call('quickstart', results=root)}")
    listed = {shown(root, name, preset): f"{name}.{preset}" for name, preset in all_lists(root)}
    found = {name: experiment(root, full).conditions for name, full in listed.items()}
    if headline := headline_runs(root):
        found = {"main_result": [headline]} | found
    keys = {entry.run.key for parts in found.values() for part in parts for entry in part}
    found[OWN] = unlisted(run for run in runs if run.key not in keys)
    return Choice({name: by_condition(own) for name, own in found.items() if own})


def headline_runs(root: Path) -> Results:
    """Return the main result's runs with the paper's network, which no stored list names."""
    rows = headline_rows(load_study("main_result").load(root, "paper"))
    return results_of((row.label, seed, run) for row in rows for seed, run in row.runs.items())


def unlisted(runs: Iterable[Run]) -> list[Results]:
    """Runs that no experiment lists, under the label of their method and what tells it from others of that label; those
    that differ in their learning rate alone stand beside each other."""
    alike: dict[int, list[Row]] = {}
    known: list[Record] = []
    for row in rows_of(runs):
        alike.setdefault(condition_of({**row.record, "lr": None}, known), []).append(row)
    return [Results("", distinct(baseline_first(rows))) for rows in alike.values()]


def by_condition(conditions: list[Results]) -> Choice:
    """Condition -> its runs. One without a name is called after the fields in which it differs from the others."""
    configs = [
        max((row.record for row in own.rows), key=lambda record: bool(record.get("graph"))) for own in conditions
    ]
    found, alike = Choice(), {"seed"}.union(*map(own_fields, configs))
    fields = dict.fromkeys(name for config in configs for name in config if name not in alike)
    differing = [name for name in fields if len({str(config.get(name)) for config in configs}) > 1]
    for number, (own, config) in enumerate(zip(conditions, configs, strict=True)):
        told = ", ".join(describe_shared(own, config, name) for name in differing if name in config)
        name = own.rows[0].comparison or told or "all runs"
        found[f"{name} ({number + 1})" if name in found else name] = own
    return found


def describe_shared(runs: Results, config: Record, name: str) -> str:
    """Return a field for the name of a condition. It has a value only if all runs that have the field agree on it."""
    is_shared = all(value in (None, config[name]) for value in runs.field(name))
    return describe_field(config, name) if is_shared else f"several values of {name}"


def by_method(runs: Results) -> dict[str, Results]:
    """Label -> its runs, without the words at the end that all labels share: "D-PSGD", not "D-PSGD, own rate"."""
    ends = [label.split(", ")[:0:-1] for label in runs.labels]
    methods = {word for variant in runs.variants for word in variant.split(", ")}
    shared = [word for word in os.path.commonprefix(ends) if word not in methods]
    end = "".join(f", {word}" for word in reversed(shared))
    return {label.removesuffix(end): runs.select(label=label) for label in runs.labels}


def over_epochs(runs: Results, title: str, width: float = style.PAGE_WIDTH) -> bytes:
    """Every method's curves with their intervals, or only where it ended if there are no curves or too many."""
    with style.sheet(width):
        if len(runs.recorded_rows) > MOST or all(len(entry.run.curve) == 1 for entry in runs):
            return picture(general.plot(filled(runs, ENDS, "", head="method"), runs), title)
        return picture(plot_comparison(runs.recorded_rows, most_looks=MOST), title)


def on_graphs(runs: Results, title: str, width: float = style.PAGE_WIDTH) -> bytes:
    """Every worker of one run of up to four methods on a drawing of its graph, coloured by its result."""
    methods, unit = by_method(runs), runs.unit
    used = {name: next(iter(own)).run for name, own in methods.items() if own.row.record.get("graph")}
    drawn: dict[str, Run] = {}
    without = ""
    for name in sorted(used, key=lambda name: name not in FIRST):
        try:
            drawn |= {name: used[name]} if len(drawn) < 4 and graph_of(used[name]) else {}
        except ConfigError as error:
            without = "; without " + style.verbatim(shorten(f"{name}: {error}", 90, placeholder="..."))
    with style.sheet(width):
        if not drawn:
            return picture(style.empty(0.6), title, without.removeprefix("; ") or "none of its methods has a graph")
        fig, (panels,) = style.grid(1, len(drawn), 2.8, 1.7, across=2)
        results = np.concatenate([unit.scale * final_results(run) for run in drawn.values()])
        known = results[np.isfinite(results)]
        without += "; without a disc: diverged" * (len(known) < len(results))
        scale = {"vmin": known.min(), "vmax": known.max()} if len(known) else {}
        for axes, (name, run) in zip(panels, drawn.items(), strict=True):
            nodes = workers_on_graph(axes, run, unit.scale, scale)
            axes.set_title(style.verbatim(name))
        bar = fig.colorbar(nodes, ax=list(panels), location="bottom", shrink=0.5, aspect=30)
        bar.set_label(f"worker's {style.verbatim(unit.label)}")
        seeds = dict.fromkeys(str(run.config.get("seed")) for run in drawn.values())
        return picture(fig, title, f"seed {' and '.join(seeds)}{without}")


def final_results(run: Run) -> np.ndarray:
    """Return each worker's first metric after the last epoch."""
    return np.array([value for _, value in sorted(run.ends(f"test_{run.metrics[0]}").items())])


def workers_on_graph(axes: Axes, run: Run, unit: float, scale: Mapping[str, float]) -> PathCollection:
    """Workers on a circle with the links of graph A, sized by their degree; returns what a colour bar wants."""
    graph = graph_of(run).to_networkx()
    degrees, place = np.array([graph.degree[worker] for worker in graph]), nx.circular_layout(graph)
    results = final_results(run)[list(graph)]
    nx.draw_networkx_edges(graph, place, ax=axes, edge_color="0.7")
    nodes = nx.draw_networkx_nodes(
        graph, place, ax=axes, node_size=40 + 30 * degrees, node_color=unit * results, cmap="viridis", **scale
    )
    for worker, at in place.items():  # beside its place, where every colour lets it be read
        axes.annotate(str(worker), at * 1.32, ha="center", va="center", fontsize=style.small())
    axes.set(xticks=[], yticks=[], xlim=(-1.5, 1.5), ylim=(-1.5, 1.5))
    axes.spines[:].set_visible(False)
    return nodes


def worst_and_best(entry: Entry, width: float = style.PAGE_WIDTH) -> bytes:
    """Every worker of a run over the epochs; in colour those that ended as its worst and its best."""
    run = entry.run
    unit, last = results_of([entry]).unit, run.ends(f"test_{run.metrics[0]}")

    def far(worker: int) -> tuple[bool, float]:  # one that diverged is the worst
        return bool(np.isnan(last[worker])), -last[worker] if unit.higher_is_better else last[worker]

    worst, best = max(last, key=far), min(last, key=far)
    tested = run.workers[run.workers["epoch"].isin(run.curve["epoch"])]
    results = unit.scale * tested.pivot(index="epoch", columns="worker", values=f"test_{unit.metric}")
    with style.sheet(width):
        fig, ((axes,),) = style.grid(1, 1, 3.0, 2.2)
        axes.plot(results, color=style.ASIDE, linewidth=0.8, marker=".")
        for name, worker, color in (("worst", worst, style.ALERT), ("best", best, style.INK)):
            axes.plot(results[worker], color=color, marker=".", label=f"{name} at the end: worker {worker}")
        style.epoch_axis(axes)
        if len(results) == 1:
            axes.set_xticks(results.index)
        axes.set_ylabel(style.verbatim(unit.label))
        style.key(fig, axes.get_legend_handles_labels()[0])
        return picture(fig, f"{entry.label}, seed {entry.seed}", tested_on([run]))


def picture(fig: Figure, *said: str) -> bytes:
    """A figure under what is said of it, as PNG."""
    style.heading(fig, "\n".join([style.verbatim(said[0]), *filter(None, said[1:])]))
    style.show_caption(fig)
    style.tidy(fig)
    return as_png(fig)
