"""What the words of a graph's file mean, and what the file is read as: links between numbered workers, their names,
and what the user is told of it."""

import math
import re
import textwrap
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from typing import Any, NamedTuple

from aldsgd.files.cells import is_date, same
from aldsgd.files.rows import ERROR_CELL
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.graph_limits import edge_count, is_number, worker_count

#: Words that say of an edge that it is down, and that it is there.
DOWN = frozenset("false no off down inactive disabled".split())
UP = frozenset("true yes on up active enabled".split())
#: How programs write a missing value. In other letter cases these are ordinary names, such as "Nan".
MISSING = frozenset("nan NaN NAN NA N/A n/a <NA> NaT None none null NULL nil undefined missing ? (blank) \\N".split())
MISSING |= {"inf", "Inf", "-inf", "Infinity", "-Infinity"}
#: A weight below both limits, the second relative to the largest weight, may be a solver's approximation of zero.
TINY_WEIGHT, TINY_SHARE = 1e-4, 1e-3
#: Names of the two columns that hold the ends of an edge, clearest first.
ENDS = (
    "source-target source-destination src-dst src-dest sender-receiver origin-destination 1-2 a-b u-v i-j from-to"
).split()
#: What may stand beside such a name, as in "source_id", "FromNodeId" and "Site A".
NODE = re.compile(r"node|vertex|worker|host|site|sensor|station|device|id|[\W_]")
#: What is said of links from one worker to another, and of weights that differ.
ONE_WAY = "some links have one direction, and are taken in both"
WEIGHTS = "it has weights, which are left out: each method weighs links by its own rule"
Edge = tuple[int, int]
#: The ends of a link, and its attributes.
Link = tuple[Any, Any, Mapping]


class Reading(NamedTuple):
    """What one layout makes of a file."""

    #: Worker count, None where nothing states it.
    n: int | None
    #: By their lines from 1, or numbered.
    edges: dict[int, Edge]
    #: What the workers are called, if they have names.
    names: tuple[str, ...] = ()
    #: What is said of it before training; an empty note is none.
    notes: tuple[str, ...] = ()
    #: If the file groups its edges into matchings, the number of edges in each, in the order of ``edges``.
    matching_sizes: tuple[int, ...] = ()

    def links(self) -> frozenset[frozenset[str]]:
        """The same for equal graphs, whichever numbers their workers begin with."""
        order = {end: place for place, end in enumerate(sorted({*chain.from_iterable(self.edges.values())}))}
        called = {end: same(self.names[end]) if self.names else str(place) for end, place in order.items()}
        return frozenset(frozenset(called[end] for end in edge) for edge in self.edges.values())


def is_name(word: str) -> bool:
    """Whether a word can name a worker, as an address does, too; a number, a date or a missing value does not."""
    if re.search(r"--|[-=]>|[→↔]|: ", word) or word.count("(") != word.count(")") or ERROR_CELL.search(word):
        return False
    if word in MISSING or word[:1].isdecimal() and is_date(word):
        return False
    return bool(re.search(r"\w", word)) and not re.fullmatch(r"[-+]?\d*+\.?\d*+(e[-+]?\d+)?", word, re.I)


def worker_number(word: str) -> int | None:
    """The worker number that a word writes, as a float too; None for anything else."""
    if is_number(word):
        return int(word)
    written = float(word) if re.fullmatch(r"\d+(\.\d*)?(e[+-]?\d{1,3})?", word, re.I) else 0.5
    return int(written) if written < 2**53 and written.is_integer() else None


def is_off(attributes: Mapping) -> bool:
    """Whether a link says that it is none, as by "status": "down" or "enabled": false."""
    said = ((str(key).lower(), str(value).lower()) for key, value in attributes.items())
    return any(word in (DOWN | {"0", "0.0"} if key in UP else DOWN - {"false", "no"}) for key, word in said)


def ends_of(heading: Sequence[str]) -> Edge | None:
    """Return the two columns that a heading names as the ends of an edge, if it does."""
    names = [NODE.sub("", word.lower()) if is_name(word) else "" for word in heading]
    pairs = (pair.split("-") for pair in ENDS)
    return next(((names.index(one), names.index(other)) for one, other in pairs if {one, other} <= {*names}), None)


def are_alike(names: set[str]) -> bool:
    """Whether all are called alike, as "node1" and "node2", or "a" and "b"."""
    return len({re.sub(r"\d+|^\w$", "", name) for name in names}) == 1


def in_order(names: Sequence) -> str:
    """The note on who is which worker, where they have names."""
    order = textwrap.shorten(", ".join(map(str, names)), 300, placeholder="...")
    return order and f"workers are numbered from 0 in the order of {order}"


def names_of(attributes: Mapping, nodes: Sequence) -> tuple[str, ...]:
    """What the nodes of a graph are called, in this order: where they are only numbered, as 3 or n3, by their labels,
    if each has one of its own; none where they are numbers."""
    names = tuple(map(str, nodes))
    if all(re.fullmatch(r"[a-z]?\d+", name, re.I) for name in names):
        for key in ("label", "name"):
            labels = tuple(str(attributes[node].get(key, "")) for node in nodes)
            if all(map(is_name, labels)) and len({*labels}) == len(labels):
                return labels
    return () if all(map(str.isdecimal, names)) else names


def has_weights(links: Iterable[Link]) -> bool:
    """Return whether the edges differ in their weights, or share a fraction as those of a mixing matrix may."""
    distinct = {str([data.get(key) for key in ("weight", "value")]): data for *_, data in links}
    return len(distinct) > 1 or any(0 < (as_number(data) or 0) < 1 for data in distinct.values())


def as_number(value: Any) -> float | None:
    """Return the finite number that a weight spells, or None. Some formats wrap it in a dictionary."""
    while isinstance(value, Mapping):
        value = value.get("weight", value.get("value"))
    with suppress(ValueError, TypeError, OverflowError):
        number = float(value.replace(",", ".") if isinstance(value, str) else value)
        return number if math.isfinite(number) else None
    return None


def check_weights(weights: Iterable[Any], where: str = "the graph's file") -> None:
    """Raise ConfigError if some weights are so small beside the others that they may be a solver's zeros."""
    sizes = [abs(number) for number in map(as_number, weights) if number]
    limit = min(TINY_WEIGHT, TINY_SHARE * max(sizes, default=0.0))
    if tiny := [size for size in sizes if size < limit]:
        raise ConfigError(
            f"{where} has tiny weights (up to {max(tiny):.1e}, beside {max(sizes):.3g}), which may be weak edges or a "
            "solver's rounding of zero: remove them (in a matrix, write 0) if they are no edges, or write 1 if they are"
        )


def once(pairs: Mapping[int, Edge], directed: bool = False) -> tuple[dict[int, Edge], tuple[str, ...]]:
    """Return each edge by its first line, without those from a worker to itself, and notes on what was dropped."""
    seen = set(pairs.values())
    first: dict[Edge, int] = {}
    for line, (i, j) in pairs.items():
        first.setdefault((i, j) if i < j else (j, i), line)
    edges = {line: pairs[line] for (i, j), line in first.items() if i != j}
    loops = len(first) - len(edges)
    is_one_way = directed and any(pair[::-1] not in seen for pair in seen)
    return edges, (ONE_WAY * is_one_way, f"{amount(loops, 'worker')} linked to itself, which is no edge" * (loops > 0))


def check_size(pairs: Iterable[tuple[Any, Any]]) -> None:
    """Raise ConfigError if these pairs of ends make too large a graph. It takes a fraction of the time to read them."""
    edges = {(a, b) if a < b else (b, a) for a, b in pairs if a != b}
    edge_count(len(edges))
    worker_count(len({*chain.from_iterable(edges)}) or 1)


def graph_of(nodes: Iterable, links: Sequence[Link], directed: bool = False, n: int | None = None) -> Reading:
    """The reading of nodes, alone or with their attributes by name, which are numbered in their order, numbers by size.
    n: how many workers a file states, whose numbers are then their own. Raises ValueError for links to other nodes."""
    attributes = nodes if isinstance(nodes, Mapping) else {node: {} for node in nodes}
    if not all(a in attributes and b in attributes for a, b, _ in links):
        raise ValueError("its edges name workers that are not among its nodes")
    if gaps := (MISSING - {"NA"}).intersection(map(str, attributes)):  # "NA" may be North America
        raise ValueError(f"{min(gaps)!r} may be a missing value or the name of a worker")
    check_weights(data for *_, data in links)
    numbers = all(str(node).isdecimal() for node in attributes)
    order, stated = sorted(attributes, key=int) if numbers else [*attributes], numbers and n is not None
    place = {node: int(node) if stated else i for i, node in enumerate(order)}
    plain = stated or numbers and [*map(int, order)] in ([*range(len(order))], [*range(1, len(order) + 1)])
    names = () if stated else names_of(attributes, order)
    pairs = [(place[a], place[b]) for a, b, data in links if not is_off(data)]
    off = f"{len(links) - len(pairs)} links are off, down or the like, and left out" * (len(pairs) < len(links))
    edges, more = once(dict(enumerate(pairs, start=1)), directed)
    notes = in_order(names or (() if plain else order)), WEIGHTS * has_weights(links), off, *more
    return Reading(n if stated else len(order), edges, names, notes)
