"""A paired difference is due to its cause alone, or its table says what else it includes."""

import re
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from aldsgd.records.store import RunStore
from experiments import run
from experiments.running.arithmetic import differences
from experiments.tools import compare
from tests.helpers import warm
from tests.helpers.calling import SHORT, call
from tests.helpers.clone import fresh_clone


def engines(folder):
    return sorted(each.meta["extra"]["engine"] for each in RunStore(folder).runs())


def test_a_named_engine_never_returns_a_run_of_another(tmp_path):
    assert call(run, *SHORT, "--engine", "vmap", "--results", tmp_path).code == 0
    assert call(run, *SHORT, "--results", tmp_path).code == 0
    ended = call(run, *SHORT, "--engine", "loop", "--results", tmp_path)
    assert ended.refused and "engine vmap" in ended.err


def test_a_swept_value_takes_the_engine_of_its_reference(tmp_path):
    assert call(run, *SHORT, "--engine", "vmap", "--results", tmp_path).code == 0
    ended = call(run, *SHORT, "--lambda-n", 0, 0.3, "--results", tmp_path)
    assert ended.code == 0 and engines(tmp_path) == ["vmap"] * 3 and "rounding" not in ended.out


def test_a_table_names_its_conditions_and_what_it_cannot_separate(tmp_path):
    common = *SHORT, "--dirichlet-alpha", 5, "--min-shard", 1, "--results", tmp_path
    assert call(run, *common, "--method", "dpsgd", "--engine", "vmap").code == 0
    assert call(run, *common, "--engine", "loop", "--validation", 20).code == 0
    table = " ".join(call(compare, "--results", tmp_path, "method=dpsgd,edits=none", "method=aldsgd").out.split())
    for words in ("Dirichlet split (alpha 5", "53.8 % graph", "learning rate 0.4", "differ in the engine"):
        assert words in table
    assert "are not subtracted" in table and not re.search(r"\| [+-]\d", table)


def test_options_may_have_underscores_and_seeds_have_a_limit(tmp_path):
    assert call(run, *SHORT, "--weight_decay=0.001", "--lambda_n", 0.2, "--results", tmp_path).code == 0
    assert [RunStore(tmp_path).runs()[0].config[name] for name in ("weight_decay", "p1")] == [0.001, 0.2]
    assert "the limit is 1,000" in call(run, "--seeds", *range(1001)).err
    assert "the limit is 2,000" in call(run, "--lr", 0.1, 0.2, 0.3, "--seeds", *range(700)).err


@pytest.mark.long
def test_an_edit_without_effect_is_compared_with_a_retrained_reference_and_kept_as_a_patch(tmp_path):
    checkout = fresh_clone(tmp_path)

    def command(*options):
        arguments = "-m", "experiments.final_accuracy", "--preset", "cpu", "--dataset", "digits", "--epochs", "1"
        arguments += "--model", "logistic"
        done = warm.run([*arguments, "--seeds", "0", "--methods", "dpsgd", "aldsgd", "--quiet", *options], checkout)
        assert done.returncode == 0, done.stderr
        return done.stdout

    command("--results", "results", "--threads", "2")
    with open(checkout / "aldsgd" / "al_dsgd.py", "a") as file:
        file.write("UNUSED = 1\n")
    table, _, effect = command().partition("Effect of the edit")
    assert "The gains include rounding" in " ".join(table.split())
    assert {*re.findall(r"(?m)^\W*edited\b.*?([+-]\d+\.\d+).*?([+-]\d+\.\d+)", effect)} == {("+0.00", "+0.00")}
    assert "differences include rounding" not in " ".join(effect.split())
    assert {bool(each.config.get("edits")) for each in RunStore(checkout / "my_results").runs()} == {True, False}
    [patch] = Path(checkout, "my_results", "edits").iterdir()
    assert any(patch.stem in path.name for path in (checkout / "my_figures").iterdir())
    subprocess.run(["git", "apply", "--reverse", patch], cwd=checkout, check=True)
    assert "UNUSED" not in (checkout / "aldsgd" / "al_dsgd.py").read_text()


def test_runs_of_two_releases_may_round_differently():
    def run_of(release):
        return SimpleNamespace(meta={"environment": {"versions": {"torch": "2.16.0", "aldsgd": release}}})

    assert differences([(run_of("0.10.0"), run_of("0.10.0"))]) == []
    assert differences([(run_of("0.9.0"), run_of("0.10.0"))]) == ["version of this package"]
