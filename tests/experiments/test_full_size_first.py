"""Three scripts show their full-size runs before those of preset mid, and never instead of them."""

import re

import pandas as pd
import pytest

import paper_tables
from aldsgd.support import attempt
from experiments import communication, convergence, final_accuracy
from figures import all as all_figures
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

SCRIPTS = [final_accuracy, convergence, communication]


def record(root, preset, *, count=None, script=convergence):
    """Record the first ``count`` distinct runs of a preset, or all of them."""
    configs = {run.config.key: run.config for run in script.STUDY.planned_runs(preset)}
    for config in list(configs.values())[:count]:
        write_run(root, config, [0.7 + config.seed / 1000] * 8)


def epochs_of_tables(text):
    return [int(epochs) for epochs in re.findall(r"(\d+) epochs, learning rate", text)]


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    root = tmp_path_factory.mktemp("results")
    record(root, "paper", count=4)
    record(root, "mid", script=final_accuracy)
    return root


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.STUDY.name)
def test_a_script_shows_both_presets(script, both, tmp_path, monkeypatch):
    exit_codes = []
    monkeypatch.setattr(attempt, "record_exit_code", exit_codes.append)
    out = run_study(script, "--results", both, "--out", tmp_path).out
    assert re.findall(r"^Preset (\w+):", out, re.MULTILINE) == ["paper", "mid"]
    assert epochs_of_tables(out) == [200, 20]
    assert out.count("Does AL-DSGD improve MATCHA") == (script is final_accuracy)
    assert "The table below shows" not in out
    name = script.STUDY.output
    assert {path.stem for path in tmp_path.glob("*.pdf")} == {f"{name}.paper", f"{name}.mid"}
    assert 2 not in exit_codes  # nobody has asked for the other full-size runs


@pytest.mark.parametrize(
    ("options", "epochs"),
    [(["--preset", "mid"], [20]), (["--preset", "paper"], [200]), (["--seeds", "1"], [20])],
)
def test_a_selection_shows_one_table(options, epochs, both, tmp_path):
    out = run_study(convergence, *options, "--show", "--results", both, "--out", tmp_path).out
    assert epochs_of_tables(out) == epochs
    assert "README" not in out


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.STUDY.name)
def test_another_preset_points_to_both_presets_of_the_readme(script, both):
    out = run_study(script, "--preset", "cpu", "--list", "--results", both).out
    assert out.splitlines()[1].endswith("use --preset paper or mid.")


@pytest.mark.parametrize(
    ("counts", "default", "suffixes"),
    [
        ({"mid": 12}, "mid", [""]),
        ({"paper": 4}, "paper", [""]),
        ({"paper": 4, "cpu": 12}, "paper", [""]),
        ({"paper": 1, "mid": 12}, "mid", [".paper", ""]),
        ({"paper": 4, "mid": 12}, "mid", [".paper", ""]),
        ({"paper": 12, "mid": 12}, "paper", ["", ".mid"]),
    ],
)
def test_the_plain_name_stays_with_mid_until_every_row_has_a_full_size_run(counts, default, suffixes, tmp_path):
    for preset, count in counts.items():
        record(tmp_path, preset, count=count)
    assert convergence.STUDY.default_preset(tmp_path) == default
    assert [*convergence.STUDY.shown_presets(tmp_path).values()] == [
        f"paper_convergence{suffix}" for suffix in suffixes
    ]


def test_the_papers_tables_have_both_presets(both, capsys):
    assert paper_tables.main(["--paper", "--results", str(both), "--format", "latex"]) == 0
    text = capsys.readouterr().out
    labels = re.findall(r"\\label\{(.+?)\}", text)
    assert len(labels) == len(set(labels))
    assert epochs_of_tables(text).count(200) == len(SCRIPTS)


def test_the_figures_have_both_presets(both, tmp_path):
    all_figures.draw(both, tmp_path, only=["convergence"])
    last_epochs = {path.name: pd.read_csv(path)["epoch"].max() for path in tmp_path.glob("*.source.csv")}
    assert last_epochs == {"paper_convergence.paper.source.csv": 200, "paper_convergence.mid.source.csv": 20}
    tables = paper_tables.table_names("all", both, paper=True)
    assert len(all_figures.wanted_figures(both, None, paper=True)) == len(tables)
