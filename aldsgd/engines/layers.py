"""Read a model's forward method with ``torch.fx``, for the engines that rearrange its layers."""

import operator
import random
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from torch import fx, nn

from aldsgd.support.errors import one_line
from aldsgd.workers.flat_models import hooked, lent

#: The layers that compute the same as these functions and methods, and take the same options.
LAYERS: dict[object, type[nn.Module]] = {
    **dict.fromkeys((torch.relu, F.relu, "relu"), nn.ReLU),
    **dict.fromkeys((torch.tanh, "tanh"), nn.Tanh),
    **dict.fromkeys((torch.sigmoid, "sigmoid"), nn.Sigmoid),
    F.gelu: nn.GELU,
    F.silu: nn.SiLU,
    F.elu: nn.ELU,
    F.leaky_relu: nn.LeakyReLU,
    F.max_pool2d: nn.MaxPool2d,
    F.avg_pool2d: nn.AvgPool2d,
    F.adaptive_avg_pool2d: nn.AdaptiveAvgPool2d,
}


class Unsupported(Exception):
    """An engine cannot run a model. The message completes the sentence "The engine cannot run ..."."""


def trace(model: nn.Module) -> fx.Graph:
    """Return the graph of the model in its present mode, and leave the model as it is.

    Raises:
        Unsupported: The graph would not do all that the model does.
    """
    for name, module in model.named_modules():
        if hooked(module):
            raise Unsupported(f"a model with hooks ({name or type(module).__name__})")
    with lent(model):
        before = _hidden_state(model)
        try:
            graph = fx.Tracer().trace(model)
        except Exception as error:
            raise Unsupported(f"a model that torch.fx cannot trace ({one_line(error)})") from error
        # This also notices a tensor that was computed while tracing, since torch.fx stores it in the model.
        if _hidden_state(model) != before:
            raise Unsupported("a forward method that draws random numbers, counts its calls or makes constant tensors")
    return graph


def _hidden_state(model: nn.Module) -> list[object]:
    """Return what a forward pass may change outside of its graph. A trace would keep only the first outcome."""
    custom = [module for module in model.modules() if not is_standard(module)]
    attributes = [value for module in (model, *custom) for value in vars(module).values()]
    buffers = [buffer for module in custom for buffer in module.buffers(recurse=False)]
    return [
        random.getstate(),
        [np.asarray(part).tobytes() for part in np.random.get_state()],
        torch.get_rng_state().numpy().tobytes(),
        [(id(value), len(value) if isinstance(value, list | dict) else 0) for value in attributes],
        [repr(value) for value in attributes if isinstance(value, int | float)],
        [id(buffer) for buffer in buffers],
        # A buffer that the forward method assigns is a proxy after tracing, and has no values.
        [repr(buffer.double().sum().item()) for buffer in buffers if torch.is_tensor(buffer) and not buffer.is_meta],
    ]


def is_standard(module: nn.Module) -> bool:
    """Tell whether a module's class is one of torch.nn or of the built-in models, which keep no hidden state."""
    return type(module).__module__.startswith(("torch.nn.", "aldsgd.workers.models"))


def as_sequential(model: nn.Module) -> nn.Module:
    """Return a model whose forward method only chains layers as a ``Sequential`` of these, and any other as it is."""
    if all(map(is_standard, model.modules())):
        return model
    try:
        with lent(model):
            graph, in_evaluation = trace(model.train()), trace(model.eval())
        previous, *nodes, output = (node for node in graph.nodes if not _is_size(node))
        layers = []
        for node in nodes:
            if node.args[:1] != (previous,):
                return model
            layers.append(_layer_of(model, node))
            previous = node
    except Unsupported:
        return model
    chain = nn.Sequential(*layers)
    complete = {*map(id, chain.parameters())} == {*map(id, model.parameters())} and output.args == (previous,)
    return chain if complete and str(graph) == str(in_evaluation) else model


def _is_size(node: fx.Node) -> bool:
    """Tell whether a node is ``x.size(0)``, ``x.shape[0]`` or the like."""
    if node.target is operator.getitem:
        return all(map(_is_size, node.all_input_nodes))
    if node.op == "call_method":
        return node.target == "size"
    return node.target is getattr and str(node.args[1]) == "shape"


def _layer_of(model: nn.Module, node: fx.Node) -> nn.Module:
    """Return the layer that computes a node from its first argument."""
    arguments: tuple[Any, ...] = node.args[1:]
    if node.op == "call_module":
        if not arguments and not node.kwargs:
            return model.get_submodule(str(node.target))
    elif node.target in LAYERS and len(node.all_input_nodes) == 1:
        return LAYERS[node.target](*arguments, **node.kwargs)
    elif node.target in (torch.flatten, "flatten") and (*arguments, *node.kwargs.values()) == (1,):
        if "end_dim" not in node.kwargs:
            return nn.Flatten()
    # A reshape to (samples, features). With any other number of rows, the outputs would not fit the targets.
    elif node.target in ("view", "reshape") and len(arguments) == 2:
        return nn.Flatten()
    raise Unsupported(f"the operation {node.name}")
