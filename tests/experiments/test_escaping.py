"""A user's name stays text in every format of a table, and numbers stay numbers."""

import csv
import io

import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from aldsgd.tables.cells import Table
from aldsgd.tables.escaping import escape_formula
from aldsgd.tables.layouts import escape_paragraph, to_csv, to_markdown
from experiments.report.layouts import to_latex, to_terminal
from tests.helpers.awkward import AWKWARD_NAMES, awkward_table

PARSER = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def rendered(markdown):
    """Return the text of each paragraph and cell, and the kinds of inline markup."""
    inline = [token.children for token in PARSER.parse(markdown) if token.type == "inline"]
    kinds = {child.type for children in inline for child in children}
    return ["".join(child.content for child in children) for children in inline], kinds


@pytest.mark.parametrize("name", AWKWARD_NAMES)
def test_a_markdown_parser_reads_the_name_back(name):
    texts, kinds = rendered(to_markdown(awkward_table(name)))
    assert texts == [name, name, "runs", name, "gain", name, "", "", name, name, "-1.5"]
    assert kinds == {"text", "strong_open", "strong_close"}


@settings(derandomize=True, max_examples=100, deadline=None)
@given(st.text("a1_*`[]()<>!&#;\\~$-+=.: ", min_size=1).map(str.strip).filter(bool))
def test_any_text_is_one_plain_paragraph(text):
    assert rendered(escape_paragraph(text)) == ([text], {"text"})


def test_ordinary_names_are_not_escaped():
    text = "lambda_N = 0.2 (default), p < 0.05, R&D [1]"
    assert escape_paragraph(text) == text


@pytest.mark.parametrize("name", AWKWARD_NAMES)
def test_no_csv_cell_is_a_formula(name):
    text = to_csv(awkward_table(name))
    cells = [cell for row in csv.reader(text.splitlines()) for cell in row]
    assert [cell for cell in cells if cell.startswith(("=", "@", "+", "-"))] == ["-1.5"]
    (row,) = pd.read_csv(io.StringIO(text), comment="#").itertuples(index=False)
    assert [row[0].removeprefix("'"), row.gain, row.block.removeprefix("'")] == [name, -1.5, name]


@pytest.mark.parametrize("value", [-1.5, "+0.41", "-1.89e-05 ± 0.00011", "+1.10 ± 0.88 better (n = 5)", "-", None])
def test_numbers_stay_numbers(value):
    assert escape_formula(value) == value


@pytest.mark.parametrize("write", [to_markdown, to_latex, to_csv, to_terminal])
def test_a_line_break_or_a_control_character_breaks_no_table(write):
    text = write(awkward_table("a\n\nb\x1b"))
    assert "\x1b" not in text and text.count("\n") == write(awkward_table("ab")).count("\n")


def test_only_a_table_that_declares_markdown_has_markup():
    plain, marked = (Table.of("", [{"command": "`run`"}], is_markdown=flag) for flag in (False, True))
    assert "code_inline" in rendered(to_markdown(marked))[1] - rendered(to_markdown(plain))[1]
    assert r"\texttt{run}" in to_latex(marked) and r"\texttt" not in to_latex(plain)
