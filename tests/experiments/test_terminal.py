"""Tables on a terminal: within its width, the main columns and their numbers as the whole table has them."""

import sys
from pathlib import Path

import pytest

import paper_tables
from aldsgd.tables.cells import Table
from experiments.report.terminal import LINK, to_terminal
from experiments.tools import compare
from paper_tables import table as named
from tests.helpers.calling import call

RESULTS = Path(__file__).resolve().parents[2] / "results"


@pytest.fixture
def terminal(monkeypatch):
    def wide(columns):
        monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
        monkeypatch.setenv("COLUMNS", str(columns))

    return wide


@pytest.mark.parametrize(
    "name",
    [
        "quickstart",
        "final_accuracy_extended",
        "convergence_extended",
        "sparsity_extended",
        "degree_effect",
        "claim_verdicts",
    ],
)
def test_tables_fit(name):
    whole = named(name, RESULTS)
    for width in (80, 100, 120):
        caption, blank, *lines = to_terminal(whole, width).removeprefix(whole.title).lstrip().split("\n")
        assert max(map(len, (caption, *lines))) <= width and blank == ""
        assert whole.caption.startswith(caption.removesuffix(" ..."))
        rule = next(i for i, line in enumerate(lines) if set(line) == {"-", " "})
        words = " ".join(line for line in lines[rule + 1 : -2] if set(line) != {"-", " "}).split()
        assert len(lines[rule].split()) > 2 and set(words) <= set(
            LINK.sub(r"\1", " ".join(sum(whole.text, []))).split()
        )


def test_a_comparison_shows_its_main_columns():
    whole = named("quickstart", RESULTS)
    texts = dict(zip(whole.text[0], zip(*whole.text[1:], strict=True), strict=True))
    lines = to_terminal(whole._replace(title=""), 80).split("\n")
    rule = next(i for i, line in enumerate(lines) if set(line) == {"-", " "})
    starts = [i for i in range(len(lines[rule])) if lines[rule][max(i - 1, 0)] == " " and lines[rule][i] == "-"]
    cells = [[line[a:b].strip() for a, b in zip([0, *starts], [*starts, None], strict=True)] for line in lines]
    heads = [" ".join(filter(None, column)) for column in zip(*cells[2:rule], strict=True)]
    assert heads[1:] == ["worst worker", "mean worker", "worst worker, minus D-PSGD", "MB sent"]
    rows = list(zip(*cells[rule + 1 : -2], strict=True))
    assert rows[0] == texts[heads[0]]
    assert rows[3] == texts["worst worker, minus D-PSGD"] and rows[4] == texts["MB sent"]
    assert rows[1] == tuple(cell.split(" ± ")[0] for cell in texts["worst worker"])


def test_long_labels_are_wrapped_and_stay_whole():
    label = "AL-DSGD with leaders that the receiver judges, " * 4 + "x" * 90
    text = to_terminal(Table.of("Caption. More.", [{"method": label, "seeds": "5", "mean worker": "1.00 ± 0.10"}]), 60)
    assert max(map(len, text.split("\n"))) <= 60 and "seeds" not in text and "1.00 ± 0.10" in text
    assert text.split("\n")[0] == "Caption"
    body = "".join(line[: 60 - len("  1.00 ± 0.10")] for line in text.split("\n")[4:-2])
    assert "".join(body.split()) == "".join(label.split())


def test_only_a_terminal_gets_less(terminal, capsys, tmp_path):
    whole = paper_tables.render("quickstart", RESULTS) + "\n"
    own = ["--results", str(RESULTS), "--table", "quickstart"]
    assert paper_tables.main(own) == 0 and capsys.readouterr().out == whole
    terminal(80)
    for options, wanted in ((), to_terminal(named("quickstart", RESULTS), 80) + "\n"), (["--wide"], whole):
        assert paper_tables.main([*own, *options]) == 0 and capsys.readouterr().out == wanted
    assert paper_tables.main([*own, "--format", "markdown"]) == 0 and capsys.readouterr().out == whole
    assert paper_tables.main([*own, "--out", str(tmp_path / "table.md")]) == 0
    assert (tmp_path / "table.md").read_text(encoding="utf-8") == whole
    assert paper_tables.main([*own, "--wide", "--format", "csv"]) == 2
    assert "--wide has no effect with --format" in capsys.readouterr().err


def test_a_script_prints_what_fits(terminal, monkeypatch, capsys):
    """Of an experiment and of ``compare``, and everything with ``--wide``."""
    from experiments import quickstart
    from experiments.running.script import script

    monkeypatch.setattr("experiments.running.runner.train_missing", lambda *_, **__: None)
    terminal(70)
    for options, layout in ([], "terminal"), (["--wide"], "markdown"):
        monkeypatch.setattr(sys, "argv", ["quickstart", "--results", str(RESULTS), *options])
        script(quickstart.__file__, quickstart.__doc__, quickstart.configurations)
        rows = paper_tables.render("quickstart", RESULTS, layout).split("\n\n")[2]  # after the title and the caption
        assert "all-reduce" in rows and rows in capsys.readouterr().out
    runs = ["dataset=digits,method=dpsgd,epochs=30", "dataset=digits,method=allreduce,epochs=30"]
    code, out, _ = call(compare, *runs, "--results", str(RESULTS))
    assert code == 0 and max(map(len, out.splitlines())) > 100


@pytest.mark.parametrize("name", ["main_result", "paper_final_accuracy"])
def test_the_gains_of_a_paper_table_come_before_the_single_workers(name):
    _title, _caption, *panels = to_terminal(named(name, RESULTS), 80).split("\n\n")
    assert panels[0].count("gain,") == 2 and panels[1].split()[1:9] == list("01234567")
    assert "**" not in "".join(panels)


@pytest.mark.parametrize("width", [70, 80, 90])
def test_the_gain_is_not_split_off_alone(width):
    *_, last = to_terminal(named("paper_convergence.paper", RESULTS), width).split("\n\n")
    rule = next(line for line in last.splitlines() if line.startswith("---"))
    assert "gain" in last and len(rule.split()) > 2
