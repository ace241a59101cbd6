"""The benches: every part runs, in small; their step is a trainer's; what they refuse, they refuse before they
measure."""

from collections import defaultdict
from functools import partial
from pathlib import Path

import pandas as pd
import pytest
import torch

from aldsgd import ALDSGD, Data, train
from aldsgd.graphs import ring
from aldsgd.support.errors import ConfigError
from aldsgd.training.settings import Settings
from aldsgd.workers import models
from aldsgd.workers.virtual_workers import Workers
from baselines.dpsgd import DPSGD
from experiments.tools.bench import __main__ as bench
from experiments.tools.bench import common, gpu, network, wide
from experiments.tools.bench.common import Steps, plain_steps
from experiments.tools.bench.plain import BATCH, DECAY, LR, PlainTraining
from experiments.tools.bench.ranks import on_ranks
from tests.helpers.calling import call, files

pytestmark = pytest.mark.long

ROW = {"speedup": 1.0}


@pytest.fixture
def measured(monkeypatch, tmp_path):
    """Benches that measure nothing, in a folder of their own; the list says which of them began to."""
    began = []
    monkeypatch.chdir(tmp_path)
    for part in ("train", "engines", "cores", "processes", "commands", "jobs"):
        monkeypatch.setattr(
            wide, f"measure_{part}", lambda *_, part=part, **__: (began.append(part) or ROW for _ in "1")
        )
    monkeypatch.setattr(gpu, "rows", lambda *_: began.append("gpu") or [])
    return began


@pytest.mark.parametrize("script, arguments, message", [
    (bench, ["--repeats", "4"], "too few for a median"),
    (bench, ["--gpu", "--quick", "--repeats", "0"], "must be 1 or more"),
    (bench, ["--repeats", "some"], "must be 1 or more"),
    (bench, ["--gpu", "--cores"], "not allowed with"),
    (bench, ["--results", ""], "--results is empty"),
    (bench, ["--cores", "--results", "file"], "cannot be written"),
    (bench, ["--quick", "--results", "/proc/nowhere"], "cannot be written"),
    (bench, ["--results", "taken"], "speed.csv is a folder"),
    (bench, ["--gpu", "--quick", "--workers", "0"], "must be 1 or more"),
    (bench, ["--gpu", "--quick", "--batches", "2", "-1"], "must be 1 or more"),
    (bench, ["--gpu", "--quick", "--results", "file"], "cannot be written"),
    (bench, ["--gpu", "--quick", "--paths", "fast"], "unknown path"),
    (bench, ["--models", "mlp"], "need --gpu"),
    (bench, ["--gpu", "--data", "."], "leave out --data"),
])  # fmt: skip
def test_bad_input_is_one_line_before_anything_is_measured(measured, script, arguments, message):
    Path("file").touch()
    Path("taken/bench/speed.csv").mkdir(parents=True)
    ended = call(script, *arguments)
    assert ended.refused and message in ended.err and measured == []


@pytest.mark.parametrize(
    "arguments, parts, folder",
    [
        ([], ["train", "engines", "cores", "processes", "commands", "jobs"], "my_results"),
        (["--cores", "--results", "mine"], ["cores"], "mine"),
    ],
)
def test_the_options_select_the_parts_and_the_folder(measured, arguments, parts, folder):
    assert call(bench, *arguments).code == 0 and measured == parts
    assert list(files(Path())) == [f"{folder}/bench/speed.csv"]


@pytest.fixture
def small(monkeypatch, tmp_path):
    """Every bench with small models and few workers, in a folder of its own."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(common, "BATCH", 2)
    tiny = wide.Case("cnn", (3, 8, 8), 2, 1)
    cases = (tiny._replace(model="mlp"), tiny, wide.Case("gru", wide.TOKENS, 2, 1, large=True))
    for name, value in {"EPOCHS": 8, "SHORT": cases[0], "PAPER": tiny, "TRAIN": cases, "TRAINER": [tiny]}.items():
        monkeypatch.setattr(wide, name, value)
    monkeypatch.setattr(wide, "on_ranks", lambda *_: [defaultdict(lambda: 1.0)] * 2)  # tested below, in processes
    monkeypatch.setattr(wide, "run_python", lambda *_: None)
    monkeypatch.setattr(wide, "compare", lambda *_, **__: None)


@pytest.mark.parametrize("script, name, arguments, rows", [
    (bench, "speed", [], 22),
    (bench, "gpu_quick", ["--gpu", "--quick", "--repeats", "1", "--models", "mlp", "--workers", "2",
     "--precisions", "float32"], 7),
])  # fmt: skip
def test_every_part_measures(small, script, name, arguments, rows):
    ended = call(script, *arguments, "--results", "mine")
    assert ended.code == 0, ended.err
    measured = pd.read_csv(f"mine/bench/{name}.csv")
    assert len(measured) == rows and "note" not in measured.dropna(axis=1)


def test_the_steps_on_two_processes_agree_with_ddp_and_are_timed():
    [seconds] = on_ranks(2, network.time_steps, ("logistic",), 1)
    assert list(seconds) == ["Trainer", "own loop", "DDP"] and min(seconds.values()) > 0


def test_a_process_that_fails_is_reported(capsys):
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


@pytest.mark.parametrize("vmap", [False, True])
def test_the_plain_baseline_trains_the_models_of_the_library(vmap):
    """Each shard is one batch, so that the order of the samples does not matter."""
    draw = torch.Generator().manual_seed(0)
    x, y = torch.randn(5 * BATCH, 1, 8, 8, generator=draw), torch.randint(10, (5 * BATCH,), generator=draw)
    data = Data.from_arrays(x, y, x, y)
    plain = PlainTraining(models.for_data("mlp", data), data, 5, bn_images=4, vmap=vmap)
    run = partial(train, ALDSGD(DPSGD(ring(5))), "mlp", data, split=list(plain.shards), weight_decay=DECAY)
    plain.rows[:-1] = Workers(models.for_data("mlp", data), range(5), 5).rows
    for _ in range(3):
        plain.epoch()
    torch.testing.assert_close(plain.rows[:-1], run(epochs=3, lr=LR).workers.rows)
