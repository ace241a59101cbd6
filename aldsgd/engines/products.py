"""The engine "products": a chain of linear layers on a CPU as batched matrix products, differentiated by hand.

For such a small model, ``torch.func`` and autograd take longer than the arithmetic. Activations have torch's shapes,
but lie in memory with the samples innermost, which is faster where a layer has few outputs.
"""

from collections.abc import Callable, Sequence
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.engines.faster_layers import LARGE_PRODUCT, onednn_is_faster
from aldsgd.engines.layers import (
    STATISTICS,
    Unsupported,
    find_obstacle,
    join_buffers,
    norm_problem,
    require_no_hooks,
    require_single_uses,
)
from aldsgd.engines.loop import Loop
from aldsgd.engines.vmap import Vmap
from aldsgd.support.streams import torch_seed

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
#: The layers that differ between training and evaluation.
MODAL = nn.Dropout, nn.BatchNorm1d


def _rows(x: Tensor) -> Tensor:
    """Return (w, ..., features) as one matrix per worker."""
    return x if x.ndim == 3 else x.flatten(1, -2)


def _side_by_side(x: Tensor) -> Tensor:
    """Return (w, b, features) as (b, w features)."""
    return x.transpose(0, 1).contiguous().flatten(1)


def _by_worker(x: Tensor, workers: int) -> Tensor:
    return x.view(len(x), workers, -1).transpose(0, 1)


def cross_entropy_with_gradient(scores: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
    """Return the mean loss (...) of each batch of scores (..., b, classes), and the gradient of the scores."""
    logs, labels, share = scores.mT.log_softmax(-2), targets.unsqueeze(-2), 1 / targets.shape[-1]
    d_logs = torch.zeros_like(logs).scatter_(-2, labels, -share)
    gradient = torch._log_softmax_backward_data(d_logs, logs, -2, logs.dtype)
    return logs.gather(-2, labels).sum((-2, -1)).mul_(-share), gradient.mT


def require_chain(model: nn.Module) -> None:
    """Raise Unsupported unless the model is a ``Sequential`` of layers that ``Products`` can differentiate."""
    if type(model) is not nn.Sequential:
        raise Unsupported("a model other than a chain of linear layers")
    for layer in model:
        if type(layer) not in (nn.Linear, *BACKWARD, *MODAL):
            raise Unsupported(f"a {type(layer).__name__}")
        if type(layer) is nn.Flatten and (layer.start_dim, layer.end_dim) != (1, -1):
            raise Unsupported("a Flatten of some dimensions only")
        if type(layer) is nn.BatchNorm1d and (problem := norm_problem(layer)):
            raise Unsupported(problem)
    require_single_uses(model, model)
    require_no_hooks(model)


def start_vmap(workers: Any) -> Vmap:
    """Return the engine "vmap", which on a CPU runs as these products where it can."""
    if workers.device.type == "cpu" and workers.arithmetic.precision != "bf16":
        if find_obstacle("products", workers.modules[0]) is None:
            return Products(workers, "vmap")
    return Vmap(workers)


class Products(Vmap):
    """Runs each linear layer of all workers as one product, whose gradient goes straight into the workers' rows.

    Each worker draws the dropout masks that it draws in the loop, and keeps its own running statistics. Under the name
    "products", the loop takes the evaluation, and passes of some workers, on sequences or with a frozen layer.
    """

    test_batch = 1000

    def __init__(self, workers: Any, name: str = "products"):
        super().__init__(workers, name)
        self._is_vmap = name == "vmap"
        self.stateless &= self._is_vmap
        #: Each layer, with the positions of its weight and its bias among the parameters, or None.
        self.layers: list[tuple[Any, Any, Any]] = [
            (layer, self.index_of.get(f"{name}.weight"), self.index_of.get(f"{name}.bias"))
            for name, layer in self.networks[0]._modules.items()
        ]
        self.first_trained = min(index for index, (_, weight, _) in enumerate(self.layers) if weight is not None)
        self.widest = max(parameter.shape[1] for parameter in self.parameters)
        self._generators = [torch.Generator() for _ in workers.modules]
        self._modal = [layer for layer, _, _ in self.layers if type(layer) in MODAL]
        #: For the position of each BatchNorm, the stacked means, variances and counters of all workers.
        self._statistics = {
            index: [join_buffers([[norm] for norm in norms], buffer) for buffer in STATISTICS]
            for index, norms in enumerate(zip(*self.networks, strict=True))
            if type(norms[0]) is nn.BatchNorm1d
        }
        #: For the position of each dropout or BatchNorm, what its backward pass needs.
        self._saved: dict[int, Any] = {}

    def forward_layer(self, index: int, x: Tensor, parameters: Sequence[Tensor]) -> Tensor:
        """Return the output of a layer, given its input (w, b, ...) and the stacked parameters of these workers."""
        layer, weight, bias = self.layers[index]
        if type(layer) is nn.Dropout:
            self._saved[index] = self._draw_masks(x, layer.p)
            return x * self._saved[index]
        if type(layer) is nn.BatchNorm1d:
            return self._normalise(index, x)
        if weight is not None:
            z = torch.bmm(parameters[weight], _rows(x).mT).mT
            z = z if bias is None else z.add_(parameters[bias].unsqueeze(1))
            return z if x.ndim == 3 else z.unflatten(1, x.shape[1:-1])
        if type(layer) is nn.ReLU:  # the backward pass needs no output of a layer with a weight
            return x.relu_() if index and self.layers[index - 1][1] is not None else x.relu()
        return x.flatten(2) if type(layer) is nn.Flatten else layer(x)

    def _normalise(self, index: int, x: Tensor) -> Tensor:
        """Run the features of all workers as the channels of one BatchNorm."""
        layer, *positions = self.layers[index]
        # With one feature these are strided views, and torch's backward pass would read them as if they were not.
        gamma, beta = (self.parameters[position].flatten().contiguous() for position in positions)
        wide, (mean, variance, counter) = _side_by_side(x), self._statistics[index]
        y, *batch_statistics = aten.native_batch_norm.default(
            wide, gamma, beta, mean.view(-1), variance.view(-1), True, layer.momentum, layer.eps
        )
        counter.add_(1)
        self._saved[index] = wide, gamma, None, None, *batch_statistics, True, layer.eps
        return _by_worker(y, len(x))

    def _draw_masks(self, x: Tensor, p: float) -> Tensor | float:
        if not 0 < p < 1:  # torch draws nothing then
            return 1 - p
        masks = x.new_empty(x.shape)
        for mask, generator in zip(masks, self._generators, strict=True):
            mask.bernoulli_(1 - p, generator=generator)
        return masks.div_(1 - p)

    def backward_layer(self, index: int, x: Tensor, y: Tensor, dy: Tensor) -> Tensor:
        """Write the gradients of a layer's parameters, and return that of its input, unless nothing needs it."""
        layer, weight, bias = self.layers[index]
        if type(layer) is nn.Dropout:
            return dy * self._saved[index]
        if type(layer) is nn.BatchNorm1d:
            dx, *own = aten.native_batch_norm_backward.default(_side_by_side(dy), *self._saved[index], [True] * 3)
            for position, gradient in zip((weight, bias), own, strict=True):
                self.places[position].copy_(gradient.view(len(x), -1))
            return _by_worker(dx, len(x))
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
        has_features = inputs.ndim == 3 or type(self.layers[0][0]) is nn.Flatten
        if not (self._is_vmap or (has_features and all(layer.training for layer in self._modal))):
            return Loop.gradients(self, inputs, targets, step)
        if len(self._modal) > len(self._statistics):
            for generator, worker in zip(self._generators, self.workers.hosted, strict=True):
                generator.manual_seed(torch_seed("torch", self.workers.seed, worker, step))
        activations = self._activations(inputs, self.parameters)
        losses, dy = self._losses_and_gradient(activations[-1], targets)
        for index in reversed(range(self.first_trained, len(self.layers))):
            dy = self.backward_layer(index, activations[index], activations[index + 1], dy)
        return losses

    def together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        return (super().together if self._is_vmap else self.some)(inputs, targets, steps, which)

    def outputs(self, inputs: Tensor) -> Tensor:
        if not self._is_vmap:
            return Loop.outputs(self, inputs)
        if len(inputs) * self.workers.parameters.shape[1] >= LARGE_PRODUCT and onednn_is_faster():
            shared = inputs.clone()  # once will do, since only a ReLU can work in place
            return torch.stack([self.forward(network, shared) for network in self.networks])
        size = max(1, CACHED_OUTPUTS // (len(inputs) * self.widest))
        groups = zip(*(parameter.split(size) for parameter in self.parameters), strict=True)
        outputs = [self._activations(inputs.expand(len(own[0]), *inputs.shape), own)[-1] for own in groups]
        return torch.cat(outputs).contiguous()
