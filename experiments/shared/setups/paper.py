"""Run settings and labels that the paper's scripts share with their tables and with our own studies."""

from collections.abc import Mapping
from typing import Any

from aldsgd.graphs import Topology, parse_set
from aldsgd.support.errors import amount
from experiments.running.configuration import RunConfig
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import method


def on_level(base: RunConfig, label: str, level: str, graphs: int) -> tuple[str, RunConfig]:
    """Return a method on some rotating graphs of a sparsity level, labelled like "MATCHA, 2 graphs, 69.2 %"."""
    config = on_graphs(method(base, label).but(graph=f"paper:{level}"), graphs)
    return f"{label}, {amount(graphs, 'graph')}, {level} %", config


def islands(config: Mapping[str, Any]) -> list[list[int]]:
    """Return the groups of workers that never communicate with each other under a recorded run's schedule."""
    graphs = parse_set(config["graph"], config["graphs"], config["workers"])
    gossip = config.get("core") or config["method"]
    used = 2 if gossip == "dpsgd_released" else None
    edges = {edge for graph in graphs for matching in graph.matchings[:used] for edge in matching}
    return Topology.from_edges(config["workers"], sorted(edges)).components()


def sweep_of(record: Mapping) -> str:
    """Return the sweep of ``sensitivity`` that a run belongs to: "weights", "forces" or "lr"."""
    if record["method"] == "aldsgd" and (record["order"], record["p1"], record["p2"]) == ("released", 0, 0):
        return "weights"
    if record["method"] == "aldsgd" and (record["order"], record["c1"], record["c2"]) == ("printed", 0, 0):
        return "forces"
    return "lr"
