"""Further seeds of the main experiment, from constructed records: the four rules, and what is pooled with seed 0."""

import re
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from experiments import main_result, sparsity
from experiments.report.claim_verdicts import QUESTIONS, finding
from experiments.report.paper import rules
from experiments.report.paper.full_size import MAIN, TRIALS, FullSizeRuns
from experiments.report.paper.leader_effects import find_effects
from experiments.study.catalogue import load_log
from figures.catalogue import draw_study
from paper_tables import number
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

ROOT = Path(__file__).parents[2]
#: The accuracies (%) of the worst and of the mean worker, in the order in which a seed is trained.
TYPICAL = {"al_dsgd": (92.8, 93.2), "control": (92.6, 93.1), "baseline": (87.0, 91.0)}
SHOWN = "AL-DSGD on authors' D-PSGD"
WAITING, RECONNECTING = "No verdict yet", "From reconnecting the workers"
EXCLUDED, NOT_EXCLUDED = "A gain of one point or more is excluded", "A gain of one point or more is not excluded"


def record(root, seed, *, names=tuple(TYPICAL), device="a GPU", **changed):
    for name in names:
        worst, mean = (TYPICAL | changed)[name]
        accuracies = np.array([worst] + [(8 * mean - worst) / 7] * 7) / 100
        write_run(root, TRIALS[name].config.but(seed=seed), accuracies.tolist(), device=device if seed else None)


def verdicts(root):
    return list(rules.apply(rules.FURTHER, FullSizeRuns.load(root)).values())


def outcomes(root):
    return [verdict.outcome.partition(":")[0] for verdict in verdicts(root)]


def half_width(values):
    return stats.t.ppf(0.975, len(values) - 1) * stats.sem(values)


@pytest.mark.parametrize(
    ("finished", "expected"),
    [
        (0, [WAITING] * 4),
        (1, [WAITING] * 4),
        (2, [WAITING, WAITING, WAITING, EXCLUDED]),
        (3, ["Yes", "Yes", RECONNECTING, EXCLUDED]),
        (5, ["Yes", "Yes", RECONNECTING, EXCLUDED]),
        (12, ["Yes", "Yes", RECONNECTING, EXCLUDED]),
    ],
)
def test_each_rule_answers_once_its_runs_are_there_and_seed_0_keeps_its_verdicts(tmp_path, finished, expected):
    record(tmp_path, 0)
    first = main_result.STUDY.verdicts(load_log("main_result", tmp_path, "paper"))[:3]
    for seed, name in [(seed, name) for seed in (1, 2, 3, 4) for name in TYPICAL][:finished]:
        record(tmp_path, seed, names=[name], baseline=(87.3, 91.1))
    assert outcomes(tmp_path) == expected
    printed = main_result.STUDY.verdicts_by_seed(load_log("main_result", tmp_path, "paper"))
    assert (printed[1:4], len(printed)) == ((first, 9) if finished else ([], 0))
    assert str(paper_tables.table("verdicts_by_seed", tmp_path).rows["verdict"].iloc[5]).startswith(f"**{expected[2]}")


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({"baseline": (87.0, 90.4)}, ["Yes", "Yes", RECONNECTING, EXCLUDED]),  # exactly 0.6 points
        ({"baseline": (87.0, 90.39)}, ["No", "Yes", RECONNECTING, EXCLUDED]),
        ({"control": (92.6, 93.71)}, ["No", "Yes", RECONNECTING, EXCLUDED]),
        # Together with seed 0, the gain would be within the tolerance.
        ({"baseline": (88.6, 91.0)}, ["Yes", "Partly", RECONNECTING, EXCLUDED]),
        ({"baseline": (90.5, 91.0)}, ["Yes", "No", "Not asked", EXCLUDED]),
        ({"control": (91.2, 93.1)}, ["Yes", "Yes", "From the leaders", NOT_EXCLUDED]),
        ({"control": (91.5, 93.1)}, ["Yes", "Yes", "Undecided", NOT_EXCLUDED]),
        ({"control": (92.5, 93.1)}, ["Yes", "Yes", RECONNECTING, EXCLUDED]),  # +0.25 ± 0.64
        ({"control": (92.45, 93.1)}, ["Yes", "Yes", RECONNECTING, NOT_EXCLUDED]),  # +0.28 ± 0.95
    ],
)
def test_the_thresholds_are_the_preregistered_ones(tmp_path, changed, expected):
    record(tmp_path, 0)
    record(tmp_path, 1, **changed)
    assert outcomes(tmp_path) == expected
    headline = finding(tmp_path)
    assert ("are left out" in headline) == (expected[0] == "No")
    assert ("do not all agree" in headline) == (expected[1:3] != ["Yes", RECONNECTING])


def test_further_seeds_on_a_cpu_say_nothing_about_the_gpu_and_are_pooled(tmp_path):
    record(tmp_path, 0)
    record(tmp_path, 1, device=None, baseline=(87.0, 90.2))
    assert outcomes(tmp_path)[:2] == ["Not asked", "Yes"]
    assert str(paper_tables.table("main_headline", tmp_path).cell(SHOWN, "seeds")) == "2"


@pytest.mark.parametrize(("seeds", "words"), [(4, "only with 5 seeds"), (5, "AL-DSGD is better")])
def test_better_needs_five_seeds(tmp_path, seeds, words):
    for seed in range(seeds):
        record(tmp_path, seed, control=(92.6 + seed / 100, 93.1))
    assert words in verdicts(tmp_path)[3].evidence


def test_intervals_are_paired_by_seed_and_an_incomplete_seed_counts_where_it_has_a_pair(tmp_path):
    al_dsgd, control, baseline = [92.8, 93.0, 92.7, 93.1], [92.6, 92.9, 92.8, 92.5], [87.0, 87.6, 86.7]
    for name, values in {"al_dsgd": al_dsgd, "control": control, "baseline": baseline}.items():
        for seed, worst in enumerate(values):
            record(tmp_path, seed, names=[name], **{name: (worst, TYPICAL[name][1])})
    gains, leaders = np.subtract(al_dsgd[:3], baseline), np.subtract(al_dsgd, control)
    gain, further, effect = (f"{each.mean():+.2f} ± {half_width(each):.2f}" for each in (gains, gains[1:], leaders))

    numbers = partial(number, root=tmp_path)
    assert numbers(f"main_headline | {SHOWN} | gain, worst") == f"{gain} (n = 3)"
    assert numbers(f"main_gains | the paper's ResNet-50, 200 epochs, {SHOWN} | worst worker") == gain
    assert numbers("main_result.paper | AL-DSGD minus control | gain, worst") == effect
    assert [numbers(f"main_headline | {row} | seeds") for row in (SHOWN, "authors' D-PSGD (baseline)")] == [
        "4",
        "3",
    ]
    assert numbers("seeds of the main result").startswith("means over 3 seeds")
    replication, source, leaders = (verdict.evidence for verdict in verdicts(tmp_path)[1:])
    assert f"With 2 further seeds, AL-DSGD minus the baseline is {further}" in replication
    assert f"Over 4 seeds, AL-DSGD minus the control is {effect}" in leaders
    share = np.subtract(control[1:3], baseline[1:]).mean() / gains[1:].mean()
    assert f"{100 * share:.0f} % of" in source

    _, verdict, evidence, setting = paper_tables.table("claim_verdicts", tmp_path).rows.iloc[1]
    assert verdict == "Reproduces under the baseline that we infer, and comes from reconnecting the workers."
    assert (evidence, setting) == (f"The worst worker gains {gain}.", "Paper's network, 3 seeds.")
    assert f"With 3 seeds, AL-DSGD minus the baseline is {gain}" in QUESTIONS["main_result"].answer(tmp_path)


@pytest.mark.long
def test_the_table_comes_first_and_each_question_has_one_answer_from_all_seeds(tmp_path):
    """Seed 0 alone would only partly reproduce the gain."""
    for seed, worst in enumerate((88.6, 87.0, 86.6)):
        record(tmp_path, seed, baseline=(worst, 91.0))
    options = ("--preset", "paper", "--show", "--results", tmp_path)
    out, details = (run_study(main_result, *options, *more).out for more in ([], ["--details"]))
    questions = re.findall(r"^([A-Z][^.?|\n]+\?) (\w+)", out, re.MULTILINE)
    assert [first for _, first in questions] == ["Yes", "From", "A", "No"] and len(dict(questions)) == 4
    assert out.rindex("\n|") < out.index(questions[0][0])
    gain = f"+5.40 ± {half_width([4.2, 5.8, 6.2]):.2f}"
    assert out.count(gain) == 2 and "do not all agree" in out and "+4.20" not in out
    assert "Does the result reproduce? Partly. With 1 seed, AL-DSGD minus the baseline is +4.20" in details


@pytest.mark.long
def test_a_users_further_seed_joins_ours_in_the_answer_as_in_the_table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    seed = min(len(FullSizeRuns.load(ROOT / "results").seeds(*MAIN)), 4)  # the last planned seed may replace ours
    record(Path("my_results"), seed)
    out = run_study(main_result, "--preset", "paper", "--show").out
    seeds, gain = re.search(r"With (\d) seeds, AL-DSGD minus the baseline is (.*?) points", out).groups()
    assert int(seeds) == seed + 1 and f" {gain} |" in out


def test_the_answers_on_sparse_graphs_pool_their_seeds_too(tmp_path):
    for seed, gain in enumerate((0.5, 3.5)):
        for name, accuracy in {"sparsest_matcha": 88, "sparsest_on_matcha": 88 + gain}.items():
            write_run(tmp_path, TRIALS[name].config.but(seed=seed), [accuracy / 100] * 8)
    results = load_log("sparsity", tmp_path, "paper")
    assert "? Yes. Including rotation, the mean worker gains +2.00 ± " in sparsity.STUDY.verdicts(results)[0]
    assert "? No. Including rotation, the mean worker gains +0.50 points" in sparsity.STUDY.verdicts_by_seed(results)[1]


@pytest.mark.long
@pytest.mark.parametrize(("mean", "pooled_seeds"), [(91.2, [0, 1]), (91.7, [0])])
def test_runs_that_differ_from_seed_0_are_shown_apart(tmp_path, mean, pooled_seeds):
    record(tmp_path, 0)
    record(tmp_path, 1, baseline=(87.4, mean))
    is_apart = pooled_seeds == [0]
    for name in ("main_headline", "main_result.paper"):
        table = paper_tables.table(name, tmp_path)
        assert table.cell(SHOWN, "gain, worst").value.n == len(pooled_seeds)
        assert str(table.cell(f"{SHOWN}, further seeds", "gain, worst")) == ("+5.40" if is_apart else "None")
    assert ("±" in paper_tables.render("main_gains", tmp_path)) != is_apart
    assert ("±" in paper_tables.render(f"{sparsity.STUDY.output}.paper", tmp_path)) != is_apart
    assert [list(effect.gains) for effect in find_effects(tmp_path)] == [pooled_seeds]
    draw_study(main_result.STUDY, tmp_path, tmp_path, preset="paper")
    assert sorted(set(pd.read_csv(tmp_path / "main_result.paper.source.csv")["seed"].dropna())) == pooled_seeds


def test_the_questions_are_the_preregistered_ones():
    text = (ROOT / "docs" / "preregistration.md").read_text(encoding="utf-8")
    assert all(f"\n| {question} |" in text for question in rules.FURTHER)


def test_every_page_has_the_same_headline():
    gain = number(f"main_gains | the paper's ResNet-50, 200 epochs, {SHOWN} | worst worker", ROOT / "results")
    for page in ("README.md", "CLAIMS.md", "docs/report.md"):
        assert gain in (ROOT / page).read_text(encoding="utf-8"), page
    assert gain in QUESTIONS["main_result"].answer(ROOT / "results")
