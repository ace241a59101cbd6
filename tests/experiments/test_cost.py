"""What runs took, counted again from the records alone."""

from pathlib import Path

import pytest

from aldsgd.support.commands import topics
from experiments.report.inventory import commands, cost
from tests.helpers.second import listing, records

ROOT = Path(__file__).parents[2] / "results"


@pytest.fixture(scope="module")
def files() -> dict[str, dict]:
    """key -> what is recorded of a run."""
    return records(ROOT)


@pytest.mark.long
def test_hours_are_those_of_the_records_and_no_run_counts_twice(files):
    rows = {row["experiment"]: row for row in cost(ROOT).rows.to_dict("records")}
    counted: set[str] = set()
    for name in sorted({path.name.partition(".")[0] for path in (ROOT / "experiments").glob("*.json*")}):
        keys = {entry["key"] for entry in listing(ROOT, name)["runs"]} & set(files)
        new = [files[key]["extra"]["seconds_total"] for key in keys - counted]
        counted |= keys
        row = rows[f"`{name}`"]
        assert row["not in a row above"].value == len(new)
        assert row["hours of those"].value == pytest.approx(sum(new) / 3600)
        assert 0 < row["seconds a run, least"].value <= row["median"].value
    assert counted


def test_the_list_of_commands_says_what_each_took(files):
    rows = commands(ROOT).rows
    assert len(rows) == sum(1 + len(scripts) for scripts in topics().values())
    shown = rows.set_index("command").loc["`python -m experiments.studies.other_methods.field`"]
    keys = {entry["key"] for entry in listing(ROOT, "field")["runs"]}
    taken = sum(files[key]["extra"]["seconds_total"] for key in keys)
    assert shown["time"] == f"{taken / 60:.0f} min"
