"""The one reader of rows gives the same values in every dialect, and rejects what it cannot be sure of."""

import itertools
import warnings

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from aldsgd import ConfigError, Topology, load
from aldsgd.files import graph_reading
from aldsgd.files.graph_file import read_weights
from aldsgd.files.rows import read_column, read_rows, split_rows
from aldsgd.network.clocks import trace

#: The separator and the decimal sign.
SIGNS = [(",", "."), (", ", "."), (";", "."), (";", ","), ("\t", "."), ("\t", ","), (" ", "."), (" ", ","), ("|", ".")]


def written(rows, signs, draws):
    """Return rows of cells as a file in a random dialect."""
    separator, decimal = signs
    is_spaced = separator == " "
    quote = '"' if draws.random() < 0.25 else ""
    end = separator if draws.random() < 0.3 else ""
    lines = [separator.join(quote + cell.replace(".", decimal) + quote for cell in row) + end for row in rows]
    empty = "" if is_spaced else separator * (len(rows[0]) - 1)
    if draws.random() < 0.3:
        lines.insert(draws.integers(1, len(lines)), draws.choice(["", empty]))
    title = "The setting of our last trial in the new lab"
    above = [[], [], [title], [title + empty, empty], ["# saved by a script", ""]][draws.integers(5)]
    line_end = draws.choice(["\n", "\r\n", "\r"])
    text = line_end.join([*above, *lines, *[empty] * draws.integers(3)])
    return text.encode(draws.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"]))


@pytest.mark.parametrize("signs", SIGNS, ids=repr)
def test_a_matrix_is_the_same_in_every_dialect(signs, tmp_path):
    draws = np.random.default_rng(0)
    for _ in range(20):
        n = draws.integers(2, 7)
        matrix = draws.integers(0, 1000, (n, n)) / 1000
        matrix[-1, -1] = 1  # 1,000 must be one
        rows = [[f"{value:.3f}" for value in row] for row in matrix]
        names = tuple(f"Köln{i}" for i in range(n)) if draws.random() < 0.5 else ()
        rows = [["site", *names], *([name, *row] for name, row in zip(names, rows, strict=True))] if names else rows
        (tmp_path / "w").write_bytes(content := written(rows, signs, draws))
        found = read_weights(tmp_path / "w")
        assert found.values.tolist() == matrix.tolist() and found.names == names, content


@pytest.mark.parametrize("signs", SIGNS, ids=repr)
@pytest.mark.parametrize("layout", ["edges", "weights", "matrix"])
def test_a_graph_is_the_same_in_every_dialect(layout, signs, tmp_path):
    draws = np.random.default_rng(1)
    for seed in range(10):
        graph = nx.compose(nx.path_graph(6), nx.gnp_random_graph(6, 0.3, seed=seed))
        rows = {
            "edges": [[str(i), str(j)] for i, j in graph.edges],
            "weights": [["source", "target", "km"], *([str(i), str(j), f"{i}.5"] for i, j in graph.edges)],
            "matrix": nx.to_numpy_array(graph, dtype=int).astype(str).tolist(),
        }[layout]
        (tmp_path / "g").write_bytes(content := written(rows, signs, draws))
        with warnings.catch_warnings(action="ignore"):  # of titles and weights
            found = Topology.from_file(tmp_path / "g")
        assert (found.n, {*found.edges}) == (6, {*graph.edges}), content


@pytest.mark.parametrize("signs", SIGNS, ids=repr)
def test_a_table_is_the_same_in_every_dialect(signs, tmp_path):
    draws = np.random.default_rng(2)
    for _ in range(5):
        doses, ratios = draws.choice([1.125, 2.375, 20, 50], 20), draws.permutation(20) / 4
        rows = [["dose", "ratio", "city"]]
        rows += [[f"{doses[i]:g}", f"{ratios[i]:g}", ["Köln", "Oslo"][i % 2]] for i in range(20)]
        (tmp_path / "t").write_bytes(content := written(rows, signs, draws))
        data = load(f"table:{tmp_path / 't'}")
        mean, std = (np.ravel([getattr(column, what) for column in data.table.columns]) for what in ("mean", "std"))
        found = np.concatenate([data.train_inputs, data.test_inputs]) * std + mean
        assert data.class_names == ("Köln", "Oslo"), content
        np.testing.assert_allclose(found[found[:, 1].argsort(), 0], doses[ratios.argsort()], atol=1e-4)


def test_columns_of_a_log_are_found_by_name():
    rows = split_rows("My run\nEpoch;Test Accuracy;Train Loss\n1;61,70%;nan\n2;;1,125\n", "run.csv")
    np.testing.assert_allclose(rows.column("test_accuracy"), [0.617, np.nan])
    np.testing.assert_allclose(rows.column("train_loss"), [np.nan, 1.125])


@pytest.mark.parametrize(
    "text, message",
    [
        ("a,b\n1,2\n3,ca. 4\n", "line 3 .*'ca. 4' is not a number"),
        ("a,b\n1,2\n3,20 ms\n", "line 3 .*'20 ms' is not a number"),
        ("a,b\n1,#DIV/0!\n3,4\n", "line 2 .* is not a number"),
        ("a;b\n1;2\n3;1,125\n", "line 3 .*'1,125' could be 1.125 or 1125"),
        ("a,b\n1,2\n3\n4,5\n", "line 3 .* 1 entries"),
        ("b,b\n1,2\n", "one column b"),
    ],
)
def test_a_cell_never_silently_becomes_another_number(text, message):
    with pytest.raises(ConfigError, match=message):
        split_rows(text, "run.csv").column("b")


@pytest.mark.parametrize(
    "text",
    [
        "61.7\n6.25e+01\n",
        "61,7\n62,5\n",
        "Test accuracy\n61.7,\n\n62.5,\n",
        '"61,7 %";\n"62,5 %";',
        "acc\n61.700\n62.5",
    ],
)
def test_one_number_per_line(text):
    assert read_column(text, "acc.log").tolist() == [61.7, 62.5]


def test_a_trace_may_have_a_header_and_decimal_commas(tmp_path):
    (tmp_path / "t").write_text("left;right;\n0,5;1,250;\n0,25;2;\n")
    assert trace(str(tmp_path / "t"), 2) == [[0.5, 1.25], [0.25, 2]]


@pytest.mark.parametrize(
    "read",
    [
        read_rows,
        read_weights,
        Topology.from_file,
        lambda path: load(f"table:{path}"),
        lambda path: load(f"text:{path}"),
    ],
)
def test_a_pointer_of_git_lfs_is_named(read, tmp_path):
    (tmp_path / "f").write_text("version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12345\n")
    with pytest.raises(ConfigError, match="git lfs pull"):
        read(tmp_path / "f")


def test_the_limit_counts_each_edge_once_and_precedes_the_reading(tmp_path, monkeypatch):
    monkeypatch.setattr("aldsgd.support.graph_limits.MOST_EDGES", 10)
    pairs = [*itertools.permutations(range(5), 2)] * 2
    (tmp_path / "g").write_text("".join(f"{i} {j}\n" for i, j in pairs))
    assert len(Topology.from_file(tmp_path / "g").edges) == 10
    monkeypatch.delattr(graph_reading, "once")
    (tmp_path / "g").write_text("".join(f"{i} {j}\n" for i, j in [*pairs, (4, 5)]))
    with pytest.raises(ConfigError, match="11 edges"):
        Topology.from_file(tmp_path / "g")


@pytest.mark.parametrize("words", ["measured in May, by hand", "Two clusters, see https://example.org", "x, www.a.org"])
def test_a_comment_that_may_be_a_header_needs_an_answer(tmp_path, words):
    (tmp_path / "t").write_text(f"# {words}\n" + "".join(f"{i}.5,{i % 2}\n" for i in range(20)))
    with pytest.raises(ConfigError, match="--header"):
        load(f"table:{tmp_path / 't'}")
    for no_header, target in ((True, "column 2"), (False, words.partition(", ")[2])):
        data = load(f"table:{tmp_path / 't'}", no_header=no_header)
        assert data.table.target == target and len(data.train_inputs) + len(data.test_inputs) == 20


def test_copies_of_a_row_stay_on_one_side_whatever_their_ids(tmp_path):
    draws = np.random.default_rng(3)
    frame = pd.DataFrame({"x": draws.normal(size=50), "c": draws.choice([*"abc"], 50), "y": [*"uv"] * 25})
    pd.concat([frame] * 3, ignore_index=True).to_csv(tmp_path / "t")
    data = load(f"table:{tmp_path / 't'}")
    trained, tested = ({*map(tuple, part.tolist())} for part in (data.train_inputs, data.test_inputs))
    assert (len(trained), len(tested), len(trained | tested), len(data.test_inputs)) == (40, 10, 50, 30)
    assert data.train_inputs.mean(dim=0).abs().max() < 1e-6


def test_a_few_categories_repeat_naturally_and_are_split_by_rows(tmp_path):
    (tmp_path / "t").write_text("sex,deck,saved\n" + "f,upper,yes\nm,upper,no\nf,lower,no\nm,lower,no\n" * 25)
    data = load(f"table:{tmp_path / 't'}")
    assert len(data.test_inputs) == 20 and len(data.train_inputs.unique(dim=0)) == 4
