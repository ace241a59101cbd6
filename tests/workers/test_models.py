"""The models: counts of the paper, shapes, reproducible initialisation, float64."""

import math

import numpy as np
import pytest
import torch
from torch import nn

from aldsgd.support.choices import NORMALISED
from aldsgd.support.errors import ConfigError
from aldsgd.workers.models import GPT, TOKEN_MODELS, build
from aldsgd.workers.models import NAMES as ALL

NAMES = tuple(name for name in ALL if name not in TOKEN_MODELS)
SMALL = ("mlp", "logistic", "resnet_small", "resnet_small_gn", "cnn")


@pytest.mark.parametrize(
    ("name", "classes", "shape", "count"),
    [
        ("resnet50_narrow", 10, (3, 32, 32), 545_930),
        ("wrn28_10", 100, (3, 32, 32), 36_546_980),
        ("vgg16_bn", 10, (3, 32, 32), 14_728_266),
        ("resnet_small", 10, (3, 32, 32), 78_042),
        ("resnet_small_gn", 10, (3, 32, 32), 78_042),
        ("cnn", 10, (3, 32, 32), 24_346),
        ("mlp", 10, (1, 8, 8), 64 * 128 + 128 + 128 * 10 + 10),
        ("logistic", 10, (1, 8, 8), 650),
        ("mlp_narrow", 10, (1, 28, 28), 12730),
    ],
)
def test_parameter_counts(name, classes, shape, count):
    assert sum(p.numel() for p in build(name, classes, shape).parameters()) == count


@pytest.mark.parametrize("name", ["resnet50_narrow", "wrn28_10"])
def test_paper_models_have_a_bias_in_every_convolution_and_pool_over_8x8(name):
    model = build(name, 10, (3, 32, 32))
    convolutions = [m for m in model.modules() if isinstance(m, nn.Conv2d)]
    assert all(m.bias is not None for m in convolutions)
    assert sum(m.kernel_size == (3, 3) for m in convolutions) == {"resnet50_narrow": 1 + 13, "wrn28_10": 1 + 24}[name]
    seen = []
    pool = next(m for m in model.modules() if isinstance(m, nn.AdaptiveAvgPool2d))
    pool.register_forward_hook(lambda _, inputs, __: seen.append(tuple(inputs[0].shape[1:])))
    model(torch.randn(1, 3, 32, 32))
    assert seen == [(256 if name == "resnet50_narrow" else 640, 8, 8)]


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "shape"),
    [(name, (3, 32, 32)) for name in NAMES]
    + [(name, shape) for name in SMALL for shape in ((1, 8, 8), (1, 28, 28))]
    + [(name, shape) for name in ("resnet50_narrow", "vgg16_bn") for shape in ((1, 8, 8), (1, 28, 28))]
    + [("mlp", (7,)), ("logistic", (7,))],
)
def test_forward_shapes_and_a_gradient_for_every_parameter(name, shape):
    torch.manual_seed(0)
    model = build(name, 7, shape)
    out = model(torch.randn(2, *shape))
    assert out.shape == (2, 7)
    assert model.training
    assert any(isinstance(layer, nn.BatchNorm2d) for layer in model.modules()) == (name in NORMALISED)
    nn.functional.cross_entropy(out, torch.tensor([0, 6])).backward()
    assert all(p.grad is not None and bool(torch.isfinite(p.grad).all()) for p in model.parameters())


@pytest.mark.parametrize("name", [name for name in NAMES if not name.startswith(("wrn", "vgg"))])
def test_the_global_seed_fixes_the_initial_model(name):
    def flat(seed):
        torch.manual_seed(seed)
        return nn.utils.parameters_to_vector(build(name, 10, (3, 32, 32)).parameters())

    assert torch.equal(flat(5), flat(5))
    assert not torch.equal(flat(5), flat(6))


@pytest.mark.parametrize("name", [name for name in NAMES if not name.startswith(("wrn", "vgg"))])
def test_float64_agrees_with_float32(name):
    torch.manual_seed(0)
    single = build(name, 10, (3, 16, 16))
    double = build(name, 10, (3, 16, 16)).double()
    double.load_state_dict(single.state_dict())
    x = torch.randn(4, 3, 16, 16)
    out = double(x.double())
    assert out.dtype == torch.float64
    torch.testing.assert_close(single(x).double(), out, rtol=1e-3, atol=1e-3)


@pytest.mark.parametrize(("task", "shape"), [("classification", (3, 5)), ("tokens", (3, 7, 5)), ("regression", (3, 5))])
@pytest.mark.parametrize("name", TOKEN_MODELS)
def test_models_of_tokens_give_what_the_task_needs(name, task, shape):
    torch.manual_seed(0)
    model = build(name, 5, (7,), task, vocabulary=11)
    out = model(torch.randint(11, (3, 7)))
    assert out.shape == shape
    out.sum().backward()
    assert all(p.grad is not None for p in model.parameters())


@pytest.mark.parametrize("name", TOKEN_MODELS)
def test_scores_of_a_token_do_not_see_what_follows(name):
    model = build(name, 5, (7,), "tokens", vocabulary=5).double()
    tokens = torch.randint(5, (1, 7))
    changed = tokens.clone()
    changed[0, 4:] = (changed[0, 4:] + 1) % 5
    one, two = model(tokens), model(changed)
    torch.testing.assert_close(one[:, :4], two[:, :4], rtol=0, atol=1e-12)
    assert (one[:, 4:] - two[:, 4:]).abs().amin(dim=(0, 2)).min() > 0


def test_the_gpt_is_that_of_its_equations():
    """Scores of the last place, place after place and head after head, in NumPy."""
    model = build("gpt", 5, (6,), "tokens", vocabulary=5).double()
    tokens = torch.randint(5, (6,))
    found = {name: p.detach().numpy() for name, p in model.named_parameters()}

    def normal(x, name):
        scaled = (x - x.mean(-1, keepdims=True)) / np.sqrt(x.var(-1, keepdims=True) + 1e-5)
        return scaled * found[f"{name}.weight"] + found[f"{name}.bias"]

    def linear(x, name):
        return x @ found[f"{name}.weight"].T + found[f"{name}.bias"]

    x = found["tokens.weight"][tokens] + found["places.weight"]
    for block in (f"blocks.{i}" for i in range(4)):
        queries, keys, values = np.split(linear(normal(x, f"{block}.norm"), f"{block}.asked"), 3, axis=1)
        seen = np.zeros_like(x)
        for t in range(6):
            for head in (slice(32 * h, 32 * h + 32) for h in range(4)):
                weights = np.exp(keys[: t + 1, head] @ queries[t, head] / np.sqrt(32))
                seen[t, head] = weights @ values[: t + 1, head] / weights.sum()
        x = x + linear(seen, f"{block}.joined")
        hidden = linear(normal(x, f"{block}.mlp.0"), f"{block}.mlp.1")
        x = x + linear(hidden * (1 + np.vectorize(math.erf)(hidden / np.sqrt(2))) / 2, f"{block}.mlp.3")
    expected = normal(x, "blocks.4") @ found["scores.weight"].T
    np.testing.assert_allclose(model(tokens[None])[0].detach().numpy(), expected, rtol=0, atol=1e-12)


def test_the_gpt_has_the_parameters_that_its_docstring_counts():
    count = sum(p.numel() for p in build("gpt", 65, (64,), "tokens", vocabulary=65).parameters())
    assert f"{count:,} parameters" in " ".join(GPT.__doc__.split())


def test_regression_has_one_output_where_a_classifier_needs_two():
    assert build("mlp", 1, (4,), "regression")(torch.zeros(3, 4)).shape == (3, 1)


@pytest.mark.parametrize("arguments", [("mlp", 5, (7,), "tokens", 9), ("gru", 5, (7,), "tokens", None)])
def test_models_and_inputs_that_do_not_fit(arguments):
    with pytest.raises(ConfigError, match="use gru or gpt for tokens"):
        build(*arguments)


@pytest.mark.parametrize(
    ("name", "classes", "shape", "words"),
    [
        ("resnet50", 10, (3, 32, 32), "resnet50_narrow"),
        ("mlp", 1, (3, 32, 32), "at least 2 classes"),
        ("resnet_small", 10, (64,), "mlp"),
        ("logistic", 10, (), "empty"),
        ("mlp", 10, (1, 0, 8), "empty"),
    ],
)
def test_bad_requests_say_what_to_do(name, classes, shape, words):
    with pytest.raises(ConfigError, match=words):
        build(name, classes, shape)


@pytest.mark.long
@pytest.mark.parametrize(
    "name, in_training, in_evaluation",
    [
        # Recorded from Wide_ResNet(28, 10, 0, 100) of the authors' code at commit 6da2baa, under the same seed.
        ("wrn28_10_authors", [0.1774, 0.2822, 0.2789, 0.3410], [0.0011, 0.2281, 0.0586, 0.3171]),
        ("wrn28_10", [0.1764, 0.2435, 0.2880, 0.3549], [0.0431, 0.0155, 0.0043, 0.0840]),
    ],
)
@torch.no_grad()
def test_the_wide_resnets_give_their_recorded_outputs(name, in_training, in_evaluation):
    torch.manual_seed(0)
    model = build(name, 100, (3, 32, 32))
    images = torch.arange(2 * 3 * 32 * 32.0).square().remainder(251).view(2, 3, 32, 32) / 125 - 1
    assert model(images)[0, :4].tolist() == pytest.approx(in_training, abs=2e-4)
    assert model.eval()(images)[0, :4].tolist() == pytest.approx(in_evaluation, abs=2e-4)
