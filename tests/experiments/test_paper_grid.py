"""The grid of the paper's runs: what it holds, that it goes on after a stop, needs few packages; and the GPU bench."""

import csv
import os
import re
import subprocess
import sys
import tomllib
import weakref
from pathlib import Path

import pytest
import torch

from aldsgd.records.listings import read_experiment
from aldsgd.records.store import RunStore
from aldsgd.training.trainer import Trainer
from aldsgd.workers import models
from experiments import paper_grid
from experiments.study.catalogue import load_log, study_named
from experiments.study.lookup import find_runs
from tests.helpers import warm
from tests.helpers.calling import call
from tests.helpers.made_up_runs import write_run
from tests.helpers.pretended_gpu import GPU
from tests.helpers.studies import grid

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
#: What a machine that trains need not have: all that is asked for, but torch, what that requires, NumPy and pandas.
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
ASKED = [re.match(r"[\w-]+", needed)[0] for needed in PROJECT["dependencies"]]
MODULES = {"scikit-learn": "sklearn", "beautifulsoup4": "bs4", "markdown-it-py": "markdown_it"}
MISSING = tuple(
    MODULES.get(name, name)
    for name in ASKED
    if name not in ("torch", "numpy", "filelock", "pillow", "networkx", "pandas")
)


def script(*arguments: str, missing=(), folder=ROOT) -> subprocess.CompletedProcess:
    """Run a module as a script where the packages of ``missing`` cannot be imported."""
    block = (
        "import runpy, sys\n"
        f"sys.modules.update(dict.fromkeys({missing!r}))\n"
        "sys.argv = sys.argv[1:]\n"
        "runpy.run_module(sys.argv[0], run_name='__main__', alter_sys=True)\n"
    )
    environment = {**os.environ, "OMP_NUM_THREADS": "1", "PYTHONPATH": str(ROOT)}
    return subprocess.run(
        [sys.executable, "-c", block, *arguments],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=300,
    )


def keys_of(*scripts, **selection):
    return {run.config.key for name in scripts for run in study_named(name).planned_runs("paper", **selection)}


SIX = "main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation"


def test_the_grid_is_exactly_the_runs_of_the_six_scripts_and_begins_with_the_main_result():
    lines = grid("paper")
    keys = [config.key for _, _, config in lines]
    assert keys[:3] == ["808db88a413f", "b989406a4139", "0188a46d9320"]
    assert [config.seed for _, _, config in lines[:30]] == [seed for seed in range(5) for _ in range(6)]
    assert len(keys) == len({(label, seed) for label, seed, _ in lines}) == 290 and set(keys) == keys_of(*SIX)
    main = keys_of("main_result")
    further = [config.key in main for _, _, config in lines if config.seed]
    assert further == sorted(further, reverse=True)
    for _, _, config in lines:
        assert (config.workers, config.batch, config.epochs, config.lr) == (8, 16, 200, 0.4)
        assert config.eval_every == 5
        if config.seed == 0 and "matcha" not in (config.method, config.core):
            assert config.algorithm(steps_per_epoch=391).n == 8


@pytest.mark.parametrize("preset", paper_grid.PRESETS)
def test_each_run_of_a_preset_has_its_own_label(preset):
    lines = grid(preset)
    assert len({(label, seed) for label, seed, _ in lines}) == len(lines)


def test_the_list_needs_no_torch_and_selects_by_dataset_and_seed(tmp_path):
    words = "--list --dataset cifar10 --seeds 0 7 --results".split()
    done = script("experiments.paper_grid", *words, str(tmp_path), missing=("torch", *MISSING))
    on_cifar100 = {config.key for *_, config in grid("paper", seeds=[0, 7]) if config.dataset == "cifar100"}
    count = len(keys_of(*SIX, seeds=[0, 7]) - on_cifar100)
    assert f"{count} runs, {count} missing" in done.stdout, done.stderr
    of_script = len(keys_of("final_accuracy", seeds=[0, 7]) - on_cifar100)
    assert re.search(rf"final_accuracy +0 of {of_script} runs", done.stdout)
    assert on_cifar100 and re.search(r"seed 0 +\d+ +[\d.]+ hours", done.stdout) and "NVIDIA H200" in done.stdout


def test_the_list_gives_the_disk_space_and_the_host_memory(tmp_path):
    listed = call(paper_grid, *"--list --dataset cifar100 --gpus 4 --results".split(), tmp_path).out
    disk, memory = map(int, re.search(r"(\d+) GB of disk space, and (\d+) GB of host memory", listed).groups())
    with torch.device("meta"):
        state = 8 * sum(p.nbytes for p in models.build("wrn28_10_authors", 100, (3, 32, 32)).parameters()) / 1e9
    assert disk == pytest.approx((35 + 4 * 3) * state, rel=0.03)
    asked = re.search(r"--mem-per-gpu=(\d+)G", (ROOT / "experiments/slurm/paper.sbatch").read_text())[1]
    assert 3 * state < memory <= int(asked)


@pytest.mark.parametrize(
    "words", ["--only momentum", "--dataset mnist", "--dataset cifar100 --only sparsity", "--preset cpu"]
)
def test_a_selection_without_runs_is_rejected(words):
    assert call(paper_grid, "--list", *words.split()).refused


def test_runs_that_earlier_versions_of_the_grid_stored_count_and_are_not_trained_again(tmp_path):
    """They were evaluated after every epoch, and at 38.5 % all allowed a disconnected graph."""
    lines = {run.config.key: run.config for run in study_named("sparsity").planned_runs("paper", seeds=[0])}.values()
    for config in lines:
        write_run(tmp_path, config.but(eval_every=1, disconnected=config.graph == "paper:38.5"), [0.9] * 8)
    ended = call(paper_grid, "--only", "sparsity", "--seeds", 0, "--results", tmp_path)
    assert ended.code == 0 and f"{len(lines)} runs, 0 missing" in ended.out, ended.err
    listed = {entry["key"] for entry in read_experiment(tmp_path, "paper_sparsity")["runs"]}
    assert len(listed) == len(RunStore(tmp_path).runs()) == len(lines)
    log = load_log("sparsity", tmp_path, "paper")
    assert log.loc[log.graph.str.startswith("paper:38.5"), "key"].nunique() >= 3


def test_runs_on_an_absent_dataset_are_skipped_unless_every_dataset_is_absent(tmp_path):
    words = (
        *"--preset mid --only final_accuracy --seeds 0 --data".split(),
        tmp_path / "nowhere",
        "--results",
        tmp_path,
    )
    refused = call(paper_grid, *words)
    assert refused.code == 2 and "no cifar10 data" in refused.err and not list(tmp_path.glob("experiments/*"))
    runs = study_named("final_accuracy").planned_runs("mid", overrides={"dataset": "cifar10"}, seeds=[0])
    for config in {run.config.key: run.config for run in runs}.values():
        write_run(tmp_path, config, [0.7] * 8)
    ended = call(paper_grid, *words)
    assert ended.code == 0 and "skipping 7 runs on cifar100" in ended.err, ended.err
    assert "runs, 7 missing" in ended.out


def test_the_runs_that_preset_mid_lacks_fit_into_ten_hours():
    """At five minutes per run of the small ResNet for 20 epochs."""
    configs = [config for _, _, config in grid("mid")]
    assert {(config.model, config.epochs, config.lr) for config in configs} == {("resnet_small", 20, 0.4)}
    assert sum(run is None for run in find_runs(configs, [ROOT / "results"])) <= 120


def test_it_goes_on_after_its_time_limit_and_lists_what_it_knows(tmp_path, monkeypatch):
    words = ("--preset", "smoke", "--only", "main_result", "--seeds", 0, "--quiet", "--results", tmp_path)
    stopped = call(paper_grid, *words, "--time-limit", "0.01")
    assert stopped.code == 3 and "run the same command again" in stopped.out
    assert not list((tmp_path / "runs").glob("*.json"))
    train, begun = Trainer.run, []

    def late(self, *rest, **named):  # the limit comes amid the second run
        begun.append(self)
        return train(self, *rest, **named | {"deadline": 0.0 if len(begun) == 2 else None})

    with monkeypatch.context() as patched:
        patched.setattr(Trainer, "run", late)
        assert call(paper_grid, *words, "--time-limit", "1000").code == 3
    assert len(read_experiment(tmp_path, "main_result")["runs"]) == 1
    whole = call(paper_grid, *words)
    assert whole.code == 0, whole.err
    runs = RunStore(tmp_path).runs()
    assert len(runs) == 5 and "5 runs, 4 missing" in whole.out
    assert "5 already complete" in call(paper_grid, *words).out


#: A run of the grid's MATCHA through the same parts as the script, on random images.
ONE_RUN = """
import torch
from aldsgd.data.datasets import Data
from aldsgd.training.trainer import Trainer
from experiments.final_accuracy import trials

config = next(c for c in (trial.config for trial in trials("paper")) if c.method == "matcha" and c.graphs == 1)
config = config.but(model="resnet_small", epochs=1)
images, labels = torch.randint(256, (160, 3, 8, 8), dtype=torch.uint8), torch.arange(160) % 10
data = Data.from_arrays(images, labels, images, labels)
trainer = Trainer(config.algorithm(2), config.build(data), data, config.settings())
print(len(trainer.run().rows), "rows")
"""


def test_it_runs_without_the_packages_a_gpu_machine_lacks(tmp_path):
    pytest.importorskip("cvxpy")  # to prepare it; ``half_hour`` runs this where it may be missing
    code = f"import sys\nsys.modules.update(dict.fromkeys({MISSING!r}))\n{ONE_RUN}"
    environment = {**os.environ, "OMP_NUM_THREADS": "1", "ALDSGD_CACHE": str(tmp_path)}

    def one_run():
        return subprocess.run([sys.executable, "-c", code], cwd=ROOT, env=environment, capture_output=True, text=True)

    refused = one_run()
    assert refused.returncode == 1 and "ConfigError: MATCHA's weights need cvxpy" in refused.stderr
    subprocess.run([sys.executable, "-c", ONE_RUN], cwd=ROOT, env=environment, check=True)  # which keeps the weights
    ran = one_run()
    assert ran.returncode == 0 and ran.stdout == "9 rows\n", ran.stderr


def test_a_run_needs_only_torch_numpy_and_pandas(tmp_path):
    (tmp_path / "mine.py").write_text(
        "import numpy as np\nfrom aldsgd import Data\n"
        "x, y = np.random.default_rng(0).random((64, 4)), np.arange(64) % 2\n"
        "def data():\n    return Data.from_arrays(x, y, x, y)\n"
    )
    words = ("--data", "mine:data", "--model", "logistic", "--epochs", "1", "--batch", "4", "--results", "here")
    words += ("--graph", "exponential")
    ran = script("experiments.run", *words, missing=MISSING, folder=tmp_path)
    assert ran.returncode == 0 and "worst_accuracy" in ran.stdout, ran.stderr
    for option, name in (("--save-models", "safetensors"), ("--graphs", "scipy")):
        refused = script("experiments.run", *words, "--lr", "0.2", option, "2", missing=MISSING, folder=tmp_path)
        assert refused.returncode == 2 and f"needs {name}: pip install {name}" in refused.stderr, refused.stderr


def test_bench_tries_itself_on_a_cpu_and_refuses_to_measure_without_a_gpu(tmp_path):
    options = (
        "--models",
        "mlp",
        "--workers",
        "2",
        "--precisions",
        "float32",
        "--repeats",
        "1",
        "--results",
        str(tmp_path),
    )
    tried = warm.run(["-m", "experiments.tools.bench", "--gpu", "--quick", *options], ROOT)
    assert tried.returncode == 0, tried.stderr
    with open(tmp_path / "bench" / "gpu_quick.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    steps = [row["path"] for row in rows if row["what"] == "step"]
    assert steps[:5] == ["plain", "loop", "vmap", "stacked", "streams"] or torch.cuda.is_available()
    assert all(float(row["ms"]) > 0 and row["times_plain"] for row in rows if row["what"] == "step")
    assert [row["path"] for row in rows if row["what"] == "test"] == ["loop", "stacked"]
    if not torch.cuda.is_available():
        refused = warm.run(["-m", "experiments.tools.bench", "--gpu", "--results", tmp_path], ROOT)
        assert refused.returncode == 2 and len(refused.stderr.splitlines()) == 1


@GPU
def test_gpu_bench_goes_on_after_a_case_that_fails_and_frees_the_memory_of_each(tmp_path, monkeypatch):
    from experiments.tools.bench import __main__ as bench
    from experiments.tools.bench import gpu as bench_gpu

    real, kept, alive = bench_gpu.our_steps, [], []

    def our_steps(path, *arguments):
        alive.append(sum(workers() is not None for workers in kept))
        if path == "vmap":
            raise RuntimeError("CUDA error: an illegal memory access")
        run, workers = real(path, *arguments)
        kept.append(weakref.ref(workers))
        return run, workers

    monkeypatch.setattr(bench_gpu, "our_steps", our_steps)
    words = "--quick --models logistic --workers 2 --precisions float32 --repeats 1 --results".split()
    assert call(bench, "--gpu", *words, tmp_path).code == 0
    with open(tmp_path / "bench" / "gpu_quick.csv", newline="") as file:
        rows = [row for row in csv.DictReader(file) if row["what"] == "step"]
    assert [row["path"] for row in rows] == [*bench_gpu.PATHS][:7] + ["peer"]  # the others are for larger models
    assert [row["path"] for row in rows if row["note"]] == ["vmap"]
    assert len(kept) > 3 and set(alive) == {0}
