"""The engine "vmap": plain feed-forward networks, stacked by ``torch.func``."""

from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor, nn
from torch.func import functional_call, grad_and_value, vmap

from aldsgd.engines.layers import Unsupported, require_no_hooks
from aldsgd.engines.loop import Layered
from aldsgd.workers.flat_models import trainable

# Layers whose stacked form under vmap measures faster than a loop over workers on CPUs, and which draw nothing at
# random and keep no statistics. Convolutions are slower there.
STACKABLE = (nn.Flatten, nn.Linear, nn.ReLU, nn.Tanh, nn.Sigmoid, nn.GELU, nn.Identity, nn.LayerNorm)
# Workers from which on one call under vmap measures faster than as many in a loop, on a CPU: it costs 1 ms by itself.
MANY = 8


def require_plain_layers(model: nn.Module) -> None:
    """Raise Unsupported unless all layers are ``STACKABLE``, by their exact class, since a subclass can do anything."""
    for module in model.modules():
        if type(module) not in (*STACKABLE, nn.Sequential):
            raise Unsupported(f"a {type(module).__name__}")
        if type(module) is nn.Sequential and module._parameters:  # which have no gradient
            raise Unsupported("a Sequential with parameters of its own")
    require_no_hooks(model)


class Vmap(Layered):
    """The workers of a plain feed-forward network, batched by ``torch.func.vmap``.

    Not replayable: under vmap torch takes the cross entropy apart into steps that bring constants from the host.
    """

    def __init__(self, workers: Any, name: str = "vmap"):
        super().__init__(workers, name)
        template, own = self.networks[0], trainable(workers.modules[0])
        self.stateless = not self.traced and not any(True for _ in template.buffers())
        sizes = [p.numel() for p in own]
        # Where each parameter stands: at several places if it is tied, at one if a whole layer is used twice. By itself
        # ``functional_call`` ties both alike, and leaves its own tensors in such a layer.
        at = {id(p): k for k, p in enumerate(own)}
        index_of = self.index_of = {
            f"{prefix}.{name}" if prefix else name: at[id(p)]
            for prefix, module in template.named_modules()
            for name, p in module._parameters.items()
            if id(p) in at
        }

        def columns(matrix: Tensor) -> list[Tensor]:
            parts = matrix.split(sizes, dim=1)
            return [part.view(len(matrix), *p.shape) for part, p in zip(parts, own, strict=True)]

        def run(p: list[Tensor], x: Tensor) -> Tensor:
            tied = {name: p[k] for name, k in index_of.items()}
            return functional_call(template, tied, (x,), tie_weights=False)

        # Without the workers, who may be gone while a compiled program is still in use.
        arithmetic, mean_loss, dtype = workers.arithmetic, workers.loss, workers.dtype

        def loss(p: list[Tensor], x: Tensor, y: Tensor) -> Tensor:
            with arithmetic.forward():
                scores = run(p, x)
            return mean_loss(scores.to(dtype), y)

        self.parameters, self.places = columns(workers.parameters), columns(workers.gradients)
        self.run = vmap(run, in_dims=(0, None))
        self.step = vmap(grad_and_value(loss))

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        gradients, losses = self.step(self.parameters, inputs, targets)
        for place, gradient in zip(self.places, gradients, strict=True):
            place.copy_(gradient)
        return losses

    def together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        if len(which) == len(self.workers.modules):
            return self.gradients(inputs, targets, steps[0])
        if len(which) < MANY:
            return self.some(inputs, targets, steps, which)
        some = torch.tensor(which, device=self.workers.device)
        # Each parameter for itself: a product of matrices likes weights that lie together.
        gradients, losses = self.step([part.index_select(0, some) for part in self.parameters], inputs, targets)
        for place, gradient in zip(self.places, gradients, strict=True):
            place.index_copy_(0, some, gradient)
        return losses

    def outputs(self, inputs: Tensor) -> Tensor:
        return self.run(self.parameters, inputs.clone())
