"""An old Python, an unsupported GPU and an unusual locale."""

import os
import shlex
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
needs_make = pytest.mark.skipif(not shutil.which("make"), reason="needs make")


def test_an_old_python_is_named_in_one_line():
    done = subprocess.run([sys.executable, "-c", AS_OLD + "import aldsgd"], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 2 and done.stderr.count("\n") == 1 and "3.13" in done.stderr and "3.9" in done.stderr


def program(path, text):
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


def install(venv, *arguments):
    environment = {name: value for name, value in os.environ.items() if name not in ("PYTHON", "MAKEFLAGS")}
    command = ["make", f"{venv}/installed", f"VENV={venv}", *arguments]
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True)


@pytest.fixture
def venv(tmp_path):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    (tmp_path / "venv/installed").touch()
    (tmp_path / "venv/created-by-make").touch()
    return tmp_path / "venv"


@needs_make
def test_make_names_an_old_python_before_it_changes_anything(venv, tmp_path):
    old = program(tmp_path / "old", f"exec '{sys.executable}' -c '{AS_OLD}runpy.run_path(sys.argv[1])' \"$1\"")
    for folder in (venv, tmp_path / "new"):
        done = install(folder, f"PYTHON={old}")
        assert done.returncode == 2 and "needs Python 3.13" in done.stderr
    assert (venv / "installed").exists() and not (tmp_path / "new").exists()


@needs_make
def test_make_rebuilds_the_environment_only_for_another_or_a_lost_python(venv, tmp_path):
    for same in ([], [f"PYTHON={sys.executable}"], [f"PYTHON={venv}/bin/python"]):
        assert "pip" not in install(venv, "--dry-run", *same).stdout
    other = program(tmp_path / "other", "echo /another/prefix")
    commands = install(venv, "--dry-run", f"PYTHON={other}", "TORCH=cpu").stdout
    assert commands.index("--clear") < commands.index("Installing") < commands.index("whl/cpu") < commands.index(" -r ")
    (venv / "bin/python").unlink()
    assert "--clear" in install(venv, "--dry-run").stdout


def planned(*arguments, **variables):
    """Return the words of the commands that make would run."""
    environment = {"PATH": os.environ["PATH"], **variables}
    done = subprocess.run(["make", "--dry-run", *arguments], cwd=ROOT, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return shlex.split(done.stdout)


@needs_make
def test_make_deletes_only_an_environment_that_it_created(venv):
    assert str(venv) in planned("clean", f"VENV={venv}")
    assert str(venv) not in planned("clean", VENV=str(venv))
    (venv / "created-by-make").unlink()
    assert str(venv) not in planned("clean", f"VENV={venv}")
    (venv / "bin/python").unlink()
    assert install(venv).returncode == 2 and (venv / "pyvenv.cfg").exists()


@needs_make
@pytest.mark.parametrize("target", ["paper", "experiments", "figures", "tables"])
def test_make_passes_the_name_of_a_folder_as_it_is(venv, target):
    name = "Ann's $runs; 2"
    words = planned(target, f"VENV={venv}", f"RESULTS={name}")
    assert words[words.index("--results") + 1] == name
    assert "exported" not in planned(target, f"VENV={venv}", RESULTS="exported", OUT="exported", DATA="exported")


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
