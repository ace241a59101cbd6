"""What ordinary files have beside their rows: error cells, comments and metadata."""

import json

import openpyxl
import pytest

from aldsgd import Topology, load
from aldsgd.support.errors import ConfigError

RING = {(0, 1), (1, 2), (2, 3), (0, 3)}


def test_an_error_cell_is_rejected_with_its_address(tmp_path):
    book = openpyxl.Workbook()
    for i in range(30):
        book.active.append(["#REF!" if (i, j) == (2, 27) else int(abs(i - j) == 1) for j in range(30)])
    book.save(path := tmp_path / "line.xlsx")
    for read in (Topology.from_file, lambda path: load(f"table:{path}")):
        with pytest.raises(ConfigError, match="cell AB3 in sheet 'Sheet' of .* holds #REF!"):
            read(path)


@pytest.mark.filterwarnings("ignore:the graph's file")
@pytest.mark.parametrize("separator", " ,")
@pytest.mark.parametrize(
    "metadata", ["Nodes: 4\nEdges: 4\n\n", "name,ring\nauthor,me\n", "Title: A ring\nDate: 2024-01-02\nsource_target\n"]
)
def test_edges_below_metadata_are_read(tmp_path, metadata, separator):
    (path := tmp_path / "ring.txt").write_text(f"{metadata}0_1\n1_2\n2_3\n3_0\n".replace("_", separator))
    assert {*Topology.from_file(path).edges} == RING


@pytest.mark.filterwarnings("ignore:the graph's file")
@pytest.mark.parametrize("edges", ["0 1\n1 2\n2 3\n3 0\n", "a b\nb c\nc d\nd a\n"])
def test_a_property_may_have_a_value_that_is_also_a_worker(tmp_path, edges):
    (path := tmp_path / "ring.txt").write_text(f"name: a ring\nversion = 2\n{edges}")
    assert {*Topology.from_file(path).edges} == RING


def test_edges_of_named_workers_are_no_metadata(tmp_path):
    (path := tmp_path / "mixed.txt").write_text("gate 0\nroof 1\n0 1\n1 2\n")
    with pytest.raises(ConfigError):
        Topology.from_file(path)


@pytest.mark.filterwarnings("ignore:the graph's file")
def test_json_nodes_may_have_a_key(tmp_path):
    edges = [{"source": "abcd"[i], "target": "abcd"[j]} for i, j in RING]
    (path := tmp_path / "ring.json").write_text(json.dumps({"nodes": [{"key": key} for key in "abcd"], "edges": edges}))
    assert {*Topology.from_file(path).edges} == RING
