"""A chain of linear layers on a CPU: batched matrix products, differentiated by hand. The engine "vmap" uses it.

For such a small model, ``torch.func`` and autograd take longer than the arithmetic. Activations have torch's shapes,
but lie in memory with the samples innermost, which is faster where a layer has few outputs.
"""

from collections.abc import Callable, Sequence
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.engines.faster_layers import LARGE_PRODUCT, onednn_is_faster
from aldsgd.engines.loop import Vmap

aten = torch.ops.aten
#: An evaluation takes so many workers at a time that a layer has about this many outputs, which stay in the cache.
CACHED_OUTPUTS = 2**18
#: For each layer without parameters: (layer, its input x, its output y, the gradient of y) -> the gradient of x.
BACKWARD: dict[type, Callable[[Any, Tensor, Tensor, Tensor], Tensor]] = {
    nn.Flatten: lambda layer, x, y, dy: dy.reshape(x.shape),
    nn.Identity: lambda layer, x, y, dy: dy,
    nn.ReLU: lambda layer, x, y, dy: aten.threshold_backward.default(dy, y, 0),
    nn.Tanh: lambda layer, x, y, dy: aten.tanh_backward.default(dy, y),
    nn.Sigmoid: lambda layer, x, y, dy: aten.sigmoid_backward.default(dy, y),
    nn.GELU: lambda layer, x, y, dy: aten.gelu_backward.default(dy, x, approximate=layer.approximate),
}


def _rows(x: Tensor) -> Tensor:
    """Return (w, ..., features) as one matrix per worker."""
    return x if x.ndim == 3 else x.flatten(1, -2)


def cross_entropy_with_gradient(scores: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
    """Return the mean loss (...) of each batch of scores (..., b, classes), and the gradient of the scores."""
    logs, labels, share = scores.mT.log_softmax(-2), targets.unsqueeze(-2), 1 / targets.shape[-1]
    d_logs = torch.zeros_like(logs).scatter_(-2, labels, -share)
    gradient = torch._log_softmax_backward_data(d_logs, logs, -2, logs.dtype)
    return logs.gather(-2, labels).sum((-2, -1)).mul_(-share), gradient.mT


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
        self.first_trained = min(index for index, (_, weight, _) in enumerate(self.layers) if weight is not None)
        self.widest = max(parameter.shape[1] for parameter in self.parameters)

    @staticmethod
    def fits(model: nn.Module, others: tuple[type, ...] = ()) -> bool:
        """Tell whether a model is such a chain, with every parameter trained and used once. It may hold ``others``."""
        layers = list(model) if type(model) is nn.Sequential else []
        own = [parameter for layer in layers for parameter in layer.parameters()]
        return (
            all(type(layer) in (nn.Linear, *BACKWARD, *others) for layer in layers)
            and all((layer.start_dim, layer.end_dim) == (1, -1) for layer in layers if type(layer) is nn.Flatten)
            and all(parameter.requires_grad for parameter in own)
            and 0 < len({*map(id, own)}) == len(own)
        )

    def forward_layer(self, index: int, x: Tensor, parameters: Sequence[Tensor]) -> Tensor:
        """Return the output of a layer, given its input (w, b, ...) and the stacked parameters of these workers."""
        layer, weight, bias = self.layers[index]
        if weight is not None:
            z = torch.bmm(parameters[weight], _rows(x).mT).mT
            z = z if bias is None else z.add_(parameters[bias].unsqueeze(1))
            return z if x.ndim == 3 else z.unflatten(1, x.shape[1:-1])
        if type(layer) is nn.ReLU:  # the backward pass needs no output of a layer with a weight
            return x.relu_() if index and self.layers[index - 1][1] is not None else x.relu()
        return x.flatten(2) if type(layer) is nn.Flatten else layer(x)

    def backward_layer(self, index: int, x: Tensor, y: Tensor, dy: Tensor) -> Tensor:
        """Write the gradients of a layer's parameters, and return that of its input, unless nothing needs it."""
        layer, weight, bias = self.layers[index]
        if weight is None:
            return BACKWARD[type(layer)](layer, x, y, dy)
        dz = _rows(dy).mT
        torch.bmm(dz, _rows(x), out=self.places[weight])
        if bias is not None:
            torch.sum(dz, dim=2, out=self.places[bias])
        if index == self.first_trained:
            return dy
        dx = torch.bmm(self.parameters[weight].mT, dz).mT
        return dx if x.ndim == 3 else dx.unflatten(1, x.shape[1:-1])

    def _activations(self, inputs: Tensor, parameters: Sequence[Tensor]) -> list[Tensor]:
        """Return the inputs and the output of each layer."""
        activations = [inputs]
        for index in range(len(self.layers)):
            activations.append(self.forward_layer(index, activations[-1], parameters))
        return activations

    def _losses_and_gradient(self, scores: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
        """Return each worker's mean loss, and the gradient of their sum with respect to the scores."""
        if self.workers.loss is F.cross_entropy and scores.ndim == 3 and targets.ndim == 2:
            return cross_entropy_with_gradient(scores, targets)
        scores = scores.detach().requires_grad_()
        losses = torch.func.vmap(self.workers.loss)(scores, targets)
        return losses.detach(), torch.autograd.grad(losses.sum(), scores)[0]

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        activations = self._activations(inputs, self.parameters)
        losses, dy = self._losses_and_gradient(activations[-1], targets)
        for index in reversed(range(self.first_trained, len(self.layers))):
            dy = self.backward_layer(index, activations[index], activations[index + 1], dy)
        return losses

    def outputs(self, inputs: Tensor) -> Tensor:
        if len(inputs) * self.workers.parameters.shape[1] >= LARGE_PRODUCT and onednn_is_faster():
            shared = inputs.clone()  # once will do, since only a ReLU can work in place
            return torch.stack([self.forward(network, shared) for network in self.networks])
        size = max(1, CACHED_OUTPUTS // (len(inputs) * self.widest))
        groups = zip(*(parameter.split(size) for parameter in self.parameters), strict=True)
        outputs = [self._activations(inputs.expand(len(own[0]), *inputs.shape), own)[-1] for own in groups]
        return torch.cat(outputs).contiguous()
