"""Every command plans, finds and shows the same runs, and starts only the training that it was asked for."""

import math
import os
import re
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

import paper_tables
from aldsgd.records.listings import lists, names, read_experiment
from aldsgd.records.store import RunStore
from experiments import ablation, convergence, main_result, paper_grid, sparsity
from experiments import all as all_command
from experiments.settings import MID
from experiments.study.catalogue import folder_logs, load_log, paper_studies, study_named
from experiments.study.changing import with_epochs
from figures import all as all_figures
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import grid, run_list, run_study

ROOT = Path(__file__).parents[2]
RESULTS = ROOT / "results"
SIX = paper_studies()
SMOKE = ("--preset", "smoke", "--seeds", "0", "--quiet", "--results", "mine")
OWN_METHOD = """
from aldsgd import DPSGD
from tests.helpers.studies import grid, run_list

class Damped(DPSGD):
    def __init__(self, graphs, cautious: bool = False):
        super().__init__(graphs, weights="metropolis" if cautious else "equal")
"""


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ALDSGD_DATA", raising=False)


@pytest.mark.long
def test_the_studies_declare_the_runs_of_the_stored_lists():
    results, undeclared = ROOT / "results", set()
    for name in names(results):
        study = study_named(name)
        undeclared |= set() if study.seeds else {name}
        for preset in lists(results, name) if study.seeds else ():
            entries = read_experiment(results, f"{name}.{preset}")["runs"]
            stored = {(entry["label"], entry["seed"], entry["key"], entry["condition"]) for entry in entries}
            plan = run_list(study, preset)
            assert {(label, seed, c.key, plan.conditions.get(label)) for label, seed, c in plan.runs} == stored, name
    assert undeclared == {"paper_grid", "referee", "alone"}  # the last two are only records


def test_all_plans_the_six_tables_first():
    def listed(*words):
        out = call(all_command, "--preset", "mid", "--results", "mine", "--list", *words).out
        return [line.split()[0] for line in out.splitlines() if " 0 of " in line], out

    outputs = [study.output for study in SIX]
    assert listed()[0][:7] == [*outputs, "main_result_extended"]
    studies, out = listed("--paper")
    assert studies == outputs and "167 runs to train" in out
    assert listed("--only", "sparsity")[0] == ["paper_sparsity"]
    assert listed("--only", "sparsity_extended", "paper_sparsity")[0] == ["paper_sparsity", "sparsity_extended"]
    assert call(all_command, "--paper", "--only", "momentum").refused


@pytest.mark.long
def test_the_runs_of_the_grid_give_the_six_tables_and_figures(capsys):
    keys = [config.key for _, _, config in grid("mid")]
    for run in RunStore(ROOT / "results").found(keys).values():
        run.lay_out(Path("mine/runs"))
    assert call(paper_grid, "--preset", "mid", "--results", "mine").code == 0
    assert paper_tables.main(["--paper", "--results", "mine"]) == 0
    expected = [paper_tables.render(f"{study.output}.mid", ROOT / "results") for study in SIX]
    assert re.sub(r"Table \d\. ", "", capsys.readouterr().out) == "\n\n".join(expected) + "\n"
    drawn = [path.stem for path in all_figures.draw(Path("mine"), Path("out")) if path.suffix == ".pdf"]
    assert drawn[:6] == [f"{study.output}.mid" for study in SIX]


def test_a_few_shared_runs_do_not_make_a_study_recorded():
    for trial in list(main_result.trials("paper"))[:3]:
        write_run(Path("mine"), trial.config, [0.5] * 8)
    assert not load_log("sparsity", "mine").empty
    assert list(folder_logs("mine")) == ["main_result"]


def test_a_scripts_name_gives_its_own_table():
    own, old_name, extended = map(
        paper_tables.render, ("sparsity", "paper_sparsity", "sparsity_extended"), [RESULTS] * 3
    )
    assert own == old_name and "small ResNet" in own and "small CNN" in extended


@pytest.mark.parametrize("script", [main_result, convergence, ablation])
def test_a_custom_method_with_an_option_gets_a_row_and_a_curve_beside_dpsgd(script, tmp_path, monkeypatch):
    module = f"damped_{script.STUDY.name}"
    Path(f"{module}.py").write_text(OWN_METHOD)
    monkeypatch.syspath_prepend(tmp_path)
    texts = []

    def read_figure(figure, stem):
        texts.extend(each.get_text() for each in figure.findobj(lambda artist: hasattr(artist, "get_text")))
        return []

    monkeypatch.setattr("aldsgd.plots.style.save", read_figure)
    ended = run_study(script, *SMOKE, "--methods", f"{module}:Damped", "--cautious")
    assert ended.code == 0 and "cautious = True" in ended.out, ended.err
    assert all(f"| {label}" in ended.out and label in " ".join(texts) for label in ("D-PSGD", "Damped"))
    trained = {(run.config["method"], run.config.get("cautious")) for run in RunStore("mine").runs()}
    assert trained == {("dpsgd", None), (f"{module}:Damped", True)}


def test_the_settings_of_a_single_run_apply_to_every_row():
    settings = {"graph": "ring", "split": "dirichlet", "dirichlet_alpha": 5.0, "momentum": 0.5, "batch": 8}
    options = [f"--{name.replace('_', '-')}={value}" for name, value in settings.items()]
    ended = run_study(main_result, *SMOKE, *options)
    assert ended.code == 0 and "--preset paper without --batch" in ended.out, ended.err
    assert [settings.items() <= run.config.items() for run in RunStore("mine").runs()] == [True] * 5
    assert "disconnects" not in next(Path("mine").glob("*.caption.txt")).read_text(encoding="utf-8")
    assert "need not hold on CIFAR" in ended.out and "announced" not in ended.out and "third party" not in ended.out
    assert run_study(sparsity, "--graph", "ring").refused


def test_a_shorter_schedule_keeps_both_drops_of_the_learning_rate():
    assert with_epochs(MID, 3).lr_drops == ((1, 0.1), (2, 0.1))
    for epochs in range(3, 50):
        (first, _), (second, _) = with_epochs(MID, epochs).lr_drops
        assert 0 < first < second < epochs and math.isclose(first, epochs / 2, abs_tol=0.5)


def test_a_study_of_configurations_lists_its_runs_and_writes_its_files(monkeypatch, capsys):
    for words in (["--list"], ["--out", "out"], ["--list"]):
        monkeypatch.setattr(sys, "argv", ["degree_effect", *SMOKE, *words])
        runpy.run_path(str(ROOT / "experiments/studies/robustness/degree_effect.py"), run_name="__main__")
    counts = [line for line in capsys.readouterr().out.splitlines() if line.endswith("missing.")]
    assert counts == ["Preset smoke: 8 runs, 8 missing.", "Preset smoke: 8 runs, 0 missing."]
    assert {"degree_effect.smoke.seeds_0.pdf", "degree_effect.smoke.seeds_0.tex"} <= set(os.listdir("out"))


@pytest.mark.long
@pytest.mark.parametrize(
    "path",
    sorted({*ROOT.glob("experiments/[a-z]*.py")} - {ROOT / "experiments/settings.py"}),
    ids=lambda path: path.stem,
)
def test_a_script_can_be_started_by_its_path(path):
    done = subprocess.run([sys.executable, "-E", path, "--help"], capture_output=True, text=True)
    assert done.returncode == 0 and done.stdout.startswith("usage:"), done.stderr


@pytest.mark.long
def test_printing_a_recorded_table_imports_nothing_that_trains(monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    command = [sys.executable, "-X", "importtime", "-m", "experiments.main_result", "--preset", "paper", "--show"]
    done = subprocess.run(command, capture_output=True, text=True)
    imported = set(re.findall(r"(?m)^import time:.*\| +(\S+)$", done.stderr))
    assert done.returncode == 0 and "aldsgd.logs" in imported
    assert imported.isdisjoint({"torch", "experiments.running.runner", "aldsgd.records.writer", "aldsgd.theory"})
