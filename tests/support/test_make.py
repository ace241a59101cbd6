"""The Makefile installs, or its last line says what to do. It runs in a copy that requires no package."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
REAL = f'exec "{os.path.realpath(sys.executable)}" "$@"'
#: Bodies of stand-ins for Python. A real pip takes seconds to install, so most get a module that records its arguments.
OLD = "exit 2"
WITH_PIP = f"""if [ "$1 $2" = "-m venv" ]; then
    ({REAL} --without-pip) || exit
    for site in "$4"/lib/*/site-packages; do cat fake_pip.py > "$site/pip.py"; done
    echo "$0" >> created.log; exit
fi
{REAL}"""
WITHOUT_ENSUREPIP = f"""[ "$2" = "import ensurepip" ] && exit 1
if [ "$1 $2" = "-m venv" ]; then ({REAL} --without-pip); rm "$4/bin/activate"; exit 1; fi
{REAL}"""
FAKE_PIP = """import os, sys
if sys.argv[1] == "install":
    print(*sys.argv[2:], file=open("pip.log", "a"))
    sys.exit(os.path.exists("offline"))
"""

pytestmark = pytest.mark.skipif(not shutil.which("make"), reason="needs make")


class Checkout:
    """What the Makefile needs to install, on a machine that has only the given programs."""

    def __init__(self, root):
        self.root, self.venv = root, root / ".venv"
        for name in ("Makefile", "aldsgd/support/make_environment.py", "aldsgd/support/python_version.py"):
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, root / name)
        self.pin(*sys.version_info[:2])
        (root / "requirements.txt").touch()
        (root / "fake_pip.py").write_text(FAKE_PIP)
        (root / "bin").mkdir()
        for name in ("cat", "rm"):
            (root / "bin" / name).symlink_to(shutil.which(name))

    def pin(self, major, minor):
        (self.root / ".python-version").write_text(f"{major}.{minor}\n")
        self.preferred = f"python{major}.{minor}"

    def add(self, name, body):
        (self.root / "bin" / name).write_text(f"#!/bin/sh\n{body}\n")
        (self.root / "bin" / name).chmod(0o755)

    def make(self, *arguments, target=".venv/installed"):
        """Return "" after a success, and else the last line."""
        command, variables = [shutil.which("make"), target, *arguments], {"PATH": str(self.root / "bin")}
        done = subprocess.run(command, cwd=self.root, env=variables, capture_output=True, text=True)
        assert target == "clean" or "--dry-run" in arguments or done.returncode or (self.venv / "installed").exists()
        return done.stderr.splitlines()[-1] if done.returncode else ""

    def log(self, name):
        path = self.root / f"{name}.log"
        return path.read_text().replace(f"{self.root}/bin/", "").splitlines() if path.exists() else []

    def add_users_environment(self):
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", self.venv], check=True)
        (self.venv / "mine").touch()


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


@pytest.mark.parametrize("preferred", [None, "exit 127", WITHOUT_ENSUREPIP], ids=["absent", "shim", "no ensurepip"])
def test_a_suitable_python_is_found_under_another_name(checkout, preferred):
    if preferred:
        checkout.add(checkout.preferred, preferred)
    checkout.add("python3", OLD)
    checkout.add("python", WITH_PIP)
    assert checkout.make() == "" and checkout.log("created") == ["python"]


def test_without_a_suitable_python_nothing_is_created_and_the_advice_works(checkout):
    checkout.add("python3", OLD)
    assert f"install {checkout.preferred}" in checkout.make() and not checkout.venv.exists()
    checkout.add("mine", WITH_PIP)
    assert checkout.make("PYTHON=mine") == ""
    for wrong in ("python3", "absent"):
        assert f"PYTHON={wrong} does not start, or is older" in checkout.make(f"PYTHON={wrong}")
    assert checkout.make() == "" and len(checkout.log("pip")) == 1


@pytest.mark.parametrize("cleans", [False, True])
def test_an_environment_that_failed_for_want_of_ensurepip_is_made_again(checkout, cleans):
    checkout.add("python3", WITHOUT_ENSUREPIP)
    for _ in range(2):
        assert f"sudo apt install {checkout.preferred}-venv" in checkout.make()
    if cleans:
        assert checkout.make(target="clean") == "" and not checkout.venv.exists()
    checkout.add("python3", WITH_PIP)
    assert checkout.make() == "" and (checkout.venv / "bin/activate").exists()


def test_a_failed_download_is_resumed_in_the_same_environment(checkout):
    checkout.add("python3", WITH_PIP)
    (checkout.root / "offline").touch()
    assert "without TORCH" in checkout.make("TORCH=cpu") and "Check the network" in checkout.make()
    checkout.pin(3, sys.version_info.minor - 1)
    assert "no build for" in (line := checkout.make()) and f"PYTHON={checkout.preferred}" in line
    (checkout.root / "offline").unlink()
    assert checkout.make("TORCH=cpu") == "" and len(checkout.log("created")) == 1
    torch, others = checkout.log("pip")[-2:]
    assert torch.endswith("whl/cpu") and others == "-r requirements.txt"


def test_the_environment_is_rebuilt_only_for_another_or_a_lost_python(checkout):
    checkout.add("python3", WITH_PIP)
    assert checkout.make("--dry-run") == "" and not checkout.venv.exists()
    for same in ([], [], ["PYTHON=python3"], ["PYTHON=.venv/bin/python"]):
        assert checkout.make(*same) == "" and len(checkout.log("pip")) == 1
    os.utime(checkout.venv / "installed", (0, 0))  # requirements.txt is newer
    assert checkout.make() == "" and (len(checkout.log("pip")), len(checkout.log("created"))) == (2, 1)
    (checkout.venv / "bin/python").unlink()
    assert checkout.make() == ""
    checkout.add("other", f"""[ "$1" = -c ] && echo '["/another/prefix", [3, 13]]' && exit\n{WITH_PIP}""")
    assert checkout.make("PYTHON=other") == "" and checkout.log("created") == ["python3", "python3", "other"]


def test_an_environment_of_uv_is_filled_by_uv(checkout):
    checkout.add_users_environment()
    with (checkout.venv / "pyvenv.cfg").open("a") as file:
        file.write("uv = 0.14.1\n")
    checkout.add("uv", 'echo "$@" >> uv.log')
    assert checkout.make() == "" and checkout.log("uv") == ["pip install --python .venv/bin/python -r requirements.txt"]


@pytest.mark.long
@pytest.mark.parametrize("is_half_made", [False, True])
def test_a_users_environment_without_pip_gets_it_and_keeps_its_files(checkout, is_half_made):
    checkout.add_users_environment()
    if is_half_made:
        (checkout.venv / "bin/activate").unlink()
    assert checkout.make() == ""
    assert all((checkout.venv / name).exists() for name in ("mine", "bin/activate", "bin/pip3"))


def test_a_users_environment_is_never_cleared_or_deleted(checkout):
    checkout.add("python3", WITH_PIP)
    checkout.add_users_environment()
    (checkout.venv / "bin/python").unlink()
    assert "remove it and run make again, or give VENV=FOLDER" in checkout.make()
    assert checkout.make(target="clean") == "" and (checkout.venv / "mine").exists()


def planned(*arguments, **variables):
    """Return the words of the commands that make would run."""
    environment = {"PATH": os.environ["PATH"], **variables}
    done = subprocess.run(["make", "--dry-run", *arguments], cwd=ROOT, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return shlex.split(done.stdout)


def test_the_folder_to_delete_is_not_read_from_the_environment(tmp_path):
    (tmp_path / "created-by-make").touch()
    assert str(tmp_path) in planned("clean", f"VENV={tmp_path}")
    assert str(tmp_path) not in planned("clean", VENV=str(tmp_path))


@pytest.mark.parametrize("target", ["paper", "experiments", "figures", "tables"])
def test_make_passes_the_name_of_a_folder_as_it_is(target):
    name = "Ann's $runs; 2"
    words = planned(target, f"RESULTS={name}")
    assert words[words.index("--results") + 1] == name
    assert "exported" not in planned(target, RESULTS="exported", OUT="exported", DATA="exported")
