"""The scripts as a user meets them: options, errors in one line with exit code 2, and runs that are never repeated."""

import importlib
import json
import re
import runpy
import subprocess
import sys
from dataclasses import fields
from pathlib import Path
from types import SimpleNamespace

import pytest

import paper_tables
from aldsgd.data.catalogue import DATASETS
from aldsgd.data.shards import SPLITS
from aldsgd.data.tasks import CLASSIFICATION, REGRESSION
from aldsgd.engines import ENGINE_CHOICES
from aldsgd.network.clocks import Clock
from aldsgd.network.defences import DEFENCES
from aldsgd.network.faults import FAULTS
from aldsgd.records.listings import load_experiment, write_experiment
from aldsgd.records.store import RunStore
from aldsgd.records.writer import CLOCK_COLUMNS
from aldsgd.support import choices
from aldsgd.support.errors import ConfigError
from aldsgd.tables.curves import UNITS
from aldsgd.workers import models, optimizer
from aldsgd.workers.precision import PRECISIONS
from baselines.discovery import METHODS
from experiments import all as all_experiments
from experiments import quickstart, run
from experiments.running.configuration import RunConfig, from_record
from experiments.running.options import OWN, Execution, execution, parser
from experiments.running.run_options import configuration, run_parser
from experiments.shared import rates
from experiments.studies.robustness import cifar10_short
from experiments.study.catalogue import study_named
from tests.helpers.calling import SHORT, call, files
from tests.helpers.studies import requests_of_all

ROOT = Path(__file__).parents[2]


@pytest.fixture
def edge_file(tmp_path):
    def write(text):
        path = tmp_path / "edges.txt"
        path.write_text(text)
        return f"file:{path}"

    return write


@pytest.mark.parametrize(
    "text, message",
    [
        ("0 1\n2 3\n", "components are [0, 1] [2, 3]"),
        ("0 one\n", "one"),
    ],
)
def test_bad_graph_files(tmp_path, edge_file, text, message):
    workers = 4 if "2 3" in text else 2
    arguments = ["--graph", edge_file(text), "--workers", workers, "--results", tmp_path / "results"]
    ended = call(run, *SHORT, *arguments)
    assert ended.refused and message in ended.err


def test_a_disconnected_graph_trains_where_it_is_allowed(tmp_path):
    ended = call(run, *SHORT, "--graph", "paper:38.5", "--disconnected", "--results", tmp_path)
    assert ended.code == 0 and "worst_accuracy" in ended.out


def test_a_results_folder_that_cannot_be_written(tmp_path):
    blocked = tmp_path / "file"
    blocked.write_text("in the way")
    ended = call(run, *SHORT, "--results", blocked / "results")
    assert ended.refused and "cannot be written" in ended.err
    assert blocked.read_text() == "in the way"


def test_a_run_file_of_another_configuration_is_left_alone(tmp_path):
    assert call(run, *SHORT, "--results", tmp_path).code == 0
    path = next((tmp_path / "runs").glob("*.json"))
    meta = json.loads(path.read_text())
    meta["config"]["lr"] = 99.0
    path.write_text(json.dumps(meta))
    before = files(tmp_path)
    ended = call(run, *SHORT, "--results", tmp_path)
    assert ended.refused and "another configuration" in ended.err
    assert files(tmp_path) == before


def test_a_complete_run_is_never_computed_twice(tmp_path):
    assert call(run, *SHORT, "--results", tmp_path).code == 0
    before = files(tmp_path)
    assert call(run, *SHORT, "--results", tmp_path).code == 0
    assert files(tmp_path) == before


def test_damaged_data_is_named(tmp_path):
    raw = tmp_path / "FashionMNIST" / "raw"
    raw.mkdir(parents=True)
    for name in ("train-images-idx3", "train-labels-idx1", "t10k-images-idx3", "t10k-labels-idx1"):
        (raw / f"{name}-ubyte").write_bytes(b"\0\0\x08\x03not an image file")
    arguments = ["--dataset", "fashionmnist", "--data", tmp_path, "--results", tmp_path / "results"]
    ended = call(run, *SHORT, *arguments)
    assert ended.refused and "ubyte" in ended.err


def test_an_experiment_has_as_many_workers_as_asked_for(monkeypatch):
    """All its methods, with nothing else changed; where graphs are what is compared, nothing would be left."""
    resized = quickstart.STUDY.planned_runs("cpu", overrides={"workers": 12}, seeds=[3])
    for (label, own), trial in zip(quickstart.configurations("cpu", 3), resized, strict=True):
        assert label == trial.label and trial.config == own.but(workers=12, graph="ring")
    for name, change in ("sparsity_extended", {"workers": 12}), ("tuning", {"lr": 0.1}), ("sensitivity", {"p1": 0.1}):
        with pytest.raises(ConfigError, match="this experiment compares values of --"):
            study_named(name).plan("cpu", overrides=change)


def check_quickstart(results: Path) -> None:
    runs = load_experiment(results, "quickstart")
    final = {(label, seed): run.network.iloc[-1] for label, seed, run in runs}
    for seed in {seed for _, seed, _ in runs}:
        matcha, dpsgd = final["MATCHA", seed], final["D-PSGD", seed]
        released = final["D-PSGD (released schedule)", seed]
        assert matcha["logical_bytes"] <= 0.6 * dpsgd["logical_bytes"]
        assert released["consensus_distance"] >= 10 * dpsgd["consensus_distance"]
        assert final["all-reduce", seed]["consensus_distance"] == 0


def test_the_committed_quickstart_shows_what_it_claims():
    runs = load_experiment(ROOT / "results", "quickstart")
    assert len(runs) == 40 and {seed for _, seed, _ in runs} == set(quickstart.SEEDS["cpu"])
    check_quickstart(ROOT / "results")


def test_the_committed_cifar10_runs_learn():
    runs = load_experiment(ROOT / "results", "cifar10_short")
    assert [label for label, _, _ in runs] == ["D-PSGD", "AL-DSGD on D-PSGD"]
    for _, _, run_ in runs:
        assert run_.config["test_images"] is None and run_.config["epochs"] >= 3 and run_.config["lr"] == 0.4
        assert run_.network.iloc[-1]["mean_accuracy"] >= 0.30
        assert run_.network.iloc[-1]["worst_accuracy"] > 0.10


def test_two_runs_of_one_configuration_differ_in_clocks_alone(tmp_path):
    frames = []
    for name in ("one", "two"):
        longer = ("--model", "mlp", "--train-images", "160", "--test-images", "40", "--graphs", "2")
        assert call(run, *SHORT, *longer, "--results", tmp_path / name).code == 0
        frames.append(RunStore(tmp_path / name).runs()[0].rows.drop(columns=list(CLOCK_COLUMNS)))
    assert frames[0].equals(frames[1])


def test_configurations_share_a_key_exactly_when_they_are_the_same_run():
    record = RunConfig(method="dpsgd").record()
    assert RunConfig(method="dpsgd").but(c1=0.9, core="matcha", budget=0.1).record() == record
    assert RunConfig(method="dpsgd", graph_order="released").record() == record
    assert RunConfig(method="dpsgd", lr=0.1).record() != record
    assert RunConfig(method="dpsgd", graphs=2).record() != record
    released = RunConfig().but(core="dpsgd_released").record()
    assert RunConfig().but(core="dpsgd_released", weights="metropolis", force_scale="lr").record() == released
    assert RunConfig().but(core="dpsgd_released", first_matching=1).record() == released | {"first_matching": 1}
    for unused in ("ring", None):
        assert RunConfig(method="single", graph=unused, graphs=3).record() == RunConfig(method="single").record()
    with pytest.raises(ConfigError, match="dpsgd_released, dpsgd, matcha"):
        RunConfig().but(core="gossip").record()


def test_presets():
    paper = dict(cifar10_short.configurations("paper", 3))["D-PSGD"]
    assert (paper.epochs, paper.lr, paper.batch, paper.lr_drops) == (200, 0.4, 16, ((100, 0.1), (150, 0.1)))
    assert paper.model == "resnet50_narrow" and paper.seed == 3 and paper.augment


SOURCES = {
    str(path.relative_to(ROOT)): path.read_text(encoding="utf-8")
    for path in sorted((ROOT / "experiments").rglob("*.py"))
}
#: Those that a user calls, which say with which command.
SCRIPTS = [
    name for name, source in SOURCES.items()
    if f"python -m {name.removesuffix('.py').replace('/', '.').removesuffix('.__main__')}" in source
]  # fmt: skip


@pytest.mark.parametrize("name", SCRIPTS)
def test_every_script_has_help(monkeypatch, capsys, name):
    source = SOURCES[name]
    monkeypatch.setattr(sys, "argv", [name, "--help"])
    with pytest.raises(SystemExit) as stop:
        runpy.run_path(str(ROOT / name), run_name="__main__")
    out = capsys.readouterr().out
    assert stop.value.code == 0
    folders = re.findall(r"--results [A-Z]+ [^()\]-]*\(default: (\w+)", " ".join(out.split()))
    only_reads = Path(name).stem == "verify_models"
    assert folders in ([], ["results" if only_reads else "my_results"])
    assert folders or "--preset {" not in out
    assert source.split('"""')[1].splitlines()[0] in out


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in SCRIPTS if "script(__file__" in SOURCES[name]])
def test_a_smoke_preset_never_touches_the_results(monkeypatch, capsys, tmp_path, name):
    """Its runs and its list are in a folder of the cache, unless it is told another; nothing appears elsewhere."""
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("ALDSGD_DATA", str(tmp_path))
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    made = []

    def stand_in(session, name, entries, how, *, lists, **_):
        (run_list,) = lists
        made.append((name, run_list.preset, Path(how.results)))
        listed = [(label, seed, c.record()) for label, seed, c in run_list.runs]
        write_experiment(how.results, run_list.name, run_list.preset, listed, run_list.conditions)

    monkeypatch.setattr("experiments.cli.training.train", stand_in)
    monkeypatch.setattr("experiments.cli.request.Request.log", lambda _: SimpleNamespace(empty=False))
    monkeypatch.setattr("experiments.cli.output.show", lambda study, *_: print(f"table of {study.name}"))
    for options, folder in ((), tmp_path / "cache" / "smoke"), (("--results", "mine"), Path("mine")):
        monkeypatch.setattr(sys, "argv", [name, "--preset", "smoke", "--seeds", "0", *options])
        runpy.run_path(str(ROOT / name), run_name="__main__")
        assert made.pop() == (Path(name).stem, "smoke", folder)
        assert (folder / "experiments" / f"{Path(name).stem}.json").exists()
    assert capsys.readouterr().out.count(f"table of {Path(name).stem}\n") == 2
    assert [path.name for path in (tmp_path / "work").iterdir()] == ["mine"]


def planned_by_all(preset, only=None, seeds=None):
    """Return the runs of each stored list that ``experiments.all`` plans, and its notes."""
    studies = [study for study in all_experiments.select_studies(only) if study.full_log]
    requests, notes = requests_of_all(studies, preset, seeds)
    return {request.study.name: request.labelled_runs for request in requests}, notes


@pytest.mark.long
def test_everything_is_listed_without_torch_and_without_training(tmp_path):
    code = (
        "import runpy, sys\nfor results in sys.argv[1:]:\n"
        "    sys.argv = ['all', '--list', '--preset', 'cpu', '--results', results]\n"
        "    runpy.run_module('experiments.all', run_name='__main__')\n    print('=====')\n"
        "assert 'torch' not in sys.modules"
    )
    folders = (ROOT / "results", tmp_path / "none")
    before = [sorted(results.rglob("*")) for results in folders]
    done = subprocess.run([sys.executable, "-c", code, *folders], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    listed = planned_by_all("cpu")[0]
    *texts, rest = done.stdout.split("=====\n")
    assert all(name in text for name in listed for text in texts) and len(listed) >= 13
    with_records, without_records = (
        int(re.search(r"([\d,]+) runs to train", text)[1].replace(",", "")) for text in texts
    )
    assert with_records < without_records / 2
    assert rest == "" and [sorted(results.rglob("*")) for results in folders] == before


ONLY = ("--preset", "smoke", "--only", "degree_effect", "--seeds", "0")


@pytest.mark.parametrize("script, options, size, said", [
    (all_experiments, (*ONLY, "--device", "abacus"), 1, "--device abacus cannot be used"),
    (all_experiments, ONLY, 2, "without one, and use --jobs"),
    (all_experiments, (*ONLY, "--list"), 2, "without one, and use --jobs"),
    (run, (*SHORT, "--jobs", "2"), 2, "--jobs has no effect on 2 processes that a launcher started"),
])  # fmt: skip
def test_what_would_train_nothing_or_all_twice_is_refused_before(monkeypatch, tmp_path, script, options, size, said):
    monkeypatch.setenv("WORLD_SIZE", str(size))
    ended = call(script, *options, "--results", tmp_path)
    assert ended.refused and said in ended.err and not files(tmp_path)


def test_an_experiment_without_chosen_rates_is_left_out(monkeypatch):
    monkeypatch.delitem(rates.by_setting("own_rates")["momentum"], "D-PSGD")
    planned, (note,) = planned_by_all("mid", ["sparsity_extended", "momentum"], seeds=[0])
    assert list(planned) == ["sparsity_extended"] and len(planned["sparsity_extended"]) == 8
    assert note.startswith("momentum is left out: no learning rate has been chosen for D-PSGD in momentum; run")


@pytest.mark.long
def test_every_committed_run_is_found_by_its_configuration():
    store, found = RunStore(ROOT / "results"), set()
    for run_ in store.runs():
        assert json.loads(json.dumps(from_record(run_.config).record())) == run_.config
        assert from_record(run_.config).key == run_.key
    plan = planned_by_all("cpu")[0]
    for name, entries in plan.items():
        assert [(label, seed) for label, seed, config in entries if store.load(config.record()) is None] == [], name
        found |= {config.key for _, _, config in entries}
    assert len(store.runs()) > 2400 and len(found) > 1400


@pytest.mark.long
def test_a_reader_that_has_enough_ends_the_script_quietly():
    code = f"{sys.executable} -m experiments.quickstart --preset cpu | head -1"
    done = subprocess.run(["bash", "-o", "pipefail", "-c", code], cwd=ROOT, capture_output=True, text=True)
    assert done.stdout.count("\n") == 1 and "Preset cpu" in done.stdout and done.stderr == ""


def test_the_default_results_folder_is_not_the_committed_one():
    assert execution(parser("", [0]).parse_args([])).results == "my_results"
    assert execution(run_parser("").parse_args([]), OWN).results == "my_results"


@pytest.mark.long
def test_what_is_recorded_is_shown_and_what_is_not_is_trained_at_preset_cpu(monkeypatch, capsys, tmp_path):
    made = []
    monkeypatch.setattr(
        "experiments.cli.training.train", lambda *given, lists, **_: made.append((given[3], lists[0].preset))
    )
    monkeypatch.setattr("experiments.cli.output.show", lambda *_: None)
    monkeypatch.setenv("ALDSGD_DATA", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    for options in ((), ("--results", "mine"), ("--seeds", "77")):
        monkeypatch.setattr(sys, "argv", ["starts", *options])
        runpy.run_path(str(ROOT / "experiments/studies/robustness/starts.py"), run_name="__main__")
    assert [(how.results, preset) for how, preset in made] == [("mine", "cpu"), ("my_results", "cpu")]
    assert "To retrain, use --results DIR --preset cpu" in capsys.readouterr().out


def test_an_experiment_without_preset_cpu_asks_what_to_train(monkeypatch, capsys, tmp_path):
    monkeypatch.chdir(tmp_path)
    for options in (("--seeds", "77"), ("--results", "mine")):
        monkeypatch.setattr(sys, "argv", ["momentum", *options])
        with pytest.raises(SystemExit) as ended:
            runpy.run_path(str(ROOT / "experiments/studies/robustness/momentum.py"), run_name="__main__")
        assert ended.value.code == 2
        assert capsys.readouterr().err.endswith("error: choose what to train: --preset smoke or mid\n")
    assert not files(tmp_path)


def test_optimizers_and_schedules_by_option():
    words = "--optimizer adamw --betas 0.8 0.99 --schedule cosine --warmup 2.5"
    config = configuration(run_parser("").parse_args(words.split()))
    assert (config.optimizer, config.betas, config.schedule, config.warmup) == ("adamw", (0.8, 0.99), "cosine", 2.5)
    config = configuration(run_parser("").parse_args("--momentum 0.9 --nesterov --schedule constant".split()))
    assert (config.momentum, config.nesterov, config.schedule) == (0.9, True, "constant")
    default = RunConfig().record()
    assert not {"optimizer", "momentum", "nesterov", "betas", "schedule", "warmup"} & set(default)
    assert config.record() == {**default, "momentum": 0.9, "nesterov": True, "schedule": "constant"}


def test_help_explains_every_option():
    ended = call(run, "--help", "all")
    out = " ".join(ended.out.split())
    assert ended.code == 0
    described = [
        field for field in (*fields(RunConfig), *fields(Execution)) if "help" in field.metadata and field.name != "seed"
    ]
    for field in (*described, *(f for m in METHODS.values() for f in fields(m.options))):
        assert re.search(f"--{field.name.replace('_', '-')}[ ,]", out) and field.metadata["help"] in out, field.name
    for name in (
        *METHODS,
        *DATASETS,
        *models.NAMES,
        *ENGINE_CHOICES,
        *SPLITS,
        "(default: 0.0005)",
        "(default: paper:53.8)",
    ):
        assert name in out, name


def test_help_shows_what_people_need_or_the_options_of_a_method():
    usual = call(run, "--help")
    assert usual.code == 0 and len(re.findall(r"^  --", usual.out, re.MULTILINE)) == 17 and "--help all" in usual.out
    for name, entry in METHODS.items():
        ended = call(run, "--help", name)
        found = re.findall(r"^  --([\w-]+)", ended.out, re.MULTILINE)
        assert ended.code == 0 and found == [option.replace("_", "-") for option in entry.defaults], name
    assert "arXiv 1905.09435" in call(run, "-h", "matcha").out
    assert call(run, "--help", "nothing").refused


def test_names_to_choose_from_are_those_of_what_there_is():
    assert tuple(field.name for field in fields(Clock)) == choices.OF_CLOCK
    homes = {
        "OPTIMIZERS": optimizer.OPTIMIZERS, "PRECISIONS": PRECISIONS, "MODELS": models.NAMES,
        "FAULTS": FAULTS, "DEFENCES": DEFENCES, "AXES": UNITS, "FORMATS": paper_tables.FORMATS,
        "OF_TABLES": [task.name for task in (CLASSIFICATION, REGRESSION)],
    }  # fmt: skip
    assert {name: tuple(home) for name, home in homes.items()} == {name: getattr(choices, name) for name in homes}


LIGHT = """
import runpy, sys
for name in MODULES:
    sys.argv = [name, "--help"]
    sys.orig_argv = ["python", "-m", name, "--help"]
    try:
        if name == "figures.all":
            sys.argv[0] = "-m"
        runpy.run_module(name, run_name="__main__")
    except SystemExit as ended:
        print("ended", ended.code, name)
print(*{"torch", "matplotlib", "networkx"} & {*sys.modules})
"""


@pytest.mark.long
def test_help_loads_nothing_large():
    """Of figures and of every script, which also shows that importing any of them does not."""
    own = [name for name in SCRIPTS if "/bench/" not in name]
    modules = ["figures.all", *(name.removesuffix(".py").replace("/", ".") for name in own)]
    code = LIGHT.replace("MODULES", repr(modules))
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True, check=True)
    assert "--only NAME" in done.stdout and done.stdout.endswith("\n\n"), done.stdout[-200:]
    assert re.findall(r"^ended 0 (\S+)", done.stdout, re.MULTILINE) == modules and len(modules) > 40


def test_without_any_option_the_defaults_are_the_run(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["run"])
    assert configuration(run_parser("").parse_args()) == RunConfig()


@pytest.mark.parametrize("words", [["--quick"], ["--cores"], ["--gpu", "--quick"]])
def test_a_bench_looks_at_its_folder_before_it_measures(tmp_path, words):
    blocked = tmp_path / "file"
    blocked.write_text("in the way")
    ended = call(importlib.import_module("experiments.tools.bench.__main__"), *words, "--results", blocked)
    assert ended.refused and ended.out == "" and blocked.read_text() == "in the way", ended


def test_an_option_at_its_default_is_no_mistake():
    def made(words):
        words = words.split()
        return configuration(run_parser("", words).parse_args(words))

    told = made("--method aldsgd --judge batch --timing constant --shift 0 --selection argmin")
    assert told.record() == made("--method aldsgd").record()
    assert made("--method allreduce --reduce ring --graphs 1").record() == made("--method allreduce").record()


def test_what_the_user_got_wrong_is_said_once_although_torchrun_starts_again(monkeypatch):
    monkeypatch.setenv("TORCHELASTIC_MAX_RESTARTS", "2")
    said = []
    for count in "012":
        monkeypatch.setenv("TORCHELASTIC_RESTART_COUNT", count)
        ended = call(run, "--workers", "0")
        assert ended.code == 2
        said.append(ended.err.count("at least one worker"))
    assert said == [0, 0, 1]


def test_a_command_that_has_loaded_triton_ends_without_a_report_of_leaks():
    pytest.importorskip("triton", reason="only torch's builds for GPUs come with Triton")
    code = "from experiments.running.command import command; command(lambda _: __import__('triton'))"
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT, capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, "")
