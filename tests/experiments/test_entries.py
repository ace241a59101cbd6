"""Methods that others had judged (results/entries): their search, seeds and baseline are those of the rule."""

import os
import shutil
from pathlib import Path

import numpy as np
import pytest

from aldsgd.support.errors import ConfigError
from experiments.report.runs import Experiment
from experiments.report.selections import is_comparable
from experiments.studies.common import gains, verdicts
from experiments.studies.common.claimed import BUDGET, claims_of, search_of
from experiments.studies.other_methods import referee
from experiments.tools.pack import pack
from tests.helpers.calling import call
from tests.helpers.pretended_runs import as_if_trained

ENTRIES = Path(__file__).parents[2] / "results" / "entries"
OWN = """
from aldsgd import DPSGD


class Mine(DPSGD):
    def __init__(self, graphs, strength=1.0, **others):
        super().__init__(graphs, **others)
"""


def check(folder: Path) -> None:
    """Raise AssertionError or ConfigError unless the runs in a folder judge a method as the published ones were."""
    runs = Experiment(folder, "referee.cpu", whole=True)
    claims = claims_of(runs)
    assert not any(claim.paper for claim in claims), "these runs are of published methods"
    assert [*folder.glob("*.py")], "the file of the method is missing"
    for method, baseline, condition, *_ in claims:
        for label in (method, baseline):
            search = runs.under(search_of(label, condition))
            assert len(search.labels) == BUDGET, f"{label} has {len(search.labels)} configurations, not {BUDGET}"
            assert {(one.label, one.seed) for one in search} == {
                (name, seed) for name in search.labels for seed in referee.CHOOSING["cpu"]
            }
            last = runs.under(condition).select(label=f"{label}, {condition}")
            assert [one.seed for one in last] == [*referee.JUDGING["cpu"]]
            chosen = search.select(label=verdicts.best(runs, label, condition))[0].run.config
            for one in last:
                assert {**chosen, **one.run.config} == {**chosen, "eval_every": 1, "seed": one.seed}
        rule = [config for seed in referee.CHOOSING["cpu"]
                for _, config, _ in referee.searches({(baseline, condition): None}, "cpu", seed)]  # fmt: skip
        ours, theirs = (runs.under(search_of(label, condition)) for label in (method, baseline))
        assert {one.run.key for one in theirs} == {config.key for config in rule}
        at_any_rate = theirs[0].run.config | {"lr": None}
        assert all(is_comparable(one.run.config | {"lr": None}, at_any_rate) for one in ours), "another condition"


@pytest.mark.long
def test_what_is_entered_follows_the_rule_and_so_does_the_file_of_a_run_of_ones_own(tmp_path, monkeypatch):
    for entered in ENTRIES.glob("*/"):
        check(entered)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "fsync", lambda file: None)
    Path("entered.py").write_text(OWN)
    monkeypatch.setattr("experiments.running.runner.train_missing", as_if_trained(np.random.default_rng(7)))
    search = dict(referee.SEARCH)  # which the method joins
    for module in (referee, verdicts):
        monkeypatch.setattr(module, "SEARCH", search)
    entrant = referee.entrant
    monkeypatch.setattr(referee, "entrant", lambda options: entrant(options)[:1])  # equal workers alone
    ended = call(referee, "--method", "entered:Mine", "--vary", "strength", "0.5", "1", "2", "--results", "mine")
    assert ended.code == 0, ended.err
    assert pack(Path("mine"))
    folder = Path("results", "entries", "mine")
    folder.joinpath("experiments").mkdir(parents=True)
    with pytest.raises(ConfigError, match="an entry is a whole search of preset cpu"):
        gains.in_short(Path("results"))
    for file in Path("mine", "experiments").glob("referee.cpu.*"):
        shutil.copy(file, folder / "experiments")
    with pytest.raises(AssertionError, match="file of the method is missing"):
        check(folder)
    shutil.copy("entered.py", folder)
    check(folder)
    rows = gains.in_short(Path("results")).rows
    assert rows["method"].tolist() == ["Mine, entered as mine"] and rows["compared with"][0] == "D-PSGD"

    log = folder / "experiments" / "referee.cpu.csv"
    log.write_text(log.read_text().replace("0.7", "0.9"))  # better than it was
    with pytest.raises(ConfigError, match="missing or altered"), pytest.warns(UserWarning, match="no longer holds"):
        check(folder)
