"""What the pages say about the replication, computed a second time from the committed logs."""

from pathlib import Path

import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.logs import final_values
from experiments.study.catalogue import load_log

RESULTS = Path(__file__).parents[2] / "results"
METROPOLIS = "D-PSGD, Metropolis weights"


def worst_accuracies(name):
    """Return the worst worker's final accuracy in percent, with one row per seed and one column per method."""
    log = pd.read_csv(RESULTS / "experiments" / f"{name}.mid.csv")
    final = log[log["worker"].isna() & (log["epoch"] == 20)]
    accuracies = 100 * final.pivot(index="seed", columns="label", values="worst_accuracy")
    return accuracies.rename(columns=lambda label: label.removesuffix(" (On equal terms)"))


def test_no_gain_passes_the_preregistered_rule():
    accuracies = worst_accuracies("replication")
    assert accuracies.dropna().index.tolist() == list(range(10, 20))
    baseline = accuracies.pop("D-PSGD")
    p_values = {method: stats.ttest_rel(accuracies[method], baseline).pvalue for method in accuracies}
    assert len(p_values) == 3
    # Holm's procedure rejects nothing if the smallest p value fails its first step.
    assert 0.05 / 3 < min(p_values.values()) == p_values[METROPOLIS] < 0.05

    table = paper_tables.table("replication", RESULTS)
    assert table.rows["replicates"][1:].tolist() == ["no"] * 3
    for method, p_value in p_values.items():
        assert table.cell(method, "p value").value == pytest.approx(p_value)


def test_all_runs_of_the_replication_share_one_engine_and_one_clean_commit():
    records = [run.meta for run in final_values(load_log("replication", RESULTS, "mid", full=True))["run"]]
    assert len(records) == 40
    assert {record["extra"]["engine"] for record in records} == {"fused"}
    assert len({record["environment"]["commit"] for record in records}) == 1
    assert all(record["environment"]["clean"] for record in records)


@pytest.mark.parametrize("variant", ["weak leaders", "printed order"])
def test_the_variants_are_slightly_less_accurate_with_fresh_seeds(variant):
    first = worst_accuracies("doubts")[f"AL-DSGD, three graphs, {variant}"].mean()
    fresh = worst_accuracies("replication")[f"AL-DSGD, {variant}"].mean()
    assert 0 < first - fresh < 1


@pytest.mark.parametrize("label", ["D-PSGD", "AL-DSGD, three graphs"])
def test_the_earlier_fused_engine_is_not_more_accurate_than_plain_torch(label):
    runs = final_values(load_log("doubts", RESULTS, "mid"))
    by_engine = runs[runs["label"] == label].groupby("engine")["worst"]
    assert by_engine.count().to_dict() == {"fused": 5, "loop": 5}
    assert by_engine.mean()["fused"] <= by_engine.mean()["loop"]


def test_dpsgd_learns_faster_with_metropolis_weights_for_every_seed():
    log = pd.read_csv(RESULTS / "experiments" / "replication.mid.csv")
    speeds = log[log["worker"].isna() & (log["epoch"] < 20)].pivot_table("mean_accuracy", "seed", "label")
    assert (speeds[f"{METROPOLIS} (On equal terms)"] > speeds["D-PSGD (On equal terms)"]).sum() == 10
