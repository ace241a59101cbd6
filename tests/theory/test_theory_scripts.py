"""The theory's scripts, figures and report, as a reviewer runs them."""

import argparse
import errno
import importlib
import json
import math
import os
import re
import shutil
import subprocess
import sys
from functools import partial
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

import paper_tables
import theory_report
from aldsgd.support.errors import ConfigError
from aldsgd.support.statistics import Interval
from aldsgd.theory import records
from aldsgd.theory.adversary import ellipsoid_rate
from experiments.report.statements import (
    CONFIRMED,
    OPEN,
    REFUTED,
    UNTESTED,
    Case,
    Statement,
    above,
    at,
    at_most,
    below,
    each,
    few_enough,
    interval,
    intervals,
    named,
    number,
    spread,
    step_limits,
)
from experiments.report.tables.theory_floor import floor_cases
from experiments.running.command import command
from experiments.shared import theory_common
from experiments.theory.rate import statements as rate_statements
from tests.helpers.studies import script_modules

pytestmark = [
    pytest.mark.long,
    pytest.mark.filterwarnings("ignore:.*may diverge"),
]

ROOT = Path(__file__).resolve().parents[2]
SCRIPTS = {name: importlib.import_module(module) for name, module in theory_report.SCRIPTS.items()}
FIGURES = ("theory_spectrum", "theory_leader_mixing", "theory_leader_map", "theory_assumptions", "theory_rate",
           "theory_floor", "theory_selection")  # fmt: skip
PAGES = (ROOT / "THEORY.md", *sorted((ROOT / "docs" / "theory").glob("*.md")))
OWN = "torus:3x3"
#: The scripts whose time doubles with a second seed. The committed tables cover their intervals.
ONE_SEED = ("theory_assumptions", "theory_constants", "theory_orders")


def main_of(script):
    return lambda _: theory_common.main(vars(script_modules()[script]))


def call(monkeypatch, script, *arguments, preset="smoke"):
    monkeypatch.setattr(sys, "argv", [script, "--preset", preset, *map(str, arguments)])
    main_of(script)(None)


def no_work(monkeypatch, script):
    """The script, with a table of one cell in place of its work; each call is counted in the list returned."""
    module, calls = script_modules()[script], []
    monkeypatch.setattr(module, "tables", lambda options: calls.append(options) or {"one": pd.DataFrame({"x": [1]})})
    return calls


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """Every table at preset smoke or smaller. Other tests check what needs long runs."""
    folder = tmp_path_factory.mktemp("results")
    with pytest.MonkeyPatch.context() as monkeypatch:
        monkeypatch.setattr(SCRIPTS["theory_leader_mixing"], "ellipsoid_rate", partial(ellipsoid_rate, tolerance=0.1))
        for script in ("theory_floor", "theory_floor_matcha"):
            monkeypatch.setitem(SCRIPTS[script].ETAS, "smoke", (0.4, 0.2))
        for script in SCRIPTS:
            seeds = [] if script == "theory_spectrum" else ["--seeds", *range(1 if script in ONE_SEED else 2)]
            call(monkeypatch, script, "--results", folder, *seeds)
    return folder


def test_every_table_is_described(results):
    for script in SCRIPTS:
        record, frames = records.read(results, script)
        assert record["preset"] == "smoke" and record["environment"]["versions"]["numpy"] == np.__version__
        assert frames and all(len(frame) for frame in frames.values())
        assert not any("/" in str(value) for value in record["configuration"].values())


def test_the_lsgd_script_writes_what_its_statements_read(results):
    _, frames = records.read(results, "theory_lsgd")
    assert set(frames) == {"lsgd_rest", "lsgd_speed", "lsgd_symmetry", "lsgd_traffic"}
    statements = SCRIPTS["theory_lsgd"].statements(frames)
    assert len({statement.text for statement in statements}) == len(statements) == 22
    assert all(statement.verdict != "not measured" for statement in statements)


def test_every_column_of_every_table_is_explained():
    """In its row of the README, in the row that this one names, or among the names that all tables share."""
    folder = ROOT / "results" / "theory"
    text = PAGES[1].read_text(encoding="utf-8").partition("\n## Columns of the tables")[2]
    rows = dict(re.findall(r"^\| `(\w+)\.csv` \|(.*)$", text, re.M))
    tables = {path.stem: path.read_text().partition("\n")[0].split(",") for path in folder.glob("*.csv")}
    assert set(rows) == set(tables)
    shared = re.findall("`([^`]+)`", text.partition("\n| file")[0])
    for name, columns in tables.items():
        like = re.search(r"as `(\w+)\.csv`", rows[name])
        named = {*shared, *re.findall("`([^`]+)`", rows[name] + (rows[like[1]] if like else ""))}
        assert set(columns) <= named, (name, set(columns) - named)


def test_levels_stay_names(results):
    _, frames = records.read(results, "theory_leader_mixing")
    assert set(frames["leader_runs"]["level"]) == {"53.8"}


def report(*arguments):
    """Return the exit code of theory_report.py."""
    try:
        command(partial(theory_report.main, arguments=list(map(str, arguments))))
    except SystemExit as stop:
        return stop.code
    return 0


def test_the_report_is_a_function_of_the_tables(results, tmp_path, capsys):
    shutil.copytree(results / "theory", tmp_path / "theory")
    assert report("--results", tmp_path) == 0
    text = (tmp_path / "docs" / "theory" / "results.md").read_text(encoding="utf-8")
    assert text.count("no conclusion may be drawn") == len(SCRIPTS)
    for script in SCRIPTS:
        assert f"`python -m {SCRIPTS[script].__name__}`" in text
    assert paper_tables.renew(text, results) == text
    shutil.rmtree(tmp_path / "docs")
    (tmp_path / "docs").touch()
    assert report("--results", tmp_path) == 2 and "cannot be written" in capsys.readouterr().err


@pytest.mark.parametrize("option, message", [("--onl", "unrecognized arguments"), ("--only", "expected one argument")])
def test_a_bad_option_of_the_report_is_one_line(option, message, capsys):
    assert report(option) == 2
    output, error = capsys.readouterr()
    assert output == "" and message in error and error.count("\n") == 1


def test_one_script_is_judged_by_itself(results, tmp_path, capsys):
    (tmp_path / "theory").mkdir()
    for name in ("theory_floor.json", "floor.csv"):
        (tmp_path / "theory" / name).write_bytes((results / "theory" / name).read_bytes())
    assert report("--only", "theory_floor", "--results", str(tmp_path)) == 0
    told = capsys.readouterr().out
    assert re.search(r"D-PSGD: the squared gradient goes to zero with the learning rate +\| +confirmed", told)
    assert report("--only", "theory_rate", "--results", str(tmp_path)) == 2
    assert "make it with python -m experiments.theory.rate" in capsys.readouterr().err
    committed = [page.read_bytes() for page in PAGES]
    assert report("--results", str(tmp_path)) == 0
    assert "not measured (run `python -m experiments.theory.constants`)" in (tmp_path / "THEORY.md").read_text("utf-8")
    assert [page.read_bytes() for page in PAGES] == committed


def test_a_floor_needs_an_interval_above_zero_and_a_control_without_one():
    def verdicts(control: float, method: float) -> list[str]:
        rows = pd.DataFrame(
            {"problem": "p", "method": name, "eta": eta, "mean": limit + eta, "high": limit + eta + 0.001}
            for name, limit in (("control", control), ("method", method))
            for eta in (0.03, 0.01)
        )
        return [cases[0].word for cases in floor_cases(rows, "control").values()]

    assert verdicts(0, 0.01) == [CONFIRMED, REFUTED] and verdicts(0.01, 0.02) == [REFUTED, UNTESTED]
    assert verdicts(0, 0.001) == verdicts(-0.005, -0.005) == [CONFIRMED, CONFIRMED]


def test_w_is_not_called_doubly_stochastic_where_it_has_negative_entries():
    statements = SCRIPTS["theory_spectrum"].statements(records.read(ROOT / "results", "theory_spectrum")[1])
    (cases,) = [statement.cases for statement in statements if "doubly stochastic" in statement.text]
    refuted = {case.name: case.value for case in cases if case.word == REFUTED}
    smallest = [refuted[f"{level} %"] for level in ("100", "84.6", "69.2", "53.8")]
    assert smallest == pytest.approx([-0.43, -0.33, -0.13, -0.32], abs=0.01)


def test_a_table_that_was_altered_is_refused(results, tmp_path, capsys):
    for path in (results / "theory").iterdir():
        (tmp_path / "theory").mkdir(exist_ok=True)
        (tmp_path / "theory" / path.name).write_bytes(path.read_bytes())
    table = tmp_path / "theory" / "rate.csv"
    table.write_text(table.read_text().replace("1", "2", 1))
    assert report("--results", str(tmp_path)) == 2
    assert "python -m experiments.theory.rate" in capsys.readouterr().err
    table.unlink()
    with pytest.raises(ConfigError, match=r"rate\.csv is not there"):
        records.read(tmp_path, "theory_rate")
    (tmp_path / "theory" / "theory_rate.json").write_text("{")
    with pytest.raises(ConfigError, match="damaged"):
        records.read(tmp_path, "theory_rate")


@pytest.mark.parametrize("name", FIGURES)
def test_figures_are_drawn_and_repeat(results, tmp_path, name):
    draw = importlib.import_module(name.replace("theory_", "figures.theory.")).draw
    written = draw(results, tmp_path)
    assert [path.name for path in written] == [f"{name}.pdf", f"{name}.png"]
    if name == "theory_floor":  # all are written by one function, and none draws random numbers
        picture = written[1].read_bytes()
        assert draw(results, tmp_path)[1].read_bytes() == picture


def test_reporting_and_drawing_never_load_torch():
    modules = [name.replace("theory_", "figures.theory.") for name in FIGURES]
    names = ", ".join(["experiments.shared.theory_common", *modules])
    code = f"import sys, theory_report, {names}; sys.exit('torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True, cwd=Path(theory_report.__file__).parent)


def test_the_committed_report_is_what_the_committed_tables_say():
    for page in PAGES:
        text = page.read_text(encoding="utf-8")
        assert paper_tables.renew(text, ROOT / "results") == text, "run python theory_report.py"
    for name in FIGURES:
        assert (ROOT / "figures" / "generated" / f"{name}.png").exists()


def test_a_further_graph_gets_its_rate(results):
    rows = records.read(results, "theory_leader_mixing")[1]["leader_mixing"]
    (rate,) = rows[(rows["level"] == OWN) & (rows["coefficients"] == "core alone")]["low"]
    assert rate == pytest.approx(1 / 9)  # L of the torus of 3 x 3 has the eigenvalues 0, 3 and 6


@pytest.mark.parametrize("script, arguments, message", [
    ("theory_rate", ["--seeds", "-1"], "must not be negative"),
    ("theory_rate", ["--seeds", "3", "3"], "names a seed twice"),
    ("theory_rate", ["--seeds", str(2**70)], "below 2^32"),
    ("theory_rate", ["--seeds", "many"], "invalid int value"),
    ("theory_rate", ["--preset", "paper"], "invalid choice"),
    ("theory_spectrum", ["--results", "/proc/nowhere"], "cannot be written"),
    ("theory_spectrum", ["--results", "alone.txt"], "cannot be written"),
    ("theory_spectrum", ["--results", "taken"], "rate.csv is a folder"),
    ("theory_spectrum", ["--results", "damaged"], "theory_spectrum.json is damaged"),
])  # fmt: skip
def test_bad_input_is_one_line(monkeypatch, capsys, tmp_path, script, arguments, message):
    monkeypatch.chdir(tmp_path)
    Path("alone.txt").write_text("n 3\n")
    Path("taken/theory/rate.csv").mkdir(parents=True)
    Path("damaged/theory").mkdir(parents=True)
    Path("damaged/theory/theory_spectrum.json").write_text('{"preset": "cpu", "configuration": [], "csv_sha256": {}}')
    monkeypatch.setattr(sys, "argv", [script, "--preset", "smoke", *arguments])
    with pytest.raises(SystemExit) as stop:
        command(main_of(script))
    assert stop.value.code == 2
    error = capsys.readouterr().err
    assert message in error and error.count("\n") == 1


@pytest.mark.parametrize("script, preset, arguments, option", [
    ("theory_rate", "smoke", [], "--preset"),
    ("theory_rate", "cpu", ["--seeds", "1"], "--seeds"),
])  # fmt: skip
def test_recorded_tables_are_only_replaced_by_those_of_the_same_options(monkeypatch, tmp_path, script, preset,
                                                                        arguments, option):  # fmt: skip
    calls = no_work(monkeypatch, script)
    call(monkeypatch, script, "--results", tmp_path, preset="cpu")
    call(monkeypatch, script, "--results", tmp_path, preset="cpu")
    recorded = (tmp_path / "theory" / f"{script}.json").read_bytes()
    with pytest.raises(ConfigError, match=f"other {option}: choose another --results"):
        call(monkeypatch, script, "--results", tmp_path, *arguments, preset=preset)
    assert len(calls) == 2 and (tmp_path / "theory" / f"{script}.json").read_bytes() == recorded
    # What shows nothing may be replaced by anything.
    call(monkeypatch, script, "--results", tmp_path / "tried", *arguments)
    call(monkeypatch, script, "--results", tmp_path / "tried", preset="cpu")


@pytest.mark.parametrize("script, preset, arguments, folder", [
    ("theory_rate", "smoke", [], "cache/smoke"),
    ("theory_rate", "smoke", ["--seeds", "1"], "cache/smoke"),
    ("theory_rate", "cpu", [], "my_results"),
    ("theory_rate", "cpu", ["--seeds", "1"], "my_results"),
    ("theory_spectrum", "cpu", [], "my_results"),
])  # fmt: skip
def test_nothing_goes_to_the_committed_results_unasked(monkeypatch, tmp_path, script, preset, arguments, folder):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path / "cache"))
    no_work(monkeypatch, script)
    call(monkeypatch, script, *arguments, preset=preset)
    assert [str(path.relative_to(tmp_path)) for path in tmp_path.rglob("one.csv")] == [f"{folder}/theory/one.csv"]


def test_other_seeds_get_tables_of_their_own(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    no_work(monkeypatch, "theory_leader_mixing")
    for seed in (1, 2, 1, 3):
        call(monkeypatch, "theory_leader_mixing", "--seeds", seed, preset="cpu")
    found = {str(path.parents[1].relative_to(tmp_path)) for path in tmp_path.rglob("one.csv")}
    assert found == {"my_results", "my_results/2", "my_results/3"}


@pytest.mark.parametrize("room", [0, 1, 2])
def test_a_full_disk_is_one_line(monkeypatch, capsys, tmp_path, room):
    calls, write = no_work(monkeypatch, "theory_rate"), Path.write_bytes

    def full(path, data):
        if len(written) == room:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        written.append(path)
        return write(path, data)

    written = []
    monkeypatch.setattr(Path, "write_bytes", full)
    monkeypatch.setattr(sys, "argv", ["theory_rate", "--results", str(tmp_path)])
    with pytest.raises(SystemExit) as stop:
        command(main_of("theory_rate"))
    error = capsys.readouterr().err
    assert stop.value.code == 2 and "No space left on device" in error and error.count("\n") == 1
    assert len(calls) == (room > 0)  # without room for the tables nothing is computed
    assert sorted(path.name for path in (tmp_path / "theory").iterdir()) == ["one.csv"] * (room == 2)


def test_runs_on_images_are_not_replaced_by_runs_without(monkeypatch, tmp_path):
    module = importlib.import_module("experiments.theory.assumptions")
    frames = {"assumptions": pd.DataFrame({"dataset": ["digits", "fashionmnist"]})}
    records.write(tmp_path, "theory_assumptions", frames, "cpu", {"seeds": [0]})
    monkeypatch.setenv("ALDSGD_DATA", str(tmp_path))
    options = type("Options", (), {"preset": "cpu", "data": None, "results": tmp_path})
    with pytest.raises(ConfigError, match="on digits, fashionmnist, and now it finds digits: give --data"):
        module.tables(options)


def test_a_stopped_script_goes_on_with_what_the_same_code_made(monkeypatch, tmp_path):
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path))
    options, calls = argparse.Namespace(), []

    def work(value=1.5):
        calls.append(value)
        return [[{"x": value, "y": math.nan}]]

    first = theory_common.kept(options, {"seed": 0}, work)
    again = theory_common.kept(options, {"seed": 0}, work)
    assert len(calls) == 1 and again[0][0]["x"] == first[0][0]["x"] and options.spent >= 0
    theory_common.kept(options, {"seed": 1}, work)
    monkeypatch.setattr(theory_common, "project_digest", lambda: "other code")
    theory_common.kept(options, {"seed": 0}, work)
    assert len(calls) == 3


def test_missing_data_is_said_where_data_is_asked_for(tmp_path):
    module = importlib.import_module("experiments.theory.assumptions")
    options = type("Options", (), {"preset": "cpu", "data": str(tmp_path)})
    with pytest.raises(ConfigError, match="no fashionmnist or cifar10"):
        module.image_setting(options)


def test_verdicts():
    def verdict(*words: str) -> str:
        return Statement("", "", [Case(f"on {word}{k}", word) for k, word in enumerate(words)], "").verdict

    assert verdict(CONFIRMED, CONFIRMED) == "confirmed" and verdict() == "not measured"
    assert verdict(REFUTED, CONFIRMED, REFUTED) == "refuted in 2 of 3 cases. Confirmed for: on confirmed1"
    assert verdict(*[CONFIRMED] * 11, *[REFUTED] * 10).endswith("11 of 21 cases. Refuted in 10, listed in cases.csv")
    assert number(1e-15) == "0" and number(12345.6) == "12346" and number(0.01234) == "0.0123"
    assert (
        spread([0.1, math.nan, 2]) == "0.1 to 2" and spread([]) == "none" and spread([1, math.inf]).endswith("infinite")
    )
    assert interval(Interval(0.12345, 0.0123, 5)) == "0.123 ± 0.012" and interval(Interval(2, math.nan, 1)) == "2"


def test_what_is_not_shown_is_not_refuted():
    low, high, wide = Interval(-2, 1, 5), Interval(2, 1, 5), Interval(-1.32, 4.2, 5)
    assert [below(found) for found in (low, high, wide, Interval(1, math.nan, 1))] == [
        CONFIRMED,
        REFUTED,
        OPEN,
        UNTESTED,
    ]
    assert [above(found) for found in (low, high, wide)] == [REFUTED, CONFIRMED, OPEN]
    assert below(Interval(0, 0, 5)) == OPEN and below(Interval(math.inf, math.nan, 5)) == REFUTED
    assert at(wide, 0) == CONFIRMED and at(low, 0) == REFUTED and at(Interval(0, math.nan, 1), 0) == UNTESTED
    assert few_enough(3, 20) and not few_enough(6, 20) and not few_enough(0, 0)


def test_rows_of_one_name_are_one_case_in_the_order_of_the_table():
    rows = pd.DataFrame({"graph": ["star", "ring"] * 3, "eta": 0.5, "x": [1.0, 4.0, 1.1, 4.1, 1.2, 4.2]})
    x, star, ring = named(rows, "{graph}, eta {eta:g}")["x"], "star, eta 0.5", "ring, eta 0.5"
    assert at_most(x, 1.2) == [Case(star, CONFIRMED, 1.2), Case(ring, REFUTED, 4.2)]
    assert [case.word for case in each(x[:3], x[:3] < 2, x[:3] > 1)] == [UNTESTED, REFUTED, CONFIRMED]
    assert [case.word for case in intervals(x).above(2)] == [REFUTED, CONFIRMED]
    own = intervals(x).under(pd.Series({ring: 8.2, star: 1.1}))
    assert own == [Case(star, OPEN, pytest.approx(1)), Case(ring, CONFIRMED, pytest.approx(0.5))]


def test_limits_of_small_steps():
    floors = pd.DataFrame({"n": 4, "second_draw": [False] * 3, "eta": [0.1, 0.01, 0.03], "mean": [9.0, 1.2, 1.6],
                           "high": [9.5, 1.4, 1.8], "floor": 2.0})  # fmt: skip
    found = step_limits(floors, "n")
    assert [*found] == [4] and found[4].mean == pytest.approx(0.5)
    # Weights 3/2 and -1/2 of half widths 0.1.
    assert found[4].half_width == pytest.approx(0.1 * math.sqrt(2.5))
    assert math.isnan(step_limits(floors[:1], "n")[4].mean)


def test_json_and_tables_are_written_together(tmp_path):
    frame = pd.DataFrame({"x": [1 / 3], "level": ["100"]})
    records.write(tmp_path, "theory_rate", {"some": frame}, "cpu", {"seeds": [1]})
    record, frames = records.read(tmp_path, "theory_rate")
    assert frames["some"]["x"][0] == pytest.approx(1 / 3, abs=1e-10) and frames["some"]["level"][0] == "100"
    assert json.loads((tmp_path / "theory" / "theory_rate.json").read_text()) == record


def words_of(statements, start):
    """Case -> verdict of the statement that begins so."""
    (found,) = [statement.cases for statement in statements if statement.text.startswith(start)]
    return {case.name: case.word for case in found}


def test_smaller_gradients_are_said_where_intervals_are_apart_at_every_number_of_steps():
    frames = records.read(ROOT / "results", "theory_rate")[1]
    start = "AL-DSGD's average squared gradient is smaller"
    found = words_of(rate_statements(frames), start)
    assert {name for name, word in found.items() if word == CONFIRMED} == {"logistic, n = 2", "logistic, n = 4"}
    rows = frames["rate"].copy()
    led = (rows["method"] == "AL-DSGD on D-PSGD") & (rows["graph"] == "exponential") & (rows["problem"] == "logistic")
    last = led & (rows["n"] == 4) & (rows["K"] == rows.loc[led, "K"].max())
    rows.loc[last, "high"] = rows["high"].max()
    spoilt = words_of(rate_statements(frames | {"rate": rows}), start)
    assert spoilt == found | {"logistic, n = 4": OPEN}


def test_a_bound_that_workers_exceed_is_refuted():
    """The gradient at the mean would not show it."""
    _, frames = records.read(ROOT / "results", "theory_rate")
    start = "The consensus distance of D-PSGD and MATCHA"
    assert {*words_of(rate_statements(frames), start).values()} == {CONFIRMED}
    frames["rate"]["consensus"] *= 4
    assert REFUTED in words_of(rate_statements(frames), start).values()


def test_one_seed_tests_no_interval():
    frames = records.read(ROOT / "results", "theory_rate")[1]
    for name in ("rate", "rate_slopes", "rate_exact"):
        frames[name] = frames[name].assign(low=math.nan, high=math.nan)
    for start in ("AL-DSGD's average", "D-PSGD's exact slopes", "The exact moments"):
        assert {*words_of(rate_statements(frames), start).values()} == {UNTESTED}


def test_the_page_reports_repeated_leaders_on_every_recorded_graph():
    root = Path(__file__).parents[2]
    runs = pd.read_csv(root / "results/theory/leader_runs.csv").query("core == 'dpsgd' and graphs == 1")
    line = re.search(r"C is independent of earlier steps.*", (root / "THEORY.md").read_text(encoding="utf-8"))[0]
    assert all(f"{mean:.3f} ±" in line for mean in runs.groupby("level")["repeats"].mean())
