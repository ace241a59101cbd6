"""Communication graphs by name: those of the papers, families, sets of graphs in turn, and edge lists.

Everything here is a pure function of its arguments.
"""

import numbers
import os
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

import numpy as np

from aldsgd.graphs.matchings import Edge, Matching, matchings_of
from aldsgd.graphs.paper import EXCHANGED, MATCHA, MATCHA_WORKERS, PAPER, PAPER_WORKERS, matchings_from_text
from aldsgd.graphs.topology import Topology
from aldsgd.support import streams
from aldsgd.support.as_python import python
from aldsgd.support.errors import ConfigError, brief, package, plain, whole
from aldsgd.support.graph_limits import edge_count, is_number, worker_count

__all__ = [
    "KNOWN", "Matching", "Rotation", "Topology", "as_graphs", "complete", "dynamic_set", "erdos_renyi", "exponential",
    "geometric", "line", "matcha_graph", "matchings_of", "paper_graph", "paper_set", "parse", "parse_set", "ring",
    "star", "torus",
]  # fmt: skip

KNOWN = (
    "paper:LEVEL[:A|B|C][:exchanged] (LEVEL 100, 84.6, 69.2, 53.8, 38.5), matcha:1..4, ring, line, star, complete, "
    "exponential, torus:ROWSxCOLS, erdos_renyi:P[:SEED], geometric:RADIUS[:SEED], file:PATH"
)
#: The names of the time-varying graphs in ``aldsgd.graphs.schedules``.
SCHEDULES = "hypercube, one_peer, base:K (K = 2, 3, ...), equidyn[:H], matching"
MOST_GRAPHS = 64  # of a set in turn; each is the best of 64 trials


def paper_graph(level: float | str, which: str = "A") -> Topology:
    """Return the AL-DSGD paper's 8-worker graph A, B or C, as defined in the authors' code.

    ``level`` is the density in percent: 100, 84.6, 69.2, 53.8 or 38.5.
    """
    try:
        key = f"{float(str(level).removesuffix('%')):g}"
    except ValueError:
        key = str(level)
    if key not in PAPER:
        raise ConfigError(f"unknown level {brief(level)} of the paper's graphs: use one of {', '.join(PAPER)}")
    if which not in tuple(PAPER[key]):
        raise ConfigError(f"unknown graph {brief(which)} of the paper's sets: use A, B or C")
    return Topology(PAPER_WORKERS, matchings_from_text(PAPER[key][which]), f"paper:{key}:{which}")


def paper_set(level: float | str, count: int = 3) -> tuple[Topology, ...]:
    """Return the first ``count`` of the paper's rotating graphs A, B and C at this density."""
    if count not in (1, 2, 3):
        raise ConfigError(f"the paper's sets have graphs A, B and C: ask for 1 to 3 graphs, not {brief(count)}")
    return tuple(paper_graph(level, which) for which in "ABC"[:count])


def _exchange_matchings(graph: Topology) -> Topology:
    """Return the same graph with its second and third matchings exchanged."""
    first, second, third, *others = graph.matchings
    return replace(graph, matchings=(first, third, second, *others), name=graph.name + EXCHANGED)


def matcha_graph(k: int) -> Topology:
    """Return MATCHA's 16-worker graph number k (1 to 4), as defined in the authors' code."""
    if k not in tuple(MATCHA):
        raise ConfigError(f"unknown MATCHA graph {brief(k)}: use 1, 2, 3 or 4")
    return Topology(MATCHA_WORKERS, matchings_from_text(MATCHA[k]), f"matcha:{k}")


def ring(n: int) -> Topology:
    """Return a cycle of n workers. For n = 8 the matchings are the authors'. For odd n there are three matchings."""
    if worker_count(n) < 3:
        raise ConfigError(f"a ring needs at least 3 workers, not {n}: use line")
    steps = [(i, (i + 1) % n) for i in range(n)]
    even = steps[: n - n % 2]
    return Topology(n, (tuple(even[0::2]), tuple(even[1::2]), tuple(steps[len(even) :]))[: 2 + n % 2], "ring")


def line(n: int) -> Topology:
    """Return a path of n workers."""
    steps = [(i, i + 1) for i in range(worker_count(n) - 1)]
    return Topology(n, tuple(tuple(part) for part in (steps[0::2], steps[1::2]) if part), "line")


def star(n: int) -> Topology:
    """Return a star around worker 0. It has n - 1 matchings of one edge each, so no edges can be used in parallel."""
    return Topology(n, tuple(((0, i),) for i in range(1, worker_count(n))), "star")


def complete(n: int) -> Topology:
    """Return the complete graph, decomposed as a round-robin tournament: n - 1 matchings for even n, n for odd n."""
    n = worker_count(n)
    edge_count(n * (n - 1) // 2)
    seats = n + n % 2
    rounds = []
    for turn in range(seats - 1):
        order = [seats - 1] + [(turn + k) % (seats - 1) for k in range(seats - 1)]
        pairs = [(order[0], order[1])] + [(order[1 + k], order[seats - k]) for k in range(1, seats // 2)]
        rounds.append(tuple(pair for pair in pairs if max(pair) < n))
    return Topology(n, tuple(pairs for pairs in rounds if pairs), "complete")


def torus(rows: int, cols: int) -> Topology:
    """Return a grid that wraps around, with worker r * cols + c in row r and column c. No edge is doubled."""
    rows, cols = (whole(side, "a side of a torus") for side in (rows, cols))
    if rows < 1 or cols < 1:
        raise ConfigError(f"a torus needs at least one row and one column, not {brief(rows)}x{brief(cols)}")
    worker_count(rows * cols)
    worker = np.arange(rows * cols).reshape(rows, cols)
    below, beside = (np.stack([worker, np.roll(worker, -1, axis)], axis=-1).reshape(-1, 2) for axis in (0, 1))
    return Topology.from_edges(rows * cols, _simple(np.concatenate([below, beside])), f"torus:{rows}x{cols}")


def erdos_renyi(n: int, p: float, seed: int = 0) -> Topology:
    """Return a random graph in which each pair is an edge with probability p. It may be disconnected."""
    n, rng = worker_count(n), _graph_stream(seed)
    if not (isinstance(p, numbers.Real) and 0 <= p <= 1):
        raise ConfigError(f"the edge probability of erdos_renyi must be between 0 and 1, not {brief(p)}")
    rows = (i + 1 + np.flatnonzero(rng.random(n - 1 - i) < p) for i in range(n))
    return _drawn(n, rows, f"erdos_renyi:{p:g}", seed)


def geometric(n: int, radius: float, seed: int = 0) -> Topology:
    """Return a random geometric graph: uniform points in the unit square, joined within ``radius``.

    It may be disconnected.
    """
    n, rng = worker_count(n), _graph_stream(seed)
    if not (isinstance(radius, numbers.Real) and 0 < radius < np.inf):
        raise ConfigError(f"the radius of a geometric graph must be positive and finite, not {brief(radius)}")
    points = rng.random((n, 2))
    rows = (i + 1 + np.flatnonzero(np.hypot(*(points[i] - points[i + 1 :]).T) <= radius) for i in range(n))
    return _drawn(n, rows, f"geometric:{radius:g}", seed)


def _graph_stream(seed: int) -> np.random.Generator:
    return streams.rng("graph" if whole(seed, "the seed of a graph") else "graph of seed 0", seed)


def _drawn(n: int, rows: Iterable[np.ndarray], name: str, seed: int) -> Topology:
    """A random graph with the edges (i, j) for every j of the i-th row; ConfigError as soon as they are too many."""
    pairs: list[Edge] = []
    for i, row in enumerate(rows):
        pairs += ((i, j) for j in row.tolist())
        edge_count(len(pairs))
    return Topology.from_edges(n, pairs, f"{name}:{seed}" if seed else name)


def _simple(pairs: Iterable[Edge]) -> list[Edge]:
    """Each pair of two different workers once, in order."""
    return sorted({(int(min(pair)), int(max(pair))) for pair in pairs if pair[0] != pair[1]})


def exponential(n: int) -> Topology:
    """Return the static exponential graph, with an undirected edge between i and i + 2^k (mod n) for k = 0, 1, ..."""
    n = worker_count(n)
    pairs = [(i, (i + 2**k) % n) for k in range((n - 1).bit_length()) for i in range(n)]
    return Topology.from_edges(n, _simple(pairs), "exponential")


def dynamic_set(topology: Topology, count: int) -> tuple[Topology, ...]:
    """Return ``count`` rotating graphs: the given graph, followed by copies with the workers permuted.

    The paper's dynamic graphs move low-degree workers to high-degree positions, but how the authors chose among such
    permutations is not known. Here each copy gives the positions of highest degree to the workers with the lowest total
    degree so far. Of 64 ways to break ties, it keeps the one whose union with the earlier graphs has the fewest
    components, and then the most edges, so that workers meet new neighbours. The result is deterministic.
    """
    graphs, total, n = [topology], topology.degrees.copy(), topology.n
    edges = np.array(topology.edges, dtype=np.int64).reshape(-1, 2)
    seen = edges @ [n, 1]
    for number in range(1, _set_size(count)):
        rng = streams.rng("set of graphs", number)
        sparse = package("scipy.sparse", "a set of graphs that the paper does not have")
        best = None
        for trial in range(64):
            tie_workers, tie_places = (rng.permutation(n) for _ in range(2))
            perm = np.empty(n, dtype=int)
            perm[np.lexsort((tie_workers, total))] = np.lexsort((tie_places, -topology.degrees))
            union = np.union1d(seen, np.sort(np.argsort(perm)[edges], axis=1) @ [n, 1])
            links = sparse.coo_array((np.ones(len(union)), np.divmod(union, n)), (n, n))
            score = (sparse.csgraph.connected_components(links, directed=False)[0], -len(union), trial)
            if best is None or score < best[0]:
                best = score, perm, union
        graphs.append(topology.permuted(best[1], f"{topology.name}#{number}"))
        seen = best[2]
        total += graphs[-1].degrees
    if len(graphs) > 1 and 0 < len(seen) == len(edges):
        what = f"the {count} rotating graphs are identical, since {topology.name} is a complete graph"
        warnings.warn(f"{what}; use a single graph, or a sparser one", stacklevel=2)
    return tuple(graphs)


def _set_size(count: int) -> int:
    count = whole(count, "the number of rotating graphs")
    if count < 1:
        raise ConfigError(f"a set of graphs needs at least one graph, not {brief(count)}")
    if count > MOST_GRAPHS:
        raise ConfigError(f"{brief(count)} rotating graphs are too many: up to {MOST_GRAPHS} are supported")
    return count


def parse(spec: str, workers: int | None = None, seed: int = 0) -> Topology:
    """Return the graph with this command-line name, such as "ring" or "paper:53.8". ``KNOWN`` lists the names.

    Args:
        spec: The name. A random graph may give its seed after another colon, as in ``erdos_renyi:0.4:7``; the default
            is 0. ``:exchanged`` after one of the paper's graphs exchanges its second and third matchings, which changes
            the edges that the authors' D-PSGD schedule uses.
        workers: The number of workers. None uses the graph's own number, if it has one.
        seed: The seed of a random graph whose name has none.

    Raises:
        ConfigError: The name is unknown, the number of workers does not match, or the graph is too large.
    """
    if not isinstance(spec, str):
        raise ConfigError(f"a graph is given by its name, not {brief(spec)}: known are {KNOWN}")
    workers = None if workers is None else worker_count(workers)
    kind, _, rest = spec.partition(":")
    sized = {"ring": ring, "line": line, "star": star, "complete": complete, "exponential": exponential}
    random = {"erdos_renyi": erdos_renyi, "geometric": geometric}
    if seed and kind in random:
        rest += f":{seed}"
    if workers is None and (spec in sized or kind in random):
        raise ConfigError(f"graph {brief(spec)} has no fixed size: give the number of workers")
    if spec in sized:
        return sized[kind](workers)
    if kind in random:
        words = rest.split(":")
        try:
            parameter = float(words[0])
        except ValueError:
            raise ConfigError(f"graph {brief(spec)} needs a number after the colon, such as {kind}:0.4") from None
        if len(words) > 2 or not all(map(is_number, words[1:])):
            raise ConfigError(f"graph {brief(spec)} needs a seed after its second colon, such as {kind}:0.4:7")
        return random[kind](workers, parameter, *map(int, words[1:]))
    if kind == "file":
        return Topology.from_file(rest, workers)
    if kind == "paper":
        graph = paper_graph(*rest.removesuffix(EXCHANGED).split(":", 1))
        if rest.endswith(EXCHANGED):
            graph = _exchange_matchings(graph)
    elif kind == "matcha":
        graph = matcha_graph(int(rest) if is_number(rest) else rest)
    elif kind == "torus":
        sides = rest.split("x")
        if len(sides) != 2 or not all(map(is_number, sides)):
            raise ConfigError(f"graph {brief(spec)} needs its sides, such as torus:4x4")
        graph = torus(*map(int, sides))
    elif os.path.isfile(spec):
        raise ConfigError(f"to read the graph from a file, write file:{plain(spec)}")
    else:
        raise ConfigError(f"unknown graph {brief(spec)}: known are {KNOWN}, and the schedules {SCHEDULES}")
    if workers is not None and graph.n != workers:
        raise ConfigError(
            f"graph {plain(spec)} has {graph.n} workers, not {workers}: change the graph, or give --workers {graph.n}"
        )
    return graph


def parse_set(spec: str, count: int, workers: int | None = None, seed: int = 0) -> tuple[Topology, ...]:
    """Return ``count`` rotating graphs: the paper's A, B and C for ``paper:LEVEL``, and otherwise ``dynamic_set``."""
    _set_size(count)
    first = parse(spec, workers, seed)
    unchanged = spec.removesuffix(EXCHANGED)
    if unchanged.startswith("paper:") and unchanged.count(":") == 1:
        graphs = paper_set(unchanged.removeprefix("paper:"), count)
        return graphs if spec == unchanged else tuple(map(_exchange_matchings, graphs))
    return dynamic_set(first, count)


def as_graphs(graphs: Topology | Sequence[Topology], allow_disconnected: bool = False) -> tuple[Topology, ...]:
    """One topology or a rotating set as a tuple, validated.

    Raises ConfigError if the set is empty or holds something else, sizes differ, or a single static graph is
    disconnected (a rotating set is checked as the union of its graphs) unless ``allow_disconnected``.
    """
    graphs = (graphs,) if isinstance(graphs, Topology) else python(graphs)
    if not (isinstance(graphs, Sequence) and all(isinstance(graph, Topology) for graph in graphs)):
        raise ConfigError(
            f"a graph is given as {type(graphs).__name__}, not as a Topology or several of them; "
            "make one with Topology.from_networkx or Topology.from_edges"
        )
    if not graphs:
        raise ConfigError("no communication graph given; pass a Topology or a sequence of them")
    if len({graph.n for graph in graphs}) > 1:
        sizes = ", ".join(str(graph.n) for graph in graphs)
        raise ConfigError(f"the graphs of one rotating set must have the same number of workers, not {sizes}")
    # Who is also called so in the other graphs, whatever their order; some may only have numbers.
    called = next((graph.workers for graph in graphs if graph.workers), ())
    if odd := next((graph for graph in graphs if called and graph.workers and {*graph.workers} != {*called}), None):
        name = min({*odd.workers} ^ {*called})
        raise ConfigError(
            f"{brief(name)} appears in only some of the rotating graphs; give the workers the same names in all of them"
        )
    graphs = tuple(
        replace(graph.permuted([*map(graph.workers.index, called)]), workers=called)
        if graph.workers != called and {*graph.workers} == {*called}
        else graph
        for graph in graphs
    )
    if not allow_disconnected:
        union = {tuple(sorted(edge)) for graph in graphs for edge in graph.edges}
        # Whether they are connected does not depend on matchings, so that the union needs no colouring.
        whole = Topology(graphs[0].n, tuple((edge,) for edge in sorted(union)))
        (graphs[0] if len(graphs) == 1 else whole).require_connected()
    return graphs


@dataclass(frozen=True)
class Rotation:
    """The order in which a set of rotating graphs is used.

    Args:
        count: The number of graphs.
        order: "uniform" cycles through 0, 1, ..., count - 1 by the global step, which is the natural reading of the
            paper. "released" follows the authors' code, which uses the batch number within the epoch. With two graphs,
            even batches use B and odd batches A. With three, even batches use B, odd multiples of 3 use C, and the
            rest A.
        steps_per_epoch: Required by "released" if there is more than one graph; ConfigError is raised without it.
    """

    count: int
    order: str = "uniform"
    steps_per_epoch: int | None = None

    def __post_init__(self):
        _set_size(self.count)
        if self.steps_per_epoch is not None:
            whole(self.steps_per_epoch, "steps_per_epoch")
        if self.order not in ("uniform", "released"):
            raise ConfigError(f"unknown order {self.order!r} of the graphs: use uniform or released")
        if self.order == "released" and self.count > 3:
            raise ConfigError(f"the released order is for 1 to 3 graphs, not {self.count}: use uniform")
        if self.order == "released" and self.count > 1 and (self.steps_per_epoch or 0) < 1:
            raise ConfigError("the released order restarts with each epoch: give steps_per_epoch >= 1")

    @classmethod
    def over(cls, graphs: Sequence, given: "Rotation | None" = None) -> "Rotation":
        """``given``, or else a uniform cycle of these graphs. Raises ConfigError where it is of another number."""
        if given is not None and given.count != len(graphs):
            raise ConfigError(f"the rotation is of {given.count} graphs, but {len(graphs)} are given: make them agree")
        return given or cls(len(graphs))

    @property
    def period(self) -> int:
        """Number of steps after which the order repeats."""
        return self.count if self.order == "uniform" or self.count == 1 else self.steps_per_epoch

    def at(self, t: int) -> int:
        """Index of the graph used at global step t >= 0."""
        if self.order == "uniform" or self.count == 1:
            return t % self.count
        batch = t % self.steps_per_epoch
        if batch % 2 == 0:
            return 1
        return 2 if self.count == 3 and batch % 3 == 0 else 0

    def uses_before(self, t: int) -> int:
        """How often the graph of step t was used at steps 0..t-1 (closed form)."""
        if self.order == "uniform" or self.count == 1:
            return t // self.count
        epochs, batch = divmod(t, self.steps_per_epoch)
        graph = self.at(t)

        def within(batches: int) -> int:
            odd_thirds = (batches + 2) // 6 if self.count == 3 else 0
            return ((batches // 2) - odd_thirds, (batches + 1) // 2, odd_thirds)[graph]

        return epochs * within(self.steps_per_epoch) + within(batch)
