"""The table of means over seeds, against values that are computed by hand."""

import io
import math

import pandas as pd
import pytest

from aldsgd.tables.layouts import to_csv
from aldsgd.tables.means import DIVERGED, GAIN, Column, mean_lines, table_of_lines


@pytest.fixture
def runs() -> pd.DataFrame:
    return pd.DataFrame(
        {
            "block": "Ring",
            "method": ["base"] * 3 + ["led"] * 3,
            "baseline": [""] * 3 + ["base"] * 3,
            "seed": [0, 1, 2] * 2,
            "diverged": False,
            "worst": [80.0, 81, 82, 82, 84, 86],
            "gain": [math.nan] * 3 + [0.02, 0.03, 0.04],
        }
    )


def test_means_have_students_interval(runs):
    table = table_of_lines(
        "Caption.", mean_lines(runs, {"worst": Column(interval=True, better="higher"), "gain": GAIN})
    )
    assert table.text[1:] == [
        ["**Ring (3 seeds)**", "", ""],
        ["base", "81.0 ± 2.5", ""],
        ["led", "84.0 ± 5.0 (best)", "+3.00 ± 2.48"],  # t = 4.303 for two degrees of freedom
    ]
    assert table.caption == "Caption."


@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (4, [["base", "81.0", ""], ["led", "1 of 3 diverged", "1 of 3 diverged"]]),
        (1, [["base", "1 of 3 diverged", ""], ["led", "84.0", "baseline diverged"]]),
    ],
)
def test_a_diverged_seed_leaves_no_mean(runs, run, expected):
    runs.loc[run, "diverged"] = True  # its numbers are finite
    table = table_of_lines("Caption.", mean_lines(runs, {"worst": Column(), "gain": GAIN}))
    assert table.text[2:] == expected and DIVERGED in table.caption
    numbers = pd.read_csv(io.StringIO(to_csv(table)), comment="#").iloc[run // 3]
    assert math.isnan(numbers["worst, mean"]) and numbers["worst"] == "1 of 3 diverged"


def test_no_seed_is_dropped_in_silence(runs):
    runs.loc[4, ["worst", "gain"]] = math.nan
    table = table_of_lines("", mean_lines(runs, {"worst": Column(is_cost=True), "gain": GAIN}))
    assert table.text[3] == ["led", "1 of 3 seeds miss it", "+3.00 ± 12.71 (n = 2)"]


def test_a_seed_counts_once(runs):
    with pytest.raises(ValueError, match="a seed twice"):
        table_of_lines("", mean_lines(pd.concat([runs, runs]), {"worst": Column()}))
