"""Recorded runs side by side: what a selection names, values between tests, paired differences by hand."""

import cProfile
import os
import re
from io import StringIO
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from aldsgd.plots import style
from aldsgd.plots.curves import MOST_LOOKS
from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.tables.curves import Quantity, Summary, curves_of, spent
from experiments.cli import comparing
from experiments.report import comparison
from experiments.report.selections import distinct, latest, log_of, parse_fields, rows_of
from experiments.running.run_options import configuration, run_parser
from experiments.tools import compare
from figures.compare import plot
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_curve
from tests.helpers.pretended_runs import run_of
from tests.helpers.stored_runs import select

BASE = {"dataset": "digits", "workers": 4, "graph": "ring", "graphs": 1, "epochs": 3, "lr": 0.1}


def runs_of(selections):
    return [run for each in selections for run in each.runs.values()]


def log_from(selections):
    return log_of(pd.concat(rows_of(each.runs.values()).assign(label=each.label) for each in selections))


def compared(selections, *arguments, **options):
    return comparison.compared(log_from(selections), *arguments, **options)


def figure_of(selections):
    return style.make(plot, log_from(selections))


def labels_of_latest(folder):
    return distinct(latest(Path(folder)))["label"].tolist()


def common_end(selections, axis):
    return float(re.search(r" at ([\d,.]+) ", compared(selections, axis).caption)[1].replace(",", ""))


def value_at(run, epoch):
    """Return the mean worker's accuracy, from 0 to 1."""
    quantity = Quantity.of([run])
    values = Summary().of(curves_of(log_of(rows_of([run])), quantity), quantity, epoch)
    return values.xs("mean", level="worker").item() / 100


def write(root, method, seeds, metrics=("accuracy",), slope=1.0, more=0.0, extra=None, tested=(1, 2, 3), **changes):
    store, draws = RunStore(root), np.random.default_rng(len(method) * 100 + len(changes))
    for seed in seeds:
        config = {**BASE, "method": method, "seed": seed, **changes}
        with store.writer(config, {}, metrics) as writer:
            for epoch in tested:
                row = {"epoch": epoch, "step": 5 * epoch, "train_loss": 1.0, "rounds": epoch}
                row |= {"logical_bytes": int(1000 * slope * epoch), "modelled_compute_s": epoch}
                row["modelled_communication_s"] = 0.5 * slope * epoch
                for metric in metrics:
                    worst, mean, best = np.sort(draws.uniform(0.1, 0.3, 3)) * epoch + more
                    row |= {f"worst_{metric}": worst, f"mean_{metric}": mean, f"best_{metric}": best,
                            f"averaged_{metric}": mean}  # fmt: skip
                worker = {f"test_{metric}": row[f"mean_{metric}"] for metric in metrics}
                writer.append([{"epoch": epoch, "worker": 0, **worker}, row])
            writer.finish(extra)


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    root = tmp_path_factory.mktemp("store")
    write(root, "dpsgd", range(5))
    write(root, "my.module:Mine", range(5), slope=0.5, tau=7)  # a method that the package has never seen
    write(root, "dpsgd", range(2), graph="paper:100")
    return root


def frame(root, **fields):
    rows = []
    for run in RunStore(root).runs():
        if all(run.config.get(name) == value for name, value in fields.items()):
            rows.append(pd.read_csv(run.csv).query("worker.isna()").assign(seed=run.config["seed"]))
    return pd.concat(rows)


@pytest.mark.parametrize("axis", ["epochs", "bytes", "time"])
def test_differences_at_equal_cost_are_those_by_hand(store, axis):
    plain, mine = select(store, "method=dpsgd,graph=ring"), select(store, "method=my.module:Mine")
    cost = {"epochs": lambda f: f["epoch"], "bytes": lambda f: f["logical_bytes"],
            "time": lambda f: f["modelled_compute_s"] + f["modelled_communication_s"]}[axis]  # fmt: skip
    frames = [frame(store, method="dpsgd", graph="ring"), frame(store, method="my.module:Mine")]
    end = min(cost(f).max() for f in frames)
    assert common_end([plain, mine], axis) == end
    values = []
    for f in frames:
        values.append([np.interp(end, cost(own), own["worst_accuracy"]) for _, own in f.groupby("seed")])
    test = stats.ttest_rel(values[1], values[0]).confidence_interval(0.95)
    cell = compared([plain, mine], axis).rows["worst worker, minus D-PSGD"][1].value
    assert (cell.low, cell.high) == pytest.approx((100 * test.low, 100 * test.high), rel=1e-9)
    assert cell.n == 5


def test_runs_in_virtual_time_end_together(tmp_path):
    seconds, computing = 0.84, 0.28875
    row = {"modelled_compute_s": computing, "modelled_communication_s": seconds - computing, "run": run_of([])}
    log = pd.DataFrame([row | {"key": "a"}, row | {"key": "b", "virtual_s": seconds}])
    assert (spent(log, "time") == seconds).tolist() == [False, True]
    for method, real in (("dpsgd", None), ("adpsgd", True)):
        write(tmp_path, method, range(2), real=real)
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "adpsgd")]
    with pytest.raises(ConfigError, match="ran in real time, so it has no modelled time"):
        compared(selections, "time")


def test_a_value_lies_on_the_line_between_two_tests(store):
    run = select(store, "method=dpsgd,graph=ring").runs[0]
    rows = run.network["mean_accuracy"]
    assert value_at(run, 2.5) == pytest.approx((rows[1] + rows[2]) / 2)
    with pytest.raises(ConfigError, match="must be from 1 to 3"):
        compared([select(store, "method=dpsgd,graph=ring")], until=0.5)


def test_nothing_is_read_between_tests_on_different_samples(tmp_path):
    """The last test is on all samples, those before it on a part."""
    for method, changes in (("dpsgd", {}), ("single", {"test_images": 500}), ("whole", {"test_images": 200})):
        write(tmp_path, method, range(2), interim_images=200, **changes)
    for method in ("dpsgd", "single"):
        run = select(tmp_path, f"method={method}").runs[0]
        mean = run.network["mean_accuracy"]
        assert list(run.series("epoch")[run.on_curve]) == [1, 2]
        assert value_at(run, 2.5) == pytest.approx(mean[1])
        assert value_at(run, 3) == pytest.approx(mean[2])
    assert select(tmp_path, "method=whole").runs[0].on_curve.sum() == 3  # the part is all
    ends = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    assert common_end(ends, "epochs") == 3
    write(tmp_path, "late", range(2), slope=0.5)
    assert common_end([ends[0], select(tmp_path, "method=late")], "bytes") == 1500
    assert common_end([ends[0], select(tmp_path, "method=whole")], "bytes") == 3000


def test_no_curve_joins_tests_on_different_samples(tmp_path):
    for method, changes in (("dpsgd", {"interim_images": 200}), ("single", {})):
        write(tmp_path, method, range(2), **changes)
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    figures = [figure_of(selections), figure_of(selections[1:])]
    for axes, column in zip(figures[0].axes, ("worst", "mean", "averaged"), strict=True):
        for selection, tested, (line, *_) in zip(selections, ([1, 2], [1, 2, 3]), axes.containers, strict=True):
            rows = np.array([run.network[f"{column}_accuracy"] for run in selection.runs.values()])
            assert list(line.get_xdata()) == tested
            assert line.get_ydata() == pytest.approx(100 * rows.mean(axis=0)[: len(tested)])
    told, untold = map(style.caption_of, figures)
    assert "more than 200 test images" in told and "test images" not in untold


@pytest.mark.long
def test_a_single_test_is_its_own_curve(tmp_path):
    """Of runs that took a part of the images before the last test, but had no test before it."""
    for method, epochs in (("dpsgd", 1), ("single", 3)):
        write(tmp_path, method, range(2), interim_images=200, epochs=epochs, tested=range(1, epochs + 1))
    once, often = (select(tmp_path, f"method={method}") for method in ("dpsgd", "single"))
    assert [list(run.series("epoch")[run.on_curve]) for run in (once.runs[0], often.runs[0])] == [[1], [1, 2]]
    assert common_end([once, often], "epochs") == 1
    assert len(figure_of([once, often]).axes) == 3


def test_what_a_selection_names(store, tmp_path):
    by_fields = select(store, "method=dpsgd,graph=ring")
    assert list(by_fields.runs) == [0, 1, 2, 3, 4] and by_fields.label == "D-PSGD"
    by_key = select(store, by_fields.runs[3].key)
    assert {seed: run.key for seed, run in by_key.runs.items()} == {s: r.key for s, r in by_fields.runs.items()}
    assert select(store, str(by_fields.runs[3].csv)).runs.keys() == by_key.runs.keys()  # as experiments.run prints it
    named = select(tmp_path, f"plain@{store}:method=dpsgd,graph=paper:100")
    assert named.label == "plain" and list(named.runs) == [0, 1]
    assert select(store, "D-PSGD,graph=ring").runs.keys() == by_key.runs.keys()  # as tables call it
    assert select(tmp_path, f"{store}:D-PSGD, graph=paper:100").runs.keys() == named.runs.keys()
    write(tmp_path / "alone", "dpsgd", range(2))
    assert len(select(store, str(tmp_path / "alone")).runs) == 2
    assert parse_fields("lr=[0.1, 0.2],augment=true,core=none,graph=paper:53.8") == {
        "lr": [0.1, 0.2], "augment": True, "core": None, "graph": "paper:53.8",
    }  # fmt: skip


def test_the_path_of_a_folder_may_hold_the_mark_of_a_name(tmp_path):
    write(tmp_path / "me@work", "dpsgd", range(2))
    for text, name in ((f"{tmp_path}/me@work:method=dpsgd", "D-PSGD"), (f"ours@{tmp_path}/me@work", "ours")):
        assert select(tmp_path, text).label == name


def test_what_was_not_tested_yet_is_not_compared(tmp_path):
    write(tmp_path, "dpsgd", range(2))
    write(tmp_path, "single", range(2), slope=0)
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    with pytest.raises(ConfigError, match="not every run had been evaluated yet, only at 1000: take --at epochs"):
        compared(selections, "bytes")


def test_a_difference_over_fewer_seeds_says_so(store):
    ring, sparse = select(store, "method=dpsgd,graph=ring"), select(store, "fewer@method=dpsgd,graph=paper:100")
    mine = select(store, "method=my.module:Mine")
    head, _, fewer, whole = compared([ring, sparse, mine]).text
    place = head.index("worst worker, minus D-PSGD")
    assert fewer[1] == "2" and "(n = " not in whole[place]
    head, _, more = compared([sparse, ring]).text
    assert more[head.index("worst worker, minus fewer")].endswith("(n = 2)")


@pytest.mark.parametrize(("changes", "name"), [
    ({"core": "dpsgd", "graphs": 3, "judge": "second"}, "AL-DSGD, three graphs, second draw"),
    ({"core": "dpsgd", "graphs": 3, "judge": "receiver", "timing": "rate"},
     "AL-DSGD, receiver judges, fading, three graphs"),
    ({"core": "matcha", "graphs": 3, "judge": "second"}, "AL-DSGD on MATCHA, three graphs, second draw"),
    ({"core": "matcha", "judge": "second"}, "AL-DSGD on MATCHA, second draw"),
    ({"core": "qg", "timing": "late"}, "AL-DSGD on QG-DSGDm, late"),
    ({"method": "dpsgd", "graphs": 3, "weights": "metropolis"}, "D-PSGD, three graphs, Metropolis"),
])  # fmt: skip
def test_a_name_drops_no_difference(tmp_path, changes, name):
    write(tmp_path, **{"method": "aldsgd", "seeds": [0], **changes})
    assert select(tmp_path, "graph=ring").label == name


def test_any_metric_can_be_compared(tmp_path):
    said = {"more_is_better": {"r2": True, "rmse": False}}
    for method, more in (("dpsgd", 0.0), ("single", 9.0)):
        write(tmp_path, method, range(5), metrics=("r2", "rmse"), more=more, extra=said)
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    assert Quantity.of(runs_of(selections)).columns["worst"] == "worst_r2"
    for metric, word in (("r2", "better"), ("rmse", "worse")):
        head, *rows = compared(selections, metric=metric).text
        assert rows[1][head.index("worst worker, minus D-PSGD")].endswith(word)
    with pytest.raises(ConfigError, match="not every run has the metric 'accuracy'; all have: r2, rmse"):
        compared(selections, metric="accuracy")


def test_a_run_says_which_way_its_metric_points_even_where_workers_are_alike(tmp_path):
    """Runs of before tasks said so are told by their worst and their best worker."""
    for method, extra in (("dpsgd", {"more_is_better": {"rmse": False}}), ("single", None)):
        write(tmp_path, method, [0], metrics=("rmse",), extra=extra)
    recorded, older = (select(tmp_path, f"method={method}").runs[0] for method in ("dpsgd", "single"))
    assert recorded.final["worst_rmse"] < recorded.final["best_rmse"]
    assert not recorded.higher_is_better("rmse") and older.higher_is_better("rmse")


def test_a_run_that_ends_in_nan_shows_no_earlier_value(tmp_path):
    means = enumerate([0.3, 0.5, np.nan], start=1)
    rows = [{"epoch": epoch, "worst_accuracy": mean, "mean_accuracy": mean} for epoch, mean in means]
    write_curve(tmp_path, BASE | {"method": "dpsgd", "seed": 0}, rows)
    assert np.isnan(value_at(*RunStore(tmp_path).runs(), 3))


def test_the_command_prints_a_table_and_draws(store, tmp_path):
    ended = call(compare, "method=dpsgd,graph=ring", "mine@method=my.module:Mine", "--results", store, "--at", "bytes",
                 "--out", tmp_path)  # fmt: skip
    assert ended.code == 0 and "worst worker, minus D-PSGD" in ended.out and "| mine" in ended.out
    assert {path.name for path in tmp_path.glob("[!.]*")} == {
        "compare.pdf",
        "compare.png",
        "compare.caption.tex",
        "compare.caption.txt",
        "compare.source.csv",
    }
    again = call(compare, "method=dpsgd,graph=ring", "method=dpsgd,graph=ring", "--results", store, "--format", "csv")
    assert "D-PSGD (1)" in again.out and "D-PSGD (2)" in again.out


def test_a_file_in_place_of_the_folder_for_figures_is_refused(store, tmp_path):
    ended = call(compare, "method=dpsgd,graph=ring", "graph=paper:100", "--results", store, "--out", tmp_path / "a.tex")
    assert ended.refused and "names the folder for figures, not a file" in ended.err and not any(tmp_path.iterdir())


def test_a_table_for_a_program_holds_no_paths_of_figures(store, tmp_path):
    ended = call(compare, "method=dpsgd,graph=ring", "method=my.module:Mine", "--results", store, "--format", "csv",
                 "--out", tmp_path)  # fmt: skip
    assert len(pd.read_csv(StringIO(ended.out), comment="#")) == 2 and str(tmp_path / "compare.png") in ended.err


@pytest.mark.long
def test_a_name_with_dollars_is_no_formula(store, tmp_path):
    for width in ("7", "3.5"):
        ended = call(compare, "$x^{2$@method=dpsgd,graph=ring", "$a$_@method=my.module:Mine", "--results", store,
                     "--out", tmp_path, "--width", width)  # fmt: skip
        assert ended.code == 0 and r"minus \$x^{2\$" in ended.out and ended.err == ""
    (shown,) = figure_of([select(store, "$x^{2$@method=dpsgd,graph=ring")]).legends[0].get_texts()
    assert shown._preprocess_math(shown.get_text()) == ("$x^{2$", False)


@pytest.mark.filterwarnings("default::UserWarning")
def test_without_a_name_the_newest_run_is_compared_with_what_is_like_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    ended = call(compare)
    assert ended.refused and "my_results has no complete run: train more" in ended.err
    write("my_results", "single", range(2))
    assert "| no exchange " in call(compare).out
    write("my_results", "single", range(2), lr=0.5)
    names = labels_of_latest("my_results")
    assert names == ["no exchange, lr 0.1", "no exchange, lr 0.5"]
    write("my_results", "dpsgd", range(2))
    with pytest.warns(UserWarning, match="left out: 1 configuration"):
        rows = latest(Path("my_results"))
    assert [(row.label, row.config["lr"]) for row in rows.itertuples()] == [("D-PSGD", 0.1), ("no exchange", 0.1)]
    for method in ("single", "dpsgd"):
        write("my_results", method, range(2), batch=4)
    ended = call(compare)
    assert ended.code == 0 and "minus D-PSGD" in ended.out and "lr 0.5" not in ended.out
    assert "left out: 3 configurations" in ended.err


def write_in_order(root, *configurations):
    for time, changes in enumerate(configurations, start=1):
        before = set(root.glob("runs/*"))
        write(root, seeds=range(2), **changes)
        for path in set(root.glob("runs/*")) - before:
            os.utime(path, (time, time))


@pytest.mark.filterwarnings("ignore:left out")
def test_an_extended_run_is_taken_at_its_end_beside_its_original_alone(tmp_path):
    longer = {"method": "single", "epochs": 5, "tested": range(1, 6)}
    write_in_order(tmp_path, longer | {"method": "dpsgd", "lr": 0.4}, {"method": "single", "epochs": 3}, longer)
    three, five = (
        100 * frame(tmp_path, method="single", epochs=5).query(f"epoch == {epoch}")["mean_accuracy"].mean()
        for epoch in (3, 5)
    )
    for options, expected in (((), five), (("--last", 1), five), (("--until", 3), three)):
        table = table_of("--results", tmp_path, *options)
        assert table["runs"].tolist() == ["no exchange, epochs 3", "no exchange, epochs 5"]
        assert table.filter(regex="^mean worker").iloc[1, 0] == pytest.approx(expected, abs=0.01)


def test_an_edit_that_a_later_run_does_not_have_is_left_out(tmp_path):
    edited = {"method": "single", "edits": ["aldsgd/al_dsgd.py:0123456789abcdef"]}
    write_in_order(tmp_path, edited, {"method": "single"}, {"method": "dpsgd"})
    with pytest.warns(UserWarning, match="left out: 1 configuration"):
        assert labels_of_latest(tmp_path) == ["D-PSGD", "no exchange"]


@pytest.mark.parametrize("versions", ["abc", "cab"])
def test_of_several_versions_of_a_method_the_newest_is_selected_and_marked(tmp_path, versions):
    write_in_order(tmp_path, *({"method": "absent:Mine", "method_source": letter * 16} for letter in versions))
    assert select(tmp_path, "method=absent:Mine").record["method_source"] == versions[-1] * 16
    ends = [name.split("version ")[1] for name in table_of("--results", tmp_path)["runs"]]
    assert ends == [f"{letter * 6}, {age}" for letter, age in zip(versions, ("older", "older", "newest"), strict=True)]


def test_every_curve_has_a_colour_of_its_own_or_is_counted_in_the_legend(tmp_path):
    for number in range(MOST_LOOKS + 3):
        write(tmp_path, "dpsgd", [0], lr=(number + 1) / 100)
    (legend,) = style.make(plot, log_of(latest(tmp_path))).legends
    assert len({line.get_color() for line in legend.get_lines()}) == len(legend.get_lines()) == 9
    assert legend.get_texts()[-1].get_text() == f"{MOST_LOOKS + 3 - 8} other runs"


def test_after_a_search_the_baseline_is_no_trial(tmp_path):
    for method in ("dpsgd", "single"):
        write(tmp_path, method, [100], lr=0.05, validation=200)
        write(tmp_path, method, range(2))
    table = table_of(tmp_path)
    assert table["seeds"].tolist() == [2, 2, 1, 1] and table["runs"][0].startswith("D-PSGD, lr 0.1")
    assert table.filter(regex="^worst worker, minus.*, n$").squeeze().fillna(0).tolist() == [0, 2, 0, 0]


@pytest.mark.parametrize(
    ("diverged", "level", "gain"),
    [("single", "1 of 3 diverged", "1 of 3 diverged"), ("dpsgd", "±", "baseline diverged")],
)
def test_a_run_whose_loss_exploded_is_never_averaged(tmp_path, diverged, level, gain):
    for method in ("dpsgd", "single"):
        write(tmp_path, method, range(2), extra={"diverged": None})
        write(tmp_path, method, [2], extra={"diverged": 7 if method == diverged else None})
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    *_, row = compared(selections).text
    assert all(level in cell for cell in row[2:5]) and row[5:] == [gain] * 3
    line, *_ = figure_of(selections).axes[0].containers[diverged == "single"]
    assert np.isnan(line.get_ydata().astype(float)).tolist() == [False, True, True]


def test_a_row_says_what_else_differs(tmp_path):
    write(tmp_path, "dpsgd", range(2), lr=0.05, data_content="0123456789abcdef", c1=None)
    write(tmp_path, "aldsgd", range(2), lr=0.2, data_content="fedcba9876543210", c1=0.3)
    rows = call(compare, "method=dpsgd", "leaders@method=aldsgd", "--results", tmp_path).out
    assert "| D-PSGD (data files 012345; lr 0.05) " in rows and "| leaders (data files fedcba; lr 0.2) " in rows


def test_a_name_of_ones_own_hides_no_field(tmp_path):
    for lr in (0.05, 0.2):
        write(tmp_path, "dpsgd", range(2), lr=lr, model="mlp")
    table = compared([select(tmp_path, "my lr small@lr=0.05"), select(tmp_path, "large@lr=0.2")])
    assert list(table.rows["runs"]) == ["my lr small (lr 0.05)", "large (lr 0.2)"]
    assert all(words in table.caption for words in ("digits, MLP, 4 workers", "ring", "3 epochs", "IID split"))


def test_what_changes_no_number_of_a_model_names_no_run_that_another_field_tells_apart(tmp_path):
    write(tmp_path, "dpsgd", range(2), lr=0.1, model="mlp", batchnorm="reestimated")
    write(tmp_path, "dpsgd", range(2), lr=0.2, model="mlp", batchnorm="augmented")
    table = compared([select(tmp_path, "lr=0.1"), select(tmp_path, "lr=0.2")])
    assert list(table.rows["runs"]) == ["D-PSGD, lr 0.1", "D-PSGD, lr 0.2"]
    assert labels_of_latest(tmp_path) == ["D-PSGD, lr 0.1", "D-PSGD, lr 0.2"]  # one condition
    table = compared([select(tmp_path, "recorded@lr=0.1"), select(tmp_path, "changed@lr=0.2")])
    assert list(table.rows["runs"]) == ["recorded (lr 0.1)", "changed (lr 0.2)"]


def test_a_figure_tells_curves_apart_and_names_what_it_cannot_draw(tmp_path):
    rates = (0.05, 0.1, 0.2, 0.4, 0.5)
    for lr in rates:
        write(tmp_path, "dpsgd", range(2), ("rmse",), lr=lr, model="mlp", more=np.nan if lr == 0.5 else 0)
    figures = [figure_of([select(tmp_path, f"lr={lr}") for lr in rates])]
    (legend,) = figures[0].legends
    assert len({line.get_color() for line in legend.get_lines()}) == len(rates)
    assert "D-PSGD, lr 0.5 (2 of 2)" in style.caption_of(figures[0])
    assert legend.get_texts()[-1].get_text() == "D-PSGD, lr 0.5 (diverged)"
    drawn = {line.get_color() for line in figures[0].axes[0].get_lines()}
    assert drawn == {line.get_color() for line in legend.get_lines()}


def test_a_method_without_a_graph_stands_beside_gossip(tmp_path):
    for method, graph in (("dpsgd", "ring"), ("async_server", None)):
        write(tmp_path, method, range(2), graph=graph)
    assert labels_of_latest(tmp_path) == ["D-PSGD", "asynchronous server"]


def test_runs_are_compared_where_they_are_asked_to_be(store):
    words = ("method=dpsgd,graph=ring", "method=my.module:Mine", "--results", store, "--format", "csv")
    two = call(compare, *words, "--until", "2")
    rows = frame(store, method="dpsgd", graph="ring")
    expected = 100 * rows[(rows["epoch"] == 2) & rows["worker"].isna()]["mean_accuracy"].mean()
    found = pd.read_csv(StringIO(two.out), comment="#")
    assert found.loc[0, "mean worker, mean"] == pytest.approx(expected, rel=1e-4) and "at 2 epochs, as asked" in two.out
    assert "--until 4 must be from 1 to 3 epochs" in call(compare, *words, "--until", "4").err


def test_versions_of_code_are_told_apart_without_importing_it(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "sent.py").write_text("open('imported', 'w').close()")
    edited = {"method": "dpsgd", "edits": ["aldsgd/method/step.py:abcdef0123"]}
    versions = [{"method": "sent:Theirs", "method_source": text} for text in ("0123456789abcdef", "fedcba9876543210")]
    write_in_order(Path("my_results"), {"method": "dpsgd_cwa"}, {"method": "dpsgd"}, edited, *versions)
    labels = labels_of_latest("my_results")
    assert labels[:3] == ["D-PSGD", "D-PSGD, edited step.py (abcdef)", "D-PSGD, combine while adapting"]
    assert labels[3:] == ["Theirs, method version 012345, older", "Theirs, method version fedcba, newest"]
    assert call(compare, "my_results").code == 0 and not Path("imported").exists()


def table_of(*arguments):
    ended = call(compare, *arguments, "--format", "csv")
    assert ended.code == 0, ended.err
    return pd.read_csv(StringIO(ended.out), comment="#")


def test_two_folders_are_mixed_only_if_both_are_named(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(comparing, "BUNDLED", tmp_path / "results")
    for method in ("dpsgd", "matcha", "allreduce"):
        write("results", method, range(2))
    for method in ("dpsgd", "single"):
        write("my_results", method, range(3))
    assert table_of("method=dpsgd", "method=single")["seeds"].tolist() == [3, 3]
    assert table_of("method=allreduce", "method=matcha")["seeds"].tolist() == [2, 2]
    assert table_of("method=dpsgd", "results:method=matcha")["seeds"].tolist() == [2, 2]
    for mixed in ("method=dpsgd", "my_results:method=single"):
        ended = call(compare, mixed, "method=matcha")
        assert ended.refused and "results:method=matcha" in ended.err
    table = table_of("results:method=dpsgd", "my_results:method=single")
    assert table["seeds"].tolist() == [2, 3] and ["project" in name for name in table["runs"]] == [True, False]


@pytest.fixture(scope="module")
def curves(tmp_path_factory):
    """Two methods with two seeds and two workers. The second is one epoch ahead, and sends half the bytes."""
    root = tmp_path_factory.mktemp("curves")
    for method, means, size in (("dpsgd", [0.3, 0.57, 0.9, 0.8], 2e6), ("matcha", [0.57, 0.9, 0.8, 0.7], 1e6)):
        for seed in range(2):
            with RunStore(root).writer(
                BASE | {"method": method, "seed": seed, "epochs": 4, "workers": 2}, {}
            ) as writer:
                for epoch, mean in enumerate(np.array(means) + seed / 50, start=1):
                    row = {f"{model}_accuracy": mean for model in ("worst", "mean", "best", "averaged")}
                    row |= {"train_loss": 1 - mean, "consensus_distance": 100.0**-epoch, "averaged_loss": 1 - mean}
                    workers = [{"epoch": epoch, "worker": i, "test_loss": 1 - mean + i} for i in range(2)]
                    writer.append([*workers, row | {"epoch": epoch, "logical_bytes": int(size * epoch)}])
                writer.finish()
    return root


@pytest.mark.parametrize(
    ("options", "column", "expected"),
    [
        ("", "mean worker", [81, 71]),
        ("--last 2", "mean worker", [86, 76]),
        ("--last 2 --at bytes", "mean worker", [44.5, 76]),
        ("--best", "mean worker", [91, 91]),
        ("--best --until 2", "mean worker", [58, 91]),
        ("--metric train_loss", "training loss", [0.19, 0.29]),
        ("--metric train_loss --best", "training loss", [0.09, 0.09]),
        ("--metric consensus_distance --at bytes", "consensus distance", [1e-4, 1e-8]),
        ("--metric test_loss", "worst worker", [1.19, 1.29]),
        ("--metric test_loss", "mean worker", [0.69, 0.79]),
        ("--metric best_accuracy", "best_accuracy", [81, 71]),
        ("--target 57", "epochs to target", [2, 1]),
        ("--target 85", "MB to target", [6, 2]),
        ("--metric train_loss --target 0.15", "epochs to target", [3, 2]),
    ],
)
def test_any_column_is_summarised_as_by_hand(curves, options, column, expected):
    table = table_of("method=dpsgd", "method=matcha", "--results", curves, *options.split())
    column += " (best epoch, optimistic)" if "--best" in options else " (last 2)" if "--last" in options else ""
    assert table[f"{column}, mean"].tolist() == pytest.approx(expected, rel=1e-4)
    assert table[f"{column}, minus D-PSGD, mean"][1] == pytest.approx(expected[1] - expected[0], rel=1e-4, abs=1e-9)


def test_a_target_that_a_seed_misses_has_no_mean_and_the_best_is_marked(curves):
    rows = [select(curves, f"method={method}") for method in ("dpsgd", "matcha")]
    _, first, second = compared(rows, summary=Summary(target=91)).text
    assert first[2:] == second[2:] == ["1 of 2 seeds miss it"] * 2
    assert "optimistic" in compared(rows, summary=Summary(best=True)).text[0][2]
    for options in ("--target 0.9", "--target nan", "--last 5", "--last 0", "--last 2 --best"):
        assert call(compare, curves, *options.split()).refused


def test_a_column_is_drawn_against_bytes(curves, tmp_path):
    assert call(compare, curves, "--metric", "consensus_distance", "--at", "bytes", "--out", tmp_path).code == 0
    drawn = pd.read_csv(tmp_path / "compare.source.csv").query("method == 'MATCHA' and seed == 0")
    assert drawn["bytes_sent"].tolist() == [1e6, 2e6, 3e6, 4e6]
    assert drawn["value"].tolist() == pytest.approx([1e-2, 1e-4, 1e-6, 1e-8], rel=1e-9)


def test_the_work_grows_linearly_with_the_configurations(tmp_path, monkeypatch):
    monkeypatch.setattr("os.fsync", lambda file: None)
    calls = []
    for count in (2, 10, 40):  # the first call imports modules
        for number in range(count):
            write(tmp_path / str(count), "dpsgd", [0], lr=(number + 1) / 100)
        with cProfile.Profile() as profile:
            assert len(comparison.compared(log_of(latest(tmp_path / str(count)))).rows) == count
        calls.append(sum(entry.callcount for entry in profile.getstats()))
    assert calls[2] < 4.4 * calls[1]


def test_a_runs_file_is_read_where_it_lies(tmp_path):
    """Two machines may have trained the same configuration, and with other seeds."""
    write(tmp_path / "here", "dpsgd", range(2))
    write(tmp_path / "there", "dpsgd", range(3), more=0.5)
    run = RunStore(tmp_path / "there").runs()[0]
    found = select(tmp_path / "here", str(run.csv)).runs
    assert len(found) == 3 and found[run.config["seed"]].text == run.text


def test_methods_without_a_common_seed_have_no_difference_and_it_is_said(tmp_path):
    write(tmp_path, "dpsgd", range(2))
    write(tmp_path, "single", range(2, 4))
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    with pytest.warns(UserWarning, match="shown for no exchange, for lack of a seed in common with D-PSGD"):
        assert not any("minus" in title for title in compared(selections).rows)


def test_runs_tested_on_samples_left_out_of_training_are_called_so(tmp_path):
    for method in ("dpsgd", "single"):
        write(tmp_path, method, range(2), validation=200)
    selections = [select(tmp_path, f"method={method}") for method in ("dpsgd", "single")]
    assert compared(selections).caption.startswith("Validation accuracy in percent")
    assert figure_of(selections).axes[0].get_ylabel().startswith("validation accuracy")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["method=dpsgd"], "fits runs that differ in graph; add fields, such as graph="),
        (["method=nothing"], "no complete run in"),
        (["0123456789ab"], "no complete run in"),
        (["what is this"], "a method as tables call it"),
        (["method=dpsgd,graph=ring", "--metric", "bleu"], "not every run has the metric 'bleu'"),
        (["method=dpsgd,graph=ring", "--at", "cost"], "invalid choice"),
    ],
)
def test_bad_selections_are_one_line(store, arguments, message):
    ended = call(compare, *arguments, "--results", store)
    assert ended.refused and message in ended.err and not ended.out


def test_a_field_that_is_not_recorded_has_its_default(tmp_path):
    write(tmp_path, "dpsgd", range(2))
    assert len(select(tmp_path, "momentum=0").runs) == len(select(tmp_path, "momentum=0,lr=0.1").runs) == 2
    with pytest.raises(ConfigError, match="no complete run"):
        select(tmp_path, "momentum=0.9")


@pytest.mark.parametrize(("workers", "graph"), [(12, "ring"), (2, "line")])
def test_other_numbers_of_workers_have_a_graph_that_fits(workers, graph):
    options = run_parser("").parse_args(["--workers", str(workers)])
    with pytest.warns(UserWarning, match=f"--graph is {graph}"):
        assert configuration(options).graph == graph
