"""A variant gives the same models in ``train``, on the command line, in two processes and on a GPU, or is rejected."""

import random
from importlib import import_module

import pytest
import torch

from aldsgd.training.trainer import Trainer
from experiments import run
from tests.helpers import launched, users_project
from tests.helpers.calling import call
from tests.helpers.pretended_gpu import pretended

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:.* changes its calls while it trains")]

#: A variant has one entry of each list. {x} stands for a random number between 0.1 and 0.4.
CONSTRUCTORS = [
    "super().__init__(core, **others)",
    "super().__init__(core, period=2, c1={x}, **others)",
    "others.setdefault('candidates', 'neighbours'); others.setdefault('p2', {x}); super().__init__(core, **others)",
    "super().__init__(core, **dict(judge='random', seed=5) | others)",
    "super().__init__(core, **{{'order': 'printed', 'p1': lambda t: {x} / (1 + t), **others}})",
    "others.setdefault('share', lambda t: float(t > 2)); super().__init__(core, judge='average', **others)",
    "super().__init__(core, shift={x}, **others); self.p1 = {x}",
]
LEADERS = [
    "pass",
    "def loss_leader(self, table): return (-table.losses / self.temperature).softmax(dim=1)",
    "def loss_leader(self, table, t): return (-table.losses * (1 + t)).softmax(dim=1)",
    "def loss_leader(self, table): return table.one_hot(torch.multinomial((-table.losses).softmax(dim=1), 1))",
    "def degree_leader(self, table): self.calls += 1; return (table.degrees * self.calls * {x}).softmax(dim=1)",
]
SCHEDULES = ["pass", "def coefficients_at(self, t): return [c * (1 - {x}) ** t for c in super().coefficients_at(t)]"]
UPDATES = [
    "pass",
    "self.calls += 1; gradients.mul_({x} if self.calls > 6 else 1.0)",
    "gradients.mul_(min(1.0, {x} * (1 + state.t)))",
    "gradients.mul_(1 + {x} * rng('own method', self.seed, state.t).random())",
    "for row in gradients: row.div_(max(1.0, row.norm().item() / {x}))",
]
TEMPLATE = """
class Variant{index}(ALDSGD):
    calls = 0
    def __init__(self, core, temperature=0.1, **others):
        self.temperature = temperature
        {0}
    {1}
    {2}
    def update(self, step, state, gradients, local):
        {3}
        yield from super().update(step, state, gradients, local)
"""
MODULE = """
import torch
from aldsgd import ALDSGD, DPSGD, load, train
from aldsgd.graphs import line
from aldsgd.support.streams import rng

def models(name, device="cpu"):
    method = globals()[name](DPSGD(line(4)), temperature=0.3, c2=0.2)
    settings = dict(epochs=2, batch=4, lr=0.1, seed=1, precision="float64", device=device)
    return train(method, "logistic", load("digits").subset(80, 10), **settings).workers.parameters.cpu()

class ClipsAllTogether(ALDSGD):
    def __init__(self, core, temperature=0.1, **others):
        super().__init__(core, **others)
    def update(self, step, state, gradients, local):
        gradients.div_(max(1.0, gradients.norm().item() / 100))
        yield from super().update(step, state, gradients, local)
"""
COMMAND = (
    "--quiet --workers 4 --graph line --temperature 0.3 --c2 0.2 --epochs 2 --batch 4 --lr 0.1 --seeds 1 "
    "--precision float64 --model logistic --train-images 80 --test-images 10"
).split()
IN_TWO_PROCESSES = """
import os, sys, torch
sys.path.insert(0, "")
import my_variants
from aldsgd import ConfigError
torch.distributed.init_process_group("gloo")
found = {{name: my_variants.models(name) for name in {names}}}
try:
    my_variants.models("ClipsAllTogether")
except ConfigError as error:
    found["ClipsAllTogether"] = str(error)
torch.save(found, f"models{{os.environ['RANK']}}.pt")
"""
NAMES = [f"Variant{index}" for index in range(len(CONSTRUCTORS))]


def source_of_variants(seed=0):
    """Combine the entries at random, such that each is in at least one variant."""
    draws = random.Random(seed)
    columns = [
        [*entries, *draws.choices(entries, k=len(NAMES) - len(entries))]
        for entries in (CONSTRUCTORS, LEADERS, SCHEDULES, UPDATES)
    ]
    rows = zip(*(draws.sample(column, len(column)) for column in columns), strict=True)
    return MODULE + "".join(
        TEMPLATE.format(*(entry.format(x=round(draws.uniform(0.1, 0.4), 3)) for entry in row), index=index)
        for index, row in enumerate(rows)
    )


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A folder with the variants, and what each of two processes has trained there."""
    folder = tmp_path_factory.mktemp("variants")
    (folder / "my_variants.py").write_text(source_of_variants())
    done = launched.launch(folder, IN_TWO_PROCESSES.format(names=NAMES), 2, package="torch")
    assert done.returncode == 0, done.stderr
    return folder, [torch.load(folder / f"models{rank}.pt") for rank in range(2)]


@pytest.mark.parametrize("name", NAMES)
def test_a_variant_trains_the_same_models_everywhere(name, project, monkeypatch, request):
    folder, ranks = project
    users_project.enter(monkeypatch, folder)
    request.addfinalizer(users_project.forget)
    variants = import_module("my_variants")
    expected, found = variants.models(name), {"two processes": torch.cat([rank[name] for rank in ranks])}
    with pretended():
        found["GPU"] = variants.models(name, "cuda")

    def run_and_keep(trainer, *arguments, original=Trainer.run, **options):
        found["command"] = trainer.workers.parameters
        return original(trainer, *arguments, **options)

    monkeypatch.setattr(Trainer, "run", run_and_keep)
    ended = call(run, "--method", f"my_variants:{name}", *COMMAND, "--results", folder / name)
    assert ended.code == 0, ended.err
    distances = {way: float((models - expected).abs().max()) for way, models in found.items()}
    assert len(distances) == 3 and max(distances.values()) < 1e-10, distances


def test_an_update_that_combines_rows_is_rejected_in_two_processes(project):
    assert all("combines the rows of different workers" in rank["ClipsAllTogether"] for rank in project[1])
