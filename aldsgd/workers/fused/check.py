"""Compare one training step of the fused engine with torch in float64.

Rounding can move the input of a ReLU across zero, which changes the gradients of a deep network by a few percent in any
float32 implementation. A tolerance that allows for this would hide real errors. So the reference lets through exactly
the values that the engine's ReLUs let through, and the activations are compared as well, which catches a wrong choice.
"""

from typing import Any

import torch
from torch import Tensor, fx, nn

from aldsgd.workers.fused.structure import Structure
from aldsgd.workers.fused.trunk import TrainingTrunk


def relative_error(actual: Tensor, expected: Tensor, *, floor: float = 1e-6) -> float:
    """Return the norm of the difference divided by the norm of ``expected`` plus ``floor``."""
    return float((actual.detach() - expected.detach()).norm() / (expected.detach().norm() + floor))


def _to_float32(tensor: Tensor) -> Tensor:
    return tensor.detach().float() if tensor.is_floating_point() else tensor


def _to_float64(tensor: Tensor) -> Tensor:
    return tensor.double() if tensor.is_floating_point() else tensor


class Reference(fx.Interpreter):
    """Runs the traced trunk of a model with torch, and records how far the engine's activations are from it."""

    def __init__(self, model: nn.Module, structure: Structure, trunk: TrainingTrunk):
        super().__init__(model, graph=structure.graph)
        self.structure = structure
        self.trunk = trunk
        self.unit_ending_at = {unit.output: index for index, unit in enumerate(structure.units)}
        self.errors: dict[str, float] = {}

    def compute_features(self, images: Tensor) -> Tensor:
        """Return the output of the pooling."""
        first, *nodes = self.graph.nodes
        self.env = {first: images}
        last = self.structure.units[-1].output
        # Keeping all activations in float64 would set the peak memory of a run. Rounding the saved ones costs 1e-7.
        with torch.autograd.graph.saved_tensors_hooks(_to_float32, _to_float64):
            for node in nodes[: nodes.index(last) + 1]:
                self.env[node] = self.run_node(node)
                for finished in self.user_to_last_uses.get(node, ()):
                    del self.env[finished]
        return torch.as_tensor(self.env[last]).mean((2, 3), keepdim=True)

    def run_node(self, n: fx.Node) -> Any:
        if n not in self.unit_ending_at:
            return super().run_node(n)
        index = self.unit_ending_at[n]
        unit, actual = self.structure.units[index], self.trunk.output(index)
        if unit.relu:
            before_relu = torch.as_tensor(self.env[n.all_input_nodes[0]])
            expected, passed_on = before_relu.detach().relu(), before_relu * (actual > 0)
        else:
            expected = passed_on = super().run_node(n)
        self.errors[f"the activations after {unit.norm}"] = relative_error(actual, expected)
        return passed_on


def measure_errors(
    structure: Structure,
    trunk: TrainingTrunk,
    *,
    model: nn.Module,
    reference_model: nn.Module,
    images: Tensor,
    features: Tensor,
    feature_gradient: Tensor,
) -> dict[str, float]:
    """Return the relative error of everything that the engine computed in its last step.

    Args:
        structure: The structure of the model.
        trunk: The trunk that ran the step.
        model: The model after the step, with its gradients and running statistics.
        reference_model: A float64 copy of the model from before the step. It is changed.
        images: The batch of the step.
        features: What the engine's forward pass returned.
        feature_gradient: What the engine's backward pass was given.

    Returns:
        The error of each quantity by a description of it. Nothing if the model has diverged, since the reference is
        then not finite either.
    """
    reference_model.zero_grad()
    reference = Reference(reference_model, structure, trunk)
    expected_features = reference.compute_features(images.double())
    expected_features.backward(feature_gradient.double())
    gradients = {name: p.grad for name, p in reference_model.named_parameters() if p.grad is not None}
    total_norm = float(torch.cat([gradient.flatten() for gradient in gradients.values()]).norm())
    if not (expected_features.isfinite().all() and total_norm < torch.finfo(torch.float32).max):
        return {}

    errors = reference.errors | {"the pooled features": relative_error(features, expected_features)}
    for name, expected in gradients.items():
        actual = model.get_parameter(name).grad
        assert actual is not None
        # Some gradients are exactly zero in theory, so errors are also measured against the whole gradient.
        errors[f"the gradient of {name}"] = relative_error(actual, expected, floor=0.01 * total_norm + 1e-30)
    for unit in structure.units:
        for name in (f"{unit.norm}.running_mean", f"{unit.norm}.running_var"):
            errors[name] = relative_error(model.get_buffer(name), reference_model.get_buffer(name), floor=1e-3)
    return errors
