"""The frame of runs and the paired gain, against values computed by hand."""

import math

import pytest

from aldsgd.records.listings import write_experiment
from aldsgd.support.errors import ConfigError
from experiments.study.listed import listed_results, results_of
from tests.helpers.recorded_tables import network_row, record

T2 = 4.302652729749462  # the 97.5 % point of Student's t with 2 degrees of freedom
WORST = {"D-PSGD": {0: 0.5, 1: 0.6, 2: 0.7, 3: 0.1}, "MATCHA": {2: 0.73, 1: 0.62, 0: 0.51}}


@pytest.fixture
def results(tmp_path):
    entries = [
        record(tmp_path, label, seed, [network_row(worst, 0.8, 0.9, 1.0, 1)])
        for label, values in WORST.items()
        for seed, worst in values.items()
    ]
    write_experiment(tmp_path, "mine", "cpu", [*entries, ("never run", 0, entries[0][2] | {"lr": 7})])
    return listed_results(tmp_path, "mine")


def test_a_list_gives_a_row_for_each_label_and_the_frame_one_for_each_run(results):
    assert [row.label for row in results.rows] == [*WORST, "never run"] and results.labels == [*WORST]
    assert (len(results), results.num_missing) == (7, 1)
    assert results.frame.set_index(["label", "seed"])["worst"].to_dict() == {
        (label, seed): worst for label, values in WORST.items() for seed, worst in values.items()
    }
    assert results.select(seed=3).labels == ["D-PSGD"] and len(results.select(seed=0)) == 2


def test_a_gain_pairs_the_shared_seeds(results):
    found = results.of("MATCHA").less(results.of("D-PSGD"), "worst")
    assert (found.n, found.mean, found.half_width) == pytest.approx((3, 0.02, T2 * 0.01 / math.sqrt(3)))
    assert results.of("never run").less(results.of("D-PSGD"), "worst") is None
    assert results_of([]).frame["worst"].empty


def test_a_diverged_seed_is_not_skipped(results):
    def diverging(run):
        return math.nan if run.config["seed"] == 0 else run.final["worst_accuracy"]

    assert math.isnan(results.of("MATCHA").less(results.of("D-PSGD"), diverging).mean)


def test_a_seed_is_never_counted_twice(results):
    with pytest.raises(ConfigError, match="counted twice"):
        results_of(("one", seed, run) for _, seed, run in results)
