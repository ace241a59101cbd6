"""The built-in networks, all by name: ``build(name, classes, shape)``.

``resnet50_narrow`` and ``wrn28_10_authors`` are those of the authors' code. The others are not.

Every weight is drawn from PyTorch's global generator, with PyTorch's default initialisation except in ``GPT``, so
``torch.manual_seed(s)`` before ``build`` fixes the initial model. All work in float32 and float64.
"""

import math
from collections.abc import Callable
from functools import partial

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.support.errors import ConfigError


def _conv(inputs: int, outputs: int, kernel: int, stride: int = 1, bias: bool = True) -> nn.Conv2d:
    return nn.Conv2d(inputs, outputs, kernel, stride, padding=kernel // 2, bias=bias)


def _pool_and_classify(width: int, classes: int) -> list[nn.Module]:
    # An 8x8 average pooling at 32x32 inputs; global pooling is the same there and takes any other size.
    return [nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(width, classes)]


class Bottleneck(nn.Module):
    """1x1, 3x3, 1x1 convolutions and a shortcut: (B, inputs, H, W) -> (B, 4 width, H/stride, W/stride)."""

    def __init__(self, inputs: int, width: int, stride: int):
        super().__init__()
        outputs = 4 * width
        self.body = nn.Sequential(
            _conv(inputs, width, 1), nn.BatchNorm2d(width), nn.ReLU(inplace=True),
            _conv(width, width, 3, stride), nn.BatchNorm2d(width), nn.ReLU(inplace=True),
            _conv(width, outputs, 1), nn.BatchNorm2d(outputs),
        )  # fmt: skip
        self.shortcut = nn.Identity()
        if stride != 1 or inputs != outputs:
            self.shortcut = nn.Sequential(_conv(inputs, outputs, 1, stride), nn.BatchNorm2d(outputs))

    def forward(self, x: Tensor) -> Tensor:
        return torch.relu(self.body(x) + self.shortcut(x))


def resnet50_narrow(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """The paper's "ResNet-50": a narrow bottleneck network, 545,930 parameters at 10 classes and 3 channels.

    A 3x3 convolution to 16 channels; bottleneck stages of base widths 16, 32, 64 (expansion 4) with 3, 4 and
    6 blocks, stride 2 at stages two and three; average pooling; linear. Every convolution has a bias, and the
    shortcut of each stage's first block is a 1x1 convolution with BatchNorm: without that BatchNorm the count
    would be 545,034. Source: the authors' code.

    As in that code, the 3x3 convolution of a block carries the stride, and the weights have PyTorch's default
    initialisation.
    """
    layers: list[nn.Module] = [_conv(shape[0], 16, 3), nn.BatchNorm2d(16), nn.ReLU(inplace=True)]
    inputs = 16
    for width, blocks, stride in ((16, 3, 1), (32, 4, 2), (64, 6, 2)):
        for block in range(blocks):
            layers.append(Bottleneck(inputs, width, stride if block == 0 else 1))
            inputs = 4 * width
    return nn.Sequential(*layers, *_pool_and_classify(inputs, classes))


class WideBlock(nn.Module):
    """Pre-activation, two 3x3 convolutions: (B, inputs, H, W) -> (B, width, H/stride, W/stride)."""

    def __init__(self, inputs: int, width: int, stride: int, *, stride_on_second: bool = False):
        super().__init__()
        first, second = (1, stride) if stride_on_second else (stride, 1)
        self.body = nn.Sequential(
            nn.BatchNorm2d(inputs), nn.ReLU(inplace=True), _conv(inputs, width, 3, first),
            nn.BatchNorm2d(width), nn.ReLU(inplace=True), _conv(width, width, 3, second),
        )  # fmt: skip
        self.shortcut = nn.Identity()
        if stride != 1 or inputs != width:
            self.shortcut = _conv(inputs, width, 1, stride)

    def forward(self, x: Tensor) -> Tensor:
        return self.body(x) + self.shortcut(x)


def wrn28_10(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """Wide ResNet 28-10 (Zagoruyko and Komodakis 2016), dropout 0: 36,546,980 parameters at 100 classes.

    Every convolution has a bias, those of the shortcuts too: the usual network without biases has 36,536,884.
    Shortcuts have no BatchNorm and take the block's raw input. A block's first convolution has the stride, as
    in the publication.
    """
    return _wide_resnet(classes, shape, stride_on_second=False, last_momentum=0.1)


def wrn28_10_authors(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """The WRN-28-10 of the authors' code, with the same parameters as ``wrn28_10`` but other outputs.

    A block's second convolution has the stride, and the last BatchNorm has the momentum 0.9. The weights have
    PyTorch's default initialisation, because that code never calls its own.
    """
    return _wide_resnet(classes, shape, stride_on_second=True, last_momentum=0.9)


def _wide_resnet(
    classes: int, shape: tuple[int, int, int], *, stride_on_second: bool, last_momentum: float
) -> nn.Module:
    layers: list[nn.Module] = [_conv(shape[0], 16, 3)]
    inputs = 16
    for width, stride in ((160, 1), (320, 2), (640, 2)):
        for block in range(4):
            layers.append(WideBlock(inputs, width, stride if block == 0 else 1, stride_on_second=stride_on_second))
            inputs = width
    layers += [nn.BatchNorm2d(inputs, momentum=last_momentum), nn.ReLU(inplace=True)]
    return nn.Sequential(*layers, *_pool_and_classify(inputs, classes))


def vgg16_bn(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """VGG-16 with BatchNorm for small images: 13 3x3 convolutions and one linear layer, 14,728,266 parameters
    at 10 classes.

    The usual CIFAR form of Simonyan and Zisserman 2015 (configuration D) without the two 4096-wide layers.
    The poolings round up, which changes nothing at 32x32 and lets smaller images through.

    It is not the VGG-16 of the authors' code, which ends in three linear layers with dropout, and draws its
    convolutions from He's normal distribution.
    """
    layers: list[nn.Module] = []
    inputs = shape[0]
    for widths in ((64, 64), (128, 128), (256,) * 3, (512,) * 3, (512,) * 3):
        for width in widths:
            layers += [_conv(inputs, width, 3), nn.BatchNorm2d(width), nn.ReLU(inplace=True)]
            inputs = width
        layers.append(nn.MaxPool2d(2, ceil_mode=True))
    return nn.Sequential(*layers, *_pool_and_classify(inputs, classes))


def _groups(channels: int) -> nn.Module:
    """GroupNorm with four channels a group."""
    return nn.GroupNorm(channels // 4, channels)


class BasicBlock(nn.Module):
    """Two 3x3 convolutions and a shortcut: (B, inputs, H, W) -> (B, width, H/stride, W/stride)."""

    def __init__(self, inputs: int, width: int, stride: int, norm: Callable[[int], nn.Module] = nn.BatchNorm2d):
        super().__init__()
        self.body = nn.Sequential(
            _conv(inputs, width, 3, stride, bias=False), norm(width), nn.ReLU(inplace=True),
            _conv(width, width, 3, bias=False), norm(width),
        )  # fmt: skip
        self.shortcut = nn.Identity()
        if stride != 1 or inputs != width:
            self.shortcut = nn.Sequential(_conv(inputs, width, 1, stride, bias=False), norm(width))

    def forward(self, x: Tensor) -> Tensor:
        return torch.relu(self.body(x) + self.shortcut(x))


def resnet_small(
    classes: int, shape: tuple[int, int, int] = (3, 32, 32), norm: Callable[[int], nn.Module] = nn.BatchNorm2d
) -> nn.Module:
    """An eight-layer ResNet for CPUs: 78,042 parameters at 10 classes and 3 channels. Not in the paper.

    Widths 16, 32, 64 with one block each. The stem already halves the image, since most of the cost of a
    small ResNet is in its full-size feature maps.
    """
    return nn.Sequential(
        _conv(shape[0], 16, 3, stride=2, bias=False), norm(16), nn.ReLU(inplace=True),
        BasicBlock(16, 16, 1, norm), BasicBlock(16, 32, 2, norm), BasicBlock(32, 64, 2, norm),
        *_pool_and_classify(64, classes),
    )  # fmt: skip


def resnet_small_gn(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """``resnet_small`` with GroupNorm (Wu and He 2018), four channels a group, in place of BatchNorm: as many
    parameters, and no statistics that a tested model would have to be given."""
    return resnet_small(classes, shape, _groups)


def cnn(classes: int, shape: tuple[int, int, int] = (3, 32, 32)) -> nn.Module:
    """Three 3x3 convolutions of stride 2 with BatchNorm: 24,346 parameters at 10 classes and 3 channels. Not in the
    paper.

    Widths 16, 32, 64. Fewer layers than ``resnet_small`` and so fewer calls, which cost much of a step at batch 16 on a
    CPU: for experiments of many runs.
    """
    layers: list[nn.Module] = []
    inputs = shape[0]
    for width in (16, 32, 64):
        layers += [_conv(inputs, width, 3, stride=2, bias=False), nn.BatchNorm2d(width), nn.ReLU(inplace=True)]
        inputs = width
    return nn.Sequential(*layers, *_pool_and_classify(inputs, classes))


def mlp(classes: int, shape: tuple[int, ...] = (1, 8, 8)) -> nn.Module:
    """One hidden layer of 128 ReLU units: 64-128-10 on the digits. Takes any shape, flattened."""
    return nn.Sequential(nn.Flatten(), nn.Linear(math.prod(shape), 128), nn.ReLU(), nn.Linear(128, classes))


def mlp_narrow(classes: int, shape: tuple[int, ...] = (1, 8, 8)) -> nn.Module:
    """The same with 16 units: the whole network of workers stays in a core's cache."""
    return nn.Sequential(nn.Flatten(), nn.Linear(math.prod(shape), 16), nn.ReLU(), nn.Linear(16, classes))


def logistic(classes: int, shape: tuple[int, ...] = (1, 8, 8)) -> nn.Module:
    """Multinomial logistic regression: one linear layer on the flattened input. Takes any shape."""
    return nn.Sequential(nn.Flatten(), nn.Linear(math.prod(shape), classes))


class GRU(nn.Module):
    """Small, for characters or words: an embedding, one GRU, and scores at every place, (B, T) -> (B, T, outputs).

    ``pooled``: scores of the whole sequence instead, (B, outputs), from the mean over places.
    """

    def __init__(self, outputs: int, vocabulary: int, pooled: bool, width: int = 64):
        super().__init__()
        self.embedding, self.pooled = nn.Embedding(vocabulary, width), pooled
        self.recurrent, self.scores = nn.GRU(width, width, batch_first=True), nn.Linear(width, outputs)

    def forward(self, x: Tensor) -> Tensor:
        states = self.recurrent(self.embedding(x))[0]
        return self.scores(states.mean(dim=1) if self.pooled else states)


class Attending(nn.Module):
    """Causal self-attention and an MLP, each on normalised inputs and added to them: (B, T, width) -> the same."""

    def __init__(self, width: int, heads: int):
        super().__init__()
        self.heads, self.norm = heads, nn.LayerNorm(width)
        self.asked, self.joined = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.mlp = nn.Sequential(
            nn.LayerNorm(width), nn.Linear(width, 4 * width), nn.GELU(), nn.Linear(4 * width, width)
        )

    def forward(self, x: Tensor) -> Tensor:
        # Queries, keys and values, each (B, heads, T, width / heads).
        parts = self.asked(self.norm(x)).unflatten(-1, (3, self.heads, -1)).permute(2, 0, 3, 1, 4)
        seen = F.scaled_dot_product_attention(*parts, is_causal=True)
        x = x + self.joined(seen.transpose(1, 2).flatten(2))
        return x + self.mlp(x)


class GPT(nn.Module):
    """A small GPT (Radford et al. 2019) in the shape that nanoGPT has for CPUs: (B, T) -> (B, T, outputs), T up to
    ``places``; 818,176 parameters for 65 characters and 64 places.

    Weights are normal with deviation 0.02, smaller where a layer adds to what others gave, and biases zero, as in
    GPT-2. Without dropout, and with a last layer of its own where GPT-2 uses the embedding twice. ``pooled``: as in
    ``GRU``.
    """

    def __init__(self, outputs: int, vocabulary: int, places: int, pooled: bool, width=128, layers=4, heads=4):
        super().__init__()
        self.tokens, self.places, self.pooled = nn.Embedding(vocabulary, width), nn.Embedding(places, width), pooled
        self.blocks = nn.Sequential(*(Attending(width, heads) for _ in range(layers)), nn.LayerNorm(width))
        self.scores = nn.Linear(width, outputs, bias=False)
        for name, p in self.named_parameters():
            if p.ndim > 1:
                adds = name.endswith(("joined.weight", "mlp.3.weight"))
                nn.init.normal_(p, std=0.02 / math.sqrt(2 * layers) if adds else 0.02)
            elif name.endswith("bias"):
                nn.init.zeros_(p)

    def forward(self, x: Tensor) -> Tensor:
        states = self.blocks(self.tokens(x) + self.places.weight[: x.shape[1]])
        return self.scores(states.mean(dim=1) if self.pooled else states)


_IMAGE_MODELS: dict[str, Callable[..., nn.Module]] = {
    "resnet50_narrow": resnet50_narrow, "wrn28_10": wrn28_10, "wrn28_10_authors": wrn28_10_authors,
    "vgg16_bn": vgg16_bn, "resnet_small": resnet_small, "resnet_small_gn": resnet_small_gn, "cnn": cnn,
}  # fmt: skip
_FLAT_MODELS: dict[str, Callable[..., nn.Module]] = {"mlp": mlp, "mlp_narrow": mlp_narrow, "logistic": logistic}
TOKEN_MODELS = ("gru", "gpt")
NAMES = (*_IMAGE_MODELS, *_FLAT_MODELS, *TOKEN_MODELS)


def for_data(name: str, data: Data) -> Callable[[], nn.Module]:
    """What makes the model ``name`` for a data set, as ``build`` does."""
    return partial(build, name, data.outputs, data.shape, data.task, data.vocabulary)


def build(name: str, outputs: int, shape: tuple[int, ...], task="classification", vocabulary=None) -> nn.Module:
    """The model ``name`` (one of ``NAMES``), in training mode: inputs (B, *shape), outputs (B, outputs).

    ``shape`` is (channels, height, width) for the convolutional models, any for ``mlp`` and ``logistic``; ``gru`` and
    ``gpt`` take tokens (B, T) below ``vocabulary`` and, for the task "tokens", give (B, T, outputs). Raises ConfigError
    for an unknown name, a classifier of fewer than two classes, or a shape the model cannot take.
    """
    if name not in NAMES:
        raise ConfigError(f"unknown model {name!r}: choose one of {', '.join(NAMES)}, or your own as module:function")
    if outputs < 2 and task != "regression":
        raise ConfigError(f"a classifier needs at least 2 classes, not {outputs}: check the labels")
    shape = tuple(shape)
    if not shape or any(size < 1 for size in shape):
        raise ConfigError(f"input shape {shape} is empty: give the shape of one sample, such as (3, 32, 32)")
    if (name in TOKEN_MODELS) != (vocabulary is not None):
        known = " or ".join(TOKEN_MODELS)
        way = "" if vocabulary is None else "; integers are tokens, so give features as floats"
        raise ConfigError(f"model {name} does not fit these inputs: use {known} for tokens, and only for them{way}")
    if name == "gru":
        return GRU(outputs, vocabulary, pooled=task != "tokens")
    if name == "gpt":
        return GPT(outputs, vocabulary, shape[0], pooled=task != "tokens")
    if name in _FLAT_MODELS:
        return _FLAT_MODELS[name](outputs, shape)
    if len(shape) != 3:
        raise ConfigError(
            f"model {name} needs images of shape (channels, height, width), not {shape}: "
            f"use {' or '.join(_FLAT_MODELS)} for feature vectors"
        )
    return _IMAGE_MODELS[name](outputs, shape)
