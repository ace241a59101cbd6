"""Record convolutions and linear layers, without their biases.

A convolution is a batch of matrix products, one per output row. Its input is unfolded along the width only, since the
matrices of neighbouring rows can overlap in memory (Cho and Brand 2017, arXiv 1706.06873).
"""

import torch
from torch import Tensor, nn

from aldsgd.engines.layers import padding_of
from aldsgd.engines.unfolded.tape import Tape

#: With fewer output channels, MKL computes the gradient of the weight faster than its transpose.
NARROW = 16


class Linear:
    """A linear layer on features (1, inputs, 1, samples)."""

    def __init__(self, weight: Tensor):
        self.weight = weight

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        """Record the product, and return its output."""
        self.x = x[0, :, 0]
        return tape.new(torch.mm, self.weight, self.x)[None, :, None]

    def weight_gradient(self, tape: Tape, dz: Tensor, out: Tensor) -> None:
        """Record the gradient of the weight, given that of the output."""
        tape.do(torch.mm, dz[0, :, 0], self.x.T, out=out)

    def input_gradient(self, tape: Tape, dz: Tensor) -> Tensor:
        """Record the gradient of the input, and return it."""
        return tape.new(torch.mm, self.weight.T, dz[0, :, 0])[None, :, None]


class Convolution:
    """A convolution with stride 1. It has the methods of ``Linear``, and ``setup`` rearranges its weight."""

    def __init__(self, setup: Tape, layer: nn.Conv2d, weight: Tensor):
        self.setup, self.weight, self.padding = setup, weight, padding_of(layer)

    def forward(self, tape: Tape, x: Tensor) -> Tensor:
        (height, channels, width, samples), (above, beside) = x.shape, self.padding
        outputs, _, kernel_height, kernel_width = self.weight.shape
        self.input_shape = x.shape
        if above or beside or not x.is_contiguous():
            padded = x.new_zeros(height + 2 * above, channels, width + 2 * beside, samples)
            tape.do(padded.narrow(0, above, height).narrow(2, beside, width).copy_, x)
            x = padded
        line = x.shape[2] * samples
        shape = len(x), kernel_width, channels, line - (kernel_width - 1) * samples
        shifted = tape.copy(x.as_strided(shape, (channels * line, samples, line, 1)))
        self.patches = _windows(shifted.flatten(1, 2), kernel_height)
        matrix = self.setup.copy(self.weight.permute(2, 3, 1, 0)).view(-1, outputs).T
        return tape.new(torch.bmm, matrix.expand(len(self.patches), -1, -1), self.patches).unflatten(2, (-1, samples))

    def weight_gradient(self, tape: Tape, dz: Tensor, out: Tensor) -> None:
        outputs, channels, *kernel_size = self.weight.shape
        if outputs < NARROW:
            total = tape.new(torch.sum, tape.new(torch.bmm, dz.flatten(2), self.patches.mT), 0)
        else:
            total = tape.new(torch.sum, tape.new(torch.bmm, self.patches, dz.flatten(2).mT), 0).T
        tape.do(out.copy_, total.unflatten(1, (*kernel_size, channels)).permute(0, 3, 1, 2))

    def input_gradient(self, tape: Tape, dz: Tensor) -> Tensor:
        # Convolve along the height with the flipped kernel, and then undo the unfolding by adding up its shifts.
        (height, channels, width, samples), (above, beside) = self.input_shape, self.padding
        outputs, _, kernel_height, kernel_width = self.weight.shape
        padded = dz.new_zeros(len(dz) + 2 * (kernel_height - 1), *dz.shape[1:])
        tape.do(padded.narrow(0, kernel_height - 1, len(dz)).copy_, dz)
        windows = _windows(padded.flatten(2), kernel_height).narrow(0, above, height)
        flipped = dz.new_zeros(kernel_height, outputs, kernel_width, channels)
        reverse = torch.arange(kernel_height - 1, -1, -1)
        self.setup.do(torch.index_select, self.weight.permute(2, 0, 3, 1), 0, reverse, out=flipped)
        shifted = tape.new(torch.bmm, flipped.view(kernel_height * outputs, -1).T.expand(height, -1, -1), windows)
        dx = dz.new_zeros(height, channels, width + 2 * beside, samples)
        tape.do(dx.zero_)
        for shift, part in enumerate(shifted.view(height, kernel_width, channels, -1, samples).unbind(1)):
            tape.do(dx.narrow(2, shift, dz.shape[2]).add_, part)
        return dx.narrow(2, beside, width)


def _windows(rows: Tensor, size: int) -> Tensor:
    """Return every ``size`` consecutive matrices of a contiguous (h, m, n) as one: (h - size + 1, size m, n)."""
    height, m, n = rows.shape
    return rows.as_strided((height - size + 1, size * m, n), (m * n, n, 1))
