"""Faster ways to run two of torch's layers on a CPU, written in torch itself."""

from collections.abc import Callable, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Literal

import torch
import torch.nn.functional as F
from torch import Tensor
from torch.overrides import TorchFunctionMode

#: Multiplications from which on a linear layer repays the cost of calling oneDNN.
LARGE_PRODUCT = 2**23


@cache
def onednn_is_faster() -> bool:
    """Tell whether torch multiplies matrices with MKL on an AMD processor with AVX-512.

    MKL is half as fast as oneDNN there. On AMD processors without AVX-512, it is the faster one.
    """
    if torch.backends.cpu.get_cpu_capability() != "AVX512":
        return False
    description = Path("/proc/cpuinfo")
    on_amd = description.exists() and b"AuthenticAMD" in description.read_bytes()
    return on_amd and torch.backends.mkl.is_available() and torch.backends.mkldnn.is_available()


def linear(input: Tensor, weight: Tensor, bias: Tensor | None = None) -> Tensor:
    """``F.linear``. Where oneDNN is faster, a large product runs as a 1 x 1 convolution, which torch sends there."""
    large = weight.ndim == 2 and input.numel() * len(weight) >= LARGE_PRODUCT
    if not (large and input.dtype is torch.float32 and input.layout is torch.strided and onednn_is_faster()):
        return F.linear(input, weight, bias)
    pixels = input.reshape(1, -1, 1, input.shape[-1]).permute(0, 3, 1, 2)
    # A dilation does not change a 1 x 1 convolution, but keeps torch from handing it back to MKL.
    output = F.conv2d(pixels, weight[:, :, None, None], bias, dilation=2)
    return output.permute(0, 2, 3, 1).reshape(*input.shape[:-1], -1)


def max_pool2d(
    input: Tensor,
    kernel_size: Any,
    stride: Any = None,
    padding: Any = 0,
    dilation: Any = 1,
    ceil_mode: bool = False,
    return_indices: Literal[False] = False,
) -> Tensor:
    """``F.max_pool2d``. Without a gradient, 2 x 2 windows are two maxima, which saves finding their positions."""
    halves = kernel_size in (2, (2, 2)) and stride in (None, 2, (2, 2)) and (padding, dilation) == (0, 1)
    if not halves or input.requires_grad or input.shape[-1] % 2 or input.shape[-2] % 2:
        output = F.max_pool2d(input, kernel_size, stride, padding, dilation, ceil_mode)
        if output.requires_grad and output.ndim == 4 and not output.is_contiguous():
            # After a Flatten the gradient is channels first, and torch would convert the larger images twice instead.
            output.register_hook(lambda gradient: gradient.contiguous(memory_format=torch.channels_last))
        return output
    rows = torch.maximum(input[..., ::2, :], input[..., 1::2, :])
    return torch.maximum(rows[..., ::2], rows[..., 1::2])


REPLACEMENTS: dict[object, Callable[..., Tensor]] = {F.linear: linear, F.max_pool2d: max_pool2d}


class FasterLayers(TorchFunctionMode):
    """Inside this context, any model uses the functions above."""

    def __torch_function__(
        self, func: Callable, types: Sequence[type], args: Sequence = (), kwargs: dict | None = None
    ) -> Any:
        return REPLACEMENTS.get(func, func)(*args, **(kwargs or {}))
