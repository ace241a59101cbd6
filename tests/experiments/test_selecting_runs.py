"""Selecting runs by a misspelled field, or averaging over several labels, is an error and never a wrong number."""

from pathlib import Path

import pytest

from aldsgd.support.errors import ConfigError
from experiments.report.runs import Experiment

RESULTS = Path(__file__).resolve().parents[2] / "results"


@pytest.fixture(scope="module")
def runs():
    return Experiment(RESULTS, "quickstart")


def test_a_misspelled_field_is_rejected(runs):
    with pytest.raises(ConfigError, match="no field 'metod'; did you mean 'method'"):
        runs.select(metod="dpsgd")
    with pytest.raises(ConfigError, match="no field 'epoch'; did you mean 'epochs'"):
        runs.field("epoch")


def test_an_option_of_another_method_selects_nothing(runs):
    dpsgd = runs.select(method="dpsgd")
    assert dpsgd and not dpsgd.select(c1=0.3) and not dpsgd.select(tau=8)


def test_an_interval_needs_one_label(runs):
    with pytest.raises(ConfigError, match=f"have {len(runs.labels)} labels"):
        runs.interval("mean")
    values = runs.first.values("mean").values()
    assert runs.first.interval("mean").mean == pytest.approx(sum(values) / len(values))
