"""The comparison with the loop notices a single wrong layer, and every CPU engine passes it on random models."""

import random
from collections import Counter
from functools import partial

import pytest
import torch
from torch import nn
from torch.utils.flop_counter import FlopCounterMode

from aldsgd import DPSGD, ConfigError, Data, Settings, train
from aldsgd.engines import check
from aldsgd.engines.check import BATCHES, compare_with_loop
from aldsgd.engines.loop import Loop
from aldsgd.engines.products import Products
from aldsgd.engines.stacked import Stacked
from aldsgd.engines.unfolded.engine import Unfolded
from aldsgd.graphs import ring
from aldsgd.training import self_check
from aldsgd.training.engine_choice import count_operations
from aldsgd.training.start_run import trainer_for
from aldsgd.workers import models, virtual_workers
from aldsgd.workers.virtual_workers import Workers
from tests.helpers.fused_engine import needs_compiler


def random_batches(workers, shape, size=16):
    generator, n = torch.Generator().manual_seed(0), len(workers.modules)
    draw = partial(torch.randn, n, size, *shape, generator=generator, dtype=workers.dtype)
    return [(draw(), torch.randint(4, (n, size), generator=generator)) for _ in range(BATCHES)]


def compared(workers, batches, spoil=lambda: None):
    def step(t):
        losses = workers.compute_gradients(*batches[t], t)
        spoil()
        return losses

    return compare_with_loop(workers, batches.__getitem__, step)


def remember_passes(workers, monkeypatch):
    """Compute each pass of the check only once, since all comparisons of these workers repeat the same ones."""
    model, known = workers.modules[0], {}

    def remembered(compute):
        def once(*arguments, **options):
            inputs = [float(value.sum()) for value in arguments if torch.is_tensor(value)]
            steps = [value for value in arguments if isinstance(value, int)]
            key = compute, float(workers.parameters.double().sum()), *inputs, *steps
            if key not in known:
                result = compute(*arguments, **options)
                known[key] = result, [tensor.clone() for tensor in (workers.gradients, *model.buffers())]
            torch._foreach_copy_([workers.gradients, *model.buffers()], known[key][1])
            return known[key][0]

        return once

    monkeypatch.setattr(check, "_run_loop", remembered(check._run_loop))
    for name in ("compute_gradients", "outputs"):
        monkeypatch.setattr(workers, name, remembered(getattr(workers, name)))


@pytest.mark.long
def test_each_layer_of_the_papers_network_is_named_if_it_has_no_gradient(monkeypatch):
    workers = Workers(partial(models.resnet50_narrow, 10), range(1), 1, engine="loop")
    batches = random_batches(workers, (3, 32, 32))
    remember_passes(workers, monkeypatch)
    weights = {name: p for name, p in workers.modules[0].named_parameters() if name.endswith("weight")}
    assert len(weights) == 43 + 43 + 1
    for name, weight in weights.items():
        found = compared(workers, batches, weight.grad.zero_)
        assert found.problem and found.quantity == f"the gradient of {name}", found
    assert compared(workers, batches).problem is None


@pytest.mark.long
@pytest.mark.parametrize("engine", ["stacked", "streams", "onednn", pytest.param("fused", marks=needs_compiler)])
def test_the_engines_pass_on_the_papers_network(engine):
    workers = Workers(partial(models.resnet50_narrow, 10), range(2), 2, engine=engine)
    assert compared(workers, random_batches(workers, (3, 32, 32), size=8)).problem is None


def one_feature():
    return nn.Sequential(nn.Linear(10, 8), nn.ReLU(), nn.Linear(8, 1), nn.BatchNorm1d(1))


def test_products_with_the_wrong_weight_of_a_batchnorm_is_replaced(monkeypatch):
    inputs = torch.randn(160, 10, generator=torch.Generator().manual_seed(0))
    data = Data.from_arrays(inputs[:128], inputs[:128, 0], inputs[128:], inputs[128:, 0])
    run = partial(train, DPSGD(ring(4)), one_feature, data, epochs=2, lr=0.05, precision="float64")
    loop, normalise = run(engine="loop"), Products._normalise
    torch.testing.assert_close(run(engine="products").workers.rows, loop.workers.rows)

    def with_a_strided_weight(self, index, x):
        y = normalise(self, index, x)
        wide, _, *others = self._saved[index]
        weight = self.parameters[self.layers[index][1]]
        self._saved[index] = wide, weight.as_strided((len(weight),), (1,)), *others
        return y

    monkeypatch.setattr(Products, "_normalise", with_a_strided_weight)
    with pytest.warns(UserWarning, match="the products engine failed its self-check: the gradient of"):
        replaced = run(engine="products")
    assert replaced.workers.engine == "loop" and torch.equal(replaced.workers.rows, loop.workers.rows)


def test_a_gradient_that_the_engine_does_not_write_is_noticed():
    workers = Workers(partial(nn.Linear, 6, 4), range(3), 3, engine="vmap")
    workers.active_engine.places[1] = torch.zeros(3, 4)
    assert compared(workers, random_batches(workers, (6,))).problem.startswith("the gradient of bias differs")


def test_the_check_keeps_the_gradients_that_are_under_way_and_accepts_a_diverged_worker():
    workers = Workers(lambda: nn.Sequential(nn.Linear(6, 4), nn.BatchNorm1d(4)), range(3), 3, engine="products")
    workers.gradients.fill_(2.0)
    workers.parameters[0, 0] = torch.inf
    tensors = [workers.parameters, workers.gradients, *workers.modules[2].buffers()]
    before = [tensor.clone() for tensor in tensors]
    assert compared(workers, random_batches(workers, (6,))).problem is None
    torch.testing.assert_close(tensors, before, rtol=0, atol=0)


def random_model(seed):
    """Return a chain of layers and the shape of its input. Widths of 1 are frequent, since their views are strided."""
    draw, layers = random.Random(seed), []
    activations = [nn.ReLU, nn.ReLU, nn.Tanh, nn.Sigmoid, nn.GELU, nn.Identity, partial(nn.ReLU, inplace=True)]
    shape = (draw.choice([1, 3]), draw.randint(7, 10), draw.randint(7, 10))
    width, has_norms, has_dropout = shape[0], draw.random() < 0.6, draw.random() < 0.3
    for _ in range(draw.choice([0, 0, 1, 2])):
        inputs, width, kernel = width, draw.choice([1, 2, 5]), draw.choice([1, 2, (1, 2), 3])
        options = {"padding": draw.randint(0, 1), "stride": draw.choice([1, 1, 1, 2]), "bias": draw.random() < 0.7}
        layers.append(nn.Conv2d(inputs, width, kernel, **options))
        layers += [nn.BatchNorm2d(width, momentum=0.3)] * (has_norms and draw.random() < 0.7)
        layers.append(draw.choice([*activations, nn.ELU, nn.SiLU])())
        layers += [nn.Dropout2d(0.2)] * (has_dropout and draw.random() < 0.5)
        if len(layers) <= 4 and options["stride"] == 1:
            layers.append(draw.choice([nn.MaxPool2d(2), nn.AvgPool2d(2), nn.MaxPool2d(2, 1), nn.Identity()]))
        if min(nn.Sequential(*layers)(torch.zeros(2, *shape)).shape[2:]) < 3:
            break
    layers.append(nn.Flatten())
    width = nn.Sequential(*layers)(torch.zeros(2, *shape)).shape[1]
    for _ in range(draw.randint(0, 2)):
        inputs, width = width, draw.choice([1, 2, 7])
        layers.append(nn.Linear(inputs, width, bias=draw.random() < 0.7))
        layers += [nn.BatchNorm1d(width)] * (has_norms and draw.random() < 0.7)
        layers.append(draw.choice(activations)())
        layers += [nn.Dropout(0.3)] * (has_dropout and draw.random() < 0.5)
    return nn.Sequential(*layers, nn.Linear(width, 4)), shape


def two_steps(seed, engine):
    """Return all that the engine computes in two steps and an evaluation, with random parameters in float64."""
    n, shape = 1 + seed % 4, random_model(seed)[1]
    workers = Workers(lambda: random_model(seed)[0], range(n), n, precision="float64", engine=engine)
    workers.parameters.normal_(0, 0.5, generator=torch.Generator().manual_seed(seed))
    found = []
    for t, (inputs, labels) in enumerate(random_batches(workers, shape, size=5)[:2]):
        found += [workers.compute_gradients(inputs.clone(), labels, t), workers.gradients.clone()]
    workers.train(False)
    return [*found, workers.outputs(inputs[0]), *(list(module.buffers()) for module in workers.modules)]


@pytest.mark.long
def test_every_cpu_engine_equals_the_loop_on_random_models_in_float64():
    """The fused engine has no float64, and "compiled" takes too long. test_fused.py and test_engines.py test them."""
    runs = Counter()
    for seed in range(80):
        expected = two_steps(seed, "loop")
        for engine in ("vmap", "products", "stacked", "unfolded", "streams", "onednn"):
            try:
                found = two_steps(seed, engine)
            except ConfigError as refusal:
                assert f"the {engine} engine cannot run" in str(refusal)
                continue
            runs[engine] += 1
            torch.testing.assert_close(found, expected, rtol=1e-7, atol=1e-9, msg=f"{engine}, seed {seed}: {{}}".format)
    assert len(runs) == 6 and min(runs.values()) >= 15, runs


def convolutional():
    layers = nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.Tanh(), nn.Flatten(), nn.Linear(8 * 14 * 14, 4)
    return nn.Sequential(*layers)


@pytest.fixture
def every_model_is_large(monkeypatch):
    for module in (self_check, virtual_workers):
        monkeypatch.setattr(module, "LARGE_MODEL", 0)


def start_run(build=convolutional, **settings):
    images, labels = torch.randn(200, 3, 16, 16, generator=torch.Generator().manual_seed(0)), torch.arange(200) % 4
    data = Data.from_arrays(images[:192], labels[:192], images[192:], labels[192:])
    return trainer_for(DPSGD(ring(3)), build, data, Settings(batch=16, **settings))


@pytest.mark.usefixtures("every_model_is_large")
@pytest.mark.parametrize("engine", ["stacked", "unfolded"])
def test_the_loop_gets_a_quarter_of_the_batch_of_a_large_model(engine, monkeypatch):
    trainer, sizes, forward = start_run(engine=engine), set(), Loop.forward
    monkeypatch.setattr(Loop, "forward", lambda self, model, x: sizes.add(len(x)) or forward(self, model, x))
    assert self_check.check_passes(trainer.passes, decay=0.01) is None and sizes == {4}


@pytest.mark.usefixtures("every_model_is_large")
@pytest.mark.parametrize("worker", [0, 2])
def test_the_check_of_a_large_model_notices_a_fault_at_every_position_of_a_batch(worker, monkeypatch):
    trainer, correct = start_run(engine="unfolded"), Unfolded._gradient
    for position in range(16):

        def without_one_sample(self, i, inputs, targets, step, position=position):
            inputs = inputs.index_fill(0, torch.tensor(position), 0) if i == worker else inputs
            return correct(self, i, inputs, targets, step)

        monkeypatch.setattr(Unfolded, "_gradient", without_one_sample)
        assert "differs from the loop's" in self_check.check_passes(trainer.passes, decay=0.0)


@pytest.mark.usefixtures("every_model_is_large")
def test_the_check_of_a_large_model_notices_one_percent_in_each_tensor(monkeypatch):
    trainer, correct = start_run(engine="stacked"), Stacked.gradients
    for name, parameter in list(trainer.workers.modules[0].named_parameters())[2:]:

        def scaled(*arguments, parameter=parameter):
            losses = correct(*arguments)
            parameter.grad.mul_(1.01)
            return losses

        monkeypatch.setattr(Stacked, "gradients", scaled)
        assert self_check.check_passes(trainer.passes, decay=0.0).startswith(f"the gradient of {name} differs")


class NeedsWholeBatches(nn.Linear):
    def forward(self, x):
        return super().forward(x.reshape(16, 768))


class ChangesItsInput(nn.Linear):
    def forward(self, x):
        return super().forward(x.mul_(2).flatten(1))


@pytest.mark.parametrize(
    "build", [convolutional, *(partial(kind, 768, 4) for kind in (NeedsWholeBatches, ChangesItsInput))]
)
def test_a_run_begins_alike_if_its_model_is_tried_on_few_samples(build, request):
    expected = start_run(build).identity()
    request.getfixturevalue("every_model_is_large")
    assert start_run(build).identity() == expected


def test_a_run_that_fits_only_in_bf16_keeps_its_engine_unless_that_is_wrong(monkeypatch):
    trainer, correct = start_run(engine="stacked", precision="bf16"), Stacked.gradients
    for sign in (1, -1):

        def limited(self, inputs, *others, sign=sign):
            if self.workers.arithmetic.precision == "float32" and inputs.shape[1] > 4:
                raise torch.OutOfMemoryError
            losses = correct(self, inputs, *others)
            self.workers.gradients.mul_(sign)
            return losses

        monkeypatch.setattr(Stacked, "gradients", limited)
        monkeypatch.setitem(check.ROUNDING, "bf16", 3.0)  # which alone would excuse the wrong sign
        problem = self_check.check_passes(trainer.passes, decay=0.0)
        assert problem is None if sign == 1 else problem.startswith("the gradient of")
        assert trainer.workers.arithmetic.precision == "bf16"


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in models.NAMES if not name.startswith("wrn")])
def test_operations_are_counted_as_by_torch(name):
    has_tokens = name in models.TOKEN_MODELS
    inputs = torch.zeros(2, 8, dtype=torch.int64) if has_tokens else torch.zeros(2, 3, 8, 8)
    model = models.build(name, 10, inputs.shape[1:], vocabulary=10 if has_tokens else None)
    with FlopCounterMode(display=False) as counter:
        model(inputs)
    assert count_operations(model, inputs) == 3 * counter.get_total_flops() / 2 > 0
