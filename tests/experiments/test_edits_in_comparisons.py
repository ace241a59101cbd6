"""After any edit in a notebook, a results folder gives neither the old numbers nor one label for both versions."""

import os
import sys
from itertools import product
from pathlib import Path

import numpy as np
import pytest

from aldsgd import DPSGD, compare, load, read_results, train
from aldsgd.al_dsgd import Averaging
from aldsgd.graphs import ring
from tests.helpers.users_project import enter, forget

#: Where a number is kept: the cell that puts it there, and the expression that reads it.
PLACES = {
    "constant": ("SEED_OF_DEVICE = {}", "SEED_OF_DEVICE"),
    "closure": ("def keep(x):\n    return lambda: x\nread = keep({})", "read()"),
    "dictionary": ("CONFIG = dict(on=0.0, inner=dict(x={}))", "(CONFIG['on'] + sum(CONFIG['inner'].values()))"),
    "python module": ("import my_config\nmy_config.X = {}", "my_config.X"),
    "torch module": ("leak = nn.Sequential(nn.LeakyReLU({}))", "float(-leak(torch.tensor(-1.0)))"),
    "file": ("Path('x.txt').write_text('{}')", "float(Path('x.txt').read_text())"),
    "file with a computed name": ("Path('y.txt').write_text('{}')", "float(Path('Y.TXT'.lower()).read_text())"),
    "environment": ("os.environ['MY_X'] = '{}'", "float(os.environ['MY_X'])"),
}
#: What reads it. The method does so only after the steps of a rehearsal.
CELL = """
import os, torch
from pathlib import Path
from torch import nn
from aldsgd import ALDSGD
{head}

class Mine(ALDSGD):
    def coefficients_at(self, t):
        return self.c1, self.c2, self.p1 * ({method} if t >= 8 else 1), self.p2

class Net(nn.Linear):
    def forward(self, x):
        return {model} * super().forward(x.flatten(1))

settings = dict(
    build=lambda: Net(64, 10),
    loss=lambda outputs, targets: {loss} * nn.functional.cross_entropy(outputs, targets),
    schedule=lambda optimizer: torch.optim.lr_scheduler.LambdaLR(optimizer, lambda epoch: {schedule}),
)
"""
PARTS = ("method", "model", "loss", "schedule")
DRAWS = np.random.default_rng(0)
EDITS = [(*where, *DRAWS.choice(np.arange(2, 10) / 10, 2, replace=False)) for where in product(PLACES, PARTS)]
#: One edit of each part is among the quick tests.
QUICK = {len(PARTS) * place + part for part, place in enumerate(DRAWS.permutation(len(PLACES))[: len(PARTS)])}
SHORT = dict(data=load("digits").subset(48, 20), epochs=1, batch=1)


@pytest.fixture
def notebook(tmp_path, monkeypatch):
    """Run a cell in a main module without a file, and return that module."""
    enter(monkeypatch, tmp_path)
    monkeypatch.setenv("MY_X", "")  # so that it is removed afterwards
    monkeypatch.setitem(sys.modules, "__main__", module := type(sys)("__main__"))
    Path("my_config.py").touch()
    yield lambda cell: exec(cell, vars(module)) or module
    forget()


def numbers(main, folder):
    search = dict(graph=ring(4), lr=[0.05, 0.1], tuning_seeds=[7], seeds=[0], folder=folder)
    found = compare([DPSGD, main.Mine], **main.settings, **SHORT, **search)
    return found.trials["score, mean"].tolist(), [runs[0].final["train_loss"] for runs in found.runs.values()]


@pytest.mark.parametrize(
    ("place", "part", "first", "second"),
    [pytest.param(*edit, marks=[] if i in QUICK else pytest.mark.long) for i, edit in enumerate(EDITS)],
)
def test_an_edit_is_never_reused_or_pooled(notebook, place, part, first, second):
    head, expression = PLACES[place]
    results = []
    for value, seeds in ((first, (0, 1)), (second, (2,))):
        main = notebook(CELL.format(head=head.format(value), **dict.fromkeys(PARTS, "1.0") | {part: expression}))
        results.append(numbers(main, "compared"))
        for seed in seeds:
            train(main.Mine(DPSGD(ring(4))), **main.settings, **SHORT, lr=0.1, seed=seed).save_run("saved", name="mine")
    assert results[0] != results[1] == numbers(main, None)
    assert sorted(read_results("saved").groupby("label")["seed"].unique().map(sorted)) == [[0, 1], [2]]


LOGGING = """
from aldsgd import ALDSGD
BUILT, LOG = [], dict(leaders=[])
{head}

class Mine(ALDSGD):
    def __init__(self, core):
        super().__init__(core)
        BUILT.append(self)

    def loss_leader(self, table):
        LOG["leaders"].append(table.losses.argmin(dim=1))
        return (-{sharpness} * table.losses).softmax(dim=1)

settings = dict(build="logistic")
"""


def test_logs_do_not_retrain(notebook, capsys):
    main = notebook(LOGGING.format(head="", sharpness=2))
    assert numbers(main, "a") == numbers(main, "a") and main.LOG["leaders"]
    said = capsys.readouterr().err
    assert "search: 4 of 4" in said and "final runs: 2 of 2" in said


def test_a_replaced_function_of_a_builtin_rule_retrains(notebook, monkeypatch):
    main = notebook("from aldsgd import ALDSGD as Mine\nsettings = dict(build='logistic')")
    first = numbers(main, "a")
    monkeypatch.setattr(Averaging, "C", lambda self, W, S_N, S_tau: W)
    assert first != numbers(main, "a") == numbers(main, None)


def test_what_cannot_be_hashed_is_retrained_and_one_line_says_why(notebook, capsys):
    main = notebook(LOGGING.format(head="STREAM = (k for k in range(3))", sharpness="(2 + (STREAM is None))"))
    numbers(main, "a")
    capsys.readouterr()
    numbers(main, "a")
    said = capsys.readouterr().err
    assert "search: 2 of 4" in said and said.count("can reach STREAM") == 1


def test_a_file_that_only_a_compiled_library_could_read_shows_in_the_rehearsal(notebook):
    main = notebook(LOGGING.format(head="import os", sharpness="os.stat('S'.lower()).st_size"))
    results = []
    for size in (1, 30):
        Path("s").write_bytes(os.urandom(size))
        results.append(numbers(main, "a"))
    assert results[0] != results[1] == numbers(main, None)
