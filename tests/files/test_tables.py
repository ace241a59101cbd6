"""Tables as people, spreadsheets and other programs save them: each reads to the same numbers, or is refused by
name."""

import gzip
import importlib.util
import json
import tracemalloc
import zipfile

import numpy as np
import pandas as pd
import pytest

from aldsgd import ConfigError, Settings, load
from aldsgd.data.shards import shards_of
from aldsgd.files.cells import Spelling, spelling
from aldsgd.files.data_names import Asked
from aldsgd.files.tables import Column, Table

#: Twelve flats: area, rooms, city, day and price.
ROWS = [
    (1050.5, 3, "Oslo", "2024-01-31", 1250.5), (1122.25, 1, "Köln", "2024-02-14", 980.25),
    (830.0, 2, "Oslo", "2023-12-24", 760.0), (999.75, 4, "Rome", "2024-03-01", 1101.5),
    (1210.5, 5, "Köln", "2024-03-17", 1414.75), (645.0, 1, "Rome", "2023-11-30", 610.5),
    (760.25, 2, "Oslo", "2024-04-22", 777.0), (1330.0, 4, "Köln", "2024-05-05", 1520.25),
    (915.5, 3, "Rome", "2024-06-18", 890.75), (1475.75, 5, "Oslo", "2023-10-09", 1710.0),
    (580.5, 1, "Rome", "2024-07-27", 590.25), (1005.0, 3, "Köln", "2024-08-13", 1080.5),
]  # fmt: skip
NAMES = ("area", "rooms", "city", "day", "price")


def cells(number=str, day=str, text=str):
    """The cells of the table, as they are written."""
    return [[number(area), str(rooms), text(city), day(when), number(price)] for area, rooms, city, when, price in ROWS]


def lines(rows=None, separator=",", names=NAMES):
    rows = cells() if rows is None else rows
    return "".join(separator.join(row) + "\n" for row in ([names] if names else []) + rows)


def comma(value):
    return str(value).replace(".", ",")


def german(value):
    return f"{value:,.2f}".translate(str.maketrans(",.", ".,"))


def days(form):
    return lambda day: pd.Timestamp(day).strftime(form)


PLAIN = lines()
QUOTED = lines(cells(lambda value: f'"{value:,.2f}"'))
WRITTEN = {
    "as it is": PLAIN,
    "semicolons and decimal commas": lines(cells(comma), ";"),
    "semicolons and decimal points": lines(separator=";"),
    "thousands with points": lines(cells(german), ";"),
    "thousands with commas": QUOTED,
    "thousands with spaces": lines(cells(lambda value: f"{value:,.2f}".replace(",", "\u202f"))),
    "thousands with apostrophes": lines(cells(lambda value: f"{value:,.2f}".replace(",", "'")), "\t"),
    "decimal commas between quotes": lines(cells(lambda value: f'"{comma(value)}"')),
    "tabs": lines(separator="\t"),
    "tabs and decimal commas": lines(cells(comma), "\t"),
    "bars": lines(separator="|"),
    "spaces": lines(separator="   "),
    "spaces after commas": lines(separator=", "),
    "spaces at the ends": lines(cells(text=lambda city: f" {city}  ")),
    "dollars": lines(cells(lambda value: f'"${value:,.2f}"')),
    "euros": lines(cells(lambda value: f"{german(value)} €"), ";"),
    "units": lines(cells(lambda value: f"{value} m²")),
    "plus signs and exponents": lines(cells(lambda value: f"+{value:.6e}")),
    "days first": lines(cells(day=days("%d/%m/%Y"))),
    "months first": lines(cells(day=days("%m/%d/%Y"))),
    "days with points": lines(cells(day=days("%d.%m.%Y")), ";"),
    "days with points, or years first": lines(cells(day=lambda day: day if day > "2024-03" else days("%d.%m.%Y")(day))),
    "short years": lines(cells(day=days("%m/%d/%y"))),
    "months in words": lines(cells(day=days("%d %b %Y"))),
    "American dates": lines(cells(day=days('"%B %d, %Y"'))),
    "hours": lines(cells(day=days("%Y-%m-%dT00:00:00Z"))),
    "a title": "Flats of 2024\n\n" + PLAIN,
    "a title from a spreadsheet": "Flats of 2024,,,,\n,,,,\n" + PLAIN,
    "a comment": "# written by a script\n" + PLAIN,
    "a heading in a comment": "# " + PLAIN,
    "a note below": PLAIN + "Source: our own,,,,\n",
    "totals below": PLAIN + "Total,35,,,12683.5\n",
    "blank rows": PLAIN.replace("\n", "\n\n"),
    "rows of commas below": PLAIN + ",,,,\n,,,,\n",
    "commas at the ends": PLAIN.replace("\n", ",\n"),
    "commas at the ends of rows": PLAIN.replace("\n", ",\n").replace(",\n", "\n", 1),
    "a separator stated": "sep=;\n" + lines(separator=";"),
    "the heading again": PLAIN + PLAIN,
    "another accent": PLAIN.replace("ö", "o\u0308"),
    "row numbers of pandas": lines([[str(i), *row] for i, row in enumerate(cells())], names=("", *NAMES)),
    "row numbers of R": lines([[str(i + 1), *row] for i, row in enumerate(cells())]),
    "an id of text": lines([[f"F-{i:03}x{i * i}", *row] for i, row in enumerate(cells())], names=("code", *NAMES)),
    "lines of dashes": PLAIN.replace("price\n", "price\n----,---,----,---,-----\n"),
    "as Markdown": lines([["", *row, ""] for row in [["---"] * 5, *cells()]], " | ", ("", *NAMES, "")),
    "between fences": f"```\n{PLAIN}```\n",
    "a column without cells": lines([["", *row] for row in cells()], names=("note", *NAMES)),
}  # fmt: skip


def same(found, expected):
    assert found.shape == expected.shape and found.task == expected.task
    for part in ("train_inputs", "train_targets", "test_inputs", "test_targets"):
        np.testing.assert_allclose(getattr(found, part), getattr(expected, part), rtol=1e-4, atol=1e-5)


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    path = tmp_path_factory.mktemp("plain") / "flats.csv"
    path.write_text(PLAIN, encoding="utf-8")
    data = load(f"table:{path}")
    assert data.shape == (6,) and data.task == "regression"  # area, rooms, day and three cities
    return data


@pytest.mark.long
@pytest.mark.parametrize("content", WRITTEN.values(), ids=WRITTEN)
def test_a_table_written_in_another_way_reads_the_same(content, plain, tmp_path):
    (tmp_path / "flats.csv").write_text(content, encoding="utf-8")
    if content == WRITTEN["the heading again"]:
        assert len(load(f"table:{tmp_path / 'flats.csv'}").test_targets) == 4  # two rows and their copies
    else:
        if content != WRITTEN["a heading in a comment"]:  # which counts only if the target is named
            same(load(f"table:{tmp_path / 'flats.csv'}"), plain)
        same(load(f"table:{tmp_path / 'flats.csv'},price"), plain)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-32", "cp1252", "latin-1"])
def test_a_table_in_another_encoding(encoding, plain, tmp_path):
    for end in ("\n", "\r\n", "\r"):
        (tmp_path / "flats.csv").write_bytes(PLAIN.replace("\n", end).encode(encoding))
        data = load(f"table:{tmp_path / 'flats.csv'}")
        same(data, plain)
        assert data.table.columns[2].values == ("Köln", "Oslo", "Rome")


def test_a_table_in_another_format(plain, tmp_path):
    (tmp_path / "a.csv.gz").write_bytes(gzip.compress(PLAIN.encode()))
    with zipfile.ZipFile(tmp_path / "a.zip", "w") as packed:
        packed.writestr("flats.csv", PLAIN)
    for name in ("a.csv.gz", "a.zip"):
        same(load(f"table:{tmp_path / name}"), plain)


FRAME = pd.DataFrame(ROWS, columns=NAMES)


def test_a_workbook(plain, tmp_path):
    pytest.importorskip("openpyxl")
    titled = pd.DataFrame([["Flats", *[None] * 4], [None] * 5, NAMES, *ROWS])
    with pd.ExcelWriter(tmp_path / "titled.XLSX".lower()) as book:
        titled.to_excel(book, sheet_name="all", index=False, header=False)
        pd.DataFrame().to_excel(book, sheet_name="none")
    FRAME.assign(day=pd.to_datetime(FRAME["day"])).to_excel(tmp_path / "flats.xlsx")
    (tmp_path / "titled.xlsx").rename(tmp_path / "TITLED.XLSX")
    for name in ("TITLED.XLSX", "flats.xlsx"):
        same(load(f"table:{tmp_path / name}"), plain)


def test_decimals_of_a_workbook_without_a_heading(tmp_path):
    pd.DataFrame({"a": np.arange(30) + 0.5, "b": np.arange(30) / 8 + 0.0625}).to_excel(
        tmp_path / "t.xlsx", index=False, header=False
    )
    assert "column 1: numbers from 0.5 to 29.5" in told(load(f"table:{tmp_path / 't.xlsx'}"))


def test_cells_that_a_workbook_merges_hold_for_each_of_their_rows(tmp_path):
    pytest.importorskip("openpyxl")
    plots = pd.DataFrame({"site": ["north"] * 6 + ["south"] * 6, "plot": [*range(6)] * 2, "wet": ["yes", "no"] * 6})
    plots.set_index(["site", "plot"]).to_excel(tmp_path / "plots.xlsx")
    assert "site: text of 2 values (north, south)" in told(load(f"table:{tmp_path / 'plots.xlsx'}"))


def test_every_release_of_stata(plain, tmp_path):
    for release in (114, 117, 118, 119):
        FRAME.to_stata(tmp_path / "flats.dta", write_index=False, version=release)
        same(load(f"table:{tmp_path / 'flats.dta'}"), plain)


def test_a_parquet_file(plain, tmp_path):
    arrow = pytest.importorskip("pyarrow")
    from decimal import Decimal

    FRAME.assign(area=FRAME["area"].map(lambda v: Decimal(str(v))), day=pd.to_datetime(FRAME["day"])).to_parquet(
        tmp_path / "a.PARQUET"
    )
    FRAME.set_index("area").to_parquet(tmp_path / "b.parquet")
    FRAME.astype({"city": "category", "rooms": "Int64"}).to_parquet(tmp_path / "c.pq")
    FRAME.assign(area=[[k] * (k + 1) for k in range(12)]).to_parquet(tmp_path / "lists.parquet")
    assert "area left out (text of 12 different values)" in told(load(f"table:{tmp_path / 'lists.parquet'}"))
    flats = arrow.Table.from_pandas(FRAME)
    with arrow.ipc.new_stream(tmp_path / "d.arrow", flats.schema) as stream:  # as Hugging Face's datasets do
        stream.write_table(flats)
    for name in ("a.PARQUET", "b.parquet", "c.pq", "d.arrow"):
        same(load(f"table:{tmp_path / name}"), plain)


def read(tmp_path, columns, target="", **options):
    """The data of a table of columns of text, as they are written."""
    written = ["\t".join(columns), *("\t".join(row) for row in zip(*columns.values(), strict=True))]
    (tmp_path / "t.tsv").write_text("\n".join(written), encoding="utf-8")
    return load(f"table:{tmp_path / 't.tsv'}{target}", **options)


def told(data):
    """What the data set says of itself, in one line."""
    return " ".join(repr(data).split())


DRAWS = np.random.default_rng(0)
X = [f"{value:.4f}" for value in DRAWS.normal(size=60)]
YES = ["yes", "no", "no"] * 20


@pytest.mark.parametrize("gap", ["", "?", "-", ":", "NA", "n/a", "NaN", "null", "None", "#N/A", ".", "—"])
def test_a_gap_among_numbers_has_their_mean(gap, tmp_path):
    data = read(tmp_path, {"x": X[:7] + [gap] * 3 + X[10:], "y": YES})
    assert data.shape == (1,) and "3 gaps" in told(data)
    assert sum((part == 0).sum() for part in (data.train_inputs, data.test_inputs)) == 3
    data = read(tmp_path, {"x": YES, "y": X[:7] + [gap] * 3 + X[10:]})
    assert data.task == "regression" and "3 rows without y left out" in told(data)


@pytest.mark.parametrize(
    ("target", "names"),
    [
        (["None", "NA", "Insomnia"], ("Insomnia", "NA", "None")),
        (["cat", "cat ", "Dog", "dog", "dog"], ("Dog", "cat", "dog")),
        (["a", "A", "b"], ("A", "a", "b")),
        (["1", "2", "3"], ("1", "2", "3")),
        (["10", "9", "?"], ("9", "10")),
        (["True", "False"], ("False", "True")),
        (["1", "2", "3+"], ("1", "2", "3+")),
        (["007", "1", "01"], ("01", "1", "007")),
        (["72057594038135102", "72057594038135103"], ("72057594038135102", "72057594038135103")),
    ],
)
def test_classes_have_their_names(target, names, tmp_path):
    data = read(tmp_path, {"x": X, "y": (target * 60)[:60]})
    assert data.class_names == names and data.outputs == len(names) and data.task == "classification"


@pytest.mark.parametrize("form", ['{},"{}"', "{},{}"], ids=["texts in quotes", "among numbers too"])
def test_what_r_writes_for_no_value_is_no_class(form, tmp_path):
    votes = [form.format(k if k % 7 or '"' in form else "NA", "NY"[k % 2]) for k in range(1, 30)]
    (tmp_path / "votes.csv").write_text("\n".join(["age,vote", *votes, "30,NA"]))
    data = load(f"table:{tmp_path / 'votes.csv'}")
    assert data.class_names == ("N", "Y") and "1 row without vote left out" in told(data)


def test_numbers_are_classes_or_regressed_on(tmp_path):
    prices = [str(1000 * k) for k in range(100, 130)] * 2
    data = read(tmp_path, {"x": X, "y": prices})
    assert data.outputs == 30 and "y: each number is a class (--task regression predicts numbers)" in told(data)
    with pytest.raises(ConfigError, match="t.tsv is not a workbook, so it has no sheet 'May'"):
        load(f"table:{tmp_path / 't.tsv'}", sheet="May")
    assert read(tmp_path, {"x": X, "y": [*prices[:59], "1"]}).task == "regression"  # hardly any comes again
    assert read(tmp_path, {"x": X, "y": ["0.0", "1.0"] * 30}).task == "regression"
    for written, unit in (("{}kg", "kg"), ("2024-01-0{}", "days since 1970-01-01")):
        levels = [written.format(k) for k in (1, 2, 3)] * 20
        assert f"y in {unit} target y: numbers" in told(read(tmp_path, {"x": X, "y": levels}))
        assert read(tmp_path, {"x": X, "y": levels}, task="classification").class_names == tuple(levels[:3])
    assert read(tmp_path, {"x": X, "class": ["0.0", "1.0"] * 30}).class_names == ("0", "1")
    for target in (["3", "4", "5"] * 20, [f"{k % 3}.0" for k in range(60)]):
        found = [read(tmp_path, {"x": X, "y": target}, task=task).task for task in ("classification", "regression")]
        assert found == ["classification", "regression"]
    with pytest.raises(ConfigError, match="is text, which cannot be a regression target"):
        read(tmp_path, {"x": X, "y": YES}, task="regression")
    for name, task in (("text:none", "regression"), (f"table:{tmp_path / 't.tsv'}", "ranking")):
        with pytest.raises(ConfigError, match="task"):
            load(name, task=task)


def test_whole_numbers_beside_rows_without_any_are_classes(tmp_path):
    rows = "".join(f"{k},{x},{k % 3}\n" for k, x in enumerate(X))
    for above, below in (("", ""), (",-,-\n", ""), ("", ",,\n,,\n"), ("", "```\n"), ("", "Source: us,,\n")):
        (tmp_path / "t.csv").write_text("k,x,y\n" + above + rows + below)
        data = load(f"table:{tmp_path / 't.csv'}")
        assert data.class_names == ("0", "1", "2") and data.shape == (2,), (above, below)


def test_values_come_again_among_those_that_are_there(tmp_path):
    """Whole prices and remarks that stand in few rows."""
    some = [str(1000 + 7 * k) if k % 3 == 0 else "" for k in range(150)]
    said = [f"seen by {k}" if k % 3 == 0 else "" for k in range(150)]
    x = [str(k % 7) for k in range(150)]
    data = read(tmp_path, {"x": x, "note": said, "price": some})
    assert data.task == "regression" and data.shape == (1,)
    assert "note left out (text of 50 different values)" in told(data)


def test_cells_that_hold_several_values_are_a_column_for_each(tmp_path):
    draws = np.random.default_rng(0).normal(size=(40, 4))
    frame = pd.DataFrame({"emb": [*draws[:, :3]], "place": [{"lat": row[3], "on": {"map": 1}} for row in draws]})
    frame["tags"], frame["y"] = [[["u"], ["u", "v"]][k % 2] for k in range(40)], ["a", "b"] * 20
    frame.to_json(tmp_path / "t.json", orient="records", lines=True, double_precision=15)
    files = ["t.json"]
    if importlib.util.find_spec("pyarrow"):
        frame.to_parquet(tmp_path / "t.parquet")
        files.append("t.parquet")
    for name in files:
        data = load(f"table:{tmp_path / name}")
        assert [column.name for column in data.table.columns] == [
            "emb.0", "emb.1", "emb.2", "place.lat", "place.on.map", "tags",
        ]  # fmt: skip
        inputs = data.table.inputs(frame)
        mean, std = (
            np.concatenate([getattr(column, what) for column in data.table.columns]) for what in ("mean", "std")
        )
        np.testing.assert_allclose((inputs * std + mean)[:, :4], draws, atol=1e-5)
        np.testing.assert_array_equal(inputs, data.table.inputs_of(tmp_path / name, Asked()))


def test_records_that_lack_names_keep_their_order(tmp_path):
    rows = [{"x": k} | ({"z": k / 7} if k % 2 else {}) | {"y": "ab"[k % 2]} for k in range(20)]
    (tmp_path / "t.jsonl").write_text("\n".join(map(json.dumps, rows)))
    data = load(f"table:{tmp_path / 't.jsonl'}")
    assert data.table.target == "y" and [column.name for column in data.table.columns] == ["x", "z"]


@pytest.mark.parametrize("above", ["```json", "# sold in March", "// sold"])
def test_what_stands_above_records_is_refused(above, tmp_path):
    (tmp_path / "t.jsonl").write_text(
        above + "\n" + "".join(f'{{"x": {x}, "y": "{y}"}}\n' for x, y in zip(X, YES, strict=True))
    )
    with pytest.raises(ConfigError, match="line 1 of .* is not a whole JSON record"):
        load(f"table:{tmp_path / 't.jsonl'}")


def test_wide_tables_take_time_by_their_columns(tmp_path, monkeypatch):
    """Each column looks at how the others are spelt once, not at every other."""
    calls, beside = [], Spelling.beside
    monkeypatch.setattr(Spelling, "beside", lambda self, *others: calls.append(len(others)) or beside(self, *others))
    read(tmp_path, {f"x{k}": X for k in range(50)} | {"y": YES})
    assert sum(calls) < 5 * 50
    (tmp_path / "t.svm").write_text("".join(f"{k % 2} 1:{k} {10**6 + k}:1\n" for k in range(12)))
    with pytest.raises(ConfigError, match="1,000,012 features, which are too many"):
        load(f"table:{tmp_path / 't.svm'}")


def test_groups_of_a_ranking_are_said_to_be_left_out(tmp_path):
    (tmp_path / "t.svm").write_text("".join(f"{k % 3} qid:{k // 4} 1:{k} 2:{k % 5}\n" for k in range(24)))
    assert "groups of rows (qid) left out" in told(load(f"table:{tmp_path / 't.svm'}"))


def test_numbers_that_floats_do_not_hold_are_refused(tmp_path):
    near = [f"{10**9 + float(x):.4f}" for x in X]
    assert read(tmp_path, {"x": near, "y": X}).train_inputs.std() > 0.5
    with pytest.raises(ConfigError, match="y of .* differs too little from 1e.09 to be learned"):
        read(tmp_path, {"x": X, "y": near})
    with pytest.raises(ConfigError, match="'x' of .* has numbers that are not finite"):
        read(tmp_path, {"x": [*X[:59], "1.7976931348623157e308"], "y": YES})


def test_names_of_files_and_texts_in_bytes_are_text(tmp_path):
    assert "file left out (text of 60 different values)" in told(
        read(tmp_path, {"file": [f"{k}.png" for k in range(60)], "x": X, "y": YES})
    )
    pytest.importorskip("pyarrow")
    pd.DataFrame({"x": map(float, X), "y": [each.encode() for each in YES]}).to_parquet(tmp_path / "t.parquet")
    assert load(f"table:{tmp_path / 't.parquet'}").class_names == ("no", "yes")


@pytest.mark.parametrize(
    ("name", "an_id"),
    [("id", True), ("PassengerId", True), ("customer_id", True), ("index", True), ("row", True), ("S.No", True),
     ("citric acid", False), ("paid", False), ("consumer price index", False), ("number of rooms", False)],
)  # fmt: skip
def test_ids_are_known_by_their_names(name, an_id, tmp_path):
    counts = [str(k) for k in DRAWS.permutation(60)]
    data = read(tmp_path, {name: counts, "x": X, "y": YES}, ",y")
    assert data.shape == (2,) and ("by its name an id" in told(data)) == an_id


@pytest.mark.parametrize("number", [lambda k: k + 1, lambda k: 500 + k + k // 9])
def test_an_id_that_counts_the_rows_is_no_input(number, tmp_path):
    """Also where some were deleted."""
    data = read(tmp_path, {"id": [str(number(k)) for k in range(60)], "x": X, "y": YES})
    assert data.shape == (1,) and "id left out (the numbers of the rows)" in told(data)


def test_a_model_that_learned_an_id_still_gets_it():
    counted = Column("id", "number", "numbers from 1 to 3, counting the rows", mean=(2.0,), std=(1.0,))
    assert Table((counted,), "y").inputs(pd.DataFrame({"id": [1, 2, 3]})).tolist() == [[-1.0], [0.0], [1.0]]


@pytest.mark.parametrize("share", [1, 0.5])
def test_the_places_of_shuffled_rows_are_no_input(share, tmp_path):
    """They tell the classes where the table was sorted by these before."""
    frame = pd.DataFrame({"x": map(float, X), "kind": ["elm"] * 30 + ["oak"] * 30})
    frame.sample(frac=share, random_state=0).to_csv(tmp_path / "t.csv")
    data = load(f"table:{tmp_path / 't.csv'}")
    assert data.shape == (1,) and "Unnamed: 0 left out (the numbers of the rows)" in told(data)


def test_a_target_whose_name_has_a_comma(tmp_path):
    (tmp_path / "t.csv").write_text("Rent\n\nx,'rent, net'\n".replace("'", '"') + "".join(f"{x},{x}\n" for x in X))
    assert load(f"table:{tmp_path / 't.csv'},rent, net").table.target == "rent, net"


def test_points_between_thousands(tmp_path):
    square_metres = [f"{k * 61:,}".replace(",", ".") for k in range(1, 61)]
    with pytest.raises(ConfigError, match="1.037 .* or 1037"):
        read(tmp_path, {"x": square_metres, "y": YES})
    data = read(tmp_path, {"x": square_metres, "y": YES}, decimal=",")
    assert "x: numbers from 61 to 3,660" in told(data)
    np.testing.assert_allclose(data.train_inputs.diff(dim=0)[:, 0].abs().max(), 3 * 61 / 1056, rtol=0.5)


@pytest.mark.parametrize("names", [None, ("0", "1", "2"), ("2019", "2020", "2021", "y")])
def test_headings_of_numbers_and_none(names, tmp_path):
    rows = (
        [*zip(X, X[::-1], X[1:] + X[:1], YES, strict=True)]
        if names and len(names) == 4
        else [*zip(X, X[::-1], YES, strict=True)]
    )
    (tmp_path / "t.csv").write_text("\n".join(",".join(row) for row in ([names] if names else []) + rows))
    data = load(f"table:{tmp_path / 't.csv'}")
    assert len(data.train_targets) + len(data.test_targets) == 60 and data.outputs == 2
    assert ("no heading" in told(data)) == (names is None)


@pytest.mark.parametrize(
    ("columns", "message"),
    [
        (
            {"when": [f"0{1 + k % 9}/0{1 + k % 7}/2024" for k in range(60)]},
            r"has 0./0./2024, which is 2024-0.-0. \(--day-first\) or 2024-0.-0. \(--no-day-first\)",
        ),
        ({"x": X[:30] + ["none of it"] + X[31:]}, "holds numbers, but 'none of it' in line 32"),
        ({"x": ["2024-01-02"] * 5 + [f"2024-02-{k % 28 + 1:02}" for k in range(54)] + ["soon"]}, "dates, but 'soon'"),
        ({"x": [f"{k} {'kg' if k % 2 else 'g'}" for k in range(60)]}, "several units"),
        ({"x": [f"{k}%" if k % 2 else f"0.{k:02}" for k in range(60)]}, "several units"),
        ({"x": X[:30] + ["inf"] + X[31:]}, "numbers that are not finite"),
        ({"code": [f"c{k}" for k in range(60)], "name": [f"n{k}{k}" for k in range(60)]}, "no columns to learn from"),
    ],
)
def test_columns_that_say_two_things_are_refused_by_name(columns, message, tmp_path):
    with pytest.raises(ConfigError, match=message) as caught:
        read(tmp_path, {**columns, "y": YES})
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("a,b,y\n" + "59,4200,yes,checked\n" * 20, "line 2 of .* has 4 cells, .*, below a heading of 3"),
        ("a,b,y\n" + "5,4,yes\n" * 200 + "1,718,5,yes\n", "line 202"),
        ("just one column\n" * 20, "rows of 1 column"),
        (b"\x00\x01\x02\xff" * 900, "not a text file"),
        (b"\x1f\x8b broken", "cannot be read"),
        (b"PK\x03\x04 broken", "cannot be read"),
        ("", "cannot be read|0 rows"),
        ("\n\n", "cannot be read|0 rows"),
    ],
)
def test_files_that_are_no_table_are_refused(content, message, tmp_path):
    (tmp_path / "t.csv").write_bytes(content if isinstance(content, bytes) else content.encode())
    with pytest.raises(ConfigError, match=message) as caught:
        load(f"table:{tmp_path / 't.csv'}")
    assert "\n" not in str(caught.value)


def test_what_was_read_is_said(tmp_path):
    kinds = [f"kind {k % 10}" for k in range(60)]
    data = read(tmp_path, {"id": [str(7 * k % 60) for k in range(60)], "x": X, "kind": kinds, "y": YES})
    for words in ("48 training and 12 test samples, 12 inputs", "id: numbers from 0 to 59, by its name an id",
                  "x: numbers from", "kind: text of 10 values (kind 0, kind 1,", "y: 2 classes: no (32), yes (16)",
                  "guessing 'no', the most frequent, each time: accuracy 0.6667"):  # fmt: skip
        assert words in told(data), told(data)


@pytest.mark.parametrize(
    ("columns", "mark", "dayfirst"),
    [
        ([["1.25", "2"], ["1.234", "7.125"], ["3", "4"]], ".", None),
        ([["1.25", "2"], ["a", "b"], ["1,25"]], None, None),
        ([["1.25", "2"], ["1.234.567"]], None, None),
        ([["1,25"], ["1.234.567"], ["13/02/2024"], ["01/02/2024"]], ",", True),
        ([["13/02/2024"], ["02/13/2024"], ["1.5"]], ".", None),
    ],
)
def test_columns_tell_how_a_table_is_spelt_unless_they_differ(columns, mark, dayfirst):
    assert spelling(columns) == Spelling(mark, dayfirst)


def test_spellings_that_perhaps_mean_the_same_are_said(tmp_path):
    data = read(tmp_path, {"x": X, "city": ["Rome", "ROME", "Oslo"] * 20, "y": ["Dog", "dog", "cat"] * 20})
    assert ", ROME and Rome apart" in told(data) and "y: Dog and dog apart" in told(data) and data.shape == (4,)


def test_many_rows_are_standardised_exactly(tmp_path):
    rows = 30_000
    frame = pd.DataFrame(
        {"second": 1_700_000_000 + DRAWS.integers(0, 1000, rows), "x": 1, "y": DRAWS.integers(0, 2, rows)}
    )
    frame.to_csv(tmp_path / "t.csv", index=False)
    inputs = load(f"table:{tmp_path / 't.csv'}").train_inputs.double()
    np.testing.assert_allclose(inputs.mean(dim=0), 0, atol=1e-6)
    np.testing.assert_allclose(inputs.std(dim=0, correction=0), [1, 0], atol=1e-6)


@pytest.mark.long
@pytest.mark.parametrize("visits", [1, 2, 20])
def test_an_id_of_text_takes_memory_by_the_rows(visits, tmp_path):
    rows = 5000
    frame = pd.DataFrame(
        {"user": [f"user-{k // visits:x}" for k in range(rows)], "x": DRAWS.normal(size=rows), "y": range(rows)}
    )
    frame["y"] %= 2
    frame.to_csv(tmp_path / "t.csv", index=False)
    tracemalloc.start()
    try:
        data = load(f"table:{tmp_path / 't.csv'}")
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert data.shape[0] <= 257 and peak < 30e6


def test_a_target_is_found_in_other_letters_where_one_column_fits(tmp_path):
    columns = {"area": [str(k) for k in range(20)], "PRICE": [f"{k}.5" for k in range(20)], "rooms": ["1", "2"] * 10}
    assert read(tmp_path, columns, ",Price").table.target == "PRICE"
    with pytest.raises(ConfigError, match="no column 'Price'"):
        read(tmp_path, columns | {"price": columns["area"]}, ",Price")


def test_later_rows_may_have_the_year_first(tmp_path):
    """As pandas saves dates again that a spreadsheet wrote with points."""
    (tmp_path / "t.csv").write_text(lines(cells(day=days("%d.%m.%Y")), ";"), encoding="utf-8")
    table = load(f"table:{tmp_path / 't.csv'}").table
    rows = {name: ["830", "2", "Oslo", "", "0"][i] for i, name in enumerate(NAMES)}
    for day in ("2024-02-03", "2024-11-12", "2023-12-31"):
        iso, points = (table.inputs(table.frame(rows | {"day": form})) for form in (day, days("%d.%m.%Y")(day)))
        np.testing.assert_array_equal(iso, points)


def test_later_births_are_in_the_century_of_training(tmp_path):
    table = read(tmp_path, {"born": [f"{1935 + k}-05-13" for k in range(60)], "x": X, "y": YES}).table
    with pytest.raises(ConfigError, match="'born' of the rows has a day in 2045, and none after 1994 in training"):
        table.inputs_of({"born": "13/05/45", "x": 1.5}, Asked())
    assert table.inputs_of({"born": "13/05/1945", "x": 1.5}, Asked())[0, 0] < 0


PLOTS = (
    "code;share;mass;wet;sown;yield\n"
    + "".join(
        f"{('007', '12', 'A1')[k % 3]};{k}%;{k + 1},125 kg;{k % 4 == 0};2024-{1 + k % 12:02}-05;{k},5\n"
        for k in range(40)
    )
    + "A1;;;;2024-02-05;7,5\n"
)
LATER = [("007", "10%", "1,125 kg", "True", "2024-02-05"), ("12", "20%", "2,125 kg", "False", "2024-03-05")]


def later(separator=";", **cells):
    """Two more plots as a file has them, with other cells in some columns."""
    rows = [dict(zip(("code", "share", "mass", "wet", "sown"), row, strict=True)) for row in LATER]
    rows = [row | {name: both[i] for name, both in cells.items()} for i, row in enumerate(rows)]
    return "".join(separator.join(row) + "\n" for row in ([*rows[0]], *(row.values() for row in rows)))


@pytest.mark.filterwarnings("ignore:.*of the rows of")
@pytest.mark.parametrize(
    ("content", "asked", "said"),
    [
        (later(), {}, None),
        (later(mass=("1,125", "2,125")), {}, None),
        (later(separator=",", mass=("1.125 kg", "2.125 kg")), {}, None),
        (later(wet=("true", "FALSE")), {}, None),
        (later(sown=("05/02/2024", "05/03/2024")), {"day_first": True}, None),
        (later(sown=("05/02/2024", "05/03/2024")), {}, r"which is 2024-02-05 \(--day-first\) or 2024-05-02"),
        (later(mass=("1.125", "2.125")), {"decimal": "."}, None),
        (later(mass=("1.125", "2.125")), {}, r"has 1.125, which is 1.125 \(--decimal .\) or 1125"),
        (later(mass=("1125 g", "2125 g")), {}, "'mass' of the rows of .* is in g, and had kg in training"),
        (later(share=("0,1", "0,2")), {}, "'share' .* has 0.2, which is 0.2 % or 20 %: write the sign"),
        (later().replace("\n12", "\n;;;;\n12"), {}, "line 3 of .* lacks cells"),
        (later().replace("\n12", "\nsouth;;;;\n12"), {}, "line 3 of .* lacks cells"),
        (
            later().replace("\n12", "\nSubtotal;10%;1,125 kg;;\n12"),
            {},
            "line 3 of .* .* holds totals: fill or remove it",
        ),
    ],
)
def test_later_rows_are_read_as_the_table_was(content, asked, said, tmp_path):
    (tmp_path / "plots.csv").write_text(PLOTS)
    (tmp_path / "later.csv").write_text(content)
    table = load(f"table:{tmp_path / 'plots.csv'}").table
    expected = {"code": ["007", "12"], "share": [10, 20], "mass": [1.125, 2.125], "wet": [1, 0]}
    expected["sown"] = pd.to_datetime(["2024-02-05", "2024-03-05"])
    if said is None:
        np.testing.assert_allclose(
            table.inputs_of(tmp_path / "later.csv", Asked(**asked)), table.inputs(table.frame(expected)), rtol=1e-5
        )
    else:
        with pytest.raises(ConfigError, match=said):
            table.inputs_of(tmp_path / "later.csv", Asked(**asked))


def test_a_value_that_pandas_takes_for_a_gap_is_the_one_of_training(tmp_path):
    holidays = ["None", "None", "Easter"] * 20
    table = read(tmp_path, {"day": holidays, "x": X, "y": YES}).table
    frame = pd.read_csv(tmp_path / "t.tsv", sep="\t")
    assert frame["day"].isna().sum() == 40
    np.testing.assert_allclose(table.inputs_of(frame, Asked()), table.inputs_of(tmp_path / "t.tsv", Asked()), atol=1e-6)
    assert frame["day"].isna().sum() == 40  # what was given stays
    table = read(tmp_path, {"day": ["", "None", "Easter"] * 20, "x": X, "y": YES}).table
    with pytest.raises(ConfigError, match="column 'day' has gaps, which may be None"):
        table.inputs_of(pd.read_csv(tmp_path / "t.tsv", sep="\t"), Asked())


@pytest.mark.parametrize("among", [True, False])
def test_na_of_later_rows_is_what_it_was_in_training(among, tmp_path):
    """A gap, where it stood among numbers, too; else a value. The later rows have it elsewhere."""
    area = [f"{k}" if k % 7 or not among else "NA" for k in range(60)]
    table = read(tmp_path, {"alley": ["NA", "paved", "gravel"] * 20, "area": area, "y": YES}).table
    assert table.columns[0].values == ("" if among else "NA", "gravel", "paved")
    (tmp_path / "one.csv").write_text("alley,area\nNA,5\n")
    (tmp_path / "two.csv").write_text("alley,area\nNA,5\nNA,NA\n")
    expected = table.inputs_of(pd.DataFrame({"alley": ["NA"], "area": [5]}), Asked())
    for name in ("one.csv", "two.csv"):
        np.testing.assert_array_equal(table.inputs_of(tmp_path / name, Asked())[:1], expected)
    assert expected[0, 1] > 0 > expected[0, 2]


def test_later_rows_in_other_forms_say_the_same(tmp_path):
    """Lists with texts, one record in JSON, a frame whose index is a column, a sheet without the words of training."""
    sizes = "".join(f"{('1,5', '2', '2a')[k % 3]};{100 * k},5;{'uv'[k % 2]}\n" for k in range(60))
    (tmp_path / "t.csv").write_text("grade;size;y\n" + sizes)
    table = load(f"table:{tmp_path / 't.csv'}").table
    expected = table.inputs_of({"grade": "2", "size": 1.125}, Asked())
    np.testing.assert_array_equal(table.inputs_of([["2", 1.125]], Asked()), expected)  # not 1125
    np.testing.assert_array_equal(table.inputs_of(["2", 1.125], Asked()), expected)
    (tmp_path / "one.jsonl").write_text('{"grade": "2", "size": 1.125}\n')
    np.testing.assert_array_equal(table.inputs_of(tmp_path / "one.jsonl", Asked()), expected)
    frame = pd.DataFrame({"grade": ["2"], "size": [1.125]})
    np.testing.assert_array_equal(table.inputs_of(frame.set_index("size"), Asked()), expected)
    arrow = pytest.importorskip("pyarrow")
    np.testing.assert_array_equal(table.inputs_of(arrow.Table.from_pandas(frame[["size", "grade"]]), Asked()), expected)
    pytest.importorskip("openpyxl")
    pd.DataFrame({"x": range(12), "grade": [1.5, 2, "2a"] * 4, "y": ["u", "v"] * 6}).to_excel(tmp_path / "t.xlsx")
    pd.DataFrame({"x": [3], "grade": [1.5]}).to_excel(tmp_path / "later.xlsx")
    table = load(f"table:{tmp_path / 't.xlsx'}").table
    np.testing.assert_array_equal(
        table.inputs_of(tmp_path / "later.xlsx", Asked()), table.inputs_of({"x": 3, "grade": "1.5"}, Asked())
    )


@pytest.mark.parametrize("gap", ['""', ""])
def test_a_row_whose_only_cell_is_empty_has_no_answer(gap, tmp_path):
    """As pandas writes a gap in a single column."""
    table = read(tmp_path, {"x": X, "y": YES}).table
    (tmp_path / "later.csv").write_text(f"x\n0.5\n{gap}\n1.5\n")
    with pytest.raises(ConfigError, match="line 3 of .* lacks cells"):
        table.inputs_of(tmp_path / "later.csv", Asked())


def test_later_rows_of_a_table_without_a_heading_have_none(tmp_path):
    draws = DRAWS.integers(0, 3, (60, 4))
    (tmp_path / "t.data").write_text("".join(",".join("xyz"[k] for k in row) + "\n" for row in draws))
    table = load(f"table:{tmp_path / 't.data'}").table
    (tmp_path / "later.data").write_text("x,y,z\ny,z,x\n")
    with pytest.warns(UserWarning, match="no heading"):
        rows = table.inputs_of(tmp_path / "later.data", Asked())
    frame = pd.DataFrame([list("xyz"), list("yzx")], columns=["column 1", "column 2", "column 3"])
    np.testing.assert_array_equal(rows, table.inputs_of(frame, Asked()))


def test_what_is_left_out_of_later_rows_is_said(tmp_path):
    (tmp_path / "plots.csv").write_text(PLOTS)
    (tmp_path / "later.csv").write_text(later() + "Total;30%;3,25 kg;;\n")
    table = load(f"table:{tmp_path / 'plots.csv'}").table
    with pytest.warns(UserWarning, match="later.csv: a row of totals left out"):
        rows = table.inputs_of(tmp_path / "later.csv", Asked())
    assert len(rows) == 2
    with pytest.raises(ConfigError, match="'mass' of the rows has numbers that are not finite"):
        table.inputs_of({"code": "007", "share": 10, "mass": np.inf, "wet": True, "sown": "2024-02-05"}, Asked())


@pytest.mark.parametrize(("name", "workers"), [("city", 3), ("rooms", 5)])
def test_each_worker_has_one_value_of_a_column(name, workers, tmp_path):
    rows = [row for year in range(5) for row in cells(day=days(f"201{year}-%m-%d"))]
    (tmp_path / "t.csv").write_text(lines(rows), encoding="utf-8")
    data = load(f"table:{tmp_path / 't.csv'}")
    shards = shards_of(data, workers, Settings(split=f"column:{name}"))
    values = sorted({str(row[NAMES.index(name)]) for row in ROWS})
    areas = {value: {row[0] for row in ROWS if str(row[NAMES.index(name)]) == value} for value in values}
    column = next(one for one in data.table.columns if one.name == "area")
    for value, shard in zip(values, shards, strict=True):
        found = data.train_inputs[shard, 0].numpy() * column.std[0] + column.mean[0]
        assert {round(float(area), 2) for area in found} == areas[value]
    assert sorted(np.concatenate(shards)) == list(range(len(data.train_inputs)))


@pytest.mark.parametrize("other", [260100023, 26010002310000001])
def test_sites_of_long_numbers_are_not_taken_together(other, tmp_path):
    data = read(
        tmp_path,
        {
            "near": [str(10115 + k % 3) for k in range(60)],
            "far": [str([17, 18, other][k % 3]) for k in range(60)],
            "y": YES,
        },
    )
    assert len(shards_of(data, 3, Settings(split="column:near"))) == 3
    with pytest.raises(ConfigError, match="too long to distinguish"):
        shards_of(data, 3, Settings(split="column:far"))


def test_rows_without_a_number_are_no_worker_of_their_own(tmp_path):
    """Nor do they join the value that is the mean."""
    columns = {"site": ["1", "2", "3", ""] * 10, "city": ["Oslo", "Rome", "", "Rome"] * 10, "sold": ["yes", "no"] * 20}
    data = read(tmp_path, columns)
    with pytest.raises(ConfigError, match="column 'site' has 10 gaps, which belong to no value: fill them first"):
        shards_of(data, 3, Settings(split="column:site"))
    assert len(shards_of(data, 3, Settings(split="column:city"))) == 3  # of text, blank is a value


def test_rare_values_share_no_worker(tmp_path, monkeypatch):
    monkeypatch.setattr("aldsgd.files.columns.MOST_VALUES", 3)
    data = read(tmp_path, {"site": ["a1", "b1", "c1", "d1"] * 10, "sold": ["yes", "no", "no", "yes", "no"] * 8})
    with pytest.raises(ConfigError, match="column 'site' has more than 3 values, of which the rarest are read as one"):
        shards_of(data, 3, Settings(split="column:site"))


def test_a_site_with_too_few_rows_is_named(plain):
    with pytest.raises(ConfigError, match="'Köln' has . training samples, below the minimum of 9: lower it"):
        shards_of(plain, 3, Settings(split="column:city", min_shard=9))


def test_a_split_by_a_column_that_does_not_fit_is_refused(plain):
    for split, n, said in (
        (
            "column:city",
            2,
            r"column 'city' has 3 values \('Köln, Oslo, Rome'\), and each value is one worker: use 3 workers",
        ),
        ("column:town", 3, "column 'town' is not an input of this table; there are: 'area, rooms, city, day'"),
    ):
        with pytest.raises(ConfigError, match=said):
            shards_of(plain, n, Settings(split=split))
    with pytest.raises(ConfigError, match="needs a table, and digits is not one"):
        shards_of(load("digits"), 3, Settings(split="column:city"))


def test_letters_that_were_a_unit_when_a_model_was_saved():
    drive = Column("drive", "number", "numbers from 2 to 4 WD", mean=(3.0,), std=(1.0,))
    assert Table((drive,), "y").inputs(pd.DataFrame({"drive": ["2WD", "4WD"]})).tolist() == [[-1.0], [1.0]]


def test_an_opendocument_sheet_gives_the_data_of_its_csv(tmp_path):
    sizes = pd.DataFrame({"size": np.arange(30) / 4, "price": np.arange(30) % 7 + 0.5})
    cell = '<table:table-cell office:value-type="{}" office:{}="{}"/>'.format
    rows = [[cell("string", "string-value", name) for name in sizes]]
    rows += [[cell("float", "value", number) for number in row] for row in sizes.to_numpy()]
    cells = "".join(f"<table:table-row>{''.join(row)}</table:table-row>" for row in rows)
    with zipfile.ZipFile(tmp_path / "sizes.ods", "w") as book:
        book.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        book.writestr("META-INF/manifest.xml", "<manifest:manifest/>")
        book.writestr("content.xml", f'<table:table table:name="sizes">{cells}</table:table>')
    sizes.to_csv(tmp_path / "sizes.csv", index=False)
    sheet, text = (load(f"table:{tmp_path}/sizes.{suffix}") for suffix in ("ods", "csv"))
    assert sheet.train_inputs.equal(text.train_inputs) and sheet.train_targets.equal(text.train_targets)


@pytest.mark.parametrize("units", ["m2,$", ",$", "-,-,$", ",,[k€]", "%,$/m2", "m2,kg,EUR"])
def test_a_row_of_units_is_dropped_however_few_columns_have_one(tmp_path, units):
    names = ["area", "weight", "price"][-len(units.split(",")) :]
    rows = [",".join(str(1.5 * k + j) for j in range(len(names))) for k in range(50)]
    (tmp_path / "units.csv").write_text("\n".join([",".join(names), units, *rows]), encoding="utf-8")
    data = load(f"table:{tmp_path / 'units.csv'}")
    assert data.table.target == "price" and len(data.train_targets) + len(data.test_targets) == 50
    assert "1 line above the table left out" in data.table.notes
