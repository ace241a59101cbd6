"""Importing the library changes nothing in the program around it, and hides none of the user's modules."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.helpers.user_project import CHECK_MOVED, CHECK_OURS, CHECK_USERS, write_project

ROOT = Path(__file__).resolve().parents[2]


def python(cwd: Path, *arguments: str, path=(ROOT,), code: int = 0) -> subprocess.CompletedProcess:
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, path))}
    done = subprocess.run([sys.executable, *arguments], cwd=cwd, env=environment, capture_output=True, text=True)
    assert done.returncode == code, done.stderr
    return done


def test_no_public_name_changes_the_interpreter(tmp_path):
    program = """
import pickle, sys, torch
before = list(sys.path), sys.excepthook
import aldsgd
for name in dir(aldsgd):
    getattr(aldsgd, name)
assert (sys.path, sys.excepthook) == before
assert not {"baselines", "experiments", "figures", "tables"} & {name.partition(".")[0] for name in sys.modules}
ours = {name: module for name, module in sys.modules.items() if name.startswith("aldsgd")}
assert all(module.__name__ == name and module.__file__ for name, module in ours.items())
"""
    python(tmp_path, "-c", program)


def test_functions_of_other_libraries_can_be_pickled_without_loading_torch(tmp_path):
    """For a function without ``__module__``, pickle asks every loaded module whether it has that name."""
    program = "import aldsgd, pickle, sys, scipy.special; pickle.dumps(scipy.special.expit); print(*sys.modules)"
    assert "torch" not in python(tmp_path, "-c", program).stdout.split()


@pytest.mark.long
@pytest.mark.parametrize(
    "with_init, project_is_first, ours_first",
    [(True, True, True), (True, True, False), (False, True, True), (False, True, False), (True, False, False)],
)
def test_the_users_packages_and_ours_work_side_by_side(with_init, project_is_first, ours_first, tmp_path):
    project = write_project(tmp_path / "project", with_init)
    program = CHECK_OURS + CHECK_USERS if ours_first else CHECK_USERS + CHECK_OURS
    python(project if project_is_first else tmp_path, "-c", program, path=(ROOT, project))


@pytest.mark.long
@pytest.mark.parametrize("first", ["baselines.dpsgd", "aldsgd.baselines.dpsgd"])
def test_no_class_exists_twice(first, tmp_path):
    (tmp_path / "baselines").mkdir()  # a folder without code does not take the name
    (tmp_path / "baselines" / "scores.csv").touch()
    program = f"""
import {first}, aldsgd.baselines.dpsgd, baselines.dpsgd, baselines.discovery, pickle
from baselines import dpsgd
assert baselines.dpsgd is aldsgd.baselines.dpsgd is dpsgd and dpsgd.DPSGD is aldsgd.DPSGD
assert pickle.loads(b"cbaselines.dpsgd\\nDPSGD\\n.") is aldsgd.DPSGD
assert baselines.discovery.METHODS["dpsgd"] is dpsgd.METHOD
"""
    python(tmp_path, "-c", program)


@pytest.mark.long
@pytest.mark.parametrize("package", ["baselines", "baselines.related", "aldsgd.baselines", "aldsgd.baselines.related"])
def test_no_moved_class_exists_twice(package, tmp_path):
    python(tmp_path, "-c", f"import {package}.choco\n{CHECK_MOVED}")


@pytest.mark.long
@pytest.mark.parametrize("with_init", [True, False])
def test_a_moved_method_is_found_beside_the_users_baselines(with_init, tmp_path):
    python(write_project(tmp_path, with_init), "-c", CHECK_MOVED + CHECK_USERS)


@pytest.mark.long
def test_a_users_method_may_have_the_old_name_of_a_moved_one(tmp_path):
    project = write_project(tmp_path)
    (project / "baselines" / "fedavg.py").rename(project / "baselines" / "choco.py")
    short = ("--train-images", "64", "--test-images", "20", "--epochs", "1", "--batch", "4", "--seeds", "0")
    python(project, "-m", "aldsgd", "run", "--method", "baselines.choco:FedAvg", "--rounds", "3", *short)


def test_an_old_pickle_loads_beside_the_users_baselines(tmp_path):
    program = "import aldsgd, pickle; assert pickle.loads(b'cbaselines.matcha\\nMATCHA\\n.') is aldsgd.MATCHA"
    assert python(write_project(tmp_path), "-c", program).stderr == ""


def test_a_class_in_the_users_baselines_is_not_taken_for_ours():
    from aldsgd import DPSGD
    from aldsgd.support.as_python import ours

    assert ours(DPSGD) and not ours(type("FedAvg", (DPSGD,), {"__module__": "baselines.fedavg"}))


@pytest.mark.parametrize(
    "file, arguments",
    [
        ("experiments.py", ["experiments.py"]),
        ("paper_tables.py", ["-m", "paper_tables"]),
        ("train.py", ["train.py", "-m", "experiments"]),
        ("experiments/run.py", ["-m", "experiments.run"]),
    ],
)
def test_a_script_named_like_ours_keeps_its_excepthook(file, arguments, tmp_path):
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text("import sys, aldsgd; print(sys.excepthook is sys.__excepthook__)")
    assert python(tmp_path, *arguments).stdout == "True\n"


@pytest.mark.long
def test_a_command_finds_a_method_in_the_users_baselines(tmp_path):
    project = write_project(tmp_path)
    short = ("--train-images", "64", "--test-images", "20", "--epochs", "1", "--batch", "4", "--quiet")
    done = python(project, "-m", "aldsgd", "run", "--method", "baselines.fedavg:FedAvg", "--rounds", "3", *short)
    assert "worst_accuracy" in done.stdout
    done = python(project, "-m", "aldsgd", "run", "--method", "baselines.dpsgd:DPSGD", code=2)
    assert "has no attribute 'DPSGD'" in done.stderr  # it is the user's module, and not ours
