"""The source CSV of a figure holds what the figure shows."""

import io
import re
import shutil
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pandas as pd
import pytest

from aldsgd.tables.layouts import to_csv
from experiments.report.layouts import to_latex
from experiments.report.paper.convergence import worst_accuracy
from experiments.study.catalogue import load_study
from figures import style
from figures.paper.convergence import running_mean
from tests.helpers.plotted import assert_shows

ROOT = Path(__file__).parents[2]
SCRIPTS = "main_result final_accuracy convergence sparsity communication ablation baseline_audit replication".split()
SCRIPTS += ["causes"]


@pytest.mark.parametrize("name", SCRIPTS)
def test_the_committed_source_data_is_in_the_figure(name):
    study = load_study(name)
    figure = import_module(study.figures[0]).FIGURE.make(study.load(ROOT / "results"))
    stem = study.output + ".mid" * (name in SCRIPTS[1:6])
    assert_shows(figure, ROOT / "figures" / "generated" / f"{stem}.source.csv")
    assert not re.search(r"python|--\w|script", style.caption_of(figure))


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS[1:5])
def test_a_full_size_figure_shows_its_source_data_under_the_names_of_its_table(name):
    study = load_study(name)
    results = study.load(ROOT / "results", "paper")
    figure = import_module(study.figures[0]).FIGURE.make(results)
    assert_shows(figure, ROOT / "figures" / "generated" / f"{study.output}.paper.source.csv")
    labels = [*figure.legends[0].get_texts(), *(axes.title for axes in figure.axes)]
    methods = {text.get_text().partition("\n")[0] for text in labels if re.search("SGD|MATCHA", text.get_text())}
    assert methods <= {line[0] for line in study.table(results).text} and len(methods) == 4 + (name == "sparsity")


def test_the_gap_takes_most_of_the_main_figures_axis():
    figure = import_module("figures.paper.main_result").FIGURE.make(load_study("main_result").load(ROOT / "results"))
    low, high = figure.axes[2].get_ylim()
    assert 5.8 / (high - low) > 0.5


def test_the_listing_redraws_the_headline_without_the_project(tmp_path):
    listing = re.search(
        r"## Redraw a figure.*?```python\n(.*?)```", (ROOT / "results" / "README.md").read_text(encoding="utf-8"), re.S
    )[1]
    (tmp_path / "figures" / "generated").mkdir(parents=True)
    shutil.copy(ROOT / "figures" / "generated" / "main_result.source.csv", tmp_path / "figures" / "generated")
    check = "assert sum(len(line.get_xdata()) == 20 for line in axes.lines) == 8 * data.method.nunique() >= 24"
    subprocess.run([sys.executable, "-I", "-c", listing + check], cwd=tmp_path, check=True)
    assert (tmp_path / "headline.png").exists()


@pytest.mark.parametrize("name", SCRIPTS[:6])
def test_a_table_has_only_data_rows(name):
    table = load_study(name).recorded_table(ROOT / "results")
    rows = pd.read_csv(io.StringIO(to_csv(table)), comment="#")
    assert (rows.columns[0], rows.columns[-1]) == ("method", "block") and rows["block"].notna().all()
    assert rows.select_dtypes("number").notna().any(axis=1).all()
    assert "**" not in to_csv(table) and "not recorded" not in to_latex(table)


def test_a_running_mean_does_not_cross_a_drop_of_the_learning_rate():
    results = load_study("convergence").load(ROOT / "results", "paper")
    run = results[0].run
    raw, smooth = worst_accuracy(run), running_mean(worst_accuracy, run)
    windows = {5: (5, 10, 15), 50: (40, 45, 50, 55, 60), 100: (90, 95, 100), 105: (105, 110, 115)}
    for epoch, window in windows.items():
        assert smooth[epoch] == pytest.approx(sum(raw[each] for each in window) / len(window))
