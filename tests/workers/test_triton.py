"""The Triton engine: its kernels in the interpreter, their compilation, when a run takes it, and a real GPU."""

import json
import os
import subprocess
import sys
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from torch import nn

from aldsgd import ALDSGD, DPSGD, load, train
from aldsgd.engines.choice import TRITON_STEPS, choose
from aldsgd.engines.gpu import requirements
from aldsgd.engines.layers import find_obstacle
from aldsgd.graphs import ring
from aldsgd.support.errors import ConfigError
from aldsgd.workers import models
from aldsgd.workers.engines import situation_of
from aldsgd.workers.virtual_workers import Workers
from tests.helpers.pretended_gpu import REAL_GPU, pretended
from tests.helpers.triton_checks import NETWORKS, errors, network

ROOT = Path(__file__).parents[2]
#: The shared memory of a program on the smallest supported cards (sm_86 and sm_89), and on Hopper.
SHARED_BYTES = {80: 99 * 1024, 90: 227 * 1024}


def check(*words, **variables):
    pytest.importorskip("triton", reason="only torch's builds for GPUs come with Triton")
    command = [sys.executable, "-m", "tests.helpers.triton_checks", *words]
    done = subprocess.run(command, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.long
def test_the_interpreted_kernels_equal_the_loop_in_float64():
    found = check("errors", *NETWORKS, TRITON_INTERPRET="1")
    assert list(found) == list(NETWORKS)
    assert all(error < 1e-5 for each in found.values() for error in each.values()), found


@pytest.mark.long
@pytest.mark.parametrize(("capability", "precision"), [(80, "bf16"), (90, "float32")])
def test_the_kernels_compile_and_fit_the_shared_memory(capability, precision):
    needed = check("compile", str(capability), precision)
    assert {"convolve", "input_gradient", "weight_gradient"} < {kind.split()[0] for kind in needed}
    assert max(needed.values()) <= SHARED_BYTES[capability]


def changed(change):
    model = network(width=16)
    change(model)
    return model


class OtherInEvaluation(nn.Module):
    def forward(self, x):
        return x if self.training else 2 * x


@pytest.mark.parametrize(
    ("build", "words"),
    [
        (partial(models.resnet_small_gn, 10), "a model other than"),
        (partial(models.mlp, 10), "a model other than"),
        (partial(network, nn.Conv2d(16, 16, 1), nn.ReLU(), width=16), "without BatchNorm"),
        (partial(network, nn.Conv2d(16, 16, 1), nn.BatchNorm2d(16), width=16), "without ReLU"),
        (partial(network, nn.MaxPool2d(2), width=16), "max pooling"),
        (partial(network, OtherInEvaluation(), width=16), "differs between training and evaluation"),
        (partial(changed, lambda model: model[1].eval()), "evaluation mode"),
        (partial(changed, lambda model: model[-1].weight.requires_grad_(False)), "frozen or unused"),
        (partial(changed, lambda model: model.register_parameter("spare", nn.Parameter(torch.ones(1)))), "unused"),
        (partial(changed, lambda model: setattr(model[3], "output_size", 2)), "not global"),
    ],
)
def test_a_model_that_the_kernels_would_get_wrong_is_rejected(build, words):
    assert words in find_obstacle("triton", build())


@pytest.fixture
def ampere(monkeypatch):
    """A simulated GPU that has all that the engine needs."""
    with pretended(), monkeypatch.context() as patch:
        gpu = SimpleNamespace(major=8, minor=0)
        patch.setattr(torch.cuda, "get_device_properties", lambda device: gpu)
        patch.setattr(requirements, "_start_triton", lambda: None)
        yield gpu


def chosen(steps=TRITON_STEPS, model="cnn", **options):
    workers = Workers(partial(models.build, model, 10, (3, 8, 8)), range(2), 2, device="cuda", **options)
    return choose(replace(situation_of(workers), replayed_steps=steps))


def test_a_long_run_of_a_fitting_model_takes_the_engine(ampere):
    for model in ("cnn", "resnet_small", "resnet50_narrow"):
        assert chosen(model=model)[0] == "triton"
    assert chosen(TRITON_STEPS - 1)[0] != "triton"
    assert chosen(model="resnet_small_gn")[0] != "triton"


def test_kernels_that_cannot_be_loaded_are_followed_by_streams(ampere, monkeypatch):
    def rejected(*arguments, **options):
        raise RuntimeError("device kernel image is invalid")

    pytest.importorskip("triton")
    monkeypatch.setattr("aldsgd.engines.choice.TRITON_STEPS", 1)
    monkeypatch.setattr("aldsgd.engines.gpu.engine.Pass", rejected)
    with pytest.warns(UserWarning, match="the triton engine failed .* image is invalid; .* with the streams engine"):
        result = train(DPSGD(ring(3)), "cnn", load("digits").subset(24, 10), epochs=1, batch=8, device="cuda")
    assert (result.workers.engine, result.trainer.stepper.captured) == ("streams", True)


def test_an_unmet_requirement_leaves_the_default_engine_and_is_recorded(ampere, monkeypatch):
    def assert_default(words, **options):
        engine, reason = chosen(**options)
        assert engine == chosen(1)[0] and words in reason
        with pytest.raises(ConfigError, match=words):
            chosen(engine="triton", **options)

    def without_compiler():
        raise RuntimeError("Failed to find C compiler")

    assert_default("float64", precision="float64")
    monkeypatch.setattr(requirements, "_start_triton", without_compiler)
    assert_default("Failed to find C compiler")
    ampere.major, ampere.minor = 7, 5
    assert_default("Ampere")
    monkeypatch.setattr(torch, "are_deterministic_algorithms_enabled", lambda: True)
    assert_default("not deterministic")


def test_a_cpu_rejects_the_engine():
    with pytest.raises(ConfigError, match="needs a GPU"):
        Workers(partial(models.cnn, 10), range(2), 2, engine="triton")


@REAL_GPU
@pytest.mark.parametrize("name", NETWORKS)
def test_gpu_kernels_equal_the_loop_in_float64(name):
    case = "triton", "float32"
    # The workers fill more than one group, and no size is a multiple of a tile.
    assert max(errors(NETWORKS[name], (17, 3, 3, 7, 5), [case], "cuda")[case].values()) < 1e-4


@REAL_GPU
@pytest.mark.parametrize("precision", ["float32", "tf32", "bf16"])
def test_gpu_engines_are_as_accurate_as_the_loop(precision):
    cases = [(engine, precision) for engine in ("loop", "stacked", "streams", "triton")]
    found = errors(partial(models.resnet50_narrow, 10), (8, 16, 3, 32, 32), cases, "cuda")
    print({engine: f"{each['gradients']:.2e}" for (engine, _), each in found.items()})
    assert max(each["gradients"] for each in found.values()) < 3 * found[cases[0]]["gradients"]


@REAL_GPU
def test_gpu_a_long_run_takes_the_engine_and_learns():
    result = train(ALDSGD(DPSGD(ring(4))), "cnn", load("digits"), epochs=12, batch=4, lr=0.05, device="cuda")
    assert result.workers.engine == "triton" and result.trainer.stepper.captured
    assert result.final["worst_accuracy"] > 0.9
