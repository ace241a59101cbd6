"""``compare`` in real processes and in a real Jupyter kernel: what its workers get, and what survives their end."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import psutil
import pytest
from jupyter_client.manager import start_new_kernel

from aldsgd.records.store import RunStore

pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[2]
START = """
import importlib, os, time, torch
from pathlib import Path
from aldsgd import ALDSGD, DPSGD, compare, graphs, load

def logs(method, **options):
    short = dict(graph=graphs.star(4), epochs=1, batch=4, lr=[0.05, 0.1], tuning_seeds=[7], seeds=[0])
    found = compare([DPSGD, method], "logistic", load("digits").subset(80, 20), **short, **options)
    rows = [*found.runs.values()][-1][0].rows
    return rows.drop(columns=[name for name in rows if name.startswith("seconds")]).to_csv()
"""
#: It has no guard of its main code, which the workers must therefore not import.
SCRIPT = """
def priority(table):
    from my_config import BONUS
    return table.degrees * (1 + BONUS * table.numbers["idle"])

class Rested(ALDSGD):
    own = {"idle": "number", "as_degree_leader": "number"}

    def degree_leader(self, table):
        return table.one_hot(priority(table).argmax(dim=1))

    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients, local)
        state.idle = (state.idle + 1) * (state.as_degree_leader == 0)

before = logs(Rested, jobs=1, folder="a")
torch.set_default_dtype(torch.float64)
assert before != (before := logs(Rested, jobs=1, folder="a"))
importlib.import_module("my_config").BONUS = 9
ALDSGD.coefficients_at = lambda self, t: (0.3, 0.1, 0.05, 0.3)
assert before != logs(Rested, jobs=2, folder="a") == logs(Rested, jobs=1)
"""
EDITING = """
import aldsgd.al_dsgd
file = Path("aldsgd/al_dsgd.py")
unedited = logs(ALDSGD, jobs=1)
file.write_text(file.read_text().replace("table.losses.argmin(", "table.losses.nan_to_num(posinf=-1).argmax("))
assert logs(ALDSGD, jobs=2, folder="a") == unedited, "the workers have what this process has imported"
edited = importlib.reload(aldsgd.al_dsgd).ALDSGD
assert unedited != logs(edited, jobs=2, folder="a") == logs(edited, jobs=1)
"""
#: The second run of this variant waits until it is interrupted, if there is a file "hold" when it starts.
WAITING = """
class Waiting(ALDSGD):
    def update(self, step, state, gradients, local):
        is_second = state.x.shape[1] > 7 and len([*Path("a").rglob("*.json")]) >= 3
        if is_second and os.path.exists("HOLD".lower()):
            os.mkdir(f"waiting{os.getpid()}")
            time.sleep(600)
        yield from super().update(step, state, gradients, local)
"""


def environment(folder=ROOT):
    return os.environ | {"PYTHONPATH": str(folder)}


def run_script(text, folder, project=ROOT):
    (folder / "program.py").write_text(START + text)
    done = subprocess.run([sys.executable, "program.py"], cwd=folder, env=environment(project), capture_output=True)
    assert done.returncode == 0, done.stderr.decode()


def wait_for_a_held_run(folder, is_alive):
    while not [*folder.glob("waiting*")]:
        assert is_alive()
        time.sleep(0.1)


def test_workers_get_the_code_the_values_and_the_dtype_of_their_caller(tmp_path):
    (tmp_path / "my_config.py").write_text("BONUS = 0")
    run_script(SCRIPT, tmp_path)


def test_an_edit_of_this_project_counts_from_when_it_is_loaded(tmp_path):
    for name in ("aldsgd", "baselines"):
        shutil.copytree(ROOT / name, tmp_path / name)
    run_script(EDITING, tmp_path, project=tmp_path)


def test_workers_end_with_a_killed_parent(tmp_path):
    (tmp_path / "hold").touch()
    program = START + WAITING + "logs(Waiting, jobs=2, folder='a')"
    with subprocess.Popen(
        [sys.executable, "-c", program.replace(">= 3", ">= 1")], cwd=tmp_path, env=environment()
    ) as parent:
        wait_for_a_held_run(tmp_path, lambda: parent.poll() is None)
        children = psutil.Process(parent.pid).children()
        parent.kill()
    alive = children
    for _ in range(3000):
        if not (alive := [each for each in alive if is_running(each)]):
            break
        time.sleep(0.1)
    assert len(children) >= 2 and not alive


def is_running(process):
    try:
        return process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


def test_an_interrupted_and_restarted_notebook_trains_only_what_is_missing(tmp_path):
    def execute(cell):
        said = []
        reply = client.execute_interactive(cell, output_hook=lambda message: said.append(message["content"]))
        assert reply["content"]["status"] == "ok", reply["content"]
        return "".join(each.get("text", "") for each in said)

    def stored():
        return {run.key: run.file.stat().st_mtime_ns for run in RunStore(tmp_path / "a").runs()}

    (tmp_path / "hold").touch()
    kernel, client = start_new_kernel(cwd=tmp_path, env=environment(), startup_timeout=300)
    try:
        execute(START), execute(WAITING)
        client.execute("logs(Waiting, folder='a')")
        wait_for_a_held_run(tmp_path, kernel.is_alive)
        kernel.interrupt_kernel()
        assert client.get_shell_msg(timeout=300)["content"]["ename"] == "KeyboardInterrupt"
        before = stored()

        (tmp_path / "hold").unlink()
        kernel.restart_kernel(now=True)
        client.wait_for_ready(timeout=300)
        execute(START), execute("# The cell has moved.\n" + WAITING)
        said = execute("print(logs(Waiting, folder='a') == logs(Waiting, folder='a') == logs(Waiting))")
    finally:
        client.stop_channels()
        kernel.shutdown_kernel(now=True)
    assert re.findall(r"(\d of \d) runs are reused", said) == ["3 of 4", "4 of 4", "2 of 2"] and "True" in said, said
    assert len(before) == 3 and len(stored()) == 6 and before.items() <= stored().items()
