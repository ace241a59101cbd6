"""An old Python, an unsupported GPU and an unusual locale."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import torch

from aldsgd import ConfigError
from aldsgd.workers.precision import device_of

ROOT = Path(__file__).parents[2]
AS_OLD = "import runpy, sys; sys.version_info = (3, 9, 6); "


def test_an_old_python_is_named_in_one_line():
    done = subprocess.run([sys.executable, "-c", AS_OLD + "import aldsgd"], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 2 and done.stderr.count("\n") == 1 and "3.13" in done.stderr and "3.9" in done.stderr


@pytest.mark.parametrize(
    "capability, architectures, advice",
    [
        ((6, 0), "sm_75 sm_80 compute_120", "whl/cu126"),
        ((7, 0), "sm_75 sm_80", "whl/cu126"),
        ((12, 0), "sm_50 sm_90", "whl/cu130"),
        ((3, 7), "sm_50", "another GPU"),
        ((8, 9), "sm_75 sm_86", None),
        ((12, 0), "sm_90a compute_90", None),
        ((9, 4), "gfx942", None),
    ],
)
def test_a_gpu_without_kernels_gets_the_build_to_install(monkeypatch, capability, architectures, advice):
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 1)
    monkeypatch.setattr(torch.cuda, "get_arch_list", architectures.split)
    monkeypatch.setattr(torch.cuda, "get_device_capability", lambda _: capability)
    monkeypatch.setattr(torch.cuda, "get_device_name", lambda _: "GPU")
    if advice is None:
        assert device_of("cuda").type == "cuda"
    else:
        with pytest.raises(ConfigError, match=advice):
            device_of("cuda")


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_the_commit_is_found_under_a_path_that_the_locale_cannot_spell(tmp_path):
    (checkout := tmp_path / "实验").mkdir()
    for command in ("init", "-c user.name=test -c user.email=test@example.invalid commit --allow-empty -m start"):
        subprocess.run(["git", *command.split()], cwd=checkout, check=True, capture_output=True)
    code = "from aldsgd.records.provenance import Path, _git_state; assert all(_git_state(Path.cwd()))"
    locale = {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0", "PYTHONPATH": str(ROOT)}
    subprocess.run([sys.executable, "-c", code], cwd=checkout, env=os.environ | locale, check=True)
