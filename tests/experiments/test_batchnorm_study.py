"""The study of whether C6 and C7 depend on BatchNorm, computed a second time from the committed log."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from aldsgd.records.listings import read_experiment, write_list
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from experiments.report.paper.batchnorm import (
    AL_DSGD,
    BASELINE,
    COMPARISON,
    CONTROL,
    KEYS,
    statistics_table,
    three_runs,
)
from experiments.settings import PAPER
from paper_tables import table
from tests.helpers.made_up_runs import write_curve

RESULTS = Path(__file__).parents[2] / "results"


@pytest.fixture(scope="module")
def log():
    """The rows of the whole network, indexed by label, seed and epoch."""
    rows = pd.read_csv(RESULTS / "experiments" / "convergence_extended.mid.csv", dtype={"key": str})
    rows = rows[(rows["condition"] == COMPARISON) & rows["worker"].isna()]
    return rows.set_index(["label", "seed", "epoch"]).sort_index()


def interval(values):
    return values.mean(), stats.t.ppf(0.975, len(values) - 1) * stats.sem(values)


def test_the_runs_are_the_preregistered_ones_and_share_their_engine(log):
    assert set(log["key"]) == KEYS and len(log) == 3 * 5 * 20
    assert log[["mean_accuracy", "fresh_mean_accuracy"]].notna().all(axis=None)
    runs = RunStore(RESULTS).found(KEYS).values()
    assert {(run.meta["extra"]["engine"], run.meta["environment"]["clean"]) for run in runs} == {("fused", True)}


@pytest.mark.parametrize(("statistics", "prefix"), [("own", ""), ("re-estimated", "fresh_")])
def test_the_table_follows_from_the_log(log, statistics, prefix):
    accuracy, sent = log[f"{prefix}mean_accuracy"].unstack(), log["logical_bytes"].unstack()
    average = 100 * accuracy.mean(axis=1)
    is_below = accuracy < 0.95 * accuracy.loc[BASELINE, 20].mean()
    first_epoch = (is_below * accuracy.columns).max(axis=1).add(1).clip(upper=20)
    megabytes = pd.Series({run: sent.loc[run, epoch] / 1e6 for run, epoch in first_epoch.items()})
    behind = (log[f"{prefix}averaged_accuracy"] - log[f"{prefix}worst_accuracy"]).unstack()
    expected = {
        "lag": interval(100 * behind.loc[AL_DSGD, 1:10].mean(axis=1)),
        "lead over the baseline": interval(average[AL_DSGD] - average[BASELINE]),
        "lead over the control": interval(average[AL_DSGD] - average[CONTROL]),
        "extra MB": interval(megabytes[AL_DSGD] - megabytes[BASELINE]),
    }

    shown = table("lagging_statistics", RESULTS)
    for column, values in expected.items():
        found = shown.cell(statistics, column).value
        np.testing.assert_allclose((found.mean, found.half_width), values, atol=1e-9)
    is_faster, saves_bytes = np.subtract(*expected["lead over the control"]) > 0, sum(expected["extra MB"]) < 0
    assert (shown.cell(statistics, "leaders faster (C7)") == "yes") == is_faster
    assert (shown.cell(statistics, "saves bytes (C6)") == "yes") == saves_bytes


def test_a_folder_from_before_the_study_is_told_what_to_train(tmp_path):
    entry = read_experiment(RESULTS, "convergence_extended.mid")["runs"][0]
    RunStore(tmp_path).add(RunStore(RESULTS).found([entry["key"]])[entry["key"]])
    write_list(tmp_path, "convergence_extended", "mid", [entry])
    with pytest.raises(ConfigError, match="convergence --details"):
        table("lagging_statistics", tmp_path)


def test_the_saving_with_own_statistics_is_as_small_as_the_report_says(log):
    accuracy, megabytes = log["mean_accuracy"].unstack(), log["logical_bytes"].unstack()[11] / 1e6
    is_above = (accuracy >= 0.95 * accuracy.loc[BASELINE, 20].mean()).loc[[BASELINE, AL_DSGD]]
    assert is_above.loc[:, 11:].all(axis=None) and not is_above[10].any()
    assert {*megabytes[BASELINE].round()} == {8056}
    assert {*megabytes[AL_DSGD].round()} == {*megabytes[CONTROL].round()} == {8055}
    sent = log["logical_bytes"].unstack()[[4, 8, 12, 16, 20]]  # these epochs end with a period of the rotation
    assert (sent.loc[AL_DSGD] > sent.loc[BASELINE]).all(axis=None)


def test_full_size_runs_with_both_kinds_are_reported_without_a_verdict(tmp_path):
    for run in RunStore(RESULTS).found(KEYS).values():
        run.lay_out(tmp_path / "runs")
    assert len(statistics_table(tmp_path).rows) == 2
    for seed, also in enumerate([(), ("fresh",), ("fresh",)]):
        for label, config in three_runs(PAPER.but(seed=seed)).items():
            lead = 0.01 * seed * (label == AL_DSGD)
            rows = []
            for epoch, mean in {50: 0.5, 100: 0.6, 150: 0.9, 200: 0.9}.items():
                row = {"epoch": epoch, "logical_bytes": epoch * 10**6, "averaged_accuracy": mean + lead}
                row |= {"mean_accuracy": mean + lead, "worst_accuracy": mean + lead - 0.2 * (epoch <= 100)}
                fresh = {"mean": mean + 2 * lead, "worst": mean - 0.05, "averaged": mean}
                rows.append(row | {f"fresh_{name}_accuracy": value for name, value in fresh.items() if also})
            write_curve(tmp_path, config.record(), rows, also)
    own, fresh = statistics_table(tmp_path).text[3:]
    assert own == ["own, full size", "20.0 ± 0.0", *["+1.50 ± 6.35"] * 2, "no verdict", "+0 ± 0", "no verdict"]
    assert fresh[:3] == ["re-estimated, full size", "5.0 ± 0.0", "+3.00 ± 12.71"]


def test_the_leaders_harm_is_significant_in_the_first_runs_and_not_in_their_repetition(log):
    first = pd.read_csv(RESULTS / "experiments" / "main_result_extended.mid.csv").query("worker.isna()")
    first = first[first["label"].str.endswith("A and B")].set_index(["label", "seed", "epoch"])["worst_accuracy"]
    al_dsgd, control = (first[label] for label in sorted(first.index.unique("label")))
    repeated = log["worst_accuracy"][AL_DSGD] - log["worst_accuracy"][CONTROL]
    shown = table("repetition", RESULTS)
    for epoch in (19, 20):
        for column, gains in {"first runs": al_dsgd - control, "repetition": repeated}.items():
            found = shown.cell(f"AL-DSGD minus control, epoch {epoch}", column).value
            assert (found.mean, found.half_width) == pytest.approx(interval(100 * gains[:, epoch]))
            assert (found.high < 0) == (column == "first runs")
    assert "the first runs used loop, and the repetition used fused" in shown.caption
