"""Whatever happens to the user's code and its inputs, a command prints what it would print in an empty folder."""

import random
import re
import shutil
import signal
import zipfile
from pathlib import Path

import numpy as np
import pytest

from aldsgd.records.labels import by_configuration
from aldsgd.records.store import RunStore
from experiments import run
from experiments.running import one_run
from experiments.tools import pack
from tests.helpers import warm
from tests.helpers.calling import SHORT, call
from tests.helpers.stored_runs import select
from tests.helpers.users_project import enter, forget

CODE = """
import os
from pathlib import Path

import numpy as np
from torch import nn

from aldsgd import DPSGD, Step


def build():
    width = int(np.memmap("width" + ".dat", dtype="int32")[0]) + len(os.listdir("layers"))
    model = nn.Sequential(nn.Flatten(), nn.Linear(64, width), nn.ReLU(), nn.Linear(width, 10))
    model[3].bias.data[0] += float(os.environ["MY_BIAS"])
    return model


class Method(DPSGD):
    def step(self, t):
        from my_rule import EVERY

        if t == 9 and Path("private", "once").read_text() == "stop":
            return Step()
        if t >= 8 and Path("private", "late").read_text() == "stop":
            return Step()
        if t >= 10 and os.environ["MY_ENDING"] == "alone":
            return Step()
        return super().step(t) if t % EVERY == 0 else Step()
"""
#: Epochs of five steps, so that the files "late" and "once" are first read in the second. No rehearsal reads "once".
OPTIONS = *SHORT, "--train-images", 80, "--epochs", 3, "--batch", 4, "--workers", 4, "--graph", "ring"
OPTIONS += "--model", "my_code:build", "--method", "my_code:Method", "--checkpoint-every", 1
INPUTS = ("module", "memmap", "listing", "variable", "late variable", "late", "once")


class Project:
    def __init__(self, monkeypatch):
        self.monkeypatch, self.values = monkeypatch, dict.fromkeys(INPUTS, 0)
        Path("my_code.py").write_text(CODE)
        for folder in ("layers", "private"):
            Path(folder).mkdir()
        for name in INPUTS:
            self.set(name, 0)

    def set(self, name, value):
        self.values[name] = value
        match name:
            case "module":
                Path("my_rule.py").write_text(f"EVERY = {1 + value}\n")
            case "memmap":
                np.array([4 + 4 * value], "int32").tofile("width.dat")
            case "listing":
                Path("layers/more").touch() if value else Path("layers/more").unlink(missing_ok=True)
            case "variable":
                self.monkeypatch.setenv("MY_BIAS", str(value))
            case "late variable":
                self.monkeypatch.setenv("MY_ENDING", "alone" if value else "together")
            case "late" | "once":
                Path("private", name).write_text("stop" if value else "mix")

    def command(self, folder, *options):
        forget()
        return call(run, *OPTIONS, "--results", folder, *options)

    def numbers(self, folder, *options):
        ended = self.command(folder, *options)
        assert ended.code == 0, ended.err
        return re.findall(r"(?m)^(?:\w+_accuracy|consensus_distance) .*", ended.out)

    def kill(self, folder, *options, checkpoints):
        """End a command after so many checkpoints. Nothing is written on the way out, as after SIGKILL."""
        left = iter(range(checkpoints - 1))

        def count():
            if next(left, None) is None:
                raise SystemExit(137)

        with self.monkeypatch.context() as patch:
            patch.setattr(one_run.attempt, "record_progress", count)
            self.command(folder, *options)


@pytest.fixture
def project(tmp_path, monkeypatch):
    enter(monkeypatch, tmp_path)
    yield Project(monkeypatch)
    forget()


@pytest.mark.long
@pytest.mark.parametrize("seed", range(2))
def test_any_history_gives_the_numbers_of_an_empty_folder(project, seed):
    draw, expected = random.Random(seed), {}
    for _ in range(14):
        (folder, other), options = draw.sample("ab", 2), ("--seeds", draw.randrange(2))
        match draw.choice(["change", "change", "kill", "kill", "pack", "merge"]):
            case "kill":
                project.kill(folder, *options, checkpoints=draw.choice([1, 2]))
            case "pack":
                call(pack, "--results", folder)
            case "merge" if call(pack, "--results", other, "--archive", "runs.zip").code == 0:
                assert call(pack, "--results", folder, "--add", draw.choice([other, "runs.zip"])).code in (0, 2)
        name = draw.choice([*INPUTS, "once"])
        project.set(name, 1 - project.values[name] if draw.random() < 0.7 else 0)
        if (state := (*project.values.values(), options)) not in expected:
            expected[state] = project.numbers(f"empty{len(expected)}", *options)
        assert project.numbers(folder, *options) == expected[state] != []


@pytest.mark.parametrize("name", INPUTS)
def test_a_changed_input_retrains_and_restoring_it_does_not(project, name):
    first = project.numbers("a")
    project.set(name, 1)
    assert project.numbers("a") != first
    project.set(name, 0)
    assert project.numbers("a") == first and len(RunStore("a").runs()) == 2
    [on_disk] = [each for each in RunStore("a").runs() if f"{each.final['consensus_distance']:.4g}" in first[-1]]
    assert select(Path("a"), "method=my_code:Method").runs[0].key == on_disk.key


def test_after_sigkill_a_run_resumes_only_with_the_file_that_it_has_read(project):
    killer = """
class Killed(Method):
    def update(self, step, state, gradients, local):
        if Path("kill").is_dir() and any(Path("a").glob("checkpoints/*/epoch-000002")):
            os.kill(os.getpid(), 9)
        yield from super().update(step, state, gradients, local)
"""
    Path("my_code.py").write_text(CODE + killer)
    method = "--method", "my_code:Killed"
    arguments = "-m", "experiments.run", *OPTIONS, *method, "--results", "a"
    Path("kill").mkdir()
    assert warm.run(arguments, Path.cwd(), PYTHONPATH=str(warm.ROOT)).returncode == -signal.SIGKILL
    Path("kill").rmdir()
    project.set("once", 1)
    assert "resuming" not in project.command("a", *method).out
    project.set("once", 0)
    assert "resuming" in project.command("a", *method).out
    assert project.numbers("a", *method) == project.numbers("empty", *method)


def test_the_file_that_an_option_names_is_in_the_key(project):
    Path("my_code.py").write_text(
        CODE
        + """
class Scaled(DPSGD):
    def __init__(self, graphs, table: str = ""):
        super().__init__(graphs)
        self.every = int(Path(table).read_text()) if table else 1

    def step(self, t):
        return Step() if t % self.every else super().step(t)
"""
    )
    options = "--method", "my_code:Scaled", "--table", "every"
    for text, folders in (("2", "a"), ("3", "ab")):
        Path("every").write_text(text)
        for folder in folders:
            project.numbers(folder, *options)
    assert RunStore("b").stored_keys() < RunStore("a").stored_keys()
    assert project.numbers("a", *options) == project.numbers("b", *options)
    assert call(pack, "--results", "b", "--add", "a").code == 0


OTHER_CODE = {
    "gradient": (
        "--model",
        """
def Mine():
    model, scale = build(), float(os.environ["MY_SCALE"])
    model[2].register_forward_hook(lambda _, inputs, x: scale * x + (1 - scale) * x.detach())
    return model
""",
    ),
    "asynchronous": (
        "--method",
        """
from aldsgd.asynchronous import AsynchronousGossip

class Mine(AsynchronousGossip):
    def __init__(self, graphs):
        super().__init__(DPSGD(graphs))

    def finished(self, i, gradient, net):
        net.move(i, gradient * float(os.environ["MY_SCALE"]))
        net.compute(i)
""",
    ),
}


@pytest.mark.parametrize("kind", OTHER_CODE)
def test_an_input_that_changes_no_output_and_no_step_retrains(project, monkeypatch, kind):
    option, code = OTHER_CODE[kind]
    Path("my_code.py").write_text(CODE + code)
    for scale in ("1", "0.5", "1"):
        monkeypatch.setenv("MY_SCALE", scale)
        project.numbers("a", option, "my_code:Mine")
    assert len(RunStore("a").runs()) == 2


def test_a_second_command_of_one_process_loads_the_samples_of_a_data_function_again(project, monkeypatch):
    Path("my_data.py").write_text(
        "import os, aldsgd\ndef make():\n    return aldsgd.load('digits').subset(int(os.environ['MY_SIZE']))\n"
    )
    for size in ("100", "120", "100"):
        monkeypatch.setenv("MY_SIZE", size)
        project.numbers("a", "--dataset", "my_data:make")
    assert len(RunStore("a").runs()) == 2


def test_a_method_with_unseeded_random_numbers_trains_and_is_reused(project):
    Path("my_code.py").write_text(
        CODE
        + """
    def update(self, step, state, gradients, local):
        yield from super().update(step, state, gradients * np.random.default_rng().random(), local)
"""
    )
    assert project.numbers("a") == project.numbers("a")


@pytest.mark.parametrize("name", INPUTS)
def test_merging_joins_the_seeds_of_one_version_and_never_two_versions(project, name):
    project.numbers("a", "--seeds", 0)
    project.numbers("same", "--seeds", 1)
    project.set(name, 1)
    project.numbers("other", "--seeds", 2)
    assert call(pack, "--results", "a", "--add", "same").code == 0
    assert call(pack, "--results", "a", "--add", "other").code == (2 if name == "once" else 0)
    seeds = sorted([each.config["seed"] for each in group] for group in by_configuration(RunStore("a").runs()))
    assert seeds == ([[0, 1]] if name == "once" else [[0, 1], [2]])


def test_an_archive_names_no_folder_and_its_runs_are_reused(project):
    project.numbers("a", "--seeds", 0)
    project.numbers("b", "--seeds", 1)
    assert call(pack, "--results", "a", "--archive", "a.zip").code == 0
    with zipfile.ZipFile("a.zip") as archive:
        assert not any(b"private" in archive.read(name) for name in archive.namelist())
    assert call(pack, "--results", "b", "--add", "a.zip").code == 0
    assert "nothing is trained" in project.command("b", "--seeds", 0, 1).out


def test_a_run_of_version_0_9_is_reused_unless_its_record_shows_another_beginning(project):
    project.numbers("a")
    [stored] = RunStore("a").runs()
    shutil.rmtree("a")
    unknown = re.compile(r"\(model|\(method|\(later|width")
    inputs = {
        kind: {name: each for name, each in files.items() if not unknown.search(name)}
        for kind, files in stored.meta["extra"]["inputs"].items()
    }
    hashes = {f"{kind}_source": files["(modules)"] for kind, files in inputs.items()}
    with RunStore("a").writer(stored.config | hashes, {"versions": {"aldsgd": "0.9.0"}}) as writer:
        writer.append([{"epoch": 1, "step": 1, "mean_accuracy": 0.5}])
        writer.finish(stored.meta["extra"] | {"inputs": inputs})
    assert "nothing is trained" in project.command("a").out
    project.set("memmap", 1)
    assert "nothing is trained" not in project.command("a").out


STATEFUL = {
    "dictionary": ("STATE = {}", "STATE['n'] = n = STATE.get('n', 0) + 1"),
    "number": ("STATE = 0", "n = globals()['STATE'] = STATE + 1"),
    "generator": ("STATE = np.random.default_rng(0)", "n = STATE.integers(6)"),
    "iterator": ("import itertools\nSTATE = itertools.count()", "n = next(STATE)"),
    "class": ("class Holder:\n    STATE = []", "Holder.STATE.append(t); n = len(Holder.STATE)"),
}


@pytest.mark.parametrize("kind", STATEFUL)
def test_a_variable_of_a_module_does_not_pass_to_the_next_seed(project, kind):
    definition, update = STATEFUL[kind]
    Path("my_rule.py").write_text(
        f"import numpy as np\n{definition}\ndef every(t):\n    {update}\n    return n % 7 + 1\n"
    )
    Path("my_code.py").write_text(CODE.replace("import EVERY", "import every").replace("% EVERY", "% every(t)"))
    assert "changes during training" in project.command("both", "--seeds", 0, 1).err
    project.numbers("alone", "--seeds", 1)
    [alone] = RunStore("alone").runs()
    assert RunStore("both").find(alone.key).final["consensus_distance"] == alone.final["consensus_distance"]


def test_a_new_settings_file_counts_and_a_cache_does_not(project):
    head = """
SETTING = max(Path("private").iterdir()).read_text()
CACHE = Path("cache" + ".txt")
CACHE.read_text() if CACHE.exists() else CACHE.write_text("slow to compute")
"""
    Path("my_code.py").write_text(CODE.replace('Path("private", "late").read_text()', "SETTING") + head)
    first = project.numbers("a")
    assert "nothing is trained" in project.command("a").out
    Path("private/third").write_text("stop")
    assert first != project.numbers("a") == project.numbers("empty")


def test_code_that_fails_now_is_not_answered_with_its_old_run(project):
    project.numbers("a")
    project.monkeypatch.delenv("MY_BIAS")
    assert "MY_BIAS" in project.command("a").err
