"""Claims C6 and C7 with the paper's network: the table, the figure and the rows of CLAIMS.md."""

import re
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import MissingRuns
from aldsgd.records.store import RunStore
from experiments import final_accuracy, main_result
from experiments.report.claim_verdicts import verdict_table
from experiments.report.named import Numbers
from figures.report import full_size_curves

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


def record(root, *, seed=0, **curves):
    """Record the eight runs with 1 GB per epoch. A curve has the accuracies at four epochs; None omits the run."""
    for name, key in KEYS.items():
        if (curve := curves.get(name, USUAL_CURVE)) is None:
            continue
        with RunStore(root).writer(CONFIGS[key].but(seed=seed).record(), {}) as writer:
            for epoch, accuracy in zip((50, 100, 150, 200), curve, strict=True):
                columns = {f"{worker}_accuracy": accuracy / 100 for worker in ("mean", "best", "averaged")}
                columns |= {"worst_accuracy": 0.1, "logical_bytes": epoch * 10**9}
                writer.append([{"epoch": epoch, "step": epoch, **columns}])
            writer.finish()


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
        ((50, 78, 80, 72), ["100", "never"], "No saving", "1.00 to inf times"),
        ((50, 50, 50, 50), ["never", "never"], "No saving", "1.00 to inf times"),
    ],
)
def test_bytes_are_saved_only_if_the_accuracy_stays_above_the_target(curve, cells, verdict, ratio, tmp_path):
    record(tmp_path, sparse_al_dsgd=curve)
    assert table_lines(tmp_path)[list(KEYS).index("sparse_al_dsgd")][-2:] == cells
    outcome, evidence, _ = judged("C6", tmp_path)
    assert outcome.startswith(verdict) and f"sends {ratio}" in evidence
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


def test_other_seeds_are_not_used(tmp_path):
    record(tmp_path, seed=1)
    with pytest.raises(MissingRuns, match="need seed 0"):
        table_lines(tmp_path)


def committed_curves(keys=KEYS):
    """Return name -> the rows that summarize all workers, read with pandas alone."""
    paths = {name: path for name, key in keys.items() for path in (RESULTS / "runs").glob(f"*-{key}.csv")}
    return {name: pd.read_csv(path).query("worker.isna()").set_index("epoch") for name, path in paths.items()}


def test_the_table_agrees_with_the_committed_logs():
    expected = []
    for name, curve in committed_curves().items():
        accuracy, sent = curve["mean_accuracy"], curve["logical_bytes"] / 1e9
        if name.endswith("baseline"):
            target = 0.95 * accuracy[200]
        # The report says that every run stays above its target from the first evaluation after epoch 100.
        assert accuracy[accuracy < target].index.max() == 100
        averages = [f"{100 * curve[f'{worker}_accuracy'].mean():.1f}" for worker in ("mean", "worst", "averaged")]
        (path,) = (RESULTS / "runs").glob(f"*-{KEYS[name]}.csv")
        loss = pd.read_csv(path).query("worker >= 0")["train_loss"].mean()
        expected.append([*averages, f"{loss:.3f}", f"{sent[accuracy >= target].min():.0f}", f"{sent[105]:.0f}"])
    assert [line[2:] for line in table_lines(RESULTS)] == expected


def test_the_late_gain_is_an_average_over_the_last_ten_evaluations():
    curves = committed_curves()
    gains = 100 * (curves["al_dsgd"] - curves["control"]).loc[list(range(155, 201, 5)), "worst_accuracy"]
    assert Numbers(RESULTS).text("late gain over the control") == f"{gains.mean():+.2f}"


def test_the_reports_statements_on_speed_and_bytes_hold():
    curves = committed_curves()
    for ours, base in (("al_dsgd", "baseline"), ("sparse_al_dsgd", "sparse_baseline"), ("on_matcha", "matcha")):
        difference = curves[ours] - curves[base]
        lead = difference["mean_accuracy"]
        assert lead.mean() > 0
        assert (lead.loc[:100].sum() > lead.loc[105:].sum()) == (base == "matcha")
        assert (difference["train_loss"].mean() < 0) == (base == "sparse_baseline")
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
    for (_, points), curve in zip(drawn, committed_curves().values(), strict=True):
        assert points["value"].tolist() == pytest.approx(2 * (100 * curve["mean_accuracy"]).tolist())
