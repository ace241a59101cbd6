"""Graphs in files: every usual way to write one gives that graph, and anything else one sentence."""

import io
import json
import re
from dataclasses import replace

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from scipy.io import mmwrite

from aldsgd import ALDSGD, DPSGD, Settings, load
from aldsgd.graphs import (
    Topology,
    parse,
    ring,
)
from aldsgd.method.catalogue import Setting
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.theory.leaders import dpsgd_schedule
from aldsgd.theory.orders import CORE, led_rate
from aldsgd.training.samples import Samples
from experiments import run
from experiments.running.configuration import RunConfig
from experiments.running.record import graph_of
from tests.helpers.calling import SHORT, call
from tests.helpers.graph_cases import WORDS, assert_matchings, shortened

pytestmark = pytest.mark.filterwarnings("ignore:the graph's file")

LINES = st.lists(WORDS | st.integers(0, 12).map(str) | st.just(" "), max_size=5).map("".join)
EDGES = st.tuples(st.integers(0, 12), st.integers(0, 12)).map(lambda edge: f"{edge[0]} {edge[1]}")
FILES = st.lists(EDGES, min_size=1, max_size=8) | st.lists(EDGES | LINES, max_size=6)
ENCODED = st.tuples(FILES, st.sampled_from(["\n", "\r\n", "\r"]), st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]))


def node_links(graph: nx.Graph) -> dict:
    """As most versions of networkx write it; the latest call the links "edges" by default."""
    return nx.node_link_data(graph, edges="links")


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:the graph's file", "ignore:.*any.txt", "ignore:.*have no edge")
@given(ENCODED.map(lambda t: t[1].join(t[0]).encode(t[2])) | st.binary(max_size=40), st.none() | st.integers(1, 13))
@settings(max_examples=500, deadline=None, derandomize=True)
def test_any_file_is_a_graph_or_one_sentence(tmp_path_factory, content, workers):
    path = tmp_path_factory.getbasetemp() / "any.txt"
    path.write_bytes(content)
    try:
        graph = parse(f"file:{path}", workers)
    except ConfigError as error:
        assert len(str(error).splitlines()) == 1 and len(str(error)) < 500
    else:
        text = content.decode("utf-16" if content[:2] in (b"\xff\xfe", b"\xfe\xff") else "utf-8-sig", "replace")
        rows = [row for line in re.split("[\r\n]+", text) if (row := line.split("#")[0].split())]
        pairs = {frozenset(row[:2]) for row in rows if len(row) == 2 and row[0] not in ("n", row[1])}
        assert_matchings(graph.matchings, graph.edges)
        # More may be weights, neighbours or a matrix, and other signs may separate cells.
        is_matrix = len(rows) == 3 and graph.n == 2  # of two workers, below their names
        if max(map(len, rows), default=0) < 3 and not is_matrix and not re.search(r"[^ -~\r\n]|[,;|:]|\S#", text):
            heads = len(pairs) - len(graph.edges)
            assert heads == 0 or heads == 1 and not any(map(str.isdecimal, rows[0]))
        assert graph.n == (workers or graph.n)


CELLS = st.sampled_from(
    ["0", "1", "2", "3", "1.5", "", "nan", "gate", "roof", "source", "x1", "down", "up", "n", "{", "["]
)
TABLES = st.tuples(st.lists(st.lists(CELLS, max_size=5), max_size=5), st.sampled_from([",", ";", "\t", " "]))


@pytest.mark.long
@pytest.mark.filterwarnings("ignore")
@given(TABLES.map(lambda table: "\n".join(map(table[1].join, table[0]))), st.sampled_from([None, 3, 4]))
@settings(max_examples=500, deadline=None)
def test_any_table_is_a_graph_or_one_sentence(tmp_path_factory, text, workers):
    path = tmp_path_factory.getbasetemp() / "any.csv"
    path.write_text(text)
    try:
        assert workers in (None, Topology.from_file(path, workers).n)
    except ConfigError as error:
        assert len(str(error).splitlines()) == 1


@pytest.mark.parametrize(
    "text, message",
    [
        ("0 1\n1 x\n", "line 2 of .* is not 'i j'"),
        ("0 1\n0 1 2\n", "line 2 of .* is not 'i j'"),
        ("0 1\nn 8\n", "line 2 of .* is not 'i j'"),
        ("n 8 8\n", "line 1"),
        ("0 -1\n", "line 1"),
        ("# nothing\n", "is empty"),
        ("n 3\n0 3\n", "outside 0..2"),
        ("2 2\n", "is empty"),
        ("0,1\n1,\n", "line 2 of .* is not 'i j'.*: '1,'"),
        ("{broken", "cannot read the graph in .*: give 'i j' lines"),
        ("%%MatrixMarket matrix coordinate real general\n2 3 1\n1 2 1.0\n", r"not square: nx,ny=\(2, 3\)"),
        ("0 1\n0 1000000000\n", "line 2 of .* names worker 1000000000, but 999999998 numbers below it have no edge"),
        ("0 1\n0 " + "9" * 20, "line 2 .* names worker 9{20}, but .* renumber .* or start the file with 'n COUNT'"),
        ("0 1\n0 " + "9" * 5000, "line 2 of .* is not 'i j'"),
        ("0 " + "1" * 10**6, "field larger than field limit"),
        ("n 1000000000\n0 1\n", "1000000000 workers are too many"),
        ("".join(f"{i} {i + 1}\n" for i in range(5000)), "5001 workers are too many"),
        ("0 1\n" * 1_200_000, "too many lines: the limit is 524288 edges"),
        ("# " + "x" * 2**24, "is too large: the limit is 16 MiB"),
        ("0 1 2\n1 2 3\n2 3 0\n3 0 1\n", "each line may hold an edge, perhaps with weights"),
        ("*Vertices 4\n*Partition\n1\n", "one section"),
        (
            ",A,B,C\nA,0,maybe,1\nB,1,0,0\nC,1,0,0\n",
            "line 2 of .*maybe",
        ),
        (",A,B,All\nA,0,1,1\nB,1,0,1\n", "has 'All' only above or only beside it"),
        (",A,B,All\nA,0,1,1\nB,1,0,1\nAll,1,1,2\n", "the last row .* 'All', is the sum of the others"),
        ("0 3 -1\n3 0 2\n-1 2 0\n", "-1 in the matrix .* mean no edge"),
        (",1,2,3\n1,,4,5\n2,4,,6\n3,5,6,\n", "the first row of .* may list the workers or their edges"),
        ("0 1 9 5\n1 2 9 5\n2 3 8 5\n3 0 9 5\n", "may hold a matrix, or links with weights"),
        ("No;Von;Nach\n1;3;4\n2;4;5\n3;5;3\n", "write 'source' and 'target'"),
        ("gate,hub,fibre\nroof,hub,copper\n", "first two columns"),
        ("1 0 1\n2 1 2\n3 2 3\n4 3 4\n5 4 0\n", "first two columns"),
        ("id,von,nach\n11,0,1\n12,1,2\n13,2,0\n", "first two columns"),
        ("0 1 2\n1 2\n", "each line may hold an edge, perhaps with weights"),
        ("a pp b c\nb pp c d\n", "first two columns"),
        ("a,b,up\nb,c,up\nc,a,broken\n", "line 3 of .*broken"),
        (",e1,e2,e3\nA,1,0,1\nB,1,1,0\nC,0,1,1\n", "'A' labels a row .* but no column"),
        ('{"one": [[0, 1], [1, 2]], "two": [[0, 2]]}', "neither nodes and links nor the neighbours of each worker"),
        ("   (2,1)     1\n   (1,2)     1\n   (3,2)     1\n", "line . of .* is not 'i j'"),
        ("+ edges (vertex names):\n[1] a--b b--c c--a\n", "line 1 of .* is not 'i j'"),
        ('{"source": ["a", "b"], "target": ["b", "c"]}', "neither nodes and links"),
        (",A,B,C\nA,0,1,\nB,1,0,1\n", "has 'C' only above or only beside it"),
        ("n 3\nn 3\n", "line 2 of .* is not 'i j'"),
        ("  (0, 1)\t1.0\n  (1, 0)\t1.0\n", "line 1 of .* is not 'i j'"),
        ("0 1 2 3\n1 2 3 0\n", "first two columns"),
        ("cable,left,right\nL1,a,b\nL2,b,c\nL3,c,a\n", "is a heading, or an edge"),
        ("[[0, 1], [1, 2], [2]]", "item 3 of .* is not 'i j'"),
        ("1 Oslo\n2 Rome\n#\n1 2 fibre\n", "line . of .* is not 'i j'"),
        ("inf,2,inf,1\n2,inf,3,inf\ninf,3,inf,1\n1,inf,1,inf\n", "line 1 of .* missing value"),
        ("2024-05-01,a,b\n2024-05-02,b,c\n", "first two columns"),
        ("'a': ['b', 'c'],\n'b': ['a', 'c'],\n'c': ['a', 'b'],\n", "line 1 of .* is not 'i j'"),
    ],
    ids=shortened,
)
def test_edge_list_file_refuses(tmp_path, text, message):
    path = tmp_path / "graph.txt"
    path.write_text(text)
    with pytest.raises(ConfigError, match=message):
        Topology.from_file(path)


RING = nx.cycle_graph(8)


def listed(separator=" ", head="", end="", by=0):
    return head + "".join(f"{i + by}{separator}{j + by}{end}\n" for i, j in RING.edges)


def written(write, graph=RING, **options):
    """What one of networkx's writers writes."""
    content = io.BytesIO()
    write(graph, content, **options)
    return content.getvalue()


def weighted(graph=RING):
    graph = graph.copy()
    nx.set_edge_attributes(graph, {edge: 1 + k / 4 for k, edge in enumerate(graph.edges)}, "weight")
    return graph


def matrix(graph=RING):
    content = io.BytesIO()
    mmwrite(content, nx.to_scipy_sparse_array(graph))
    return content.getvalue()


def saved(array):
    """What ``numpy.save`` writes."""
    content = io.BytesIO()
    np.save(content, array)
    return content.getvalue()


ADJACENT = nx.to_numpy_array(RING).astype(int)
WRITTEN = {
    "spaces": listed(),
    "tabs": listed("\t"),
    "commas": listed(","),
    "commas and spaces": listed(", "),
    "semicolons": listed(";"),
    "quotes": "".join(f'"{i}","{j}"\n' for i, j in RING.edges),
    "counted from 1": listed(by=1),
    "a heading": listed(",", "source,target\n"),
    "a frame with row numbers": pd.DataFrame(RING.edges, columns=["source", "target"]).to_csv(),
    "a frame in another order": pd.DataFrame(
        [(0.5, i, j) for i, j in RING.edges], columns=["w", "from", "to"]
    ).to_csv(),
    "both directions": listed() + "".join(f"{j} {i}\n" for i, j in RING.edges),
    "equal weights": listed(end=" 1.0"),
    "links commented out": listed(head="#0 4\n//2 6\n", end=" #1"),
    "SNAP": listed("\t", "# Undirected graph\n# Nodes: 8 Edges: 8\n# FromNodeId\tToNodeId\n"),
    "KONECT": listed(head="% sym unweighted\n% 8 8 8\n", by=1),
    "floats of NumPy": listed(".000000000000000000e+00 ", end=".000000000000000000e+00"),
    "UTF-16": listed().encode("utf-16"),
    "write_edgelist": written(nx.write_edgelist),
    "write_edgelist without data": written(nx.write_edgelist, data=False),
    "write_adjlist": written(nx.write_adjlist),
    "write_gml": written(nx.write_gml),
    "GML counted from 1": written(nx.write_gml, nx.relabel_nodes(RING, lambda i: i + 1)),
    "write_graphml": written(nx.write_graphml_xml),
    "write_gexf": written(nx.write_gexf),
    "write_pajek": written(nx.write_pajek),
    "write_graph6": written(nx.write_graph6),
    "write_sparse6": written(nx.write_sparse6),
    "node_link_data": json.dumps(node_links(RING)),
    "Matrix Market": matrix(),
    "a channel and two sensors": listed(";", "Channel;Sensor A;Sensor B\n").replace("\n", "\n7;").removesuffix("7;"),
    "Excel's own heading": listed(";", "sep=;\na;b\n"),
    "a list of Python": str(list(RING.edges)),
    "a list of JSON": json.dumps(list(RING.edges)),
    "neighbours in a row": "sensor,neighbour1,neighbour2\n" + "".join(f"{i},{i - 1 & 7},{i + 1 & 7}\n" for i in RING),
    "neighbours without a heading": "".join(f"{i} {i - 1 & 7} {i + 1 & 7}\n" for i in RING),
    "neighbours behind colons": "".join(f"{i}: {i - 1 & 7}, {i + 1 & 7}\n" for i in RING),
    "pairs of Python, one a line": "".join(f"{edge}\n" for edge in RING.edges),
    "a matrix": "\n".join(" ".join(map(str, row)) for row in ADJACENT.tolist()),
    "a matrix of NumPy": saved(ADJACENT),
    "a matrix of NumPy, yes or no": saved(ADJACENT > 0),
    "pairs of NumPy": saved(np.array(RING.edges)),
    "a matrix of pandas": nx.to_pandas_adjacency(RING).to_csv(),
    "a matrix with a unit in its corner": f"km{nx.to_pandas_adjacency(RING).to_csv()}",
    "a matrix of pandas with tabs": nx.to_pandas_adjacency(RING).to_csv(sep="\t"),
    "a matrix of pandas without row numbers": nx.to_pandas_adjacency(RING).to_csv(index=False),
    "a matrix with decimal commas": nx.to_pandas_adjacency(RING).to_csv(sep=";", decimal=","),
    "a matrix with blanks for no links": "\n".join(",".join("1" if link else "" for link in row) for row in ADJACENT),
    "records of JSON with a gap": json.dumps(
        [{"source": i, "target": j, "name": None if i else "x"} for i, j in RING.edges]
    ),
    "a matrix of JSON, yes or no": json.dumps((ADJACENT > 0).tolist()),
    "a matrix of JSON": json.dumps(ADJACENT.tolist()),
    "a matrix of yes and no": (nx.to_pandas_adjacency(RING) > 0).to_csv(),
    "a matrix of ticks": pd.DataFrame(np.where(ADJACENT, "x", "-")).to_csv(),
    "a matrix of R": pd.DataFrame(ADJACENT, range(1, 9), [f"V{i}" for i in range(1, 9)]).to_csv(),
    "a matrix whose columns are in another order": nx.to_pandas_adjacency(RING)[[*range(7, -1, -1)]].to_csv(),
    "columns of ids and names": "source_id,source_name,target_id,target_name\n"
    + "".join(f"{i},x{i},{j},x{j}\n" for i, j in RING.edges),
    "columns of dates": "valid_from,valid_to,site_a,site_b\n"
    + "".join(f"2020-01-0{i + 1},2030-01-0{i + 1},{i},{j}\n" for i, j in RING.edges),
    "a column called to something": "site a,site b,minutes to walk\n" + listed(",", end=",5"),
    "columns of times and ends": "start,end,source,target\n" + "".join(f"{i},{i + 3},{i},{j}\n" for i, j in RING.edges),
    "neighbours in one cell": "worker;neighbours\n" + "".join(f"{i};{i - 1 & 7},{i + 1 & 7}\n" for i in RING),
    "METIS": "8 8\n" + "".join(" ".join(str(j + 1) for j in RING[i]) + "\n" for i in RING),
    "DIMACS": "c ours\np edge 8 8\n" + "".join(f"e {i + 1} {j + 1}\n" for i, j in RING.edges),
    "Pajek, counted from 0": "*Vertices 8\n" + "".join(f'{i} "{i}"\n' for i in RING) + "*Edges\n" + listed(),
    "Pajek, a matrix": "% ours\n*Vertices 8\n*Matrix\n"
    + "\n".join(" ".join(map(str, row)) for row in ADJACENT.tolist()),
    "GML in both directions": written(
        nx.write_gml, nx.DiGraph([*RING.edges, *((j, i) for i, j in RING.edges), (0, 1)])
    ),
    "neighbours of each in JSON": "neighbours by line\n" + json.dumps([[*RING[i]] for i in RING]),
    "row numbers beside other names": ",von,nach\n" + "".join(f"{k},{i},{j}\n" for k, (i, j) in enumerate(RING.edges)),
    "links with numbers": "id,node1,node2\n" + "".join(f"{9 + i},{i},{j}\n" for i, j in RING.edges),
    "links in columns behind others": "state,ms,source,target\n"
    + "".join(f"up,{i % 3},{i},{j}\n" for i, j in [*RING.edges]),
    "yes and no by name": json.dumps({i: {j: ("no", "yes")[ADJACENT[i, j]] for j in RING} for i in RING}),
    "weights by name, 0 for none": json.dumps({i: {j: int(ADJACENT[i, j]) for j in RING} for i in RING}),
}


@pytest.mark.parametrize("content", WRITTEN.values(), ids=WRITTEN)
def test_a_ring_written_in_another_way(content, tmp_path):
    path = tmp_path / "ring.txt"
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    for workers in (None, 8):
        graph = parse(f"file:{path}", workers)
        assert graph.n == 8 and {frozenset(edge) for edge in graph.edges} == set(map(frozenset, RING.edges))
    other = 10 if content in (WRITTEN["counted from 1"], WRITTEN["KONECT"]) else 9  # of 9, worker 0 would rest
    with pytest.raises(ConfigError, match=f"has 8 workers, not {other}.*, or give --workers 8"):
        parse(f"file:{path}", other)


@pytest.mark.parametrize(
    "content",
    [written(nx.write_weighted_edgelist, weighted()), written(nx.write_edgelist, weighted()),
     written(nx.write_gml, weighted()), matrix(weighted()),
     nx.to_pandas_edgelist(weighted()).to_csv(index=False).encode(),
     "".join(f"{w},{i},{j}\n" for i, j, w in [("from", "to", "km"), *weighted().edges(data="weight")]).encode(),
     json.dumps({i: {j: own["weight"] for j, own in near.items()} for i, near in weighted().adj.items()}).encode()],
)  # fmt: skip
def test_weights_are_left_out_and_said(content, tmp_path):
    (tmp_path / "ring.txt").write_bytes(content)
    with pytest.warns(UserWarning, match="weights, which are left out"):
        assert len(Topology.from_file(tmp_path / "ring.txt").edges) == 8


CHORD = nx.compose(nx.cycle_graph(5), nx.Graph([(0, 2)]))


@pytest.mark.filterwarnings("ignore:.*weights")
@pytest.mark.parametrize("kind", ["Laplacian", "gossip", "with its own models"])
def test_a_matrix_whose_diagonal_differs(kind, tmp_path):
    laplacian = nx.laplacian_matrix(CHORD).toarray()
    own = np.diag([1, 0, 1, 1, 0])
    matrix = {"Laplacian": laplacian, "gossip": np.eye(5) - laplacian / 4}.get(kind, nx.to_numpy_array(CHORD) + own)
    np.savetxt(tmp_path / "m.txt", matrix)
    assert {*Topology.from_file(tmp_path / "m.txt").edges} == {(min(edge), max(edge)) for edge in CHORD.edges}


@pytest.mark.filterwarnings("ignore:.*numbered")
@pytest.mark.parametrize(
    "text",
    [
        "worker,neighbour1,neighbour2\na,b,c\nb,a,\nc,a,\nd,,\n",
        '{"a": ["b", "c"], "b": ["a"], "c": [], "d": []}',
        "[[1, 2], [0], [0], []]",
        '{"a": ["b", "c"], "b": "a", "c": "a", "d": null}',
        "source,target,linked\n1,2,1\n1,3,1\n1,4,0\n2,3,0\n2,4,0\n3,4,0\n",
    ],
)
def test_a_worker_without_neighbours_is_one(text, tmp_path):
    (tmp_path / "g.txt").write_text(text)
    graph = Topology.from_file(tmp_path / "g.txt")
    assert graph.n == 4 and {*graph.edges} == {(0, 1), (0, 2)}


@pytest.mark.parametrize("form", ["GML", "GraphML", "GEXF", "Pajek", "JSON", "matrix", "Matrix Market", "Gephi"])
def test_links_of_one_direction_are_taken_in_both_and_said(form, tmp_path):
    way = nx.DiGraph([(0, 1), (1, 2), (2, 0), (0, 2)])
    content = {
        "GML": lambda: written(nx.write_gml, way),
        "GraphML": lambda: written(nx.write_graphml_xml, way),
        "GEXF": lambda: written(nx.write_gexf, way),
        "Pajek": lambda: written(nx.write_pajek, way),
        "JSON": lambda: json.dumps(node_links(way)).encode(),
        "matrix": lambda: nx.to_pandas_adjacency(way).to_csv().encode(),
        "Matrix Market": lambda: matrix(way),
        "Gephi": lambda: b"Source,Target,Type\n0,1,Directed\n1,2,Directed\n2,0,Undirected\n",
    }[form]()
    (tmp_path / "way.txt").write_bytes(content)
    with pytest.warns(UserWarning, match="some links have one direction, and are taken in both"):
        assert {*Topology.from_file(tmp_path / "way.txt").edges} == {(0, 1), (0, 2), (1, 2)}


def test_workers_whom_no_link_names_are_said(tmp_path):
    (tmp_path / "some.txt").write_text("3 4\n4 6\n6 3\n")
    with pytest.warns(UserWarning, match=r"workers \[0, 1, 2, 5\] have no edge; .* with 'n 7'"):
        assert Topology.from_file(tmp_path / "some.txt").n == 7


PAIRS = [(i, j, int(RING.has_edge(i, j))) for i in RING for j in RING]


@pytest.mark.filterwarnings("ignore:.*weights")
@pytest.mark.parametrize(
    "rows",
    [
        PAIRS,
        [(i, j, link / (1 + i + j)) for i, j, link in PAIRS if i < j],
        [(i, j, link or None) for i, j, link in PAIRS],
        [(i, j, "up" if link else "down") for i, j, link in PAIRS if i < j and (i + j) % 5],
    ],
    ids=["all pairs", "half of them, weighted", "blanks", "a state"],
)
def test_a_pair_without_a_link_is_none(rows, tmp_path):
    pd.DataFrame(rows, columns=["source", "target", "linked"]).to_csv(tmp_path / "pairs.csv", index=False)
    with pytest.warns(UserWarning, match=r"rows with (0|0\.0|a blank|down) are no links"):
        graph = Topology.from_file(tmp_path / "pairs.csv", 8)
    assert {*graph.edges} == {(i, j) for i, j, link in rows if i < j and link not in (0, None, "down")}


@pytest.mark.filterwarnings("ignore:.*numbered")
@pytest.mark.parametrize("form", ["a column before the ends", "JSON", "GraphML"])
def test_a_link_that_is_down_is_none(form, tmp_path):
    graph = nx.cycle_graph(["gate", "roof", "tower", "yard"])
    nx.set_edge_attributes(graph, {edge: edge != ("gate", "yard") for edge in graph.edges}, "enabled")
    states = "".join(f"{'up' if data['enabled'] else 'down'},{a},{b}\n" for a, b, data in graph.edges(data=True))
    (tmp_path / "g.txt").write_bytes({
        "JSON": lambda: json.dumps(node_links(graph)).encode(),
        "GraphML": lambda: written(nx.write_graphml_xml, graph),
    }.get(form, f"status,source,target\n{states}".encode)())  # fmt: skip
    with pytest.warns(UserWarning, match="down are no links|1 links are off, down or the like"):
        found = Topology.from_file(tmp_path / "g.txt")
    names = found.workers
    links = {frozenset(edge) for edge in graph.edges} - {frozenset(("gate", "yard"))}
    assert {frozenset((names[i], names[j])) for i, j in found.edges} == links


def test_pairs_of_one_direction_are_links(tmp_path):
    """Whichever of the two stands first."""
    way = {(0, 1), (2, 1), (3, 2), (3, 0)}
    pairs = [(i, j, int((i, j) in way)) for i in range(4) for j in range(4) if i != j]
    pd.DataFrame(pairs, columns=["source", "target", "linked"]).to_csv(tmp_path / "pairs.csv", index=False)
    with pytest.warns(UserWarning, match="one direction"):
        assert {*Topology.from_file(tmp_path / "pairs.csv").edges} == {(0, 1), (1, 2), (2, 3), (0, 3)}


@pytest.mark.parametrize("n", [3, 4, 5, 6])
def test_neighbours_of_each_worker_on_complete_graphs(n, tmp_path):
    """Which look like a matrix, or like links with weights."""
    near = [[(i + k) % n for k in range(1, n)] for i in range(n)]
    heading = ",".join(["worker", *(f"neighbour{k}" for k in range(1, n))])
    for text in (json.dumps(near), "\n".join([heading, *(",".join(map(str, [i, *near[i]])) for i in range(n))])):
        (tmp_path / "near.txt").write_text(text)
        assert {*Topology.from_file(tmp_path / "near.txt").edges} == {*nx.complete_graph(n).edges}


def test_names_in_json_are_one_whatever_their_case(tmp_path):
    (tmp_path / "g.json").write_text('{"Gate": ["Roof"], "Roof": ["gate", "Tower"], "Tower": ["roof"]}')
    with pytest.warns(UserWarning, match="order of Gate, Roof, Tower$"):
        assert {*Topology.from_file(tmp_path / "g.json").edges} == {(0, 1), (1, 2)}


def test_the_keys_of_a_dictionary_order_its_workers(tmp_path):
    (tmp_path / "g.json").write_text('{"gate": ["yard"], "roof": ["yard"], "yard": ["gate", "roof"]}')
    with pytest.warns(UserWarning, match="order of"):
        assert Topology.from_file(tmp_path / "g.json").workers == ("gate", "roof", "yard")


def test_a_link_of_no_delay_is_one(tmp_path):
    (tmp_path / "ms.csv").write_text("a,b,ms\n" + "".join(f"{i},{j},{i % 3}\n" for i, j in RING.edges))
    with pytest.warns(UserWarning, match="weights"):
        assert len(Topology.from_file(tmp_path / "ms.csv").edges) == 8


NAMES = "gate roof tower yard pump shed well dam".split()


@pytest.mark.parametrize("form", ["links", "links below a heading", "matrix", "GraphML", "GML", "addresses"])
def test_workers_may_have_names(form, tmp_path):
    names = [f"10.0.0.{9 - i}" for i in RING] if form == "addresses" else NAMES
    graph = nx.relabel_nodes(RING, dict(enumerate(names)))
    lines = "".join(f"{a},{b}\n" for a, b in graph.edges)
    path = tmp_path / "named.txt"
    path.write_bytes({
        "links below a heading": lambda: f"Sensor A,Sensor B\n{lines}".encode(),
        "matrix": lambda: nx.to_pandas_adjacency(graph).to_csv().encode(),
        "GraphML": lambda: written(nx.write_graphml_xml, graph),
        "GML": lambda: written(nx.write_gml, graph),
    }.get(form, lines.encode)())  # fmt: skip
    with pytest.warns(UserWarning, match="numbered from 0 in the order of") as told:
        found = Topology.from_file(path, 8)
    order = str(told[0].message).partition("order of ")[2].split(", ")
    assert {frozenset((order[i], order[j])) for i, j in found.edges} == set(map(frozenset, graph.edges))


LINKS = [("oslo", "bonn"), ("bonn", "rome"), ("rome", "paris")]
NODES = [{"id": i, "name": name} for i, name in enumerate(["oslo", "bonn", "rome", "paris"])]


@pytest.mark.filterwarnings("ignore:.*numbered")
@pytest.mark.parametrize("form", ["links", "labels of numbered nodes", "networkx", "its labels", "two in turn"])
def test_a_site_has_the_links_of_the_worker_of_its_name(form, tmp_path):
    links = [{"source": i, "target": i + 1} for i in range(3)]
    (tmp_path / "links.csv").write_text("".join(f"{a},{b}\n" for a, b in LINKS))
    (tmp_path / "nodes.json").write_text(json.dumps({"nodes": NODES, "links": links}))
    named, other = Topology.from_file(tmp_path / "links.csv"), Topology.from_networkx(nx.Graph(LINKS[::-1]))
    labelled = nx.path_graph(4)
    nx.set_node_attributes(labelled, {node["id"]: node["name"] for node in NODES}, "name")
    graphs = {"networkx": [other], "its labels": [Topology.from_networkx(labelled)], "two in turn": [named, other]}.get(
        form, [named]
    )
    if form == "labels of numbered nodes":
        graphs = [Topology.from_file(tmp_path / "nodes.json")]
    sites = "bonn oslo paris rome".split()
    (tmp_path / "t.csv").write_text("site,a,y\n" + "".join(f"{sites[i % 4]},{i % 4}.5,{i % 3}\n" for i in range(80)))
    data, method = load(f"table:{tmp_path / 't.csv'}"), ALDSGD(DPSGD(graphs))
    shards = Samples(method, data, Settings(split="column:site")).batches.shards
    codes, values = data.table.groups(data.train_inputs.numpy(), "site")
    (own,) = zip(*({values[code] for code in codes[shard]} for shard in shards), strict=True)
    for graph in method.made_with["core"].graphs:
        assert {frozenset((own[i], own[j])) for i, j in graph.edges} == {*map(frozenset, LINKS)}
    with pytest.raises(ConfigError, match="the graph's workers are .*oslo.*, and column 'a' has .*: write them alike"):
        Samples(method, data, Settings(split="column:a"))


def test_sites_that_count_otherwise_than_workers_are_rejected(tmp_path):
    """S10 comes before S2."""

    def sites_of_workers(written):
        rows = "".join(f"{written.format(i % 11 + 1)},{i % 4}.5,{i % 3}\n" for i in range(220))
        (tmp_path / "t.csv").write_text("site,a,y\n" + rows)
        data = load(f"table:{tmp_path / 't.csv'}")
        shards = Samples(DPSGD(ring(11)), data, Settings(split="column:site")).batches.shards
        codes, values = data.table.groups(data.train_inputs.numpy(), "site")
        return [values[codes[shard[0]]] for shard in shards]

    for written in ("S{:02}", "{}"):
        assert sites_of_workers(written) == [written.format(i + 1) for i in range(11)]
    with pytest.raises(ConfigError, match="S1, S10, S11, S2, S3.*pad the numbers with zeros"):
        sites_of_workers("S{}")


@pytest.mark.parametrize("off", [{"status": "down"}, {"enabled": False}])
def test_edges_of_networkx_that_are_down_are_left_out(off):
    graph = Topology.from_networkx(nx.Graph([(0, 1, off), (1, 2, {"status": "up"})]))
    assert (graph.n, graph.edges) == (3, ((1, 2),))


@pytest.mark.filterwarnings("ignore:.*numbered")
@pytest.mark.parametrize("text", ["gate roof", "gate,roof,3", "0 1", "0 6\n6 0", "0.5 0.5\n0.5 0.5", "1 2\n2 1", "a b"])
def test_two_workers(text, tmp_path):
    (tmp_path / "two.txt").write_text(text + "\n")
    graph = Topology.from_file(tmp_path / "two.txt")
    assert graph.n == 2 and graph.edges == ((0, 1),)


def test_names_of_workers_come_back_from_networkx():
    named = Topology.from_networkx(nx.Graph([("oslo", "bonn"), ("bonn", "rome")]))
    assert Topology.from_networkx(named.to_networkx()).workers == named.workers == ("oslo", "bonn", "rome")


def test_graphs_in_turn_are_of_the_same_workers_by_name():
    """Also where the first has only numbers, and in the theory."""
    one = Topology.from_networkx(nx.Graph([("oslo", "bonn"), ("rome", "paris")]))
    other = Topology.from_networkx(nx.Graph([("oslo", "rome"), ("bonn", "paris")]))
    _, first, second = DPSGD([ring(4), one, other]).graphs
    assert first.workers == second.workers == ("oslo", "bonn", "rome", "paris")
    assert {*second.edges} == {(0, 2), (1, 3)}
    assert led_rate(dpsgd_schedule([one, other]), CORE) < 1e-6  # J after two steps


def test_graphs_in_turn_that_name_other_workers_are_rejected():
    one, other = (Topology.from_networkx(nx.Graph([("oslo", "bonn"), ("bonn", name)])) for name in ("rome", "paris"))
    with pytest.raises(ConfigError, match="'paris' appears in only some of the rotating graphs"):
        DPSGD([one, other])


@pytest.mark.filterwarnings("ignore:.*numbered")
def test_only_runs_whose_sites_had_links_of_others_get_another_key(tmp_path):
    (tmp_path / "t.csv").write_text("site,y\n")
    for links, moved in (("bonn,oslo\noslo,paris\n", False), ("paris,oslo\noslo,bonn\n", True)):
        (tmp_path / "links.csv").write_text(links)
        run = RunConfig(dataset=f"table:{tmp_path / 't.csv'}", graph=f"file:{tmp_path / 'links.csv'}", workers=3)
        assert "names_content" not in run.record()
        assert ("names_content" in run.but(split="column:site").record()) == moved


def test_a_recorded_run_is_shown_on_no_other_graph(tmp_path):
    path = tmp_path / "links.txt"
    path.write_text("0 1\n1 2\n")
    assert call(run, *SHORT, "--graph", f"file:{path}", "--workers", 3, "--results", tmp_path).code == 0
    [recorded] = RunStore(tmp_path).runs()
    earlier = replace(recorded, config=recorded.config | {"graph": f"file:{path}"}, meta={})  # as up to version 0.8
    assert [*graph_of(earlier).degrees] == [1, 2, 1]
    path.write_text("0 1\n0 2\n")
    assert [*graph_of(recorded).degrees] == [1, 2, 1]
    with pytest.raises(ConfigError, match="has different edges than when the run was made"):
        graph_of(earlier)


def test_gml_keeps_the_numbers_of_workers(tmp_path):
    """Whose ids are their order in the graph."""
    graph = nx.Graph([(0, 3), (3, 9), *((i, i + 1) for i in range(9))])
    (tmp_path / "g.gml").write_bytes(written(nx.write_gml, graph))
    assert {*Topology.from_file(tmp_path / "g.gml").edges} == {(min(edge), max(edge)) for edge in graph.edges}


def test_further_graphs_are_said_to_leave_the_file(tmp_path):
    (tmp_path / "ring.txt").write_text(listed())
    with pytest.warns(UserWarning, match="workers permuted, so they use edges that are not in the file"):
        first, second, _ = Setting(8, 0, 10, f"file:{tmp_path / 'ring.txt'}", 3).topologies
    assert {*second.edges} - {*first.edges}


def test_numbers_with_gaps_are_taken_in_their_order_where_they_are_as_many_as_workers(tmp_path):
    (tmp_path / "some.txt").write_text("3 17\n17 90\n90 3\n90 200\n")
    with pytest.warns(UserWarning, match="its 4 workers are renumbered, in the order of 3, 17"):
        assert sorted(parse(f"file:{tmp_path / 'some.txt'}", 4).edges) == [(0, 1), (0, 2), (1, 2), (2, 3)]
    with pytest.raises(ConfigError, match="has 201 workers, not 5"):
        parse(f"file:{tmp_path / 'some.txt'}", 5)


def test_numbers_from_one_stay_where_worker_0_is_asked_for(tmp_path):
    """As in one of several graphs in turn, in which it rests."""
    (tmp_path / "g.txt").write_text("1 2\n3 4\n")
    with pytest.warns(UserWarning, match=r"workers \[0\] have no edge"):
        assert Topology.from_file(tmp_path / "g.txt", workers=5).edges == ((1, 2), (3, 4))
    assert Topology.from_file(tmp_path / "g.txt", workers=4).edges == ((0, 1), (2, 3))


def test_file_that_is_not_text_is_refused(tmp_path):
    path = tmp_path / "graph.bin"
    path.write_bytes(b"\xff\xfe\x00")
    with pytest.raises(ConfigError, match="graph.bin contains NUL bytes"):
        Topology.from_file(path)


def test_a_file_of_another_size_than_the_run_is_refused_before_it_is_built(tmp_path):
    path = tmp_path / "graph.txt"
    for largest in (10**9, 10**20):
        path.write_text(f"0 1\n\n1 {largest}\n")
        with pytest.raises(ConfigError, match=f"has {largest + 1} workers, not 4 .* line 3 names worker {largest}"):
            parse(f"file:{path}", 4)
