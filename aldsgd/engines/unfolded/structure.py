"""Read a chain of layers as the steps of a program."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import takewhile
from typing import Any

from torch import nn

from aldsgd.engines.layers import (
    Unsupported,
    as_sequential,
    halves,
    norm_problem,
    require_no_hooks,
    require_single_uses,
)
from aldsgd.engines.stacked_layers import ELEMENTWISE, NORMS, POOLS

DROPOUTS = (nn.Dropout, nn.Dropout2d)


@dataclass
class Block:
    """Consecutive layers that compute ``relu(pool(norm(layer(x))))``, with a convolution or a linear ``layer``."""

    layer: Any
    norm: Any = None
    pool: nn.Module | None = None
    relu: bool = False

    def absorb(self, layer: nn.Module) -> bool:
        """Add the next layer if it fits, and tell whether it did."""
        if type(layer) is nn.ReLU:
            self.relu = True
        elif type(layer) is nn.MaxPool2d and self.pool is None and halves(layer):
            self.pool = layer  # it commutes with a ReLU, which then has a quarter of the work
        elif isinstance(layer, nn.BatchNorm1d | nn.BatchNorm2d) and not (self.norm or self.pool or self.relu):
            self.norm = layer
        else:
            return False
        return True


def read_steps(model: nn.Module) -> list[Block | nn.Module]:
    """Return the blocks of a ``Sequential``, and the layers without parameters between them.

    Raises:
        Unsupported: The model is no such chain.
    """
    require_no_hooks(model)
    layers, steps, is_flat = list(_layers_of(model)), list[Block | nn.Module](), False
    for layer in layers:
        if problem := _problem_of(layer, is_flat=is_flat):
            raise Unsupported(problem)
        is_flat |= type(layer) is nn.Flatten
        if steps and isinstance(steps[-1], Block) and steps[-1].absorb(layer):
            continue
        if type(layer) in NORMS:
            raise Unsupported("a BatchNorm that does not directly follow a convolution or a linear layer")
        steps.append(Block(layer) if type(layer) in (nn.Conv2d, nn.Linear) else layer)
    require_single_uses(model, layers)
    if not (is_flat and any(type(layer) is nn.Conv2d for layer in layers)):
        raise Unsupported("a model other than convolutions followed by a Flatten")
    return steps


def only_pools(model: nn.Module) -> bool:
    """Tell whether a model is a chain in which max pooling and at most a ReLU follow each convolution."""
    try:
        steps = takewhile(lambda step: type(step) is not nn.Flatten, read_steps(as_sequential(model)))
    except Unsupported:
        return False
    return all(isinstance(step, Block) and step.pool and not step.norm for step in steps)


def _layers_of(model: nn.Module) -> Iterator[nn.Module]:
    if type(model) is nn.Sequential:
        for part in model:
            yield from _layers_of(part)
    elif type(model) is not nn.Identity:
        yield model


def _problem_of(layer: Any, *, is_flat: bool) -> str | None:
    # By the exact class, because a subclass can do anything.
    kind, name = type(layer), type(layer).__name__
    if kind is nn.Conv2d:
        is_lopsided = layer.padding == "same" and not all(size % 2 for size in layer.kernel_size)
        problems = {
            "a stride": layer.stride != (1, 1),
            "groups": layer.groups != 1,
            "dilation": layer.dilation != (1, 1),
            "padding other than equally many zeros on opposite sides": layer.padding_mode != "zeros" or is_lopsided,
        }
        return next((f"a convolution with {problem}" for problem, present in problems.items() if present), None)
    if kind in NORMS:
        return norm_problem(layer)
    if kind is nn.Flatten:
        return None if (layer.start_dim, layer.end_dim) == (1, -1) else "a Flatten of some dimensions only"
    if kind in (nn.Linear, nn.LogSoftmax):
        return None if is_flat else f"a {name} before the Flatten"
    if kind in (*POOLS, nn.Dropout2d):
        return f"a {name} on features" if is_flat else None
    return None if kind in (*ELEMENTWISE, nn.Dropout) else f"a {name}"
