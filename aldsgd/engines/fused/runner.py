"""The forward pass of a model whose stretches run in the kernels. Autograd differentiates it like any other."""

import threading
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from typing import Any, cast

import torch
from torch import Tensor, fx, nn
from torch.overrides import wrap_torch_function

from aldsgd.engines.faster_layers import FasterLayers, max_pool2d, onednn_is_faster
from aldsgd.engines.fused.compiler import load_library
from aldsgd.engines.fused.structure import CHANNEL_MULTIPLE, Stretch, Unit, find_stretches
from aldsgd.engines.fused.trunk import InferenceTrunk, Layers, TrainingTrunk, forward_with_statistics, pack_parameters
from aldsgd.engines.layers import Unsupported, is_standard, trace
from aldsgd.support.errors import ConfigError

#: A model whose attributes follow a schedule needs ever new programs. This many are kept.
MOST_PROGRAMS = 1024


class Program:
    """A traced model in which each stretch has become one call.

    Attributes:
        forward: Maps (a worker's model, its ``BoundStretches``, inputs) to the outputs.
    """

    def __init__(self, model: nn.Module, graph: fx.Graph):
        self.source, self.stretches = str(graph), find_stretches(model, graph)
        rewritten = fx.Graph()
        caller = rewritten.placeholder("bound_stretches")
        ending_at = {stretch.nodes[-1]: index for index, stretch in enumerate(self.stretches)}
        inside = {node for stretch in self.stretches for node in stretch.nodes}
        copies: dict[fx.Node, fx.Node] = {}
        for node in graph.nodes:
            if node in ending_at:
                source = copies[self.stretches[ending_at[node]].input]
                copies[node] = rewritten.call_method("run_stretch", (caller, ending_at[node], source))
            elif node not in inside:
                inputs = {source: copies[source] for source in node.all_input_nodes}
                if model.training and _is_dropout(model, node):
                    source, images = node.all_input_nodes[0], next(iter(copies.values()))
                    inputs[source] = rewritten.call_function(_in_layout_of, (images, copies[source]))
                copies[node] = rewritten.node_copy(node, inputs.__getitem__)
                if (node.op, node.target) == ("call_method", "view") and not isinstance(node.args[-1], torch.dtype):
                    copies[node].target = "reshape"  # the outputs of the kernels are channels last
        # The generated method looks its layers up by name, so it serves the model of any worker.
        self.forward: Callable[..., Tensor] = type(fx.GraphModule(model, rewritten)).forward


def _is_dropout(model: nn.Module, node: fx.Node) -> bool:
    if node.op == "call_module":
        return type(model.get_submodule(str(node.target))) is nn.Dropout
    return node.target is nn.functional.dropout


def _in_layout_of(images: Tensor, x: Tensor) -> Tensor:
    """Dropout draws its mask in the order of the memory, so it must get the layout that it has in the plain loop."""
    return x if x.ndim != 4 or (images.ndim == 4 and images.stride(1) == 1) else x.contiguous()


class FusedRunner:
    """What the models of several workers share: the library, the traces, and each thread's activations.

    Args:
        lanes: The number of floats in a vector. By default, the widest that the processor has.

    Raises:
        ConfigError: The engine cannot be compiled.
    """

    def __init__(self, *, lanes: int | None = None):
        self.library = load_library(lanes)
        self.programs: dict[tuple, Program | None] = {}
        self.per_thread = threading.local()

    def program(self, model: nn.Module, state: tuple) -> Program | None:
        """Return the program of a model in this state, or None if it cannot be traced. Not safe between threads."""
        if state not in self.programs:
            if len(self.programs) >= MOST_PROGRAMS:
                self.programs.clear()
            try:
                self.programs[state] = Program(model, trace(model))
            except Unsupported:
                self.programs[state] = None
        return self.programs[state]

    @property
    def shared_memory(self) -> list[Tensor]:
        """This thread's memory for all that is needed only during one call of the kernels."""
        return vars(self.per_thread).setdefault("shared", [])

    def inference_trunk(self, stretch: Stretch, layers: Layers, x: Tensor) -> InferenceTrunk:
        """Return this thread's memory for evaluating a stretch."""
        trunks, key = vars(self.per_thread).setdefault("inference", {}), (stretch.units, x.shape[1:])
        if key not in trunks:
            trunks[key] = InferenceTrunk(self.library, stretch.units, layers, x.shape[1:], self.shared_memory)
        return trunks[key]

    def training_trunk(self, stretch: Stretch, layers: Layers, x: Tensor) -> TrainingTrunk:
        """Return this thread's memory for training a stretch."""
        trunks = vars(self.per_thread).setdefault("training", {})
        key = stretch.units, x.shape, x.requires_grad
        if key not in trunks:
            trunks[key] = TrainingTrunk(
                self.library, stretch.units, layers, x.shape, self.shared_memory, input_gradient=x.requires_grad
            )
        return trunks[key]


class FusedModel:
    """Stands in for one worker's model. The gradients of its stretches overwrite the parameters' ``.grad``."""

    def __init__(self, runner: FusedRunner, model: nn.Module):
        self.runner, self.model = runner, model
        self._custom_modules = [vars(module) for module in model.modules() if not is_standard(module)]
        self._layers: dict[tuple[Unit, ...], Layers] = {}

    def program(self) -> Program | None:
        """Return the program for the model as it is now. A trace fixes its mode and the numbers that it holds."""
        numbers = (value for own in self._custom_modules for value in own.values() if isinstance(value, int | float))
        return self.runner.program(self.model, (self.model.training, *numbers))

    def forget_outdated_programs(self) -> None:
        """Trace a custom model again, since its forward method may read anything, such as a global variable."""
        if not self._custom_modules or (program := self.program()) is None:
            return
        with suppress(Unsupported):
            if str(trace(self.model)) == program.source:
                return
        self.runner.programs.clear()

    def __call__(self, inputs: Tensor) -> Tensor:
        if (program := self.program()) is None:
            return self.model(inputs)
        # The mode slows every call of torch. Where the stretches pool, it could only replace linear layers.
        pools = any(stretch.pools for stretch in program.stretches)
        with nullcontext() if pools and not onednn_is_faster() else FasterLayers():
            return program.forward(self.model, BoundStretches(self, program.stretches), inputs)

    def layers_of(self, stretch: Stretch) -> Layers:
        """Return this model's layers in a stretch."""
        if stretch.units not in self._layers:
            find = self.model.get_submodule
            pairs = [(find(unit.conv), find(unit.norm) if unit.norm else None) for unit in stretch.units]
            self._layers[stretch.units] = cast(Layers, pairs)
        return self._layers[stretch.units]


class BoundStretches:
    """The stretches of a program with the layers of one worker."""

    def __init__(self, fused: FusedModel, stretches: Sequence[Stretch]):
        self.fused, self.stretches = fused, stretches

    @wrap_torch_function(lambda self, index, x: (x,))  # so that a TorchFunctionMode sees one operation
    def run_stretch(self, index: int, x: Tensor) -> Tensor:
        """Return the output of a stretch, from the kernels wherever they can compute it."""
        stretch, runner, model = self.stretches[index], self.fused.runner, self.fused.model
        layers = self.fused.layers_of(stretch)
        norms = [norm for _, norm in layers if norm is not None]
        modes, with_gradients = {norm.training for norm in norms}, torch.is_grad_enabled()
        if x.ndim != 4 or x.dtype is not torch.float32:
            return InTorch(model, stretch).compute(x)
        if not with_gradients and True not in modes:
            return runner.inference_trunk(stretch, layers, x).forward(pack_parameters(layers), x, pools=stretch.pools)
        if False in modes or (x.requires_grad and x.shape[1] % CHANNEL_MULTIPLE):
            return InTorch(model, stretch).compute(x)

        if with_gradients:
            training = runner.training_trunk(stretch, layers, x)
            output = TrainStretch.apply(x, layers[0][0].weight, training, layers, stretch.pools)
        else:
            output = forward_with_statistics(runner.library, stretch.units, layers, x, runner.shared_memory)
            output = max_pool2d(output, 2) if stretch.pools else output
        if norms:
            torch._foreach_add_([cast(Tensor, norm.num_batches_tracked) for norm in norms], 1)
        return output


class InTorch(fx.Interpreter):
    """Runs the nodes of a stretch with torch, on the layers of ``model``."""

    def __init__(self, model: nn.Module, stretch: Stretch):
        super().__init__(model, graph=stretch.input.graph)
        self.stretch = stretch

    def compute(self, x: Tensor) -> Tensor:
        """Return the output of the stretch."""
        self.env = {self.stretch.input: x}
        for node in self.stretch.nodes:
            self.env[node] = self.run_node(node)
            for finished in self.user_to_last_uses.get(node, ()):
                del self.env[finished]
        return torch.as_tensor(self.env.pop(node))


class TrainStretch(torch.autograd.Function):
    """The kernels as an operation of autograd. It takes a weight only so that its output requires a gradient."""

    @staticmethod
    def forward(ctx: Any, x: Tensor, _weight: Tensor, trunk: TrainingTrunk, layers: Layers, pools: bool) -> Tensor:
        modules = (layer for pair in layers for layer in pair if layer is not None)
        ctx.gradients = [p.grad for layer in modules for p in layer._parameters.values() if p is not None]
        if any(gradient is None for gradient in ctx.gradients):
            raise ConfigError("the fused engine needs the .grad of every parameter; do not set it to None")
        ctx.trunk, ctx.parameters = trunk, pack_parameters(layers)
        output = trunk.forward(ctx.parameters, x)
        # Only a ReLU needs the values of the output. Without one, the model may overwrite them.
        ctx.save_for_backward(output if trunk.ends_with_relu else output.data)
        output, ctx.positions = nn.functional.max_pool2d_with_indices(output, (2, 2)) if pools else (output, None)
        return output

    @staticmethod
    def backward(ctx: Any, gradient: Tensor) -> tuple[Tensor | None, None, None, None, None]:
        input_gradient = ctx.trunk.backward(ctx.parameters, ctx.saved_tensors[0], ctx.positions, gradient)
        torch.autograd.graph.increment_version(ctx.gradients)  # which tells the optimizer that they were used
        return input_gradient, None, None, None, None
