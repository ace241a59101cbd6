"""``train`` leaves a user's model and optimizer what they would be in a plain loop."""

import gc
import weakref
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
import torch
from torch import nn
from torch.nn import functional as F

from aldsgd import DPSGD, AllReduce, ConfigError, Data, Topology, load_model, train
from aldsgd.network.clocks import Clock
from aldsgd.workers.virtual_workers import Workers
from baselines.related.adpsgd import ADPSGD
from baselines.related.lgd import LGD
from baselines.related.quasi_global import QuasiGlobal
from baselines.single import Single

DRAW = torch.Generator().manual_seed(0)
X, Y = torch.randn(64, 4, generator=DRAW), torch.arange(64) % 2
DATA = Data.from_arrays(X, Y, X, Y)


class Net(nn.Module):
    """With a layer that only some batches reach, another that none does, and a buffer made by ``expand``."""

    def __init__(self):
        super().__init__()
        self.layer, self.unused = nn.Linear(4, 2), nn.Linear(4, 2)
        self.register_buffer("scale", torch.tensor([0.5]).expand(4))

    def forward(self, x):
        return self.layer(x * self.scale)


def trained(method=None, **settings):
    start = {}

    def build():
        model = Net()
        start.setdefault("model", {name: p.detach().clone() for name, p in model.named_parameters()})
        return model

    result = train(method or Single(2), build, DATA, epochs=2, start="same", **settings)
    return start["model"], dict(result.workers.modules[0].named_parameters())


@pytest.mark.parametrize("optimizer", ["sgd", "adamw", lambda p, lr: torch.optim.AdamW(p, lr, weight_decay=0.1)])
def test_what_has_no_gradient_does_not_decay(optimizer):
    before, after = trained(optimizer=optimizer, lr=0.1, weight_decay=0.1)
    assert torch.equal(after["unused.weight"], before["unused.weight"])
    assert not torch.equal(after["layer.weight"], before["layer.weight"])


def test_nor_where_workers_do_not_wait():
    before, after = trained(ADPSGD(Topology.from_edges(3, [(0, 1), (1, 2)])), lr=0.1, clock=Clock("exponential"))
    assert torch.equal(after["unused.weight"], before["unused.weight"])


def test_an_optimizer_of_ones_own_says_how_much_it_decays():
    def sgd(parameters, lr):
        return torch.optim.SGD(parameters, lr=lr, weight_decay=0)

    plain, zero, given = (trained(**how)[1]["layer.weight"] for how in (
        {"optimizer": sgd}, {"weight_decay": 0.0}, {"optimizer": sgd, "weight_decay": 0.1},
    ))  # fmt: skip
    torch.testing.assert_close(plain, zero)
    assert (given - zero).abs().max() > 1e-3


def test_groups_of_parameters_have_their_own_rates_where_a_method_divides_by_them():
    alone = Topology.from_edges(1, [])

    def groups(parameters, lr):
        return torch.optim.SGD([{"params": [p], "lr": lr * (k + 1)} for k, p in enumerate(parameters)])

    _, found = trained(QuasiGlobal(DPSGD(alone), 0.9), optimizer=groups, lr=0.01, batch=64)
    model = {name: p.detach().clone().requires_grad_() for name, p in trained(Single(1), lr=0.0)[0].items()}
    memory = [0.0, 0.0]
    for _ in range(2):
        own = [model["layer.weight"], model["layer.bias"]]
        loss = nn.functional.cross_entropy(nn.functional.linear(X / 2, *own), Y)
        for k, (p, g) in enumerate(zip(own, torch.autograd.grad(loss, own), strict=True)):
            move = g + 0.9 * memory[k]
            memory[k] = 0.9 * memory[k] + 0.1 * move
            p.data.sub_(0.01 * (k + 1) * move)
    torch.testing.assert_close(found["layer.weight"], model["layer.weight"], rtol=0, atol=1e-6)
    with pytest.raises(ConfigError, match="scales its weights by the learning rate"):
        trained(LGD(2), optimizer=groups, lr=0.01)


@pytest.mark.long
def test_a_finished_run_leaves_memory_at_once(monkeypatch):
    known, begin = [], Workers.__init__

    def noted(self, *given, **named):
        known.append(weakref.ref(self))
        begin(self, *given, **named)

    monkeypatch.setattr(Workers, "__init__", noted)
    gc.collect()
    gc.disable()
    try:
        trained()
        train(Single(2), lambda: nn.Linear(4, 2), DATA, epochs=1)
    finally:
        gc.enable()
    assert len(known) == 2 and all(each() is None for each in known)


def test_random_samples_are_refused_unless_one_draw_is_asked_for():
    class Drawn(torch.utils.data.TensorDataset):
        def __getitem__(self, index):
            x, y = super().__getitem__(index)
            return x + 0.1 * torch.randn(4), y

    with pytest.raises(ConfigError, match="random transforms"):
        Data.from_dataset(Drawn(X, Y), Drawn(X, Y))
    assert len(Data.from_dataset(list(Drawn(X, Y)), list(Drawn(X, Y))).train_inputs) == len(X)


class Viewed(nn.Module):
    """As in torch's first lesson on images."""

    def __init__(self):
        super().__init__()
        self.convolution, self.scores = nn.Conv2d(3, 2, 3), nn.Linear(8, 2)

    def forward(self, x):
        return self.scores(F.relu(self.convolution(x)).view(-1, 8))


def test_a_model_may_view_images_as_a_loader_gives_them(tmp_path):
    images = torch.randint(256, (64, 3, 4, 4), dtype=torch.uint8, generator=DRAW)
    result = train(DPSGD(Topology.from_edges(2, [(0, 1)])), Viewed, Data.from_arrays(images, Y, images, Y), epochs=1)
    saved = load_model(result.save(tmp_path), build=Viewed)
    assert (saved(images).argmax(1) == Y).double().mean().item() == result.final["averaged_accuracy"]


def test_a_rate_that_an_optimizer_has_by_itself_stays():
    """Of one group, and of all where none was asked for."""

    def moved(optimizer, **settings):
        before, after = trained(Single(1), optimizer=optimizer, batch=64, **settings)
        return [(after[name] - before[name]).abs().max().item() for name in ("layer.weight", "layer.bias")]

    groups = lambda p, lr: torch.optim.Adam([{"params": p[:1], "lr": 1e-3}, {"params": p[1:]}], lr=lr)  # noqa: E731
    assert moved(groups, lr=0.1) == pytest.approx([2e-3, 0.2], rel=0.3)
    assert moved(lambda p, lr: torch.optim.Adam(p)) == pytest.approx([2e-3, 2e-3], rel=0.3)
    assert moved(lambda p, lr: torch.optim.Adam(p), lr=0.1) == pytest.approx([0.2, 0.2], rel=0.3)


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"batch": 40}, "batch 40 took samples more than once in a step, since no worker has more than 32"),
        ({"lr_drops": [(5, 0.1)]}, "lr_drops names epoch 5, which a run of 2 does not reach"),
        (
            {
                "schedule": lambda o: torch.optim.lr_scheduler.CosineAnnealingLR(o, T_max=2 * 64 // 16),
                "schedule_per": "step",
            },
            "the schedule has 8 steps, and this run takes 4; an epoch has 2 mini-batches",
        ),
    ],
)
def test_settings_that_change_nothing_are_told_of(settings, said):
    with pytest.warns(UserWarning, match=said):
        trained(**settings)


class Fourier(nn.Module):
    """Random features, kept in one way or another."""

    def __init__(self, keep):
        super().__init__()
        self.scores = nn.Linear(32, 2)
        keep(self, torch.randn(4, 32))

    def forward(self, x):
        return self.scores((x @ self.features).sin())


def test_what_a_builder_draws_is_one_for_all_workers(recwarn):
    hidden = lambda model, drawn: model.register_buffer("features", drawn, persistent=False)  # noqa: E731
    attribute = lambda model, drawn: setattr(model, "features", drawn)  # noqa: E731
    pair = Topology.from_edges(2, [(0, 1)])
    result = train(DPSGD(pair), partial(Fourier, hidden), DATA, epochs=3, lr=0.1, seed=1)
    found = (result.averaged_model()(X).argmax(1) == Y).double().mean().item()
    assert found == result.final["averaged_accuracy"] and not recwarn
    with pytest.raises(ConfigError, match="differ by more than parameters and buffers"):
        train(DPSGD(pair), partial(Fourier, attribute), DATA, epochs=1)


class Late(nn.Module):
    def __init__(self):
        super().__init__()
        self.body, self.head = nn.Linear(4, 4), None

    def forward(self, x):
        self.head = self.head or nn.Linear(4, 2)
        return self.head(self.body(x))


def test_a_model_that_trains_otherwise_is_told_of():
    with pytest.raises(ConfigError, match="makes parameters when it is first called"):
        train(Single(2), Late, DATA)
    with pytest.raises(ConfigError, match="data is a tuple; make it by load"):
        train(Single(2), "mlp", (X, Y))


def test_a_model_in_float64_keeps_its_precision():
    def build():
        return nn.Linear(4, 2).double()

    kept, asked = (train(Single(2), build, DATA, epochs=1, **more) for more in ({}, {"precision": "float64"}))
    assert kept.workers.rows.dtype == torch.float64 and torch.equal(kept.workers.rows, asked.workers.rows)
    with pytest.raises(ConfigError, match="in float64, and the precision is float32"):
        train(Single(2), build, DATA, precision="float32")


@pytest.mark.parametrize("name", ["input", "target"])
def test_values_that_float32_would_wipe_out_are_rejected(name):
    def run(column, **settings):
        x = torch.stack([X[:, 0].double(), column], dim=1)
        pair = (x, X[:, :2]) if name == "input" else (X[:, :2], x)
        train(Single(1), lambda: nn.Linear(2, 2), Data.from_arrays(*pair, *pair), epochs=1, lr=0.0, **settings)

    steps = torch.arange(len(X), dtype=torch.float64)
    with pytest.raises(ConfigError, match=f"{name} 1 .* float32 cannot resolve"):
        run(1.7e9 + steps % 40)
    run(1.7e9 + steps % 40, precision="float64")
    for harmless in (1.7e9 + 3600 * steps, 2**23 + steps % 2, 0.1 * (steps + 1) / (steps + 1)):
        run(harmless)


def test_a_pretrained_part_in_evaluation_mode_is_told_of(recwarn):
    """As ``from_pretrained`` leaves it; a single layer, or what is frozen, is so on purpose."""

    def build(change):
        model = nn.Sequential(nn.Sequential(nn.Linear(4, 4), nn.Dropout()), nn.Linear(4, 2))
        change(model[0])
        return model

    def without_drop_out(part):
        part.eval()[1].p = 0.0

    def frozen(part):
        part.eval().requires_grad_(False)

    for change in (nn.Module.train, lambda part: part[1].eval(), frozen, without_drop_out):
        train(Single(2), partial(build, change), DATA, epochs=1)
    assert not recwarn
    with pytest.warns(UserWarning, match=r"^'0' of the model trains in evaluation mode, .* call 0.train\(\) in build"):
        train(Single(2), partial(build, nn.Module.eval), DATA, epochs=1)


def test_outputs_with_logits_are_refused_with_the_way_out():
    class Output(dict):
        logits = None

    class Named(nn.Linear):
        def forward(self, x):
            return Output(logits=super().forward(x))

    with pytest.raises(ConfigError, match=r"returns an Output; return one tensor, .* gives model\(x\).logits"):
        train(Single(2), partial(Named, 4, 2), DATA)


calls = 0


def test_a_loss_counts_the_steps_of_one_worker_wherever_it_counts():
    inner, kept, seen = 0, {"calls": 0}, set()

    def loss(outputs, targets):
        global calls
        nonlocal inner
        calls, inner, kept["calls"] = calls + 1, inner + 1, kept["calls"] + 1
        seen.add((calls, inner, kept["calls"]))
        return F.cross_entropy(outputs, targets)

    train(AllReduce(4), lambda: nn.Linear(4, 2), DATA, loss=loss, epochs=2, batch=8)
    assert (calls, inner, kept["calls"]) == (4, 4, 4)
    assert {(4, 4, 4)} < seen <= {(k, k, k) for k in range(1, 7)}  # the last in tests


NUMBERS = Data.from_arrays(X, 3 * X[:, 0] + 2, X, 3 * X[:, 0] + 2)


def test_a_loss_that_crosses_outputs_with_targets_is_refused(recwarn):
    for loss in (lambda o, t: (o - t).abs().mean(), lambda o, t: (o.squeeze(1) - t.squeeze(1)).abs().mean()):
        train(Single(1), lambda: nn.Linear(4, 1), NUMBERS, loss=loss, epochs=1)
    assert not recwarn
    with pytest.raises(ConfigError, match="broadcasts each output against every target"):
        train(Single(1), lambda: nn.Linear(4, 1), NUMBERS, loss=lambda o, t: (o.squeeze(1) - t).abs().mean())


def test_a_loss_may_want_others_than_the_metrics():
    labels = (X[:, :3] > 0).float()
    data = Data.from_arrays(X, labels, X, labels)
    final = train(Single(1), lambda: nn.Linear(4, 3), data, loss=nn.BCEWithLogitsLoss(), epochs=1).final
    assert "averaged_r2" not in final and final["averaged_objective"] == pytest.approx(final["averaged_loss"])
    share = nn.Parameter(torch.zeros(()))
    with pytest.raises(ConfigError, match="the loss has parameters of its own"):
        train(Single(1), lambda: nn.Linear(4, 2), DATA, loss=lambda o, t: F.cross_entropy(o, t) + share, epochs=1)


def test_weights_of_classes_and_other_constants_are_floats_of_32_bits():
    double = torch.eye(2, dtype=torch.float64)  # as NumPy gives it
    for loss in (nn.CrossEntropyLoss(double[0]), lambda o, t: F.cross_entropy(o @ double, t)):
        with pytest.raises(ConfigError, match="give constants, such as the weights of a loss, as float32, by .float"):
            train(Single(1), lambda: nn.Linear(4, 2), DATA, loss=loss, epochs=1)


def test_a_loss_may_change_its_targets_in_place():
    def loss(outputs, targets):
        return F.mse_loss(outputs, targets.sub_(2).div_(3))

    result = train(AllReduce(3), lambda: nn.Linear(4, 1), NUMBERS, loss=loss, epochs=1, lr=0.1)
    assert len({row["test_loss"] for row in result.rows[:3]}) == 1
    assert torch.equal(NUMBERS.test_targets[:, 0], 3 * X[:, 0] + 2)


def test_samples_that_a_loss_ignores_count_in_no_accuracy():
    """As those without a label, wherever they stand, but not those that it leaves out this time."""
    X, right = torch.randn(256, 4, generator=DRAW), lambda result: result.final["averaged_accuracy"]
    labels = (X[:, 0] > 0).long()
    known = torch.where(torch.arange(256) < 120, labels, 2)
    data = Data.from_arrays(X, known, X, known)
    result = train(AllReduce(2), lambda: nn.Linear(4, 3), data, loss=nn.CrossEntropyLoss(ignore_index=2), epochs=5)
    found = result.averaged_model()(X).argmax(1)
    assert right(result) == (found == labels)[:120].double().mean().item() > 0.9

    def hardest(outputs, targets):
        return F.cross_entropy(outputs.div_(2), targets, reduction="none").topk(8).values.mean()

    data = Data.from_arrays(X, labels, X, labels)
    result = train(AllReduce(2), lambda: nn.Linear(4, 2), data, loss=hardest, epochs=2)
    assert right(result) == (result.averaged_model()(X).argmax(1) == labels).double().mean().item()


def test_gaps_that_a_loss_passes_over_count_in_no_metric():
    values = torch.stack([X[:, 0], 5 * X[:, 1] + 1], dim=1)
    gaps = torch.rand(64, 2, generator=DRAW) < 0.3
    targets = values.masked_fill(gaps, -999)
    data = Data.from_arrays(X, targets, X, targets)

    def masked(outputs, targets):
        return (outputs - targets)[targets != -999].square().mean()

    result = train(AllReduce(2), lambda: nn.Linear(4, 2), data, loss=masked, epochs=20, lr=0.05)
    errors = [(result.averaged_model()(X) - values)[~gaps[:, k], k].detach() for k in (0, 1)]
    assert result.final["averaged_rmse"] == pytest.approx(sum(e.square().mean().sqrt().item() for e in errors) / 2)
    assert result.final["averaged_r2"] > 0.8


class Skipping(nn.Module):
    """Leaves out a layer in two of three steps."""

    steps = 0

    def __init__(self):
        super().__init__()
        torch.manual_seed(0)
        self.body, self.head = nn.Linear(4, 4), nn.Linear(4, 2)

    def forward(self, x):
        self.steps += self.training
        return self.head(self.body(x) if self.steps % 3 == 1 else x)


def test_a_momentum_waits_for_the_next_gradient():
    model = Skipping()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
    for _ in range(7):
        optimizer.zero_grad()
        F.cross_entropy(model(X), Y).backward()
        optimizer.step()
    result = train(Single(1), Skipping, DATA, epochs=7, batch=64, lr=0.1, momentum=0.9, weight_decay=0.0)
    for own, expected in zip(result.workers.modules[0].parameters(), model.parameters(), strict=True):
        torch.testing.assert_close(own, expected, rtol=0, atol=1e-6)


def test_runs_in_several_threads_are_those_of_their_seeds():
    def trained(seed):
        model = lambda: nn.Sequential(nn.Linear(4, 8), nn.Dropout(0.5), nn.Linear(8, 2))  # noqa: E731
        return train(Single(2), model, DATA, epochs=3, seed=seed).workers.parameters

    expected = [trained(seed) for seed in (0, 1)]
    with ThreadPoolExecutor(2) as pool:
        assert all(map(torch.equal, pool.map(trained, (0, 1)), expected))


def test_losses_of_probabilities_and_with_a_log_by_number_train():
    calls, log = 0, {}

    def loss(p, t):
        nonlocal calls
        value = F.binary_cross_entropy(p, F.one_hot(t, 3).float())
        log[calls] = value.item()
        calls += 1
        return value

    class Watching(nn.Sequential):
        def forward(self, x):
            h = self[0](x)
            if self.training:
                h.retain_grad()
            return self[1](h)

    data = Data.from_arrays(torch.randn(40, 4), torch.arange(40) % 3, torch.randn(20, 4), torch.arange(20) % 3)
    result = train(AllReduce(2), lambda: Watching(nn.Linear(4, 3), nn.Softmax(1)), data, loss=loss, epochs=2, lr=0.1)
    assert 0 <= result.final["averaged_accuracy"] <= 1 and len(log) > 3
