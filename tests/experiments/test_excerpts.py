"""The small tables of docs/findings.md are cells of the large ones, and its words are theirs."""

from functools import cache
from pathlib import Path

import pytest

import paper_tables
from aldsgd.support.errors import ConfigError
from aldsgd.tables.layouts import to_csv
from experiments.report.excerpts import EXCERPTS

RESULTS = Path(__file__).resolve().parents[2] / "results"
table = cache(paper_tables.table)


def cells(name: str) -> dict[str, dict[str, str]]:
    """row -> column -> what stands there."""
    frame = table(name, RESULTS).rows
    head, rows = list(frame), [list(map(str, row)) for row in frame.to_numpy().tolist()]
    return {first: dict(zip(head[1:], others, strict=True)) for first, *others in rows}


@pytest.mark.long
@pytest.mark.parametrize("name", EXCERPTS)
def test_every_row_and_column_shows_something(name):
    found = cells(name)
    assert list(found) == list(EXCERPTS[name].rows)
    columns = [[row[column] for row in found.values()] for column in EXCERPTS[name].columns]
    assert all(set(shown) > {"-"} or "-" not in shown for shown in (*map(dict.values, found.values()), *columns))


def test_cells_are_those_of_the_table_they_are_cut_out_of():
    sparsity, momentum = (table(name, RESULTS).rows for name in ("sparsity", "momentum"))
    sparse = sparsity[(sparsity["level"] == "38.5 %") & (sparsity["graphs"].astype(str) == "3")].iloc[0]
    shown = cells("found_sparse")["from leaders, on three graphs in turn"]
    assert shown["sparse: 5 links"] == str(sparse["leaders, on D-PSGD"])
    first = momentum.set_index("momentum").loc["AL-DSGD, three graphs, first grid"]
    shown = cells("found_rates")["momentum, D-PSGD's grid too short"]
    assert [shown["difference"], shown["AL-DSGD's rate"]] == [str(first["worst, less D-PSGD's"]), "0.32"]
    assert table("sparsity", RESULTS).cell("nobody", "graphs") is None
    with pytest.raises(ConfigError, match="there is no column 'typo'; there are: level, graphs, "):
        table("sparsity", RESULTS).cell("38.5 %, 3", "typo")


def test_a_column_is_found_by_its_name_whatever_its_title_says():
    momentum, row = table("momentum", RESULTS), "AL-DSGD, three graphs"
    own = momentum.cell(row, "worst gain")
    assert own is momentum.cell(row, "worst, less D-PSGD's") and "±" in str(own)
    renamed = momentum._replace(rows=momentum.rows.rename(columns={"worst, less D-PSGD's": "gain of the worst"}),
                                titles=momentum.titles | {"worst gain": "gain of the worst"})  # fmt: skip
    assert renamed.cell(row, "worst gain") is own and renamed.text[0][5] == "gain of the worst"


@pytest.mark.parametrize("name", EXCERPTS)
def test_only_rows_and_columns_that_exist_are_reworded(name):
    entry = EXCERPTS[name]
    assert set(entry.shown) <= {entry.head, *entry.rows, *entry.columns}
    head, *rows = table(name, RESULTS).text
    assert len(set(head)) == len(head) and len({row[0] for row in rows}) == len(rows)


def test_readers_see_new_wording_while_pages_and_csv_keep_the_released_names():
    rates = table("found_rates", RESULTS)
    released = rates.cell("step decay, both at D-PSGD's", "D-PSGD's rate")
    assert str(released) == "0.4"
    assert rates.cell("step decay, both at D-PSGD's learning rate", "D-PSGD's learning rate") is released
    assert rates.text[0] == ["schedule and tuning", "AL-DSGD's learning rate", "D-PSGD's learning rate", "difference"]
    assert to_csv(rates).split("\n")[1].startswith("rates,AL-DSGD's rate,D-PSGD's rate,")
    momentum = table("momentum", RESULTS)
    assert momentum.text[0][0] == "configuration" and "worst worker, minus D-PSGD" in momentum.text[0]
    assert table("momentum.mid", RESULTS).text[0][0] == "configuration"
    header = to_csv(momentum).split("\n")[1]
    assert header.startswith("momentum,seeds,") and "worst, less D-PSGD's, mean" in header


def test_the_answers_of_the_page_are_those_of_its_tables():
    """What it says in words, where other runs could change them."""

    def said(name: str, row: str) -> set[str]:
        return {text.rpartition(" ")[2] for text in cells(name)[row].values() if "±" in text}

    assert "better" not in said("found_sixteen", "leaders on one graph") | said(
        "found_sixteen", "leaders on three graphs"
    )
    assert "better" not in said("found_recipes", "leaders on one graph") | said(
        "found_recipes", "leaders on three graphs"
    )
    assert said("found_unlike", "all-reduce") == {"better"}
