"""Sweeps and single changes are compared with the default, in a table and a figure that are both saved."""

from itertools import product
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from aldsgd.plots import style
from aldsgd.records.store import RunStore
from experiments import final_accuracy, main_result, run
from experiments.cli import output
from experiments.cli.request import read_request
from experiments.cli.run_sweep import read_sweep
from experiments.cli.study_command import make_parser
from experiments.cli.sweep_options import accept_several
from experiments.running.run_options import run_parser
from experiments.study.changed import changed_experiments
from tests.helpers.calling import SHORT, call, files
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

SELECTION = {"methods": ["aldsgd"], "dataset": "cifar10"}


def record(folder, accuracies, **changes):
    for trial, _ in final_accuracy.STUDY.plan("cpu", overrides=SELECTION | changes):
        for seed, accuracy in enumerate(accuracies):
            if RunStore(folder).find((config := trial.config.but(seed=seed)).key) is None:  # baselines are shared
                write_run(folder, config, [accuracy] * 8)


def show(folder, *options):
    selection = "--preset", "cpu", "--methods", "aldsgd", "--dataset", "cifar10", "--seeds", 0, 1
    ended = run_study(final_accuracy, *selection, *options, "--show", "--results", folder)
    assert ended.code == 0, ended.err
    return ended.out


@pytest.fixture(autouse=True)
def figures(tmp_path, monkeypatch):
    """Run in an empty folder, and collect the figures of sweeps by their stems instead of rendering any."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(output, "write_files", lambda *_: [])
    drawn = {}

    def keep(figure, stem):
        drawn[stem] = figure
        return []

    monkeypatch.setattr(style, "save", keep)
    return drawn


def written_table(figures):
    """Return the rows of the latest sweep's CSV file."""
    return pd.read_csv(f"{[*figures][-1]}.csv", comment="#")


@pytest.mark.parametrize(
    ("options", "changes", "column", "values"),
    [
        ("--lambda-n 0.4", {"p1": 0.4}, "lambda_N", [0.2, 0.4]),
        ("--epochs 4", {"epochs": 4}, "epochs", [8, 4]),
        ("--graph ring", {"graph": "ring"}, "graph", ["paper:53.8", "ring"]),
        ("--model mlp", {"model": "mlp"}, "model", ["cnn", "mlp"]),
        ("--period 3", {"period": 3}, "period", [1, 3]),
        ("--momentum 0.9 --epochs 4", {"epochs": 4, "momentum": 0.9}, "momentum", [0, 0.9]),
    ],
)
def test_one_changed_value_is_paired_with_the_default(options, changes, column, values, tmp_path, figures):
    record(tmp_path, [0.50, 0.70])
    record(tmp_path, [0.52, 0.74], **changes)
    show(tmp_path, *options.split())
    rows = written_table(figures).query("block.str.contains('AL-DSGD')")
    assert rows[column].tolist() == values * 3 and rows["worst, mean"].tolist() == pytest.approx([60, 63] * 3)
    assert rows["worst minus default, mean"].dropna().tolist() == pytest.approx([3] * 3)


def test_the_table_and_the_curves_have_the_paired_intervals(tmp_path, figures):
    accuracies = {0.0: [0.41, 0.66], 0.2: [0.50, 0.70], 0.4: [0.52, 0.74]}
    for value, own in accuracies.items():
        record(tmp_path, own, p1=value)
    show(tmp_path, "--lambda-n", *accuracies)
    first = written_table(figures).iloc[0]
    expected = stats.ttest_rel([41, 66], [50, 70]).confidence_interval()
    assert (first["worst minus default, low"], first["worst minus default, high"]) == pytest.approx(tuple(expected))
    (figure,) = figures.values()
    levels, differences = (axes.containers[0] for axes in figure.axes[:2])
    assert levels[0].get_xydata() == pytest.approx(np.array([[0, 53.5], [0.2, 60], [0.4, 63]]))
    assert differences[0].get_xydata()[:, 1] == pytest.approx([-6.5, 0, 3])
    assert differences[2][0].get_segments()[0][:, 1] == pytest.approx(tuple(expected))
    plotted = style.SOURCES[figure].query("panel == 'b' and setting == 'lambda_N = 0'")
    assert plotted["value"].tolist() == pytest.approx([-9, -4])


def test_two_settings_give_a_heat_map(tmp_path, figures):
    for p1, c1 in product((0.1, 0.2, 0.4), (0.0, 0.3)):
        record(tmp_path, [0.2 + p1 + c1 / 10] * 2, p1=p1, c1=c1)
    show(tmp_path, "--lambda-n", 0.4, 0.1, 0.2, "--w-n", 0, 0.3)
    axes = next(iter(figures.values())).axes[0]
    assert "$w_N$" in axes.get_ylabel() and r"$\lambda_N$" in axes.get_xlabel()
    assert np.asarray(axes.images[0].get_array()) == pytest.approx(np.array([[-13, -3, 17], [-10, 0, 20]]))
    assert len(written_table(figures)) == 3 * 6


SMALL = "--preset", "smoke", "--methods", "dpsgd", "aldsgd", "--epochs", 1, "--quiet"


def test_a_sweep_equals_separate_commands_shares_its_baselines_and_is_trained_once(figures):
    ended = run_study(main_result, *SMALL, "--lambda-n", 0, 0.4, "--results", "swept")
    assert ended.code == 0, ended.err
    swept, stored = written_table(figures), files(Path("swept/runs"))
    assert len(RunStore("swept").runs()) == 2 * (3 + 2 * 3)  # seeds * (baselines + rows * values)
    baseline, method = (line.get_ydata() for line in next(iter(figures.values())).axes[0].lines)
    assert method - baseline == pytest.approx(swept[:3].sort_values("lambda_N")["gain, worst, mean"].tolist())
    again = run_study(main_result, *SMALL, "--lambda-n", 0, 0.4, "--results", "swept")
    assert "to train" not in again.out and files(Path("swept/runs")) == stored

    assert run_study(main_result, *SMALL, "--results", "apart").code == 0
    for value in (0, 0.4):
        assert run_study(main_result, *SMALL, "--lambda-n", value, "--results", "apart").code == 0
        rows = swept[swept["lambda_N"].isin([0.2, value])].reset_index(drop=True)
        pd.testing.assert_frame_equal(written_table(figures), rows)


def test_a_diverged_value_is_shown_as_diverged_and_has_no_difference(figures):
    ended = run_study(main_result, *SMALL, "--seeds", 0, "--lr", 0.1, 1e6, "--results", "mine")
    rows = written_table(figures)
    assert rows["worst, mean"].isna().tolist() == (rows["lr"] == 1e6).tolist() and "| diverged" in ended.out
    assert rows["worst minus default, mean"].isna().all()
    assert {text.get_text() for text in next(iter(figures.values())).axes[0].texts} == {"diverged"}


def test_further_seeds_are_joined_in_the_folder_and_in_the_command(figures):
    options = *SMALL, "--lambda-n", 0, 0.4, "--results", "mine"
    for seed in (0, 7):
        assert run_study(main_result, *options, "--seeds", seed).code == 0
    (experiment,) = changed_experiments(Path("mine"))
    ((_, sweep),) = experiment.compare(Path("mine"))
    assert sweep.groupby("setting")["seed"].agg(set).tolist() == [{0, 7}] * 3
    run_study(main_result, *options, "--show")
    assert set(written_table(figures)["worst, n"]) == {2}


@pytest.mark.parametrize(
    ("options", "field", "values"),
    [
        ("--dirichlet-alpha 1 10", "dirichlet_alpha", {None, 1, 10}),
        ("--momentum 0.5 0.9 --nesterov", "momentum", {0, 0.5, 0.9}),
        ("--batch-size 4 8", "batch", {4, 8, 16}),
        ("--budget 0.25 1 --methods matcha", "budget", {0.25, 0.5, 1}),
        ("--lr 0.05 0.050 0.2", "lr", {0.05, 0.1, 0.2}),
    ],
)
def test_a_sweep_plans_each_value_and_the_default(options, field, values):
    words, study = options.split(), final_accuracy.STUDY
    request = read_request(study, make_parser(study, "", words).parse_args(words))
    assert {getattr(config, field) for *_, config in request.runs} == values


@pytest.mark.parametrize(
    "options",
    [
        "--lr 0.1 0.2 --w-n 0 0.1 --batch 4 8",
        "--lr 0.1 -1",
        "--batch 4 many",
        "--sharpness 1 2",
        "--graph-order released --methods matcha --preset long",
        " ".join(["--epochs", *map(str, range(1, 500))]),
    ],
    ids=lambda options: options[:30],
)
def test_a_bad_sweep_is_one_line_and_trains_nothing(options):
    assert run_study(final_accuracy, *options.split()).refused and not files(Path())


def test_the_authors_order_goes_only_to_runs_that_rotate_graphs():
    overrides = {"graph_order": "released", "start_scaled": True}
    records = [trial.config.record() for trial, _ in main_result.STUDY.plan("smoke", overrides=overrides)]
    assert all(record["start_scaled"] for record in records)
    assert [record["graph_order"] == "released" for record in records] == [record["graphs"] > 1 for record in records]


def test_without_the_default_runs_their_command_is_printed(tmp_path):
    record(tmp_path, [0.52, 0.74], momentum=0.9)
    *_, command, cost = show(tmp_path, "--momentum", 0.9).splitlines()
    assert cost.startswith("Training takes about")
    assert "experiments.final_accuracy --preset cpu" in command and "--momentum" not in command
    assert not list(tmp_path.glob("*_effect*"))


RING_ONLY = """
from typing import Annotated

from aldsgd import DPSGD, ConfigError
from aldsgd.method.catalogue import Option


class RingOnly(DPSGD):
    def __init__(self, graphs, width: Annotated[int, Option("unused")] = 1):
        super().__init__(graphs)
        if len(self.graphs[0].edges) != 8:
            raise ConfigError("this method needs a ring")
"""


def test_a_method_keeps_its_own_width_and_may_need_the_changed_setting(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "ring_only.py").write_text(RING_ONLY)
    options = "--preset smoke --seeds 0 --jobs 1 --results mine --methods ring_only:RingOnly --graph ring --width 100"
    ended = run_study(final_accuracy, *options.split())
    assert ended.code == 0 and "RingOnly" in ended.out, ended.err
    assert {run.config.get("width") for run in RunStore("mine").runs()} == {None, 100}


def test_a_sweep_of_experiments_run_equals_separate_commands_and_is_trained_once(figures):
    options = *SHORT, "--seeds", 0, 1
    assert call(run, *options, "--lambda-n", 0, 0.4, "--results", "swept").code == 0
    assert "to train" not in call(run, *options, "--lambda-n", 0, 0.4, "--results", "swept").out
    means = []
    for value in (0.2, 0, 0.4):
        assert call(run, *options, "--p1", value, "--results", value).code == 0
        means.append(100 * np.mean([each.final["mean_accuracy"] for each in RunStore(str(value)).runs()]))
    rows = written_table(figures)
    assert rows["mean, mean"].tolist() == pytest.approx(means) and len(RunStore("swept").runs()) == 6
    assert rows["mean minus default, mean"][1:].tolist() == pytest.approx([mean - means[0] for mean in means[1:]])


@pytest.mark.parametrize(
    ("options", "num_points", "has_default"),
    [
        ("--lr 0.1 0.2", 2, False),
        ("--lr 0.1 0.4", 2, True),
        ("--lr 0.1 0.2 --workers 2 --graph line", 2, False),
        ("--worker-lr 0.1 0.2 --workers 2 --graph line", 1, False),
        ("--dirichlet-alpha 1 10 --batch 4 8 16", 6, True),
        ("--method matcha --budget 0.25 0.250 1", 2, True),
        ("--workers 4 12 --graph ring", 2, True),
        ("--virtual --stragglers 1 2 --slowdown 4", 2, False),
    ],
)
def test_the_points_of_experiments_run(options, num_points, has_default):
    parser = run_parser("", options.split())
    accept_several(parser)
    sweep = read_sweep(parser.parse_args(options.split()))
    assert (len(sweep.points), sweep.default is not None) == (num_points, has_default)


@pytest.mark.parametrize("options", ["--workers 4 12", "--method dpsgd --lambda-n 0 0.1", "--batch 4 0", "--lr 0.1 x"])
def test_a_bad_sweep_of_experiments_run_trains_nothing(options):
    ended = call(run, *options.split())
    assert ended.code == 2 and ended.err.splitlines()[-1].startswith("error: ") and not files(Path())
