"""LaTeX tables fit a page at 8 pt, keep every cell, and have a label and a caption without internal names."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

import paper_tables
from aldsgd.records.listings import names
from aldsgd.tables.cells import Table
from aldsgd.tables.latex_tables import to_latex
from aldsgd.tables.latex_text import figure_caption, for_print
from paper_tables import TABLES
from tests.helpers.awkward import AWKWARD_NAMES, awkward_table
from tests.helpers.studies import PAPER_OUTPUTS

RESULTS = Path(__file__).resolve().parents[2] / "results"


def numbered_table(rows, columns):
    return Table.of(
        "mine: A caption.",
        [{"mine": f"row{i}x"} | {f"column {j}": f"{i}.{j:02d} ± 1.00" for j in range(columns)} for i in range(rows)],
    )


@pytest.mark.parametrize(
    "rows, columns, panels, floats", [(3, 4, 1, 1), (3, 12, 1, 1), (3, 24, 2, 1), (80, 4, 2, 2), (80, 12, 4, 4)]
)
def test_a_large_table_is_split_and_not_scaled(rows, columns, panels, floats):
    text = to_latex(numbered_table(rows, columns))
    assert (text.count(r"\toprule"), text.count(r"\begin{table*}")) == (panels, floats)
    assert "resizebox" not in text and text.count(r"\fontsize{8}") == floats
    assert text.count(r"\label{tab:mine}") == text.count(r"\caption{A caption.}") == 1
    value = re.compile(r"([\d.]+)(?: |\\\\)\$\\pm")  # its interval follows on the same line or on the next
    printed = {(line.partition(" &")[0], number) for line in text.splitlines() for number in value.findall(line)}
    assert printed == {(f"row{i}x", f"{i}.{j:02d}") for i in range(rows) for j in range(columns)}


def test_a_group_heading_spans_the_table():
    rows = [{"method": "**On equal terms**", "mean": ""}, {"method": "D-PSGD", "mean": "1.0"}]
    assert r"\multicolumn{2}{@{}l@{}}{\textbf{On equal terms}} \\" in to_latex(Table.of("", rows))


def test_the_best_cell_is_bold_and_a_name_is_not():
    text = to_latex(Table.of("", [{"method": "mine (best)", "accuracy": "84.0 (best)"}]))
    assert r"mine (best) & \textbf{84.0}" in text


def test_coefficients_are_set_as_symbols_and_other_names_as_text():
    caption = figure_caption("With lambda_tau, w_N and λ_N, new_Net gains 5 %.", "my figure")
    expected = r"\caption{With $\lambda_\tau$, $w_N$ and $\lambda_N$, new\_Net gains 5 \%.}", r"\label{fig:my-figure}"
    assert (*caption.splitlines(),) == expected


def test_a_printed_caption_has_no_internal_names():
    caption = "gain: the worst worker's gain. Every measure: CLAIMS.md."
    assert for_print(caption) == "The worst worker's gain. Every measure: see the repository."


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex")
def test_every_recorded_table_compiles_and_fits_its_page(tmp_path):
    tables = [
        paper_tables.render(name, RESULTS, "latex") for name in dict.fromkeys([*names(RESULTS), *TABLES, "causes"])
    ]
    tables += [paper_tables.render(name, RESULTS, "latex") for name in PAPER_OUTPUTS if "." in name]
    tables += [to_latex(awkward_table(name), f"awkward{number}") for number, name in enumerate(AWKWARD_NAMES)]
    body = "\n\\clearpage\n".join(tables)
    preamble = r"\documentclass[twocolumn]{article}\usepackage{booktabs}"
    (tmp_path / "all.tex").write_text(preamble + r"\begin{document}" + body + r"\end{document}", encoding="utf-8")
    done = subprocess.run(
        ["pdflatex", "-halt-on-error", "all.tex"], cwd=tmp_path, capture_output=True, text=True, errors="replace"
    )
    assert done.returncode == 0, done.stdout[-1000:]
    assert re.findall(r"Overfull.*|Float too large.*", done.stdout) == []


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex")
def test_each_table_of_the_paper_is_one_table_in_one_column(tmp_path):
    tables = [paper_tables.render(name, RESULTS, "latex", 3.25) for name in PAPER_OUTPUTS]
    for text in tables:
        assert (text.count(r"\begin{table}"), text.count(r"\toprule"), text.count("table*")) == (1, 1, 0), text
        assert "& 7 &" not in text and "Numbered columns" not in text and "can be trained" not in text
    assert "5.80" in tables[0]
    lengths = r"\textwidth=6.75in\columnsep=0.25in\textheight=9in"
    preamble = r"\documentclass[twocolumn]{article}\usepackage{booktabs}" + lengths + r"\begin{document}"
    (tmp_path / "all.tex").write_text(preamble + "\n\\clearpage\n".join(tables) + r"\end{document}", encoding="utf-8")
    log = subprocess.check_output(["pdflatex", "-halt-on-error", "all.tex"], cwd=tmp_path, text=True, errors="replace")
    assert re.findall(r"Overfull.*|Float too large.*", log) == []


def test_a_label_that_recurs_in_another_block_makes_no_column_of_values_repeat():
    table = paper_tables.table("paper_sparsity", Path(__file__).parents[2] / "results")
    text = to_latex(table, page_width=2.2)
    assert text.count("toprule") > 1 and text.count("5.24") == 1


@pytest.mark.parametrize("sentence", ["Run {} has no values of worker 7.", "W" * 30 + "{}", "数据{}。 ±"])
def test_what_a_caption_cannot_hold_follows_the_table(tmp_path, sentence):
    text = to_latex(Table.of(" ".join(map(sentence.format, range(1000, 1300))), [{"method": "D-PSGD"}]), "mine")
    assert re.findall(r"1[0-2]\d\d", text) == list(map(str, range(1000, 1300))) and "Notes on Table" in text
    if shutil.which("pdflatex"):
        preamble = r"\documentclass[12pt]{article}\usepackage{booktabs}\begin{document}"
        (tmp_path / "one.tex").write_text(preamble + text + r"\end{document}", encoding="utf-8")
        subprocess.run(["pdflatex", "-draftmode", "-halt-on-error", "one.tex"], cwd=tmp_path, check=True)
