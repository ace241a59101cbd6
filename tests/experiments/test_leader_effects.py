"""The figure of all comparisons leaves no pair out, and agrees with the tables."""

from pathlib import Path

import pandas as pd
import pytest

from aldsgd.records.store import RunStore
from aldsgd.support.statistics import verdict
from experiments.report.paper import batchnorm
from experiments.report.paper.leader_effects import count_verdicts, find_effects
from experiments.running.configuration import from_record
from experiments.settings import MID
from figures.report.leader_effects import draw
from tests.helpers.made_up_runs import write_run

ROOT = Path(__file__).parents[2]


@pytest.fixture(scope="module")
def effects():
    return find_effects(ROOT / "results")


def test_every_run_with_a_twin_without_leaders_is_shown_once(effects):
    runs = {run.key: run for run in RunStore(ROOT / "results").runs() if run.config["dataset"].startswith("cifar")}
    expected = []
    for run in (run for run in runs.values() if run.key not in batchnorm.KEYS):  # which repeat recorded runs
        if run.config["method"] == "aldsgd" and not run.config.get("validation"):
            if twin := runs.get(from_record(run.config).but(method=run.config["core"]).key):
                expected.append(run.final["worst_accuracy"] - twin.final["worst_accuracy"])
    shown = [gain for effect in effects if effect.same_learning_rate for gain in effect.gains.values()]
    assert len(shown) > 300 and sorted(shown) == pytest.approx(sorted(expected))


def test_the_first_gains_and_their_replication_are_separate_rows(effects):
    weak = {effect.replication: effect.interval for effect in effects if "weak leaders" in effect.label}
    assert (weak[False].n, verdict(weak[False])) == (5, "better")
    assert weak[True].n == 10 and not verdict(weak[True])


def test_the_committed_figure_has_the_current_values_under_distinct_names(effects):
    data = pd.read_csv(ROOT / "figures/generated/leader_effects.source.csv")
    means = data.groupby(["comparison", "method"])["value"].mean()
    assert sorted(means) == pytest.approx(sorted(100 * effect.interval.mean for effect in effects))


def test_a_comparison_with_a_diverged_run_is_neither_better_nor_worse(tmp_path):
    for seed in range(5):
        write_run(tmp_path, MID.but(method="dpsgd", seed=seed), [0.5] * 8)
        write_run(tmp_path, MID.but(method="aldsgd", seed=seed), [0.6 + seed / 100] * 8, diverged=seed == 4)
    assert count_verdicts(tmp_path) == "better in 0 and worse in 0 of 1 (1 with a diverged run)"
    draw(tmp_path, tmp_path)
    assert pd.read_csv(tmp_path / "leader_effects.source.csv")["value"].isna().tolist() == [False] * 4 + [True]
