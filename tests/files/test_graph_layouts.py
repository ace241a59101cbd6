"""A graph is the same in every layout, and a damaged line never makes another of it without a word."""

import io
import json
import random
import re
import warnings
from collections.abc import Callable

import networkx as nx
import pandas as pd
import pytest

from aldsgd.files.graph_reading import once
from aldsgd.graphs import Topology
from aldsgd.support.errors import ConfigError

NAMES = "gate roof tower yard pump shed well dam mill".split()
Graph = frozenset[frozenset[str]]


def drawn(seed: int, names: bool) -> nx.Graph:
    """A random connected graph of 6 to 9 workers, of which one has a single neighbour."""
    chance = random.Random(seed)
    n = chance.randint(6, 9)
    graph = nx.cycle_graph(n - 1)
    graph.add_edges_from((i, j) for i in range(n - 1) for j in range(i) if chance.random() < 0.2)
    graph.add_edge(chance.randrange(n - 1), n - 1)
    nx.set_edge_attributes(graph, {link: chance.randint(1, 99) / 4 for link in graph.edges}, "weight")
    return nx.relabel_nodes(graph, dict(enumerate(NAMES))) if names else graph


def links(pattern: str, head: str = "") -> Callable[[nx.Graph], str]:
    """Writes a link a line."""
    return lambda graph: (
        head.format(n=len(graph), m=graph.number_of_edges())
        + "".join(pattern.format(a=a, b=b, w=w, k=k) + "\n" for k, (a, b, w) in enumerate(graph.edges(data="weight")))
    )


def near(first: str, each: str, mark: str = " ", head: str = "", end: str = "") -> Callable[[nx.Graph], str]:
    """Writes a worker and all its neighbours a line."""
    return lambda graph: (
        head
        + "".join(
            first.format(a=a)
            + mark.join(each.format(b=b, w=own["weight"]) for b, own in graph.adj[a].items())
            + end
            + "\n"
            for a in graph
        )
    )


def matrix(mark: str, head: bool = False) -> Callable[[nx.Graph], str]:
    """Writes a row of 0 and 1 for each worker."""

    def write(graph: nx.Graph) -> str:
        rows = [[str(int(graph.has_edge(a, b))) for b in graph] for a in graph]
        if head:
            rows = [["", *map(str, graph)], *([str(a), *row] for a, row in zip(graph, rows, strict=True))]
        return "\n".join(map(mark.join, rows)) + "\n"

    return write


#: Layouts of workers with names or numbers.
BOTH = {
    "links": links("{a} {b}"),
    "links with commas": links("{a},{b}"),
    "links with weights": links("{a}\t{b}\t{w}"),
    "links below a heading": links("{w};{a};{b}", "km;source;target\n"),
    "arrows": links("{a} -> {b}"),
    "dashes": links("{a} - {b}"),
    "neighbours": near("{a} ", "{b}"),
    "neighbours with commas": near("{a},", "{b}", ","),
    "neighbours behind colons": near("{a}: ", "{b}", ", "),
    "neighbours in brackets": near("{a} [", "{b}", ", ", end="]"),
    "neighbours with weights": near("{a} ", "{b}:{w}"),
    "neighbours in a cell": near("{a};", "{b}", ",", "worker;neighbours\n"),
    "each link once": lambda graph: "\n".join(nx.generate_adjlist(graph)) + "\n",
    "a matrix with names": matrix(",", head=True),
}
NUMBERS = {
    "a stated count": links("{a} {b}", "n {n}\n"),
    "seconds": links("{k}00 {a} {b}", "time source target\n"),
    "a matrix": matrix(" "),
    "a matrix of weights": lambda graph: "\n".join(
        " ".join(str(graph[a][b]["weight"] if graph.has_edge(a, b) else 0) for b in graph) for a in graph
    ),
}
LAYOUTS = [*((key, write, names) for key, write in BOTH.items() for names in (False, True))]
LAYOUTS += [(key, write, False) for key, write in NUMBERS.items()]


def read(path, text: str) -> tuple[Graph, set[str]]:
    """The links between workers as they are called, and what is said of them."""
    path.write_text(text)
    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        graph = Topology.from_file(path)
    called = graph.workers or [*map(str, range(graph.n))]
    return frozenset(frozenset((called[i], called[j])) for i, j in graph.edges), {str(each.message) for each in told}


@pytest.mark.parametrize("key, write, names", LAYOUTS, ids=[f"{key}{' by name' * names}" for key, _, names in LAYOUTS])
def test_a_graph_is_the_same_in_every_layout_and_no_other_when_damaged(key, write, names, tmp_path):
    chance = random.Random(key)
    for seed in range(2):
        graph = drawn(seed, names)
        links = frozenset(frozenset(map(str, edge)) for edge in graph.edges)
        text = write(graph)
        found, told = read(tmp_path / "g.txt", text)
        assert found == links, text
        for _ in range(3):
            lines = text.splitlines()
            number = chance.randrange(len(lines))
            cell = chance.choice([*re.finditer(r"[^\s,;:()]+", lines[number])])
            change = chance.choice(["", "@", cell[0] + cell[0], f"{cell[0]} {NAMES[0]}"])
            lines[number] = lines[number][: cell.start()] + change + lines[number][cell.end() :]
            if not re.search(r"\w", lines[number]) or not change and key == "each link once":  # as if there were none
                continue
            try:
                other, said = read(tmp_path / "g.txt", "\n".join(lines))
            except ConfigError:
                continue
            assert other == links or not said <= told, f"{text}\n{lines[number]}\n{said}"


@pytest.mark.parametrize(
    "text, message",
    [
        (
            ",A,B,C\nA,0,5,99999\nB,5,0,3\nC,99999,3,0\n",
            "99999 in the matrix in .* may be a weight, or mean no edge",
        ),
        ("a b c\n", "each line may hold an edge, perhaps with weights"),
        ("0 1 2\n1 2\n2 3 0\n3 0 1\n", "each line may hold an edge, perhaps with weights"),
        ("0,1,5,7\n1,2,6\n2,3,9,8\n", "each line may hold an edge, perhaps with weights"),
        ("1 15 16\n2 16 17\n3 17 18\n4 18 15\n", "first two columns"),
        ("4 3\n0 1\n1 2\n2 3\n", "line 1 of .* numbers of workers and edges"),
        ("4 3\n0 1 0.5\n1 2 2\n2 3 1\n", "line 1"),
        ("4 3\n3 2\n3 1\n2 1\n", "line 1"),
        ("4\n0 1\n1 2\n2 3\n", "line 1 .*n COUNT"),
        ("20 7 8\n40 8 9\n60 9 7\n80 7 8\n99 9 11\n", "first two columns"),
        ("10 1 2\n10 2 3\n20 3 4\n30 4 1\n30 1 2\n40 2 2\n", "first two columns"),
        ("2 pp 1\n3 pp 1\n4 pp 1\n5 pp 1\n", "first two columns"),
        ("mill pp dam\ndam pp lock\nlock pp mill\n", "first two columns"),
        ("from;to\na;b,c\nb;a\nc;a\n", "one worker or several"),
        (",,,\n1,,,\n,1,,\n1,,1,\n", "empty cells"),
        ("*Vertices 3\n*Edges :1\n1 2\n2 3\n*Edges :2\n3 1\n", "one section"),
        ("*Vertices 3\n*Edgeslist\n1 2 3\n", "one section"),
        ('*Vertices 3\n1 "pump"\n2 "pump"\n3 "dam"\n*Edges\n1 2\n2 3\n', "one label"),
        ("gate host:80\nhub host:443\n", "line 1 of .* is a heading, or an edge"),
        ("7 8 gate\n0 1 0.5\n1 2 0.7\n2 3 0.1\n", "line 1 of .*gate"),
        ("gate: roof yard\nroof: gate\nyard: gate 7\n", "line 3 of .* is not 'i j'"),
        ("n1,n2,n3,n4\n0,5,7,9\n4,1,6,8\n3,2,8,6\n1,2,3,4\n", "may hold a matrix, or links with weights"),
        ("n 5\na: b c\n", "line 2 of .* is not 'i j'"),
        ("a1 b -- c -- d\n", "line 1 of .* is not 'i j'"),
        ("New York -> Los Angeles\n", "line 1 of .* is not 'i j'"),
        ("a,b,3\nb,c,1\nsource,target,km\nc,d,2\n", "line 3 of .* is not 'i j'"),
        ("- [0, 1]\n- [1, 2]\n- [2, 3]\n", "line 1 of .* is not 'i j'"),
        ("ann,bob\ncarl,dora\nemil,fay\n", "is a heading, or an edge between workers that no other row names"),
        ("1,0,1\n1,1,0\n0,1,1\n", "may hold a matrix, or links with weights"),
        ("a,b\nc,d\n", "is a heading, or an edge between workers that no other row names: write 'source,target' "),
        ("node1,node2\nnode3,node4\n", "is a heading, or an edge between workers that no other row names"),
        ("rome,oslo,fibre\nbonn,paris,copper\n", "write 'source,target,other' in its place"),
        ("graph {\n a -- b\n}\n", "DOT is not read"),
        ('{"nodes": [{"id": 1}], "links": [{"source": 1, "target": 2}]}', "workers that are not among its nodes"),
        (
            '<graphml xmlns="http://graphml.graphdrawing.org/xmlns"><graph edgedefault="undirected"><node id="a">'
            '<graph edgedefault="undirected"><node id="b"/></graph></node></graph></graphml>',
            "a graph within a node",
        ),
    ],
)
def test_what_can_be_read_in_two_ways_is_asked(text, message, tmp_path):
    (tmp_path / "g.txt").write_text(text)
    with pytest.raises(ConfigError, match=message):
        Topology.from_file(tmp_path / "g.txt")


@pytest.mark.parametrize(
    "head, text, links",
    [
        ("source,target,weight", "0 1 2\n1 2 3\n2 3 0\n3 0 1\n", {(0, 1), (1, 2), (2, 3), (0, 3)}),
        ("source,target", "gate -> host:80\nhub -> host:443\n", {(0, 1), (2, 3)}),
        ("source,target,weight", "a\tb\tc\n", {(0, 1)}),
        ("worker,neighbour1,neighbour2", "a b c\n", {(0, 1), (0, 2)}),
        ("worker,neighbour1,neighbour2", "0 1 2\n1 2\n2 3 0\n", {(0, 1), (0, 2), (1, 2), (2, 3)}),
    ],
)  # fmt: skip
@pytest.mark.filterwarnings("ignore")
def test_the_heading_that_is_asked_for_settles_it(head, text, links, tmp_path):
    """With commas, whatever separates the cells below."""
    (tmp_path / "g.txt").write_text(text)
    with pytest.raises(ConfigError, match="write .*" + head.split(",")[0]):
        Topology.from_file(tmp_path / "g.txt")
    (tmp_path / "g.txt").write_text(f"{head}\n{text}")
    assert {tuple(sorted(link)) for link in Topology.from_file(tmp_path / "g.txt").edges} == links


@pytest.mark.parametrize(
    "text, count, links",
    [
        ("1 2 3 4\n2 1 3\n3 1 2 2\n4\n", 4, {(0, 1), (0, 2), (0, 3), (1, 2)}),
        ("hub,spoke1,spoke2\n0,5,7\n5,0,3\n7,3,0\n", 3, {(0, 1), (0, 2), (1, 2)}),
        ("worker,neighbour1,neighbour2\n0 1 2\n1 2 3\n2 3 0\n", 4, {(0, 1), (0, 2), (1, 2), (1, 3), (2, 3)}),
        ("gate,roof\ngate,pump\nroof,tower\ntower,old gate\nyard,pump\n", 6, {(0, 1), (0, 2), (1, 3), (3, 4), (2, 5)}),
        ("source,target,ms\n0,1,2\n1,2,5\n2,5,1\n", 6, {(0, 1), (1, 2), (2, 5)}),
        ("i,j,a\n0,1,1\n0,2,0\n0,3,1\n1,2,1\n1,3,0\n2,3,1\n", 4, {(0, 1), (0, 3), (1, 2), (2, 3)}),
        (",source,target\n0,0,1\n1,1,2\n0,2,3\n1,0,3\n", 4, {(0, 1), (0, 3), (1, 2), (2, 3)}),
        ("layer,source,target\n0,0,1\n1,1,2\n0,2,3\n1,0,3\n", 4, {(0, 1), (0, 3), (1, 2), (2, 3)}),
        ("node1,node2,from,to\n0,1,2020-01-01,2024-01-01\n1,2,2020-01-01,2023-01-01\n", 3, {(0, 1), (1, 2)}),
        ("site_a,site_b,valid_from,valid_to\n0,1,2019,2024\n1,2,2019,2023\n", 3, {(0, 1), (1, 2)}),
        ("server,client1,client2,client3\n0,1,1,1\n1,0,0,0\n1,0,0,0\n1,0,0,0\n", 4, {(0, 1), (0, 2), (0, 3)}),
        ("1 2 1\n2 3 1\n3 4 1\n4 5 1\n", 5, {(0, 1), (1, 2), (2, 3), (3, 4)}),
        ("source,target\n0,1\n1,0\n", 2, {(0, 1)}),
        ("0,1,1.5\n1,2,4.5\n", 3, {(0, 1), (1, 2)}),
        ("von,nach,km\n0,1,44\n0,2,10\n", 3, {(0, 1), (0, 2)}),
        ("gate: roof, tower\nroof: gate\ntower: gate\n", 3, {(0, 1), (0, 2)}),
        ("My two workers\n0 -> 1\n", 2, {(0, 1)}),
        ("0 1\n1 0\n1 2\n2 3\n3 3\n0 1\n", 4, {(0, 1), (1, 2), (2, 3)}),
        ("day,id1,id2\n1,11,12\n2,12,13\n2,13,14\n3,14,11\n", 4, {(0, 1), (1, 2), (2, 3), (0, 3)}),
        ("a: a b\nb: a\n", 2, {(0, 1)}),
        ("3 2 11\n5 2 1 3 7\n5 1 1\n5 1 7\n", 3, {(0, 1), (0, 2)}),
        ("4 1\n\n4\n\n2\n", 4, {(1, 3)}),
    ],
    ids=[
        "links from one side",
        "a matrix below names",
        "neighbours in a square",
        "a name that contains another",
        "weights like workers",
        "pairs with and without a link",
        "row numbers that begin anew",
        "layers",
        "links with days of validity",
        "links with years of validity",
        "a matrix of a server and its clients",
        "links of one weight",
        "both directions",
        "two edges, which are no labelled matrix",
        "two edges below a heading",
        "commas in the first line alone",
        "a title above one edge",
        "links named twice, and one worker to itself",
        "people by their ids",
        "a worker among its own neighbours",
        "METIS with weights",
        "METIS with workers without links",
    ],
)
@pytest.mark.filterwarnings("ignore")
def test_files_as_they_are_published(text, count, links, tmp_path):
    (tmp_path / "g.txt").write_text(text)
    graph = Topology.from_file(tmp_path / "g.txt")
    assert (graph.n, {*graph.edges}) == (count, links)


@pytest.mark.parametrize("text, mark", [("a b:{}x c", "1"), ("a{} b -- c -- d", "-"), ("a b:1{}c:", " ")])
def test_a_long_line_is_refused_at_once(text, mark, tmp_path):
    """A pattern that tried each place in it with each other would take minutes."""
    (tmp_path / "g.txt").write_text(text.format(mark * 100_000))
    with pytest.raises(ConfigError):
        Topology.from_file(tmp_path / "g.txt")


TRIANGLE = [("old mill", "lower dam"), ("lower dam", "lock, north"), ("lock, north", "old mill")]
NODES = [{"name": name} for name, _ in TRIANGLE]
GEXF = '<gexf xmlns="http://www.gexf.net/1.3" version="1.3"><graph><nodes>{}</nodes><edges>{}</edges></graph></gexf>'
GRAPHS = {
    "names with tabs between them": "".join("\t".join(pair) + "\n" for pair in TRIANGLE),
    "names in quotes": "".join('"{}","{}"\n'.format(*pair) for pair in TRIANGLE),
    "a title above the heading": "Links of the valley,\n,\nfrom,to\nmill,dam\ndam,lock\nlock,mill\n",
    "a total below edges": "source,target,km\nmill,dam,1\ndam,lock,2\nlock,mill,4\nTotal,,7\n",
    "a total below a matrix": ",mill,dam,lock\nmill,0,1,1\ndam,1,0,1\nlock,1,1,0\nTotal,2,2,2\n",
    "labels and remarks behind a matrix": "mill,dam,lock,site,note\n0,1,1,mill,new\n1,0,1,dam,\n1,1,0,lock,old\n",
    "numbered names": "Pump #1,Pump #2\nPump #2,Pump #3\nPump #3,Pump #1\n",
    "other letters": "from,to\nGate,roof\nroof,Yard\nyard,gate\n",
    "JSON by name": json.dumps({"nodes": NODES, "links": [{"source": a, "target": b} for a, b in TRIANGLE]}),
    "JSON by place": json.dumps({"nodes": NODES, "links": [{"source": i, "target": (i + 1) % 3} for i in range(3)]}),
    "JSON of neighbours": json.dumps({"0": [1, 2], "1": [2]}),
    "Pajek without lines for its vertices": "*Vertices 3\n*Arcs\n1 2\n2 3\n3 1\n",
    "GEXF 1.3": GEXF.format("".join(f'<node id="{i}"/>' for i in range(3)), "".join(
        f'<edge id="{i}" source="{i}" target="{(i + 1) % 3}"/>' for i in range(3))),
    "neighbours by name": "# GMT Mon\nmill dam lock\ndam lock\nlock\n",
    "groups of columns above the heading": "Ends,,Values\nfrom,to,ms\nmill,dam,1\ndam,lock,1\nlock,mill,1\n",
    "files joined with their headings": "from,to\nmill,dam\nfrom,to\ndam,lock\nlock,mill\n",
    "names with and without a point": "a1.,b1\na1,c1\nb1,c1.\n",
    "a table of Gephi": "Source,Target,Type,Id,Label\na1,b1,Undirected,0,\nb1,c1,Undirected,1,\nc1,a1,Undirected,2,\n",
}  # fmt: skip


@pytest.mark.parametrize("content", GRAPHS.values(), ids=GRAPHS)
@pytest.mark.filterwarnings("ignore")
def test_three_workers_and_three_links(content, tmp_path):
    (tmp_path / "g.txt").write_text(content)
    graph = Topology.from_file(tmp_path / "g.txt")
    assert graph.n == 3 and {*graph.edges} == {(0, 1), (0, 2), (1, 2)}


NODES_XML = "".join(f'<node id="{i}"/>' for i in range(3))
EDGES_XML = "".join(f'<edge source="{a}" target="{b}"/>' for a, b in ("01", "10", "12", "22"))
TWICE = {
    "GraphML": f"<graphml><graph>{NODES_XML}{EDGES_XML}</graph></graphml>",
    "GEXF": GEXF.format(NODES_XML, EDGES_XML),
    "JSON": json.dumps({"nodes": [{}, {}, {}], "links": [{"source": i, "target": i + 1} for i in (0, 0, 1)]}),
    "DIMACS": "p edge 3 3\ne 1 2\ne 1 2\ne 2 3\n",
    "Pajek": "*Vertices 3\n*Edges\n1 2\n1 2\n2 3\n",
}


@pytest.mark.parametrize("text", TWICE.values(), ids=TWICE)
def test_a_repeated_edge_counts_once_and_a_loop_not_at_all(text, tmp_path):
    assert read(tmp_path / "g.txt", text)[0] == {frozenset("01"), frozenset("12")}


def test_many_links_take_time_by_their_number():
    """A look at all of them for each would take minutes."""
    pairs = dict(enumerate((i, j) for i in range(400) for j in range(i)))
    assert once(pairs)[0] == pairs


def test_a_first_link_is_one_where_the_number_of_workers_stands_above_it(tmp_path):
    (tmp_path / "g.txt").write_text("n 4\n3 2\n0 1\n1 2\n")
    assert {*Topology.from_file(tmp_path / "g.txt").edges} == {(0, 1), (1, 2), (2, 3)}


def test_a_workbook_of_links(tmp_path):
    pytest.importorskip("openpyxl")
    content = io.BytesIO()
    pd.DataFrame(TRIANGLE, columns=["source", "target"]).to_excel(content, index=False)
    (tmp_path / "g.xlsx").write_bytes(content.getvalue())
    with pytest.warns(UserWarning, match="numbered from 0 in the order of"):
        assert len(Topology.from_file(tmp_path / "g.xlsx").edges) == 3
    matrix = pd.DataFrame([[0, 1, 1], [1, 0, 1], [1, 1, 0]], index=[*"abc"], columns=[*"abc"])
    matrix.to_excel(tmp_path / "m.xlsx")
    with pytest.warns(UserWarning, match="order of a, b, c"):
        assert len(Topology.from_file(tmp_path / "m.xlsx").edges) == 3
