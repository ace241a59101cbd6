"""One forward and backward pass of several workers through the kernels."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any

import torch
import triton
from torch import Tensor

from aldsgd.engines.fused.structure import INPUT
from aldsgd.engines.gpu import backward, forward, kernels, tiles
from aldsgd.engines.gpu.kernels import ABSENT, NORMED, PER_IMAGE, PLAIN, RECTIFIED
from aldsgd.engines.gpu.layout import Layer, Layout, Shape

#: The type of the stored activations and packed weights in each precision.
DTYPES = {"float32": torch.float32, "tf32": torch.float32, "bf16": torch.bfloat16}
GATHER_BLOCK = 1024

#: A tensor, and the constant of ``kernels`` that says how to read it.
Reading = tuple[Tensor, Any]


@dataclass(frozen=True)
class Net:
    """The constants that all kernels of a network share. With ``split``, a product in float32 is three in TF32."""

    channels: int
    weights: int
    eps: float
    split: bool

    @property
    def packed_weights(self) -> int:
        return self.weights * (4 if self.split else 2)


class Pass:
    """The passes of several workers' convolutional layers.

    Args:
        layout: The network.
        parameters: The models (w, P).
        images: Their batches (w, b, channels, height, width).
        precision: A key of ``DTYPES``.
        statistics: To evaluate instead of training, the running means and variances (w, channels).
        compile_only: Whether the kernels are compiled instead of launched.

    Attributes:
        table: (w, rows, channels), as ``aldsgd.engines.gpu.kernels`` describes it.
        raw: The output of each convolution.
        value: The output of each stored unit, and the images.
        g: The gradient of each unit before its ReLU.
    """

    def __init__(
        self,
        layout: Layout,
        parameters: Tensor,
        images: Tensor,
        precision: str,
        statistics: tuple[Tensor, Tensor] | None = None,
        *,
        compile_only: bool = False,
    ):
        self.layout, self.layers, self.precision = layout, layout.layers, precision
        self.training, self.compile_only = statistics is None, compile_only
        (self.workers, self.images), self.device = images.shape[:2], parameters.device
        self.hopper = parameters.is_cuda and torch.cuda.get_device_capability(self.device)[0] == 9
        self.net = Net(layout.channels, layout.weights, layout.eps, split=precision == "float32")
        self.weights = self._empty(self.net.packed_weights)
        self.gather(parameters, layout.weight_index, self.weights, split=self.net.split)
        self.table = parameters.new_empty(self.workers, kernels.ROWS.value, layout.channels)
        self.gather(parameters, layout.table_index, self.table)
        if statistics is not None:
            mean = statistics[0] - self.table[:, kernels.BIAS.value]
            self.table[:, kernels.SUM.value], self.table[:, kernels.SQUARES.value] = mean, statistics[1] + mean * mean
        padded = self._empty(self.images, *images.shape[3:], self.layers[0].shape.inputs).zero_()
        padded[..., : images.shape[2]] = images.movedim(2, -1)
        self.raw: dict[int, Tensor] = {}
        self.value = {INPUT: padded}
        self.g: dict[int, Tensor] = {}
        self._read_aside: list[Tensor] = []

    def forward(self) -> Tensor:
        """Return the features (w, b, channels) after the pooling."""
        for position, layer in enumerate(self.layers):
            self._convolve(position, layer)
            if layer.stored and not self._joins(position + 1):
                self._activate(position, layer)
            if not self.training:
                self._free_unread(position)
        last = self.value[len(self.layers) - 1]
        return last.view(self.workers, self.images, -1, last.shape[-1]).mean(2, dtype=torch.float32)

    def backward(self, pooled: Tensor, out: Tensor, aside: Callable[[], AbstractContextManager]) -> None:
        """Add the convolutions' gradients to ``out`` (w, packed), given the gradient of the features.

        Nothing in this pass reads the gradients of the weights, so their kernels run in the context ``aside``.
        """
        layers, last = self.layers, len(self.layers) - 1
        self.g[last] = self._input_gradient(last, None, (pooled, ABSENT), (pooled, PER_IMAGE), completes=True)
        incomplete: dict[int, Tensor] = {}
        for position, layer in reversed(list(enumerate(layers))):
            unit, g = layer.unit, self.g[position]
            if unit.skip is not None:
                (incomplete if layers[unit.skip].stored else self.g)[unit.skip] = g
            # A larger kernel reads each value many times, so BatchNorm's backward pass is computed once before it.
            dy = (self._norm_gradient(position, layer), PLAIN) if layer.shape.size > 1 else (g, NORMED)
            with aside():
                self._weight_gradient(position, layer, dy, out)
            if unit.x != INPUT:
                earlier = (incomplete[unit.x], PLAIN) if unit.x in incomplete else (g, ABSENT)
                completes = all(other.unit.x != unit.x for other in layers[:position])
                gradient = self._input_gradient(unit.x, position, dy, earlier, completes=completes)
                (self.g if completes else incomplete)[unit.x] = gradient

    def gather(self, source: Tensor, index: Tensor, target: Tensor, *, split: bool = False) -> None:
        """Fill each row of ``target`` with the entries of that row of ``source`` which an index of the layout names."""
        arguments = source, index, target, source.stride(0), len(index)
        self._run(kernels.gather, triton.cdiv(len(index), GATHER_BLOCK), *arguments, SPLIT=split, BLOCK=GATHER_BLOCK)

    def _run(self, kernel: Any, programs: int, *arguments: Any, **constants: Any) -> None:
        grid = programs, self.workers
        kernel.run(*arguments, **constants, grid=grid, warmup=self.compile_only, enable_fp_fusion=True)

    def _launch(self, kernel: Any, shape: Shape, *arguments: Any, **constants: Any) -> None:
        name = kernel.fn.__name__
        tile = tiles.tile_of(name, shape, self.precision, hopper=self.hopper)
        programs = tiles.count_programs(name, shape, tile, self.images)
        self._run(kernel, programs, *arguments, NET=self.net, **constants, **tile)

    def _empty(self, *shape: int) -> Tensor:
        return torch.empty(self.workers, *shape, dtype=DTYPES[self.precision], device=self.device)

    def _pixels(self, position: int) -> int:
        return self.images * self.layers[position].shape.y_pixels

    def _share(self, position: int) -> float:
        return 1 / self._pixels(position) if self.training else 1.0

    def _columns(self, *positions: int | None) -> list[Tensor]:
        """Return the columns of the table from each of these units on. For None, the kernel needs any pointer."""
        return [self.table[:, :, self.layers[position or 0].channel :] for position in positions]

    def _reading(self, position: int, otherwise: Any) -> Reading:
        """Return the tensor from which a unit's value is read, and how."""
        return (self.value[position], PLAIN) if position in self.value else (self.raw[position], otherwise)

    def _joins(self, position: int) -> bool:
        """Return whether this layer's kernel also adds the skip connection of the layer before, and stores the sum."""
        if not 0 < position < len(self.layers):
            return False
        before, layer = self.layers[position - 1 : position + 1]
        return layer.shape.pointwise and layer.unit.x == position - 1 and before.unit.skip is not None

    def _free_unread(self, position: int) -> None:
        """Drop the activations that an evaluation no longer needs after this layer."""
        needed = {position, self.layers[position].unit.skip}
        needed.update(each for later in self.layers[position + 1 :] for each in (later.unit.x, later.unit.skip))
        for tensors in (self.raw, self.value):
            for unread in tensors.keys() - needed:
                del tensors[unread]

    def _convolve(self, position: int, layer: Layer) -> None:
        source, shape = layer.unit.x, layer.shape
        x, read_x = self._reading(source, RECTIFIED)
        skip = self.layers[source].unit.skip if self._joins(position) else None
        x_skip, read_skip = (x, ABSENT) if skip is None else self._reading(skip, NORMED)
        if skip is not None:
            self.value[source] = torch.empty_like(x)
        y = self.raw[position] = self._empty(self._pixels(position), shape.outputs)
        tensors = x, x_skip, self.value.get(source, x), self.weights[:, layer.weight :], y
        numbers = self.images, self._share(source), int(self.training)
        arguments = *tensors, *self._columns(source, skip, position), *numbers
        self._launch(forward.convolve, shape, *arguments, S=shape, READ_X=read_x, READ_X_SKIP=read_skip)

    def _activate(self, position: int, layer: Layer) -> None:
        y, shape = self.raw[position], layer.shape
        skip, read_skip = (y, ABSENT) if layer.unit.skip is None else self._reading(layer.unit.skip, NORMED)
        out = self.value[position] = torch.empty_like(y)
        numbers = self._pixels(position), self._share(position)
        arguments = y, skip, out, *self._columns(position, layer.unit.skip), *numbers
        self._launch(forward.activate, shape, *arguments, CHANNELS=shape.outputs, READ_SKIP=read_skip)

    def _norm_gradient(self, position: int, layer: Layer) -> Tensor:
        out = torch.empty_like(self.g[position])
        self._read_aside.append(out)  # its memory must not be reused before the other stream has read it
        numbers = self._pixels(position), self._share(position)
        arguments = self.g[position], self.raw[position], out, *self._columns(position), *numbers
        self._launch(backward.norm_gradient, layer.shape, *arguments, CHANNELS=layer.shape.outputs)
        return out

    def _weight_gradient(self, position: int, layer: Layer, dy: Reading, out: Tensor) -> None:
        x, read_x = self._reading(layer.unit.x, RECTIFIED)
        tensors = dy[0], self.raw[position], x, out[:, layer.weight :]
        numbers = self.images, out.stride(0), self._share(position), self._share(layer.unit.x)
        arguments = *tensors, *self._columns(position, layer.unit.x), *numbers
        self._launch(backward.weight_gradient, layer.shape, *arguments, S=layer.shape, READ_G=dy[1], READ_X=read_x)

    def _input_gradient(
        self, target: int, reader: int | None, dy: Reading, earlier: Reading, *, completes: bool
    ) -> Tensor:
        """Return ``earlier`` plus the part of the gradient of unit ``target`` that comes from the unit ``reader``."""
        raw, own, skip = self.raw[target], self.layers[target].shape, self.layers[target].unit.skip
        if reader is None:  # the pooling reads it
            reader, shape = target, Shape(own.outputs, own.outputs, 1, 1, 0, own.y_height, own.y_width)
        else:
            shape = self.layers[reader].shape
        x, read_x = (raw, RECTIFIED) if skip is None else (self.value[target], PLAIN)
        x_skip, read_skip = raw, ABSENT
        if completes and skip is not None and not self.layers[skip].stored:
            x_skip, read_skip = self.raw[skip], NORMED
        out = torch.empty_like(raw)
        weights = self.weights[:, self.layout.weights + self.layers[reader].weight :]
        tensors = dy[0], self.raw[reader], weights, earlier[0], x, raw, x_skip, out
        numbers = self.images, self._share(reader), self._share(target)
        self._launch(
            backward.input_gradient,
            shape,
            *tensors,
            *self._columns(reader, target, skip),
            *numbers,
            S=shape,
            READ_G=dy[1],
            READ_EARLIER=earlier[1],
            READ_X=read_x if completes else ABSENT,
            READ_X_SKIP=read_skip,
        )
        return out
