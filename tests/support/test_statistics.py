"""Intervals against closed forms, a hand-worked example and their own promise of coverage."""

import math

import numpy as np
import pytest
from scipy import stats

from aldsgd.logs import t_interval
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import (
    Interval,
    holm,
    mean_interval,
    p_value,
    paired_by_seed,
    paired_interval,
    position,
    verdict,
)


def test_hand_worked_example():
    # 1, 2, 3: mean 2, standard deviation 1, t_{0.975} with 2 degrees of freedom 4.302653, over sqrt(3).
    interval = mean_interval([1, 2, 3])
    assert interval.mean == 2 and interval.n == 3
    assert interval.half_width == pytest.approx(4.302652729911275 / math.sqrt(3), rel=1e-9)
    assert interval.low == pytest.approx(-0.484138, abs=1e-6)
    assert interval.high == pytest.approx(4.484138, abs=1e-6)


def test_two_values_closed_form():
    # With one degree of freedom t is Cauchy, so t_{0.975} = tan(0.475 pi); s / sqrt(2) = |a - b| / 2.
    assert mean_interval([0.0, 1.0]).half_width == pytest.approx(math.tan(0.475 * math.pi) / 2, rel=1e-10)


@pytest.mark.parametrize("n", [2, 5, 30])
def test_against_scipy_t(n):
    values = np.random.default_rng(n).normal(3, 2, n)
    low, high = stats.t.interval(0.95, n - 1, values.mean(), stats.sem(values))
    interval = mean_interval(values)
    assert (interval.low, interval.high) == pytest.approx((low, high), rel=1e-12)
    assert (interval.mean, interval.half_width) == t_interval(values)


def test_paired_is_the_interval_of_the_paired_t_test():
    a, b = np.random.default_rng(0).normal(0, 1, (2, 8))
    interval = paired_interval(a, b)
    assert (interval.low, interval.high) == pytest.approx(tuple(stats.ttest_rel(a, b).confidence_interval()))


def test_pairing_removes_what_the_seeds_share():
    seeds = np.array([0.1, 0.5, 0.9, 0.3, 0.7])
    assert paired_interval(seeds + 0.01, seeds).half_width < 1e-12 < mean_interval(seeds).half_width


def test_rounding_is_no_difference():
    a = [0.9, 0.8, 0.7, 0.6, 0.5]
    b = [value * (1 - 2.3e-16) for value in a]
    assert a != b
    assert paired_interval(a, b) == Interval(0.0, 0.0, 5) and verdict(paired_interval(a, b)) == ""
    assert paired_interval([1.0 + 1e-12], [1.0]).mean > 0
    assert math.isnan(paired_interval([math.nan, 1.0], [1.0, 1.0]).mean)


def test_coverage():
    values = np.random.default_rng(7).normal(0, 1, (4000, 5))
    covered = np.mean([abs(interval.mean) <= interval.half_width for interval in map(mean_interval, values)])
    assert 0.94 < covered < 0.96


def test_paired_by_seed_uses_the_shared_seeds_only():
    difference = paired_by_seed({0: 1.0, 1: 5.0, 9: 100.0}, {1: 2.0, 0: 0.5, 4: -7.0})
    assert difference == paired_interval([1.0, 5.0], [0.5, 2.0])
    assert difference.n == 2 and difference.mean == 1.75
    assert paired_by_seed({0: 1.0}, {1: 1.0}) is None
    with pytest.raises(ConfigError, match="for lists in the same order take paired_interval"):
        paired_by_seed([1.0, 5.0], [0.5, 2.0])


def test_single_and_non_finite_values():
    single = mean_interval([0.25])
    assert single.mean == 0.25 and single.n == 1 and math.isnan(single.half_width)
    assert math.isnan(mean_interval([1.0, math.nan, 2.0]).mean)
    assert mean_interval([1.0, math.inf]).mean == math.inf
    assert math.isnan(mean_interval([1.0, math.inf]).half_width)


@pytest.mark.parametrize("values", [[], [[1.0, 2.0]]])
def test_bad_input(values):
    with pytest.raises(ValueError, match="one value"):
        mean_interval(values)


def test_unpaired_input():
    with pytest.raises(ValueError, match="2 and 1"):
        paired_interval([1.0, 2.0], [1.0])


@pytest.mark.parametrize(
    ("mean", "half", "n", "word"),
    [
        (2.0, 1.0, 5, "better"),
        (-2.0, 1.0, 5, "worse"),
        (2.0, 1.0, 4, ""),  # too few seeds
        (2.0, 2.0, 5, ""),  # touches zero
        (-2.0, 2.0, 5, ""),
        (0.5, 1.0, 50, ""),
        (2.0, 0.0, 5, "better"),
        (0.0, 0.0, 5, ""),
        (math.nan, math.nan, 5, ""),
        (math.inf, math.nan, 5, ""),
    ],
)
def test_verdict(mean, half, n, word):
    opposite = {"better": "worse", "worse": "better", "": ""}
    assert verdict(Interval(mean, half, n)) == word
    assert verdict(Interval(mean, half, n), higher_is_better=False) == opposite[word]


def test_verdict_without_pairs():
    assert verdict(None) == ""


@pytest.mark.parametrize(
    "found, options, where",
    [
        (Interval(0.3, 0.1, 5), {}, "above"),
        (Interval(0.3, 0.1, 5), {"limit": 0.5}, "below"),
        (Interval(0.3, 0.1, 5), {"limit": 0.35}, "open"),
        (Interval(0.3, 0.1, 4), {}, "few"),
        (Interval(0.3, 0.1, 4), {"pairs": 3}, "above"),
        (Interval(0.3, float("nan"), 1), {"pairs": 0}, "few"),
        (None, {}, "few"),
    ],
)
def test_where_a_mean_lies(found, options, where):
    assert position(found, **options) == where


def test_p_values_and_holm_are_those_of_the_textbook():
    draws = np.random.default_rng(3)
    for n in (5, 9):
        a, b = draws.normal(size=n), draws.normal(size=n) + 0.4
        assert p_value(paired_interval(a, b)) == pytest.approx(stats.ttest_rel(a, b).pvalue, rel=1e-12)
    assert p_value(mean_interval([0.0, 0.0])) == 1 and p_value(mean_interval([2.0, 2.0])) == 0
    # Holm 1979: the smallest times m, the next times m - 1, never below one before it, never above one.
    assert holm({"a": 0.01, "b": 0.04, "c": 0.03, "d": 0.5}) == pytest.approx(
        {"a": 0.04, "c": 0.09, "b": 0.09, "d": 0.5}
    )
    assert holm({"a": 0.01, "b": 0.3}, tests=8) == pytest.approx({"a": 0.08, "b": 1.0})
    for order in ("ab?", "?ab", "a?b"):  # wherever a NaN stands
        found = holm({name: {"a": 0.01, "b": 0.02, "?": float("nan")}[name] for name in order})
        assert (found["a"], found["b"]) == pytest.approx((0.03, 0.04)) and np.isnan(found["?"])
