"""Compare the forward and backward pass of a stretch of the fused engine with torch, usually in float64.

Rounding can move the input of a ReLU across zero, which changes the gradients of a deep network by a few percent in any
float32 implementation. A tolerance that allows for this would hide real errors. So the reference lets through exactly
the values that the engine's ReLUs let through, and the activations are compared as well, which catches a wrong choice.

Wide convolutions take ten times as long in float64, so their reference is in float32. Its own error is about 1e-6.
"""

import copy
import math
from dataclasses import replace
from functools import partial
from typing import Any

import torch
from torch import Tensor, fx, nn

from aldsgd.engines.fused.runner import FusedModel, FusedRunner, InTorch
from aldsgd.engines.fused.structure import LARGE_WEIGHTS, Stretch
from aldsgd.engines.fused.trunk import TrainingTrunk, pack_parameters
from aldsgd.support.streams import FIXED_SEED, torch_seed


def relative_error(actual: Tensor, expected: Tensor, *, floor: float = 1e-6) -> float:
    """Return the norm of the difference divided by the norm of ``expected`` plus ``floor``."""
    return _norm(actual.detach() - expected.detach()) / (_norm(expected) + floor)


def _norm(tensor: Tensor) -> float:
    return float(tensor.detach().norm(dtype=torch.float64))


def _converted(dtype: torch.dtype, tensor: Tensor) -> Tensor:
    return tensor.detach().to(dtype) if tensor.is_floating_point() else tensor


class Reference(InTorch):
    """Runs a stretch on copies of its layers, and records how far the engine's activations are from it."""

    def __init__(self, model: nn.Module, stretch: Stretch, activations: dict[int, Tensor], dtype: torch.dtype):
        super().__init__(model, stretch)
        names = [str(node.target) for node in stretch.nodes if node.op == "call_module"]
        self.layers = {name: _copy_of(model.get_submodule(name)).to(dtype) for name in names}
        self.actual = {unit.output: (unit, activations[index]) for index, unit in enumerate(stretch.units)}
        self.errors: dict[str, float] = {}

    def fetch_attr(self, target: str) -> nn.Module:
        return self.layers[target]

    def run_node(self, n: fx.Node) -> Any:
        if n not in self.actual:
            return super().run_node(n)
        unit, actual = self.actual[n]
        if unit.relu:
            before_relu = torch.as_tensor(self.env[n.all_input_nodes[0]])
            expected, passed_on = before_relu.detach().relu(), before_relu * (actual > 0)
        else:
            expected = passed_on = super().run_node(n)
        self.errors[f"the activations after {unit.norm or unit.conv}"] = relative_error(actual, expected)
        return passed_on


def _copy_of(layer: nn.Module) -> Any:
    """Return a layer with tensors of its own. Its tensors are views, so a plain deep copy copies all workers."""
    copies: dict[int, Any] = {id(buffer): buffer.clone() for buffer in layer.buffers()}
    for parameter in layer.parameters():
        copies[id(parameter)] = nn.Parameter(parameter.detach().clone())
        copies[id(parameter)].grad = torch.zeros_like(parameter)
    return copy.deepcopy(layer, copies)


def measure_errors(model: nn.Module, stretch: Stretch, trunk: TrainingTrunk, x: Tensor) -> dict[str, float]:
    """Return the relative error of everything that ``trunk`` computes from the input ``x``. The model is not changed.

    The result is empty if the model has diverged, since the reference is then not finite either.
    """
    stretch = replace(stretch, nodes=stretch.nodes[:-1]) if stretch.pools else stretch
    layers = {name: _copy_of(model.get_submodule(name)) for u in stretch.units for name in (u.conv, u.norm) if name}
    parameters = pack_parameters([(layers[unit.conv], layers.get(unit.norm)) for unit in stretch.units])
    output = trunk.forward(parameters, x.detach())
    generator = torch.Generator().manual_seed(torch_seed("fixed choice", FIXED_SEED))
    gradient = torch.randn(output.shape, dtype=output.dtype, generator=generator)
    input_gradient = trunk.backward(parameters, output, None, gradient)

    dtype = torch.float32 if any(layer.weight.numel() > LARGE_WEIGHTS for layer in layers.values()) else torch.float64
    reference = Reference(model, stretch, trunk.activations | {len(stretch.units) - 1: output}, dtype)
    exact_input = x.detach().to(dtype).requires_grad_(x.requires_grad)
    # Keeping all activations in float64 would set the peak memory of a run. Rounding the saved ones costs 1e-7.
    with torch.autograd.graph.saved_tensors_hooks(partial(_converted, torch.float32), partial(_converted, dtype)):
        exact_output = reference.compute(exact_input)
    exact_output.backward(gradient.to(dtype))

    gradients: dict[str, tuple[Any, Any]] = {
        f"{name}.{key}": (layer.get_parameter(key).grad, exact.grad)
        for name, layer in layers.items()
        for key, exact in reference.layers[name].named_parameters()
    }
    total_norm = math.hypot(*(_norm(expected) for _, expected in gradients.values()))
    if not (exact_output.isfinite().all() and total_norm < torch.finfo(torch.float32).max):
        return {}
    errors = reference.errors
    for name, (actual, expected) in gradients.items():
        # Some gradients are exactly zero in theory, so errors are also measured against the whole gradient.
        errors[f"the gradient of {name}"] = relative_error(actual, expected, floor=0.01 * total_norm + 1e-30)
    if input_gradient is not None and exact_input.grad is not None:
        errors[f"the gradient before {stretch.units[0].conv}"] = relative_error(input_gradient, exact_input.grad)
    for name in (unit.norm for unit in stretch.units if unit.norm):
        for key in ("running_mean", "running_var"):
            actual, expected = layers[name].get_buffer(key), reference.layers[name].get_buffer(key)
            errors[f"{name}.{key}"] = relative_error(actual, expected, floor=1e-3)
    return errors


class MeasuredModel(FusedModel):
    """Keeps in ``errors`` the relative errors of every stretch that it trains."""

    def __init__(self, model, lanes):
        super().__init__(FusedRunner(lanes=lanes), model)
        self.errors, trunk_for = {}, self.runner.training_trunk

        def measured_trunk(stretch, layers, x):
            trunk = trunk_for(stretch, layers, x)
            self.errors |= measure_errors(model, stretch, trunk, x)
            return trunk

        self.runner.training_trunk = measured_trunk
