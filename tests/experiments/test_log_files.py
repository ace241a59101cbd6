"""A results folder has the log of each script that was run there, and a name means one study."""

import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pandas as pd
import pytest

from aldsgd import read_results
from aldsgd.logs import read_log
from aldsgd.records.listings import MissingRuns, names, read_experiment
from aldsgd.records.log_files import BUNDLED, all_log_files
from aldsgd.records.store import RunStore
from aldsgd.tables.run_log import to_csv
from experiments import convergence, main_result, sparsity
from experiments.study.catalogue import folder_logs, load_log, paper_studies, refresh_logs, study_named
from experiments.tools import pack
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import recorded_table, run_list, run_study

SIX = paper_studies()


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("experiments.cli.output.write_files", lambda *_: [])


def record(study, seeds, preset="smoke", folder="mine"):
    """Store made-up runs and their list, as training would. Returns their keys."""
    planned = run_list(study, preset, seeds=seeds)
    for *_, config in planned.runs:
        if RunStore(folder).find(config.key) is None:
            write_run(Path(folder), config, [0.5 + config.seed / 100] * config.workers)
    planned.write(folder)
    return {config.key for *_, config in planned.runs}


@pytest.mark.parametrize("study", SIX, ids=lambda study: study.name)
def test_the_committed_logs_are_those_of_the_store(study):
    """After a change, python -m experiments.tools.pack --results results writes them again."""
    files = {preset: path for (name, preset), path in all_log_files(BUNDLED).items() if name == study.name}
    assert files.keys() >= {"paper", "mid"}
    for preset, path in files.items():
        log = study.load_log([BUNDLED], preset)
        assert (path.read_text(encoding="utf-8") == to_csv(log)) is True, path.name  # pytest would compare megabytes
        if preset == "paper":
            assert set(read_results(BUNDLED, f"{study.name}.paper").key) == set(log.key)
    assert set(read_results(BUNDLED, study.name).key) == set(load_log(study.name, BUNDLED).key)


def test_the_logs_stay_small():
    assert sum(path.stat().st_size for path in (*BUNDLED.glob("*.csv"), *BUNDLED.glob("experiments/*"))) < 68e6


def test_a_name_means_one_study():
    script, extended = (read_results(BUNDLED, name) for name in ("sparsity.mid", "sparsity_extended.mid"))
    assert (script.key.nunique(), set(script.model)) == (76, {"resnet_small"})
    assert (extended.key.nunique(), set(extended.model)) == (40, {"cnn"})
    assert script.groupby(["label", "seed"]).key.nunique().eq(1).all()
    assert set(read_results(BUNDLED, "paper_sparsity.mid").key) == set(script.key)
    assert study_named("paper_sparsity") is study_named("sparsity") is sparsity.STUDY


def test_a_folder_gets_the_logs_of_the_scripts_that_were_run_there():
    keys = record(convergence.STUDY, [0])
    assert run_study(convergence, "--preset", "smoke", "--show", "--results", "mine").code == 0
    assert [path.name for path in Path("mine").glob("*.csv")] == ["convergence.smoke.csv"]
    assert set(read_results("mine", "convergence").key) == keys
    assert [study.name for study, _ in folder_logs("mine").values()] == [
        "convergence"
    ]  # communication has the same runs
    keys |= record(convergence.STUDY, [7])
    assert call(pack, "--results", "mine").code == 0
    log = read_log("mine/convergence.smoke.csv")
    assert set(log.key) == keys and set(log.missing_runs) == {10} and not Path("mine/replaced").exists()


def test_an_edited_log_is_kept_when_it_is_replaced(capsys):
    record(main_result.STUDY, [0])
    refresh_logs("mine")
    path = Path("mine/main_result.smoke.csv")
    written = path.read_text(encoding="utf-8")
    path.write_text("my notes\n")
    refresh_logs("mine")
    assert path.read_text(encoding="utf-8") == written and "was edited" in capsys.readouterr().err
    assert [copy.read_text() for copy in Path("mine/replaced").glob("*/*")] == ["my notes\n"]


def test_jobs_that_end_together_leave_a_log_of_all_their_runs():
    def job(seed):
        keys = record(main_result.STUDY, [seed])
        refresh_logs("mine")
        return keys

    with ThreadPoolExecutor(4) as pool:
        keys = set().union(*pool.map(job, range(4)))
    assert set(read_log("mine/main_result.smoke.csv").key) == keys
    assert sorted(os.listdir("mine")) == [".aldsgd-outputs", "experiments", "main_result.smoke.csv", "runs"]


def test_a_read_only_folder_and_ours_get_their_logs_in_memory(monkeypatch):
    record(main_result.STUDY, [0])
    for name, value in (("study.catalogue.permitted", False), ("cli.study_command.is_bundled", True)):
        with monkeypatch.context() as patch:
            patch.setattr(f"experiments.{name}", lambda *_, value=value: value)
            ended = run_study(main_result, "--preset", "smoke", "--show", "--results", "mine")
        assert ended.code == 0 and "(control)" in ended.out and not all_log_files("mine")


def test_a_folder_with_only_a_log_gives_its_table():
    Path("sent").mkdir()
    shutil.copy(BUNDLED / "main_result.paper.csv", "sent")
    ((study, preset),) = folder_logs("sent").values()
    log = study.load("sent", preset)
    pd.testing.assert_frame_equal(study.table(log).rows.map(str), recorded_table(study, BUNDLED, "paper").rows.map(str))
    with pytest.raises(MissingRuns, match="read that file with pandas"):
        read_results("sent", "main_result")


@pytest.mark.parametrize("is_packed", [False, True])
@pytest.mark.parametrize(("name", "former"), [("convergence", "convergence"), ("main_result", "published")])
def test_the_lists_of_version_0_12_open_as_what_they_are(name, former, is_packed):
    script, extended = study_named(name), study_named(f"{name}_extended")
    own, others = record(script, [0]), record(extended, [0])
    if is_packed:
        pack.pack(Path("mine"))
    for path in Path("mine/experiments").iterdir():
        path.write_text(path.read_text(encoding="utf-8").replace(extended.name, former), encoding="utf-8")
        path.rename(path.with_name(path.name.replace(extended.name, former)))
    assert own != others and names("mine") == sorted([script.output, extended.name])
    assert [set(read_results("mine", each.name).key) for each in (script, extended)] == [own, others]

    others |= record(extended, [1])
    assert call(pack, "--results", "mine").code == 0 and not list(Path("mine/runs").iterdir())
    assert {entry["key"] for entry in read_experiment("mine", extended.name)["runs"]} == others
    assert {run.key for run in RunStore("mine").runs()} == own | others
    assert set(load_log(extended.name, "mine").key) == others and own <= set(read_log(f"mine/{name}.smoke.csv").key)


def test_the_list_of_runs_names_the_hyperparameters():
    out = " ".join(run_study(sparsity, "--preset", "paper", "--list").out.split())
    assert "batch size 16; learning rate 0.4; momentum 0; weight decay 0.0005" in out and "after epoch 150" in out
