"""The engine "vmap" for a chain of linear layers on a CPU: batched matrix products, differentiated by hand.

For such a small model, ``torch.func`` and autograd take longer than the arithmetic.
"""

from collections.abc import Callable
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.workers.engines import Vmap
from aldsgd.workers.faster_layers import LARGE_PRODUCT

aten = torch.ops.aten
#: For each layer without parameters: (layer, its input x, its output y, the gradient of y) -> the gradient of x.
BACKWARD: dict[type, Callable[[Any, Tensor, Tensor, Tensor], Tensor]] = {
    nn.Flatten: lambda layer, x, y, dy: dy.view(x.shape),
    nn.Identity: lambda layer, x, y, dy: dy,
    nn.ReLU: lambda layer, x, y, dy: aten.threshold_backward.default(dy, y, 0),
    nn.Tanh: lambda layer, x, y, dy: aten.tanh_backward.default(dy, y),
    nn.Sigmoid: lambda layer, x, y, dy: aten.sigmoid_backward.default(dy, y),
    nn.GELU: lambda layer, x, y, dy: aten.gelu_backward.default(dy, x, approximate=layer.approximate),
}


class Products(Vmap):
    """Runs each linear layer of all workers as one product, whose gradient goes straight into the workers' rows."""

    test_batch = 1000

    def __init__(self, workers: Any):
        super().__init__(workers)
        #: Each layer, with the positions of its weight and its bias among the parameters.
        self.layers: list[tuple[Any, int | None, int | None]] = [
            (layer, self.index_of.get(f"{name}.weight"), self.index_of.get(f"{name}.bias"))
            for name, layer in self.networks[0]._modules.items()
        ]
        self.first_linear = min(index for index, (_, weight, _) in enumerate(self.layers) if weight is not None)

    @staticmethod
    def fits(model: nn.Module) -> bool:
        """Tell whether a model that ``Vmap`` runs is such a chain, with every parameter trained and used once."""
        layers = list(model) if type(model) is nn.Sequential else []
        own = [parameter for layer in layers for parameter in layer.parameters()]
        return (
            all(type(layer) in (nn.Linear, *BACKWARD) for layer in layers)
            and all((layer.start_dim, layer.end_dim) == (1, -1) for layer in layers if type(layer) is nn.Flatten)
            and all(parameter.requires_grad for parameter in own)
            and 0 < len({*map(id, own)}) == len(own)
        )

    def _activations(self, inputs: Tensor) -> list[Tensor]:
        """Return the inputs (w, b, ...) and the output of each layer."""
        x, activations = inputs, [inputs]
        for layer, weight, bias in self.layers:
            if weight is not None:
                z = torch.bmm(x.flatten(1, -2), self.parameters[weight].mT)
                z = z if bias is None else z.add_(self.parameters[bias].unsqueeze(1))
                x = z if x.ndim == 3 else z.unflatten(1, x.shape[1:-1])
            elif type(layer) is nn.ReLU:
                x = x.relu()  # never in place
            else:
                x = x.flatten(2) if type(layer) is nn.Flatten else layer(x)
            activations.append(x)
        return activations

    def _losses_and_gradient(self, scores: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
        """Return each worker's mean loss, and the gradient of their sum with respect to the scores."""
        if self.workers.loss is F.cross_entropy and scores.ndim == 3 and targets.ndim == 2:
            logs, labels = scores.log_softmax(2), targets.unsqueeze(2)
            d_logs = torch.zeros_like(logs).scatter_(2, labels, -1 / targets.shape[1])
            gradient = torch._log_softmax_backward_data(d_logs, logs, 2, logs.dtype)
            return logs.gather(2, labels).mean((1, 2)).neg_(), gradient
        scores = scores.detach().requires_grad_()
        losses = torch.func.vmap(self.workers.loss)(scores, targets)
        return losses.detach(), torch.autograd.grad(losses.sum(), scores)[0].contiguous()

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        activations = self._activations(inputs)
        losses, dy = self._losses_and_gradient(activations[-1], targets)
        for index in reversed(range(self.first_linear, len(self.layers))):
            (layer, weight, bias), x = self.layers[index], activations[index]
            if weight is None:
                dy = BACKWARD[type(layer)](layer, x, activations[index + 1], dy)
                continue
            dz = dy.flatten(1, -2)
            torch.bmm(dz.mT, x.flatten(1, -2), out=self.places[weight])
            if bias is not None:
                torch.sum(dz, dim=1, out=self.places[bias])
            if index > self.first_linear:
                dy = torch.bmm(dz, self.parameters[weight]).view(x.shape)
        return losses

    def outputs(self, inputs: Tensor) -> Tensor:
        # A large product gains nothing from batching, and the activations of one worker stay in the cache.
        if len(inputs) * self.workers.parameters.shape[1] >= LARGE_PRODUCT:
            shared = inputs.clone()  # once will do, since only a ReLU can work in place
            return torch.stack([self.forward(network, shared) for network in self.networks])
        return self._activations(inputs.expand(len(self.workers.modules), *inputs.shape))[-1]
