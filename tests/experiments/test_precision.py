"""--precision in the paper's scripts: captions name it, and seeds of different precisions are never pooled."""

import pytest

from experiments import ablation, communication, convergence, final_accuracy, main_result, sparsity
from experiments.cli.request import read_request
from experiments.cli.study_command import make_parser
from experiments.report.paper.full_size import MAIN, TRIALS, FullSizeRuns
from experiments.report.paper.leader_effects import find_effects
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import grid, run_study


def request_of(script, line):
    words = line.split()
    return read_request(script.STUDY, make_parser(script.STUDY, "", words).parse_args(words))


def test_the_six_scripts_plan_the_runs_of_the_grid_in_that_precision():
    planned = {
        config.key
        for script in (main_result, final_accuracy, convergence, sparsity, communication, ablation)
        for *_, config in request_of(script, "--preset mid --precision tf32 --list").runs
    }
    assert planned == {config.key for *_, config in grid("mid", precision="tf32")}
    assert planned.isdisjoint(config.key for *_, config in grid("mid"))


@pytest.mark.parametrize("change", ["--lambda-n 0 0.4", "--lambda-n 0.1", "--momentum 0.9"])
def test_a_changed_setting_is_compared_with_the_default_in_the_same_precision(change):
    request = request_of(main_result, f"--precision bf16 {change} --list")
    assert request.defaults[0]["precision"] == "bf16"
    assert {config.precision for *_, config in request.runs} == {"bf16"}


def test_naming_float32_changes_nothing():
    assert not request_of(main_result, "--preset paper --precision float32 --show").is_changed


@pytest.fixture
def mixed(tmp_path):
    """Seed 0 in both precisions, and seed 1 in bf16 alone."""
    for config in (TRIALS[name].config for name in MAIN):
        write_run(tmp_path, config, [0.9] * 8)
        for seed in (0, 1):
            write_run(tmp_path, config.but(precision="bf16", seed=seed), [0.8] * 8)
    return tmp_path


def test_seeds_of_another_precision_stay_out_of_the_verdicts_and_the_comparisons(mixed):
    assert FullSizeRuns.load(mixed).seeds(*MAIN) == [0]
    assert {effect.label.endswith("bf16"): list(effect.gains) for effect in find_effects(mixed)} == {
        False: [0],
        True: [0, 1],
    }


@pytest.mark.long
def test_a_table_has_one_precision_and_its_captions_name_it(mixed):
    options = "--preset", "paper", "--show", "--results", str(mixed)
    plain, half = run_study(main_result, *options).out, run_study(main_result, *options, "--precision", "bf16").out
    assert "(1 seed)" in plain and "90.0" in plain and "80.0" not in plain and "bf16" not in plain
    table, _, effect = half.partition("Effect of precision = bf16")
    assert "(2 seeds)" in table and "80.0" in table and "90.0" not in table and "in bf16" in table
    assert "-10.00" in effect and "in float32 and bf16" in " ".join(effect.split())
    names = [path for path in mixed.glob("*precision_bf16*") if path.suffix in (".txt", ".tex")]
    assert len(names) == 6 and all("bf16" in path.read_text(encoding="utf-8").partition("Setting")[2] for path in names)
