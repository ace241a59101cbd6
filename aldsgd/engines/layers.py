"""Read a model for the engines that rearrange its layers: tracing, and the rules that several of them share."""

import operator
import random
from collections.abc import Iterable, Sequence
from pkgutil import resolve_name
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from torch import Tensor, fx, nn

from aldsgd.engines import ENGINES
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
#: The buffers of a BatchNorm.
STATISTICS = "running_mean", "running_var", "num_batches_tracked"


class Unsupported(Exception):
    """An engine cannot run a model. The message completes the sentence "The engine cannot run ..."."""


def find_obstacle(name: str, model: nn.Module, *, may_trace: bool = True) -> str | None:
    """Return what in ``model`` the named engine cannot run, or None.

    With ``may_trace``, an engine that reads chains also accepts a custom class that amounts to one.
    """
    engine = ENGINES[name]
    try:
        if engine.read:
            resolve_name(f"aldsgd.engines.{engine.read}")(model)
    except Unsupported as unsupported:
        chain = as_sequential(model) if may_trace and engine.reads_chains else model
        if chain is model or find_obstacle(name, chain, may_trace=False):
            return str(unsupported)
    return None


def require_no_hooks(model: nn.Module) -> None:
    """Raise Unsupported if a call of the model runs more than the forward methods of its classes."""
    for module in filter(hooked, model.modules()):
        raise Unsupported(f"a {type(module).__name__} with hooks")


def require_single_uses(model: nn.Module, layers: Iterable[nn.Module]) -> None:
    """Raise Unsupported unless each parameter of the model is trained, and belongs to exactly one of the layers."""
    used = [id(parameter) for layer in layers for parameter in layer.parameters()]
    if sorted(used) != sorted(id(parameter) for parameter in model.parameters() if parameter.requires_grad):
        raise Unsupported("a parameter that is frozen, or not used exactly once")


def norm_problem(norm: Any) -> str | None:
    """Return what a BatchNorm lacks for the engines that differentiate it by hand, or None."""
    needed = norm.weight, norm.bias, norm.running_mean, norm.momentum
    if norm.track_running_stats and all(part is not None for part in needed):
        return None
    return f"a {type(norm).__name__} without a weight, a bias, running statistics or momentum"


def padding_of(conv: nn.Conv2d) -> tuple[int, ...]:
    """Return the number of zeros above and beside the input."""
    if isinstance(conv.padding, str):
        return tuple(size // 2 if conv.padding == "same" else 0 for size in conv.kernel_size)
    return conv.padding


def halves(pool: nn.MaxPool2d | nn.AvgPool2d) -> bool:
    """Tell whether a layer pools separate 2 x 2 windows, and drops an odd row or column."""
    has_windows = all(size in (2, (2, 2)) for size in (pool.kernel_size, pool.stride)) and pool.padding in (0, (0, 0))
    is_plain = pool.dilation in (1, (1, 1)) if isinstance(pool, nn.MaxPool2d) else pool.divisor_override is None
    return has_windows and is_plain and not pool.ceil_mode


def join_buffers(layers: Sequence[Sequence[Any]], name: str) -> Tensor:
    """Return one buffer of each worker's ``layers`` as a matrix (w, entries), of which these buffers become views."""
    joined = torch.stack([torch.cat([getattr(layer, name).view(-1) for layer in own]) for own in layers])
    for own, row in zip(layers, joined, strict=True):
        for layer, part in zip(own, row.split([getattr(layer, name).numel() for layer in own]), strict=True):
            layer._buffers[name] = part.view_as(getattr(layer, name))
    return joined


def trace(model: nn.Module) -> fx.Graph:
    """Return the graph of the model in its present mode, and leave the model as it is.

    Raises:
        Unsupported: The graph would not do all that the model does.
    """
    require_no_hooks(model)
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
