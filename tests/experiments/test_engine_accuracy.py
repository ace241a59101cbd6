"""The comparison of the fused engine with plain PyTorch, computed a second time from the committed logs."""

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.records.store import RunStore
from experiments.report.paper.engine_accuracy import find_pairs

RESULTS = Path(__file__).parents[2] / "results"
RETRAINED = RESULTS / "retrained" / "runs"


def final_rows(path):
    log = pd.read_csv(path, dtype={"key": str})
    return log[log["worker"].isna() & (log["epoch"] == 20)]


def measure(log):
    """Return the final accuracies and the speed (the mean accuracy before the last epoch) of one run, in percent."""
    summary = log[log["worker"].isna()].set_index("epoch")
    return 100 * pd.Series(
        {
            "worst": summary.loc[20, "worst_accuracy"],
            "averaged": summary.loc[20, "averaged_accuracy"],
            "speed": summary.loc[:19, "mean_accuracy"].mean(),
        }
    )


@pytest.fixture(scope="module")
def retrained_runs():
    """The key and the measures of each run with the fused engine, indexed by learning rate and seed."""
    rows = []
    for path in RETRAINED.glob("*.json"):
        config = json.loads(path.read_text(encoding="utf-8"))["config"]
        key = path.stem.rpartition("-")[2]
        measures = measure(pd.read_csv(path.with_suffix(".csv")))
        rows.append({"lr": config["lr"], "seed": config["seed"], "key": key, **measures})
    return pd.DataFrame(rows).set_index(["lr", "seed"]).sort_index()


@pytest.fixture(scope="module")
def pairs(retrained_runs):
    """The worst worker's final accuracy in percent with each engine, indexed by learning rate and seed."""
    originals = (
        final_rows(RESULTS / "experiments" / "final_accuracy_extended.mid.csv").groupby("key")["worst_accuracy"].first()
    )
    plain = 100 * retrained_runs["key"].map(originals)
    assert plain.notna().all()
    return pd.DataFrame({"plain": plain, "fused": retrained_runs["worst"]})


def test_the_pairs_are_the_preregistered_ones(pairs):
    assert pairs.index.tolist() == [(learning_rate, seed) for learning_rate in (0.4, 0.8) for seed in range(5)]
    records = RunStore(RETRAINED.parent).runs()
    assert len(find_pairs(RESULTS)) == len(records) == 10
    assert {(run.config["method"], run.config["graphs"]) for run in records} == {("dpsgd", 3)}
    assert {run.meta["environment"]["commit"][:8] for run in records} == {"081bf4e5"}
    assert all(run.meta["environment"]["clean"] for run in records)


@pytest.mark.parametrize("row", ["0.4", "0.8", "all"])
def test_the_table_shows_the_paired_difference_and_its_interval_includes_zero(pairs, row):
    selected = pairs if row == "all" else pairs.loc[float(row)]
    low, high = stats.ttest_rel(selected["fused"], selected["plain"]).confidence_interval()
    assert low < 0 < high
    shown = paper_tables.table("engine_accuracy", RESULTS).cell(row, "difference").value
    assert (shown.mean - shown.half_width, shown.mean + shown.half_width) == pytest.approx((low, high))


def test_half_of_the_pairs_differ_by_more_than_one_point(pairs):
    assert ((pairs["fused"] - pairs["plain"]).abs() > 1).sum() == 5


def test_the_retrained_runs_end_about_halfway_between_the_first_runs_and_the_replication(pairs):
    first, retrained = pairs.loc[0.8, ["plain", "fused"]].mean()
    replication = final_rows(RESULTS / "experiments" / "replication.mid.csv")
    fresh = 100 * replication.loc[replication["label"] == "D-PSGD (On equal terms)", "worst_accuracy"].mean()
    assert 1 / 3 < (retrained - first) / (fresh - first) < 2 / 3


@pytest.mark.parametrize(
    ("experiment", "label", "learning_rate", "quantity", "sign", "significant"),
    [
        ("doubts", "AL-DSGD, three graphs, weak leaders", 0.8, "worst", +1, False),
        ("doubts", "AL-DSGD, three graphs, printed order", 0.8, "worst", +1, False),
        ("doubts", "AL-DSGD, three graphs, weak leaders", 0.4, "worst", +1, True),
        ("doubts", "AL-DSGD, three graphs, printed order", 0.4, "worst", +1, True),
        ("doubts", "AL-DSGD, three graphs", 0.8, "worst", -1, False),
        ("doubts", "AL-DSGD, three graphs", 0.8, "averaged", -1, False),
        ("doubts", "AL-DSGD, three graphs, rate 0.8", 0.8, "worst", -1, True),
        ("final_accuracy_extended", "AL-DSGD, three graphs, D-PSGD's rate", 0.4, "worst", -1, True),
        ("doubts", "AL-DSGD, three graphs, rate 0.8", 0.8, "speed", -1, False),
        ("final_accuracy_extended", "AL-DSGD, three graphs, D-PSGD's rate", 0.4, "speed", -1, False),
        ("doubts", "AL-DSGD, three graphs, weak leaders", 0.8, "speed", +1, False),
        ("doubts", "AL-DSGD, three graphs, printed order", 0.8, "speed", +1, True),
    ],
)
def test_the_reports_comparisons_with_the_retrained_runs(
    retrained_runs, experiment, label, learning_rate, quantity, sign, significant
):
    log = pd.read_csv(RESULTS / "experiments" / f"{experiment}.mid.csv")
    log = log[log["label"] == label]
    retrained = retrained_runs.loc[learning_rate, quantity]
    al_dsgd = [measure(log[log["seed"] == seed])[quantity] for seed in retrained.index]
    test = stats.ttest_rel(al_dsgd, retrained)
    assert sign * test.statistic > 0
    assert (test.pvalue < 0.05) == significant


@pytest.mark.parametrize(
    "label",
    [
        "ablation: weights only, cifar10, 53.8 %, on equal terms",
        "ablation: force only, cifar10, 53.8 %, on equal terms",
        "ablation: best worker only, cifar10, 53.8 %, on equal terms",
        "final_accuracy: D-PSGD, cifar10, 53.8 %, on equal terms, without rotation",
    ],
)
def test_the_small_effects_of_the_ablation_are_significant_only_against_the_first_runs(pairs, label):
    ends = final_rows(RESULTS / "experiments" / "paper_grid.mid.csv")
    accuracies = 100 * ends[ends["label"] == label].sort_values("seed")["worst_accuracy"]
    assert stats.ttest_rel(accuracies, pairs.loc[0.4, "plain"]).pvalue < 0.05
    assert stats.ttest_rel(accuracies, pairs.loc[0.4, "fused"]).pvalue > 0.05


def test_two_runs_of_the_same_engine_are_not_a_pair(tmp_path):
    shutil.copytree(RETRAINED, tmp_path / "runs")
    shutil.copytree(RETRAINED, tmp_path / "retrained" / "runs")
    assert find_pairs(tmp_path).empty


@pytest.mark.parametrize("variant", ["weak leaders", "printed order"])
def test_the_gentler_variants_beat_the_first_runs_of_dpsgd_at_the_lower_learning_rate(pairs, variant):
    log = pd.read_csv(RESULTS / "experiments" / "doubts.mid.csv")
    log = log[log["label"] == f"AL-DSGD, three graphs, {variant}"]
    dpsgd = pairs.loc[0.4, "plain"]
    test = stats.ttest_rel([measure(log[log["seed"] == seed])["worst"] for seed in dpsgd.index], dpsgd)
    assert test.statistic > 0
    assert test.pvalue < 0.05
