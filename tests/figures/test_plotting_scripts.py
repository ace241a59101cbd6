"""The six plotting scripts, as a user runs and copies them: from a CSV log to a figure, and nothing else."""

import json
import os
import re
import shutil
import subprocess
import sys
import tracemalloc
from importlib import import_module
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from matplotlib import cycler
from matplotlib.colors import to_hex
from matplotlib.text import Text

from aldsgd.logs import ESSENTIAL, read_log
from aldsgd.plots import palette, sheets, style
from aldsgd.plots.command import keep_named, main
from tests.helpers.plotted import assert_shows

ROOT = Path(__file__).parents[2]
SCRIPTS = "main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation"
#: Runs a module as python -m does, and then prints the files that were loaded.
REPORTING = """
import atexit, json, runpy, sys
atexit.register(lambda: print(json.dumps([getattr(each, "__file__", None) for each in sys.modules.values()])))
runpy.run_module(sys.argv.pop(1), run_name="__main__", alter_sys=True)
"""
#: Of the project's lines, with the import of the package, the reader of logs, the captions and the writer of files.
MOST_LINES = 2_500
MINE = ["#ff00ff", "#00ff00", "#0000ff", "#ff0000", "#00ffff", "#ffff00"]


def plot_of(name):
    return import_module(f"figures.paper.{name}").plot


def log_of(name, preset="mid"):
    return read_log(ROOT / "results" / f"{name}.{preset}.csv")


def legend_of(figure):
    return [text.get_text() for legend in figure.legends for text in legend.get_texts()]


def run_python(folder, *arguments):
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    done = subprocess.run([sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_is_short(name):
    source = (ROOT / "figures" / "paper" / f"{name}.py").read_text(encoding="utf-8")
    assert "import seaborn" in source and source.count("\n") <= (250 if name == "main_result" else 90)


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script_needs_only_its_log(name, tmp_path):
    shutil.copy(ROOT / "results" / f"{name}.mid.csv", tmp_path)
    printed = run_python(tmp_path, "-c", REPORTING, f"figures.paper.{name}", f"{name}.mid.csv", "--out", "out")
    stem = f"{'paper_' * (name != 'main_result')}{name}.mid"
    suffixes = {path.name.removeprefix(stem) for path in (tmp_path / "out").glob("[!.]*")}
    assert suffixes == {".pdf", ".png", ".caption.txt", ".caption.tex", ".source.csv"}

    files = [Path(file) for file in json.loads(printed.splitlines()[-1]) if file]
    ours = [file for file in files if file.is_relative_to(ROOT) and "site-packages" not in file.parts]
    assert {file.relative_to(ROOT).parts[0] for file in ours} == {"aldsgd", "figures"}
    assert not any(
        {"torch", "records", "method"} & set(file.parts[-3:-1]) for file in files if "numpy" not in file.parts
    )
    script = ROOT / "figures" / "paper" / f"{name}.py"
    assert sum(len(file.read_bytes().splitlines()) for file in {*ours, script}) <= MOST_LINES


@pytest.mark.long
def test_without_a_log_a_script_draws_the_recorded_runs(tmp_path):
    run_python(tmp_path, "-m", "figures.paper.ablation")
    assert (tmp_path / "my_figures" / "paper_ablation.mid.pdf").exists()


@pytest.mark.long
def test_a_copy_in_the_users_own_folder_of_figures(tmp_path):
    (tmp_path / "figures").mkdir()
    source = (ROOT / "figures" / "paper" / "convergence.py").read_text(encoding="utf-8")
    (tmp_path / "figures" / "mine.py").write_text(source.replace('"paper_convergence"', '"mine"'), encoding="utf-8")
    log = ROOT / "results" / "convergence.paper.csv"
    run_python(tmp_path, "figures/mine.py", log, "--width", "3.25", "--methods", "MATCHA")
    assert set(pd.read_csv(tmp_path / "my_figures" / "mine.paper.source.csv")["method"]) == {"MATCHA"}


@pytest.mark.parametrize("name", SCRIPTS)
def test_exactly_the_chosen_method_and_comparison_are_drawn(name, tmp_path):
    """Its baseline is not drawn, but its gain and the target stay what they are in the whole log."""
    log = ROOT / "results" / f"{name}.mid.csv"
    choice = ["--methods", "al-dsgd on d-psgd", "--comparison", "On equal terms"]
    assert main(plot_of(name), "chosen", [str(log), "--out", str(tmp_path), *choice]) == 0
    source = pd.read_csv(tmp_path / "chosen.mid.source.csv")
    assert (set(source["method"]), set(source["comparison"])) == ({"AL-DSGD on D-PSGD"}, {"on equal terms"})
    if name == "communication":
        assert "73.3 %" in (tmp_path / "chosen.mid.caption.txt").read_text(encoding="utf-8")
    elif name != "convergence":
        assert "D-PSGD" in set(source["baseline"])


def test_three_methods_in_ones_own_colours():
    """They are given in another order than that of the log."""
    methods = ["MATCHA", "D-PSGD", "AL-DSGD on D-PSGD"]
    log = keep_named(keep_named(log_of("convergence"), "comparison", ["on equal terms"]), "method", methods)
    with sheets.restyled({"axes.prop_cycle": cycler(color=MINE)}):
        figure = style.make(plot_of("convergence"), log, 3.25)
    assert legend_of(figure)[:-1] == methods and len(figure.axes) == 3
    assert [to_hex(line.get_color()) for line in figure.legends[0].get_lines()[:3]] == MINE[:3]
    expected = {palette.LOOKS[method].marker: color for method, color in zip(methods, MINE, strict=False)}
    for axes in figure.axes:
        assert {line.get_marker(): to_hex(line.get_color()) for line in axes.lines[:3]} == expected


def test_single_runs_have_a_running_mean_beside_their_evaluations():
    with style.sheet():
        source = style.SOURCES[plot_of("convergence")(log_of("convergence", "paper"))]
    own = source.query("panel == 'b' and method == 'MATCHA'").pivot(index="epoch", columns="quantity", values="value")
    smooth, single = own["running mean of test accuracy (%)"], own["test accuracy (%)"]
    assert smooth[50] == pytest.approx(single.loc[40:60].mean())
    assert smooth[100] == pytest.approx(single.loc[90:100].mean()), "the learning rate drops there"


def test_the_caption_names_a_run_that_loses_the_target_again():
    with style.sheet():
        figure = plot_of("communication")(log_of("communication", "paper"))
    assert "The accuracy of AL-DSGD on MATCHA falls below it again." in style.caption_of(figure)


@pytest.mark.parametrize("name", SCRIPTS)
def test_a_styles_colours_apply(name):
    with sheets.restyled({"axes.prop_cycle": cycler(color=MINE)}), style.sheet():
        figure = plot_of(name)(log_of(name, "paper"))
    assert MINE[0] in {to_hex(line.get_color()) for axes in figure.axes for line in axes.lines}


def test_a_method_keeps_its_look_whatever_stands_beside_it():
    log = pd.DataFrame({"method": ["mine", "D-PSGD (every edge)", "MATCHA", "broken"]})
    looks = palette.looks(log.assign(look=['["#123456", [5, 1, 0], "--", 5]', "", "", '["no colour", "o", "-"]']))
    assert looks["mine"] == ("#123456", (5, 1, 0), "--") and looks["broken"].color in palette.SPARE
    assert (looks["D-PSGD (every edge)"], looks["MATCHA"]) == (palette.LOOKS["D-PSGD"], palette.LOOKS["MATCHA"])


@pytest.mark.parametrize("name", SCRIPTS)
def test_one_diverged_seed_is_marked_and_leaves_no_mean(name):
    log = log_of(name)
    method = "AL-DSGD on authors' D-PSGD"
    log["diverged"] = (log["method"] == method) & (log["seed"] == 1) & (log["epoch"] > 15)
    figure = style.make(plot_of(name), log)
    own = style.SOURCES[figure].query("method == @method and epoch > 15")
    assert len(own) and own["value"].isna().all()
    assert any("diverged" in text.get_text() for text in figure.findobj(Text))
    assert "diverged" in style.caption_of(figure)


@pytest.mark.long
@pytest.mark.parametrize("preset", ["paper", "mid"])
@pytest.mark.parametrize("name", SCRIPTS)
def test_a_figure_of_runs_that_all_diverged(name, preset):
    log = log_of(name, preset).query("seed < 2").assign(diverged=True)
    figure = style.make(plot_of(name), log)
    assert style.SOURCES[figure]["value"].isna().all()
    assert any("diverged" in text.get_text() for text in figure.findobj(Text))


@pytest.mark.parametrize(("apart", "drawn"), [({1, 2, 3, 4}, {0}), ({0, 1, 2, 3, 4}, {0, 1, 2, 3, 4})])
def test_runs_that_a_rule_sets_apart_are_never_averaged_with_the_others(apart, drawn):
    log = log_of("main_result")
    with style.sheet():
        figure = plot_of("main_result")(log.assign(apart=log["seed"].isin(apart)))
    assert set(style.SOURCES[figure]["seed"]) == drawn
    assert ("left out by a pre-registered rule" in style.caption_of(figure)) == (drawn == {0})


def test_the_projects_runs_are_marked_beside_a_users_own():
    log = log_of("main_result", "paper")
    with style.sheet():
        figure = plot_of("main_result")(log.assign(borrowed=log["baseline"] == ""))
    assert set(style.SOURCES[figure]["baseline"].dropna()) == {legend_of(figure)[0]}
    assert legend_of(figure)[0] == "authors' D-PSGD (baseline) (project's runs)"


@pytest.fixture(scope="module")
def cells():
    return pd.read_csv(ROOT / "results" / "sparsity.paper.csv", dtype=str, keep_default_na=False)


def draw_sparsity(folder, cells, **saved_as):
    folder.mkdir()
    cells.to_csv(folder / "sparsity.paper.csv", index=False, **saved_as)
    return main(plot_of("sparsity"), "figure", [str(folder / "sparsity.paper.csv"), "--out", str(folder)])


def test_a_log_that_a_spreadsheet_has_sorted_and_saved_gives_the_same_figure(cells, tmp_path):
    resaved = cells.sample(frac=1, random_state=0)[cells.columns[::-1]]
    assert draw_sparsity(tmp_path / "resaved", resaved, encoding="utf-8-sig", lineterminator="\r\n") == 0
    assert draw_sparsity(tmp_path / "original", cells) == 0
    unused = ["train_loss", "averaged_accuracy", "logical_bytes", "lr_drops", "device", "engine"]
    assert draw_sparsity(tmp_path / "fewer columns", cells.drop(columns=unused)) == 0
    for suffix in ("png", "caption.txt", "source.csv"):
        assert len({path.read_bytes() for path in tmp_path.glob(f"*/figure.paper.{suffix}")}) == 1


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS)
def test_no_deleted_column_changes_a_figure_in_silence(name, tmp_path, monkeypatch, capsys):
    """Each deleted column is named in one line, until all that the figure needs are back."""
    drawn = []

    def keep(figure, stem):
        lines = [(line.get_color(), str(line.get_xydata())) for axes in figure.axes for line in axes.lines]
        drawn.append((lines, legend_of(figure), style.caption_of(figure), style.SOURCES[figure].to_csv()))
        return [stem]

    monkeypatch.setattr(style, "save", keep)
    cells = pd.read_csv(ROOT / "results" / f"{name}.paper.csv", dtype=str, keep_default_na=False)
    deleted = set(cells) - set(ESSENTIAL)
    for lacking in (set(), deleted):
        while True:
            cells.drop(columns=list(lacking)).to_csv(tmp_path / "log.csv", index=False)
            if main(plot_of(name), "figure", [str(tmp_path / "log.csv")]) == 0:
                break
            error = capsys.readouterr().err.splitlines()[-1]
            assert (named := lacking & set(re.findall(r"\w+", error))), error
            lacking -= named
    assert drawn[0] == drawn[1] and {"device", "engine"} <= deleted


@pytest.mark.parametrize(
    ("damage", "cause"),
    [
        (lambda cells: cells.drop(columns="test_accuracy"), "test_accuracy"),
        (lambda cells: cells.drop(columns="edges"), "lacks edges,"),
        (lambda cells: cells[1:], "deleted"),
    ],
)
def test_a_damaged_log_gives_its_cause_in_one_line(damage, cause, cells, tmp_path, capsys):
    assert draw_sparsity(tmp_path / "out", damage(cells)) == 2
    error = capsys.readouterr().err
    assert error.count("\n") == 1 and cause in error and not list(tmp_path.glob("out/figure*"))


@pytest.mark.long
@pytest.mark.parametrize("name", SCRIPTS)
def test_a_log_without_the_baselines_runs_has_no_gains(name, tmp_path):
    log = log_of(name).query("baseline != '' and seed < 3")
    figure = style.make(plot_of(name), log)
    source = style.SOURCES[figure]
    assert not source["quantity"].str.startswith("gain").any()
    source.to_csv(tmp_path / "source.csv", index=False)
    assert_shows(figure, tmp_path / "source.csv")


@pytest.mark.parametrize(
    ("arguments", "cause"),
    [(["--methods", "dpsgd"], '"MATCHA"'), (["--out", "mine.pdf"], "folder"), (["--widht", "3"], "--widht")],
)
def test_a_wrong_option_gives_one_line(arguments, cause, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(plot_of("sparsity"), "figure", [str(ROOT / "results" / "sparsity.paper.csv"), *arguments]) == 2
    error = capsys.readouterr().err
    assert error.count("\n") == 1 and cause in error and not list(tmp_path.iterdir())


@pytest.mark.long
@pytest.mark.parametrize("name", ["main_result", "sparsity"])
def test_memory_grows_no_faster_than_the_log(name):
    log, peaks = log_of(name), []
    copies = [log.assign(seed=log["seed"] + 5 * copy, key=log["key"] + str(copy)) for copy in range(10)]
    for each in (log, log, pd.concat(copies, ignore_index=True)):  # the first also loads fonts and modules
        tracemalloc.start()
        with style.sheet():
            plot_of(name)(each)
        peaks.append(tracemalloc.get_traced_memory()[1])
        tracemalloc.stop()
    assert np.divide(peaks[2], peaks[1]) < 12
