"""Files that resemble another layout give the right graph or an error that says how to choose, never another graph."""

import io
import json
from collections import defaultdict

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from scipy.io import mmwrite
from scipy.sparse import coo_array

from aldsgd.graphs import Topology, matcha_graph, paper_graph
from aldsgd.support.errors import ConfigError

pytestmark = pytest.mark.filterwarnings("ignore")
RING = nx.cycle_graph(8)


@pytest.fixture
def read(tmp_path):
    def read(text):
        (tmp_path / "graph.txt").write_text(text, encoding="utf-8")
        return Topology.from_file(tmp_path / "graph.txt")

    return read


def edges(graph):
    return {tuple(sorted(edge)) for edge in graph.edges}


def saved(write, *arguments, **options):
    content = io.BytesIO()
    write(content, *arguments, **options)
    return content.getvalue().decode()


GRAPHS = [nx.cycle_graph(n) for n in range(3, 9)] + [nx.complete_graph(n) for n in range(2, 6)]
GRAPHS += [nx.random_regular_graph(degree, 8, seed=seed) for degree in (3, 4) for seed in range(3)]
GRAPHS += [nx.path_graph(5), nx.star_graph(4), nx.wheel_graph(6), nx.petersen_graph(), nx.lollipop_graph(4, 2)]
GRAPHS += [nx.gnp_random_graph(7, 0.5, seed=seed) for seed in range(5)]


@pytest.mark.long
@pytest.mark.parametrize("separator", [" ", ","])
@pytest.mark.parametrize("form", ["plain", "from 1", "with a count", "with itself", "printed"])
def test_line_i_lists_the_neighbours_of_worker_i(form, separator, read):
    for graph in GRAPHS:
        rows = [sorted({*graph[i], *[i] * (form == "with itself")}) for i in sorted(graph)]
        lines = [separator.join(str(j + (form == "from 1")) for j in row) for row in rows]
        lines = [f"[{line}]" for line in lines] if form == "printed" else lines
        count, text = f"{len(graph)}\n" * (form == "with a count"), "\n".join(lines) + "\n"
        try:
            assert edges(read(count + text)) == edges(graph), text
        except ConfigError as error:
            assert "neighbours of worker i, or each line may hold an edge" in str(error), text
            assert "'neighbours by line'" in str(error)
        for headed in (f"neighbours by line\n{count}{text}", f"{count}Neighbors by line\n{text}"):
            assert edges(read(headed)) == edges(graph), headed


@pytest.mark.parametrize(
    "text, heading",
    [
        ("1 4\n0 2\n1 3\n2 4\n0 3\n", "source,target"),
        ("[(1, 4), (0, 2), (1, 3), (2, 4), (0, 3)]", "source,target"),
        ("1 4 3\n0 2 5\n1 3 4\n2 5 0\n0 5 2\n3 4 1\n", "source,target,weight"),
    ],
)
def test_the_other_reading_can_be_chosen_too(text, heading, read):
    with pytest.raises(ConfigError, match=f"neighbours by line.*'{heading}'"):
        read(text)
    assert {(1, 4), (0, 2), (1, 3)} <= edges(read(f"{heading}\n{text}"))


def test_an_empty_line_is_a_worker_without_neighbours(read):
    graph = read("neighbours by line\n5\n\n2 4\n1 4\n\n1 2\n")
    assert (graph.n, edges(graph)) == (5, {(1, 2), (1, 4), (2, 4)})


def test_lines_of_outgoing_neighbours_are_not_read_as_weighted_edges(read):
    lines = [" ".join(str((i + k) % 8) for k in (1, 2, 4)) for i in range(8)]
    for heading, advice in (("", "neighbours by line"), ("neighbours by line\n", "begin each line with its worker")):
        with pytest.raises(ConfigError, match=advice):
            read(heading + "\n".join(lines))
    assert len(read("\n".join(f"{i}: {line}" for i, line in enumerate(lines))).edges) == 20


DAMAGED = {
    "first end": ("source,target\n0,1\n1,2\n{},3\n3,0\n", 4),
    "second end": ("0 1\n1 2\n2 {}\n3 0\n", 3),
    "first row": ("source,target\n{},1\n1,2\n2,3\n", 2),
    "first row without a heading": ("{0},{0}\n1,2\n2,3\n3,0\n", 1),
    "names": ("from;to\ngate;roof\nroof;yard\n{};gate\n", 4),
    "second name": ("gate\troof\nroof\t{}\nyard\tgate\n", 2),
    "worker of a row": ("gate: roof yard\n{}: gate\nyard: gate\n", 2),
}
ERRORS = ["#REF!", "#N/A", "#DIV/0!", "#NAME?", "#VALUE!", "#SPILL!", "#BEZUG!", "#NV", "#¡REF!", "Err:502"]


@pytest.mark.parametrize("text, line", DAMAGED.values(), ids=DAMAGED)
def test_an_error_or_a_missing_value_is_no_comment_and_no_worker(text, line, read):
    for cell in (*ERRORS, "NaN", "nan", "None", "NULL", "<NA>", "inf"):
        with pytest.raises(ConfigError, match=f"line {line} of"):
            read(text.format(cell))


@pytest.mark.parametrize(
    "text",
    [
        "0,1,1\n1,0,#REF!\n1,1,0\n",
        ",a,b,c\na,0,#N/A,1\nb,1,0,1\nc,1,1,0\n",
        "0 1 2\n1 0 #REF!\n2 0 1\n",
        "source,target,up\n0,1,#N/A\n1,2,0\n2,0,1\n",
    ],
)
def test_an_error_cell_that_decides_about_an_edge_is_rejected(text, read):
    with pytest.raises(ConfigError, match="line 2 of .* holds a spreadsheet error"):
        read(text)


@pytest.mark.parametrize(
    "text",
    [
        "# the #REF! was corrected\n#NOTE! a triangle\n#####\n0 1 # NaN\n1 2\n2 0\n",
        "source,target,km\n0,1,#N/A\n1,2,7\n2,0,5\n",
        "Nan,Ann\nAnn,Bob\nBob,Nan\n",
        ",NA,EU,AS\nNA,0,1,1\nEU,1,0,1\nAS,1,1,0\n",
        "worker,neighbour1,neighbour2\na,b,c\nb,c,NaN\nc,NA,NA\n",
        "source,target,loss\n0,1,1e-7\n1,2,0.1\n2,0,0.02\n",
        "0 2e-6 1e-6\n2e-6 0 3e-6\n1e-6 3e-6 0\n",
        "0 4e9 2e3\n4e9 0 5e6\n2e3 5e6 0\n",
    ],
)
def test_similar_cells_that_do_no_harm_are_read(text, read):
    assert edges(read(text)) == {(0, 1), (0, 2), (1, 2)}


def pairs(W):
    return [(i, j, float(W[i, j])) for i in range(len(W)) for j in range(i)]


WEIGHTED = {
    "savetxt": lambda W: saved(np.savetxt, W),
    "pandas": lambda W: pd.DataFrame(W).to_csv(),
    "decimal commas": lambda W: pd.DataFrame(W).to_csv(sep=";", decimal=","),
    "JSON": lambda W: json.dumps(W.tolist()),
    "printed": lambda W: str(W),
    "Matrix Market": lambda W: saved(mmwrite, coo_array(W)),
    "all pairs": lambda W: saved(np.savetxt, pairs(W)),
    "all pairs with a heading": lambda W: pd.DataFrame(pairs(W), columns=["i", "j", "weight"]).to_csv(index=False),
    "edge list of networkx": lambda W: "\n".join(nx.generate_edgelist(nx.from_numpy_array(W))),
    "GraphML": lambda W: "\n".join(nx.generate_graphml(nx.from_numpy_array(W))),
    "dictionaries": lambda W: json.dumps({i: dict(enumerate(row)) for i, row in enumerate(W.tolist())}),
    "Pajek": lambda W: "\n".join(nx.generate_pajek(nx.from_numpy_array(W))),
    "weighted neighbours": lambda W: "\n".join(
        f"{i} " + " ".join(f"{j}:{w}" for j, w in enumerate(row) if w and j != i) for i, row in enumerate(W.tolist())
    ),
}


@pytest.mark.parametrize("write", WEIGHTED.values(), ids=WEIGHTED)
def test_a_solvers_noise_is_not_taken_for_edges(write, read):
    W = (nx.to_numpy_array(RING) + np.eye(8)) / 3
    one_entry = np.zeros((8, 8))
    one_entry[0, 4] = one_entry[4, 0] = 2e-5
    for noise in (1e-10, -1e-17, np.random.default_rng(0).normal(size=(8, 8)) * 1e-7, one_entry):
        with pytest.raises(ConfigError, match="tiny weights .* weak edges or a solver's rounding of zero: .*write 0"):
            read(write(W + noise))
        assert edges(read(write((W + noise).round(4)))) == edges(RING)  # with -0.0 in it


@pytest.mark.parametrize("graph", [paper_graph(100), paper_graph(53.8, "B"), matcha_graph(2)], ids=str)
def test_a_list_of_matchings_keeps_its_matchings(graph, read):
    lists = [list(matching) for matching in graph.matchings]
    for text in (
        repr(graph.matchings),
        json.dumps(lists),
        "\n".join(map(repr, lists)),
        "# ours\ngraph = [\n" + "".join(f"    {matching},  # one matching\n" for matching in lists) + "]\n",
    ):
        assert read(text) == graph


PRINTED = {
    "tuple": tuple(RING.edges),
    "set": set(RING.edges),
    "frozen sets": set(map(frozenset, RING.edges)),
    "edges": RING.edges,
    "edges with data": RING.edges(data=True),
    "adjacency": RING.adj,
    "dictionary of lists": nx.to_dict_of_lists(RING),
    "dictionary of sets": {i: set(RING[i]) for i in RING},
    "defaultdict": defaultdict(list, nx.to_dict_of_lists(RING)),
    "array of edges": np.array(RING.edges),
    "NumPy's integers": [tuple(edge) for edge in np.array(RING.edges)],
    "matrix": nx.to_numpy_array(RING),
    "matrix of float32": nx.to_numpy_array(RING, dtype=np.float32) / 3,
    "Laplacian": nx.laplacian_matrix(RING).toarray(),
    "matrix of booleans": nx.to_numpy_array(RING) > 0,
}


@pytest.mark.parametrize("value", PRINTED.values(), ids=PRINTED)
def test_a_graph_as_python_prints_it(value, read):
    for text in (str(value), repr(value), f"graph = {value!r}\n"):
        assert edges(read(text)) == edges(RING), text


@pytest.mark.parametrize(
    "text, message",
    [
        ("[[(0, 1), (1, 2)], [(2, 0)]]", "may hold several graphs"),
        ("[[(0, 1)], [(1, 2)], [(1, 0)]]", "may hold several graphs"),
        ("[[[(0, 1)], [(1, 2)]], [[(0, 2)]]]", "give the matchings of one graph"),
        ("a = [(0, 1)]\nb = [(1, 2)]\n", "defines several variables"),
        (str(np.eye(40)), "stands for entries that were not printed"),
        ("[(0, 1), (1, 2), (2, None)]", "item 3 of"),
        ("[print(0), (1, 2)]", "line 1 of"),
    ],
)
def test_printed_text_that_is_not_one_graph_is_rejected(text, message, read, capsys):
    with pytest.raises(ConfigError, match=message):
        read(text)
    assert not capsys.readouterr().out


def test_pairs_in_json_that_may_be_neighbours_need_a_heading(read):
    text = json.dumps([list(RING[i]) for i in RING])
    with pytest.raises(ConfigError, match="neighbours by line"):
        read(text)
    assert edges(read(f"neighbours by line\n{text}")) == edges(RING)
