"""Find the stretches of a traced model that the kernels can run."""

import operator
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

import torch
from torch import fx, nn

from aldsgd.engines.layers import LAYERS, Unsupported, halves, norm_problem, padding_of, trace
from aldsgd.workers.flat_models import lent

#: Stands for the input of a stretch wherever a unit's position is expected.
INPUT = -1
#: The kernels work on this many channels at a time.
CHANNEL_MULTIPLE = 16
#: Beyond this many weights, a convolution needs Winograd's algorithm or a 1 x 1 kernel to beat torch clearly.
LARGE_WEIGHTS = 2**17
#: Evaluating and checking a stretch needs several copies of its weights, so a stretch ends after this many.
MOST_WEIGHTS = 2**22


@dataclass(frozen=True)
class Unit:
    """``y = relu(norm(conv(x)) + skip)``.

    ``conv`` and ``norm`` are names of submodules. ``x`` and ``skip`` are positions of earlier units, or ``INPUT``.
    ``output`` is the node of the traced graph that computes y.
    """

    conv: str
    x: int
    output: fx.Node = field(compare=False)
    norm: str = ""
    skip: int | None = None
    relu: bool = False


@dataclass(frozen=True, eq=False)
class Stretch:
    """Consecutive ``nodes`` of a graph that read only ``input``, and of which only the last is read elsewhere.

    With ``pools``, the last node takes the maxima of separate 2 x 2 windows of the last unit's output.
    """

    units: tuple[Unit, ...]
    input: fx.Node
    nodes: Sequence[fx.Node]
    pools: bool = False


def require_stretches(model: nn.Module) -> None:
    """Raise Unsupported unless the model can be traced in both modes, and the kernels can run a part of it."""
    with lent(model):
        graph = trace(model)
        trace(model.eval())
    if not find_stretches(model, graph):
        convolutions = (module for module in model.modules() if type(module) is nn.Conv2d)
        problem = next(filter(None, map(_convolution_problem, convolutions)), None)
        raise Unsupported(f"a convolution with {problem}" if problem else "a model without convolutions of its own")


def find_stretches(model: nn.Module, graph: fx.Graph) -> list[Stretch]:
    """Return the longest stretches, in the order of the graph."""
    nodes, kinds = list(graph.nodes), _classify(model, graph)
    stretches, start = [], 0
    sizes = {name: layer.weight.numel() for name, layer in model.named_modules() if type(layer) is nn.Conv2d}

    def weights_in(stretch: Stretch) -> int:
        return sum(sizes[unit.conv] for unit in stretch.units)

    while start < len(nodes):
        candidates = list(_stretches_from(nodes[start:], kinds)) if kinds[nodes[start]] == "conv" else []
        candidates = [each for each in candidates if len(each.units) == 1 or weights_in(each) <= MOST_WEIGHTS]
        stretches += candidates[-1:]
        start += len(candidates[-1].nodes) if candidates else 1
    return stretches


def _stretches_from(nodes: list[fx.Node], kinds: dict[fx.Node, str | None]) -> Iterator[Stretch]:
    """Yield every stretch that begins with the first of the nodes, the shortest first."""
    source = nodes[0].all_input_nodes[0]
    position: dict[fx.Node, int] = {source: INPUT}
    units: list[Unit] = []
    pending: set[fx.Node] = set()  # the readers of earlier nodes that have not been reached yet
    for count, node in enumerate(nodes, start=1):
        kind = kinds[node]
        if kind == "pool" and pending == {node} and node.args[0] is units[-1].output:
            yield Stretch(tuple(units), source, nodes[:count], pools=True)
        if kind in (None, "pool") or not all(each in position for each in node.all_input_nodes):
            return
        inputs = sorted(position[each] for each in node.all_input_nodes)
        # A skip connection hands the memory of its gradient to its input, which no later unit may then read.
        if kind in ("conv", "add") and any(unit.skip == inputs[0] for unit in units):
            return
        latest = position[node] = inputs[-1]
        if kind == "conv":
            position[node] = len(units)
            units.append(Unit(str(node.target), latest, node))
        elif latest != INPUT and (extended := _extend(units, latest, kind, node, skip=inputs[0])):
            units[latest] = extended
        elif kind != "identity":
            return
        pending.discard(node)
        if not pending and units[-1].output is node and node.users:
            yield Stretch(tuple(units), source, nodes[:count])
        if not node.users:  # it may work in place
            return
        pending.update(node.users)


def _extend(units: list[Unit], index: int, kind: str, node: fx.Node, *, skip: int) -> Unit | None:
    """Return a unit with a BatchNorm, a skip connection or a ReLU added, or None if that cannot come next."""
    unit = units[index]
    if list(unit.output.users) != [node]:  # the kernels do not store the values inside a unit
        return None
    unit, is_linear = replace(unit, output=node), unit.skip is None and not unit.relu
    if kind == "norm":
        return replace(unit, norm=str(node.target)) if is_linear and not unit.norm else None
    if kind == "add":
        read_later = any(skip in (later.x, later.skip) for later in units[index + 1 :])
        return replace(unit, skip=skip) if is_linear and skip != index and not read_later else None
    return replace(unit, relu=True) if kind == "relu" else unit


def _classify(model: nn.Module, graph: fx.Graph) -> dict[fx.Node, str | None]:
    """Name the operation of each node; None if the kernels do not have it."""
    modules = {node: model.get_submodule(node.target) for node in graph.nodes if node.op == "call_module"}
    uses = Counter(id(parameter) for module in modules.values() for parameter in module.parameters())
    uses.update(id(operator.attrgetter(node.target)(model)) for node in graph.nodes if node.op == "get_attr")

    def kind_of_module(module: nn.Module) -> str | None:
        # The kernels overwrite a gradient, so a parameter must be trained and used once.
        if not all(parameter.requires_grad and uses[id(parameter)] == 1 for parameter in module.parameters()):
            return None
        # By the exact class, because a subclass can do anything.
        if type(module) is nn.Conv2d:
            return None if _convolution_problem(module) else "conv"
        if type(module) is nn.BatchNorm2d:
            return None if norm_problem(module) else "norm"
        if type(module) is nn.MaxPool2d:
            return "pool" if halves(module) and not module.return_indices else None
        return {nn.ReLU: "relu", nn.Identity: "identity"}.get(type(module))

    def kind_of(node: fx.Node) -> str | None:
        if node.op == "call_module":
            return kind_of_module(modules[node])
        if node.op not in ("call_function", "call_method"):
            return None
        if node.target in (operator.add, torch.add) and len(node.all_input_nodes) == 2 and not node.kwargs:
            return "add"
        if node.target is nn.functional.max_pool2d and len(node.all_input_nodes) == 1:
            return kind_of_module(LAYERS[node.target](*node.args[1:], **node.kwargs))
        return "relu" if LAYERS.get(node.target) is nn.ReLU else None

    return {node: kind_of(node) for node in graph.nodes}


def _convolution_problem(conv: nn.Conv2d) -> str | None:
    size, padding = conv.kernel_size[0], padding_of(conv)[0]
    symmetric = conv.padding in ("valid", (padding, padding)) or (conv.padding == "same" and size % 2 == 1)
    problems = {
        "groups": conv.groups != 1,
        "dilation": conv.dilation != (1, 1),
        "a kernel that is not square": conv.kernel_size != (size, size),
        "a large kernel and many channels, where torch is faster": size > 3 and conv.weight.numel() > LARGE_WEIGHTS,
        "two different strides": conv.stride[0] != conv.stride[1],
        "padding other than at most kernel_size // 2 zeros on all sides": (
            not symmetric or padding > size // 2 or conv.padding_mode != "zeros"
        ),
        f"{conv.out_channels} output channels, which is not a multiple of {CHANNEL_MULTIPLE}": (
            conv.out_channels % CHANNEL_MULTIPLE != 0
        ),
    }
    return next((problem for problem, present in problems.items() if present), None)
