"""The fused engine with users' compilers, and with their ways to write pooling."""

import os
import shutil
import subprocess
import sys

import pytest
import torch
import torch.nn.functional as F
from torch import nn

from aldsgd import ConfigError
from aldsgd.workers.fused import compiler
from aldsgd.workers.fused.trial import require_support, run_trial
from tests.workers.test_fused import assert_matches_float64, needs_compiler, unit

pytestmark = needs_compiler


class Pooled(nn.Module):
    def __init__(self, pool):
        super().__init__()
        self.trunk, self.pool, self.linear = unit(3, 16, stride=2), pool, nn.Linear(16, 10)

    def forward(self, images):
        batch = images.size(0)
        return self.linear(self.pool(self.trunk(images)).view(batch, -1))


def unpacking_the_shape(x):
    batch, channels, height, width = x.shape
    return x.reshape(batch, channels, height * width).mean(2)


GLOBAL = [
    nn.AvgPool2d(4),
    nn.AvgPool2d(4, stride=1),
    nn.AdaptiveAvgPool2d([1, 1]),
    nn.Sequential(nn.Identity(), nn.AdaptiveAvgPool2d(1), nn.Flatten()),
    lambda x: F.avg_pool2d(x, 4),
    lambda x: F.avg_pool2d(x, x.size()[3]),
    lambda x: F.avg_pool2d(x, kernel_size=x.shape[2:]).squeeze(-1),
    lambda x: F.adaptive_avg_pool2d(x, output_size=1),
    lambda x: F.adaptive_avg_pool2d(input=x, output_size=1),
    lambda x: F.adaptive_avg_pool2d(x, 1).view(x.size(0), -1),
    lambda x: x.mean([2, 3]),
    lambda x: torch.mean(x, dim=(-2, -1), keepdim=True),
    lambda x: x.mean(3).mean(2),
    lambda x: x.flatten(2).mean(-1),
    unpacking_the_shape,
]


@pytest.mark.parametrize("case", range(len(GLOBAL)))
def test_every_spelling_of_global_pooling_matches_float64(case):
    torch.manual_seed(0)
    assert_matches_float64(Pooled(GLOBAL[case]), (5, 3, 8, 8), None)


@pytest.mark.parametrize("pool", [nn.AvgPool2d(3), lambda x: x.mean(1), lambda x: x.mean(3).amax(2)])
def test_a_pooling_with_the_right_shape_but_other_values_is_rejected(pool):
    with pytest.raises(ConfigError, match="does not average the whole 4 x 4 feature map"):
        require_support(Pooled(pool), torch.zeros(5, 3, 8, 8))


def test_a_second_pooling_of_the_same_map_is_rejected():
    with pytest.raises(ConfigError, match="from before the pooling"):
        require_support(Pooled(lambda x: x.mean((2, 3)) + x.amax((2, 3))), torch.zeros(5, 3, 8, 8))


@pytest.mark.long
@pytest.mark.parametrize("command", ["g++", "clang++", "clang++ -fsanitize=alignment -fsanitize-trap=alignment"])
def test_the_kernels_match_float64_with_each_compiler(command, tmp_path):
    """A misaligned vector crashes only at some stack addresses, but always with the sanitizer."""
    if not shutil.which(command.split()[0]):
        pytest.skip(f"needs {command}, which .ci/run installs")
    tests = "tests/workers/test_fused.py", "-k", "match_float64 and None", f"--basetemp={tmp_path / 'tests'}"
    environment = os.environ | {"CXX": command, "ALDSGD_CACHE": str(tmp_path)}
    result = subprocess.run([sys.executable, "-m", "pytest", *tests], env=environment, capture_output=True, text=True)
    assert "4 passed" in result.stdout, result.stdout + result.stderr


@pytest.fixture
def use_compiler(monkeypatch, tmp_path):
    """Set CXX to a script that builds the given source instead of the engine."""
    real = " ".join(compiler.find_compiler())
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path / "cache"))

    def use(source, *, version="1", rejects="nothing"):
        (tmp_path / "other.cpp").write_text(source)
        (tmp_path / "cxx").write_text(
            f'case "$*" in --version) echo {version}; exit;; *{rejects}*) echo "error: {rejects}" >&2; exit 1;; esac\n'
            f'for target; do :; done; exec {real} -shared -fPIC {tmp_path}/other.cpp -o "$target"\n'
        )
        monkeypatch.setenv("CXX", f"sh {tmp_path}/cxx")

    return use


def test_another_version_of_the_compiler_rebuilds_and_native_flags_are_optional(use_compiler):
    for version, rejects in enumerate(["nothing", "-march=native", "=native"]):
        use_compiler(f'extern "C" int vector_lanes() {{ return {version}; }}', version=version, rejects=rejects)
        assert compiler.load_library.__wrapped__().vector_lanes() == version


@pytest.mark.long
def test_a_crash_ends_only_the_trial(use_compiler):
    use_compiler('extern "C" void train_forward() { __builtin_abort(); }')
    with pytest.raises(ConfigError, match=r"crashed in a trial \(Abort"):
        run_trial(Pooled(unpacking_the_shape), torch.randn(5, 3, 8, 8))


@pytest.mark.long
def test_a_trial_that_passed_is_not_repeated(monkeypatch):
    model, images = Pooled(unpacking_the_shape), torch.randn(5, 3, 8, 8)
    run_trial(model, images)
    monkeypatch.setattr(sys, "executable", "no-such-python")
    run_trial(model, images)
    with pytest.raises(ConfigError, match="could not be tried"):
        run_trial(model, images[:4])
