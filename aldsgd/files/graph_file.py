"""Graphs in files, as users, networkx and public collections write them: GML, GraphML, GEXF, Pajek, JSON, Matrix Market
and the like, or rows in a layout of ``aldsgd.files.graph_layouts``. Read whole, or refused in a sentence."""

import gc
import io
import re
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd

from aldsgd.files import encodings, table_formats
from aldsgd.files.data_names import Asked
from aldsgd.files.encodings import content_of, text_of
from aldsgd.files.graph_layouts import read_table
from aldsgd.files.graph_matrix import Weights, parse_weights, weights_of_text
from aldsgd.files.graph_printed import holds_groups, parse_printed, read_matchings
from aldsgd.files.graph_reading import Reading, check_size, graph_of
from aldsgd.files.graph_table import BY_LINE_HEADING, HEADING, table_of, table_of_items, table_of_neighbours
from aldsgd.files.named_arrays import choose_matrices
from aldsgd.files.stored_arrays import NPY, load_archive, to_numpy
from aldsgd.support.errors import ConfigError, one_line, plain
from aldsgd.support.graph_limits import MOST_EDGES, edge_count, worker_count

MOST_BYTES = 32 * MOST_EDGES
#: numpy.savetxt writes 1,000 steps of 100 workers in 250 MB.
MOST_WEIGHT_BYTES = 2**28


def read_graph(path: str | Path) -> Reading:
    """Read the graph in a file, and warn about whatever was left out or assumed.

    Raises ConfigError for a file that cannot be read, holds no graph, or can be read as two different graphs.
    """
    shown, content = plain(str(path)), _load(Path(path), MOST_BYTES)
    text = content if isinstance(content, str) else _as_rows(content, shown)
    was_collecting = gc.isenabled()
    gc.disable()  # a large file makes a million small lists, and looking for cycles among them doubles the time
    try:
        reading = _read_printed(text, shown) or _read_format(text) or read_table(table_of(text, shown))
    except ConfigError:
        raise
    except Exception as error:  # each format has errors of its own
        raise ConfigError(f"cannot read the graph in {shown} ({one_line(error)}): give 'i j' lines") from None
    finally:
        if was_collecting:
            gc.enable()
    edge_count(len(reading.edges))
    if reading.n is None and not reading.edges:
        raise ConfigError(f"the edge list {shown} is empty: write 'i j' lines, or 'n COUNT' for no edges")
    for note in filter(None, reading.notes):
        warnings.warn(f"the graph's file: {note}", stacklevel=3)
    return reading


def read_weights(path: str | Path, key: str | None = None) -> Weights:
    """Read a matrix, or a sequence of matrices, with its weights. ``read_graph`` keeps only the edges of such a file.

    ``key`` chooses one of the named arrays in a JSON, .npz or .pt file.

    Raises ConfigError for a file that cannot be read, or holds something other than numbers and labels.
    """
    shown, content = plain(str(path)), _load(Path(path), MOST_WEIGHT_BYTES)
    with encodings.reading(Path(path)):
        if isinstance(content, str):
            if re.match(r"\s*%%matrixmarket", content, re.I):
                content = to_numpy(_matrix_market(content))
            elif (printed := parse_weights(content, shown)) is not None:
                content = printed
        if key is not None and not isinstance(content, dict):
            raise ConfigError(f"{shown} has no named arrays: leave out :{plain(key)}")
        if isinstance(content, str):
            return weights_of_text(content, shown)
        return Weights(choose_matrices(content, shown, key) if isinstance(content, dict) else content)


def _read_printed(text: str, shown: str) -> Reading | None:
    """Read a list or a dictionary in the syntax of JSON or Python. Return None for any other text."""
    heading, _, rest = text.lstrip().partition("\n")
    if not (HEADING.fullmatch(heading.strip()) or BY_LINE_HEADING.fullmatch(heading)):
        heading, rest = "", text
    value = parse_printed(rest, shown)
    if value is None:
        return None
    if isinstance(value, dict):
        return _of_node_links(value) if "nodes" in value else read_table(table_of_neighbours(value, shown))
    if holds_groups(value):
        return read_matchings(value, shown)
    return read_table(table_of_items(value, shown, heading.strip()))


def _read_format(text: str) -> Reading | None:
    """Read one of ``FORMATS``. Return None for any other text."""
    read = next((FORMATS[form] for form in FORMATS if re.search(form, text[:10_000], re.I | re.M)), None)
    if isinstance(read, str):
        raise ValueError(read)
    return read(text) if read else None


def _as_rows(stored: Any, shown: str) -> str:
    """Return the only array of a binary file as CSV."""
    arrays = [*stored.values()] if isinstance(stored, dict) else [stored]
    if len(arrays) != 1:
        raise ConfigError(f"{shown} holds {len(arrays)} arrays: keep one graph per file")
    if (array := np.asarray(arrays[0])).ndim != 2 or array.dtype.kind not in "biuf":
        raise ConfigError(f"{shown} holds an array of {array.dtype} {array.shape}, which is not a table of one graph")
    return pd.DataFrame(array + 0).to_csv(index=False, header=False)


def _load(path: Path, most_bytes: int) -> Any:
    """Return the array or the named arrays in a binary file, or its text. A table in another format becomes CSV."""
    if (stored := load_archive(path, most_bytes)) is not None:
        return stored
    content = content_of(path, most_bytes)
    if content.startswith(NPY):
        with encodings.reading(path):
            return np.load(io.BytesIO(content), allow_pickle=False)
    if not content.startswith(tuple(table_formats.FORMATS)):
        return text_of(content, path)[0]
    frame = table_formats.read_cells(path, {}, Asked()).frame
    names = ["" if name.startswith("Unnamed: ") else name for name in frame.columns]
    return frame.to_csv(index=False, header=names if names[0] != "column 1" else False)


def _of_networkx(graph: nx.Graph) -> Reading:
    return graph_of(graph.nodes, [*graph.edges(data=True)], graph.is_directed())


def _matrix_market(text: str) -> Any:
    from scipy.io import mminfo, mmread
    from scipy.sparse import coo_array

    # mmread allocates the declared size at once, and crashes if the last line has a blank but no line break.
    content = text.strip().encode() + b"\n"
    rows, columns, entries, layout, *_ = mminfo(io.BytesIO(content))
    worker_count(max(rows, columns))
    if layout == "coordinate" and entries > content.count(b"\n"):
        raise ValueError(f"it declares {entries} entries, but has fewer lines")
    return coo_array(mmread(io.BytesIO(content), spmatrix=False))


def _of_matrix(text: str) -> Reading:
    """A square matrix, whose entries off the diagonal are edges."""
    entries = _matrix_market(text)
    check_size(zip(entries.row[entries.data != 0].tolist(), entries.col[entries.data != 0].tolist(), strict=True))
    graph = nx.from_scipy_sparse_array(entries, create_using=nx.DiGraph)
    return graph_of(graph, [(a, b, data) for a, b, data in graph.edges(data=True) if a != b and data["weight"]], True)


def _of_graph6(text: str) -> Reading:
    """Read graph6 or sparse6. A few bytes may declare billions of nodes, which networkx would create."""
    kind, _, data = text.strip().encode().partition(b"<<")
    size = [byte - 63 for byte in data.removeprefix(b":")[:4]]
    worker_count(size[0] if size[0] < 63 else size[1] << 12 | size[2] << 6 | size[3])
    return _of_networkx(nx.from_sparse6_bytes(data) if b"sparse" in kind else nx.from_graph6_bytes(data))


def _of_gml(text: str) -> Reading:
    """By the labels of its nodes, which networkx takes for their names; by their ids where not all have their own."""
    text = re.sub(r"^\s*multigraph\s+\d", "", text, flags=re.M)
    # Not all say so whose links are there in both directions.
    text = re.sub(r"^\s*graph\s*\[", "graph [\n multigraph 1\n", text, count=1, flags=re.M | re.I)
    try:
        return _of_networkx(nx.parse_gml(text))
    except nx.NetworkXError:
        return _of_networkx(nx.parse_gml(text, label="id"))


def _of_xml(text: str) -> Reading:
    """Read GraphML or GEXF."""
    if len(re.findall(r"<graph[\s>]", text)) > 1:
        raise ValueError("it has several graphs, or a graph within a node")
    read = nx.read_gexf if "<gexf" in text[:10_000] else nx.read_graphml
    # The text is decoded already. Gephi 0.9 writes the namespace with www.
    text = re.sub(r"\A\s*(<\?xml.*?>)?", "", text).replace("www.gexf.net/1.3", "gexf.net/1.3")
    with warnings.catch_warnings(action="ignore"):  # about attributes without a type, and ports
        return _of_networkx(read(io.BytesIO(text.encode())))


def _of_node_links(found: dict) -> Reading:
    """Read nodes and links, as networkx and D3 write them."""
    edges = "links" if "links" in found else "edges"
    edge_count(len(found[edges]) // 2)
    for name in ("id", "name", "key"):  # without any, nodes are known by their places
        graph = nx.node_link_graph(found, name=name, edges=edges)
        if len(graph) == len(found["nodes"]):
            return _of_networkx(graph)
    raise ValueError("its edges name workers that are not among its nodes")


def _of_pajek(text: str) -> Reading:
    """Read Pajek's vertices and one section of edges, arcs or a matrix. networkx would misread any further section."""
    (_, count), *sections = re.findall(r"^\s*\*(?!network)(\w+)[ \t]*(\d*)", text, re.I | re.M)
    if [name.lower() for name, _ in sections] not in (["edges"], ["arcs"], ["matrix"]):
        raise ValueError("Pajek is read with one section *Edges, *Arcs or *Matrix")
    unnamed = "".join(f"{i} {i}\n" for i in range(1, worker_count(int(count)) + 1))
    text = re.sub(r"^\s*(?:%.*)?\n|^[ \t]+", "", text, flags=re.M).rstrip()
    graph = nx.parse_pajek(re.sub(r"(?i)\*vertices.*\n(?=\*)", lambda line: line[0] + unnamed, text))
    if len(graph) != int(count):
        raise ValueError("two vertices have one label, or an edge names no vertex")
    return _of_networkx(graph)


def _of_dimacs(text: str) -> Reading:
    """A letter tells what a line is: p of the problem, with the number of nodes; e or a of a link; c of a comment."""
    rows = [line.split() for line in text.splitlines() if line.strip() and not line.startswith("c")]
    if odd := {row[0] for row in rows} - {*"pnea"}:
        raise ValueError(f"lines that begin with {min(odd)} are not read")
    links = [(int(row[1]), int(row[2]), {"weight": row[-1] if row[3:] else 1}) for row in rows if row[0] in "ea"]
    return graph_of(range(1, 1 + worker_count(next(int(row[2]) for row in rows if row[0] == "p"))), links)


def _of_metis(text: str) -> Reading | None:
    """How many workers and links there are, and which weights; then the neighbours of each, perhaps none, among whose
    neighbours it is in turn. None for other numbers."""
    (count, links, *form), *lines = (line.split() for line in text.split("\n") if not line.startswith("%"))
    n, kinds = int(count), f"{form[0] if form else 0:0>3}"
    if any(lines[n:]) or len(lines) <= n and not any(lines[-1:]) or n > MOST_EDGES or len(kinds) > 3:
        return None
    own = (kinds[0] == "1") + (kinds[1] == "1") * int(form[1] if len(form) > 1 else 1)  # the worker's size and weights
    near = [{*words[own :: 1 + (kinds[2] == "1")]} for words in lines[:n]]
    pairs = {(str(i), j) for i, others in enumerate(near, start=1) for j in others}
    if not 0 < len(pairs) == 2 * int(links) or any((j, i) not in pairs or i == j for i, j in pairs):
        return None
    return graph_of(range(1, n + 1), [(int(i), int(j), {}) for i, j in pairs])


#: How files of other formats look, and what reads them, or what to do instead.
FORMATS: dict[str, Callable[[str], Reading | None] | str] = {
    r"\A\s*%%matrixmarket": _of_matrix,
    r"\A\s*<(?!NA>)": _of_xml,
    r"\A\s*\{": "it is not valid JSON or Python",
    r"^\s*\*vertices": _of_pajek,
    r"\A>>(?:graph|sparse)6<<": _of_graph6,
    r"^\s*graph\s*\[": _of_gml,
    r"^\s*(?:strict\s+)?(?:di)?graph\b[^\n]*\{": "DOT is not read; Graphviz's gv2gml makes GML of it",
    r"^p\s+\w+\s+\d+\s+\d+\s*$": _of_dimacs,
    r"\A(?:%.*\n)*[ \t]*[1-9]\d*[ \t]+\d+(?:[ \t]+[01]{1,3}(?:[ \t]+\d)?)?[ \t]*\n": _of_metis,
}
