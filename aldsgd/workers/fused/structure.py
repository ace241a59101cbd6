"""Read a model with ``torch.fx``: the units of its trunk, and its head."""

import operator
import random
from dataclasses import dataclass

import numpy as np
import torch
import torch.nn.functional as F
from torch import fx, nn

from aldsgd.support.errors import one_line
from aldsgd.workers.flat_models import same_modes
from aldsgd.workers.fused.pooling import ADAPTIVE, find_pooling_end, is_size, operation_of, value_users
from aldsgd.workers.stacked import hooked

#: Stands for the batch of images wherever a unit's position is expected.
IMAGES = -1
#: The kernels work on this many channels at a time.
CHANNEL_MULTIPLE = 16


class Unsupported(Exception):
    """The engine cannot run a model. The message completes the sentence "The engine cannot run ..."."""


@dataclass
class Unit:
    """``y = relu(norm(conv(x)) + skip)``.

    ``conv`` and ``norm`` are names of submodules. ``x`` and ``skip`` are positions of earlier units, or ``IMAGES``.
    ``output`` is the node of the traced graph that computes y.
    """

    conv: str
    x: int
    output: fx.Node
    norm: str = ""
    skip: int | None = None
    relu: bool = False


@dataclass
class Structure:
    """A model, split into the part that the engine runs and the part that torch runs.

    Attributes:
        graph: The traced model.
        units: What comes before the pooling.
        pooling: The last node of the pooling.
        head: Maps (features, images) to the model's output. Of the images it uses only the shape.
        sized_pooling: None if the head takes pooled features (batch, channels, 1, 1). Otherwise the pooling may depend
            on the size of the feature map, the head takes a whole map, and this is the part of the head that pools it.
    """

    graph: fx.Graph
    units: list[Unit]
    pooling: fx.Node
    head: fx.Graph
    sized_pooling: fx.Graph | None = None


def read_structure(model: nn.Module) -> Structure:
    """Split a model into units and a head.

    Raises:
        Unsupported: The model has something that the engine cannot run.
    """
    for name, module in model.named_modules():
        if hooked(module):
            raise Unsupported(f"a model with hooks ({name or type(module).__name__})")
    graph = _trace(model)
    units, feature_map, pooling = _read_units(model, graph)
    _check_connections(units)
    for unit in units:
        _check_convolution(unit, model.get_submodule(unit.conv))
        _check_batch_norm(unit, model.get_submodule(unit.norm))
    _check_parameters(model, graph, units)
    *_, output = graph.nodes
    if list(feature_map.users) == [pooling] and _pools_to_one_pixel(model, pooling):
        return Structure(graph, units, pooling, _extract(graph, pooling, output))
    return Structure(graph, units, pooling, _extract(graph, feature_map, output), _extract(graph, feature_map, pooling))


def _pools_to_one_pixel(model: nn.Module, node: fx.Node) -> bool:
    if operation_of(model, node) not in ADAPTIVE or node.kwargs:
        return False
    size = model.get_submodule(str(node.target)).output_size if node.op == "call_module" else node.args[-1]
    return size in (1, (1, 1))


def _hidden_state(model: nn.Module) -> list[object]:
    """Return what a forward pass may change outside of its graph. A trace would keep only the first outcome."""
    attributes = [value for module in model.modules() for value in vars(module).values()]
    return [
        random.getstate(),
        [np.asarray(part).tolist() for part in np.random.get_state()],
        torch.get_rng_state().tolist(),
        [value for value in attributes if isinstance(value, int | float)],
        [buffer.tolist() for buffer in model.buffers() if buffer.numel() == 1 and not buffer.is_meta],
    ]


def _trace(model: nn.Module) -> fx.Graph:
    """Trace the model. Tracing fixes every use of ``self.training``, so both modes must give the same graph."""
    graphs, before = [], _hidden_state(model)
    with same_modes(model):
        for training in (True, False):
            try:
                graphs.append(fx.Tracer().trace(model.train(training)))
            except Exception as error:
                raise Unsupported(f"a model that torch.fx cannot trace ({one_line(error)})") from error
    if _hidden_state(model) != before:
        raise Unsupported("a forward method that draws random numbers or counts its calls, as stochastic depth does")
    if str(graphs[0]) != str(graphs[1]):
        raise Unsupported("a forward method that depends on self.training (use nn.Dropout instead of F.dropout)")
    return graphs[0]


def _classify(model: nn.Module, node: fx.Node) -> str:
    """Name the operation of a node. Modules are matched by exact class, because a subclass can do anything."""
    if node.op == "call_module":
        module = model.get_submodule(str(node.target))
        kinds = {nn.Conv2d: "conv", nn.BatchNorm2d: "norm", nn.ReLU: "relu", nn.Identity: "identity"}
        if type(module) in kinds:
            return kinds[type(module)]
        raise Unsupported(f"a {type(module).__name__} ({node.target}) before the global average pooling")
    if node.op == "output":
        raise Unsupported("a model without global average pooling (nn.AdaptiveAvgPool2d(1))")
    if node.op in ("call_function", "call_method") and not any(map(is_size, node.all_input_nodes)):
        if node.target in (torch.relu, F.relu, "relu"):
            return "relu"
        if node.target in (operator.add, torch.add) and len(node.all_input_nodes) == 2 and not node.kwargs:
            return "add"
    raise Unsupported(f"the operation {node.name} before the global average pooling")


def _read_units(model: nn.Module, graph: fx.Graph) -> tuple[list[Unit], fx.Node, fx.Node]:
    """Return the units, the node of their last feature map, and the last node of the pooling."""
    images, *nodes = graph.nodes
    units: list[Unit] = []
    position = {images: IMAGES}
    for node in nodes:
        if is_size(node):
            continue
        pooling = find_pooling_end(model, node)
        kind = "pooling" if pooling else _classify(model, node)
        inputs = sorted(position.keys() & node.all_input_nodes, key=position.__getitem__)
        latest = position[inputs[-1]]
        if kind == "conv":
            units.append(Unit(conv=str(node.target), x=latest, output=node))
            position[node] = len(units) - 1
            continue
        position[node] = latest
        if kind == "identity":
            continue
        if latest == IMAGES:
            raise Unsupported(f"{node.name} before the first convolution")
        if pooling:
            if latest != len(units) - 1:
                raise Unsupported(f"a convolution that bypasses the pooling ({units[-1].conv})")
            if value_users(inputs[-1]) != [node]:
                raise Unsupported(f"a head that uses {inputs[-1].name}, from before the pooling")
            return units, inputs[-1], pooling
        _extend_unit(units[latest], kind, node, skip=position[inputs[0]])
    raise AssertionError("a traced graph ends with its output")


def _extend_unit(unit: Unit, kind: str, node: fx.Node, *, skip: int) -> None:
    """Add a BatchNorm, a skip connection or a ReLU to the end of a unit."""
    in_order = {
        "norm": not unit.norm,
        "add": bool(unit.norm) and unit.skip is None and not unit.relu,
        "relu": bool(unit.norm),
    }
    if kind == "norm" and (unit.norm or len(value_users(unit.output)) > 1):
        raise Unsupported(f"pre-activation blocks, in which BatchNorm comes before the convolution ({node.target})")
    if not in_order[kind]:
        raise Unsupported(f"{node.name} at this place (the order must be convolution, BatchNorm, skip, ReLU)")
    if value_users(unit.output) != [node]:
        raise Unsupported(f"a second use of {unit.output.name}, which the engine does not store")
    unit.output = node
    if kind == "norm":
        unit.norm = str(node.target)
    elif kind == "add":
        unit.skip = skip
    else:
        unit.relu = True


def _check_connections(units: list[Unit]) -> None:
    """Check that every unit is complete and used, and that a skip connection can take over its gradient's memory."""
    for index, unit in enumerate(units):
        later = units[index + 1 :]
        if not unit.norm:
            raise Unsupported(f"a convolution without BatchNorm after it ({unit.conv})")
        if later and not any(index in (other.x, other.skip) for other in later):
            raise Unsupported(f"a convolution that bypasses the pooling ({unit.conv})")
        if unit.skip is not None and any(unit.skip in (other.x, other.skip) for other in later):
            raise Unsupported(f"a skip connection whose input is used again later (at {unit.conv})")


def _check_convolution(unit: Unit, conv: nn.Module) -> None:
    assert isinstance(conv, nn.Conv2d)
    size = conv.kernel_size[0]
    problems = {
        "groups": conv.groups != 1,
        "dilation": conv.dilation != (1, 1),
        "a kernel that is not square and odd": conv.kernel_size != (size, size) or size % 2 == 0,
        "two different strides": conv.stride[0] != conv.stride[1],
        "padding other than kernel_size // 2 zeros": (
            conv.padding not in ("same", (size // 2, size // 2)) or conv.padding_mode != "zeros"
        ),
        f"{conv.out_channels} output channels, which is not a multiple of {CHANNEL_MULTIPLE}": (
            conv.out_channels % CHANNEL_MULTIPLE != 0
        ),
    }
    for problem, present in problems.items():
        if present:
            raise Unsupported(f"a convolution with {problem} ({unit.conv})")


def _check_batch_norm(unit: Unit, norm: nn.Module) -> None:
    assert isinstance(norm, nn.BatchNorm2d)
    problems = {
        "without weight or bias": norm.weight is None or norm.bias is None,
        "with track_running_stats=False": not norm.track_running_stats,
        "with momentum=None": norm.momentum is None,
    }
    for problem, present in problems.items():
        if present:
            raise Unsupported(f"a BatchNorm {problem} ({unit.norm})")


def _check_parameters(model: nn.Module, graph: fx.Graph, units: list[Unit]) -> None:
    """Check that each parameter of the trunk is trained and used once: the kernels overwrite its gradient."""
    uses: list[int] = []
    for node in graph.nodes:
        if node.op == "call_module":
            uses += map(id, model.get_submodule(node.target).parameters())
    for name in (name for unit in units for name in (unit.conv, unit.norm)):
        for parameter in model.get_submodule(name).parameters():
            if not parameter.requires_grad:
                raise Unsupported(f"frozen parameters before the pooling ({name})")
            if uses.count(id(parameter)) > 1:
                raise Unsupported(f"parameters that are used twice ({name})")


def _extract(graph: fx.Graph, first: fx.Node, last: fx.Node) -> fx.Graph:
    """Return the part of a graph that computes ``last`` from the value of ``first`` and the shape of the images."""
    part, nodes = fx.Graph(), list(graph.nodes)
    copies = {first: part.placeholder("features")}
    images = part.placeholder("images", default_value=None)

    def copy_node(node: fx.Node) -> None:
        def copy_input(source: fx.Node) -> fx.Node:
            if source is nodes[0] and is_size(node):
                return images
            if source not in copies:
                if not is_size(source):
                    raise Unsupported(f"a head that uses {source.name}, from before the pooling")
                copy_node(source)
            return copies[source]

        if node.op == "get_attr":
            # A traced head would keep the tensor that it saw first, also after a checkpoint has replaced it.
            raise Unsupported(f"a head that uses the tensor {node.target} outside of a torch.nn layer")
        copies[node] = part.node_copy(node, copy_input)

    for node in nodes[nodes.index(first) + 1 : nodes.index(last) + 1]:
        copy_node(node)
    if last.op != "output":
        part.output(copies[last])
    return part
