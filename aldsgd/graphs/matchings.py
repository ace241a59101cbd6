"""Grouping the edges of a graph into matchings: links that share no worker can run together."""

import itertools
import operator
from collections import Counter
from collections.abc import Iterable

from aldsgd.support.errors import ConfigError, brief
from aldsgd.support.graph_limits import MOST_EDGES, edge_count, worker_count

Edge = tuple[int, int]
Matching = tuple[Edge, ...]


def matchings_of(n: int, edges: Iterable[Edge]) -> tuple[Matching, ...]:
    """Group the edges of a simple graph into matchings: at most max degree + 1, max degree if bipartite.

    Edge colouring by fans and alternating paths (Misra and Gries 1992); on a bipartite graph a fan of one
    edge is enough and saves a colour (Koenig). Deterministic: edges are taken in sorted order. Raises
    ConfigError for edges that do not make a simple graph on workers 0..n-1.
    """
    import networkx as nx  # here, so that commands start without it

    edges = sorted(checked_edges(worker_count(n), edges))
    bipartite = nx.is_bipartite(nx.from_edgelist(edges))
    palette = max(Counter(itertools.chain.from_iterable(edges)).values(), default=0) + 1
    mate: list[dict[int, int]] = [{} for _ in range(n)]  # mate[v][colour]: the neighbour of v over that colour
    # The colours that are free at each worker, as a bit mask: a fan then finds its next edge without a search.
    free = [2**palette - 1] * n

    for u, v in edges:
        fan = [v] if bipartite else _maximal_fan(mate[u], free, u, v)
        c, d = _lowest_bit(free[u]), _lowest_bit(free[fan[-1]])
        if d in mate[u]:
            _swap_path(mate, free, u, c, d)
        # After the swap d is free at u, and a prefix of the fan still is one whose last member has d free.
        colour_at_u = {w: colour for colour, w in mate[u].items()}
        end = next(place for place, w in enumerate(fan) if d not in mate[w])
        shifted = [colour_at_u[w] for w in fan[1 : end + 1]] + [d]
        for w in fan[1 : end + 1]:
            del mate[w][colour_at_u[w]]
            free[w] ^= 1 << colour_at_u[w]
        for w, colour in zip(fan, shifted, strict=False):
            mate[u][colour], mate[w][colour] = w, u
            free[w] ^= 1 << colour
        free[u] ^= 1 << d

    groups: list[list[Edge]] = [[] for _ in range(palette)]
    for i, colours in enumerate(mate):
        for colour, j in colours.items():
            if i < j:
                groups[colour].append((i, j))
    return tuple(tuple(sorted(group)) for group in groups if group)


def _lowest_bit(mask: int) -> int:
    """Return the position of the lowest bit that is set."""
    return (mask & -mask).bit_length() - 1


def _maximal_fan(mate_of_u: dict[int, int], free: list[int], u: int, v: int) -> list[int]:
    """Neighbours of u, first v: the colour between u and each next one is free at the one before."""
    fan, rest = [v], ~free[u]
    while candidates := rest & free[fan[-1]]:
        colour = _lowest_bit(candidates)
        rest ^= 1 << colour
        fan.append(mate_of_u[colour])
    return fan


def _swap_path(mate: list[dict[int, int]], free: list[int], u: int, c: int, d: int) -> None:
    """Exchange colours c and d along the path of these two colours that begins at u, where c is free."""
    path, colour, other = [u], d, {c: d, d: c}
    while colour in mate[path[-1]]:
        path.append(mate[path[-1]][colour])
        colour = other[colour]
    for v in path:
        mate[v] |= {other[colour]: mate[v].pop(colour) for colour in other if colour in mate[v]}
    for v in (path[0], path[-1]):  # the workers between them keep both colours
        free[v] ^= 1 << c | 1 << d


def checked_edges(n: int, edges: Iterable[Edge]) -> list[Edge]:
    """Edges as (smaller, larger) in the given order; ConfigError for what is not a simple graph on 0..n-1."""
    checked: dict[Edge, None] = {}
    for edge in listed(edges, "edges"):
        try:
            i, j = (operator.index(end) for end in edge)
        except (TypeError, ValueError):
            raise ConfigError(f"edge {brief(edge)} is not a pair of worker numbers") from None
        if not (0 <= i < n and 0 <= j < n):
            raise ConfigError(
                f"edge {brief((i, j))} names a worker outside 0..{n - 1}: correct it or raise the worker count"
            )
        if i == j:
            raise ConfigError(f"edge ({i}, {j}) is a self-loop: remove it, every worker always keeps its own model")
        edge = (min(i, j), max(i, j))
        if edge in checked:
            raise ConfigError(f"edge {edge} appears twice: keep it once (direction does not count)")
        checked[edge] = None
    return list(checked)


def listed(values: Iterable, what: str) -> list:
    """The values as a list; ConfigError for what cannot be gone through, or holds more than edges are meant to be."""
    try:
        values = list(itertools.islice(values, MOST_EDGES + 1))
    except TypeError:
        raise ConfigError(f"{what} must be given as a list, not {brief(values)}") from None
    edge_count(len(values))
    return values
