"""Tables and figures from made-up runs: values by hand, one-line errors, the same bytes every time."""

import errno
import io
import math
import os
import re
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval, verdict
from aldsgd.tables.cells import Estimate, Table, number
from aldsgd.tables.latex_tables import latex
from aldsgd.tables.layouts import to_csv, to_markdown
from aldsgd.tables.means import GAIN, Column
from aldsgd.tables.paired import Measure
from experiments.report.study_table import base_algorithm, by_label, study_runs, versus
from experiments.study.log import listed_log
from figures import all as all_figures
from figures.all import main as figures_main
from tests.helpers.recorded_tables import ROOT, learning_curves, network_row, record

T4 = 2.7764451051977987  # the 97.5 % point of Student's t with 4 degrees of freedom


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    root = tmp_path_factory.mktemp("results")
    learning_curves(root)
    return root


@pytest.fixture
def small(tmp_path):
    """Five seeds of three methods with values worked out by hand; the first epoch must not count."""
    entries = []
    for seed in range(5):
        early = network_row(0.1, 0.1, 0.1, 99.0, 1, 0.5, 0.1)
        for label, worst, averaged, consensus, megabytes in (
            ("D-PSGD", 0.50 + 0.01 * seed, 0.90, 0.02 * (seed + 1), 1234.5),
            (
                "AL-DSGD on D-PSGD",
                0.55 + 0.01 * seed + 0.001 * (seed % 2),
                0.90 + 0.01 * (-1) ** seed,
                2e-5,
                1236,
            ),
            ("all-reduce", 0.45 + 0.01 * seed, 0.90, 0.0, 12.34 + seed),
        ):
            last = network_row(worst, 0.75, averaged, consensus, megabytes, 10.0, 2.345)
            entries.append(record(tmp_path, label, seed, [early, last]))
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    return tmp_path


def quickstart_table(root):
    """The table as it is printed."""
    table = paper_tables.table("quickstart", root)
    return table._replace(rows=table.rows.map(str))


def test_values_by_hand(small):
    rows = quickstart_table(small).rows.set_index("configuration")
    assert rows.index.tolist() == ["D-PSGD", "AL-DSGD on D-PSGD", "all-reduce"]
    reference, ours, exact = (rows.loc[label].tolist() for label in rows.index)
    # 50 .. 54: mean 52, standard deviation sqrt(2.5), over sqrt(5)
    half = f"{T4 * math.sqrt(2.5 / 5):.2f}"
    assert half == "1.96"
    assert reference == [
        "5",
        f"52.00 ± {half}",
        "75.00 ± 0.00",
        "90.00 ± 0.00",
        "",
        "",
        "0.06",
        "1234",
        "12.3",
    ]
    # worst 5, 5.1, 5, 5.1, 5: mean 5.04, variance 0.012 / 4; averaged 1, -1, 1, -1, 1: mean 0.2, variance 1.2
    assert ours[0] == "5" and ours[4] == f"+5.04 ± {T4 * math.sqrt(0.003 / 5):.2f} better" == "+5.04 ± 0.07 better"
    assert ours[5] == f"+0.20 ± {T4 * math.sqrt(1.2 / 5):.2f}" == "+0.20 ± 1.36"
    assert ours[6:] == ["2e-05", "1236", "12.3"]
    assert exact[4] == "-5.00 ± 0.00 worse" and exact[6:] == ["0", "14.3", "12.3"]


def test_caption_says_what_was_run(small):
    caption = quickstart_table(small).caption
    assert "digits, MLP, 8 workers on the 53.8 % graphs, 30 epochs" in caption
    assert "need not hold on CIFAR" in caption and "\n" not in caption


@pytest.mark.parametrize(
    ("preset", "words"), [("smoke", "no conclusion"), ("paper", "need not hold"), ("mine", "need not hold")]
)
def test_caption_of_other_presets(tmp_path, preset, words):
    entry = record(tmp_path, "D-PSGD", 3, [network_row(0.5, 0.6, 0.7, 1.0, 1)])
    write_experiment(tmp_path, "quickstart", preset, [entry])
    table = quickstart_table(tmp_path)
    assert f"preset {preset}" in table.title and words in table.caption and "authors' code" not in table.caption


def test_only_the_paper_preset_on_its_data_is_called_the_papers(tmp_path, monkeypatch):
    monkeypatch.setattr("tests.helpers.recorded_tables.DATASET", "cifar10")
    entry = record(tmp_path, "D-PSGD", 3, [network_row(0.5, 0.6, 0.7, 1.0, 1)])
    write_experiment(tmp_path, "quickstart", "paper", [entry])
    assert "CIFAR-10, " in (caption := quickstart_table(tmp_path).caption)
    assert "those of the authors' code" in caption and "need not hold" not in caption


def test_few_seeds_and_missing_pairs(tmp_path):
    entries = [record(tmp_path, "D-PSGD", seed, [network_row(0.5, 0.6, 0.7, 1.0, 1)]) for seed in range(4)]
    entries += [record(tmp_path, "MATCHA", seed, [network_row(0.6, 0.6, 0.8, 1.0, 1)]) for seed in range(4)]
    entries += [record(tmp_path, "all-reduce", 0, [network_row(0.6, 0.6, 0.8, math.nan, 1)])]
    entries += [record(tmp_path, "no exchange", 9, [network_row(0.6, 0.6, 0.8, 1.0, 1)])]
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    rows = quickstart_table(tmp_path).rows.set_index("configuration")
    worst = "worst worker, minus D-PSGD"
    assert rows.loc["MATCHA", worst] == "+10.00 ± 0.00"  # four seeds: never a verdict
    assert rows.loc["all-reduce", ["seeds", "worst worker", worst]].tolist() == ["1", "60.00", "+10.00"]
    assert rows.loc["no exchange", worst] == ""  # shares no seed with the reference


def test_a_diverged_run_is_not_left_out(tmp_path):
    entries = [record(tmp_path, "D-PSGD", seed, [network_row(0.5, 0.6, 0.7, 1.0, 1)]) for seed in range(4)]
    entries += [record(tmp_path, "D-PSGD", 4, [network_row(0.1, 0.1, 0.1, math.nan, 1) | {"train_loss": math.nan}])]
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    rows = quickstart_table(tmp_path).rows
    assert rows["consensus distance"].item() == rows["worst worker"].item() == "1 of 5 diverged"


def test_without_the_reference_there_is_no_difference(tmp_path):
    entries = [record(tmp_path, "MATCHA", seed, [network_row(0.5, 0.6, 0.7, 1.0, 1)]) for seed in range(2)]
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    assert "worst worker, minus D-PSGD" not in quickstart_table(tmp_path).rows


def test_a_verdict_needs_the_statistics(store):
    table = quickstart_table(store).rows
    for label, cell in table.set_index("configuration")["worst worker, minus D-PSGD"].items():
        if label == "D-PSGD":
            continue
        mean, half = (float(part) for part in cell.split(" ")[0:3:2])
        expected = "better" if mean - half > 0 else "worse" if mean + half < 0 else None
        assert cell.split(" ")[3:] == ([expected] if expected else [])


def test_markdown(small):
    text = paper_tables.render("quickstart", small, "markdown")
    title, _, caption, blank, head, rule, *body = text.split("\n")
    assert blank == "" and title == "**quickstart, preset cpu**" and caption.startswith("Setting: digits")
    assert len({len(line) for line in (head, rule, *body)}) == 1 and len(body) == 3
    assert re.fullmatch(r"\| -+ \|( -+: \|){9}", rule)
    assert [cell.strip() for cell in body[0].split("|")[1:-1]] == quickstart_table(small).rows.iloc[0].tolist()


def test_a_bar_in_a_cell_ends_none():
    marked_up = to_markdown(Table.of("", [{"method": "a|b", "x": "<ours>, 1 < 2", "y": "`<a>`"}], is_markdown=True))
    assert marked_up.endswith(r"| a\|b   | \<ours>, 1 < 2 | `<a>` |")  # no tag, which would not show
    found = Table.of("caption", [{"method": "a|b", "x": "1"}])
    assert r"| a\|b " in to_markdown(found)


def test_csv_holds_numbers(small):
    text = paper_tables.render("quickstart", small, "csv")
    assert text.startswith("# Setting")
    read = pd.read_csv(io.StringIO(text), comment="#").set_index("configuration")
    assert [name for name in read if read[name].dtype == object] == []
    ours = read.loc["AL-DSGD on D-PSGD"]
    half = T4 * math.sqrt(0.003 / 5)
    parts = [ours[f"worst worker, minus D-PSGD, {part}"] for part in ("mean", "low", "high", "n")]
    assert parts == pytest.approx([5.04, 5.04 - half, 5.04 + half, 5], rel=1e-9)
    assert read.loc["D-PSGD", "worst worker, mean"] == pytest.approx(52)
    assert ours["seeds"] == 5 and ours["consensus distance, mean"] == 2e-5
    assert math.isnan(read.loc["D-PSGD", "worst worker, minus D-PSGD, n"])  # not compared with itself
    assert ",,,," in text.splitlines()[2]


def test_csv_tells_blank_from_diverged(tmp_path):
    entries = [record(tmp_path, "MATCHA", 0, [network_row(math.nan, math.nan, 0.7, 1.0, 1)])]
    entries += [record(tmp_path, "D-PSGD", 0, [network_row(0.5, 0.6, 0.7, 1.0, 1)])]
    write_experiment(tmp_path, "quickstart", "cpu", entries)
    text = io.StringIO(paper_tables.render("quickstart", tmp_path, "csv"))
    rows = pd.read_csv(text, comment="#", dtype=str, keep_default_na=False)
    assert rows["worst worker, mean"].tolist() == ["nan", "50.0"]
    assert rows["worst worker, minus D-PSGD, mean"].tolist() == ["nan", ""]


def test_a_label_with_the_mark_of_a_comment_keeps_its_numbers():
    rows = [
        {"method": "run #1", "seeds": 5, "x": Estimate(Interval(1.5, 0.5, 5))},
        {"method": "b", "seeds": 1, "x": ""},
    ]
    read = pd.read_csv(io.StringIO(to_csv(Table.of("caption", rows))), comment="#").set_index("method")
    assert read.loc["run #1"].tolist() == [5, 1.5, 1, 2, 5] and math.isnan(read.loc["b", "x, mean"])


@pytest.mark.parametrize(("mean", "half", "text"), [
    (52379.4, 33.4, "52379 ± 33.4"), (0.91254, 0.000196, "0.9125 ± 0.000196"), (4.5612, 0.5, "4.56 ± 0.5"),
    (1.5, 0, "1.5 ± 0"), (52379.4, math.nan, "52379"), (2.5e7, 1.0, "2.5e+07 ± 1"),
])  # fmt: skip
def test_a_mean_is_not_rounded_more_than_its_interval_tells(mean, half, text):
    assert Column(digits=None, interval=True).write(Interval(mean, half, 1 if math.isnan(half) else 5)) == text


def test_a_label_without_a_named_condition_has_that_of_its_configuration(tmp_path):
    row = network_row(0.5, 0.6, 0.7, 1.0, 1)
    entries = [record(tmp_path, label, 0, [row]) for label in ("D-PSGD", "all-reduce", "MATCHA")]
    write_experiment(tmp_path, "mine", "cpu", entries, {"MATCHA": "apart"})
    runs = study_runs(listed_log(tmp_path, "mine"))
    assert runs.groupby("condition")["label"].agg(list).tolist() == [["D-PSGD", "all-reduce"], ["MATCHA"]]


def test_a_difference_is_to_one_label_of_one_metric_on_what_was_tested(tmp_path):
    row = network_row(0.5, 0.6, 0.7, 1.0, 1)
    entries = [
        (f"{label}, lr {lr}", *record(tmp_path, label, 0, [row], lr=lr, validation=200)[1:])
        for label in ("D-PSGD", "MATCHA") for lr in (0.1, 0.2)
    ]  # fmt: skip
    write_experiment(tmp_path, "larger", "cpu", entries)
    with pytest.raises(ConfigError, match="no field 'rate'"):
        by_label([Measure("x", "mean", versus(rate=0.1))])(listed_log(tmp_path, "larger"))
    own = by_label([Measure("x", "mean", lambda runs: runs["variant"] + ", lr 0.1")])
    table = own(listed_log(tmp_path, "larger"))
    assert list(table.rows["x"].map(str)) == ["", "+0.00"] * 2
    assert "Validation accuracy at the last epoch" in table.caption
    fitted = record(tmp_path, "D-PSGD", 0, [{f"{which}_r2": 0.9 for which in ("worst", "mean", "best")}], ("r2",), lr=9)
    write_experiment(tmp_path, "mixed", "cpu", [entries[0], fitted])
    with pytest.raises(ConfigError, match="not every run has the metric 'accuracy'"):
        paper_tables.table("mixed", tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("better", ["higher", "lower"])
def test_metrics_that_are_no_accuracy_are_plain_numbers(tmp_path, better):
    entries = []
    for seed in range(5):
        for label, mean in (("D-PSGD", 1.5), ("MATCHA", 2.5)):
            worst, best = (mean - 1, mean + 1) if better == "higher" else (mean + 1, mean - 1)
            row = {"worst_score": worst + 0.01 * seed, "mean_score": mean, "best_score": best, "averaged_score": mean,
                   "mean_other": 0.1, "consensus_distance": 1.0, "logical_bytes": 10**6, "modelled_compute_s": 1.0,
                   "modelled_communication_s": 1.0}  # fmt: skip
            entries.append(record(tmp_path, label, seed, [row], ("score", "other")))
    write_experiment(tmp_path, "mine", "cpu", entries)
    table = paper_tables.table("mine", tmp_path)
    rows = table.rows.map(str).set_index("configuration")
    assert "Test score at the last epoch" in table.caption and "percent" not in table.caption
    assert rows.loc["D-PSGD", "mean worker"] == "1.5 ± 0"
    word = "better" if better == "higher" else "worse"
    assert rows.loc["MATCHA", "worst worker, minus D-PSGD"] == f"+1 ± 0 {word}"
    assert {path.name for path in all_figures.draw(tmp_path, tmp_path / "out")} == {"mine.pdf", "mine.png"}


def test_the_counterpart_is_found_by_fields(tmp_path):
    """On the same graph, with as many graphs where there are such runs, whatever the labels say."""
    cells = {
        ("a", "all-reduce"): {"graph": None, "disconnected": False},
        ("b", "D-PSGD"): {"graph": "ring", "disconnected": True, "graph_content": "edges"},
        ("c", "D-PSGD"): {"graph": "star"},
        ("d", "D-PSGD"): {"graph": "star", "graphs": 2},
        ("e", "AL-DSGD on D-PSGD"): {"graph": "star", "graphs": 2, "c1": 0.5},
        ("f", "AL-DSGD, three graphs"): {"graph": "star"},
        ("g", "AL-DSGD on D-PSGD"): {"graph": "ring", "lr": 0.5, "graph_content": "edges"},
    }
    row = network_row(0.5, 0.6, 0.7, 1.0, 1)
    entries = [(name, *record(tmp_path, label, 0, [row], **changes)[1:]) for (name, label), changes in cells.items()]
    write_experiment(tmp_path, "mine", "cpu", entries)
    runs = study_runs(listed_log(tmp_path, "mine")).set_index("label")
    found = versus(family="D-PSGD")(runs).to_dict()
    assert found == {"a": "b", "b": "b", "c": "c", "d": "d", "e": "d", "f": "c", "g": ""}
    assert versus(family="D-PSGD", graphs=1)(runs)["e"] == "c"
    assert base_algorithm(runs)[["e", "d"]].tolist() == ["d", ""]
    assert runs.loc["e", ["graphs", "c1", "worst", "family"]].tolist() == [2, 0.5, 0.5, "AL-DSGD on D-PSGD"]


def test_latex(small):
    text = paper_tables.render("all", small, "latex")
    assert r"\label{tab:quickstart}" in text and r"$-$5.00\\$\pm$ 0.00\\worse" in text
    assert not re.search(r"(?<!\\)[%_#]", text) and text.isascii()
    assert text.count(r"\begin{table*}") == text.count(r"\end{table*}") == 1


def test_latex_prints_every_character():
    assert latex(r"a\b^2 {~} <|> #$%&_" + '"') == (
        r"a\textbackslash{}b\textasciicircum{}2 \{\textasciitilde{}\} \textless{}\textbar{}\textgreater{} "
        r"\#\$\%\&\_\texttt{\char34}"
    )
    assert latex("`--c1 -1` is 2e-05 ± 3") == r"\texttt{-{}-c1 $-$1} is 2e-05 $\pm$ 3"
    assert latex("**Topic**: [a_b.py](../a_b.py)") == r"\textbf{Topic}: a\_b.py"
    assert latex("[0] of [1]") == "{[}0] of {[}1]"
    assert latex("||X - JX||²/n, 10⁶, m²") == r"$\|X-JX\|^2/n$, $10^6$, m$^2$"
    refused = latex((ROOT / "tests" / "refused.txt").read_text(encoding="utf-8"))
    assert r"below 2\textasciicircum{}32" in refused and not re.search(r"\^|--|(?<!\\)[%#_~<>|]", refused)


def test_number():
    values = [0.0, 3e-5, 0.01234, 12.345, 99.96, 1234.5, 2.5e7, math.nan, math.inf]
    texts = ["0", "3e-05", "0.0123", "12.3", "100", "1234", "2.5e+07", "nan", "inf"]
    assert list(map(number, values)) == texts


def test_all_prints_every_experiment_that_was_run(small):
    assert paper_tables.render("all", small) == paper_tables.render("quickstart", small)
    entries = [record(small, "D-PSGD", 7, [network_row(0.5, 0.6, 0.7, 1.0, 1)])]
    write_experiment(small, "cifar10_short", "smoke", entries)
    both = [paper_tables.render(name, small) for name in ("cifar10_short", "quickstart")]
    expected = [text.replace("**", f"**Table {number}. ", 1) for number, text in enumerate(both, start=1)]
    assert paper_tables.render("all", small) == "\n\n".join(expected)
    assert both[0].startswith("**cifar10_short, preset smoke**")


def test_out_is_what_is_printed(small, tmp_path, capsys):
    assert paper_tables.main(["--results", str(small)]) == 0
    printed = capsys.readouterr().out
    out = tmp_path / "new" / "table.md"
    assert paper_tables.main(["--results", str(small), "--out", str(out)]) == 0
    assert capsys.readouterr().out == "" and out.read_bytes().decode() == printed


@pytest.mark.filterwarnings("ignore:.*is damaged or gone")
def test_errors_take_one_line(small, tmp_path, capsys):
    empty, blocked = str(tmp_path / "empty"), str(small / "experiments" / "quickstart.json" / "x")
    (tmp_path / "empty").mkdir()
    (latin := tmp_path / "latin.md").write_bytes("± <!-- table: quickstart -->".encode("latin-1"))
    for arguments, words in (
        (["--results", empty], "no experiment has been run"),
        (["--results", empty, "--table", "quickstart"], "python -m experiments.quickstart"),
        (["--results", str(small), "--out", blocked], "cannot be written"),
        (["--results", str(small), "--out", str(small)], "is a folder: give the name of a file"),
        (["--results", str(small), "--out", "/dev/null"], "is not a regular file"),
        (
            ["--results", str(small), "--table", "../quickstart"],
            "unknown table '../quickstart'; choose one of: main_result, final_accuracy",
        ),
        (["--results", str(tmp_path / "typo"), "--table", "claim_verdicts"], "no results folder"),
        (["--results", str(small), "--into", str(next((small / "runs").iterdir()))], "no table to renew"),
        (["--results", str(small), "--into", str(small / "absent")], "cannot be read or written"),
        (["--results", str(small), "--into", str(latin)], "not UTF-8"),
    ):
        assert paper_tables.main(arguments) == 2
        printed = capsys.readouterr()
        assert printed.out == "" and printed.err.count("\n") == 1 and words in printed.err
    next((small / "runs").glob("*allreduce*.csv")).unlink()
    assert paper_tables.main(["--results", str(small)]) == 0
    assert "1 of 15 planned runs is missing" in capsys.readouterr().out


def test_a_text_keeps_its_line_ends_its_permissions_and_its_link(small, tmp_path):
    (text := tmp_path / "mine.md").write_bytes(b"My notes\r\n<!-- table: quickstart -->\r\nold\r\n<!-- end -->\r\nend")
    text.chmod(0o640)
    (tmp_path / "link.md").symlink_to(text)
    assert paper_tables.main(["--results", str(small), "--into", str(tmp_path / "link.md")]) == 0
    new = text.read_bytes()
    assert b"D-PSGD" in new and new.count(b"\n") == new.count(b"\r\n") > 5
    assert text.stat().st_mode & 0o777 == 0o640 and (tmp_path / "link.md").is_symlink()


def test_no_text_of_ones_own_is_lost_between_marks(small):
    cell = "quickstart | D-PSGD | worst worker"
    whole = f"<!-- table: quickstart -->\nold\n<!-- end -->\n<!-- = {cell} -->?<!-- / -->"
    for begun in (
        "<!-- table: quickstart -->\nmy chapter\n",
        "<!--table: quickstart -->",
        f"<!-- = {cell} -->1 my text ",
    ):
        with pytest.raises(ConfigError, match="has no end"):
            paper_tables.renew(begun + whole, small)
        with pytest.raises(ConfigError, match="has no end"):
            paper_tables.renew(f"{whole}\n{begun}", small)
    table = paper_tables.render("quickstart", small).split("\n")
    listed = paper_tables.renew("- a\n\n  <!--table:quickstart-->  \n  old\n  <!-- end -->\n\n  b", small).split("\n")
    assert listed[3:-3] == [f"  {line}".rstrip() for line in table]
    assert [*listed[:3], *listed[-3:]] == ["- a", "", "  <!--table:quickstart-->", "  <!-- end -->", "", "  b"]


def test_a_file_gets_the_format_of_its_name(small, tmp_path, capsys):
    for name, layout in (("a.tex", "latex"), ("a.csv", "csv"), ("a.txt", "markdown")):
        assert paper_tables.main(["--results", str(small), "--table", "quickstart", "--out", str(tmp_path / name)]) == 0
        assert (tmp_path / name).read_text("utf-8") == paper_tables.render("quickstart", small, layout) + "\n"
    assert paper_tables.main(["--results", str(small), "--into", str(tmp_path / "a.tex")]) == 2
    assert "--into writes Markdown" in capsys.readouterr().err
    assert paper_tables.main(["--results", str(small), "--out", str(tmp_path / "a.xlsx")]) == 2
    assert "no table is written as .xlsx: name --out .csv" in capsys.readouterr().err


def test_a_bad_out_is_noticed_before_the_work(small, tmp_path, monkeypatch, capsys):
    (tmp_path / "file").write_text("")
    monkeypatch.setattr(paper_tables, "render", lambda *_: pytest.fail("the work was begun"))
    results = ["--results", str(small)]
    assert paper_tables.main([*results, "--out", str(tmp_path / "file" / "table.md")]) == 2
    assert figures_main([*results, "--out", str(tmp_path / "file")]) == 2
    assert capsys.readouterr().err.count("\n") == 2


@pytest.mark.long
def test_a_full_disk_keeps_what_was_there(small, tmp_path, monkeypatch, capsys):
    (tmp_path / "table.md").write_text("old")

    def full(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(Path, "write_bytes", full)
    arguments = ["--results", str(small), "--out"]
    assert paper_tables.main([*arguments, str(tmp_path / "table.md")]) == 2
    assert figures_main([*arguments, str(tmp_path)]) == 2
    error = capsys.readouterr().err
    assert error.count("No space left") == error.count("\n") == 2
    assert {path.name for path in tmp_path.iterdir() if path.is_file()} - {".aldsgd-outputs"} == {"table.md"}
    assert (tmp_path / "table.md").read_text() == "old"


@pytest.mark.long
@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no device that is always full")
def test_a_full_standard_output(small):
    command = [sys.executable, "paper_tables.py", "--results", str(small)]
    with open("/dev/full", "w") as full:
        done = subprocess.run(command, cwd=ROOT, stdout=full, stderr=subprocess.PIPE, text=True)
    assert done.returncode == 2 and done.stderr.count("\n") == 1 and "No space left" in done.stderr


def test_a_difference_with_a_word_is_never_printed_as_zero():
    """Bytes of the same epochs differ by the loss in each message alone, by the same in every seed."""
    cases = ((1.17e-3, 0.0, "+0.001 ± 0"), (-4e-3, 1e-3, "-0.004 ± 0.001"), (4e-3, 5e-3, "+0.00 ± 0.01"))
    write = replace(GAIN, better="higher").write
    for mean, half, said in cases:
        shown = write(Interval(mean, half, 5)).rstrip("abcdefghijklmnopqrstuvwxyz ")
        assert shown == said
        assert (float(shown.split()[0]) != 0) == bool(verdict(Interval(mean, half, 5)))
    assert write(Interval(0.0, 0.0, 5)) == "+0.00 ± 0.00"
