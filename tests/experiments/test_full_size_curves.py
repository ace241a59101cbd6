"""Claims C6 and C7 with the paper's network: the table, the figure and the rows of CLAIMS.md."""

import re
from functools import partial
from pathlib import Path
from statistics import fmean

import pandas as pd
import pytest

import paper_tables
from experiments import communication, convergence, final_accuracy, main_result
from experiments.report.claim_verdicts import verdict_table
from experiments.report.paper.full_size import FURTHER_SEEDS
from experiments.study.catalogue import load_log
from figures.report import full_size_curves
from paper_tables import number
from tests.helpers.made_up_runs import write_curve

pytestmark = pytest.mark.long

RESULTS = Path(__file__).parents[2] / "results"
#: In the order of the table.
KEYS = {
    "baseline": "808db88a413f",
    "al_dsgd": "b989406a4139",
    "control": "0188a46d9320",
    "every_edge": "2c3a581f7e86",
    "sparse_baseline": "6b4c5cdb07b3",
    "sparse_al_dsgd": "2ab7b2a6733d",
    "matcha": "1518570c26f4",
    "on_matcha": "953571d9008c",
}
CONFIGS = {
    trial.config.key: trial.config for script in (main_result, final_accuracy) for trial in script.trials("paper")
}
#: It sets the target to 76 %, and reaches it at epoch 150.
USUAL_CURVE = (50, 70, 80, 80)
MISSED = "1 of 1 seeds miss it"


def record(root, *, seed=0, **curves):
    """Record the eight runs with 1 GB per epoch. A curve has the accuracies at four epochs; None omits the run."""
    for name, key in KEYS.items():
        if (curve := curves.get(name, USUAL_CURVE)) is None:
            continue
        rows = [
            {"epoch": epoch, "mean_accuracy": accuracy / 100, "worst_accuracy": 0.1, "logical_bytes": epoch * 10**9}
            for epoch, accuracy in zip((50, 100, 150, 200), curve, strict=True)
        ]
        write_curve(root, CONFIGS[key].but(seed=seed).record(), rows)


def judged(claim, root):
    """Return the verdict, the evidence and the setting of a claim in the table of CLAIMS.md."""
    return next(cells for name, *cells in verdict_table(root).text[1:] if claim in name)


def table_lines(root):
    return paper_tables.table("full_size_curves", root).rows.map(str).to_numpy().tolist()


@pytest.mark.parametrize(
    ("curve", "cells", "verdict", "ratio"),
    [
        (USUAL_CURVE, ["150", "150"], "No saving", "1.00 times"),
        ((50, 78, 80, 80), ["100", "100"], "It saves bytes in 1 of 3", "0.67 to 1.00 times"),
        ((78, 70, 80, 80), ["50", "150"], "No saving", "1.00 times"),
        ((50, 78, 80, 72), ["100", MISSED], "No saving", "1.00 to inf times"),
        ((50, 50, 50, 50), [MISSED, MISSED], "No saving", "1.00 to inf times"),
    ],
)
def test_bytes_are_saved_only_if_the_accuracy_stays_above_the_target(curve, cells, verdict, ratio, tmp_path):
    record(tmp_path, sparse_al_dsgd=curve)
    assert table_lines(tmp_path)[list(KEYS).index("sparse_al_dsgd")][-2:] == cells
    outcome, evidence, _ = judged("C6", tmp_path)
    assert outcome.startswith(verdict) and f"sends {ratio}" in evidence
    assert "when the learning rate drops" not in evidence
    caption = paper_tables.table("paper_communication.paper", tmp_path).caption
    assert ("of AL-DSGD on authors' D-PSGD falls below it again" in caption) == (cells[0] != cells[1])


def test_a_base_algorithm_that_misses_the_target_is_behind(tmp_path):
    record(tmp_path, matcha=(50, 50, 50, 50))
    assert "saves bytes" in judged("C6", tmp_path)[0]


@pytest.mark.parametrize(("first", "average", "faster"), [(46, "69.0", True), (54, "71.0", False), (62, "73.0", False)])
def test_speed_is_compared_with_the_control(first, average, faster, tmp_path):
    record(tmp_path, al_dsgd=(54, 70, 80, 80), control=(first, 70, 80, 80))
    outcome, evidence, _ = judged("C7", tmp_path)
    assert re.findall(r"[\d.]+(?= %)", evidence) == ["71.0", average]
    assert outcome.startswith("No speed-up") != faster


def test_a_missing_run_has_no_row_and_gives_no_verdict(tmp_path):
    record(tmp_path, control=None, matcha=None, sparse_al_dsgd=None)
    assert len(table_lines(tmp_path)) == 5
    assert {judged(claim, tmp_path)[0] for claim in ("C3", "C6", "C7", "C8")} == {"Not measured."}


def test_speed_and_bytes_use_every_seed(tmp_path):
    """With seed 0 alone, the leaders would be faster, and AL-DSGD would save bytes."""
    record(tmp_path, al_dsgd=(54, 78, 80, 80))
    record(tmp_path, seed=1, al_dsgd=(40, 70, 70, 80))
    outcome, evidence, setting = judged("C7", tmp_path)
    assert outcome.startswith("No speed-up") and re.findall(r"[\d.]+(?= %)", evidence) == ["69.0", "70.0"]
    assert "2 seeds" in setting and judged("C6", tmp_path)[0] == "No saving."
    assert table_lines(tmp_path)[1][2:4] == ["2", "69.0"] and table_lines(tmp_path)[1][-2:] == ["150", "150"]
    for script, claim in ((convergence, "C7"), (communication, "C6")):
        answer = script.STUDY.verdicts(load_log(script.STUDY.name, tmp_path, "paper"))[0]
        assert answer.endswith("? " + " ".join(judged(claim, tmp_path)[:2]))


def committed_logs(key):
    """Return the log of each recorded seed, read with pandas alone."""
    keys = [CONFIGS[key].but(seed=seed).key for seed in (0, *FURTHER_SEEDS)] if key in CONFIGS else [key]
    return [pd.read_csv(path) for each in keys for path in (RESULTS / "runs").glob(f"*-{each}.csv")]


def by_seed(key):
    """Return each seed's rows that summarize all workers."""
    return [log.query("worker.isna()").set_index("epoch").select_dtypes("number") for log in committed_logs(key)]


def committed_curves(keys=KEYS):
    """Return name -> the mean curve over the seeds."""
    return {name: pd.concat(by_seed(key)).groupby("epoch").mean() for name, key in keys.items()}


def test_the_table_agrees_with_the_committed_logs():
    expected = []
    for name, curve in committed_curves().items():
        if name.endswith("baseline"):
            target = 0.95 * curve["mean_accuracy"][200]
        seeds = by_seed(KEYS[name])
        # The report says that every run stays above its target from the first evaluation after epoch 100.
        assert all(each["mean_accuracy"].loc[105:].min() >= target > each["mean_accuracy"][100] for each in seeds)
        averages = [f"{100 * curve[f'{worker}_accuracy'].mean():.1f}" for worker in ("mean", "worst", "averaged")]
        loss = pd.concat(committed_logs(KEYS[name])).query("worker >= 0")["train_loss"].mean()
        first = fmean(each["logical_bytes"][each["mean_accuracy"] >= target].min() for each in seeds)
        sent = [f"{each / 1e9:.0f}" for each in (first, curve["logical_bytes"][105])]
        expected.append([str(len(seeds)), *averages, f"{loss:.3f}", *sent])
    assert [line[2:] for line in table_lines(RESULTS)] == expected


def test_the_target_is_crossed_at_the_drop_and_other_targets_rank_the_methods_differently():
    def first_epoch_above(name, target):
        accuracy = by_seed(KEYS[name])[0]["mean_accuracy"]
        return accuracy[accuracy < target].index.max() + 5

    assert "All runs cross it when the learning rate drops" in judged("C6", RESULTS)[1]
    assert first_epoch_above("al_dsgd", 0.75) < first_epoch_above("baseline", 0.75)
    assert first_epoch_above("sparse_al_dsgd", 0.65) > first_epoch_above("sparse_baseline", 0.65)


def test_the_late_gain_and_the_leads_are_averages_over_evaluations():
    curves, numbers = committed_curves(), partial(number, root=RESULTS)
    gains = 100 * (curves["al_dsgd"] - curves["control"]).loc[list(range(155, 201, 5)), "worst_accuracy"]
    assert numbers("late gain over the control").startswith(f"{gains.mean():+z.2f} ± ")
    pairs = zip(by_seed(KEYS["al_dsgd"]), by_seed(KEYS["baseline"]), strict=True)
    leads = [100 * (ours - baseline)["mean_accuracy"] for ours, baseline in pairs]
    for name, last in (("leads", 200), ("early leads", 100)):
        assert re.findall(r"[+-][\d.]+", numbers(name)) == [f"{each.loc[:last].mean():+z.2f}" for each in leads]


def test_the_reports_statements_on_speed_and_bytes_hold():
    curves = committed_curves()
    for ours, base in (("al_dsgd", "baseline"), ("sparse_al_dsgd", "sparse_baseline"), ("on_matcha", "matcha")):
        assert (curves[ours] - curves[base])["mean_accuracy"].mean() > 0
    lead = (curves["on_matcha"] - curves["matcha"])["mean_accuracy"]
    assert lead.loc[:100].sum() > lead.loc[105:].sum()
    leaders = (curves["al_dsgd"] - curves["control"]).mean()
    assert (leaders[["mean_accuracy", "worst_accuracy", "averaged_accuracy"]] < 0).all() and leaders["train_loss"] > 0
    al_dsgd, matcha = curves["sparse_al_dsgd"].loc[200], curves["matcha"].loc[200]
    assert al_dsgd["mean_accuracy"] == pytest.approx(matcha["mean_accuracy"], abs=0.001)
    assert al_dsgd["logical_bytes"] < matcha["logical_bytes"] / 2


@pytest.mark.parametrize(
    "keys",
    [{"base": "7768a220d7cb", "al_dsgd": "e93202e3444d"}, {"base": "2a98bac35607", "al_dsgd": "992a4413f15c"}],
    ids=["MATCHA at 38.5 %", "the authors' D-PSGD at 69.2 %"],
)
def test_the_reports_statements_on_speed_and_bytes_also_hold_for_the_runs_outside_its_table(keys):
    base, al_dsgd = committed_curves(keys).values()
    assert al_dsgd["mean_accuracy"].mean() > base["mean_accuracy"].mean()
    assert al_dsgd["train_loss"].mean() < base["train_loss"].mean()  # both base algorithms isolate single workers
    target = 0.95 * base["mean_accuracy"][200]
    for curve in (base, al_dsgd):
        assert curve["mean_accuracy"][100] < target <= curve["mean_accuracy"].loc[105:].min()


def test_the_figure_draws_every_committed_curve_against_epochs_and_bytes(tmp_path):
    full_size_curves.draw(RESULTS, tmp_path)
    drawn = pd.read_csv(tmp_path / "full_size_curves.source.csv").groupby(["level", "method"], sort=False)
    for (_, points), key in zip(drawn, KEYS.values(), strict=True):
        values = [100 * value for curve in by_seed(key) for value in curve["mean_accuracy"]]
        assert points["value"].tolist() == pytest.approx(values)
