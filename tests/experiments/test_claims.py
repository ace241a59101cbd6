"""CLAIMS.md: what each verdict needs, intervals by hand, what is not measured, and that the file is current."""

import math
import shutil
import subprocess
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.support.statistics import Interval
from baselines.discovery import VARIANTS
from experiments.main_result import trials
from experiments.report.claim_verdicts import verdict_table
from experiments.report.claims import Measure, covers, judge
from experiments.study.catalogue import load_log
from tests.helpers.made_up_runs import write_curve
from tests.helpers.second import records

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
UP, DOWN, OPEN = Interval(0.03, 0.01, 5), Interval(-0.03, 0.01, 5), Interval(0.01, 0.02, 5)
METHODS = ("D-PSGD", "D-PSGD (released schedule)", "MATCHA", "AL-DSGD, three graphs")
FEW = Interval(0.03, 0.001, 4)


def store(root, name, preset, values, seeds=5, dataset="cifar10", suffix=""):
    """Made-up runs: ``values`` is label -> (worst, averaged, mean at two epochs) for seed 0; +0.01 a seed."""
    entries = []
    for label, (worst, averaged, first, last) in values.items():
        for seed in range(seeds):
            config = {"dataset": dataset, "model": "mlp", "workers": 8, "graph": "paper:53.8", "epochs": 2,
                      "graphs": 1, **VARIANTS[label].changes, "seed": seed, "made": name}  # fmt: skip
            noise = 0.01 * seed + (0.001 * (seed - 2) if "three graphs" in label else 0)
            ends = {"worst_accuracy": worst + noise, "averaged_accuracy": averaged + noise}
            means = {1: first + noise, 2: last + noise}
            write_curve(root, config, [{"epoch": epoch, "mean_accuracy": means[epoch], **ends} for epoch in means])
            entries.append((label + suffix, seed, config))
    write_experiment(root, name, preset, entries)


def made_up(root, preset="cpu", seeds=5):
    values = dict.fromkeys(METHODS, (0.20, 0.60, 0.30, 0.60))
    values["AL-DSGD, three graphs"] = (0.256, 0.621, 0.35, 0.62)
    values["D-PSGD (released schedule)"] = (0.10, 0.55, 0.30, 0.50)
    store(root, "final_accuracy_extended", preset, values, seeds, suffix=", CIFAR-10")
    store(root, "convergence_extended", preset, values, seeds)


@pytest.mark.parametrize(
    ("interval", "preset", "word"),
    [
        (UP, "paper", "confirmed"), (DOWN, "paper", "refuted"), (OPEN, "paper", "no difference found"),
        (UP, "cpu", "at cpu scale: better"), (DOWN, "cpu", "at cpu scale: worse"),
        (OPEN, "cpu", "at cpu scale: no difference found"), (FEW, "paper", "open: 4 of 5 seeds"),
        (Interval(math.nan, math.nan, 5), "mid", "diverged"),
        (UP, "smoke", "smoke: no conclusion"), (UP, None, "not measured"), (None, "paper", "not measured"),
    ],
)  # fmt: skip
def test_what_a_verdict_needs(interval, preset, word):
    assert judge(Measure("", interval), preset) == word


def test_the_points_that_are_claimed_change_no_word():
    for real, word in ((OPEN, "no difference found"), (UP, "better"), (DOWN, "worse")):
        assert judge(Measure("", real, claimed=5.8), "mid") == f"at mid scale: {word}"


def test_what_is_counted_confirms_or_refutes_at_any_scale():
    for word in ("confirmed", "refuted"):
        measure = Measure("", shown="so many", counted=word)
        assert judge(measure, "cpu") == judge(measure, "paper") == word
        assert judge(measure, "theory") == f"{word} on this problem"
    assert judge(Measure("", shown="not reached"), "mid") == "not testable at this scale"


def test_fewer_bytes_are_better():
    less = Measure("", DOWN, None, unit="% of the bytes")
    assert judge(less, "paper") == "confirmed" and judge(less._replace(real=UP), "cpu") == "at cpu scale: worse"


def test_the_interval_reaches_the_claimed_points_or_not():
    assert covers(Measure("", Interval(0.05, 0.006, 5), claimed=5.5)) == "yes"
    assert covers(Measure("", Interval(0.03, 0.01, 5), claimed=5.5)) == "no"
    assert covers(Measure("", FEW, claimed=2.1)) == covers(Measure("", UP, None)) == "-"


def verdicts(root):
    """Claim -> its verdict and its evidence in the table of CLAIMS.md."""
    return {claim[2:4]: (verdict, evidence) for claim, verdict, evidence, _ in verdict_table(root).text[1:]}


def test_runs_with_small_networks_decide_no_claim(tmp_path):
    made_up(tmp_path)
    assert verdicts(tmp_path) == {f"C{number}": ("Not measured.", "") for number in range(1, 9)}


def evidence_rows(root):
    return {name: cells for name, *cells in paper_tables.table("claim_evidence", root).text[1:]}


def test_numbers_by_hand(tmp_path):
    made_up(tmp_path)
    evidence = evidence_rows(tmp_path)
    # Deviations of -0.002 to 0.002 have the standard deviation sqrt(2.5) 0.001; 2.776 of it over sqrt(5) is 0.00196.
    averaged = ["+2.10 ± 0.20 points", "yes", "at cpu scale: better", "+7.10 ± 0.20 points"]
    assert evidence["C1: AL-DSGD, three graphs, CIFAR-10"] == averaged
    # The interval ends just below the announced 5.8.
    assert evidence["C2: AL-DSGD, three graphs, CIFAR-10"][:2] == ["+5.60 ± 0.20 points", "no"]
    # The mean worker: 0.62 - 0.60.
    assert evidence["C1: AL-DSGD, three graphs, CIFAR-10, mean worker"][0] == "+2.00 ± 0.20 points"
    # (0.35 + 0.62) / 2 - (0.30 + 0.60) / 2 = 0.035
    assert evidence["C7: AL-DSGD, three graphs, minus D-PSGD"][0] == "+3.50 ± 0.20 points"


@pytest.mark.parametrize(
    "al_dsgd, control, verdict",
    [
        (0.918, 0.918, "Reproduces under the baseline that we infer, and comes from reconnecting the workers."),
        (0.918, 0.870, "Reproduces under the baseline that we infer, and comes from the leaders."),
        (0.890, 0.878, "Partly reproduces under the baseline that we infer."),
        (0.865, 0.865, "Does not reproduce under the baseline that we infer."),
    ],
)
def test_c1_and_c2_take_their_verdict_from_the_three_runs_at_the_papers_scale(tmp_path, al_dsgd, control, verdict):
    earlier_verdicts = []
    for trial, worst, mean in zip(trials("paper"), (0.86, al_dsgd, control), (0.90, 0.92, 0.92), strict=False):
        earlier_verdicts.append(verdicts(tmp_path)["C2"][0])
        ends = {"epoch": 200, "mean_accuracy": mean, "worst_accuracy": worst}
        write_curve(tmp_path, trial.config.but(seed=0).record(), [ends])
    assert earlier_verdicts == ["Not measured.", "Not measured.", verdict.partition(",")[0].rstrip(".") + "."]
    found = verdicts(tmp_path)
    assert found["C1"][0] == found["C2"][0] == verdict
    assert "+2.00" in found["C1"][1] and f"{100 * (al_dsgd - 0.86):+.2f}" in found["C2"][1]


def test_rates_come_from_the_theory_with_their_problem(tmp_path):
    made_up(tmp_path)
    (tmp_path / "theory").symlink_to(ROOT / "results" / "theory")
    settled = pd.read_csv(ROOT / "results" / "theory" / "floor.csv").query("problem == 'logistic'")
    own = settled.query("method == 'AL-DSGD on D-PSGD'").set_index("eta")
    (small, large), half = sorted(own.index)[:2], own["high"] - own["mean"]
    weights = large / (large - small), small / (large - small)
    limit = weights[0] * own["mean"][small] - weights[1] * own["mean"][large]
    width = ((weights[0] * half[small]) ** 2 + (weights[1] * half[large]) ** 2) ** 0.5
    word = "confirmed" if limit - width <= 0 else "refuted"
    result, _, verdict, _ = evidence_rows(tmp_path)["C4: AL-DSGD on D-PSGD, non-convex logistic regression"]
    assert result.endswith(f"{own['mean'][small]:.2g} at {small:g}; limit {limit:.2g} ± {width:.1g}")
    assert verdict == f"{word} on this problem"


def test_c4_counts_the_tests_of_each_setting_that_was_run(tmp_path):
    shutil.copytree(ROOT / "results" / "theory", tmp_path / "theory")
    assert "6 of 6" in verdicts(tmp_path)["C4"][1]
    (tmp_path / "theory" / "theory_floor_matcha.json").unlink()
    assert "3 of 3" in verdicts(tmp_path)["C4"][1]


def test_the_word_confirmed_needs_the_paper_preset_and_five_seeds(tmp_path):
    made_up(tmp_path / "paper", "paper")
    made_up(tmp_path / "few", "paper", seeds=4)
    speed = "C7: AL-DSGD, three graphs, minus D-PSGD"
    assert evidence_rows(tmp_path / "paper")[speed][2] == "confirmed"
    assert evidence_rows(tmp_path / "few")[speed][2] == "open: 4 of 5 seeds"


def test_a_folder_without_runs_is_rejected(tmp_path, capsys):
    # A mistyped folder must not become a list of claims of which nothing is measured.
    for root in (tmp_path, tmp_path / "typo"):
        assert (
            paper_tables.main(
                ["--results", str(root), "--table", "claim_verdicts", "--out", str(tmp_path / "CLAIMS.md")]
            )
            == 2
        )
        assert capsys.readouterr().err.count("\n") == 1 and not (tmp_path / "CLAIMS.md").exists()


def test_a_damaged_list_is_not_called_unmeasured(tmp_path, capsys):
    made_up(tmp_path)
    (tmp_path / "experiments" / "convergence_extended.json").write_text("half of a li")
    assert paper_tables.main(["--results", str(tmp_path), "--table", "claim_evidence"]) == 2
    error = capsys.readouterr().err
    assert "convergence_extended.json is damaged" in error and error.count("\n") == 1


def test_a_damaged_table_of_the_theory_is_not_called_unmeasured(tmp_path, capsys):
    made_up(tmp_path)
    shutil.copytree(ROOT / "results" / "theory", tmp_path / "theory")
    (tmp_path / "theory" / "floor.csv").write_text("half of a ta")
    assert (
        paper_tables.main(
            ["--results", str(tmp_path), "--table", "claim_verdicts", "--out", str(tmp_path / "CLAIMS.md")]
        )
        == 2
    )
    error = capsys.readouterr().err
    assert "floor.csv is not the file" in error and error.count("\n") == 1


@pytest.mark.filterwarnings("ignore:.*damaged or gone")
def test_some_of_the_runs_are_called_some(tmp_path):
    made_up(tmp_path)
    load_log("convergence_extended", tmp_path)["run"].iloc[-1].csv.unlink()
    listed = 5 * len(METHODS)
    assert f"1 of {listed} planned runs is missing" in paper_tables.table("claim_evidence", tmp_path).caption


def test_a_run_is_found_by_its_fields_whatever_its_label(tmp_path):
    """Labels of a list are display: every other spelling gives the same numbers."""
    made_up(tmp_path)
    before = evidence_rows(tmp_path)
    for path in (tmp_path / "experiments").iterdir():
        path.write_text(path.read_text().replace('"label": "', '"label": "my '))
    assert evidence_rows(tmp_path) == before


def test_the_committed_list_is_what_the_runs_say():
    text = (ROOT / "CLAIMS.md").read_text(encoding="utf-8")
    assert text == paper_tables.renew(text, ROOT / "results")


@pytest.fixture(scope="module")
def environments():
    """Key of each committed run -> where it was made."""
    return {key: record["environment"] for key, record in records(ROOT / "results").items()}


def test_committed_runs_were_made_from_a_clean_tree(environments):
    assert environments and [name for name, made in environments.items() if made["clean"] is not True] == []


def test_committed_runs_name_a_commit_of_this_repository(environments):
    if not (ROOT / ".git").exists():
        pytest.skip("not a git checkout")
    shallow = subprocess.run(["git", "rev-parse", "--is-shallow-repository"], cwd=ROOT, capture_output=True, text=True)
    if shallow.stdout.strip() == "true":
        pytest.skip("a shallow clone does not have the commits")
    for commit in {made["commit"] for made in environments.values()}:
        subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, check=True)
