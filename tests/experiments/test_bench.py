"""The benches: every part runs, in small; their step is a trainer's; what they refuse, they refuse before they
measure."""

import json
from concurrent.futures import ThreadPoolExecutor
from importlib.util import find_spec
from pathlib import Path
from types import SimpleNamespace

import pandas as pd
import pytest
import torch

from aldsgd.graphs import ring
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers import models
from baselines.dpsgd import DPSGD
from experiments.tools.bench import __main__ as bench
from experiments.tools.bench import agreement, common, cpu, cpu_engines, gpu, methods, network, virtual
from experiments.tools.bench.common import Steps, plain_steps
from experiments.tools.bench.ranks import on_ranks
from tests.helpers import launched
from tests.helpers.calling import call, files

pytestmark = pytest.mark.long

ROW = {"what": "nothing", "value": 1.0, "reference": None, "unit": "ms", "ratio": None, "bar": None, "met": None}


@pytest.fixture
def measured(monkeypatch, tmp_path):
    """Benches that measure nothing, in a folder of their own; the list says which of them began to."""
    began = []
    monkeypatch.chdir(tmp_path)
    for part in ("mixing", "scaling", "training"):
        monkeypatch.setattr(cpu, part, lambda *_: began.append("cpu") or [])
    monkeypatch.setattr(cpu, "memory", lambda: began.append("cpu") or [ROW])
    monkeypatch.setattr(cpu_engines, "run", lambda _: None)
    monkeypatch.setattr(network, "on_ranks", lambda *_: began.append("network") or [])
    monkeypatch.setattr(agreement, "measure", lambda name: began.append("agreement") or [])
    monkeypatch.setattr(gpu, "ceilings", lambda *_: began.append("gpu") or ({}, 1.0))
    for part in ("training", "compression", "parts_of_topk"):
        monkeypatch.setattr(methods, part, lambda _: began.append("methods") or [])
    monkeypatch.setattr(methods, "wire", lambda: began.append("methods") or [ROW])
    run = SimpleNamespace(stepper=SimpleNamespace(events=SimpleNamespace(versions=SimpleNamespace(used=1))))
    monkeypatch.setattr(virtual, "trainer", lambda _: began.append("virtual") or run)
    monkeypatch.setattr(virtual, "per_gradient", lambda *_: 1.0)
    monkeypatch.setattr(virtual, "shares", lambda *_: {})
    return began


@pytest.mark.parametrize("script, arguments, message", [
    (bench, ["--repeats", "4"], "too few for a median"),
    (bench, ["--gpu", "--quick", "--repeats", "0"], "must be 1 or more"),
    (bench, ["--repeats", "some"], "must be 1 or more"),
    (bench, ["--gpu", "--network"], "not allowed with"),
    (bench, ["--results", ""], "--results is empty"),
    (bench, ["--network", "--results", "file"], "cannot be written"),
    (bench, ["--quick", "--results", "/proc/nowhere"], "cannot be written"),
    (bench, ["--results", "taken"], "cpu.csv is a folder"),
    (gpu, ["--quick", "--workers", "0"], "must be 1 or more"),
    (gpu, ["--quick", "--batches", "2", "-1"], "must be 1 or more"),
    (gpu, ["--quick", "--results", "file"], "cannot be written"),
    (agreement, ["--results", "file"], "cannot be written"),
    (virtual, ["--rounds", "0"], "0 must be 1 or more"),
    (virtual, ["--rounds=-1"], "-1 must be 1 or more"),
])  # fmt: skip
def test_bad_input_is_one_line_before_anything_is_measured(measured, script, arguments, message):
    Path("file").touch()
    Path("taken/bench/cpu.csv").mkdir(parents=True)
    ended = call(script, *arguments)
    assert ended.refused and message in ended.err and measured == []


@pytest.mark.parametrize("script, name, arguments, folder", [
    (bench, "cpu", [], "results"), (bench, "cpu", ["--quick"], "my_results"),
    (bench, "cpu", ["--quick", "--results", "mine"], "mine"),
    (methods, "methods", [], "results"), (methods, "methods", ["--repeats", "1"], "my_results"),
    (virtual, "virtual", ["--rounds", "5"], "results"), (virtual, "virtual", ["--rounds", "1"], "my_results"),
    (virtual, "virtual", ["--rounds", "1", "--results", "mine"], "mine"),
])  # fmt: skip
def test_a_part_of_a_table_never_takes_the_place_of_the_whole_unasked(measured, script, name, arguments, folder):
    ended = call(script, *arguments)
    assert ended.code == 0 and set(measured) == {name} and f"{folder}/bench/{name}.csv" in ended.out
    assert list(files(Path())) == [f"{folder}/bench/{name}.csv"]


@pytest.fixture
def small(monkeypatch, tmp_path):
    """Every bench with few numbers, small models and few workers, in a folder of its own."""
    monkeypatch.chdir(tmp_path)
    for part in (cpu, methods):
        monkeypatch.setattr(part, "PARAMETERS", 1000)
    monkeypatch.setattr(common, "BATCH", 2)
    monkeypatch.setattr(cpu, "RINGS", (4, 8))
    monkeypatch.setattr(cpu_engines, "STEPS_PER_TIMING", {"cnn": 1})
    monkeypatch.setattr(cpu_engines, "ENGINES", ("loop", "fused"))  # torch.compile takes a minute
    large, build = {"resnet50_narrow": "mlp", "wrn28_10": "mlp"}, models.build
    monkeypatch.setattr(models, "build", lambda name, *others, **more: build(large.get(name, name), *others, **more))
    monkeypatch.setattr(cpu, "ProcessPoolExecutor", lambda count, **_: ThreadPoolExecutor(count))
    trainer, ceilings = virtual.trainer, gpu.ceilings
    monkeypatch.setattr(gpu, "ceilings", lambda *given: ceilings(*given) and (dict.fromkeys(given[1], 1e9), 1e9))
    monkeypatch.setattr(
        virtual, "trainer", lambda config: trainer(config.but(model="logistic", workers=min(config.workers, 16)))
    )


@pytest.mark.parametrize("script, name, arguments, rows", [
    (bench, "cpu", ["--repeats", "5"], 10),
    (bench, "cpu_engines", ["--repeats", "5"], 2),
    (methods, "methods", ["--repeats", "1"], 15),
    (agreement, "engines", ["--models", "logistic"], 3),
    (virtual, "virtual", ["--rounds", "1"], 11),
    (gpu, "gpu_quick", ["--quick", "--repeats", "1", "--models", "mlp", "--workers", "2",
     "--precisions", "float32"], 7),
])  # fmt: skip
def test_every_part_measures(small, script, name, arguments, rows):
    ended = call(script, *arguments, "--results", "mine")
    assert ended.code == 0, ended.err
    measured = pd.read_csv(f"mine/bench/{name}.csv")
    assert len(measured) == rows and "note" not in measured.dropna(axis=1)


#: The parts of the bench between processes, and that of averages in pairs, in small.
PROCESSES = """
import json, sys
from pathlib import Path
from aldsgd.network.world import join
from experiments.tools.bench import common, network, peers
from experiments.command import command

network.SIZES, network.MODELS, common.BATCH = {1000: 1.15}, {"logistic": "logistic"}, 2
with join("cpu") as world:
    found = {"transfer": network.transfer(world, 1), "hosting": network.hosting(world, 1, 2)}
    found |= {ours.__name__: network.steps(world, 1, 2, ours) for ours in (network.ours, network.own_loop)}
    if world.rank == 0:
        Path("found.json").write_text(json.dumps(found))
sys.argv = ["peers", "--graphs", "2", "--results", "mine"]
command(peers.main)
"""


def test_every_part_between_processes_measures(monkeypatch, tmp_path):
    done = launched.launch(tmp_path, PROCESSES, 2)
    assert done.returncode == 0, done.stderr
    monkeypatch.chdir(tmp_path)
    assert len(pd.read_csv("mine/bench/peers.csv")) == 2
    found = json.loads(Path("found.json").read_text())

    def recorded(size, part, *arguments, **_):
        return found[(arguments[-1] if part is network.steps else part).__name__]

    monkeypatch.setattr(cpu_engines, "run", lambda _: None)
    monkeypatch.setattr(network, "on_ranks", recorded)
    more = find_spec("decent_dp") is not None  # a row where it is installed
    for option, name, rows in (("--network", "network", 5 + more), ("--own-loop", "own_loop", 1 + more)):
        ended = call(bench, option, "--results", "mine")
        assert ended.code == 0 and len(pd.read_csv(f"mine/bench/{name}.csv")) == rows, ended.err


def test_new_processes_give_what_rank_0_found_or_say_that_one_failed(capsys):
    assert on_ranks(2, getattr, "rank") == 0
    with pytest.raises(ConfigError, match="'getattr' failed on 1 processes"):
        on_ranks(1, getattr, "nothing")
    assert "no attribute 'nothing'" in capsys.readouterr().err


@pytest.mark.parametrize("momentum", [{}, {"momentum": 0.9, "nesterov": True}])
def test_both_sides_of_a_bench_take_the_same_steps(momentum):
    """Where nothing is exchanged, each worker's model is that of torch.optim, bit for bit."""
    draw = torch.Generator().manual_seed(0)
    images, labels = torch.randn(3, 4, 1, 8, 8, generator=draw), torch.randint(10, (3, 4), generator=draw)
    options = dict(lr=0.1, weight_decay=0.01, **momentum)

    def build():
        return models.mlp(10)

    made = []

    def optimizer(parameters):
        made.append(list(parameters))
        return torch.optim.SGD(made[-1], **options)

    ours = Steps(build, DPSGD(ring(3)), images, labels, Settings(**options), engine="loop")
    theirs = plain_steps(build, images, labels, optimizer)
    ours.network.mix = lambda *_: None
    for _ in range(3):
        ours()
        theirs()
    flat = torch.stack([torch.cat([p.detach().reshape(-1) for p in own]) for own in made])
    assert torch.equal(ours.workers.parameters, flat)
