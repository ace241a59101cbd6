"""Which engine a run on a CPU takes by itself, and that it computes what the plain loop does."""

from dataclasses import replace
from functools import partial

import pytest
import torch
import torch.nn.functional as F
from torch import nn

from aldsgd import DPSGD, Data, Settings, train
from aldsgd.engines import choice, faster_layers, products
from aldsgd.engines.faster_layers import onednn_is_faster
from aldsgd.engines.fused import trial
from aldsgd.engines.layers import as_sequential
from aldsgd.graphs import ring
from aldsgd.training.start_run import trainer_for
from aldsgd.workers import engines, models
from tests.helpers.fused_engine import Viewed, needs_compiler

GENERATOR = torch.Generator().manual_seed(0)
IMAGES, LABELS = torch.randn(160, 3, 8, 8, generator=GENERATOR), torch.randint(10, (160,), generator=GENERATOR)
DATA = Data.from_arrays(IMAGES[:128], LABELS[:128], IMAGES[128:], LABELS[128:])


class Narrow(nn.Module):
    """Like LeNet, with its layers defined in another order than they run."""

    def __init__(self):
        super().__init__()
        self.scores, self.norm, self.conv = nn.Linear(54, 10), nn.BatchNorm2d(6), nn.Conv2d(3, 6, 3)

    def forward(self, x):
        return self.scores(F.max_pool2d(F.relu(self.norm(self.conv(x))), 2).view(-1, 54))


class Perceptron(nn.Module):
    def __init__(self, width=20):
        super().__init__()
        self.scores, self.hidden = nn.Linear(width, 10), nn.Linear(192, width)

    def forward(self, x):
        return self.scores(torch.tanh(self.hidden(x.reshape(x.shape[0], -1))))


class Doubled(Perceptron):
    def forward(self, x):
        return 2 * super().forward(x)


def regularised():
    return nn.Sequential(nn.Flatten(), nn.Linear(192, 20), nn.BatchNorm1d(20), nn.Dropout(0.2), nn.Linear(20, 10))


@pytest.fixture
def every_run_is_long(monkeypatch):
    monkeypatch.setattr(choice, "SHORT_SECONDS", 0.0)
    monkeypatch.setattr(choice, "FUSED_SECONDS", 0.0)
    monkeypatch.setattr(trial, "run_trial", lambda: None)
    for module in (engines, faster_layers, products):
        monkeypatch.setattr(module, "onednn_is_faster", lambda: torch.backends.cpu.get_cpu_capability() == "AVX512")


@pytest.mark.usefixtures("every_run_is_long")
@pytest.mark.parametrize(
    ("build", "processor", "engine"),
    [
        (Narrow, "AVX512", "stacked"),
        (Narrow, "AVX2", "unfolded"),
        (Perceptron, "AVX2", "vmap"),
        (Doubled, "AVX2", "loop"),
        (regularised, "DEFAULT", "loop"),
        (regularised, "AVX512", "products"),
        (regularised, "AVX2", "products"),
        (partial(Perceptron, 6000), "AVX512", "onednn"),
        (partial(Perceptron, 6000), "AVX2", "vmap"),
        pytest.param(Viewed, "AVX2", "fused", marks=needs_compiler),
    ],
)
def test_a_long_run_takes_a_faster_engine_and_follows_the_loop(build, processor, engine, capsys, monkeypatch):
    monkeypatch.setattr(torch.backends.cpu, "get_cpu_capability", lambda: processor)
    monkeypatch.setattr(choice, "UNFOLDED_THREADS", torch.get_num_threads())
    chosen, loop = (
        train(DPSGD(ring(10)), build, DATA, epochs=2, batch=8, lr=0.01, engine=name) for name in ("auto", "loop")
    )
    assert chosen.workers.engine == engine
    assert capsys.readouterr().err.count(f"engine: {engine} ") == (engine != "loop")
    torch.testing.assert_close(chosen.workers.rows, loop.workers.rows, rtol=1e-3, atol=1e-4)
    for column in ("train_loss", "averaged_loss"):
        assert chosen.final[column] == pytest.approx(loop.final[column], rel=1e-4)
    assert chosen.rows[-2]["test_loss"] == pytest.approx(loop.rows[-2]["test_loss"], rel=1e-4)


@needs_compiler
@pytest.mark.parametrize(("epochs", "engine"), [(1, "loop"), (100, "loop"), (10_000, "fused")])
def test_the_length_of_a_run_decides(epochs, engine, monkeypatch):
    monkeypatch.setattr(trial, "run_trial", lambda: None)
    trainer = trainer_for(DPSGD(ring(4)), models.for_data("resnet_small", DATA), DATA, Settings(epochs=epochs))
    trainer.choose_engine()
    assert trainer.workers.engine == engine


def test_narrow_convolutions_are_unfolded_unless_the_processor_multiplies_slowly():
    lenet = choice.Situation(seconds=60, workers=8, widths=(6, 16), images=16, pixels=28 * 28, instructions="AVX512")
    assert choice.choose(lenet).name == "unfolded"
    assert choice.choose(replace(lenet, has_slow_products=True)).name == "stacked"
    assert choice.choose(lenet, without=["unfolded", "stacked"]).name == "fused"


@pytest.mark.parametrize(
    ("width", "layers", "engine"),
    [
        (16, [nn.ReLU(), nn.MaxPool2d(2)], "unfolded"),
        (32, [nn.MaxPool2d(2), nn.ReLU()], "unfolded"),
        (64, [nn.ReLU(), nn.MaxPool2d(2)], "fused"),
        (16, [nn.BatchNorm2d(16), nn.ReLU(), nn.MaxPool2d(2)], "fused"),
        (16, [nn.GELU(), nn.MaxPool2d(2)], "fused"),
        (16, [nn.ReLU(), nn.MaxPool2d(3, 2, 1)], "fused"),
        (16, [nn.GroupNorm(4, 16), nn.MaxPool2d(2)], "fused"),
    ],
)
def test_a_small_cnn_without_batchnorm_is_unfolded(width, layers, engine):
    model = nn.Sequential(nn.Conv2d(3, width, 3), *layers, nn.Flatten(), nn.Dropout(), nn.Linear(9 * width, 10))
    situation = replace(engines.situation_of_model(model, IMAGES[:16]), instructions="AVX2", has_slow_products=False)
    assert choice.choose(situation).name == engine


def test_a_resumed_run_keeps_the_engine_of_its_checkpoint(tmp_path, monkeypatch):
    def stop(rows):
        if rows[-1]["epoch"] == 2:
            raise InterruptedError

    first, second = (trainer_for(DPSGD(ring(4)), Narrow, DATA, Settings(epochs=3, lr=0.01)) for _ in range(2))
    with pytest.raises(InterruptedError):
        first.run(stop, checkpoints=tmp_path, checkpoint_every=1)
    monkeypatch.setattr(choice, "SHORT_SECONDS", 0.0)
    assert second.run(checkpoints=tmp_path).workers.engine == "loop" and second.begun == 1


@pytest.mark.parametrize(("build", "engine"), [(Narrow, "unfolded"), (regularised, "products")])
def test_a_resumed_run_equals_an_uninterrupted_one(build, engine, tmp_path):
    def stop(rows):
        if rows[-1]["epoch"] == 2:
            raise InterruptedError

    settings = Settings(epochs=3, lr=0.01, engine=engine)
    first, second, whole = (trainer_for(DPSGD(ring(4)), build, DATA, settings) for _ in range(3))
    with pytest.raises(InterruptedError):
        first.run(stop, checkpoints=tmp_path, checkpoint_every=1)
    states = [
        [module.state_dict() for module in result.workers.modules]
        for result in (second.run(checkpoints=tmp_path), whole.run())
    ]
    assert second.begun == 1
    torch.testing.assert_close(*states, rtol=0, atol=0)


@pytest.mark.usefixtures("every_run_is_long")
def test_a_model_that_its_trace_misreads_stays_in_the_loop():
    class Aliased(Viewed):
        def forward(self, x):
            scores = same = super().forward(x)
            scores += 1  # torch.fx records this as a new tensor
            return same

    with pytest.warns(UserWarning, match="failed its self-check.*continues with the loop engine"):
        assert train(DPSGD(ring(4)), Aliased, DATA, epochs=1, lr=0.01).workers.engine == "loop"


@pytest.mark.usefixtures("every_run_is_long")
def test_a_chain_that_changes_during_a_run_returns_to_the_loop():
    epochs = []

    class Growing(Perceptron):
        def forward(self, x):
            return super().forward(x).relu() if epochs else super().forward(x)

    assert isinstance(as_sequential(Growing()), nn.Sequential)
    assert train(DPSGD(ring(4)), Growing, DATA, epochs=2, on_record=epochs.append).workers.engine == "loop"


@pytest.mark.parametrize("size", [(8, 6), (7, 6)])
@pytest.mark.parametrize("options", [{}, {"stride": 1}, {"padding": 1}, {"ceil_mode": True}])
def test_the_faster_pooling_is_exact(size, options):
    x = torch.randn(2, 3, *size, generator=GENERATOR)
    x[0, 0, 0, 1] = torch.nan
    with faster_layers.FasterLayers():
        pooled = nn.MaxPool2d(2, **options)(x)
    torch.testing.assert_close(pooled, F.max_pool2d(x, 2, **options), rtol=0, atol=0, equal_nan=True)


def test_onednn_is_not_chosen_without_avx512(monkeypatch):
    monkeypatch.setattr(torch.backends.cpu, "get_cpu_capability", lambda: "AVX2")
    assert not onednn_is_faster.__wrapped__()
