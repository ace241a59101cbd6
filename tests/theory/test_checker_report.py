"""The reviewer's report of check_assumptions, and the short training behind its figures."""

import hashlib
import pickle
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from bs4 import BeautifulSoup
from IPython.core.formatters import DisplayFormatter

import aldsgd
from aldsgd import ALDSGD, DPSGD
from aldsgd.graphs import ring
from aldsgd.theory import short_training, table
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.setting import Setting
from aldsgd.theory.table import sections
from experiments.check_assumptions import main
from experiments.cli import checker_origin, checker_report
from experiments.cli.checker_origin import Origin
from experiments.cli.checker_report import without_advice
from figures.paper.theory_check import plot_against_prediction


@pytest.fixture(autouse=True)
def few_steps(monkeypatch):
    monkeypatch.setattr(short_training, "STEPS", 12)


def test_without_leaders_the_mean_stays_and_the_first_distances_are_predicted():
    method = DPSGD(ring(6))
    training = short_training.train_briefly(method, 1e-4)
    predicted = short_training.predict(method, 1e-4, training)
    assert max(training.measured.drift.max(), predicted.drift.max()) < 1e-12
    assert predicted.distance == pytest.approx(training.measured.distance, rel=0.05)


def test_the_drift_is_predicted_if_no_loss_chooses_a_leader():
    method = ALDSGD(DPSGD(ring(6)), judge="random", seed=0)
    training = short_training.train_briefly(method, 1e-4)
    assert short_training.predict(method, 1e-4, training).drift == pytest.approx(training.measured.drift, rel=0.05)
    assert training.measured.drift.min() > 1e-3


@pytest.mark.long
def test_the_page_and_the_latex_table_have_the_rows_of_the_terminal(tmp_path, capsys):
    (tmp_path / "<b>_%&.txt").write_text("0 1\n1 2\n2 3\n3 0\n")
    options = {"graph": str(tmp_path / "<b>_%&.txt"), "method": "aldsgd"}
    main(arguments=["--graph", options["graph"], "--method", "aldsgd", "--report", str(tmp_path / "check.html")])
    terminal = " ".join(capsys.readouterr().out.split())
    page = BeautifulSoup((tmp_path / "check.html").read_text(encoding="utf-8"), "html.parser")
    rows = [row for part in sections(Setting(**options), check_assumptions(**options)).values() for row in part]
    shown = [[cell.get_text() for cell in line.select("th, td")] for line in page.select("tbody tr:not(.block)")]
    values = [without_advice(f"{row.value} {row.consequence}".strip().removeprefix("none: ")) for row in rows]
    assert shown == [[row.assumption, row.verdict, value] for row, value in zip(rows, values, strict=True)]
    assert all(f"{row.assumption} {row.verdict} {row.value}" in terminal for row in rows)
    assert [image["src"][:18] for image in page.select("img")] == ["data:image/svg+xml"] * 3
    assert "<b>_%&.txt" in page.get_text() and not page.select("script, link, a")

    latex = (tmp_path / "check.tex").read_text(encoding="utf-8")
    assert latex.count(r" \\") == len(rows) + 3 and latex.count("-{}-") == 3 and r"w\_N" not in latex
    assert "NO is expected" in latex and "reaches consensus" in latex
    if shutil.which("pdflatex"):
        document = r"\documentclass{article}\usepackage{booktabs}\begin{document}\input{check}\end{document}"
        (tmp_path / "paper.tex").write_text(document)
        subprocess.run(["pdflatex", "-halt-on-error", "paper"], cwd=tmp_path, capture_output=True, check=True)
        assert not re.search(r"Overfull|too large", (tmp_path / "paper.log").read_text(errors="replace"))


def test_steps_without_drift_do_not_stretch_the_axis():
    drift = np.array([1e-17, 0.0, 0.01, 0.1, 0.02])
    (axes,) = plot_against_prediction(drift, drift, label="drift", first=1).axes
    assert 1e-3 < axes.get_ylim()[0] < 0.01 and "zero in 2 steps" in checker_report._compare(drift, drift)


@pytest.mark.long
@pytest.mark.parametrize(
    "options, pictures, sentence",
    [
        ("--graph ring --workers 4 --p1 30", 3, "Training diverged"),
        ("--graph ring --workers 4 --method choco", 2, "There are no predictions"),
        ("--graph ring --workers 4 --method adpsgd", 0, "Nothing was trained"),
    ],
)
def test_a_method_that_fails_still_gets_its_report(options, pictures, sentence, tmp_path):
    with pytest.raises(SystemExit, match="1"):
        main(arguments=[*options.split(), "--report", str(tmp_path / "check.html")])
    page = BeautifulSoup((tmp_path / "check.html").read_text(encoding="utf-8"), "html.parser")
    assert len(page.select("img")) == pictures and sentence in page.get_text()
    assert np.isin([cell.get_text() for cell in page.select("td[class]")], ["NO", "unknown"]).any()


@pytest.fixture
def home(tmp_path, monkeypatch):
    """Work in one folder of a user, whose files are in another."""
    home = tmp_path / "Jane Doe"
    for name, text in {"even.csv": "1,0\n0,1\n", "odd.csv": ".5,.5\n.5,.5\n", "ring.txt": "0 1\n1 2\n2 0\n"}.items():
        (home / "Doe's lr=1").mkdir(parents=True, exist_ok=True)
        (home / "Doe's lr=1" / name).write_text(text)
    (home / "work").mkdir()
    monkeypatch.chdir(home / "work")
    monkeypatch.setenv("HOME", str(home))
    return home


@pytest.mark.parametrize("folder", ["{home}/Doe's lr=1", "../Doe's lr=1", "~/Doe's lr=1", ".././/Doe's lr=1"])
@pytest.mark.parametrize(
    "argument, shown",
    [
        ("{}/odd.csv", "odd.csv"),
        ("--graph=file:{}/odd.csv:W", "--graph=file:odd.csv:W"),
        ("table:{}/odd.csv,price", "table:odd.csv,price"),
        ("--report={}/review.html", "--report=review.html"),
        ("--report={}/new/folder/review.html", "--report=review.html"),
        ("--data={}", "--data=DIR"),
    ],
)
def test_a_command_is_shown_without_its_folders(folder, argument, shown, home):
    lines = Origin([argument.format(folder.format(home=home))]).describe("code")
    assert shlex.split(lines["Command"])[-1] == shown and "Doe" not in repr(lines)


def test_only_folders_are_removed_from_a_text(home):
    Path("1").mkdir()
    Path("1/ring").touch()
    origin, formula = Origin(["--graph", "1/ring"]), "ηL ≤ 1/(4A), ‖X‖²/n, (a + b)/2/n and 2Δ / (ηK) for W/m/n"
    assert origin.without_folders(formula) == formula
    for file in (home / "work" / "code" / "mine.py", home / "mine.py", "/opt/doe/mine.py", r"C:\Users\doe\mine.py"):
        assert origin.without_folders(f"it fails ({file}, line 3)") == "it fails (mine.py, line 3)"


@pytest.mark.parametrize(
    "text, kept",
    [
        ("add --graph to find unused edges", ""),
        ("unknown: 0.5 is off; more --steps would decide", "unknown: 0.5 is off"),
        ("It needs L (--smoothness, --gap). It is 0.5.", "It needs L. It is 0.5."),
        ("--period 2.5 sets another. Sums are 1.0; pass it as --graph. Done.", "Sums are 1.0. Done."),
    ],
)
def test_advice_on_options_is_left_out(text, kept):
    assert without_advice(text) == kept


def report_of(arguments, monkeypatch):
    """Return the text of the page and of the LaTeX table, without the training."""
    monkeypatch.setattr(checker_report, "_training_pictures", lambda *_: ("", []))
    main(arguments=[*arguments, "--report", str(Path("review.html").resolve())])
    page = BeautifulSoup(Path("review.html").read_text(encoding="utf-8"), "html.parser")
    latex = next(Path().glob("review*.new.tex"), Path("review.tex")).read_text(encoding="utf-8")
    return f"{page.title.get_text()} {page.main.get_text()}", latex.replace("-{}-", "--").replace("\\_", "_")


@pytest.mark.long
def test_a_report_names_its_files_its_command_and_its_version_and_keeps_the_users_latex(home, monkeypatch):
    Path("review.tex").write_text("mine")
    files = [home / "Doe's lr=1" / name for name in ("even.csv", "odd.csv")]
    for text in report_of(["--matrix", *map(str, files)], monkeypatch):
        assert "The schedule of even.csv, odd.csv" in text and "Doe" not in text
        assert all(hashlib.sha256(file.read_bytes()).hexdigest()[:12] in text for file in files)
        assert "check_assumptions --matrix even.csv odd.csv --report review.html" in text and text.count("--") == 2
        assert f"aldsgd {aldsgd.__version__}" in text and "have not seen the paper's own theorem" in text
    assert Path("review.tex").read_text() == "mine"


@pytest.mark.long
def test_a_report_of_edited_code_says_so_in_its_heading(home, monkeypatch):
    for module in (checker_origin, table):
        monkeypatch.setattr(module, "edits", lambda: ("aldsgd/al_dsgd.py:0123",))
    for text in report_of(["--method", "aldsgd", "--graph", "../Doe's lr=1/ring.txt"], monkeypatch):
        assert "AL-DSGD (edited code)" in text and "aldsgd/al_dsgd.py (SHA-256" in text
        assert "aldsgd.al_dsgd:ALDSGD" in text and "ring.txt" in text and "Doe" not in text


def test_the_file_of_probed_code_is_named(home):
    Path("probed_code.py").write_text("def setup(rank, workers): ...")
    assert Origin(["--probe", "probed_code:setup"]).describe("")["Input files"].startswith("probed_code.py (SHA-256 ")


@pytest.mark.long
def test_the_default_files_replace_none_of_the_users(home, monkeypatch):
    monkeypatch.setattr(checker_report, "_training_pictures", lambda *_: ("", []))
    files = [Path(name) for name in ("groups.png", "theory_check.html", "theory_check.tex")]
    for file in files:
        file.write_text("mine")
    main(arguments=["--matrix", "../Doe's lr=1/odd.csv", "--figure", "--report"])
    assert {file.read_text() for file in files} == {"mine"} and len(list(Path().glob("*.new.*"))) == 3


def test_a_notebook_displays_the_checks_as_the_same_table():
    setting = Setting(matrix=lambda t: [[[1, 0], [0, 1]], [[0.5, 0.5], [0.5, 0.5]]][t % 2], period=2)
    checks = pickle.loads(pickle.dumps(check_assumptions(setting, leaders=False)))
    page = BeautifulSoup(DisplayFormatter().format(checks)[0]["text/html"], "html.parser")
    rows = [row for part in sections(setting, checks).values() for row in part]
    shown = [[cell.get_text() for cell in line.select("td")] for line in page.select("tbody tr:not(.block)")]
    assert shown == [[row.assumption, row.verdict, f"{row.value} {row.consequence}".strip()] for row in rows]
    assert ["ρ < 1 at every step", "NO"] in [line[:2] for line in shown] and checks["consensus"].holds
