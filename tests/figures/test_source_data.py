"""The source CSV of a figure holds what the figure shows."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from aldsgd.logs import read_log
from aldsgd.plots import style
from experiments.study.catalogue import load_log, study_named
from figures.catalogue import plot_function
from figures.paper import main_result
from tests.helpers.plotted import assert_shows

ROOT = Path(__file__).parents[2]
SCRIPTS = "main_result final_accuracy convergence sparsity communication ablation baseline_audit replication".split()
SCRIPTS += ["causes"]


@pytest.mark.parametrize("name", SCRIPTS)
def test_the_committed_source_data_is_in_the_figure(name):
    study = study_named(name)
    figure = style.make(plot_function(study), load_log(name, ROOT / "results"))
    stem = study.output + ".mid" * (name in SCRIPTS[1:6])
    assert_shows(figure, ROOT / "figures" / "generated" / f"{stem}.source.csv")
    assert not re.search(r"python|--\w|script", style.caption_of(figure))


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS[1:5])
def test_a_full_size_figure_shows_its_source_data_under_the_names_of_its_table(name):
    study = study_named(name)
    log = read_log(ROOT / "results" / f"{name}.paper.csv")
    figure = style.make(plot_function(study), log)
    assert_shows(figure, ROOT / "figures" / "generated" / f"{study.output}.paper.source.csv")
    labels = [*figure.legends[0].get_texts(), *(axes.title for axes in figure.axes)]
    methods = {text.get_text().partition("\n")[0] for text in labels if re.search("SGD|MATCHA", text.get_text())}
    assert methods <= {line[0] for line in study.table(log).text} and len(methods) == 4 + (name == "sparsity")


def test_the_gap_takes_most_of_the_main_figures_axis():
    figure = style.make(main_result.plot, read_log(ROOT / "results" / "main_result.paper.csv"))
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
