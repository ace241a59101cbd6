"""What ordinary files have beside their rows: error cells, comments and metadata."""

import json

import openpyxl
import pytest

from aldsgd import Topology, load
from aldsgd.support.errors import ConfigError

RING = {(0, 1), (1, 2), (2, 3), (0, 3)}
METADATA = ["Nodes: 4\nEdges: 4\n\n", "name: a ring\nversion = 2\n", "Title: A ring\nDate: 2024-01-02\nsource_target\n"]


def test_an_error_cell_is_rejected_with_its_address(tmp_path):
    book = openpyxl.Workbook()
    for i in range(30):
        book.active.append(["#REF!" if (i, j) == (2, 27) else int(abs(i - j) == 1) for j in range(30)])
    book.save(path := tmp_path / "line.xlsx")
    for read in (Topology.from_file, lambda path: load(f"table:{path}")):
        with pytest.raises(ConfigError, match="cell AB3 in sheet 'Sheet' of .* holds #REF!"):
            read(path)


@pytest.mark.filterwarnings("ignore:the graph's file")
@pytest.mark.parametrize("edges", ["0_1\n1_2\n2_3\n3_0\n", "a_b\nb_c\nc_d\nd_a\n"])
@pytest.mark.parametrize("separator", " ,")
@pytest.mark.parametrize("metadata", METADATA)
def test_metadata_above_edges_is_skipped_or_rejected_by_its_line(tmp_path, metadata, separator, edges):
    (path := tmp_path / "ring.txt").write_text(f"{metadata}{edges}".replace("_", separator))
    try:
        assert {*Topology.from_file(path).edges} == RING
    except ConfigError as error:
        assert str(error).startswith("line ")


def test_edges_of_named_workers_are_no_metadata(tmp_path):
    (path := tmp_path / "mixed.txt").write_text("gate 0\nroof 1\n0 1\n1 2\n")
    with pytest.raises(ConfigError):
        Topology.from_file(path)


@pytest.mark.filterwarnings("ignore:the graph's file")
def test_json_nodes_may_have_a_key(tmp_path):
    edges = [{"source": "abcd"[i], "target": "abcd"[j]} for i, j in RING]
    (path := tmp_path / "ring.json").write_text(json.dumps({"nodes": [{"key": key} for key in "abcd"], "edges": edges}))
    assert {*Topology.from_file(path).edges} == RING
