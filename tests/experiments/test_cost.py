"""What runs took, counted again from the records alone."""

from pathlib import Path

import pytest

from aldsgd.support.commands import topics
from experiments.report.inventory import commands
from tests.helpers.second import listing, records

ROOT = Path(__file__).parents[2] / "results"


@pytest.fixture(scope="module")
def files() -> dict[str, dict]:
    """key -> what is recorded of a run."""
    return records(ROOT)


def test_the_list_of_commands_says_what_each_took(files):
    rows = commands(ROOT).rows
    assert len(rows) == sum(1 + len(scripts) for scripts in topics().values())
    shown = rows.set_index("command").loc["`python -m experiments.studies.leader_choice.leaders`"]
    keys = {entry["key"] for entry in listing(ROOT, "leaders")["runs"]}
    taken = sum(files[key]["extra"]["seconds_total"] for key in keys)
    assert shown["time"] == f"{taken / 60:.0f} min"
