"""Mixing matrices as programs and people write them."""

import json
import zipfile
from functools import partial

import numpy as np
import pandas as pd
import pytest
import scipy.io
import torch
from scipy import sparse

from aldsgd import ConfigError, Topology
from aldsgd.theory.sequence import as_sequence

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")


def directed_ring(n):
    return 0.75 * np.eye(n) + 0.25 * np.roll(np.eye(n), 1, 1)


def text(convert):
    return lambda file, value: file.write(convert(value).encode())


def frame(method, **options):
    return text(lambda matrix: getattr(pd.DataFrame(matrix), method)(**options))


ANY_SHAPE = {
    "npy": np.save,
    "npz": np.savez,
    "pt": lambda file, value: torch.save(torch.tensor(value), file),
    "print": text(str),
    "repr": text(repr),
    "tensor": text(lambda value: str(torch.tensor(value))),
    "json": text(lambda value: json.dumps(value.tolist(), indent=1)),
    "json with a key": text(lambda value: json.dumps({"W": value.tolist()})),
    "list of arrays": text(lambda value: str(list(value))),
    "printed in a loop": text(lambda value: "\n".join(map(str, value))),
    "savetxt": lambda file, value: np.savetxt(file, value.reshape(-1, value.shape[-1]), header="weights"),
}
ONE_MATRIX = {
    "commas": partial(np.savetxt, delimiter=",", fmt="%g"),
    "pandas": frame("to_csv"),
    "no index": frame("to_csv", index=False),
    "no header": frame("to_csv", header=False),
    "decimal commas": frame("to_csv", sep=";", decimal=","),
    "printed frame": frame("to_string"),
    "sparse": lambda file, matrix: sparse.save_npz(file, sparse.csr_array(matrix)),
    "matrix market": scipy.io.mmwrite,
}
SEVERAL = {
    "arrays": lambda file, matrices: np.savez(file, *matrices),
    "tensors": lambda file, matrices: torch.save(list(torch.tensor(matrices)), file),
    "tensors printed in a loop": text(lambda matrices: "\n".join(map(str, torch.tensor(matrices)))),
    "by step": text(lambda matrices: json.dumps({str(t): w.tolist() for t, w in enumerate(matrices)}, sort_keys=True)),
}


def written(tmp_path, name, value):
    with open(tmp_path / "w", "wb") as file:
        (ANY_SHAPE | ONE_MATRIX | SEVERAL)[name](file, value)
    return tmp_path / "w"


@pytest.mark.parametrize("n", [2, 3, 20])
@pytest.mark.parametrize("name", ANY_SHAPE | ONE_MATRIX)
def test_one_matrix(tmp_path, name, n):
    assert np.array_equal(as_sequence(written(tmp_path, name, directed_ring(n))).matrices, [directed_ring(n)])


@pytest.mark.parametrize("name", ANY_SHAPE | SEVERAL)
def test_a_sequence_keeps_its_order(tmp_path, name):
    matrices = np.array([np.roll(directed_ring(5), t, 0) for t in range(12)])
    assert np.array_equal(as_sequence(written(tmp_path, name, matrices)).matrices, matrices)


@pytest.mark.parametrize("name", ["npy", "npz", "pt", "sparse", "pandas", "print"])
def test_the_same_file_gives_its_edges_as_a_graph(tmp_path, name):
    graph = Topology.from_file(written(tmp_path, name, directed_ring(4)))
    assert sorted(graph.edges) == [(0, 1), (0, 3), (1, 2), (2, 3)]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize(
    "content",
    [
        "0.75,0.25\r\n0,1\r\n",
        "# W\n3/4\t1/4\n\n0\t1",
        "[[3/4, 1/4],\n [0, 1]]",
        "[[3/4 1/4]\n [0 1]]",
        "0,75;0,25\n0;1\n",
        "0,75;0,25;\n0;1;\n",
        "0.75,0.25\n,1\n",
        "0.75, 0.25,\n0, 1,\n",
        '"0.75","0.25"\n"0","1"\n',
        "  .75   .25 # first\n−0  1.#second",
        "W = [0.75 0.25; 0 1];",
        "[0.75, 0.25;\n 0, 1]",
        "75%,25%\n0%,100%",
        ",b,a\na,0.25,0.75\nb,1,0",
        "%%MatrixMarket matrix coordinate real general\n2 2 3\n1 1 0.75\n1 2 0.25\n2 2 1 ",
    ],
)
def test_typed_matrices(tmp_path, content, encoding):
    (tmp_path / "w").write_bytes(content.encode(encoding))
    assert as_sequence(tmp_path / "w").matrices.tolist() == [[[0.75, 0.25], [0, 1]]]


def test_files_are_matched_by_their_labels(tmp_path):
    table = pd.DataFrame(directed_ring(3), index=list("abc"), columns=list("abc"))
    table.to_csv(tmp_path / "first")
    table.iloc[::-1, ::-1].to_csv(tmp_path / "second")
    sequence = as_sequence([tmp_path / "first", tmp_path / "second"])
    assert sequence.names == ("a", "b", "c") and np.array_equal(*sequence.matrices)


@pytest.mark.parametrize("style", ["corners", "titles", "one header", "no side", "numbers"])
def test_labelled_matrices_below_each_other(tmp_path, style):
    names = [0, 1, 2] if style == "numbers" else ["gate", "roof", "yard"]
    steps = [directed_ring(3), np.array([[0.5, 0.5, 0], [0.5, 0.5, 0], [0, 0, 1]]), np.eye(3)]
    content = ""
    for t, matrix in enumerate(steps):
        table = pd.DataFrame(matrix, names, names).rename_axis(f"Step {t}" if style == "corners" else None)
        table = table.iloc[::-1, ::-1] if t and style != "one header" else table
        content += f"Step {t},,,\n" * (style == "titles")
        content += table.to_csv(header=not t or style != "one header", index=style != "no side") + "\n"
    (tmp_path / "w").write_text(content)
    assert np.array_equal(as_sequence(tmp_path / "w").matrices, steps)


@pytest.mark.parametrize(
    "content, message",
    [
        ("0.5,0.5\n#DIV/0!,0.5\n0.5,0.5", "line 2 .*#DIV/0!"),
        ("0.5 0.5\nnan 0.5", "line 2 .* not a number"),
        ("0.25 0.75\n0.5 0.5\n0.5 0.5", "must be square"),
        ("0 1\n1 2\n2 3\n3 0", "pass it as --graph"),
        ("[[[1, 0], [0, 1]], [[1]]]", "step 1 .* has 1 workers"),
        (str(np.eye(50)), "were not printed"),
        ("[]", "must be square"),
        ("", "no numbers"),
        ("worker,gate,roof\ngate,1,0\nrofo,0,1", "'rofo' labels a row .* 'roof' labels a column"),
        (",gate,gate\ngate,1,0\ngate,0,1", "have the label 'gate'"),
        ('{"columns": ["a", "b", "c"], "data": [[1, 0], [0, 1]]}', "save a list of rows"),
        ('{"links": [[1, 1], [1, 1]], "W": [[1, null], [0, 1]]}', "'links' looks like an adjacency matrix"),
        ("[" * 100 + "1" + "]" * 100, "nested too deeply"),
        ("[" * 5000 + "1" + "]" * 5000, "nested too deeply"),
        ("%%MatrixMarket matrix coordinate real general\n99999999 99999999 1\n1 2 1", "limit is 4096"),
        ("%%MatrixMarket matrix coordinate real general\n2 2 99999999999\n1 2 1", "fewer lines"),
        ('{"a": {"a": 0.75, "b": 0}, "b": {"a": 0.25, "b": 1}}', "save a list of rows"),
        ("1,000;0\n0;1,000\n", "line 1 .*'1,000' could be 1 or 1000"),
    ],
    ids=lambda text: text[:30],
)
def test_the_cause_of_a_rejection_is_named(tmp_path, content, message):
    (tmp_path / "w").write_text(content)
    with pytest.raises(ConfigError, match=message):
        as_sequence(tmp_path / "w")


@pytest.mark.parametrize("names", [("gate", "roof"), ("gpu#1", "gpu#2"), ("gpu[0]", "gpu[1]"), ("Pump #1", "Pump #2")])
@pytest.mark.parametrize(
    "layout",
    [
        ",{a},{b}\n{a},0.75,0.25\n{b},0,1\n",
        "{a},{b}\n0.75,0.25\n0,1\n",
        "{a},{b},\n0.75,0.25,\n0,1,\n",
        "{a},{b}\n0.75,0.25,\n0,1,\n",
        "{a},{b}\n{a},0.75,0.25\n{b},0,1\n",
        "# weights\nworker,{a},{b},\n{a},0.75,0.25,\n{b},0,1,\n",
        "worker;{b};{a};;\n{a};0,25;0,75;;\n{b};1;;;\n",
        "\t{a}\t{b}\n0\t0.75\t0.25\n1\t0\t1\n",
        '"","{a}","{b}"\n"1",0.75,0.25\n"2",0,1\n',
        ",0,1\n{a},0.75,0.25\n{b},0,1\n",
        ",worker,{a},{b}\n0,{a},0.75,0.25\n1,{b},0,1\n",
        "{a},0.75,0.25\n{b},0,1\n",
        "{b},{a},site\n0.25,0.75,{a}\n1,0,{b}\n",
        "site,{a},{b},Remarks\n{a},0.75,0.25,\n{b},0,1,checked\n",
        "site,{a},{b}\n{a},0.75,0.25\n{b},0,1\nTotal,0.75,1.25\n",
        ",{B},{A}\n{a},0.25,0.75\n{b},1,0\n",
    ],
)
def test_labels_stay_as_they_are_written(tmp_path, layout, names):
    a, b = names
    (tmp_path / "w").write_text(layout.format(a=a, b=b, A=a.upper(), B=b.upper()))
    sequence = as_sequence(tmp_path / "w")
    assert sequence.names == names and sequence.matrices.tolist() == [[[0.75, 0.25], [0, 1]]]


ADJACENCY = np.ones((3, 3)) - np.eye(3)
STEPS = [directed_ring(3), np.eye(3)]
NAMED = {
    "json": text(lambda arrays: json.dumps({name: np.asarray(value).tolist() for name, value in arrays.items()})),
    "npz": lambda file, arrays: np.savez(file, **arrays),
    "pt": lambda file, arrays: torch.save({name: torch.tensor(value) for name, value in arrays.items()}, file),
}


@pytest.fixture(params=NAMED)
def with_names(request, tmp_path):
    def write(**arrays):
        with open(tmp_path / "w", "wb") as file:
            NAMED[request.param](file, arrays)
        return tmp_path / "w"

    return write


@pytest.mark.parametrize(
    "arrays, expected",
    [
        ({"step_10": STEPS[1], "step_9": STEPS[0]}, STEPS),
        ({"odd": STEPS[1], "even": STEPS[0]}, STEPS),
        ({"degrees": [2, 2, 2], "W": STEPS[0]}, STEPS[:1]),
    ],
)
def test_named_arrays_are_steps_only_if_their_names_say_so(with_names, arrays, expected):
    for source in (with_names(**arrays), arrays):
        assert np.array_equal(as_sequence(source).matrices, expected)


def test_a_numbered_adjacency_matrix_is_no_step(with_names):
    with pytest.raises(ConfigError, match="'arr_0' looks like an adjacency matrix: .*:NAME"):
        as_sequence(with_names(arr_0=ADJACENCY, arr_1=np.eye(3)))


@pytest.mark.parametrize(
    "arrays",
    [
        {"ring": STEPS[0], "alone": STEPS[1]},
        {"links": ADJACENCY, "pi": np.eye(3)},
        {"seed_0": STEPS[0], "seed_1": STEPS[1]},
        {"normalised": ADJACENCY / 2, "leaking": 0.5 * np.eye(3)},
    ],
)
def test_the_user_chooses_among_several_possible_matrices(with_names, arrays):
    path, (first, second) = with_names(**arrays), arrays
    with pytest.raises(ConfigError, match=f"'{first}', '{second}'"):
        as_sequence(path)
    assert np.array_equal(as_sequence([f"{path}:{first}", f"{path}:{second}"]).matrices, list(arrays.values()))
    with pytest.raises(ConfigError, match="has no array other"):
        as_sequence(f"{path}:other")


@pytest.mark.parametrize("name", ["commas", "savetxt", "pandas", "no index", "no header", "json"])
def test_a_long_text_gives_the_same_matrix(tmp_path, name):
    matrix = np.random.default_rng(0).integers(1, 64, (220, 220)) / 64
    assert np.array_equal(as_sequence(written(tmp_path, name, matrix)).matrices, [matrix])


def test_a_long_schedule_with_repeated_rows_keeps_their_order(tmp_path):
    steps = np.array([np.roll(directed_ring(20), t * t, 0) for t in range(40)])
    assert np.array_equal(as_sequence(written(tmp_path, "savetxt", steps)).matrices, steps)


def test_huge_declared_sizes_are_rejected(tmp_path):
    with open(tmp_path / "w.npy", "wb") as file:
        np.lib.format.write_array_header_1_0(file, {"descr": "<f8", "fortran_order": False, "shape": (10**6, 10**6)})
    with zipfile.ZipFile(tmp_path / "w.npz", "w") as archive:
        archive.write(tmp_path / "w.npy", "w.npy")
    torch.save([torch.ones(1).expand(1000, 1000)] * 1000, tmp_path / "w.pt")
    for name in ("w.npy", "w.npz", "w.pt"):
        with pytest.raises(ConfigError, match="too large" if name == "w.pt" else f"{name} cannot be read"):
            as_sequence(tmp_path / name)
    (tmp_path / "g.s6").write_text(">>sparse6<<:~~?~~~~~")
    with pytest.raises(ConfigError, match="limit is 4096"):
        Topology.from_file(tmp_path / "g.s6")
