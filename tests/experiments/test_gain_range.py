"""The five verdicts on the range of gains and its causes, computed a second time in exact arithmetic from the logs."""

import re
from fractions import Fraction
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.graphs import paper_graph
from aldsgd.graphs.weights import matcha_weights
from aldsgd.records.listings import MissingRuns
from experiments import sparsity
from experiments.report.claim_verdicts import CLAIMS
from experiments.report.paper.connectivity import predicted_accuracies
from experiments.report.paper.full_size import TRIALS
from experiments.studies.robustness import causes
from experiments.study.catalogue import load_log
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
#: The full-size runs, numbered as in docs/preregistration.md.
KEYS = {6: "7768a220d7cb", 7: "e93202e3444d", 8: "2a98bac35607", 9: "992a4413f15c"}
FULL_SIZE = {trial.config.key: trial.config for trial in sparsity.trials("paper")}
#: The rows of the script causes, in its order.
SMALL = dict(zip(("matcha", "rotation", "leaders", "dpsgd", "exchanged"), causes.trials("mid"), strict=True))
QUESTIONS = {
    "sparsest": "Does AL-DSGD improve MATCHA on the sparsest graph?",
    "upper end": "Does the upper end reproduce?",
    "curve": "Does the curve predict the gains?",
    "rotation": "Is a gain over MATCHA due to rotation?",
    "connectivity": "Is connectivity alone enough?",
}
PENDING = "No verdict yet"


def record_full_size(root, means):
    """Record run number -> mean accuracy in percent. The worst worker's gain differs from that of the mean."""
    for number, mean in means.items():
        spread = 0.3 if number in (6, 8) else 0.01
        accuracies = [mean - 7 * spread, *[mean + spread] * 7]
        write_run(root, FULL_SIZE[KEYS[number]], [each / 100 for each in accuracies])


def record_small(root, worst):
    """Record row -> the worst worker's accuracy in percent, for each seed. All other workers have 90 %."""
    for name, accuracies in worst.items():
        for seed, accuracy in enumerate(accuracies):
            write_run(root, SMALL[name].config.but(seed=seed), [accuracy / 100, *[0.9] * 7])


def final_accuracies(root, key, epoch):
    """Return each worker's last test accuracy in percent, from the run's own log or from a packed one."""
    logs = [pd.read_csv(path) for path in root.glob(f"runs/*-{key}.csv")]
    for path in (*root.glob("experiments/causes.mid.csv"), *root.glob("experiments/main_result_extended.mid.csv")):
        if key in path.read_text(encoding="utf-8"):
            logs.append(pd.read_csv(path, dtype={"key": str}).query("key == @key"))
    if not logs:
        return None
    rows = logs[0].query("epoch == @epoch and worker >= 0")
    assert len(rows) == 8
    return [Fraction(round(10000 * accuracy), 100) for accuracy in rows["test_accuracy"]]


def full_size_verdicts_from_logs(root):
    runs = {number: final_accuracies(root, key, 200) for number, key in KEYS.items()}
    gains = {
        number: (sum(runs[number]) - sum(runs[number - 1])) / 8
        for number in (7, 9)
        if runs[number] and runs[number - 1]
    }
    found = dict.fromkeys(("sparsest", "upper end", "curve"), PENDING)
    if 7 in gains:
        found["sparsest"] = "Yes" if gains[7] >= 1.5 else "No" if gains[7] < 1 else "Undecided"
    if 9 in gains:
        found["upper end"] = "Yes" if 4.5 <= gains[9] <= 6.5 else "No"
    if len(gains) == 2:
        is_close = abs(gains[7] - Fraction("3.3")) <= 1 and abs(gains[9] - Fraction("5.6")) <= 1
        found["curve"] = "Yes" if is_close else "No"
    return found


def small_verdicts_from_logs(root):
    worst = {}
    for name, trial in SMALL.items():
        runs = [final_accuracies(root, trial.config.but(seed=seed).key, 20) for seed in range(5)]
        if all(runs):
            worst[name] = sum(map(min, runs)) / 5
    found = dict.fromkeys(("rotation", "connectivity"), PENDING)
    if {"matcha", "rotation", "leaders"} <= worst.keys():
        rotation, whole = worst["rotation"] - worst["matcha"], worst["leaders"] - worst["matcha"]
        found["rotation"] = (
            "There is no gain to explain" if whole <= 0 else "Yes" if 5 * rotation >= 4 * whole else "No"
        )
    if {"dpsgd", "exchanged"} <= worst.keys():
        found["connectivity"] = "Yes" if worst["exchanged"] - worst["dpsgd"] > 3 else "No"
    return found


def outcomes(text):
    """Return the first words of the answer to each question that the text has."""
    found = {name: re.search(rf"{re.escape(question)} ([^.:]+)", text) for name, question in QUESTIONS.items()}
    return {name: match[1] for name, match in found.items() if match}


def verdicts(script, root):
    return " ".join(script.STUDY.verdicts(load_log(script.STUDY.name, root, script.STUDY.verdict_preset)))


@pytest.mark.parametrize(
    ("question", "means", "expected"),
    [
        ("sparsest", {6: 88, 7: 89.5}, "Yes"),
        ("sparsest", {6: 88, 7: 89.49}, "Undecided"),
        ("sparsest", {6: 88, 7: 89}, "Undecided"),
        ("sparsest", {6: 88, 7: 88.99}, "No"),
        ("upper end", {8: 87, 9: 91.49}, "No"),
        ("upper end", {8: 87, 9: 91.5}, "Yes"),
        ("upper end", {8: 87, 9: 93.5}, "Yes"),
        ("upper end", {8: 87, 9: 93.51}, "No"),
        ("curve", {6: 88, 7: 90.3, 8: 87, 9: 91.6}, "Yes"),
        ("curve", {6: 88, 7: 92.3, 8: 87, 9: 93.6}, "Yes"),
        ("curve", {6: 88, 7: 90.29, 8: 87, 9: 92.6}, "No"),
        ("curve", {6: 88, 7: 91.3, 8: 87, 9: 93.61}, "No"),
        ("curve", {6: 88, 7: 91.3, 9: 92.6}, PENDING),
    ],
)
def test_each_full_size_verdict_follows_its_rule_at_the_thresholds(tmp_path, question, means, expected):
    record_full_size(tmp_path, means)
    printed = outcomes(verdicts(sparsity, tmp_path))
    assert printed == full_size_verdicts_from_logs(tmp_path)
    assert printed[question] == expected


@pytest.mark.parametrize(
    ("question", "worst", "expected"),
    [
        ("rotation", {"matcha": [60] * 5, "rotation": [66, 67, 68, 69, 70], "leaders": [70] * 5}, "Yes"),
        ("rotation", {"matcha": [60] * 5, "rotation": [66, 67, 68, 69, 69.99], "leaders": [70] * 5}, "No"),
        ("rotation", {"matcha": [60] * 5, "rotation": [70] * 5, "leaders": [60] * 5}, "There is no gain to explain"),
        ("rotation", {"matcha": [60] * 5, "rotation": [70] * 4, "leaders": [70] * 5}, PENDING),
        ("connectivity", {"dpsgd": [67] * 5, "exchanged": [70, 70, 70, 70, 70.01]}, "Yes"),
        ("connectivity", {"dpsgd": [67] * 5, "exchanged": [70] * 5}, "No"),
    ],
)
def test_each_verdict_on_a_cause_follows_its_rule_at_the_thresholds(tmp_path, question, worst, expected):
    record_small(tmp_path, worst)
    printed = outcomes(verdicts(causes, tmp_path))
    assert printed == small_verdicts_from_logs(tmp_path)
    assert printed[question] == expected


def test_a_diverged_run_gives_no_verdict_on_a_cause(tmp_path):
    record_small(tmp_path, {"dpsgd": [67] * 5, "exchanged": [80] * 4})
    write_run(tmp_path, SMALL["exchanged"].config.but(seed=4), [0.8] * 8, diverged=True)
    assert "enough? No verdict: a run of authors' D-PSGD (matchings exchanged) diverged." in verdicts(causes, tmp_path)


def test_further_seeds_do_not_change_a_verdict(tmp_path):
    record_small(tmp_path, {"dpsgd": [67] * 6, "exchanged": [68] * 5 + [89]})
    results = causes.STUDY.load_log([tmp_path], "mid", seeds=range(6))
    assert outcomes(" ".join(causes.STUDY.verdicts(results)))["connectivity"] == "No"


def test_the_verdicts_state_the_mixing_weight_and_the_choice_of_the_level(tmp_path):
    record_full_size(tmp_path, {6: 88, 7: 91.3, 8: 87, 9: 92.6})
    text = verdicts(sparsity, tmp_path)
    assert f"α = {matcha_weights(paper_graph(38.5), 0.5).alpha:.3f}" in text
    assert "0.41 to 0.45" in text and "maximum" in text
    means = {number: pd.Series(predicted_accuracies(FULL_SIZE[key])).mean() for number, key in KEYS.items()}
    predicted = [f"{means[number] - means[number - 1]:.1f}" for number in (7, 9)]
    assert re.findall(r"predicted: ([\d.]+)", text) == predicted


def judged(claim, root):
    return [*CLAIMS.values()][int(claim[1]) - 1](root)[0]


def record_means(root, **means):
    """Record name of a full-size run -> the accuracy of all its workers, in percent."""
    for name, mean in means.items():
        write_run(root, TRIALS[name].config, [mean / 100] * 8)


@pytest.mark.parametrize(("gain", "words"), [(1.5, "it improves"), (1, "undecided"), (0.99, "does not improve")])
def test_claim_c8_has_a_verdict_for_each_level(tmp_path, gain, words):
    record_means(tmp_path, sparse_matcha=90, sparse_on_matcha=90.4, sparsest_matcha=88, sparsest_on_matcha=88 + gain)
    outcome, evidence = judged("C8", tmp_path)
    sparse, sparsest = outcome.split("disconnected")
    assert "does not improve" in sparse and words in sparsest
    assert re.findall(r"[+-][\d.]+", evidence) == ["+0.40", f"{gain:+.2f}"]


@pytest.mark.parametrize(
    ("gain", "words"), [(3.26, "The gain is larger"), (3.25, "Undecided"), (2.24, "The gain is not")]
)
def test_claim_c3_follows_its_rule_and_keeps_two_and_three_graphs_apart(tmp_path, gain, words):
    record_means(tmp_path, baseline=91, al_dsgd=92, medium_baseline=87, medium_al_dsgd=92)
    record_means(tmp_path, sparse_baseline=86, sparse_al_dsgd=86 + gain)
    outcome, evidence = judged("C3", tmp_path)
    assert outcome.startswith(words)
    assert [re.findall(r"\+\d\.\d\d", part) for part in evidence.split("three graphs")] == [
        ["+1.00", "+5.00"],
        [f"{gain:+.2f}"],
    ]


@pytest.mark.parametrize(
    ("number", "claim", "name"),
    [(7, "C8", "gain over MATCHA on the sparsest graph"), (9, "C3", "gain at the upper end")],
)
def test_the_pages_have_the_committed_gains(number, claim, name):
    results = ROOT / "results"
    baseline, al_dsgd = (final_accuracies(results, KEYS[each], 200) for each in (number - 1, number))
    gain = f"{float(sum(al_dsgd) - sum(baseline)) / 8:+.2f}"
    assert gain in judged(claim, results).evidence
    assert paper_tables.number(name, results) == gain


def test_a_quoted_gain_needs_both_runs(tmp_path):
    record_full_size(tmp_path, {7: 92})
    with pytest.raises(MissingRuns, match=r"38\.5 %"):
        paper_tables.number("gain over MATCHA on the sparsest graph", tmp_path)


def test_the_report_gives_the_three_full_size_verdicts():
    report = (ROOT / "docs" / "report.md").read_text(encoding="utf-8")
    expected = full_size_verdicts_from_logs(ROOT / "results")
    assert f"**{expected['sparsest'].lower()}** at 38.5 %" in report
    assert f"### Does the largest reported gain reproduce?\n\n**{expected['upper end']}**" in report
    assert ("**The curve predicts the gains**" in report) == (expected["curve"] == "Yes")


def test_the_questions_and_runs_are_the_preregistered_ones():
    page = (ROOT / "docs" / "preregistration.md").read_text(encoding="utf-8")
    assert all(text in page for text in [*KEYS.values(), *QUESTIONS.values()])
    configs = [trial.config for trial in SMALL.values()]
    assert [(each.method, each.graph, each.graphs) for each in configs] == [
        ("matcha", "paper:38.5", 1),
        ("matcha", "paper:38.5", 3),
        ("aldsgd", "paper:38.5", 3),
        ("dpsgd_released", "paper:100", 1),
        ("dpsgd_released", "paper:100:exchanged", 1),
    ]
    assert SMALL["leaders"].config.core == "matcha"


def test_the_scripts_print_the_independent_verdicts_on_the_committed_results(tmp_path):
    results = ROOT / "results"
    printed = [
        run_study(script, "--show", "--results", results, "--out", tmp_path).out for script in (sparsity, causes)
    ]
    expected = full_size_verdicts_from_logs(results) | small_verdicts_from_logs(results)
    assert outcomes(" ".join(" ".join(printed).split())) == expected
