"""The reviewer's report of check_assumptions, and the short training behind its figures."""

import shutil
import subprocess

import numpy as np
import pytest
from bs4 import BeautifulSoup

from aldsgd import ALDSGD, DPSGD
from aldsgd.graphs import ring
from aldsgd.theory import short_training
from aldsgd.theory.assumptions import check_assumptions
from aldsgd.theory.setting import Setting
from experiments.check_assumptions import main
from experiments.cli.checker_table import sections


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
    assert shown == [[row.assumption, row.verdict, f"{row.value} {row.consequence}".strip()] for row in rows]
    assert all(f"{row.assumption} {row.verdict} {row.value}" in terminal for row in rows)
    assert [image["src"][:18] for image in page.select("img")] == ["data:image/svg+xml"] * 3
    assert "<b>_%&.txt" in page.get_text() and not page.select("script, link, a")

    latex = (tmp_path / "check.tex").read_text(encoding="utf-8")
    assert latex.count(r" \\") == len(rows) + 3 and "-{}-" not in latex and r"w\_N" not in latex
    if shutil.which("pdflatex"):
        document = r"\documentclass{article}\usepackage{booktabs}\begin{document}\input{check}\end{document}"
        (tmp_path / "paper.tex").write_text(document)
        subprocess.run(["pdflatex", "-halt-on-error", "paper"], cwd=tmp_path, capture_output=True, check=True)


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
