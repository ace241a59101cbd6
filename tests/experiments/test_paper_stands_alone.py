"""A script trains only the runs that it shows, and the paper's path works without our own studies."""

import io
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import MissingRuns, listed_names, read_experiment
from aldsgd.records.store import RunStore
from aldsgd.support.console import listed
from experiments import check_assumptions, convergence, main_result
from experiments.cli.request import read_request
from experiments.cli.study_command import make_parser
from experiments.study.catalogue import paper_studies, with_extended
from tests.helpers.calling import call
from tests.helpers.clone import project_files
from tests.helpers.studies import PAGE_FIGURES, run_study

ROOT = Path(__file__).parents[2]
#: What CONTRIBUTING.md calls optional.
OPTIONAL = (
    "aldsgd/own_loop/",
    "experiments/searches/",
    "experiments/studies/",
    "experiments/tools/",
    "figures/studies/",
)
SMOKE = ("--preset", "smoke", "--seeds", "0", "--quiet", "--jobs", "1")


def planned_keys(study, *words):
    request = read_request(study, make_parser(study, study.name, words).parse_args(words))
    return {config.key for each in (request, *request.extended) for config in each.configs}


@pytest.mark.parametrize("preset, own, with_details", [("mid", 167, 267), ("paper", 290, 540)])
def test_the_number_of_runs_that_the_six_scripts_plan(tmp_path, preset, own, with_details):
    words = ("--preset", preset, "--data", "DIR", "--results", str(tmp_path))
    keys = {key for study in paper_studies() for key in planned_keys(study, *words)}
    assert len(keys) == own
    detailed = [study for study in paper_studies() if preset in with_extended(study)[-1].seeds]
    assert len(keys.union(*(planned_keys(study, *words, "--details") for study in detailed))) == with_details


def test_a_script_stores_the_runs_of_its_table_and_details_adds_the_extended_study(tmp_path, monkeypatch):
    monkeypatch.setattr("experiments.cli.output.write_files", lambda *_: [])
    own = {run.config.key for run in main_result.STUDY.planned_runs("smoke", seeds=[0])}
    assert run_study(main_result, *SMOKE, "--results", tmp_path).code == 0
    assert {run.key for run in RunStore(tmp_path).runs()} == own and listed_names(tmp_path) == ["main_result"]
    assert run_study(main_result, *SMOKE, "--results", tmp_path, "--details").code == 0
    extended = {entry["key"] for entry in read_experiment(tmp_path, "main_result_extended")["runs"]}
    assert {run.key for run in RunStore(tmp_path).runs()} == own | extended > own


@pytest.mark.parametrize(
    "name, command",
    [
        ("sparsity_extended", "experiments.sparsity --preset mid --details --results"),
        ("main_result_extended", "experiments.main_result --preset mid --details --results"),
        ("paper_sparsity", "experiments.sparsity --preset mid --results"),
        ("main_result", "experiments.main_result --preset mid --results"),
    ],
)
def test_a_missing_list_names_the_command_that_writes_it(tmp_path, name, command):
    with pytest.raises(MissingRuns, match=f"python -m {command}"):
        read_experiment(tmp_path, f"{name}.mid")


@pytest.mark.parametrize("option", ["--details", "--workers 4"])
def test_the_advised_command_trains_the_runs_that_are_missing(tmp_path, option):
    common = ["--preset", "smoke", *option.split(), "--results", str(tmp_path)]
    advice = run_study(convergence, *common, "--show").out.splitlines()[-1].split()
    assert advice[:3] == ["python", "-m", "experiments.convergence"]
    assert planned_keys(convergence.STUDY, *advice[3:]) == planned_keys(convergence.STUDY, *common)


def test_the_help_lists_the_papers_commands_first_and_apart():
    above = listed().partition("-----")[0]
    commands = [line.split()[0] for line in above.splitlines() if line.startswith("  ")]
    six = [study.name for study in paper_studies()]
    assert commands == [*six, "paper_grid", "tables", "figures", "check_assumptions"]


@pytest.fixture(scope="module")
def reduced(tmp_path_factory):
    """A copy of the checkout without its optional parts."""
    folder = tmp_path_factory.mktemp("reduced")
    assert all((ROOT / part).exists() for part in OPTIONAL)
    for path in project_files():
        if not path.as_posix().startswith((*OPTIONAL, "results/", "tests/", "figures/generated/")):
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, folder / path)
    (folder / "results").symlink_to(ROOT / "results")
    return folder


def run_in(folder, *arguments):
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    done = subprocess.run([sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True)
    assert "Traceback" not in done.stderr, done.stderr
    return done


@pytest.mark.long
class TestWithoutTheOptionalParts:
    def test_the_copy_cannot_import_them(self, reduced):
        code = "import experiments, importlib.util; print(importlib.util.find_spec('experiments.studies'))"
        assert run_in(reduced, "-c", code).stdout == "None\n"

    def test_the_six_tables(self, reduced, capsys):
        assert paper_tables.main(["--paper", "--results", str(ROOT / "results")]) == 0
        expected = capsys.readouterr().out
        assert run_in(reduced, "paper_tables.py", "--paper").stdout == expected
        expected = paper_tables.render("main_result", ROOT / "results")
        assert run_in(reduced, "paper_tables.py", "--table", "main_result").stdout == expected + "\n"

    def test_the_command_for_all_six(self, reduced):
        done = run_in(reduced, "-m", "experiments.all", "--paper", "--preset", "smoke", "--list")
        assert done.returncode == 0 and all(study.output in done.stdout for study in paper_studies())

    def test_the_claims(self, reduced):
        (reduced / "renewed.md").write_bytes((ROOT / "CLAIMS.md").read_bytes())
        assert run_in(reduced, "paper_tables.py", "--into", "renewed.md").returncode == 0
        assert (reduced / "renewed.md").read_bytes() == (ROOT / "CLAIMS.md").read_bytes()

    def test_the_page(self, reduced):
        assert run_in(reduced, "-m", "figures.all", "--page", "--out", "shown").returncode == 0
        (page,) = (reduced / "shown").rglob("index.html")
        for name in PAGE_FIGURES:
            assert f"{name}.png" in page.read_text(encoding="utf-8")
            expected = pd.read_csv(io.StringIO(paper_tables.render(name, ROOT / "results", "csv")), comment="#")
            pd.testing.assert_frame_equal(pd.read_csv(page.parent / "page" / f"{name}.csv", comment="#"), expected)

    def test_the_checker(self, reduced):
        done, expected = run_in(reduced, "-m", "experiments.check_assumptions"), call(check_assumptions)
        assert expected.out and (done.returncode, done.stdout) == (expected.code, expected.out)

    def test_a_smoke_training(self, reduced, tmp_path, monkeypatch):
        monkeypatch.setattr("experiments.cli.output.write_files", lambda *_: [])
        assert run_in(reduced, "-m", "experiments.main_result", *SMOKE, "--results", "mine").returncode == 0
        assert run_study(main_result, *SMOKE, "--results", tmp_path).code == 0
        tables = [paper_tables.render("main_result", folder, "csv") for folder in (reduced / "mine", tmp_path)]
        assert tables[0] == tables[1]
        assert run_in(reduced, "paper_tables.py", "--results", "mine", "--format", "csv").stdout == tables[0] + "\n"
