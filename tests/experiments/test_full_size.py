"""The four verdicts of the five further runs, computed a second time in exact arithmetic from the CSV logs."""

import re
from fractions import Fraction
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import MissingRuns
from experiments import communication, convergence, final_accuracy, main_result, sparsity
from experiments.report.paper.full_size import TRIALS, FullSizeRuns, fitted_accuracy
from experiments.report.paper.rules import PREDICTED
from experiments.study.catalogue import load_log
from figures.catalogue import draw_study
from figures.report import full_size_curves, group_size
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import recorded_table, run_study

ROOT = Path(__file__).parents[2]
KEYS = {1: "2c3a581f7e86", 2: "6b4c5cdb07b3", 3: "1518570c26f4", 4: "953571d9008c", 5: "2ab7b2a6733d"}
CONFIGS = {
    trial.config.key: trial.config
    for script in (main_result, final_accuracy, sparsity)
    for trial in script.trials("paper")
}
QUESTIONS = {
    "corrected": "Does correcting the baseline replace AL-DSGD?",
    "groups": "Does the size of a worker's connected group predict its accuracy?",
    "sparse": "Is the gain larger on the sparse graph (C3)?",
    "matcha": "Does AL-DSGD improve MATCHA (C8)?",
}


def by_group(single, pair, triple):
    return [pair, single, triple, triple, pair, single, triple, single]


def around(mean):
    """Eight accuracies whose mean differs from the worst, so that a rule cannot confuse the two."""
    return [mean - 0.7, *[mean + 0.1] * 7]


def record(root, runs):
    """Record the first three runs, and the given ones of the five (number -> each worker's accuracy in percent)."""
    for trial, accuracy in zip(main_result.trials("paper"), (0.87, 0.93, 0.929), strict=False):
        write_run(root, trial.config, [accuracy] * 8, megabytes=100)
    for number, accuracies in runs.items():
        write_run(root, CONFIGS[KEYS[number]], [each / 100 for each in accuracies], megabytes=350)


def verdicts_from_csvs(root):
    """The rules of docs/preregistration.md, from the workers' rows alone."""
    runs = {}
    for number, key in KEYS.items():
        for path in (root / "runs").glob(f"*-{key}.csv"):
            rows = pd.read_csv(path).query("epoch == 200 and worker >= 0").sort_values("worker")
            runs[number] = [Fraction(round(10000 * accuracy), 100) for accuracy in rows["test_accuracy"]]

    def mean(number, workers=range(8)):
        return sum(runs[number][worker] for worker in workers) / len(workers)

    found = dict.fromkeys(QUESTIONS, "No verdict yet")
    if 1 in runs:
        worst = min(runs[1])
        found["corrected"] = "Yes" if worst >= Fraction("92.4") else "No" if worst < Fraction("91.65") else "Undecided"
    if 2 in runs:
        bands = [((1, 5, 7), "80.8", "84.8"), ((0, 4), "86.4", "88.4"), ((2, 3, 6), "88.4", "90.4")]
        inside = all(Fraction(low) <= mean(2, workers) <= Fraction(high) for workers, low, high in bands)
        found["groups"] = "Yes" if inside else "No"
    if {2, 5} <= runs.keys():
        gain = mean(5) - mean(2)
        found["sparse"] = "Yes" if gain > 3.25 else "No" if gain < 2.25 else "Undecided"
    if {3, 4} <= runs.keys():
        gain = mean(4) - mean(3)
        found["matcha"] = "Yes" if gain >= 1.5 else "No" if gain < 1 else "Undecided"
    return found


def printed_text(root):
    studies = main_result.STUDY, final_accuracy.STUDY
    return "\n".join(line for study in studies for line in study.verdicts(load_log(study.name, root, "paper")))


def printed_verdicts(root):
    text = printed_text(root)
    return {name: re.search(rf"{re.escape(question)} ([^.:]+)", text)[1] for name, question in QUESTIONS.items()}


@pytest.mark.parametrize(
    ("question", "runs", "expected"),
    [
        ("corrected", {1: [92.4, *[94] * 7]}, "Yes"),
        ("corrected", {1: [92.39, *[94] * 7]}, "Undecided"),
        ("corrected", {1: [91.65, *[94] * 7]}, "Undecided"),
        ("corrected", {1: [91.64, *[94] * 7]}, "No"),
        ("groups", {2: by_group(80.8, 86.4, 88.4)}, "Yes"),
        ("groups", {2: by_group(84.8, 88.4, 90.4)}, "Yes"),
        ("groups", {2: [87.4, 78, 89.4, 89.4, 87.4, 83, 89.4, 87]}, "Yes"),  # the mean counts, not each worker
        ("groups", {2: by_group(80.79, 87.4, 89.4)}, "No"),
        ("groups", {2: by_group(82.8, 88.41, 89.4)}, "No"),
        ("groups", {2: by_group(82.8, 87.4, 90.41)}, "No"),
        ("sparse", {2: [86] * 8, 5: around(89.26)}, "Yes"),
        ("sparse", {2: [86] * 8, 5: around(89.25)}, "Undecided"),
        ("sparse", {2: [86] * 8, 5: around(88.25)}, "Undecided"),
        ("sparse", {2: [86] * 8, 5: around(88.24)}, "No"),
        ("sparse", {5: around(90)}, "No verdict yet"),
        ("matcha", {3: [91] * 8, 4: around(92.5)}, "Yes"),
        ("matcha", {3: [91] * 8, 4: around(92.49)}, "Undecided"),
        ("matcha", {3: [91] * 8, 4: around(92)}, "Undecided"),
        ("matcha", {3: [91] * 8, 4: around(91.99)}, "No"),
        ("matcha", {3: [91] * 8, 4: around(88)}, "No"),
    ],
)
def test_each_verdict_follows_its_rule_at_the_thresholds(tmp_path, question, runs, expected):
    record(tmp_path, runs)
    printed = printed_verdicts(tmp_path)
    assert printed == verdicts_from_csvs(tmp_path)
    assert printed[question] == expected
    assert ("withdraws" in printed_text(tmp_path)) == (printed["corrected"] == "No")


def test_the_committed_results_have_the_independent_verdicts():
    printed = printed_verdicts(ROOT / "results")
    assert printed == verdicts_from_csvs(ROOT / "results")
    assert "No verdict yet" not in printed.values()
    claims = (ROOT / "CLAIMS.md").read_text(encoding="utf-8")
    assert ("from reconnecting the workers" in claims) == (printed["corrected"] != "No")


def test_the_report_gives_the_verdict_on_each_question():
    report = (ROOT / "docs" / "report.md").read_text(encoding="utf-8")
    answers = dict(re.findall(r"^### (.+\?)\n\n\*\*(\w+)", report, re.MULTILINE))
    stated = {name: answers.get(question, "No verdict yet") for name, question in QUESTIONS.items()}
    assert stated == verdicts_from_csvs(ROOT / "results")


def test_the_questions_runs_and_predictions_are_the_preregistered_ones():
    page = (ROOT / "docs" / "preregistration.md").read_text(encoding="utf-8")
    assert all(text in page for text in [*KEYS.values(), *QUESTIONS.values()])
    assert {trial.config.key for trial in TRIALS.values()} == set(re.findall(r"`(\w{12})` \|", page))
    for size, (predicted, tolerance) in PREDICTED.items():
        assert f"| {size} | {predicted} ± {tolerance} |" in page
        assert round(fitted_accuracy(size), 1) == predicted


def test_a_seed_without_its_pair_decides_nothing(tmp_path):
    record(tmp_path, {})
    write_run(tmp_path, CONFIGS[KEYS[1]].but(seed=1), [0.93] * 8)
    assert printed_verdicts(tmp_path)["corrected"] == "No verdict yet"


def test_a_diverged_run_gives_no_verdict_and_no_number(tmp_path):
    """Its last accuracies are finite, and would pass the rule."""
    record(tmp_path, {2: [86] * 8, 3: [91] * 8, 4: around(92.5)})
    write_run(tmp_path, CONFIGS[KEYS[5]], [0.92] * 8, diverged=True)
    assert printed_verdicts(tmp_path) | {"groups": ""} == {
        "corrected": "No verdict yet",
        "groups": "",
        "sparse": "No verdict",
        "matcha": "Yes",
    }
    assert '"AL-DSGD" at 53.8 % diverged with seed 0' in printed_text(tmp_path)
    claims = paper_tables.table("claim_verdicts", tmp_path).rows["Verdict"]
    assert ["diverged" in claims[number - 1] for number in (1, 3, 6, 7)] == [False, True, True, False]
    assert paper_tables.table("full_size_curves", tmp_path).text[5][3:] == ["diverged"] * 6
    full_size_curves.draw(tmp_path, tmp_path)
    assert "diverged" in (tmp_path / "full_size_curves.caption.txt").read_text()


@pytest.fixture(scope="module")
def all_eight(tmp_path_factory):
    root = tmp_path_factory.mktemp("results")
    record(root, {1: around(93.5), 2: by_group(82, 87, 90), 3: around(92), 4: around(92.3), 5: around(92.25)})
    return root


def test_the_main_result_shows_the_corrected_baseline_and_its_bytes(all_eight, tmp_path):
    out = run_study(main_result, "--results", all_eight, "--out", tmp_path).out
    assert "has 92.80 % (AL-DSGD: 93.00 %), and it sends 3.5 times as many bytes" in " ".join(out.split())
    assert re.search(r"\| D-PSGD \(every edge\) +\| A +\|.* \+6\.50 \| +\+5\.80 \|", out)
    assert "D-PSGD (every edge)" in set(pd.read_csv(tmp_path / "main_result.paper.source.csv")["method"])
    assert "D-PSGD (every edge)" in set(paper_tables.table("main_headline", all_eight).rows["method"])
    assert "our correction of the baseline" in out


@pytest.mark.parametrize("script", [final_accuracy, convergence, communication], ids=lambda script: script.STUDY.name)
def test_the_four_sparse_runs_make_one_block_without_empty_rows(script, all_eight, tmp_path):
    out = run_study(script, "--preset", "paper", "--show", "--results", all_eight, "--out", tmp_path).out
    methods = re.findall(r"^\| ([A-Za][^|]*?) +\|", out, re.MULTILINE)
    assert methods == ["authors' D-PSGD", "AL-DSGD on authors' D-PSGD", "MATCHA", "AL-DSGD on MATCHA"]
    assert "\N{EN DASH}" not in out and "\nNotes: " in out
    assert "can be trained" not in out
    caption = recorded_table(script.STUDY, all_eight, "paper").caption
    assert "can be trained" not in caption
    assert out.splitlines()[-2].startswith("Not recorded yet")
    text = " ".join(out.split())
    assert ("is +6.00 points" in text and "gains +0.30 points" in text) == (script is final_accuracy)
    assert set(pd.read_csv(next(tmp_path.glob("*.source.csv")))["comparison"].dropna()) == {"as the authors compare"}


@pytest.mark.parametrize("recorded", [False, True])
def test_the_main_caption_defines_the_corrected_baseline_if_it_is_drawn(recorded, tmp_path):
    record(tmp_path, {1: around(93.5)} if recorded else {})
    draw_study(main_result.STUDY, tmp_path, tmp_path)
    caption = (tmp_path / "main_result.caption.txt").read_text()
    assert "The control is AL-DSGD without its leaders" in caption
    assert ("D-PSGD with every edge" in caption) == recorded


@pytest.mark.parametrize("seeds", [1, 2])
def test_a_caption_mentions_intervals_only_with_several_seeds(seeds, tmp_path):
    for number in (2, 5):
        for seed in range(seeds):
            write_run(tmp_path, CONFIGS[KEYS[number]].but(seed=seed), [0.8 + number * (seed + 1) / 100] * 8)
    draw_study(final_accuracy.STUDY, tmp_path, tmp_path)
    caption = (tmp_path / "paper_final_accuracy.caption.txt").read_text()
    assert ("interval" in caption) == (seeds > 1)


def test_the_table_of_the_corrected_baseline_has_worst_workers_and_relative_bytes(all_eight):
    rows = paper_tables.table("corrected_baseline", all_eight).rows.map(str)
    assert rows[["method", "worst worker", "bytes relative to AL-DSGD"]].to_numpy().tolist() == [
        ["AL-DSGD on authors' D-PSGD", "93.00", "1.0"],
        ["authors' D-PSGD (control)", "92.90", "1.0"],
        ["D-PSGD (every edge)", "92.80", "3.5"],
    ]


def test_the_table_of_group_sizes_has_each_prediction_beside_its_measurement(all_eight):
    assert paper_tables.table("group_size", all_eight).rows.map(str).to_numpy().tolist() == [
        ["1, 5 and 7", "1", "82.8", "2", "82.00"],
        ["0 and 4", "2", "87.4", "1", "87.00"],
        ["2, 3 and 6", "3", "89.4", "1", "90.00"],
    ]


@pytest.mark.parametrize(("name", "number"), [("corrected_baseline", 1), ("group_size", 2)])
def test_a_table_of_the_report_names_its_missing_run(name, number, tmp_path):
    record(tmp_path, {})
    with pytest.raises(MissingRuns, match=KEYS[number]):
        paper_tables.table(name, tmp_path)


def test_the_figure_has_the_mean_of_each_group_size(all_eight, tmp_path):
    group_size.draw(all_eight, tmp_path)
    values = pd.read_csv(tmp_path / "group_size.source.csv").set_index(["level", "group_size"])["value"]
    assert values["53.8 %"].to_dict() == pytest.approx({1: 82, 2: 87, 3: 90})
    assert values["100 %"].to_dict() == pytest.approx({2: 87, 6: 87, 8: 92.9})


def test_the_committed_figure_has_the_recorded_runs(tmp_path):
    group_size.draw(ROOT / "results", tmp_path)
    drawn, committed = (pd.read_csv(each / "group_size.source.csv") for each in (tmp_path, ROOT / "figures/generated"))
    pd.testing.assert_frame_equal(drawn, committed)


def test_each_recorded_full_size_run_has_the_stored_model_of_its_worst_worker():
    """Models of further seeds may be stored too."""
    stored, expected = {path.name for path in (ROOT / "results" / "models").iterdir()}, set()
    for key in {*CONFIGS, *(name.partition(".")[0][-12:] for name in stored)}:
        for path in (ROOT / "results" / "runs").glob(f"*-{key}.csv"):
            accuracies = pd.read_csv(path).query("epoch == 200 and worker >= 0").set_index("worker")["test_accuracy"]
            expected.add(f"{path.stem}.worker-{int(accuracies.idxmin())}.safetensors")
    assert len(expected) >= 12
    assert expected == stored


def test_the_report_has_the_comparison_that_the_preregistration_promises():
    report = " ".join((ROOT / "docs" / "report.md").read_text(encoding="utf-8").split())
    assert 5.5 < FullSizeRuns.load(ROOT / "results").gain("sparse_al_dsgd").mean < 6.7
    assert re.search(r"below the 6\.7 points[^.]* above [^.]* 5\.5", report)


@pytest.mark.parametrize(("name", "has_sparsest"), [("paper_sparsity.paper", True), ("main_result.paper", False)])
def test_a_caption_gives_the_mixing_weight_that_differs_from_the_authors(name, has_sparsest):
    assert ("0.667" in paper_tables.table(name, ROOT / "results").caption) == has_sparsest
