"""The fused engine with users' compilers."""

import os
import shutil
import subprocess
import sys

import pytest

from aldsgd import ConfigError
from aldsgd.engines.fused import compiler
from aldsgd.engines.fused.trial import run_trial
from tests.helpers.fused_engine import needs_compiler

pytestmark = needs_compiler


@pytest.mark.long
@pytest.mark.parametrize("command", ["g++", "clang++ -fsanitize=alignment -fsanitize-trap=alignment"])
def test_the_kernels_match_float64_with_each_compiler(command, tmp_path):
    """A misaligned vector crashes only at some stack addresses, but always with the sanitizer."""
    if not shutil.which(command.split()[0]):
        pytest.skip(f"needs {command}, which .ci/run installs")
    if os.path.samefile(shutil.which(compiler.find_compiler()[0]), shutil.which(command) or os.devnull):
        pytest.skip("test_fused.py uses this compiler")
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
        run_trial()


@pytest.mark.long
def test_a_trial_that_passed_is_not_repeated(monkeypatch, tmp_path):
    run_trial()
    monkeypatch.setattr(sys, "executable", "no-such-python")
    run_trial()
    monkeypatch.setenv("ALDSGD_CACHE", str(tmp_path))
    with pytest.raises(ConfigError, match="could not be tried"):
        run_trial()
