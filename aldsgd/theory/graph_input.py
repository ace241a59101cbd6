"""Load the graph whose assumptions are checked from a name, a file, a ``Topology`` or a networkx graph."""

import os
import re
import warnings
from dataclasses import replace
from typing import Any

import numpy as np

from aldsgd.graphs import KNOWN, SCHEDULES, Topology, parse, schedules
from aldsgd.support.errors import ConfigError, brief, plain
from aldsgd.support.paths import user_path
from aldsgd.theory.recordings import MixingSequence
from aldsgd.theory.sequence import as_sequence, check_worker_count, order_by_name, split_array_name

#: The graph names in KNOWN. A name that takes arguments ends in a colon, such as "torus:".
GRAPH_NAMES = frozenset(re.findall(r"(?:^|, )([a-z_]+:?)", KNOWN))
_WITH_OWN_SIZE = {"paper:", "matcha:", "torus:", "file:"}
#: The size of a graph or a schedule whose name does not fix it, as in a run.
DEFAULT_WORKERS = 8


def is_schedule(graph: Any) -> bool:
    """Return whether this is a schedule with its own weights, or the name of one."""
    if isinstance(graph, str):
        return graph.partition(":")[0] in schedules.KINDS
    return isinstance(graph, schedules.Schedule)


def load_graph(graph: Any, workers: int | None) -> Topology:
    if workers is None and isinstance(graph, str) and _kind_of(graph) in GRAPH_NAMES - _WITH_OWN_SIZE:
        workers = DEFAULT_WORKERS
    topology = _as_topology(graph, workers)
    check_worker_count(topology.n)
    if workers not in (None, topology.n):
        raise ConfigError(f"the graph has {topology.n} workers, not {workers}")
    if not topology.edges:
        raise ConfigError(f"the graph {plain(topology.name)} has no edges, so there is nothing to check")
    return topology


def _kind_of(name: str) -> str:
    return "".join(name.partition(":")[:2])


def _as_topology(graph: Any, workers: int | None) -> Topology:
    if isinstance(graph, Topology):
        return graph
    if hasattr(graph, "is_directed"):
        return Topology.from_networkx(graph)
    if isinstance(graph, os.PathLike):
        return Topology.from_file(os.fspath(graph), workers)
    if not isinstance(graph, str):
        raise ConfigError(
            f"{brief(graph)} is not a name, a path, a Topology or a networkx graph; pass weights as matrix=..., and "
            "edges as Topology.from_edges(n, edges)"
        )
    if _kind_of(graph) in GRAPH_NAMES:
        return parse(graph, workers)
    path, key = split_array_name(graph)
    if key is not None:
        return replace(graph_of_weights(np.abs(as_sequence(graph).matrices).sum(axis=0)), name=f"file:{graph}")
    if not os.path.exists(user_path(graph)):
        raise ConfigError(
            f"{brief(graph)} is neither an existing file, nor one of the graphs {KNOWN}, nor one of the schedules "
            f"{SCHEDULES}"
        )
    try:
        return Topology.from_file(graph, workers)
    except ConfigError as error:
        if not path.endswith((".json", ".npz", ".pt")):
            raise
        raise ConfigError(f"{error}; {plain(path)}:NAME would choose an adjacency matrix in this file") from None


def graph_of_weights(matrix: np.ndarray) -> Topology:
    """Return the undirected graph of the nonzero entries."""
    edges = np.argwhere(np.triu((matrix != 0) | (matrix.T != 0), 1))
    return Topology.from_edges(len(matrix), [(int(i), int(j)) for i, j in edges], "given by W")


def graphs_of_method(method: Any) -> tuple[Topology, ...]:
    """Return the graphs with which a method, or the one that it wraps, was built."""
    if isinstance(method, Topology):
        return (method,)
    arguments = method if isinstance(method, list | tuple) else getattr(method, "made_with", {}).values()
    return tuple(graph for argument in arguments for graph in graphs_of_method(argument))


def match_to_matrices(graphs: tuple[Topology, ...], sequence: MixingSequence) -> tuple[Topology, ...]:
    """Put the workers of the graphs into the order of the matrices' labels, if the labels name them."""
    if len(graphs) > len(sequence.matrices):
        raise ConfigError("a matrix W belongs to one graph: give at most one --graph for each matrix")
    names = graphs[0].workers
    if not names and all(name.isdecimal() for name in sequence.names):
        names = tuple(sorted(sequence.names, key=int))
    order = order_by_name(names, sequence.names)
    if not order or order == sorted(order):
        return graphs
    return tuple(graph.permuted(order) for graph in graphs)


def inspect_file(graph: Topology) -> tuple[list[int], bool]:
    """Return what loading a graph's file has dropped: the workers' own numbers, and whether there were weights."""
    path = graph.name.removeprefix("file:")
    if path == graph.name or not os.path.isfile(user_path(path)):
        return [], False
    from aldsgd.files.graph_file import read_graph  # which imports networkx and pandas
    from aldsgd.files.graph_reading import WEIGHTS

    with warnings.catch_warnings(action="ignore"):  # the first reading has already warned
        reading = read_graph(path)
    ids = sorted({worker for edge in reading.edges.values() for worker in edge})
    return ids if len(ids) == graph.n else [], WEIGHTS in reading.notes
