"""Figures: what they show, the same bytes from the same runs, and errors that take one line."""

import os
import re
import subprocess
import sys
from importlib import import_module

import matplotlib.image
import numpy as np
import pytest

import paper_tables
from aldsgd.plots import palette, style, widths
from aldsgd.records.listings import load_experiment, write_experiment
from aldsgd.records.runs import visible_files
from aldsgd.support.errors import ConfigError
from aldsgd.tables.headings import shown_label
from baselines.discovery import VARIANTS
from experiments.report.study_table import study_runs
from experiments.study.catalogue import load_log
from figures import all as all_figures
from figures import compare
from tests.helpers.recorded_tables import ROOT, learning_curves, network_row, record


def run_python(*arguments, hash_seed):
    environment = os.environ | {"PYTHONHASHSEED": hash_seed, "OMP_NUM_THREADS": "1"}
    done = subprocess.run([sys.executable, *arguments], cwd=ROOT, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    root = tmp_path_factory.mktemp("results")
    learning_curves(root)
    return root


@pytest.fixture(scope="module")
def drawn(store, tmp_path_factory):
    """The folder that the two commands, run as a user runs them, have filled from the made-up runs."""
    out, results = tmp_path_factory.mktemp("drawn"), ["--results", str(store)]
    output = run_python("-m", "figures.all", *results, "--out", str(out), hash_seed="1")
    assert output.split() == [str(out / "quickstart.pdf"), str(out / "quickstart.png")]
    run_python("paper_tables.py", *results, "--out", str(out / "table.md"), hash_seed="1")
    return out


def contents(folder):
    return {path.name: path.read_bytes() for path in visible_files(folder)}


@pytest.mark.long
def test_same_runs_same_bytes_and_no_torch(store, drawn, tmp_path):
    results, table = ["--results", str(store)], str(tmp_path / "table.md")
    code = (
        "import sys, paper_tables, figures.all\n"
        f"assert paper_tables.main([*{results}, '--out', {table!r}]) == 0\n"
        f"assert figures.all.main([*{results}, '--out', {str(tmp_path)!r}]) == 0\n"
        "assert 'torch' not in sys.modules"
    )
    run_python("-c", code, hash_seed="2")
    assert contents(tmp_path) == contents(drawn) and len(contents(drawn)) == 6


@pytest.mark.long
def test_figure_files(store, drawn, tmp_path, monkeypatch):
    # the user's own settings must not leak in
    monkeypatch.setitem(matplotlib.rcParams, "lines.linewidth", 9)
    monkeypatch.setitem(matplotlib.rcParams, "savefig.dpi", 50)
    pdf, png = all_figures.draw(store, tmp_path, only=["quickstart"])
    assert pdf.read_bytes() == (drawn / "quickstart.pdf").read_bytes()
    assert png.read_bytes() == (drawn / "quickstart.png").read_bytes()
    assert b"Matplotlib v" not in pdf.read_bytes()
    assert b"CreationDate" not in pdf.read_bytes() and b"Software" not in png.read_bytes()
    assert matplotlib.image.imread(png).shape[1] == round(style.PAGE_WIDTH * 150)
    # figures of other runs do not replace the committed ones
    monkeypatch.chdir(tmp_path)
    assert all_figures.main(["--results", str(store), "--width", "3.5"]) == 0
    assert matplotlib.image.imread("my_figures/quickstart.png").shape[1] == round(widths.COLUMN_WIDTH * 150)


def test_figure_shows_the_means(store):
    figure = style.make(compare.plot, load_log("quickstart", store))
    runs = [run for label, _, run in load_experiment(store, "quickstart") if label == "D-PSGD"]
    lines = figure.axes[0].get_lines()
    by_hand = np.mean([100 * run.network["worst_accuracy"] for run in runs], axis=0)
    np.testing.assert_allclose(lines[2].get_ydata(), by_hand)
    assert len(lines) == 8 and list(lines[2].get_xdata()) == list(range(1, 31))
    assert lines[2].get_color() == palette.LOOKS["D-PSGD"].color


def test_no_two_of_the_papers_methods_look_alike_in_greyscale():
    looks = set(palette.LOOKS.values())
    assert len({look.color for look in looks}) == len({look[1:] for look in looks}) == len(looks)


def test_the_papers_methods_look_as_their_catalogue_says():
    """The theory's figures take their looks from there."""
    named = {shown_label(label): variant.look for label, variant in VARIANTS.of_paper.items()}
    shared = named.keys() & palette.LOOKS.keys()
    assert len(shared) == 6 and all(palette.LOOKS[name] == named[name][:3] for name in shared)


def test_a_row_is_styled_by_its_configuration_and_not_by_its_label(tmp_path, monkeypatch):
    row, figures = network_row(0.5, 0.6, 0.7, 1.0, 1), []
    with_leaders, without = (record(tmp_path, label, 0, [row])[1:] for label in ("AL-DSGD on D-PSGD", "D-PSGD"))
    write_experiment(tmp_path, "mine", "cpu", [("weights only", *with_leaders), ("no leaders", *without)])
    monkeypatch.setattr(style, "save", lambda fig, stem: figures.append(fig) or [stem])
    all_figures.draw(tmp_path, tmp_path)
    drawn = [(line.get_color(), line.get_marker()) for line in figures[0].axes[0].lines]
    assert drawn == [palette.LOOKS["AL-DSGD on D-PSGD"][:2], palette.LOOKS["D-PSGD"][:2]]


def test_a_preset_can_be_chosen_and_the_caption_is_a_file(tmp_path):
    for preset, workers in (("cpu", 4), ("mid", 16)):
        done = record(tmp_path, "D-PSGD", 0, [network_row(0.5, 0.6, 0.7, 1.0, 1)], workers=workers)
        write_experiment(tmp_path, "alone", preset, [done, ("never run", 0, done[2] | {"lr": 7})])
    written = all_figures.draw(tmp_path, tmp_path, only=["alone.cpu"])
    assert [path.name for path in written] == ["alone.cpu.pdf", "alone.cpu.png"]
    caption = (tmp_path / "alone.cpu.caption.txt").read_text(encoding="utf-8")
    assert "4 workers" in caption and "1 of 2 planned runs is missing" in caption
    with pytest.raises(ConfigError, match="no runs of preset paper .* it has: cpu, mid"):
        all_figures.draw(tmp_path, tmp_path, only=["alone.paper"])


def test_pngs_are_committed_for_the_figures_that_pages_show():
    listed = subprocess.run(["git", "ls-files", "*.md", "figures/*.png"], cwd=ROOT, capture_output=True, text=True)
    if not listed.stdout:
        pytest.skip("not a git checkout")
    files = [ROOT / name for name in listed.stdout.splitlines()]
    pages = "".join(path.read_text(encoding="utf-8") for path in files if path.suffix == ".md")
    shown = set(re.findall(r"figures/generated/([\w.]+\.png)\)", pages))
    assert {path.name for path in files if path.suffix == ".png"} == shown


@pytest.mark.parametrize(
    ("name", "module"),
    [
        *((name, f"report.{name}") for name in ("group_size", "leader_effects", "full_size_curves")),
        ("theory_leader_map", "theory.leader_map"),
    ],
)
def test_a_figure_without_a_script_of_its_name_is_found_in_its_subfolder(name, module):
    assert all_figures.selected(ROOT / "results", name) == [import_module(f"figures.{module}").draw]


@pytest.mark.long
def test_all_figures(tmp_path, capsys):
    """Each listing is drawn whatever its name; what is missing is said."""
    entry = record(tmp_path, "D-PSGD", 0, [network_row(0.5, 0.6, 0.7, 1.0, 1)])
    for name in ("judges", "all", "style", "my grid"):
        write_experiment(tmp_path, name, "cpu", [entry, ("$odd_{label", *entry[1:])])
    write_experiment(tmp_path, "starts", "cpu", [("never run", 0, entry[2] | {"lr": 7})])
    written = {path.stem for path in all_figures.draw(tmp_path, tmp_path / "out")}
    assert written == {"judges", "all", "style", "my grid"}
    assert "left out: no run of starts is recorded" in capsys.readouterr().err
    for name in ("judges", "all", "style", "my grid"):
        (tmp_path / "experiments" / f"{name}.json").unlink()
    assert {path.stem for path in all_figures.draw(tmp_path, tmp_path / "out")} == {"runs"}  # now in no experiment
    with pytest.raises(ConfigError, match="no run of starts is recorded"):
        all_figures.draw(tmp_path, tmp_path / "out", only=["starts"])
    (tmp_path / "empty").mkdir()
    for folder, words in (("empty", "no experiment has been run"), ("typo", "no results folder")):
        with pytest.raises(ConfigError, match=words):
            all_figures.draw(tmp_path / folder, tmp_path / "out")


def test_figure_errors_take_one_line(store, tmp_path, capsys):
    (tmp_path / "file").write_text("")
    for arguments, words in (
        (["--results", str(tmp_path)], "no experiment has been run"),
        (["--results", str(store), "--out", str(tmp_path / "file")], "cannot be written"),
    ):
        assert all_figures.main(["--only", "quickstart", *arguments]) == 2
        error = capsys.readouterr().err
        assert error.count("\n") == 1 and words in error


@pytest.mark.long
def test_a_method_that_nobody_knows_is_in_tables_and_figures(tmp_path):
    entries = []
    for seed in range(5):
        entries.append(record(tmp_path, "D-PSGD", seed, [network_row(0.5, 0.6, 0.7, 1.0, 1)], dirichlet_alpha=0.5))
        row = network_row(0.6, 0.6, 0.8, 1.0, 1)
        entry = record(tmp_path, "MATCHA", seed, [row], method="elastic", c1=3.5, dirichlet_alpha=0.5)
        entries.append(("my method", *entry[1:]))
    for name in ("non_iid", "mine"):
        write_experiment(tmp_path, name, "cpu", entries)
        rows = paper_tables.table(name, tmp_path).rows.map(str)
        assert rows.iloc[:, 0].tolist() == ["D-PSGD", "my method"]
        assert rows["worst worker, minus D-PSGD"].tolist() == ["", "+10.00 ± 0.00 better"]
    written = {path.name for path in all_figures.draw(tmp_path, tmp_path / "out")}
    assert written == {"mine.pdf", "mine.png", "non_iid.pdf", "non_iid.png"}


def test_a_users_own_method_is_shown_without_its_code(tmp_path, monkeypatch):
    for name, text in (("mine_a", ""), ("mine_b", "raise RuntimeError('half written')"), ("mine_c", "METHOD = 3")):
        (tmp_path / f"{name}.py").write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path)])
    row, entries = network_row(0.6, 0.6, 0.8, 1.0, 1), []
    entries.append(record(tmp_path, "D-PSGD", 0, [row]))
    for name in ("mine_a", "mine_b", "mine_c", "absent"):
        changes = {"method": f"{name}:METHOD", "force": 0.5} if name == "mine_a" else {"method": f"{name}:METHOD"}
        entries.append((name, *record(tmp_path, "MATCHA", 0, [row], **changes)[1:]))
    write_experiment(tmp_path, "mine", "cpu", entries)
    runs = study_runs(load_log("mine", tmp_path))
    assert list(runs["variant"]) == ["D-PSGD", "mine_a:METHOD", "mine_b:METHOD", "mine_c:METHOD", "absent:METHOD"]
    assert "mine_a" not in sys.modules
    assert runs["condition"].nunique() == 1
    assert paper_tables.render("mine", tmp_path).count("+0.00") == 8
