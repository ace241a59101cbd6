"""Describe a network for the kernels: its layers' shapes, and where their weights lie in the packed tensors.

This module does not import Triton.
"""

from dataclasses import dataclass
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.engines.fused.structure import CHANNEL_MULTIPLE, INPUT, Unit, find_stretches
from aldsgd.engines.layers import Unsupported, padding_of, trace
from aldsgd.workers.flat_models import lent, same_modes, trainable

HEAD = (nn.AdaptiveAvgPool2d, nn.Flatten, nn.Linear)


@dataclass(frozen=True)
class Shape:
    """The sizes of a convolution from x to y. ``inputs`` and ``outputs`` count channels."""

    inputs: int
    outputs: int
    size: int
    stride: int
    pad: int
    x_height: int
    x_width: int

    @property
    def y_height(self) -> int:
        return (self.x_height + 2 * self.pad - self.size) // self.stride + 1

    @property
    def y_width(self) -> int:
        return (self.x_width + 2 * self.pad - self.size) // self.stride + 1

    @property
    def x_pixels(self) -> int:
        return self.x_height * self.x_width

    @property
    def y_pixels(self) -> int:
        return self.y_height * self.y_width

    @property
    def taps(self) -> int:
        return self.size**2

    @property
    def pointwise(self) -> bool:
        return self.size == self.stride == 1


@dataclass(frozen=True)
class Layer:
    """A unit and its place in the tensors.

    Attributes:
        channel: Its first column in the table.
        weight: The position of its first weight in the packed tensors.
        stored: Whether its value is written to memory. Otherwise its only reader normalises the convolution's output.
    """

    unit: Unit
    shape: Shape
    channel: int
    weight: int
    stored: bool


def units_of(model: nn.Module) -> tuple[tuple[Unit, ...], nn.Linear]:
    """Return the units and the last layer, or raise Unsupported unless the model is one stretch and then ``HEAD``."""
    graph = trace(model)
    with lent(model):
        if str(trace(model.eval())) != str(graph):
            raise Unsupported("a forward method that differs between training and evaluation")
    stretches, nodes = find_stretches(model, graph), list(graph.nodes)[1:-1]
    head: list[Any] = [model.get_submodule(str(node.target)) for node in nodes[-3:] if node.op == "call_module"]
    is_chain = all(node.args == (before,) for before, node in zip(nodes[-4:], list(graph.nodes)[-4:], strict=False))
    if len(stretches) != 1 or list(stretches[0].nodes) != nodes[:-3] or tuple(map(type, head)) != HEAD or not is_chain:
        raise Unsupported("a model other than convolutions with BatchNorm and ReLU, average pooling and a linear layer")
    if stretches[0].pools:
        raise Unsupported("max pooling")
    units, (pool, flatten, linear) = stretches[0].units, head
    norms: list[Any] = [model.get_submodule(unit.norm) for unit in units if unit.norm]
    if len(norms) < len(units) or len({(norm.eps, norm.momentum) for norm in norms}) > 1:
        raise Unsupported("convolutions without BatchNorm, or with different settings of it")
    if not all(norm.training for norm in norms):
        raise Unsupported("a BatchNorm that trains in evaluation mode")
    for position, unit in enumerate(units):
        as_input, as_skip = (sum(getattr(later, way) == position for later in units) for way in ("x", "skip"))
        if unit.skip == INPUT or not (unit.relu or (unit.skip is None and (as_input, as_skip) == (0, 1))):
            raise Unsupported("a convolution without ReLU that is not a shortcut")
        if as_skip > 1 or (as_skip and unit.relu and not as_input):
            raise Unsupported("a skip connection other than that of a residual block")
    if pool.output_size not in (1, (1, 1)) or (flatten.start_dim, flatten.end_dim) != (1, -1):
        raise Unsupported("pooling that is not global")
    used = [linear, *norms, *(model.get_submodule(unit.conv) for unit in units)]
    if linear.bias is None or {p for layer in used for p in layer.parameters()} != {*trainable(model)}:
        raise Unsupported("a last layer without a bias, or parameters that are frozen or unused")
    return units, linear


def _layers(model: nn.Module, units: tuple[Unit, ...], size: tuple[int, int]) -> list[Layer]:
    layers, sizes, channel, weight = list[Layer](), {INPUT: size}, 0, 0
    convolutions: dict[Unit, Any] = {unit: model.get_submodule(unit.conv) for unit in units}
    for position, (unit, conv) in enumerate(convolutions.items()):
        inputs = conv.in_channels + -conv.in_channels % CHANNEL_MULTIPLE
        pad = padding_of(conv)[0]
        shape = Shape(inputs, conv.out_channels, conv.kernel_size[0], conv.stride[0], pad, *sizes[unit.x])
        sizes[position] = shape.y_height, shape.y_width
        if unit.skip is not None and (layers[unit.skip].shape.outputs, sizes[unit.skip]) != (
            shape.outputs,
            sizes[position],
        ):
            raise Unsupported("a sum that broadcasts")
        readers = [later for later in units if position in (later.x, later.skip)]
        is_read_once = unit.skip is None and len(readers) == 1 and readers[0].x == position
        # A larger kernel reads each value many times, so it is faster to normalise it once beforehand.
        is_read_once = is_read_once and convolutions[readers[0]].kernel_size[0] == 1
        layers.append(Layer(unit, shape, channel, weight, stored=unit.relu and not is_read_once))
        channel, weight = channel + shape.outputs, weight + shape.taps * shape.inputs * shape.outputs
    return layers


class Layout:
    """The layers of ``model`` on images of this size, and the indices that pack a row of its parameters.

    An index holds positions in the row, and -1 for a zero.

    Attributes:
        channels: The number of channels of all BatchNorms.
        weights: The number of packed weights of all convolutions.
        packed: The number of packed gradients: those of the convolutions, gamma, beta, and the last layer.
        most_images: The largest batch whose activations have 32-bit positions.
        pixels: (channels,), the number of pixels per image in each channel.
        weight_index: Packs each convolution as (taps, outputs, inputs), and after all these as (taps, inputs, outputs).
        table_index: Fills the parameters' rows of the table, and zeroes the sums.
        linear: The indices of the last layer's weight and bias.
        gradient_index: Takes a row of gradients from the packed ones.
    """

    def __init__(self, model: nn.Module, size: tuple[int, int], device: torch.device):
        with same_modes(model):  # an evaluation may be the first to see images of this size
            units, linear = units_of(model.train())
        self.layers = _layers(model, units, size)
        sizes = [p.numel() for p in trainable(model)]
        parts = zip(trainable(model), torch.arange(sum(sizes)).split(sizes), strict=True)
        places: dict[Tensor, Tensor] = {p: part.view(p.shape) for p, part in parts}

        kernels, columns = list[Tensor](), list[Tensor]()
        for layer in self.layers:
            conv: Any = model.get_submodule(layer.unit.conv)
            norm: Any = model.get_submodule(layer.unit.norm)
            kernel = places[conv.weight].flatten(2).permute(2, 0, 1)
            kernels.append(F.pad(kernel, (0, layer.shape.inputs - conv.in_channels), value=-1))
            bias = torch.full((conv.out_channels,), -1) if conv.bias is None else places[conv.bias]
            columns.append(torch.stack([places[norm.weight], places[norm.bias], bias]))
        table, transposed = torch.cat(columns, dim=1), torch.cat([k.transpose(1, 2).flatten() for k in kernels])
        head = places[linear.weight], places[linear.bias]
        packed = torch.cat([transposed, table[:2].flatten(), *(part.flatten() for part in head)])
        gradient_index = torch.full((sum(sizes),), -1)
        gradient_index[packed[packed >= 0]] = torch.arange(len(packed))[packed >= 0]

        shapes = [layer.shape for layer in self.layers]
        self.eps, self.momentum = norm.eps, norm.momentum
        self.channels, self.weights, self.packed = table.shape[1], len(transposed), len(packed)
        self.most_images = 2**30 // max(max(s.x_pixels * s.inputs, s.y_pixels * s.outputs) for s in shapes)
        self.pixels = torch.cat([torch.full((s.outputs,), s.y_pixels) for s in shapes]).to(device, torch.float32)
        self.weight_index = torch.cat([*(k.flatten() for k in kernels), transposed]).to(device, torch.int32)
        self.table_index = F.pad(table, (0, 0, 4, 0), value=-1).flatten().to(device, torch.int32)
        self.linear = [part.to(device) for part in head]
        self.gradient_index = gradient_index.to(device, torch.int32)
