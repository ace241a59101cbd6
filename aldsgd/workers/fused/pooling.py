"""Recognise global average pooling in a traced model, however it is written.

The engine returns the mean of each channel. The model's own pooling then runs on a feature map that is filled with
these means. That gives the original result exactly if the pooling is global, which ``is_global`` tests.
"""

import operator
from collections.abc import Callable, Sequence

import torch
import torch.nn.functional as F
from torch import Tensor, fx, nn

from aldsgd.support.streams import FIXED_SEED, torch_seed

#: Operations, as ``operation_of`` names them. All are linear, so one random input shows whether a chain is global.
ADAPTIVE = (nn.AdaptiveAvgPool2d, F.adaptive_avg_pool2d)
AVERAGING = (*ADAPTIVE, nn.AvgPool2d, F.avg_pool2d, torch.mean, "mean")
RESHAPING = (nn.Flatten, torch.flatten, torch.reshape, "flatten", "reshape", "view", "contiguous")


def operation_of(model: nn.Module, node: fx.Node) -> object:
    """Return the class of a node's module, its function, or the name of its method."""
    if node.op == "call_module":
        return type(model.get_submodule(str(node.target)))
    return node.target if node.op in ("call_function", "call_method") else None


def is_size(node: fx.Node) -> bool:
    """Tell whether a node depends only on the shapes of tensors, as ``x.size(0)`` and ``x.shape[2:]`` do."""
    if node.op == "call_method":
        return node.target == "size"
    if node.target is getattr:
        return str(node.args[1]) == "shape"
    return node.target in (operator.getitem, operator.mul) and all(map(is_size, node.all_input_nodes))


def value_users(node: fx.Node) -> list[fx.Node]:
    """Return the nodes that read the values of a tensor."""
    return [user for user in node.users if not is_size(user)]


def find_pooling_end(model: nn.Module, start: fx.Node) -> fx.Node | None:
    """Return the last average in the chain of averages and reshapes that begins at ``start``; None if it has none."""
    last, following = None, [start]
    while len(following) == 1 and (operation := operation_of(model, following[0])) in (*AVERAGING, *RESHAPING):
        if operation in AVERAGING:
            last = following[0]
        following = value_users(following[0])
    return last


def is_global(pool: Callable[[Tensor], Tensor], shape: Sequence[int]) -> bool:
    """Tell whether ``pool`` depends only on the channel means of feature maps (batch, channels, height, width)."""
    generator = torch.Generator().manual_seed(torch_seed("fixed choice", FIXED_SEED))
    maps = torch.randn(*shape, dtype=torch.float64, generator=generator)
    return torch.allclose(pool(maps), pool(maps.mean((2, 3), keepdim=True).expand_as(maps).contiguous()))
