"""How flatness is measured: on functions with known barriers, and the script from its smoke preset to its table."""

import sys
from types import SimpleNamespace

import pytest
import torch

from aldsgd.support.errors import ConfigError
from aldsgd.theory.trajectories import barrier, rise
from experiments.shared import theory_common
from experiments.studies.robustness import flat
from experiments.studies.robustness.flat import flat as table


def test_the_barrier_is_between_the_two_furthest_and_above_the_line_between_them():
    hill = SimpleNamespace(loss=lambda x: 3 - x.square().sum() + x[0])
    models = torch.tensor([[-1.0, 0.0], [0.5, 0.0], [1.0, 0.0]])
    # From 1 to 3 over the line 1 + 2 s: the hill is 1 higher in the middle.
    assert barrier(hill, models) == pytest.approx((1.0, 2.0))


def test_a_rise_is_that_of_a_sphere_of_a_twentieth_of_the_norm():
    model = torch.tensor([3.0, 4.0])
    bowl = SimpleNamespace(loss=lambda x: (x - model).square().sum())
    assert rise(bowl, model, 0) == pytest.approx((0.05 * 5) ** 2, rel=1e-5)


def test_the_script_and_its_table(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "argv", ["flat", "--preset", "smoke", "--seeds", "0", "--results", str(tmp_path)])
    theory_common.main(vars(flat))
    found = table(tmp_path)
    assert found.rows["flat"].tolist() == ["D-PSGD"] and "no conclusion" in found.caption
    with pytest.raises(ConfigError, match=r"python -m experiments\.studies\.robustness\.flat"):
        table(tmp_path / "nothing")
