"""The command that was stopped, given again: the run that was never stopped, also where files change meanwhile."""

import sys
from types import SimpleNamespace

import pytest
import torch
from torch import nn

from aldsgd import DPSGD, ConfigError, Data, Settings
from aldsgd.graphs import line
from aldsgd.network.clocks import Clock
from aldsgd.records.store import RunStore
from aldsgd.training.start_run import trainer_for
from aldsgd.training.trainer import Trainer
from baselines import discovery as registry
from experiments import run
from experiments.running import samples, side_by_side
from experiments.running.configuration import RunConfig
from experiments.running.options import Execution
from experiments.running.placement import Placement
from tests.helpers.calling import call
from tests.helpers.crashing import crash
from tests.helpers.resumed_runs import without_clocks

WORDS = ("--workers", 4, "--epochs", 4, "--lr", 0.1, "--batch", 8, "--checkpoint-every", 1, "--quiet")
DRAWN = """
import numpy as np
import torch
from aldsgd import DPSGD, Data, Step

class Sometimes(DPSGD):
    def __init__(self, graphs):
        super().__init__(graphs)
        self.order = np.random.permutation(16)

    def step(self, t):
        return super().step(t) if self.order[t % 16] < 8 else Step()

def data():
    inputs = torch.randn(160, 3)
    labels = (inputs[:, 0] > 0).long()
    return Data.from_arrays(inputs[:120], labels[:120], inputs[120:], labels[120:])
"""


def test_own_data_and_methods_that_draw_are_the_same_when_a_run_goes_on(tmp_path, monkeypatch, request):
    (tmp_path / "sometimes.py").write_text(DRAWN)
    monkeypatch.syspath_prepend(tmp_path)
    request.addfinalizer(lambda: sys.modules.pop("sometimes", None))
    request.addfinalizer(registry._OWN.clear)
    request.addfinalizer(lambda: registry.VARIANTS.pop("Sometimes", None))
    words = ("--method", "sometimes:Sometimes", "--data", "sometimes:data", "--graph", "ring", *WORDS)
    assert call(run, *words, "--results", tmp_path / "whole").code == 0
    train = Trainer.train_epoch

    def interrupted(self, epoch, *rest):
        if epoch == 3:
            raise KeyboardInterrupt
        return train(self, epoch, *rest)

    with monkeypatch.context() as patched:
        patched.setattr(Trainer, "train_epoch", interrupted)
        assert call(run, *words, "--results", tmp_path / "cut").code == 130
    again = call(run, *words, "--results", tmp_path / "cut")
    assert again.code == 0, again.err
    (whole,), (cut,) = (RunStore(tmp_path / name).runs() for name in ("whole", "cut"))
    clocks = [name for name in whole.rows if name.startswith("seconds_")]
    assert whole.rows.drop(columns=clocks).equals(cut.rows.drop(columns=clocks))
    assert cut.meta["extra"]["seconds_total"] >= sum(cut.final[name] for name in clocks)


def test_data_that_seed_themselves_stay_as_they_were(tmp_path, monkeypatch, request):
    (tmp_path / "at_three.py").write_text(DRAWN.replace("class", "torch.manual_seed(3)\n\nclass"))
    monkeypatch.syspath_prepend(tmp_path)
    request.addfinalizer(lambda: sys.modules.pop("at_three", None))
    found = samples.dataset("at_three:data", None, False).train_inputs
    assert torch.equal(found, torch.randn(160, 3, generator=torch.Generator().manual_seed(3))[:120])


def test_a_process_that_has_other_samples_than_the_first_does_not_train(tmp_path, monkeypatch):
    monkeypatch.setattr(side_by_side.signal, "signal", lambda *_: None)
    tasks, ended = iter([("run", 0, RunConfig(train_images=64, test_images=16), "others"), None]), []
    connection = SimpleNamespace(recv=lambda: next(tasks), send=ended.append, poll=bool)
    side_by_side.work(connection, Placement(Execution(results=str(tmp_path)), {}), None)
    assert "digits gives other samples in each process" in ended[0][1] and not (tmp_path / "runs").exists()


def test_a_run_keeps_to_the_files_of_its_key(tmp_path, monkeypatch):
    table, graph = tmp_path / "table.csv", tmp_path / "graph.csv"
    table.write_text("a,b,price\n" + "".join(f"{i % 7}.5,{i % 5}.5,{i % 7 + i % 5}.25\n" for i in range(80)))
    graph.write_text("source,target\n0,1\n1,2\n2,3\n3,0\n")
    train, changed = Trainer.run, [table]

    def meanwhile(self, *rest, **named):
        for path in changed:
            path.write_text(path.read_text() + ("1.5,2.5,4.25\n" if path == table else "0,2\n"))
        changed.clear()
        return train(self, *rest, **named)

    monkeypatch.setattr(Trainer, "run", meanwhile)
    words = ("--data", f"table:{table}", "--graph", f"file:{graph}", "--seeds", 0, 1, "--results", tmp_path, *WORDS)
    done = call(run, *words)
    assert done.code == 0, done.err
    assert len({run.config["data_content"] for run in RunStore(tmp_path).runs()}) == 1
    changed.append(graph)
    done = call(run, *words)
    assert "0 already complete" in done.out
    assert done.refused and "the file of its graph was changed after the command began" in done.err


DRAW = torch.Generator().manual_seed(0)
X, Y = torch.randn(64, 4, generator=DRAW), torch.arange(64) % 2
DATA = Data.from_arrays(X, Y, X, Y)


class Tiring(DPSGD):
    """Slower from its third epoch on, by a number that no checkpoint has."""

    def __init__(self, graphs):
        super().__init__(graphs)
        self.pace, self.taken = 1.0, graphs.n  # which stays

    def update(self, step, state, gradients, local):
        local(self.pace * gradients)
        if local.lr < 0.1:
            self.pace = 0.5
        yield from step.after


class Centred(nn.Linear):
    """With a running centre that is no buffer."""

    def __init__(self):
        super().__init__(4, 2)
        self.centre = torch.zeros(4)

    def forward(self, inputs):
        self.centre = 0.9 * self.centre + 0.1 * inputs.mean(dim=0)
        return super().forward(inputs - self.centre)


def test_what_a_run_that_goes_on_would_lack_is_told_of(tmp_path):
    settings = Settings(epochs=5, batch=8, lr=0.1, lr_drops=((2, 0.5),))
    trainer = trainer_for(Tiring(line(2)), lambda: nn.Linear(4, 2), DATA, settings)
    with pytest.warns(UserWarning, match="Tiring changes its pace while it trains") as told:
        trainer.run(checkpoints=tmp_path / "method", checkpoint_every=1)
    assert len(told) == 1
    with pytest.raises(ConfigError, match="outside its declared state"):
        trainer_for(Tiring(line(2)), lambda: nn.Linear(4, 2), DATA, settings).run(checkpoints=tmp_path / "method")
    trainer = trainer_for(DPSGD(line(2)), Centred, DATA, settings)
    with pytest.warns(UserWarning, match="checkpoints do not hold centre, which the model or the loss changes"):
        trainer.run(checkpoints=tmp_path / "model", checkpoint_every=1)
    with pytest.raises(ConfigError, match="cannot resume .* checkpoints do not hold centre"):
        trainer_for(DPSGD(line(2)), Centred, DATA, settings).run(checkpoints=tmp_path / "model")


class Plain(torch.optim.Optimizer):
    """SGD that nobody knows, so that each worker has its own."""

    def __init__(self, parameters, lr):
        super().__init__(parameters, {"lr": lr})

    @torch.no_grad()
    def step(self, closure=None):
        for group in self.param_groups:
            for p in group["params"]:
                p.sub_(p.grad, alpha=group["lr"])


def test_a_schedule_of_virtual_time_goes_on_where_it_was(tmp_path):
    def trainer():
        settings = Settings(
            epochs=4, batch=8, lr=0.5, optimizer=Plain, clock=Clock(times="exponential"), schedule_per="step",
            schedule=lambda optimizer: torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.8),
        )  # fmt: skip
        return trainer_for(DPSGD(line(2)), lambda: nn.Linear(4, 2), DATA, settings)

    expected = trainer().run().rows
    crash(trainer(), tmp_path, 2)
    assert without_clocks(trainer().run(checkpoints=tmp_path).rows) == without_clocks(expected)
