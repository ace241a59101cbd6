"""Run settings and labels that the paper's scripts share with their tables and with our own studies."""

from collections.abc import Mapping
from typing import Any

from aldsgd.graphs import Topology, parse_set
from experiments.running.configuration import RunConfig
from experiments.shared.comparisons import on_graphs
from experiments.shared.scales import method

#: The two methods that preset long of ``final_accuracy`` compares, and its control.
HEADLINE = ("D-PSGD", "AL-DSGD, three graphs")
CONTROL = "D-PSGD, three graphs"


def cell(base: RunConfig, label: str, level: str, graphs: int) -> RunConfig:
    """Return the run of one method at one sparsity level, with this many rotating graphs."""
    return on_graphs(method(base, label).but(graph=f"paper:{level}"), graphs)


def of_graphs(label: str, graphs: int) -> str:
    """Return the name that ``rates.csv`` has for a method on this many graphs."""
    if graphs != 3:
        return label
    return "AL-DSGD, three graphs" if label == "AL-DSGD on D-PSGD" else f"{label}, three graphs"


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
