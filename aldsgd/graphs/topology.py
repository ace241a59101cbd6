"""A communication graph: workers, edges, and the matchings (groups of links that can run at the same time).

A graph of this method is a list of matchings: the schedules of D-PSGD's released code and of MATCHA activate
whole matchings, whose links run in parallel.
"""

import itertools
import numbers
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from aldsgd.graphs.matchings import Edge, Matching, checked_edges, listed, matchings_of
from aldsgd.support.errors import ConfigError, brief, plain, whole
from aldsgd.support.graph_limits import edge_count, worker_count

if TYPE_CHECKING:
    import networkx as nx


@dataclass(frozen=True)
class Topology:
    """A communication graph: an undirected simple graph on workers 0..n-1, decomposed into matchings.

    Edges are stored as (smaller id, larger id). The order of the matchings is kept, because it breaks ties between
    leaders and the authors' schedules depend on it. Names are ignored when graphs are compared.

    ``workers`` holds the workers' names, which are used to match them to the sites in a table and to the workers of
    other graphs. It is empty if the workers are only numbered.

    Raises:
        ConfigError: n is below 1, an id is outside 0..n-1, an edge is a self-loop or appears twice (in any direction
            or matching), two edges of one matching share a worker, or the graph exceeds the limits in
            ``aldsgd.support.graph_limits``.
    """

    n: int
    matchings: tuple[Matching, ...]
    name: str = field(default="custom", compare=False)
    workers: tuple[str, ...] = field(default=(), compare=False)

    def __post_init__(self):
        n = worker_count(self.n)
        matchings = tuple(tuple(listed(matching, "a matching")) for matching in listed(self.matchings, "matchings"))
        if any(isinstance(end, numbers.Integral) for matching in matchings for end in matching):
            raise ConfigError(
                f"{brief(matchings[0])} is an edge where a matching, a list of edges, is expected: give plain edges to "
                "Topology.from_edges(n, edges)"
            )
        edges = iter(checked_edges(n, itertools.chain.from_iterable(matchings)))
        matchings = tuple(tuple(itertools.islice(edges, len(matching))) for matching in matchings)
        for number, matching in enumerate(matchings):
            seen: set[int] = set()
            for edge in matching:
                if seen.intersection(edge):
                    raise ConfigError(
                        f"matching {number} uses worker {seen.intersection(edge).pop()} twice: "
                        "give plain edges to Topology.from_edges to have them grouped"
                    )
                seen.update(edge)
        object.__setattr__(self, "n", n)
        object.__setattr__(self, "matchings", matchings)

    def __repr__(self) -> str:
        few, most = (int(end) for end in (self.degrees.min(), self.degrees.max()))
        neighbours = str(few) if few == most else f"{few} to {most}"
        return f"{self.name}: {self.n} workers, {len(self.edges)} edges, {neighbours} neighbours each"

    @classmethod
    def from_edges(
        cls, n: int, edges: Iterable[Edge], name: str = "custom", workers: tuple[str, ...] = ()
    ) -> "Topology":
        """Build a graph on n workers from (i, j) pairs. ``matchings_of`` decomposes the edges into matchings."""
        return cls(n, matchings_of(n, edges), name, workers)

    @classmethod
    def from_networkx(cls, g: "nx.Graph", name: str = "custom") -> "Topology":
        """Convert an undirected networkx graph, without its weights and the edges that are marked as down or off.

        Numbered nodes become workers in ascending order, and other nodes in the order of ``g.nodes``.
        """
        import networkx as nx

        if not isinstance(g, nx.Graph):
            raise ConfigError(f"{brief(g)} is not a networkx graph: give one, or use Topology.from_edges(n, edges)")
        if g.is_directed() or g.is_multigraph():
            raise ConfigError("the networkx graph is directed or has parallel edges: use networkx.Graph(g)")
        worker_count(len(g))
        edge_count(g.number_of_edges())
        from aldsgd.files.graph_reading import has_weights, is_off, names_of  # which needs this package

        if has_weights(g.edges(data=True)):
            warnings.warn("the graph's weights are ignored: each method computes its own mixing weights", stacklevel=2)
        nodes, told = list(g.nodes), tuple(map(str, g.nodes))
        if set(nodes) == set(range(len(nodes))):
            nodes, told = list(range(len(nodes))), ()
        elif all(map(str.isdecimal, told)):
            nodes.sort(key=int)
            told = tuple(map(str, nodes))
        place = {node: i for i, node in enumerate(nodes)}
        edges = [(place[a], place[b]) for a, b, data in g.edges(data=True) if not is_off(data)]
        return cls.from_edges(len(nodes), edges, name, names_of(g.nodes, nodes) or told)

    @classmethod
    def from_file(cls, path: str | Path, workers: int | None = None) -> "Topology":
        """Read a graph from a file: an edge list, Matrix Market, GML or another format of ``aldsgd.files.graph_file``.

        An edge list has one ``i j`` pair per line, and ``#`` starts a comment. A first line ``n 8`` sets the number of
        workers. Without it, n is the largest id plus one, and ids that begin at 1 are shifted to begin at 0.

        Args:
            path: The file.
            workers: The required number of workers, or None for any. If it is the largest id plus one, the ids are
                kept. If it is the number of distinct ids, they are renumbered in ascending order.

        Raises:
            ConfigError: The file is invalid, or most ids up to the largest one have no edge.
        """
        from aldsgd.files.graph_file import read_graph  # which needs this package

        reading = read_graph(path)
        n, edges, names = reading.n, reading.edges, reading.names
        ids = sorted(set(itertools.chain.from_iterable(edges.values())))
        in_a_row = bool(ids) and ids[0] > 0 and ids == [*range(ids[0], ids[0] + len(ids))] and workers != ids[-1] + 1
        if n is None and (in_a_row or workers == len(ids) and ids[-1] >= len(ids)):
            if ids[0] != 1 or not in_a_row:
                order = ", ".join(map(str, ids[:2])) + ", ..."
                warnings.warn(f"{path}: its {len(ids)} workers are renumbered, in the order of {order}", stacklevel=2)
            place = {worker: i for i, worker in enumerate(ids)}
            n, edges = len(ids), {line: (place[i], place[j]) for line, (i, j) in edges.items()}
        largest, place = max(((max(edge), number) for number, edge in edges.items()), default=(-1, 0))
        found = largest + 1 if n is None else n
        if workers is not None and found != worker_count(workers):
            where = f" (its line {place} names worker {brief(largest)})" if n is None else ""
            raise ConfigError(
                f"graph file:{plain(str(path))} has {brief(found)} workers, not {workers}{where}: "
                f"change the graph, or give --workers {brief(found)}"
            )
        if n is None and workers is None and found > 2 * len(ids) + 16:
            raise ConfigError(
                f"line {place} of {plain(str(path))} names worker {largest}, but {found - len(ids)} numbers below it "
                "have no edge: renumber the workers from 0, or start the file with 'n COUNT'"
            )
        if reading.matching_sizes:  # the schedules depend on the file's own grouping
            remaining = iter(edges.values())
            matchings = tuple(tuple(itertools.islice(remaining, size)) for size in reading.matching_sizes)
            graph = cls(found, matchings, f"file:{path}", names)
        else:
            graph = cls.from_edges(found, edges.values(), f"file:{path}", names)
        if n is None and found > len(ids):
            lonely = brief([worker for worker, links in enumerate(graph.degrees) if not links])
            warnings.warn(
                f"{path}: workers {lonely} have no edge; if that is intended, start the file with 'n {found}'",
                stacklevel=2,
            )
        return graph

    @cached_property
    def edges(self) -> tuple[Edge, ...]:
        """All edges, in the order of their matchings."""
        return tuple(itertools.chain.from_iterable(self.matchings))

    @cached_property
    def degrees(self) -> np.ndarray:
        """Number of neighbours of each worker, int64 (n,), read-only."""
        return _frozen(np.bincount(np.array(self.edges, dtype=np.int64).ravel(), minlength=self.n))

    @cached_property
    def matching_laplacians(self) -> np.ndarray:
        """Laplacian of each matching, float64 (M, n, n), read-only."""
        each = [Topology(self.n, (matching,)).laplacian for matching in self.matchings]
        return _frozen(np.array(each).reshape(-1, self.n, self.n))

    @cached_property
    def laplacian(self) -> np.ndarray:
        """Degrees minus adjacency, float64 (n, n), read-only."""
        laplacian = np.diag(self.degrees.astype(float))
        i, j = np.array(self.edges, dtype=np.int64).reshape(-1, 2).T
        laplacian[i, j] = laplacian[j, i] = -1
        return _frozen(laplacian)

    def to_networkx(self) -> "nx.Graph":
        import networkx as nx

        g = nx.from_edgelist(self.edges)
        g.add_nodes_from(range(self.n))
        for worker, called in enumerate(self.workers):
            g.nodes[worker]["name"] = called  # by which `from_networkx` finds it again
        return g

    def components(self) -> list[list[int]]:
        """Connected components, each sorted, in the order of their smallest worker."""
        import networkx as nx  # here, so that commands start without it

        return sorted(map(sorted, nx.connected_components(self.to_networkx())))

    @property
    def is_connected(self) -> bool:
        return len(self.components()) == 1

    def require_connected(self) -> None:
        """Raise ConfigError naming the components of a disconnected graph."""
        components = self.components()
        if len(components) > 1:
            shown = " ".join(str(component) for component in components[:8]) + " ..." * (len(components) > 8)
            raise ConfigError(
                f"graph {self.name} is not connected, its {len(components)} components are {shown}: "
                "use a connected graph, rotate several graphs, or allow it with --disconnected (in Python: "
                "allow_disconnected=True)"
            )

    def permuted(self, perm: Sequence[int], name: str | None = None) -> "Topology":
        """The same graph with the workers moved: worker i goes to the place that worker perm[i] had.

        So ``new.degrees[i] == old.degrees[perm[i]]``, and the matchings keep their order.
        """
        perm = [whole(place, "a place of a permutation") for place in listed(perm, "a permutation")]
        if sorted(perm) != list(range(self.n)):
            raise ConfigError(f"the permutation must hold each of 0..{self.n - 1} once")
        worker = np.argsort(perm).tolist()
        moved = tuple(tuple((worker[i], worker[j]) for i, j in matching) for matching in self.matchings)
        return Topology(self.n, moved, name or self.name, self.workers)


def _frozen(array: np.ndarray) -> np.ndarray:
    array.flags.writeable = False
    return array
