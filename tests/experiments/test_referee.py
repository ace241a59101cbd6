"""The field's referee: claims, equal searches, verdicts computed again with pandas and SciPy, and an entrant."""

import json
import os
import re
import shutil
from argparse import Namespace
from itertools import count
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import LEVEL, Interval
from baselines.discovery import METHODS, VARIANTS
from experiments.report.runs import Experiment
from experiments.studies.common import verdicts
from experiments.studies.common.claimed import (
    BUDGET,
    CLAIMS,
    CONDITIONS,
    FORMS,
    MARGIN,
    SEARCH,
    SEEDS,
    claims_of,
    looks,
    repeated,
    search_of,
)
from experiments.studies.common.gains import at_edge
from experiments.studies.other_methods import referee
from experiments.studies.other_methods.referee import table as judged_claims
from experiments.study.results import Results
from figures import style
from figures.studies import referee as figure
from tests.helpers.calling import call
from tests.helpers.pretended_runs import as_if_trained, record
from tests.helpers.second import last, read, series

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
PLACES = referee.places(CLAIMS, "cpu")
#: Those that are measured in the made-up results: four under each condition.
SOME = [claim for name in CONDITIONS for claim in [c for c in CLAIMS if c.judged and c.condition == name][-4:]]
TESTED = {"equal workers": "averaged_accuracy", "label skew": "mean_accuracy", "slow links": "averaged_accuracy",
          "slow links alone": "averaged_accuracy"}  # fmt: skip
OWN = """
from aldsgd import DPSGD


class Mine(DPSGD):
    def __init__(self, graphs, strength=1.0, **others):
        super().__init__(graphs, **others)


class Alone(DPSGD):
    def __init__(self, graphs):
        super().__init__(graphs)
"""


def test_every_claim_has_a_source_and_a_method_that_there_is():
    assert len({claim.name for claim in CLAIMS}) == len(CLAIMS) >= 20
    for claim in CLAIMS:
        assert (
            claim.says.endswith((".", ".)"))
            and "abstract" in claim.place
            and claim.measure in ("epochs", "bytes", "time")
        )
        assert re.search(r"\d{4}, (arXiv \d{4}\.\d{4,5}|NIPS)$", claim.paper), claim.paper
        for label in (claim.method, claim.baseline):
            assert label.removesuffix(referee.MOMENTUM) in {*VARIANTS, *FORMS}, label
    named = pd.Series([claim.condition for claim in CLAIMS]).value_counts()
    common = {name for name, one in CONDITIONS.items() if one.common}
    assert set(named.index[: len(common)]) == common  # those that most claims name


def test_methods_and_baselines_have_searches_of_one_size():
    assert {label for label, _ in PLACES} >= set(SEARCH)
    entries = referee.searches(PLACES, "cpu", 100)
    assert len({config.key for _, config, _ in entries}) == len(entries) == BUDGET * len(PLACES)
    assert pd.Series([search for *_, search in entries]).value_counts().unique().tolist() == [BUDGET]
    for label, config, _ in entries:
        name, value = label.rpartition(", ")[2].rsplit(" ", 1)
        assert config.record()[name] == pytest.approx(float(value), rel=1e-2), label  # no value is without effect
    assert not set(referee.CHOOSING["cpu"]) & set(referee.JUDGING["cpu"]) and len(referee.JUDGING["cpu"]) == SEEDS


@pytest.fixture(scope="module")
def made_up(tmp_path_factory) -> Path:
    """Some of what is judged, and searches of two configurations, as if they had been run; one run is missing."""
    root, draws, listed, names = tmp_path_factory.mktemp("referee"), np.random.default_rng(5), [], {}
    chosen, some, shifts = {}, referee.places(SOME, ""), count()  # without what stands beside them
    for label, condition in some:
        tried = [entry for entry in referee.searches({(label, condition): None}, "cpu", 100)][3:5]
        for better, (name, config, search) in enumerate(tried):
            record(root, config.record(), 0.6 + 0.1 * better, draws)
            listed.append((name, 100, config.record()))
            names[name] = search
        chosen[label, condition] = tried[1][0]
    for place in some:
        level = 0.7 + 0.006 * (next(shifts) % 5)
        for seed in referee.JUDGING["cpu"]:
            ((name, config, condition),) = referee.judged({place: None}, chosen, "cpu", seed)
            if (place[0], seed) != ("SWIFT, no queue", 39):
                record(root, config.record(), level, draws)
            listed.append((name, seed, config.record()))
            names[name] = condition
    write_experiment(root, "referee", "cpu", listed, names)
    return root


def by_holm(p: dict[str, float], tests: int) -> dict[str, float]:
    """Holm's corrected p, of these out of so many tests."""
    order = sorted(p, key=p.get)
    return {name: min(1, max((tests - k) * p[earlier] for k, earlier in enumerate(order[: place + 1])))
            for place, name in enumerate(order)}  # fmt: skip


def test_a_second_computation_gives_the_same_verdicts(made_up):
    runs, expected, judged = read(made_up, "referee"), {}, sum(claim.judged for claim in CLAIMS)
    for claim in SOME:
        under, value = runs[runs["condition"] == claim.condition], last(TESTED[claim.condition])
        pair = [series(under, value, label=f"{label}, {claim.condition}") for label in (claim.method, claim.baseline)]
        gaps = (pair[0] - pair[1]).dropna()
        expected[claim.name] = gaps, stats.ttest_1samp(gaps, 0).pvalue if len(gaps) == 10 else np.nan
    assert len(expected) >= 10
    p = by_holm({name: value for name, (_, value) in expected.items() if value >= 0}, judged)
    rows = paper_tables.table("referee", made_up).rows.set_index("claim")
    said = {}
    for name, (gaps, _) in expected.items():
        shown = rows.loc[name]
        assert shown["difference (points)"].value.mean == pytest.approx(100 * gaps.mean())
        low, high = stats.t.interval(0.95, len(gaps) - 1, gaps.mean(), stats.sem(gaps))
        assert shown["difference (points)"].value.half_width == pytest.approx(50 * (high - low))
        if len(gaps) < 10:
            assert shown["verdict"] == "open: 9 of 10 seeds" and shown["Holm's p"].value is None
            continue
        assert shown["Holm's p"].value == pytest.approx(p[name])
        clear = p[name] < LEVEL and abs(gaps.mean()) >= MARGIN
        said[name] = ("worse here", "confirmed")[int(gaps.mean() > 0)] if clear else "no difference found"
        assert shown["verdict"] == said[name], name
    assert set(said.values()) == {"worse here", "confirmed", "no difference found"} and len(said) == len(expected) - 1
    others = set(rows["verdict"]) - set(said.values())
    assert others == {"open: 9 of 10 seeds", "not measured", "not testable at this scale", "made for another condition",
                      "not run as published"}  # fmt: skip


def test_the_recorded_verdicts_follow_from_the_csv_alone():
    """Each search chosen from, each judged run at what it chose, and each verdict."""
    log = ROOT / "results" / "experiments" / "referee.cpu.csv"
    columns = ["label", "condition", "seed", "epoch", "worker", "mean_accuracy", "averaged_accuracy"]
    rows = pd.read_csv(log, usecols=columns)
    ends = rows[rows["worker"].isna()].sort_values("epoch").groupby(["condition", "label", "seed"]).last().fillna(0)
    lines = map(json.loads, log.with_suffix(".jsonl").read_text(encoding="utf-8").splitlines())
    configs = {(line["label"], line["seed"]): line["config"] for line in lines if "config" in line}
    gaps = {}
    for claim in CLAIMS:
        if claim.judged:
            found = []
            for label in claim[:2]:
                tried = ends.loc[search_of(label, claim.condition), TESTED[claim.condition]]
                means, last_of_it = tried.groupby(level="label").mean(), f"{label}, {claim.condition}"
                judged = configs[last_of_it, 30]
                apart = [{name for name, value in configs[best, 100].items() if value != judged.get(name)}
                         for best in means.index[means > means.max() - 1e-9]]  # fmt: skip
                assert any(names <= {"seed", "validation", "eval_every"} for names in apart), label
                found.append(ends.loc[(claim.condition, last_of_it), TESTED[claim.condition]])
            gaps[claim.name] = found[0] - found[1]
    p = by_holm({name: stats.ttest_1samp(gap, 0).pvalue for name, gap in gaps.items()}, len(gaps))
    assert len(gaps) == sum(claim.judged for claim in CLAIMS) and {len(gap) for gap in gaps.values()} == {10}
    for one in verdicts.decisions(looks(ROOT / "results", "referee")[0], CLAIMS):
        if one.claim.judged:
            gap = gaps[one.claim.name].mean()
            clear = p[one.claim.name] < LEVEL and abs(gap) >= MARGIN
            assert one.difference.mean == pytest.approx(gap) and one.p == pytest.approx(p[one.claim.name])
            assert one.word == (("worse here", "confirmed")[int(gap > 0)] if clear else "no difference found")


def test_all_that_is_judged_is_tried_again_on_cifar10_first_what_is_confirmed(made_up, tmp_path, monkeypatch):
    root = tmp_path / "runs"
    shutil.copytree(made_up, root)
    before = paper_tables.table("referee", root).rows.set_index("claim")
    monkeypatch.setattr(os, "fsync", lambda file: None)
    monkeypatch.setattr("experiments.running.runner.train_missing", as_if_trained(np.random.default_rng(6)))
    confirmed = before.index[before["verdict"] == "confirmed"]
    other = before.index[before["verdict"] == "no difference found"][0]
    asked = [claim for claim in CLAIMS if claim.name in {*confirmed, other}]
    train = referee.train
    monkeypatch.setattr(referee, "train", lambda session, _, *others: train(session, asked, *others))
    ended = call(referee, "--preset", "mid", "--results", root)
    assert ended.code == 0, ended.err
    runs, after = read(root, "referee"), paper_tables.table("referee", root).rows.set_index("claim")
    assert set(runs["dataset"]) == {"cifar10"} and set(runs["epochs"]) == {12}
    claims, tried = {claim.name: claim for claim in CLAIMS}, after.index[after["verdict there"] != "-"]
    assert len(confirmed) and set(tried) >= {claim.name for claim in asked}
    same = [name for name in before if "CIFAR-10" not in name and name != "verdict there"]
    assert before[same].astype(str).equals(after[same].astype(str))
    kept = []
    with monkeypatch.context() as patched:
        patched.setattr(style, "save", lambda fig, stem: kept.append(fig) or [])
        figure.draw(root, tmp_path)
    assert sum(line.get_markerfacecolor() == "white" for line in kept[0].axes[0].lines) == len(tried)
    p, gaps, smaller = {}, {}, read(made_up, "referee")
    for name in tried:
        claim = claims[name]
        under, value = runs[runs["condition"] == claim.condition], last(TESTED[claim.condition])
        ours, theirs = (series(under, value, label=f"{label}, {claim.condition}") for label in claim[:2])
        shown = after.loc[name, "on CIFAR-10 (points)"].value
        assert (shown.mean, shown.n) == (pytest.approx(100 * (ours - theirs).mean()), 5)
        p[name], gaps[name] = stats.ttest_rel(ours, theirs).pvalue, (ours - theirs).mean()
        for label in claim[:2]:  # the main parameter stays, eight rates are tried
            searched = runs[runs["condition"] == search_of(label, claim.condition)]
            assert searched["lr"].nunique() == len(searched) == 8
            small = smaller[smaller["label"] == f"{label}, {claim.condition}"].iloc[0]
            for parameter in SEARCH.get(label, ()):
                assert {*searched[parameter]} == {small[parameter]}
    # Corrected apart, over those as well that were not tried.
    for was, planned in ((True, len(confirmed)), (False, sum(claim.judged for claim in CLAIMS) - len(confirmed))):
        for name, value in by_holm({name: p[name] for name in tried if (name in confirmed) == was}, planned).items():
            clear = value < LEVEL and abs(gaps[name]) >= MARGIN
            word = ("worse here", "confirmed")[int(gaps[name] > 0)] if clear else "no difference found"
            assert after.loc[name, "verdict there"] == word


def test_a_verdict_stands_where_every_search_gives_it():
    def judged(*words, gains=(0.02, 0.03, 0.01)):
        return verdicts.together([
            verdicts.Decision(CLAIMS[0], Interval(gain, 0.001, 10), p, word)
            for gain, p, word in zip(gains, (0.001, 0.003, 0.002), words, strict=False)
        ])  # fmt: skip

    yes, no, worse = "confirmed", "no difference found", "worse here"
    one = judged(yes)
    assert (one.word, one.difference.n, one.p, one.each) == (yes, 10, 0.001, (0.02,))
    two = judged(yes, yes)
    assert (two.word, two.difference, two.p) == (yes, one.difference, 0.003)  # no interval over two
    assert judged(yes, no).word == "confirmed in 1 of 2 searches"
    every = judged(yes, no, yes)
    low, high = stats.t.interval(0.95, 2, 0.02, stats.sem(every.each))
    assert every.word == "confirmed in 2 of 3 searches" and every.difference.n == 3
    assert (every.difference.low, every.difference.high) == (pytest.approx(low), pytest.approx(high))
    assert judged(no, worse, no).word == "worse here in 1 of 3 searches"
    assert judged(no, worse, yes).word == "confirmed in 1, worse here in 1 of 3 searches"


def test_a_further_search_has_seeds_and_a_folder_of_its_own(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda file: None)
    monkeypatch.setattr("experiments.running.runner.train_missing", as_if_trained(np.random.default_rng(8)))
    monkeypatch.setattr(referee, "places", lambda *_: {("D-PSGD", "equal workers"): None})
    assert not repeated(tmp_path)
    ended = call(referee, "--search", "3", "--results", tmp_path)
    assert ended.code == 0, ended.err
    (runs,) = repeated(tmp_path)
    searched = Experiment(tmp_path / "searches" / "3", "referee")
    assert {seed for row in searched.rows if "search of" in row.comparison for seed in row.runs} == {120, 121, 122}
    assert {one.seed for one in runs.under("equal workers")} == {*range(50, 60)}
    assert call(referee, "--search", "2", "--preset", "smoke").refused


def test_the_figure_is_sorted_and_has_every_claim_that_was_measured(made_up, tmp_path, monkeypatch):
    kept = []
    monkeypatch.setattr(style, "save", lambda fig, stem: kept.append(fig) or [])
    figure.draw(made_up, tmp_path)
    (axes,) = kept[0].axes
    means = [line.get_xdata()[0] for line in axes.lines if line.get_marker() in ("^", "o", "v", "s")]
    assert means == sorted(means, reverse=True) and len(means) == len(SOME)


def test_nothing_is_said_before_there_are_runs(tmp_path):
    rows = judged_claims(Results("", [], folder=tmp_path, name="referee")).rows
    judged = [claim.judged for claim in CLAIMS]
    assert (rows["verdict"] == "not measured").tolist() == judged and sum(judged) >= 20


def test_a_method_of_ones_own_is_searched_by_its_own_options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    text = "from aldsgd import DPSGD\nclass Slow(DPSGD):\n    def __init__(self, graphs, tau=3, cap=None): ..."
    Path("slow_to_judge.py").write_text(text)
    asked = Namespace(method="slow_to_judge:Slow", baseline=None, vary=["cap", "none", "1", "2"])
    monkeypatch.setattr(referee, "FORMS", dict(FORMS))
    monkeypatch.setattr(referee, "SEARCH", dict(SEARCH))
    found = referee.searches(referee.places(referee.entrant(asked), "smoke"), "cpu", 100)
    own = [config for _, config, _ in found if config.method == asked.method]
    assert {config.options["tau"] for config in own} == {3}  # not the period that published methods share
    assert len({config.key for config in own}) == BUDGET * sum(one.common for one in CONDITIONS.values())
    assert {config.options["cap"] for config in own} == {None, 1, 2} and not at_edge(1, [None, 1, 2])
    for wrong, said in (("lr 0.1 0.2 0.4", "not an option"), ("c1 0.1 0.2 0.4", "not an option"),
                        ("tau 1 1 2", "holds a value twice")):  # fmt: skip
        asked.vary = wrong.split()
        with pytest.raises(ConfigError, match=said):
            referee.entrant(asked)


def test_every_method_can_be_the_baseline(monkeypatch):
    """By the name that docs/api.md gives it."""
    monkeypatch.setattr(referee, "FORMS", dict(FORMS))
    for entry in METHODS.values():
        claims = referee.entrant(Namespace(method="gt", baseline=entry.label, vary=None))
        assert {claim.baseline for claim in claims} == {entry.label}
        assert referee.made("smoke", 0, entry.label, "equal workers").method == entry.name


def test_one_command_searches_chooses_and_judges_and_takes_a_method_of_ones_own(tmp_path, monkeypatch):
    common = ("--preset", "smoke", "--threads", "1", "--quiet", "--results", tmp_path / "runs")
    ended = call(referee, *common)
    assert ended.code == 0, ended.err
    assert ended.out.count("open: 2 of 10 seeds") == len(CONDITIONS)
    runs = read(tmp_path / "runs", "referee")
    searched = runs[runs["validation"].notna()].assign(end=lambda own: own["curve"].map(last("averaged_accuracy")))
    place = search_of("D-PSGD", "equal workers")
    best = searched[searched["condition"] == place].sort_values("end", ascending=False, kind="stable").iloc[0]
    assert set(runs[runs["label"] == "D-PSGD, equal workers"]["lr"]) == {best["lr"]}

    monkeypatch.chdir(tmp_path)
    Path("mine_to_judge.py").write_text(OWN)
    own = (*common, "--method", "mine_to_judge:Mine", "--vary", "strength", "0.5", "1", "2")
    ended = call(referee, *own)
    assert ended.code == 0, ended.err
    for condition in (name for name, one in CONDITIONS.items() if one.common):
        assert f"| Mine against D-PSGD ({condition})" in ended.out
    assert "Gains of your method" in ended.out and "weights" not in ended.err
    runs = read(tmp_path / "runs", "referee")
    assert set(runs[runs["label"].str.startswith("Mine")]["weights"]) == {"metropolis"}  # as its baseline's
    tried = runs[runs["condition"] == search_of("Mine", "equal workers")]
    assert set(tried["strength"]) == {0.5, 1, 2}
    ended = call(referee, *common, "--method", "mine_to_judge:Alone")
    assert ended.code == 0 and "warning: Alone takes no weights" in ended.err
    for wrong, told in (
        (
            ("--method", "mine_to_judge:Mine", "--vary", "strength", "1", "2", "much"),
            "'much' does not have the type of its default, 1.0",
        ),
        (("--method", "mine_to_judge:Mine", "--vary", "strenght", "1", "2", "3"), "which has: strength, weights"),
        (("--vary", "strength", "1", "2", "3"), "--vary and --baseline apply only to your own method"),
        (("--method", "mine_to_judge:Mine", "--baseline", "nobody"), "there is no baseline 'nobody'"),
        (("--preset", "paper"), "invalid choice: 'paper'"),
        (("--preset", "mid"), "make it with python -m experiments.studies.other_methods.referee --preset cpu"),
    ):
        ended = call(referee, *common, *wrong)
        assert ended.refused and told in ended.err


def test_methods_of_several_people_stand_beside_one_baseline_in_one_table(tmp_path):
    methods = {"Mine": "mine:Mine", "D-PSGD": "dpsgd", "Yours": "yours:Yours", "MATCHA": "matcha"}
    entries = []
    for label, method in methods.items():
        entries.append((f"{label}, equal workers", 30, {"dataset": "digits", "method": method, "seed": 30}))
        record(tmp_path, entries[-1][2], 0.7, np.random.default_rng(1))
    names = {label: "equal workers" for label, *_ in entries}
    write_experiment(tmp_path, "referee", "cpu", entries[:3], names)
    claims = claims_of(looks(tmp_path, "referee")[0])
    assert [claim[:3] for claim in claims] == [(own, "D-PSGD", "equal workers") for own in ("Mine", "Yours")]
    write_experiment(tmp_path, "referee", "cpu", entries, names)
    with pytest.raises(ConfigError, match="beside Mine, Yours there are several baselines, D-PSGD, MATCHA"):
        claims_of(looks(tmp_path, "referee")[0])
