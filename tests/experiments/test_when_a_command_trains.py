"""The action, the preset, the dataset and the folders of a study's command line."""

import subprocess
import sys
from pathlib import Path

import pytest

from aldsgd.records.store import RunStore
from experiments import convergence, main_result, quickstart
from experiments.cli import output
from experiments.cli.request import read_request
from experiments.cli.study_command import make_parser
from experiments.study.catalogue import study_named
from tests.helpers.calling import files
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

ROOT = Path(__file__).parents[2]
SIX = ("main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation")
#: The commands of the pages and of the scripts' help, with their action and preset.
DOCUMENTED = {
    **{f"{name} --data DIR": "train mid" for name in (*SIX, "baseline_audit", "causes", "replication")},
    **{f"{name} --lambda-n 0.1": "train cpu" for name in SIX},
    **dict.fromkeys((*SIX[1:], "baseline_audit", "causes", "replication", "momentum"), "show mid"),
    **{f"{name} --show": "show mid" for name in (*SIX[1:5], "causes")},
    **dict.fromkeys(("quickstart", "degree_effect", "sixteen_workers"), "show cpu"),
    "main_result": "show paper",
    "main_result --preset paper --show": "show paper",
    "main_result --preset mid --data DIR --download --results mine": "train mid",
    "main_result --preset paper --data DIR --download --results mine --device cuda": "train paper",
    "main_result --preset paper --data DIR --download --results mine --gpus all": "train paper",
    "final_accuracy --preset cpu --lambda-n 0.1 --data DIR": "train cpu",
    "convergence --preset mid --show --methods dpsgd aldsgd": "show mid",
    "convergence --workers 12 --data DIR": "train cpu",
    "sparsity --preset smoke --results trial": "train smoke",
    "quickstart --results my_results": "train cpu",
    "quickstart --preset cpu --results my_results": "train cpu",
    "momentum --preset mid --data DIR": "train mid",
    "stragglers --preset cpu --data DIR": "train cpu",
    "degree_effect --data DIR": "train cpu",
}
OTHERS = {
    "main_result --details": "show mid",
    "main_result --preset paper": "train paper",
    "main_result --preset paper --list": "list paper",
    "main_result --preset long": "show long",
    "main_result --preset long --data DIR": "train long",
    "main_result --preset smoke": "train smoke",
    "main_result --data DIR --results new": "train cpu",
    "main_result --results new": "train cpu",
    "main_result --results new --preset mid": "train mid",
    "main_result --results paper": "show paper",
    "main_result --results long": "show long",
    "main_result --results cpu": "show cpu",
    "main_result --results cpu --seeds 1": "train cpu",
    "main_result --results interrupted": "train cpu",
    "main_result --lambda-n 0.2 0.4": "train cpu",
    "convergence --methods dpsgd": "show mid",
    "convergence --seeds 1": "show mid",
    "ablation --details": "show cpu",
    "ablation --details --data DIR": "train cpu",
    "momentum --data DIR": "train mid",
    "momentum --results results": "show mid",
    "starts --seeds 0": "show cpu",
    "starts --seeds 0 7": "train cpu",
}


@pytest.fixture(autouse=True)
def here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("ALDSGD_DATA", raising=False)
    monkeypatch.setattr(output, "write_files", lambda *_: [])
    monkeypatch.setattr("experiments.cli.effects._write_effect", lambda *_: [])


def request_of(line):
    name, *words = line.split()
    return read_request(study_named(name), make_parser(study_named(name), name, words).parse_args(words))


@pytest.mark.parametrize(("line", "expected"), (DOCUMENTED | OTHERS).items())
def test_the_action_and_the_preset_of_a_command_line(line, expected):
    Path("results").symlink_to(ROOT / "results")
    for folder, stored in {"paper": "paper", "long": "long", "cpu": "cpu", "interrupted": "cpu"}.items():
        first, second, *_ = main_result.trials(stored)
        write_run(Path(folder), first.config, [0.5] * 8)
    Path("interrupted/checkpoints", RunStore(".").stem(second.config.record()), "epoch-000001").mkdir(parents=True)
    request = request_of(line)
    assert f"{request.action.value} {request.preset}" == expected
    assert request.own_folder != "results" or "--results results" in line


@pytest.mark.parametrize(
    ("line", "dataset"),
    [("convergence --lambda-n 0.1", "digits"), ("convergence --lambda-n 0.1 --preset cpu", "cifar10")],
)
def test_only_the_command_line_chooses_the_dataset(line, dataset, monkeypatch):
    def planned():
        request = request_of(line)
        return request.action, [(config.dataset, config.key) for *_, config in request.runs]

    plain = planned()
    assert {name for name, _ in plain[1]} == {dataset}
    Path("data").mkdir()
    monkeypatch.setenv("ALDSGD_DATA", "somewhere")
    assert planned() == plain


def test_absent_data_gives_the_recorded_table_and_exit_code_2():
    ended = run_study(main_result, "--preset", "paper")
    assert ended.refused and "no cifar10 data" in ended.err and "+5.80" in ended.out
    assert not files(Path())


def test_a_recorded_preset_needs_no_data_and_stores_nothing():
    ended = run_study(main_result, "--preset", "mid", "--data", "nowhere")
    assert ended.code == 0 and "| D-PSGD" in ended.out and not files(Path())


def test_new_runs_go_to_my_results_and_the_recorded_ones_beside_them_are_marked(monkeypatch):
    monkeypatch.setattr("experiments.study.catalogue.BUNDLED", Path("results"))
    options = "--preset", "cpu", "--dataset", "digits", "--model", "mlp", "--epochs", 1, "--methods", "dpsgd", "aldsgd"
    assert run_study(main_result, *options, "--seeds", 0, "--results", "results").code == 0
    recorded = files(Path("results"))
    ended = run_study(main_result, *options, "--seeds", 0, "--lambda-n", 0.1)
    assert ended.code == 0 and files(Path("results")) == recorded, ended.err
    assert [run.config["p1"] for run in RunStore("my_results").runs()] == [0.1, 0.1]
    request = request_of(" ".join(map(str, ["main_result", *options, "--lambda-n 0.1 --seeds 0 --show"])))
    log = request.log()
    assert log.borrowed.equals(log.algorithm != "aldsgd") and log.borrowed.any()
    assert "The project's recorded runs are used for" in ended.out and "(project's runs)" in ended.out


def test_a_side_study_adds_a_seed_to_the_recorded_ones_and_says_so():
    for run in quickstart.STUDY.planned_runs("cpu", seeds=[77]):
        write_run(Path("my_results"), run.config, [0.5] * 8)
    ended = run_study(quickstart, "--preset", "cpu", "--seeds", 0, 77, "--show")
    assert "It uses 8 of the project's runs" in " ".join(ended.out.split()) and "Not recorded" not in ended.out, (
        ended.err
    )


def test_neither_a_table_nor_its_extended_study_retrains_a_recorded_run():
    request = request_of("final_accuracy --preset paper --data DIR --details")
    runs = [run for each in (request, *request.extended) for run in each.to_store(each.runs)]
    assert runs and not RunStore(ROOT / "results").found({config.key for *_, config in runs})


def test_a_named_folder_is_never_mixed_with_the_recorded_runs():
    trial, _ = convergence.STUDY.plan("mid")[0]
    write_run(Path("my_results"), trial.config, [0.5] * 8)
    named = request_of("convergence --preset mid --results my_results --show")
    assert named.log().key.nunique() == 1
    unnamed = request_of("convergence --preset mid --show")
    log = unnamed.log(full=True)
    assert not log.missing_runs.any() and all("my_results" not in str(run.file) for run in log.run)


def test_a_seed_that_one_of_the_six_scripts_has_listed_counts_for_all():
    assert run_study(main_result, "--preset", "smoke", "--seeds", 77, "--results", "mine", "--quiet").code == 0
    assert convergence.STUDY.extra_seeds("mine", "smoke") == [77]
    assert study_named("replication").extra_seeds("mine", "smoke") == []


SHOW = """
runpy.run_module("experiments.main_result", run_name="__main__", alter_sys=True)
assert not {"torch", "experiments.running.runner", "experiments.studies.extended.main_result"} & sys.modules.keys()
"""
TRAIN = """
from aldsgd import ALDSGD, DPSGD, graphs, load, train
train(ALDSGD(DPSGD(graphs.ring(8))), "mlp", load("digits"), epochs=1, lr=0.1)
assert not {"aldsgd.training.resuming.checkpoint", "aldsgd.network.faults", "aldsgd.files.tables"} & sys.modules.keys()
"""


@pytest.mark.long
@pytest.mark.parametrize(("work", "most"), [(SHOW, 18_000), (TRAIN, 16_500)], ids=["show", "train"])
def test_showing_the_main_result_and_training_import_few_of_our_lines(work, most, tmp_path):
    files = '{getattr(module, "__file__", None) or "" for module in list(sys.modules.values())}'
    program = f"import runpy, sys{work}print('FILES', *{files}, sep='\\n')"
    command = [sys.executable, "-c", program, "--preset", "paper", "--show", "--out", tmp_path]
    printed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    folders = [ROOT / name for name in ("aldsgd", "baselines", "experiments", "figures")]
    loaded = {Path(name).resolve() for name in printed.partition("FILES")[2].splitlines() if name}
    ours = {path for path in loaded if any(map(path.is_relative_to, folders))}
    ours |= {Path(main_result.__file__)} if work == SHOW else set()
    assert 5_000 < sum(len(path.read_bytes().splitlines()) for path in ours) <= most
