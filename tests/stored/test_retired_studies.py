"""Runs of studies that only version 0.11 can train still open, print and plot.

The stored logs are two rows and two seeds of that version's own. Those of ``gossip_diloco`` name a model and a dataset
whose module no longer exists.
"""

from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd import read_results
from aldsgd.support.commands import find
from figures.all import draw

RESULTS = Path(__file__).parents[1] / "released" / "ecce4d4a" / "retired"
STUDIES = ("faults", "gossip_diloco", "language", "staleness")


def final_rows(name: str) -> pd.DataFrame:
    """Return the last summary row of each run, read without the project's code."""
    log = pd.read_csv(RESULTS / "experiments" / f"{name}.cpu.csv")
    return log[log["worker"].isna()].groupby("key").tail(1)


@pytest.mark.parametrize("name", STUDIES)
def test_the_runs_open_whole(name):
    assert find(name) is None
    stored = pd.read_csv(RESULTS / "experiments" / f"{name}.cpu.csv")
    log = read_results(RESULTS, name)
    assert len(log) == len(stored) and set(log["key"]) == set(stored["key"])


@pytest.mark.parametrize("name", STUDIES)
def test_the_table_has_the_recorded_accuracies(name):
    table = paper_tables.table(name, RESULTS)
    means = 100 * final_rows(name).groupby("label")["mean_accuracy"].mean()
    assert sorted(table.row_names) == sorted(means.index)
    for label, mean in means.items():
        assert table.cell(label, "mean worker").value.mean == pytest.approx(mean)


@pytest.mark.long
def test_each_study_gets_a_figure(tmp_path):
    written = draw(RESULTS, tmp_path)
    assert {path.name for path in written} == {f"{name}.{kind}" for name in STUDIES for kind in ("pdf", "png")}
