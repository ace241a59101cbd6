"""No run is reused or pooled after a change of an environment variable or a constant that its code reads."""

import importlib
import json
from pathlib import Path

import pytest
import torch

from aldsgd import load, train
from aldsgd.records.labels import by_configuration
from aldsgd.records.store import RunStore
from aldsgd.tracking.environment import variables_read
from experiments import run
from experiments.tools import pack
from tests.helpers.calling import SHORT, call
from tests.helpers.users_project import enter, forget

#: No rehearsal shows the period, since it acts only at step 9 or 19.
METHOD = """
import argparse, dataclasses, functools, os
import torch
from aldsgd import DPSGD, Step
from aldsgd.graphs import ring
{head}

class Lazy(DPSGD):
    {body}

    def step(self, t):
        return Step() if t == int({period}) - 1 else super().step(t)

def make():
    return Lazy(ring(4))
"""
COPIES = "def __init__(self, graph):\n        super().__init__(graph)\n        self.k = K"
OPTIONS = *SHORT, "--train-images", 80, "--epochs", 4, "--batch", 4, "--workers", 4, "--graph", "ring"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    enter(monkeypatch, tmp_path)
    yield
    forget()


def write(period, head="", body=""):
    forget()
    Path("my_lazy.py").write_text(METHOD.format(head=head, body=body, period=period))


def command(folder="a", *options):
    ended = call(run, *OPTIONS, "--method", "my_lazy:Lazy", "--results", folder, *options)
    assert ended.code == 0, ended.err
    return [line for line in ended.out.splitlines() if line.startswith("consensus_distance")]


def trained(seed, method=None, build="logistic"):
    method = method or importlib.import_module("my_lazy").make()
    return train(method, build, load("digits").subset(16, 16), epochs=1, batch=4, seed=seed)


def seeds(folder="a"):
    return sorted([each.config["seed"] for each in group] for group in by_configuration(RunStore(folder).runs()))


@pytest.mark.parametrize(
    "text",
    [
        'os.environ["MY_PERIOD"]',
        'os.getenv("MY_PERIOD", "10")',
        '"MY_PERIOD" in os.environ',
        'os.environb[b"MY_PERIOD"]',
        'dict(os.environ).get(f"{PREFIX}_PERIOD"); PREFIX = "MY"',
        '[os.environ["MY_" + name.upper()] for name in ("period", "pull")]',
        '{k: v for k, v in os.environ.items() if k.startswith("MY_")}',
        'os.path.expandvars("${MY_PERIOD}")',
        'def late():\n    return library.config("MY_PERIOD")',
    ],
)
def test_each_way_of_reading_a_variable_is_found(monkeypatch, text):
    for name in ("MY_PERIOD", "OTHER_PERIOD", "RANK"):
        monkeypatch.setenv(name, "10")
    assert variables_read([compile(text, "", "exec")]) == {"MY_PERIOD": "10"}


def test_the_variables_of_a_launcher_do_not_count_but_the_task_of_a_job_array_does(monkeypatch):
    names = "RANK", "LOCAL_RANK", "SLURM_JOB_ID", "CUDA_VISIBLE_DEVICES", "LORA_RANK", "SLURM_ARRAY_TASK_ID"
    for name in names:
        monkeypatch.setenv(name, "1")
    assert [*variables_read([compile(f"[*map(os.getenv, {names}), '_']", "", "exec")])] == [*names[-2:]]


@pytest.mark.parametrize("is_new_process", [True, False])
def test_a_command_trains_again_after_a_variable_has_changed(monkeypatch, is_new_process):
    write("K", 'K = os.environ.get("MY_PERIOD", 20)')
    unset = command()
    monkeypatch.setenv("MY_PERIOD", "10")
    if is_new_process:
        forget()
    assert unset != command() == command("empty")
    monkeypatch.delenv("MY_PERIOD")
    monkeypatch.setenv("MY_UNREAD", "1")
    assert command() == unset and seeds() == [[0], [0]]


def test_merged_folders_keep_two_values_apart_and_hold_neither_in_clear(monkeypatch):
    write('os.environ["MY_PERIOD"][:2]')
    for seed, folder, value in ((0, "a", "10-secret"), (1, "b", "10-secret"), (2, "b", "20-secret")):
        monkeypatch.setenv("MY_PERIOD", value)
        command(folder, "--seeds", seed)
    trained(3).save_run("b")
    assert call(pack, "--results", "a", "--add", "b").code == 0 and seeds() == [[0, 1], [2], [3]]
    assert "secret" not in json.dumps([each.config | each.meta for each in RunStore("a").runs()])


def test_a_data_function_is_known_by_its_samples_wherever_they_lie(monkeypatch):
    write(10)
    Path("my_data.py").write_text("import os, aldsgd\nmake = lambda: aldsgd.load('digits', os.getenv('MY_ROOT'))")
    for root in ("here", "there"):
        monkeypatch.setenv("MY_ROOT", root)
        command("a", "--dataset", "my_data:make")
    assert seeds() == [[0]]


def test_a_command_sees_a_constant_that_the_program_has_changed():
    write("K", "K = 10")
    first = command()
    forget()
    importlib.import_module("my_lazy").K = 20
    assert command() != first and seeds() == [[0], [0]]


CONSTANTS = {
    "number": ("K", "K = {}"),
    "tiny": ("K * 1e14", "K = {}e-14"),
    "dictionary": ("CONFIG['k']", "CONFIG = dict(k={}, out='runs')"),
    "namespace": ("ARGS.k", "ARGS = argparse.Namespace(k={}, out='runs')"),
    "dataclass": ("C.k", "@dataclasses.dataclass\nclass Config:\n    k: int\nC = Config({})"),
    "class": ("Config.K", "class Config:\n    K = {}"),
    "tensor": ("K[0]", "K = torch.tensor([{}])"),
    "helper": ("period()", "K = {}\n@functools.cache\ndef period():\n    return K"),
    "default": ("period()", "K = {}\ndef period(k=K):\n    return k"),
    "closure": ("period()", "def constant(k):\n    return lambda: k\nperiod = constant({})"),
    "partial": ("period()", "def same(k):\n    return k\nperiod = functools.partial(same, {})"),
    "partial of a library": ("period()", "period = functools.partial(max, 1, {})"),
    "fraction": ("K", "from fractions import Fraction\nK = Fraction({})"),
    "path": ("FILE.name", "from pathlib import Path\nFILE = Path('{}')"),
    "named like a seed": ("SEED_PERIOD", "SEED_PERIOD = {}"),
    "whole dictionary": ("CONFIG['on'] * max(CONFIG.values())", "CONFIG = dict(on=1, k={})"),
    "torch module": ("PAD.padding[0]", "PAD = torch.nn.ZeroPad1d({})"),
    "set": ("max(K)", "K = {{1, 2, {}}}"),
    "enumeration": ("E.K.value", "import enum\nclass E(enum.Enum):\n    K = {}"),
    "slots": ("C.k", "class S:\n    __slots__ = ['k']\nC = S()\nC.k = {}"),
    "decorated": ("period()", "@torch.no_grad()\ndef period():\n    return {}"),
    "data frame": ("F.k[0]", "import pandas\nF = pandas.DataFrame(dict(k=[{}], name=['a']))"),
    "by a computed name": ("globals()['k'.upper()]", "K = {}"),
    "file": ("Path(NAME.lower()).read_text()", "from pathlib import Path\nNAME = 'K'\nPath('k').write_text('{}')"),
    "not a device": ("NUM_DEVICES", "NUM_DEVICES = {}"),
    "cached property": ("C().k", "K = {}\nclass C:\n    k = functools.cached_property(lambda self: K)"),
    "other module": ("my_config.K", "import my_config\nmy_config.K = {}"),
    "table of functions": ("RULES['a']()", "K = {}\nRULES = dict(a=lambda: K)"),
    "variable": ("os.environ[NAME]", "NAME = 'MY_PERIOD'\nos.environ[NAME] = '{}'"),
}


@pytest.mark.parametrize("kind", CONSTANTS)
def test_save_run_joins_only_the_seeds_with_the_same_constant(monkeypatch, kind):
    period, head = CONSTANTS[kind]
    monkeypatch.setenv("MY_PERIOD", "")  # so that it is removed afterwards
    Path("my_config.py").touch()
    for seed, value in enumerate((10, 10, 20)):
        write(period, head.format(value))
        trained(seed).save_run("a")
    assert seeds() == [[0, 1], [2]]


@pytest.mark.parametrize("period", ["K", "self.k"])
def test_a_constant_counts_as_the_run_has_read_it_and_not_as_it_is_later(period):
    write(period, body=COPIES)
    module, runs = importlib.import_module("my_lazy"), []
    for seed, module.K in enumerate((10, 10, 20)):
        runs.append(trained(seed) if period == "K" else module.make())
    for seed, each in enumerate(runs):
        (each if period == "K" else trained(seed, each)).save_run("a")
    assert seeds() == [[0, 1], [2]]


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 2, 0)])
def test_a_constant_may_equal_a_seed_by_chance(order):
    write("10 * K + 0 * LUCKY")
    module = importlib.import_module("my_lazy")
    for module.K in (0, 1):
        for module.LUCKY in order:
            trained(module.LUCKY).save_run("a")
    assert seeds() == [[0, 1, 2], [0, 1, 2]]


def test_what_a_variant_draws_from_its_seed_is_no_difference_in_any_folder():
    body = "def __init__(self, graph, seed):\n        super().__init__(graph)\n        self.k = 9 + seed * 7 % 5"
    write("self.k", body=body)
    module = importlib.import_module("my_lazy")
    for seed, folder in enumerate("aab"):
        trained(seed, module.Lazy(module.ring(4), seed)).save_run(folder)
    assert call(pack, "--results", "a", "--add", "b").code == 0 and seeds() == [[0, 1, 2]]


def test_a_device_is_no_difference():
    write("10 + (WHERE is None)")
    module = importlib.import_module("my_lazy")
    for seed, module.WHERE in enumerate(["cpu", "cuda:1", torch.device("cuda")]):
        trained(seed).save_run("a")
    assert seeds() == [[0, 1, 2]]


def test_a_run_that_cannot_be_hashed_is_not_pooled(capsys):
    write("10 + (STREAM is None)", "STREAM = (k for k in range(3))")
    for seed in range(2):
        trained(seed).save_run("a")
    assert seeds() == [[0], [1]] and capsys.readouterr().err.count("it can reach STREAM") == 2


def test_a_list_that_a_run_consumes_is_no_log():
    write("K.pop()")
    module = importlib.import_module("my_lazy")
    for seed, last in enumerate((8, 8, 9)):
        module.K = [last] * 500
        trained(seed).save_run("a")
    assert seeds() == [[0, 1], [2]]


def test_a_constant_of_the_model_counts():
    build = "def build():\n    model = torch.nn.Linear(64, 10)\n    model.weight.data *= SCALE\n"
    for seed, scale in enumerate((1, 1, 2)):
        write(10, f"SCALE = {scale}\n{build}    return torch.nn.Sequential(torch.nn.Flatten(), model)")
        trained(seed, build=importlib.import_module("my_lazy").build).save_run("a")
    assert seeds() == [[0, 1], [2]]


@pytest.mark.parametrize(
    ("logs", "head"),
    [
        ("LOG.append(t) or CACHE.setdefault(t, 10)", "LOG, CACHE = [], {}"),
        ("LOG['steps'].append(t) or 10", "import collections\nLOG = collections.defaultdict(list)"),
        ("COUNTS.add_(1)[0] * 0 + 10", "COUNTS = torch.zeros(4)"),
        ("print(t, file=LOG) or 10", "import sys\nLOG = sys.__stderr__"),
        ("Path('log').write_text(str(SEED * 100 + t)) * 0 + 10", "from pathlib import Path"),
    ],
)
def test_seeds_logs_and_caches_are_no_constants(logs, head):
    write(f"({logs}) + 0 * SEED", head)
    module = importlib.import_module("my_lazy")
    for module.SEED in range(3):
        trained(module.SEED).save_run("a")
    assert seeds() == [[0, 1, 2]]


@pytest.mark.parametrize("schedule", ["lambda t: 1 / K", "Decay(K)"])
def test_a_constant_in_the_argument_of_a_variant_counts(schedule):
    head = f"""
from aldsgd import ALDSGD
class Variant(ALDSGD):
    def __init__(self, core, **others):
        super().__init__(core, **others)
class Decay:
    def __init__(self, k): self.k = k
    def __call__(self, t): return 1 / self.k
def variant():
    return Variant(DPSGD(ring(4)), p1={schedule})
"""
    for seed, value in enumerate((10, 10, 20)):
        write(10, f"K = {value}{head}")
        trained(seed, importlib.import_module("my_lazy").variant()).save_run("a")
    assert seeds() == [[0, 1], [2]]


def test_a_constant_of_a_module_that_the_run_imports_counts():
    write("t and period()", "def period():\n    from my_config import K\n    return K")
    for seed, value in enumerate((10, 10, 20)):
        Path("my_config.py").write_text(f"K = {value}")
        if seed != 1:  # the second run finds it imported
            forget()
        trained(seed).save_run("a")
    assert seeds() == [[0, 1], [2]]
