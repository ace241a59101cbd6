"""Tuned comparisons: the search, the table, and that ``compare`` and ``experiments.run --methods`` agree."""

import pickle
import re
import shutil
import subprocess
import sys
import weakref
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import numpy as np
import pandas as pd
import pytest
from scipy.stats import loguniform
from torch import nn, optim

from aldsgd import ALDSGD, DPSGD, MATCHA, Comparison, ConfigError, Data, Range, Topology, compare, load, train
from aldsgd.graphs import ring
from aldsgd.records.store import RunStore
from aldsgd.training.options import TrainingOptions
from aldsgd.tuning.planning import combine_problems, parse_method, plan_search, value_name
from aldsgd.tuning.search import Scores
from aldsgd.tuning.spaces import draw_points
from aldsgd.tuning.tables import describe_spaces, main_table, search_table
from baselines.discovery import entry_of_class
from experiments import run
from experiments.running.configuration import RunConfig
from tests.helpers.calling import call
from tests.helpers.listings import listing
from tests.helpers.made_up_runs import write_run

ROOT = Path(__file__).parents[2]
SMALL = dict(graph=ring(4), epochs=1, tuning_seeds=[7], seeds=[0, 1])


class Cooled(ALDSGD):
    def __init__(self, core, temperature: Annotated[float, Range(0.01, 1, log=True)] = 0.1, **others):
        super().__init__(core, **others)


class Heavy(ALDSGD):
    def __init__(self, core, momentum=0.5):
        super().__init__(core)


def planned(*methods, trials=None, tuning_seeds=(7,), seeds=(0,), **more):
    """Plan a search of names or classes, each of which may be paired with its options."""
    pairs = [method if isinstance(method, tuple) else (method, {}) for method in methods]
    named = [(parse_method(each)[0] if isinstance(each, str) else entry_of_class(each), own) for each, own in pairs]
    return plan_search(
        named,
        TrainingOptions(),
        samples=90,
        trials=trials,
        validation=None,
        tuning_seeds=tuning_seeds,
        seeds=seeds,
        **more,
    )


@pytest.fixture(scope="module")
def digits():
    return load("digits").subset(160, 60)


def test_a_grid_within_the_budget_is_tried_whole():
    points = draw_points({"a": [1, 2], "b": ["x", "y"]}, 4, defaults={})
    assert [(*point.values(),) for point in points] == [(1, "x"), (1, "y"), (2, "x"), (2, "y")]


@pytest.mark.parametrize("budget", [2, 7, 16, 26])
def test_a_larger_space_gets_exactly_the_budget(budget):
    for space in ({name: [1, 2, 3] for name in "abc"}, {"a": Range(1e-4, 10, log=True), "b": [1, 2], "c": Range(1, 9)}):
        points = draw_points(space, budget, defaults=dict.fromkeys(space, 1), integers=["c"])
        assert len({(*point.values(),) for point in points}) == budget
        assert points[0] == dict.fromkeys(space, 1)
        assert all(point[name] in axis and type(point["c"]) is int for point in points for name, axis in space.items())


@pytest.mark.parametrize("given", [{}, {"lr": 0.1}, {"lr": Range(0.2, 0.8, log=True)}])
def test_no_trial_repeats_the_defaults_although_they_are_the_middle_of_their_ranges(given):
    points = planned("dpsgd", ("aldsgd", given), trials=8).contenders[1].points
    assert len({(*point.values(),) for point in points}) == 8


@pytest.mark.parametrize(("budget", "options", "most"), [(8, 5, 0.4), (8, 7, 0.6), (16, 2, 0.24), (16, 9, 0.24)])
def test_no_two_options_rise_together(budget, options, most):
    space = dict.fromkeys("abcdefghi"[:options], Range(0, 1))
    drawn = pd.DataFrame(draw_points(space, budget, defaults=dict.fromkeys(space, 0))[1:])
    assert (drawn.corr("spearman") - np.eye(options)).abs().max(axis=None) <= most
    assert (drawn.nunique() == budget - 1).all()


def test_a_search_over_the_learning_rate_alone_keeps_the_trials_of_earlier_versions():
    points = draw_points({"lr": Range(0, 1.6)}, 5, defaults={"lr": 0.1})
    assert [point["lr"] for point in points] == [0.1, 0.8, 1.2, 0.4, 0.6]


def test_an_integer_that_may_be_none_gets_whole_numbers():
    class Sometimes(ALDSGD):
        def __init__(self, core, every: Annotated[int | None, Range(1, 8)] = None, **others):
            super().__init__(core, **others)

    assert {type(point["every"]) for point in planned("dpsgd", Sometimes).contenders[1].points} == {int}


@pytest.mark.parametrize("method", ["aldsgd", Cooled])
def test_trials_that_are_the_same_run_count_once(method):
    fixed = dict(lr=0.1, c1=0.3, c2=0.1, p1=0.2, p2=0.2) | ({"temperature": 0.1} if method is Cooled else {})
    searched = {"selection": ["argmin", "soft"], "sharpness": [1, 3]}
    soft = [{"selection": "soft", "sharpness": value} for value in (1, 3)]
    assert planned("dpsgd", (method, fixed | searched)).contenders[1].points == [{"selection": "argmin"}, *soft]


def test_nesterov_applies_to_the_trials_that_have_a_momentum():
    options = planned("dpsgd", ("single", {"lr": 0.1, "momentum": [0, 0.9], "nesterov": True})).contenders[1].options
    assert options == [{"lr": 0.1, "momentum": 0}, {"lr": 0.1, "momentum": 0.9, "nesterov": True}]


def test_a_method_with_its_own_optimizer_gets_the_learning_rates_of_that_one():
    sgd, adam = planned("dpsgd", ("dpsgd", {"optimizer": "adam", "label": "Adam"})).contenders
    assert (sgd.label, adam.label) == ("D-PSGD", "Adam")
    assert (max(sgd.space["lr"]), max(adam.space["lr"])) == (0.8, 0.002)


def test_a_logarithmic_range_is_covered_evenly():
    points = draw_points({"a": Range(1, 2**16, log=True)}, 16, defaults={"a": 1})
    assert np.log2(sorted(point["a"] for point in points)) == pytest.approx(range(16), abs=0.01)


@pytest.mark.parametrize("limits", [(1, 1), (2, 1), (0, np.inf), ("0", "1")])
def test_a_range_that_makes_no_sense_is_rejected(limits):
    with pytest.raises(ConfigError, match="two finite numbers"):
        Range(*limits)


def test_only_the_learning_rate_is_searched_unless_more_is_asked_for():
    for contender in planned("dpsgd", "matcha", ("aldsgd", {"p1": 0.1})).contenders:
        assert contender.points == [{"lr": lr} for lr in (0.025, 0.05, 0.1, 0.2, 0.4, 0.8)]


@pytest.mark.parametrize(
    ("last", "trials"),
    [(Cooled, None), (("aldsgd", {"period": [1, 2]}), None), (("single", {"momentum": [0, 0.9]}), None), ("single", 5)],
)
def test_searching_more_for_one_method_gives_all_their_ranges_and_the_same_budget(last, trials):
    dpsgd, matcha, aldsgd, _ = contenders = planned("dpsgd", "matcha", "aldsgd", last, trials=trials).contenders
    assert {len(contender.points) for contender in contenders} == {trials or 16}
    assert [[*each.space] for each in (dpsgd, matcha, aldsgd)] == [["lr"], ["lr", "budget"], "lr c1 c2 p1 p2".split()]
    assert aldsgd.points[0] == dict(lr=0.4, c1=0.3, c2=0.1, p1=0.2, p2=0.2)


def test_a_variant_tries_the_values_of_al_dsgd_and_may_have_its_own():
    aldsgd, variant = planned("aldsgd", Cooled).contenders
    assert [{name: point[name] for name in aldsgd.space} for point in variant.points] == aldsgd.points
    aldsgd, variant = planned(("aldsgd", {"p1": 0.3}), (Cooled, {"p1": Range(0.5, 0.7)})).contenders
    assert aldsgd.fixed == {"p1": 0.3} and all(0.5 <= point["p1"] <= 0.7 for point in variant.points)


@pytest.mark.parametrize(
    ("arguments", "passed", "searched"),
    [
        ("**others", "**others", "c1 c2 p1 p2"),
        ("**others", "**{'c2': 0.0} | others", "c1 p1 p2"),
        ("**others", "**others | {'p2': 0.2}", "c1 c2 p1"),
        ("**others", "p1=lambda t: 1 / (t + 9), **others", "c1 c2 p2"),
        ("c2=0, **others", "c2=c2, **others", "c1 p1 p2"),
        ("p1=0.2, **others", "p1=lambda t: p1 / (t + 1), **others", "c1 c2 p1 p2"),
        ("c2: Annotated[float, Range(0, 0.2)] = 0", "c2=c2", "c2"),
    ],
)
def test_a_coefficient_that_a_variant_presets_is_not_searched(arguments, passed, searched):
    scope = {"ALDSGD": ALDSGD, "Annotated": Annotated, "Range": Range, "__name__": "cell"}
    exec(f"class Mine(ALDSGD):\n def __init__(self, core, {arguments}): super().__init__(core, {passed})", scope)
    assert [*planned("aldsgd", scope["Mine"], trials=2).contenders[1].space] == ["lr", *searched.split()]


@pytest.mark.parametrize(("higher_is_better", "best"), [(True, [0.2, 0.1]), (False, [0.1, 0.4])])
def test_the_best_mean_over_the_seeds_is_chosen_and_a_diverged_trial_never(higher_is_better, best):
    rates = {"lr": [0.1, 0.2, 0.4]}
    search = planned(("dpsgd", rates), ("aldsgd", rates), tuning_seeds=(7, 8))
    by_seed = [-1, -3, 9, 5, 4, 3], [-9, -4, np.nan, 5, 6, 3]
    scores = Scores(search, [*by_seed[0], *by_seed[1]], "r2", higher_is_better)
    assert [point["lr"] for point in scores.chosen.values()] == best
    assert [bool(scores.at_edge(each)) for each in search.contenders] == [lr != 0.2 for lr in best]


def made_up_comparison(folder, trials, lost=(), **more):
    """All-reduce, which has no graph, AL-DSGD and a variant, with final accuracies of 50, 62.5 and 75 %."""
    variant = Cooled, {} if trials else {"temperature": 0.1}
    search = planned("allreduce", "aldsgd", variant, trials=trials, seeds=(0, 1), **more)
    values = [np.nan if job.contender.key in lost else i for i, job in enumerate(search.jobs())]
    scores, runs = Scores(search, values, "accuracy", True), []
    for job in search.final_jobs(scores.chosen):
        problem, place = divmod(search.contenders.index(job.contender), 3)
        config = RunConfig(
            method=("allreduce", "aldsgd", "dpsgd")[place], graph="ring", epochs=4 + problem, seed=job.seed
        )
        write_run(folder, config, [0.5 + place / 8 + problem / 16] * 8)
        runs.append(RunStore(folder).load(config.record()))
    return Comparison(scores, scores.arrange(runs))


def test_the_table_pairs_each_method_with_the_first_and_a_variant_with_al_dsgd(tmp_path):
    comparison = made_up_comparison(tmp_path, trials=4)
    frame = comparison.frame
    gains = frame["gain, worst, mean"].dropna().to_dict()
    assert gains == {"AL-DSGD": 12.5, "Cooled": 25, "Cooled minus AL-DSGD": 12.5}
    assert frame.loc["Cooled", [*comparison.chosen["Cooled"]]].to_dict() == comparison.chosen["Cooled"]
    assert comparison.trials.query("chosen == 'yes'").index.tolist() == [3, 7, 11]
    for text in (repr(comparison), comparison._repr_html_()):
        assert "best of 4 trials" in text and "Cooled: temperature in {" in text
        assert f"temperature={comparison.chosen['Cooled']['temperature']}" in text
    assert (figure := comparison.plot())._repr_png_().startswith(b"\x89PNG")
    assert [[*bars.lines[0].get_ydata()] for bars in figure.axes[2].containers] == [[12.5, 12.5], [25, 25]]
    assert [[*bars.lines[0].get_ydata()] for bars in figure.axes[3].containers] == [[12.5, 12.5]]
    assert len(figure.axes[0].collections) == 3, "a band for each method"
    assert frame["averaged, mean"].count() == 3 and "62.50 ± 0.00" in repr(comparison)
    assert repr(pickle.loads(pickle.dumps(comparison))) == repr(comparison)


def test_several_problems_have_a_column_each_and_a_method_whose_trials_diverge_has_no_result(tmp_path):
    problems = combine_problems({"dirichlet_alpha": {"IID": None, "$100%": 0.1}, "graph": {"ring": "ring"}})
    comparison = made_up_comparison(tmp_path, None, ["AL-DSGD (ring, IID)"], problems=problems, rank_by="worst")
    table = main_table(comparison.scores, comparison.runs)
    assert table.text == [
        ["method", "ring, IID", "ring, $100%"],
        ["all-reduce", "50.00 ± 0.00", "56.25 ± 0.00"],
        ["AL-DSGD", "diverged", "68.75 ± 0.00"],
        ["Cooled", "75.00 ± 0.00 (best)", "81.25 ± 0.00 (best)"],
        ["Cooled minus AL-DSGD", "baseline diverged", "+12.50 ± 0.00"],
    ]
    assert "of the worst worker" in table.caption and "All trials of AL-DSGD (ring, IID) diverged" in table.caption
    assert "AL-DSGD (ring, IID)" not in comparison.chosen
    assert comparison.frame.loc[("ring, $100%", "Cooled"), "gain, mean, mean"] == 25
    assert comparison.save(tmp_path / "main") and r"ring, \$100\%" in (tmp_path / "main.tex").read_text()
    assert "\\midrule\nCooled minus AL-DSGD" in comparison.to_latex()
    assert comparison.plot().axes[0].get_ylabel().startswith("worst worker's")


def test_the_main_table_can_have_the_bytes_beside_each_problem(tmp_path):
    problems = combine_problems({"dirichlet_alpha": {"IID": None, "skewed": 0.1}})
    comparison = made_up_comparison(tmp_path, None, problems=problems)
    head, first, *_ = main_table(comparison.scores, comparison.runs, with_bytes=True).text
    assert head == ["method", "IID", "IID, MB sent", "skewed", "skewed, MB sent"]
    assert first == ["all-reduce", "50.00 ± 0.00", "1.0", "56.25 ± 0.00", "1.0"]
    single = made_up_comparison(tmp_path / "single", None)
    tables = [main_table(single.scores, single.runs, with_bytes=wanted) for wanted in (False, True)]
    assert ["MB sent" in table.for_one_column().rows for table in tables] == [False, True]


def test_the_bytes_stand_beside_the_accuracy_and_the_best_of_each_column_is_marked(tmp_path):
    small = "--graph ring --workers 4 --model logistic --epochs 1 --train-images 200 --jobs 1 --quiet"
    search = "--methods dpsgd matcha --dirichlet-alpha 5 50 --lr 0.01 0.3 --tuning-seeds 7 --seeds 0"
    ended = call(run, *f"{small} {search} --with-bytes --results".split(), tmp_path)
    assert ended.code == 0, ended.err
    lines = [line for line in ended.out.partition("Tuned methods")[2].splitlines() if line.startswith("|")]
    head, _, dpsgd, matcha = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines[:4])
    assert head == ["method", "Dir(5)", "Dir(5), MB sent", "Dir(50)", "Dir(50), MB sent"]
    final = {
        (each.config["method"], each.config["dirichlet_alpha"]): each.final
        for each in RunStore(tmp_path).runs()
        if each.config["seed"] == 0
    }
    for place, alpha in ((1, 5), (3, 50)):
        ends = [final[method, alpha] for method in ("dpsgd", "matcha")]
        for row, own, other in zip((dpsgd, matcha), ends, ends[::-1], strict=True):
            accuracy = f"{100 * own['mean_accuracy']:.2f}" + " (best)" * (own["mean_accuracy"] > other["mean_accuracy"])
            assert row[place : place + 2] == [
                accuracy,
                f"{own['logical_bytes'] / 1e6:.1f}" + " (best)" * (row is matcha),
            ]
    (tex,) = tmp_path.glob("tuned_????????.tex")
    assert "MB sent" in tex.read_text()


def test_a_search_of_few_trials_is_described_by_the_values_that_it_tries():
    assert [*describe_spaces(planned("dpsgd", "aldsgd", trials=2))] == [
        "All methods: lr in {0.2, 0.4}.",
        "AL-DSGD: w_N=0.3, w_tau=0.1, lambda_N=0.2, lambda_tau=0.2.",
    ]
    assert "w_N drawn from 0 to 0.6" in " ".join(describe_spaces(planned("dpsgd", "aldsgd", trials=16)))


def test_the_largest_value_that_was_tried_is_marked_although_the_range_goes_higher():
    search = planned("dpsgd", "allreduce", trials=4)
    scores = Scores(search, [job.point["lr"] for job in search.jobs()], "accuracy", True)
    assert scores.chosen["D-PSGD"]["lr"] < search.contenders[0].space["lr"].at(0.9)
    assert scores.at_edge(search.contenders[0]) == ["lr"]


def test_a_problem_on_one_of_the_papers_graphs_has_a_readable_name():
    assert [value_name("graph", graph) for graph in ("paper:53.8", "star")] == ["53.8 % graph", "star"]


def test_the_footnote_stays_short(tmp_path):
    comparison = made_up_comparison(tmp_path, None)
    scores = replace(comparison.scores, search=replace(comparison.scores.search, changed=["batch = 5"] * 40))
    assert 280 < len(main_table(scores, comparison.runs).notes) <= 300
    assert search_table(scores, comparison.runs).caption.count("batch = 5") == 40


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex")
@pytest.mark.parametrize("trials", [None, 16])
def test_the_table_is_one_block_in_one_column(trials, tmp_path):
    table = made_up_comparison(tmp_path, trials).to_latex(3.15)
    assert table.count("toprule") == 1 and "averaged" in table
    assert len(re.search(r"\\caption\{(.*)\}", table)[1]) < 180
    preamble = r"\documentclass[twocolumn]{article}\usepackage{booktabs}\begin{document}"
    (tmp_path / "paper.tex").write_text(preamble + table + r"\end{document}")
    log = subprocess.check_output(["pdflatex", "-halt-on-error", "paper.tex"], cwd=tmp_path, text=True)
    assert re.findall(r"Overfull.*|Float too large.*", log) == []


def test_a_comparison_is_its_calls_of_train_and_keeps_no_models(digits):
    alive, most_alive = weakref.WeakSet(), []

    def build():
        alive.add(model := nn.Sequential(nn.Flatten(), nn.Linear(64, 10)))
        most_alive.append(len(alive))
        return model

    own = {"p1": np.array([0.0, 0.3]), "c1": 0.1, "c2": 0.1, "p2": 0.2, "momentum": 0.5}
    comparison = compare([DPSGD, (ALDSGD, own)], build, digits, lr=(0.01, 0.3), **SMALL)
    assert not alive and max(most_alive) < 2 * 4
    assert "the grid of D-PSGD has only 2" in repr(comparison)

    def accuracy(data, seed, lr, p1):
        method = ALDSGD(DPSGD(ring(4)), p1=p1, c1=0.1)
        return 100 * train(method, build, data, epochs=1, lr=lr, momentum=0.5, seed=seed).final["mean_accuracy"]

    tried = {(lr, p1): accuracy(digits.held_out(16), 7, lr, p1) for lr in (0.01, 0.3) for p1 in (0.0, 0.3)}
    assert comparison.trials["score, mean"][2:].tolist() == pytest.approx([*tried.values()])
    best = max(tried, key=tried.get)
    assert comparison.chosen["AL-DSGD"] == dict(zip(("lr", "p1"), best, strict=True))
    final = np.mean([accuracy(digits, seed, *best) for seed in (0, 1)])
    assert comparison.frame.loc["AL-DSGD", "mean, mean"] == pytest.approx(final)


def test_a_comparison_takes_the_users_own_regression_graph_and_optimizer():
    inputs = np.random.default_rng(0).normal(size=(120, 3)).astype("float32")
    data = Data.from_arrays(inputs[:90], inputs[:90].sum(axis=1), inputs[90:], inputs[90:].sum(axis=1))
    graph = Topology.from_edges(3, [(0, 1), (1, 2)])
    settings = SMALL | dict(graph=graph, optimizer=lambda weights, lr: optim.RMSprop(weights, lr), lr=[1e-5, 0.05])
    methods = ["allreduce", ALDSGD, (ALDSGD, {"selection": "rank"})]
    comparison = compare(methods, lambda: nn.Linear(3, 1), data, batch=5, **settings)
    assert comparison.chosen == dict.fromkeys(["all-reduce", "AL-DSGD", "AL-DSGD (selection=rank)"], {"lr": 0.05})
    assert comparison.frame.index[-1] == "AL-DSGD (selection=rank) minus AL-DSGD"
    assert "Final test r2" in repr(comparison) and "batch=5" in repr(comparison)


@pytest.mark.parametrize(
    ("methods", "options", "advice"),
    [
        (DPSGD, {}, "must be a list"),
        ([DPSGD, DPSGD(ring(4))], {}, "give its class"),
        ([DPSGD, nn.Linear], {}, "no default|not a method"),
        ([DPSGD, (MATCHA, {"p1": 0.1})], {}, "MATCHA has no option p1"),
        ([DPSGD, MATCHA], {"p1": 0.1}, "p1 is neither"),
        ([DPSGD, (ALDSGD, {"sharpness": [1, 2]})], {}, "sharpness has no effect"),
        ([DPSGD, (Cooled, {"sharpness": [2, 3]})], {}, "sharpness"),
        ([DPSGD, (ALDSGD, {"core": ["dpsgd", "matcha"]})], {}, "cannot be searched"),
        ([DPSGD, (ALDSGD, {"p1": [0.1, -1]})], {}, "p1 = -1"),
        ([DPSGD, (ALDSGD, {"lr": [0.1, 0.2]})], {}, "equally many"),
        ([DPSGD, ALDSGD], {"lr": []}, "no value"),
        ([DPSGD, ALDSGD], {"trials": 10**6}, "from 2 to 1,000"),
        ([DPSGD, Heavy], {}, "setting momentum; rename it"),
        ([DPSGD, ALDSGD], {"seeds": 5}, "must be a list"),
        ([DPSGD, ALDSGD], {"seed": 1}, "seeds="),
        ([DPSGD, ALDSGD], {"split": [range(40)] * 4}, "appears twice"),
        ([DPSGD, ALDSGD], {"lr": loguniform(0.01, 1)}, "give Range"),
        ([DPSGD, ALDSGD], {"rank_by": "best"}, "rank_by"),
        ([DPSGD, ALDSGD], {"jobs": 0}, "jobs = 0"),
        ([DPSGD, ALDSGD], {"graph": {}}, "graph has no value"),
        ([DPSGD, ALDSGD], {"graph": {"a": ring(4), "b": "ring"}}, "not as a Topology"),
        ([DPSGD, ALDSGD], {"epochs": [1, 0]}, "epochs = 0"),
        ([DPSGD, ALDSGD], {"optimizer": ["sgd", "adam"]}, "once for each optimizer"),
        ([(DPSGD, {"label": "A"}), (ALDSGD, {"label": "A"})], {}, "differ in their names"),
        ([DPSGD, "adpsgd"], {}, "virtual time"),
    ],
)
def test_compare_rejects_what_makes_no_sense_before_it_trains(methods, options, advice, digits):
    with pytest.raises(ConfigError, match=advice):
        compare(methods, lambda: pytest.fail("it trains"), digits, **SMALL | options)


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ("--methods dpsgd", "two or more methods"),
        ("--methods dpsgd dpsgd", "two or more methods"),
        ("--methods dpsgd dpsgd_matcha", "no base algorithm"),
        ("--methods dpsgd matcha --lambda-n 0.1", "--lambda-n has no effect"),
        ("--methods dpsgd matcha --lambda-n 0..0.3", "--lambda-n has no effect"),
        ("--methods dpsgd matcha --lr 0.1", "two or more values"),
        ("--methods dpsgd matcha --lr 0.1 -1", "lr"),
        ("--methods dpsgd matcha --lr 0..1:log", "must begin above 0"),
        ("--methods dpsgd matcha --seeds 100", "also a seed of the search"),
        ("--methods dpsgd matcha --epochs 1..2", "is not tuned"),
        ("--methods dpsgd matcha --workers 4 8", "need a --graph"),
        ("--rank-by worst", "without --methods"),
        ("--methods dpsgd matcha epochs=1", "MATCHA has no option epochs"),
        ("--methods dpsgd matcha budget=a..b", "is no range"),
        ("--methods dpsgd matcha momentum=0.9 --optimizer adam", "--momentum has no effect"),
        ("--methods lambda-n=0.1 dpsgd aldsgd", "must follow its method"),
        ("--methods dpsgd aldsgd p1=0, 0.1", "without spaces"),
        ("--methods dpsgd aldsgd p1=0 lambda-n=0.1", "once"),
        ("--methods dpsgd aldsgd --sharpness 3", "sharpness has no effect"),
        ("--methods dpsgd adpsgd", "--virtual"),
        ("--tuning-seeds 1", "without --methods"),
        ("--trials 4", "without --methods"),
    ],
)
def test_the_command_rejects_what_makes_no_sense(options, advice, tmp_path):
    ended = call(run, *options.split(), "--results", tmp_path / "runs")
    assert ended.refused and advice in ended.err and not (tmp_path / "runs").exists()


@pytest.mark.long
def test_the_guide_gives_the_same_numbers_in_python_and_on_the_command_line(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    Path("softmax.py").write_text(program := listing("softmax"))
    assert len(program.splitlines()) <= 25
    shorter = "trials=3, epochs=1, tuning_seeds=[100], seeds=[0, 1], graph="
    exec(program.replace("graph=", shorter), {"__name__": "__main__"})  # like a cell, it has no source file

    guide = (ROOT / "docs/library.md").read_text(encoding="utf-8")
    options = re.search(r"experiments\.run (--methods .*softmax:Softmax.*)", guide)[1].replace("docs.examples.", "")
    options += " --width 3.15"
    ended = call(run, *options.split(), *"--trials 3 --epochs 1 --tuning-seeds 100 --seeds 0 1 --jobs 1".split())
    assert ended.code == 0, ended.err
    (tex,) = tmp_path.glob("my_figures/tuned_????????.tex")
    assert tex.read_text().replace(tex.stem, "softmax") == Path("softmax.tex").read_text()
    for suffix in (".csv", ".trials.csv"):
        assert tex.with_suffix(suffix).read_text() == Path(f"softmax{suffix}").read_text()
    assert pd.read_csv("softmax.trials.csv", comment="#").groupby("method")["score, mean"].nunique().min() > 1
    del sys.modules["softmax"]


@pytest.mark.long
def test_each_method_of_the_command_has_its_own_values(tmp_path):
    methods = "aldsgd lambda-n=0.05 aldsgd_matcha budget=0.5,1 momentum=0.5 nesterov=true"
    options = "--w-n 0.2 --w-tau 0 --lambda-n 0.1 --lambda-tau 0..0.1 --lr 0.1 --trials 2 --tuning-seeds 7 --seeds 0"
    small = "--epochs 1 --train-images 100 --jobs 1 --results"
    ended = call(run, "--methods", *f"{methods} {options} {small}".split(), tmp_path)
    assert ended.code == 0, ended.err
    names = "core", "budget", "c1", "p1", "p2", "momentum", "nesterov"
    trials = [each.config for each in RunStore(tmp_path).runs() if each.config.get("validation")]
    assert {tuple(map(config.get, names)) for config in trials} == {
        ("dpsgd", None, 0.2, 0.05, 0.05, None, None),
        ("dpsgd", None, 0.2, 0.05, 0.075, None, None),
        ("matcha", 0.5, 0.2, 0.1, 0.05, 0.5, True),
        ("matcha", 1.0, 0.2, 0.1, 0.05, 0.5, True),
    }
    assert ended.out.index("lambda_tau in {0.05, 0.075}") < ended.out.index("[1/")
    chosen, stored = re.findall("(?m)^  (--method .*)", ended.out), RunStore(tmp_path).stored_keys()
    assert len(chosen) == 2
    for options in chosen:
        assert "--momentum" not in options.partition("#")[0], "the checker has no such option"
        assert call(run, *f"{options} {small}".replace("# to train, add", "").split(), tmp_path).code == 0
    assert RunStore(tmp_path).stored_keys() == stored, "the printed options name the final runs"


def test_a_column_shows_who_leads_only_for_the_last_method_if_not_all_fit(digits, tmp_path, monkeypatch):
    methods, drawn = ["aldsgd", ("aldsgd", {"label": "Ours"})], []
    quick = {"epochs": 1, "lr": 0.1, "trials": 2, "tuning_seeds": [9], "seeds": [0]}
    comparison = compare(methods, "logistic", digits, graph=ring(4), dirichlet_alpha=[1, 2, 3, 4], **quick)
    monkeypatch.setattr("aldsgd.plots.style.save", lambda figure, _: drawn.append(figure) or [])
    comparison.save(tmp_path / "column", width=3.15)
    titles = [title for axes in drawn[-1].axes if (title := axes.get_title())]
    assert titles == [f"Ours: Dir({alpha})" for alpha in (1, 2, 3, 4)]
