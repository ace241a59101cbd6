"""Run a list of units through the compiled library. The models of all workers take turns with the same activations."""

import ctypes
import struct
from collections.abc import Sequence
from functools import partial
from typing import cast

import torch
from torch import Tensor, nn

from aldsgd.engines.fused.memory import Arena, Buffer
from aldsgd.engines.fused.structure import INPUT, Unit
from aldsgd.engines.layers import padding_of
from aldsgd.support.errors import ConfigError

#: The convolution and the BatchNorm, if any, of each unit in one worker's model.
Layers = Sequence[tuple[nn.Conv2d, nn.BatchNorm2d | None]]
#: (height, width, channels) of one image or activation.
Shape = tuple[int, int, int]

#: ``struct Parameters`` of csrc/unit.h: nine pointers and two doubles.
PARAMETERS = struct.Struct("9P2d")
#: In evaluation, this many images go through all units together, so that their activations stay in the cache.
INFERENCE_CHUNK = 8
#: Every chunk reads all the weights. If these are more floats than the cache holds, the chunks are larger.
CACHED_WEIGHTS, LARGE_CHUNK = 2**20, 32


class CUnit(ctypes.Structure):
    """``struct Unit`` of csrc/unit.h."""

    _fields_ = [
        *((name, ctypes.c_int) for name in ("in_channels", "out_channels", "kernel_size", "stride", "padding")),
        *((name, ctypes.c_int) for name in ("in_height", "in_width", "out_height", "out_width")),
        *((name, ctypes.c_int) for name in ("has_relu", "accumulates_dx")),
        *((name, ctypes.c_void_p) for name in ("x", "skip", "z", "y", "dx", "dy", "saved")),
    ]


def pack_parameters(layers: Layers) -> bytes:
    """Return the array of ``struct Parameters`` for one model.

    It is packed for every pass, because evaluations and checkpoints may replace a model's tensors.
    """
    packed = []
    for conv, norm in layers:
        # From the layers' dictionaries, because their attributes take ten times as long to look up.
        weight, bias = cast(Tensor, conv._parameters["weight"]), conv._parameters["bias"]
        if norm is None:
            tensors = (weight, bias, None, None, None, None, weight.grad, None, None if bias is None else bias.grad)
            packed.append(PARAMETERS.pack(*map(_address, tensors), 0.0, 0.0))
        else:
            gamma, beta = cast(Tensor, norm._parameters["weight"]), cast(Tensor, norm._parameters["bias"])
            statistics = norm._buffers["running_mean"], norm._buffers["running_var"]
            addresses = map(_address, (weight, bias, gamma, beta, *statistics, weight.grad, gamma.grad, beta.grad))
            packed.append(PARAMETERS.pack(*addresses, norm.eps, norm.momentum or 0.0))
    return b"".join(packed)


def _address(tensor: Tensor | None) -> int:
    if tensor is None:
        return 0
    if tensor.dtype is not torch.float32 or not tensor.is_cpu or not tensor.is_contiguous():
        raise ConfigError("the fused engine needs contiguous float32 tensors on the CPU; use engine='loop'")
    return tensor.data_ptr()


def _pointer(tensor: Tensor) -> ctypes.c_void_p:
    return ctypes.c_void_p(_address(tensor))


def activation_shapes(units: Sequence[Unit], layers: Layers, size: Sequence[int]) -> dict[int, Shape]:
    """Return the shape of each unit's output, given torch's size of the input. The kernels trust these shapes."""
    shapes = {INPUT: (size[-2], size[-1], size[-3])}
    for index, (unit, (conv, norm)) in enumerate(zip(units, layers, strict=True)):
        *sides, channels = shapes[unit.x]
        height, width = ((side + 2 * padding_of(conv)[0] - conv.kernel_size[0]) // conv.stride[0] + 1 for side in sides)
        shapes[index] = (height, width, conv.out_channels)
        if channels != conv.in_channels or min(height, width) < 1 or (norm and norm.num_features != conv.out_channels):
            raise ConfigError(f"the shapes do not match at {unit.conv} of the model")
        if unit.skip is not None and shapes[unit.skip] != shapes[index]:
            raise ConfigError(f"the fused engine cannot broadcast the skip at {unit.conv}; use engine='loop'")
    return shapes


def _describe_forward_pass(
    arena: Arena, units: Sequence[Unit], layers: Layers, shapes: dict[int, Shape], outputs: dict[int, Buffer]
) -> ctypes.Array[CUnit]:
    """Return the units' structs, with the addresses of their inputs and outputs in an allocated arena."""
    structs = (CUnit * len(units))()
    for index, (unit, (conv, _)) in enumerate(zip(units, layers, strict=True)):
        described = structs[index]
        described.in_height, described.in_width, described.in_channels = shapes[unit.x]
        described.out_height, described.out_width, described.out_channels = shapes[index]
        described.kernel_size, described.stride = conv.kernel_size[0], conv.stride[0]
        described.padding = padding_of(conv)[0]
        described.has_relu = unit.relu
        described.x = arena.address(outputs[unit.x])
        described.skip = None if unit.skip is None else arena.address(outputs[unit.skip])
        described.y = arena.address(outputs.get(index))
    return structs


def _new_output(last: CUnit, batch: int, *, in_place: bool) -> Tensor:
    """Let the last unit write to a new tensor, which belongs to torch and not to the arena.

    With ``in_place``, the convolution's output goes there too.
    """
    shape = (batch, last.out_channels, last.out_height, last.out_width)
    output = torch.empty(shape, dtype=torch.float32, device="cpu", memory_format=torch.channels_last)
    last.y = output.data_ptr()
    if in_place:
        last.z = last.y
    return output


def _reserve_outputs(
    arena: Arena, units: Sequence[Unit], shapes: dict[int, Shape], batch: int, *, release_delay: int
) -> dict[int, Buffer]:
    """Return a buffer for the input and for each output but the last, in a pass that needs no gradients.

    A buffer may be reused once its last reader, and ``release_delay`` more units, have run.
    """
    last_use = {used: index for index, unit in enumerate(units) for used in (unit.x, unit.skip) if used is not None}
    outputs = {INPUT: arena.reserve(batch, *shapes[INPUT])}
    for index in range(len(units) - 1):
        outputs[index] = arena.reserve(batch, *shapes[index])
        for used, reader in last_use.items():
            if reader + release_delay == index:
                arena.release(outputs[used])
    return outputs


def is_widening(conv: nn.Conv2d, norm: nn.BatchNorm2d | None) -> bool:
    """Tell whether a convolution is trained faster without storing its output (csrc/widening_layer.h).

    That trades memory traffic for arithmetic, which measured as no gain with more than 32 input channels.
    """
    pointwise = conv.kernel_size == (1, 1) and conv.stride == (1, 1)
    return norm is not None and pointwise and conv.in_channels in (16, 32) and conv.out_channels >= 4 * conv.in_channels


class TrainingTrunk:
    """The forward and backward pass for batches of one shape.

    Args:
        library: The compiled library.
        units: The units of a stretch.
        layers: The layers of these units in any worker's model.
        batch_shape: (batch, channels, height, width).
        shared: As in ``Arena.allocate``. It holds the gradients of the activations.
        input_gradient: Whether the input needs a gradient.
    """

    def __init__(
        self,
        library: ctypes.CDLL,
        units: Sequence[Unit],
        layers: Layers,
        batch_shape: Sequence[int],
        shared: list[Tensor],
        *,
        input_gradient: bool,
    ):
        self.library = library
        batch, shapes = batch_shape[0], activation_shapes(units, layers, batch_shape)
        sizes = {index: (batch, *shape) for index, shape in shapes.items()}
        arena, gradients, last = Arena(), Arena(), len(units) - 1
        y = {index: arena.reserve(*size) for index, size in sizes.items() if index != last}
        z = {
            index: y.get(index) if norm is None else arena.reserve(*sizes[index])
            for index, (conv, norm) in enumerate(layers)
            if not is_widening(conv, norm)
        }
        saved = [arena.reserve(conv.in_channels + 5, conv.out_channels) for conv, _ in layers]
        dy, accumulates = _place_gradients(gradients, units, sizes, input_gradient=input_gradient)
        arena.allocate()
        gradients.allocate(shared)

        self._units = _describe_forward_pass(arena, units, layers, shapes, y)
        for index, (unit, described) in enumerate(zip(units, self._units, strict=True)):
            described.accumulates_dx = accumulates[index]
            described.z = arena.address(z.get(index))
            described.dx = gradients.address(dy[unit.x]) if unit.x != INPUT or input_gradient else None
            described.dy = gradients.address(dy[index])
            described.saved = arena.address(saved[index])
        self._in_place, self.ends_with_relu = layers[last][1] is None, units[last].relu
        #: The input and the outputs of all units but the last, as (batch, channels, height, width).
        self.activations = {index: arena.tensor(buffer).movedim(-1, 1) for index, buffer in y.items()}
        self._output_gradient = gradients.tensor(dy[last]).movedim(-1, 1)
        self._input_gradient = gradients.tensor(dy[INPUT]).movedim(-1, 1) if input_gradient else None

    def forward(self, parameters: bytes, x: Tensor) -> Tensor:
        """Return the output of the last unit, and update BatchNorm's running mean and variance."""
        self.activations[INPUT].copy_(x)
        output = _new_output(self._units[-1], len(x), in_place=self._in_place)
        self.library.train_forward(self._units, parameters, len(self._units), len(x))
        return output

    def backward(self, parameters: bytes, output: Tensor, positions: Tensor | None, gradient: Tensor) -> Tensor | None:
        """Write the gradients of the last forward pass into the parameters' ``.grad``, and return that of the input.

        ``output`` is what that pass returned. If it was pooled, ``gradient`` is that of its maxima, at ``positions``.
        """
        assert output.data_ptr() == self._units[-1].y
        if positions is None:
            self._output_gradient.copy_(gradient)
        else:
            unpool = torch.ops.aten.max_pool2d_with_indices_backward.grad_input
            gradient = gradient.contiguous(memory_format=torch.channels_last)  # or torch converts the larger images
            unpool(gradient, output, 2, 2, 0, 1, False, positions, grad_input=self._output_gradient)
        self.library.train_backward(self._units, parameters, len(self._units), len(gradient))
        return None if self._input_gradient is None else self._input_gradient.clone()


def _place_gradients(
    arena: Arena, units: Sequence[Unit], sizes: dict[int, tuple[int, int, int, int]], *, input_gradient: bool
) -> tuple[dict[int, Buffer], dict[int, bool]]:
    """Return the buffer for the gradient of each output, and whether each unit adds to the gradient of its x."""
    last = len(units) - 1
    dy = {last: arena.reserve(*sizes[last])}
    accumulates = {}
    for index in range(last, -1, -1):
        unit = units[index]
        if unit.skip is not None:
            dy[unit.skip] = dy[index]  # the gradient before the ReLU is also the gradient of the skip
        accumulates[index] = unit.x in dy
        if unit.x not in dy and (unit.x != INPUT or input_gradient):
            dy[unit.x] = arena.reserve(*sizes[unit.x])
        if unit.skip is None:
            arena.release(dy[index])
    return dy, accumulates


def forward_with_statistics(
    library: ctypes.CDLL, units: Sequence[Unit], layers: Layers, x: Tensor, shared: list[Tensor]
) -> Tensor:
    """Do what ``TrainingTrunk.forward`` does. Without a backward pass, a large batch needs only a few activations."""
    arena, shapes = Arena(), activation_shapes(units, layers, x.shape)
    saved = [arena.reserve(conv.in_channels + 5, conv.out_channels) for conv, _ in layers]
    # A unit still reads its inputs while the next one writes (csrc/trunk.cpp).
    y = _reserve_outputs(arena, units, shapes, len(x), release_delay=1)
    arena.allocate(shared)

    structs = _describe_forward_pass(arena, units, layers, shapes, y)
    for described, pair, statistics in zip(structs, layers, saved, strict=True):
        described.z = None if is_widening(*pair) else described.y
        described.saved = arena.address(statistics)
    arena.tensor(y[INPUT]).movedim(-1, 1).copy_(x)
    output = _new_output(structs[-1], len(x), in_place=not is_widening(*layers[-1]))
    library.train_forward(structs, pack_parameters(layers), len(structs), len(x))
    return output


class InferenceTrunk:
    """The forward pass in evaluation mode, for any number of inputs of the shape (channels, height, width)."""

    def __init__(
        self,
        library: ctypes.CDLL,
        units: Sequence[Unit],
        layers: Layers,
        image_shape: Sequence[int],
        shared: list[Tensor],
    ):
        self.library = library
        shapes = activation_shapes(units, layers, image_shape)
        arena = Arena()
        is_large = sum(conv.weight.numel() for conv, _ in layers) > CACHED_WEIGHTS
        self._chunk = LARGE_CHUNK if is_large else INFERENCE_CHUNK
        y = _reserve_outputs(arena, units, shapes, self._chunk, release_delay=0)
        arena.allocate(shared)

        self._input = arena.tensor(y[INPUT])
        self._units = _describe_forward_pass(arena, units, layers, shapes, y)

    def forward(self, parameters: bytes, x: Tensor, *, pools: bool) -> Tensor:
        """Return the output of the last unit, or with ``pools`` the maxima of its 2 x 2 windows."""
        images, last = x.movedim(1, -1).contiguous(), self._units[-1]
        infer = partial(self.library.infer, self._units, parameters, len(self._units), self._chunk)
        y = _new_output(last, self._chunk if pools else len(x), in_place=False)
        source, target = _pointer(self._input), _pointer(y.movedim(1, -1))
        if not pools:
            infer(source, _pointer(images), len(x), target)
            return y
        # Each chunk is pooled while it is in the cache. Taking views would cost as much, so all share them.
        upper, lower = y.unfold(2, 2, 2).unbind(-1)
        rows = torch.empty_like(upper)
        left, right = rows.unfold(3, 2, 2).unbind(-1)
        chunks = images.split(len(y))
        maxima = torch.empty(len(chunks) * len(y), *left.shape[1:], dtype=y.dtype, memory_format=torch.channels_last)
        for chunk, out in zip(chunks, maxima.split(len(y)), strict=True):
            infer(source, _pointer(chunk), len(chunk), target)
            torch.maximum(upper, lower, out=rows)
            torch.maximum(left, right, out=out)
        return maxima[: len(x)]
