"""Why the paper saw a gain: differences and verdict worked out again from the CSVs, and the rule at its bounds."""

import json
import math
import re
import runpy
import shutil
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import paper_tables
from aldsgd.logs import final_values
from aldsgd.records.listings import MissingRuns, lists, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.statistics import Interval
from experiments.report.paper import equal_rates
from experiments.shared.rates import OWN_RATES
from experiments.studies.extended import final_accuracy, main_result
from experiments.studies.extended.final_accuracy import headline
from experiments.study.catalogue import load_log
from tests.helpers.made_up_runs import write_curve
from tests.helpers.second import listing, read, records

ROOT = Path(__file__).parents[2]
#: Method and number of graphs of each cell, in the order of the table.
CELLS = PLAIN_1, LED_1, PLAIN_2, LED_2 = [
    f"{method} {graphs}" for graphs in (1, 2) for method in ("dpsgd_released", "aldsgd")
]


def listed(root: Path, preset: str, seeds=range(5)) -> list:
    """The list of the experiment, written to ``root``."""
    entries = [(la, s, c.record()) for s in seeds for la, c, *_ in main_result.configurations(preset, s)]
    write_experiment(root, "main_result_extended", preset, entries)
    return entries


def made_up(root: Path, leaders=0.0, preset="mid", seeds=5, alone=0.0, second=0.05) -> Path:
    """Runs in which workers 0 and 4 gain 5 points, or ``second``, from a second graph, and ``leaders`` (a fraction)
    from leaders there, ``alone`` from leaders on one graph; every cell has the same five deviations, in another order
    of the seeds."""
    for _, seed, config in listed(root, preset, range(seeds)):
        led, two = config["method"] == "aldsgd", config["graphs"] == 2
        deviation = 0.002 * ((3 * seed + 2 * led + two) % 5 - 2)
        pair = 0.70 + second * two + leaders * (led and two) + alone * (led and not two)
        tested = [(pair if worker in (0, 4) else 0.90) + deviation + 0.001 * worker for worker in range(8)]
        with RunStore(root).writer(config, {}) as writer:
            for epoch in (1, config["epochs"]):
                own = [value * epoch / config["epochs"] for value in tested]
                network = {"worst_accuracy": min(own), "mean_accuracy": float(np.mean(own)), "best_accuracy": max(own),
                           "averaged_accuracy": 0.9, "logical_bytes": 10**6, "consensus_distance": 1.0}  # fmt: skip
                rows = [{"epoch": epoch, "step": epoch, "worker": i, "test_accuracy": a} for i, a in enumerate(own)]
                writer.append([*rows, {"epoch": epoch, "step": epoch, **network}])
            writer.finish()
    return root


def from_csvs(root: Path, name: str = "main_result_extended") -> pd.DataFrame:
    """A row per run, from the logs of its workers at the last epoch: worst, mean, the pair and the six, in percent."""
    rows = []
    for _, run in read(root, name).iterrows():
        log = run["log"]
        last = 100 * log[log["epoch"].eq(log["epoch"].max()) & log["worker"].notna()].set_index("worker").test_accuracy
        pair = last.index.isin([0, 4])
        ends = {"worst": last.min(), "mean": last.mean(), "pair": last[pair].mean(), "six": last[~pair].mean()}
        rows.append({"cell": f"{run['method']} {run['graphs']}", "seed": run["seed"], **ends})
    return pd.DataFrame(rows).set_index(["cell", "seed"])


def gained(ends: pd.DataFrame, ours: str, theirs: str) -> tuple[float, float, float]:
    """Mean, low and high of the paired difference of worst workers."""
    a, b = (ends.loc[cell, "worst"].sort_index() for cell in (ours, theirs))
    assert a.index.equals(b.index)
    return (a - b).mean(), *stats.ttest_rel(a, b).confidence_interval(0.95)


def recorded_cpu(root: Path) -> Path:
    """The list of preset cpu, whose runs are recorded; they are older than the rule, and decide nothing."""
    for _, _, config in listed(root, "cpu"):
        RunStore(ROOT / "results").load(config).lay_out(root / "runs")
    return root


def committed(root: Path) -> Path:
    return ROOT / "results"


STORES = [made_up, recorded_cpu]
if listing(ROOT / "results", "main_result_extended")["runs"]:
    STORES.append(committed)


@pytest.mark.long
@pytest.mark.parametrize("store", STORES)
def test_pandas_and_scipy_find_the_same_differences_and_verdict(store, tmp_path):
    root = store(tmp_path)
    ends, table = from_csvs(root), paper_tables.table("main_result_extended", root)
    rotation = gained(ends, PLAIN_2, PLAIN_1)
    leaders = gained(ends, LED_2, PLAIN_2)
    alone = gained(ends, LED_1, PLAIN_1)
    both = gained(ends, LED_2, PLAIN_1)
    assert len(ends) == 20 and len(table.rows) == 9 and table.rows.iloc[-1]["worst worker"] == "+4.8 to 5.8"
    for (_, row), (mean, low, high) in zip(table.rows[4:8].iterrows(), (rotation, leaders, alone, both), strict=True):
        found = row["worst worker"].value
        assert (found.mean, found.low, found.high, found.n) == pytest.approx((mean, low, high, 5))
    if store is recorded_cpu:
        expected = "not"
    elif leaders[1] > 1.5:
        expected = "refuted"
    elif rotation[1] > 1.5 and leaders[2] < 1.5:
        expected = "confirmed"
    else:
        expected = "undecided"
    said = table.caption[table.caption.index("The hypothesis that the gain comes") :]
    assert re.search(r" from leaders, is (\w+)", said)[1] == expected
    shown = [f"{mean:+.2f} ± {high - mean:.2f}" for mean, _, high in (rotation, leaders)]
    assert all((text in said) == (expected != "not") for text in shown)
    for place, cell in enumerate(CELLS):
        row, own = table.rows.iloc[place], ends.loc[cell].mean()
        columns = ("workers 0 and 4", "the others", "worst worker", "mean worker")
        assert [row[column].value.mean for column in columns] == pytest.approx([*own[["pair", "six", "worst", "mean"]]])


@pytest.mark.parametrize(
    ("rotation", "leaders", "word"),
    [
        ((5.0, 3.4), (0.0, 1.4), "confirmed"),
        ((5.0, 3.6), (0.0, 1.4), "undecided"),  # rotation may be as small as 1.4
        ((5.0, 3.4), (0.0, 1.6), "undecided"),  # leaders may add 1.6
        ((5.0, 3.4), (1.0, 0.6), "undecided"),
        ((5.0, 3.4), (3.0, 1.4), "refuted"),  # whatever rotation gains
        ((0.0, 1.0), (3.0, 1.4), "refuted"),
        ((0.0, 1.0), (3.0, 1.6), "undecided"),
        ((-5.0, 1.0), (0.0, 1.0), "undecided"),  # a loss from rotation is no gain
        ((5.0, 1.0), (-5.0, 1.0), "confirmed"),
        ((1.5, 0.0), (0.0, 0.0), "undecided"),  # at the bound is not above it
        ((5.0, 0.0), (1.5, 0.0), "undecided"),  # nor below
        ((math.nan, math.nan), (0.0, 1.0), "undecided"),
        ((5.0, 1.0), (math.nan, math.nan), "undecided"),
    ],
)
def test_the_rule_at_its_bounds(rotation, leaders, word):
    """Points: mean and half-width."""
    assert main_result.decide(*(Interval(mean / 100, half / 100, 5) for mean, half in (rotation, leaders))) == word


def test_the_rule_is_the_one_that_was_written_before_the_runs():
    head = " ".join(main_result.__doc__.split())
    assert main_result.MARGIN == 0.015 and head.count("+1.5") == 5
    assert (
        "*Confirmed*" in head and "has its upper end below +1.5. *Refuted* where what leaders add lies wholly" in head
    )


@pytest.mark.parametrize(("leaders", "word"), [(0.0, "confirmed"), (0.04, "refuted"), (0.015, "undecided")])
def test_the_caption_follows_the_verdict(tmp_path, leaders, word):
    root = made_up(tmp_path, leaders=leaders)
    assert (
        f"is {word} by the pre-registered rule: rotation adds +5."
        in paper_tables.table("main_result_extended", root).caption
    )


@pytest.mark.parametrize(
    ("alone", "seeds", "words"),
    [
        (0.05, 3, "the explanation by a second graph is refuted"),
        (-0.02, 3, "cannot have produced the published gain at this scale"),
        (0.015, 3, "stays open"),
        (0.05, 2, "no verdict"),
        (0.05, 1, "no verdict"),
    ],
)
def test_the_rule_at_the_length_of_the_paper(tmp_path, alone, seeds, words):
    """Worked out again with SciPy: what leaders add to the worst worker on graph A, paired by seed."""
    root = made_up(tmp_path, preset="long", seeds=seeds, alone=alone)
    ends = from_csvs(root)
    a, b = (ends.loc[cell, "worst"].sort_index() for cell in (LED_1, PLAIN_1))
    said = paper_tables.table("main_result_extended", root).caption.partition("On graph A, leaders add")[2]
    assert words in said and f" {(a - b).mean():+.2f}" in said
    if seeds == 3:
        low, high = stats.ttest_rel(a, b).confidence_interval(0.95)
        assert (low > 1.5, high < 1.5) == ("refuted" in words, "cannot" in words)


@pytest.mark.parametrize(("second", "too_little"), [(0.0219, True), (0.0221, False)])
def test_the_rule_on_a_second_graph_at_that_length(tmp_path, second, too_little):
    """Below 2.4 points it is no reason for the published gain."""
    root = made_up(tmp_path, preset="long", seeds=1, second=second)
    ends, said = from_csvs(root).droplevel("seed"), paper_tables.table("main_result_extended", root).caption
    assert f" {ends.loc[PLAIN_2, 'worst'] - ends.loc[PLAIN_1, 'worst']:+.2f} points" in said
    assert ("too little" in said) == too_little


def test_what_is_said_of_the_recorded_second_graph_follows_from_the_last_rows():
    """docs/report.md says in words: above the rule's bar, but not with the cost of leaders; all workers gain."""
    ends = {}
    configs = records(ROOT / "results")
    log = pd.read_csv(ROOT / "results" / "experiments" / "main_result_extended.long.csv")
    for key, last in log.query("epoch == 200 and worker >= 0").groupby("key"):
        config = configs[key]["config"]
        ends[config["method"] == "aldsgd", config["graphs"]] = 100 * last.set_index("worker")["test_accuracy"]
    gain, cost = ends[False, 2].min() - ends[False, 1].min(), ends[False, 1].min() - ends[True, 1].min()
    assert gain - cost < 2.4 < gain and (ends[False, 2] > ends[False, 1]).all()
    assert (
        f"a second graph adds {gain:+.2f} points."
        in paper_tables.table("main_result_extended.long", ROOT / "results").caption
    )


def headline_runs(root: Path, gain: float, seeds: int) -> Path:
    """Preset long of ``final_accuracy``: AL-DSGD's worst worker gains so much (a fraction), up to 0.002 by the seed."""
    entries = [(la, s, c.record()) for s in range(3) for la, c, *_ in final_accuracy.configurations("long", s)]
    write_experiment(root, "final_accuracy_extended", "long", entries)
    for label, seed, config in entries:
        if seed < seeds:
            ends = {"worst_accuracy": 0.8 + (gain + 0.002 * (seed - 1)) * (label == "AL-DSGD, three graphs")}
            write_curve(root, config, [{"epoch": 200, "mean_accuracy": 0.9, **ends}])
    return root


@pytest.mark.parametrize(
    ("gain", "seeds", "word", "words"),
    [
        (0.05, 3, "above", "lies outside this interval"),
        (0.055, 3, "above", "lies in this interval"),
        (0.0, 3, "below", "no such gain"),
        (0.015, 3, "open", "undecided"),
        (0.05, 2, "few", "no verdict"),
    ],
)
def test_the_headline_follows_its_rule(tmp_path, gain, seeds, word, words):
    """Worked out again with SciPy from the CSVs; the table has the sentence, too."""
    root = headline_runs(tmp_path, gain, seeds)
    runs = read(root, "final_accuracy_extended").query("method != 'dpsgd' or graphs == 1")
    ends = {name: own.set_index("seed")["log"].map(lambda log: 100 * log["worst_accuracy"].iloc[-1])
            for name, own in runs.groupby("method")}  # fmt: skip
    low, high = stats.ttest_rel(ends["aldsgd"], ends["dpsgd"]).confidence_interval(0.95)
    if seeds == 3:
        assert word == ("above" if low > 1.5 else "below" if high < 1.5 else "open")
        assert (low <= 5.5 <= high) == ("lies in" in words)
    said = headline(load_log("final_accuracy_extended", root))
    assert words in said and f"{(low + high) / 2:+.2f}" in said
    assert said in paper_tables.table("final_accuracy_extended", root).caption


def test_the_recorded_headline_and_what_is_said_of_it_follow_from_the_rows_of_the_workers():
    ends, apart, early = {}, {}, {}
    for path in (ROOT / "results" / "runs").glob("cifar10-*.json"):
        config, rows = json.loads(path.read_text())["config"], pd.read_csv(path.with_suffix(".csv"))
        if (config["model"], config["epochs"], config["graph"]) == ("resnet_small", 200, "paper:53.8"):
            assert config["lr"] == 0.4 and config["lr_drops"] == [[100, 0.1], [150, 0.1]]
            run = config["method"], config["graphs"], config["seed"]
            ends[run] = 100 * rows.query("epoch == 200 and worker >= 0")["test_accuracy"]
            apart[run] = rows["consensus_distance"].dropna().to_numpy()
            early[run] = rows.query("epoch <= 100")[["worst_accuracy", "averaged_accuracy"]].mean()
    ours, theirs = ([(*method, seed) for seed in range(3)] for method in (("aldsgd", 3), ("dpsgd", 1)))
    low, high = stats.ttest_rel(*([ends[run].min() for run in side] for side in (ours, theirs))).confidence_interval()
    assert low < 0 < high < 1.5
    assert (
        paper_tables.table("gain", ROOT / "results")
        .text[2][3]
        .startswith(f"{(low + high) / 2:+.2f} ± {(high - low) / 2:.2f}")
    )
    for led, plain in zip(ours, theirs, strict=True):
        assert apart[led][-1] < apart[plain][-1] and (early[led] > early[plain]).tolist() == [True, False]
    assert all(ends[run].max() - ends[run].min() < 0.6 for run in (*ours, *theirs))


@pytest.mark.long
def test_long_runs_never_take_the_place_of_those_that_the_pages_show(tmp_path):
    """A list of preset long beside the packed ones of preset mid."""
    shutil.copytree(ROOT / "results" / "experiments", tmp_path / "experiments")
    (tmp_path / "experiments" / "final_accuracy_extended.json").unlink()
    before = paper_tables.table("gain", tmp_path).text
    headline_runs(tmp_path, 0.05, 3)
    assert [*lists(tmp_path, "final_accuracy_extended")] == ["cpu", "long", "mid"]
    head, claimed, long, *short = paper_tables.table("gain", tmp_path).text
    assert [head, claimed, *short] == before and [*long[1:3]] == ["200", "3"] and long[3].startswith("+5.00 ± ")


def test_preset_long_is_printed_without_data_and_trained_only_when_asked(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("experiments.study.catalogue.BUNDLED", tmp_path / "results")
    (runs := tmp_path / "results" / "runs").mkdir(parents=True)
    for key in ("75452e44d18c", "1a2b3d44b9f7"):  # the first two that were recorded, which keep their keys
        RunStore(ROOT / "results").find(key).lay_out(runs)
    for name in ("main_result", "final_accuracy"):
        for options in ([], ["--show", "--results", "results"]):  # only a named folder gets the extended study's list
            monkeypatch.setattr(sys, "argv", [name, "--preset", "long", *options])
            runpy.run_path(str(ROOT / "experiments" / f"{name}.py"), run_name="__main__")
            said = capsys.readouterr().out
            assert f"{name} --preset long" in said and "--data DIR" in said
        assert ("what leaders add, graph A" in said) == (name == "main_result")
    assert "long: 9 runs" in said


@pytest.mark.filterwarnings("ignore:.*is damaged or gone")
def test_there_is_no_verdict_before_all_runs_are_complete(tmp_path):
    for name, changes in {
        "few": {"seeds": 4},
        "smoke": {"preset": "smoke"},
        "cpu": {"preset": "cpu"},
        "part": {},
    }.items():
        root = made_up(tmp_path / name, **changes)
        if name == "part":
            load_log("main_result_extended", root)["run"].iloc[-1].csv.unlink()
        assert "is not decided" in paper_tables.table("main_result_extended", root).caption


def test_before_there_are_runs_the_table_names_the_command(tmp_path):
    write_experiment(tmp_path, "other", "smoke", [("D-PSGD", 0, {"method": "dpsgd"})])
    with pytest.raises(MissingRuns, match=r"experiments\.main_result .*--details"):
        paper_tables.table("main_result_extended", tmp_path)


def test_the_gain_table_of_the_report_is_of_paired_runs():
    """Each gain worked out again from the recorded ends of the main comparison, each method at its own rate."""
    rows = paper_tables.table("gain", ROOT / "results").rows.set_index("AL-DSGD minus D-PSGD (points)")
    rows = rows[rows.pop("epochs").map(str) != "200"].drop(columns="seeds")
    ends = final_values(load_log("final_accuracy_extended", ROOT / "results")).query(f"comparison == {OWN_RATES!r}")
    ends = ends.assign(label=ends["label"].str.removesuffix(", own rate")).pivot(index="seed", columns="label")
    for text, theirs in zip(rows.index[1:], ("D-PSGD", "D-PSGD, three graphs"), strict=True):
        for title, column in {"worst worker": "worst", "averaged model": "averaged"}.items():
            test = stats.ttest_rel(ends[column, "AL-DSGD, three graphs"], ends[column, theirs])
            found = rows.at[text, title].value
            assert (found.low, found.high) == pytest.approx([100 * end for end in test.confidence_interval(0.95)])
    assert rows.iloc[0].tolist() == ["+5.8", "+2.1"]


def test_the_public_log_has_its_source():
    path = ROOT / "results" / "reported" / "released_code.csv"
    head = path.read_text(encoding="utf-8").splitlines()[1]
    for source in ("tomasz-kanas/Adjacent_Leader_Dencentralized_SGD", "05bd9f9", "results/LLDSGD_8_athena"):
        assert source in head
    log = pd.read_csv(path, comment="#")
    assert log["last_epoch"].tolist() == [100, 150, 200, 200]
    assert (log["workers_0_and_4"] < log["other_six"]).all()


def test_the_short_tables_of_the_readme_and_the_report_follow_from_the_logs():
    ends = from_csvs(ROOT / "results", "main_result_extended.mid")
    gains = paper_tables.table("main_gains", ROOT / "results")
    gain = gains.cell("small ResNet, 20 epochs, authors' D-PSGD (control)", "worst worker").value
    test = stats.ttest_rel(ends.loc[PLAIN_2, "worst"], ends.loc[PLAIN_1, "worst"])
    assert (gain.low, gain.high) == pytest.approx(tuple(test.confidence_interval()))


def network_rows(name):
    """The rows of a packed log that describe all workers together."""
    log = pd.read_csv(ROOT / "results" / "experiments" / f"{name}.csv", low_memory=False)
    return log[log["worker"].isna()]


def test_the_gain_of_the_averaged_model_follows_from_the_logs():
    ends = (
        100
        * network_rows("main_result_extended.mid")
        .query("epoch == 20")
        .set_index(["label", "seed"])["averaged_accuracy"]
    )
    gains = ends["AL-DSGD on released schedule, graphs A and B"] - ends["D-PSGD (released schedule), graph A"]
    table = paper_tables.table("main_averaged", ROOT / "results")
    shown = table.cell("small ResNet, 20 epochs, AL-DSGD on authors' D-PSGD", "averaged model").value
    assert (shown.low, shown.high) == pytest.approx(tuple(stats.ttest_1samp(gains, 0).confidence_interval()))


#: The rows of the table `equal_rates`: the packed log, and the labels of AL-DSGD and of D-PSGD in it.
EQUAL_RATES = [
    ("final_accuracy_extended.mid", "AL-DSGD, three graphs, D-PSGD's rate", "D-PSGD, three graphs, D-PSGD's rate"),
    ("doubts.mid", "AL-DSGD, three graphs, rate 0.8", "D-PSGD, three graphs"),
    ("doubts.mid", "AL-DSGD, three graphs", "D-PSGD, three graphs, rate 1.6"),
    ("doubts.mid", "AL-DSGD, three graphs, printed order", "D-PSGD, three graphs"),
    ("doubts.mid", "AL-DSGD, three graphs, weak leaders", "D-PSGD, three graphs"),
    ("replication.mid", "AL-DSGD, printed order (On equal terms)", "D-PSGD (On equal terms)"),
    ("replication.mid", "AL-DSGD, weak leaders (On equal terms)", "D-PSGD (On equal terms)"),
]


def speeds_in(log):
    return 100 * network_rows(log).query("epoch < 20").groupby(["label", "seed"])["mean_accuracy"].mean()


def test_the_comparisons_at_equal_learning_rates_follow_from_the_logs():
    target = (
        0.95
        * network_rows("communication_extended.mid").query("label == 'D-PSGD' and epoch == 19")["mean_accuracy"].mean()
    )
    table = paper_tables.table("equal_rates", ROOT / "results")
    epochs_to_target = []
    for (log, al_dsgd, dpsgd), (_, row) in zip(EQUAL_RATES, table.rows.iterrows(), strict=True):
        speeds = speeds_in(log)
        interval = stats.ttest_1samp((speeds[al_dsgd] - speeds[dpsgd]).dropna(), 0).confidence_interval()
        shown = row["gain in speed (points)"].value
        assert (shown.low, shown.high) == pytest.approx(tuple(interval))

        curves = network_rows(log).query("epoch < 20")
        reached = curves[curves["mean_accuracy"] >= target].groupby(["label", "seed"]).first()
        extra = 100 * (reached["logical_bytes"][al_dsgd] / reached["logical_bytes"][dpsgd] - 1)
        assert row["extra bytes (%)"].value.mean == pytest.approx(extra.mean())
        assert extra.mean() >= 0
        epochs_to_target += [*reached["epoch"][al_dsgd], *reached["epoch"][dpsgd]]
    # The report says that most runs reach the target just after the learning rate drops at epoch 10.
    assert epochs_to_target.count(11) > len(epochs_to_target) / 2


def test_the_pairs_at_equal_learning_rates_share_their_graphs_and_learning_rate():
    for _, al_dsgd, dpsgd in equal_rates.equal_rate_pairs(ROOT / "results"):
        for field in ("lr", "graph", "graphs", "epochs"):
            assert {*al_dsgd[field]} == {*dpsgd[field]} == {al_dsgd[field].iloc[0]}


@pytest.mark.parametrize("variant", ["printed order", "weak leaders"])
def test_dpsgd_at_a_lower_learning_rate_is_faster_than_the_gentler_variants(variant):
    dpsgd = speeds_in("final_accuracy_extended.mid")["D-PSGD, three graphs, D-PSGD's rate"]
    al_dsgd = speeds_in("doubts.mid")[f"AL-DSGD, three graphs, {variant}"]
    assert stats.ttest_1samp(dpsgd - al_dsgd, 0).confidence_interval().low > 0


def gains_in_the_search():
    """The worst worker's gain over D-PSGD for each of the gentler variants, by learning rate and number of epochs."""
    runs = pd.DataFrame(
        {**run.config, "worst": 100 * run.final["worst_accuracy"]}
        for run in load_log("own_rates", ROOT / "results", "mid").drop_duplicates(["method", "seed"])["run"]
    ).query("model == 'resnet_small' and graphs == 3")
    runs = runs[runs["momentum"].isna()]
    baseline = runs.query("method == 'dpsgd'").set_index(["lr", "epochs"])["worst"]
    return {
        name: (runs.query(chosen).set_index(["lr", "epochs"])["worst"] - baseline).dropna()
        for name, chosen in (("weak leaders", "period == 40"), ("printed order", "order == 'printed'"))
    }


def test_the_search_has_the_signs_that_the_report_states():
    for gains in gains_in_the_search().values():
        assert gains.loc[0.8].between(0, 1, inclusive="neither").all()
        assert (gains.loc[[0.05, 0.1]] > 0).all()
        assert (gains.loc[[0.4, 1.6, 3.2]] < 0).all()


@pytest.mark.parametrize("method", ["AL-DSGD on D-PSGD", "AL-DSGD, three graphs"])
@pytest.mark.parametrize("lr", [0.8, 1.6])
def test_aldsgd_loses_less_than_dpsgd_at_a_learning_rate_that_is_too_high_for_both(method, lr):
    ends = 100 * network_rows("sensitivity.cpu").query("epoch == 8").groupby("label")["worst_accuracy"].mean()
    aldsgd_loss, dpsgd_loss = (ends[f"{name}, lr 0.2"] - ends[f"{name}, lr {lr}"] for name in (method, "D-PSGD"))
    assert 10 < aldsgd_loss < dpsgd_loss - 10
