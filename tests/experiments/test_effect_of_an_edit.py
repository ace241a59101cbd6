"""After an edit of the algorithm, or with --extend, a command shows the new runs beside the original ones."""

from pathlib import Path

import pandas as pd
import pytest

from aldsgd import ALDSGD
from aldsgd.plots import style
from aldsgd.records.listings import read_experiment
from aldsgd.records.store import RunStore
from aldsgd.tracking import certified, source
from experiments import all as all_command
from experiments import main_result, quickstart, run
from experiments.cli import output
from experiments.study.changed import changed_experiments
from tests.helpers.calling import SHORT, call, files
from tests.helpers.studies import run_study

SMALL = "--preset", "smoke", "--epochs", 1, "--quiet", "--results", "mine"
FILE = "aldsgd/al_dsgd.py"


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(output, "write_files", lambda *_: [])
    monkeypatch.setattr(style, "save", lambda *_: [])


@pytest.fixture
def remove_leaders(monkeypatch):
    """Returns a function that edits the leaders out of AL-DSGD, both in its source and in this process."""

    def edit():
        path, line = source.project_files()[FILE], b"ALDSGD.step = lambda self, t: self.core.step(t)\n"
        monkeypatch.setitem(source._copies, path, source.kept(path) + line)
        monkeypatch.setattr(ALDSGD, "step", lambda self, t: self.core.step(t))
        certified.edits.cache_clear()

    yield edit
    certified.edits.cache_clear()


def effect_table(pattern):
    (path,) = Path("mine").glob(f"{pattern}_effect.csv")
    return pd.read_csv(path, comment="#")


def test_the_edited_code_is_paired_with_the_unedited_runs_and_only_its_runs_are_trained(remove_leaders):
    assert run_study(main_result, *SMALL).code == 0
    before = files(Path("mine/runs"))
    remove_leaders()
    ended = run_study(main_result, *SMALL)
    assert ended.code == 0 and FILE in "".join(ended.out.splitlines()[:4]), ended.err
    assert before.items() < files(Path("mine/runs")).items()
    assert [each.config["method"] for each in RunStore("mine").runs() if each.config.get("edits")] == ["aldsgd"] * 4

    # Without its leaders, AL-DSGD on equal terms is D-PSGD.
    unedited, edited = effect_table("*_edit").iloc[-2:].to_dict("records")
    assert (unedited["code"], edited["code"], edited["gain, mean, mean"]) == ("unedited", "edited", 0)
    assert (
        edited["mean minus unedited, mean"] == pytest.approx(-unedited["gain, mean, mean"])
        and unedited["gain, mean, mean"]
    )
    (sweep,) = (sweep for each in changed_experiments(Path("mine")) for _, sweep in each.compare(Path("mine")))
    assert (
        set(sweep["setting"]) == {"code = edited", "code = unedited"}
        and sweep["series"][~sweep["hidden"]].nunique() == 2
    )
    assert "Runs of your edited code" in run_study(main_result, *SMALL, "--show").out


def test_showing_recorded_runs_on_edited_code_says_whose_they_are(remove_leaders):
    remove_leaders()
    ended = run_study(main_result, "--preset", "paper", "--show")
    assert ended.code == 0 and "unedited code" in ended.out.splitlines()[1] and "+5.80" in ended.out


@pytest.mark.parametrize(("script", "options"), [(main_result, ()), (all_command, ("--paper",))])
def test_a_command_that_trains_does_not_take_recorded_runs_for_those_of_edited_code(script, options, remove_leaders):
    remove_leaders()
    ended = (run_study if script is main_result else call)(script, "--preset", "mid", "--list", *options)
    assert "25 runs, 10 missing" in ended.out or "15 of 25 runs" in ended.out, ended.err


def test_a_side_study_keeps_the_list_of_the_unedited_code(remove_leaders):
    options = "--preset", "smoke", "--seeds", 0, "--quiet", "--results", "mine"
    assert run_study(quickstart, *options).code == 0
    listed = read_experiment("mine", "quickstart")
    remove_leaders()
    assert run_study(quickstart, *options).code == 0 and read_experiment("mine", "quickstart") == listed
    (experiment,) = changed_experiments(Path("mine"))
    pairs = zip(listed["runs"], experiment.points[0], strict=True)
    assert all((old["key"] != new.config.key) == old["label"].startswith("AL-DSGD") for old, (new, _) in pairs)
    assert len(effect_table("*_edit")) == 2 * 3


def test_a_single_run_shows_the_effect_of_an_edit(remove_leaders):
    options = *SHORT, "--seeds", 0, 1, "--results", "mine"
    assert call(run, *options).code == call(run, *options, "--method", "dpsgd").code == 0
    remove_leaders()
    assert call(run, *options).code == 0
    dpsgd = [each.final["mean_accuracy"] for each in RunStore("mine").runs() if each.config["method"] == "dpsgd"]
    assert effect_table("*_edit")["mean, mean"].iloc[1] == pytest.approx(100 * sum(dpsgd) / 2)


def test_an_extended_table_equals_the_longer_one_and_is_compared_with_the_shorter():
    options = "--preset", "smoke", "--seeds", 0, "--methods", "aldsgd", "--quiet"
    assert run_study(main_result, *options, "--keep-state", "--results", "mine").code == 0
    ended = run_study(main_result, *options, "--extend", 1, "--results", "mine")
    assert ended.code == 0, ended.err
    assert run_study(main_result, *options, "--epochs", 3, "--results", "whole").code == 0
    longer = {each.key: each.ends("test_loss") for each in RunStore("mine").runs() if each.config["epochs"] == 3}
    assert longer == {each.key: each.ends("test_loss") for each in RunStore("whole").runs()} and len(longer) == 4
    assert effect_table("*extend_1*")["epochs"].tolist() == [2, 3] * 4
    assert run_study(main_result, *options, "--extend", 1, "--results", "other").refused
