"""Record the steps of a program.

Each ``forward`` takes a tape and the input, and returns the output. Each ``backward`` takes a tape and the gradient of
the output, and returns the gradient of the input. No step overwrites what it is given.
"""

from collections.abc import Callable, Mapping
from typing import Any, ClassVar

import torch
from torch import Tensor, nn

from aldsgd.engines.stacked_layers import ELEMENTWISE, POOLS
from aldsgd.engines.unfolded.products import Convolution, Linear
from aldsgd.engines.unfolded.structure import Block
from aldsgd.engines.unfolded.tape import Tape

aten = torch.ops.aten
#: The dimensions of an activation besides its channels.
PER_CHANNEL = (0, 2, 3)


def _by_channel(values: Tensor) -> Tensor:
    return values.view(-1, 1, 1)


class Flatten:
    """The features of an image, in torch's order."""

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        self.shape = x.transpose(0, 1).shape
        return tape.copy(x.transpose(0, 1)).view(1, -1, 1, x.shape[3])

    def backward(self, tape: Tape, dy: Tensor) -> Tensor:
        return dy.view(self.shape).transpose(0, 1)


class InTorch:
    """A layer without parameters, left to torch and autograd.

    ``layout`` is that of the images in the plain loop, or None for features. Dropout draws its mask in that order.
    """

    def __init__(self, layer: nn.Module, layout: torch.memory_format | None):
        self.layer, self.layout = layer, torch.preserve_format
        if type(layer) in ELEMENTWISE:
            self.order = 0, 1, 2, 3
        elif type(layer) in POOLS:  # which take the samples for channels, and the channels for samples
            self.order, self.layout = (1, 3, 0, 2), torch.channels_last
        else:
            self.order, self.layout = (3, 1, 0, 2), layout or torch.contiguous_format
        self.is_flat = layout is None and type(layer) not in ELEMENTWISE

    def _view(self, x: Tensor) -> Tensor:
        return x.permute(self.order).squeeze((2, 3) if self.is_flat else ())

    def _run(self, x: Tensor, y: Tensor) -> None:
        self.leaf = x.detach().requires_grad_(self.has_gradient)
        with torch.enable_grad():
            self.result = self.layer(self.leaf.clone(memory_format=self.layout))
        y.copy_(self.result.detach())

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        self.shape, self.has_gradient, shape = x.shape, False, x.shape
        if type(self.layer) in POOLS:
            height, width = self.layer(self._view(x)).shape[2:]
            shape = torch.Size((height, x.shape[1], width, x.shape[3]))
        y = x.new_zeros(shape)
        tape.do(self._run, self._view(x), self._view(y))
        return y

    def _differentiate(self, dy: Tensor, dx: Tensor) -> None:
        dx.copy_(torch.autograd.grad(self.result, self.leaf, dy)[0])

    def backward(self, tape: Tape, dy: Tensor) -> Tensor:
        self.has_gradient, dx = True, dy.new_zeros(self.shape)
        tape.do(self._differentiate, self._view(dy), self._view(dx))
        return dx


class Squash:
    """A tanh or a sigmoid, whose derivatives follow from their outputs."""

    OPERATIONS: ClassVar[dict[type, Any]] = {
        nn.Tanh: (torch.tanh, aten.tanh_backward),
        nn.Sigmoid: (torch.sigmoid, aten.sigmoid_backward),
    }

    def __init__(self, layer: nn.Module):
        self.function, self.derivative = self.OPERATIONS[type(layer)]

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        self.y = tape.new(self.function, x)
        return self.y

    def backward(self, tape: Tape, dy: Tensor) -> Tensor:
        dx = torch.zeros_like(self.y)
        tape.do(self.derivative.grad_input, dy, self.y, grad_input=dx)
        return dx


def _even(x: Tensor) -> Tensor:
    """Return an image without the last row or column if their number is odd."""
    return x[: len(x) // 2 * 2, :, : x.shape[2] // 2 * 2]


def _combine_windows(tape: Tape, operation: Callable[..., Tensor], x: Tensor) -> Tensor:
    """Record a binary operation over the four pixels of separate 2 x 2 windows."""
    rows = tape.new(operation, _even(x)[::2], _even(x)[1::2])
    return tape.new(operation, rows[:, :, ::2], rows[:, :, 1::2])


class AveragePool:
    """The means of separate 2 x 2 windows."""

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        self.shape, y = x.shape, _combine_windows(tape, torch.add, x)
        tape.do(y.mul_, 0.25)
        return y

    def backward(self, tape: Tape, dy: Tensor) -> Tensor:
        dx = dy.new_zeros(self.shape)
        for column in range(2):
            tape.do(torch.mul, dy, 0.25, out=_even(dx)[::2, :, column::2])
        tape.do(_even(dx)[1::2].copy_, _even(dx)[::2])
        return dx


class MaxPool:
    """The maxima of separate 2 x 2 windows."""

    def __init__(self, *, training: bool):
        self.training = training

    def forward(self, tape: Tape, z: Tensor) -> Tensor:
        if not self.training:  # which saves finding the positions of the maxima
            return _combine_windows(tape, torch.maximum, z)
        (height, channels, width, samples), even = z.shape, _even(z)
        # To torch this is one image that is channels last, with the samples as its channels.
        image = (tape.copy(even) if width % 2 else even).view(1, len(even), -1, samples).permute(0, 3, 1, 2)
        maxima = z.new_zeros(height // 2, channels, width // 2, samples)
        indices = torch.zeros_like(maxima, dtype=torch.int64)
        out, found = (part.view(1, len(part), -1, samples).permute(0, 3, 1, 2) for part in (maxima, indices))
        tape.do(aten.max_pool2d_with_indices.out, image, (2, 2), out=out, indices=found)
        self.positions = indices.view(-1, samples)
        if width % 2:  # each line of z is one longer than in the image
            lines = tape.new(torch.div, self.positions, width - 1, rounding_mode="floor")
            tape.do(self.positions.add_, lines)
        return maxima

    def add_gradient(self, tape: Tape, dy: Tensor, dz: Tensor) -> None:
        """Record the addition of the gradient of the maxima to that of the input."""
        samples = dz.shape[3]
        tape.do(dz.view(-1, samples).scatter_add_, 0, self.positions, dy.view(-1, samples))


class BlockStep:
    """A ``Block``. Whatever is the same for all pixels of a channel is applied after the pooling.

    Args:
        block: The layers of any worker's model.
        setup: Runs once after the weights of a model have been loaded.
        values: The program's own tensor for each parameter and each running statistic of that model.
        gradients: The same for the gradient of each parameter; empty in evaluation.

    Attributes:
        statistics: In training, the mean and the unbiased variance that the BatchNorm has to track.
    """

    def __init__(self, block: Block, setup: Tape, values: Mapping[Tensor, Tensor], gradients: Mapping[Tensor, Tensor]):
        self.block, self.values, self.gradients = block, values, gradients
        layer, norm = block.layer, block.norm
        weight = values[layer.weight]
        self.bias = None if layer.bias is None else values[layer.bias]
        self.normalises = norm is not None and bool(gradients)
        if norm is not None:
            gamma = values[norm.weight]
            if self.normalises:
                # The weight takes the sign of gamma. What remains of the BatchNorm commutes with the pooling.
                factor = self.sign = setup.new(torch.copysign, torch.ones_like(gamma), gamma)
                self.magnitude = setup.new(torch.abs, gamma)
            else:
                factor = setup.new(torch.add, values[norm.running_var], norm.eps)
                setup.do(factor.rsqrt_)
                setup.do(factor.mul_, gamma)
                bias = torch.zeros_like(gamma) if self.bias is None else self.bias
                shift = setup.new(torch.sub, bias, values[norm.running_mean])
                self.bias = setup.new(torch.addcmul, values[norm.bias], shift, factor)
            self.row_factor = factor.view(-1, *[1] * (weight.ndim - 1))
            setup.do(weight.mul_, self.row_factor)
        self.product = Convolution(setup, layer, weight) if weight.ndim == 4 else Linear(weight)
        self.pool = None if block.pool is None else MaxPool(training=bool(gradients))

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        y = self.z = self.product.forward(tape, x)
        shift = self.bias
        if self.normalises:
            self._centre(tape)
        if self.pool is not None:
            y = self.pool.forward(tape, y)
        if self.normalises:
            self.pooled, shift = y, self.values[self.block.norm.bias]
            y = tape.new(torch.mul, y, _by_channel(self.scale))
        if shift is not None:
            tape.do(y.add_, _by_channel(shift))
        if self.block.relu:
            tape.do(y.relu_)
        self.y = y
        return y

    def _centre(self, tape: Tape) -> None:
        """Subtract the mean of each channel from z, and find its statistics."""
        z, count = self.z, self.z[:, 0].numel()
        mean = tape.new(torch.mean, z, PER_CHANNEL)
        tape.do(z.sub_, _by_channel(mean))
        lengths = tape.new(torch.linalg.vector_norm, z.flatten(2), dim=2)
        squares = tape.new(torch.linalg.vecdot, lengths, lengths, dim=0)
        self.inverse_variance = tape.new(
            torch.add, torch.full_like(mean, self.block.norm.eps), squares, alpha=1 / count
        )
        tape.do(self.inverse_variance.reciprocal_)
        self.inverse_deviation = tape.new(torch.sqrt, self.inverse_variance)
        self.scale = tape.new(torch.mul, self.magnitude, self.inverse_deviation)
        bias = torch.zeros_like(mean) if self.bias is None else self.bias
        self.statistics = [tape.new(torch.addcmul, bias, mean, self.sign), tape.new(torch.div, squares, count - 1)]

    def backward(self, tape: Tape, dy: Tensor, *, is_first: bool = False) -> Any:
        layer, dz = self.block.layer, self.z
        if self.block.relu:
            masked = torch.zeros_like(self.y)
            tape.do(aten.threshold_backward.grad_input, dy, self.y, 0, grad_input=masked)
            dy = masked
        elif self.normalises or not dy.is_contiguous():
            dy = tape.copy(dy)
        if self.normalises:
            self._normalise_gradient(tape, dy)
        elif layer.bias is not None:
            tape.do(torch.sum, dy, PER_CHANNEL, out=self.gradients[layer.bias])
        if self.pool is not None:
            if not self.normalises:
                tape.do(dz.zero_)
            self.pool.add_gradient(tape, dy, dz)
        elif self.normalises:
            tape.do(dz.add_, dy)
        else:
            dz = dy
        self.product.weight_gradient(tape, dz, self.gradients[layer.weight])
        if self.normalises:
            tape.do(self.gradients[layer.weight].mul_, self.row_factor)
        return None if is_first else self.product.input_gradient(tape, dz)

    def _normalise_gradient(self, tape: Tape, dy: Tensor) -> None:
        """Record the gradients of gamma and beta, and the two parts of that of z. The layer's bias cancels out.

        With N values in a channel, dz = scale (dy - sum(dy) / N - z sum(dy z) / (N variance)). The first term replaces
        dy, and the others replace z.
        """
        z, norm = self.z, self.block.norm
        d_gamma, d_beta = self.gradients[norm.weight], self.gradients[norm.bias]
        tape.do(torch.sum, dy, PER_CHANNEL, out=d_beta)
        tape.do(torch.sum, tape.new(torch.mul, dy, self.pooled), PER_CHANNEL, out=d_gamma)
        share = tape.new(torch.div, self.scale, -z[:, 0].numel())
        slope = tape.new(torch.mul, d_gamma, self.inverse_variance)
        tape.do(slope.mul_, share)
        tape.do(z.mul_, _by_channel(slope))
        tape.do(z.add_, _by_channel(tape.new(torch.mul, d_beta, share)))
        tape.do(dy.mul_, _by_channel(self.scale))
        tape.do(d_gamma.mul_, self.inverse_deviation)
        tape.do(d_gamma.mul_, self.sign)
