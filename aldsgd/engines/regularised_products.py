"""The engine "products": ``Products`` for a chain of linear layers that also has dropout or BatchNorm."""

from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.engines.loop import Loop
from aldsgd.engines.products import Products
from aldsgd.engines.stacked_layers import share
from aldsgd.support.errors import ConfigError
from aldsgd.support.streams import torch_seed
from aldsgd.workers.flat_models import hooked

aten = torch.ops.aten


class RegularisedProducts(Products):
    """Each worker draws the masks that it draws in the loop, and keeps its own running statistics.

    Evaluation, and any pass in which a layer is frozen or the inputs are sequences, is left to the loop.
    """

    def __init__(self, workers: Any):
        super().__init__(workers)
        if workers.arithmetic.precision == "bf16" or workers.device.type != "cpu":
            raise ConfigError("the products engine runs only in float32 or float64 on a CPU; use engine='loop'")
        self.stateless = False
        self._generators = [torch.Generator() for _ in workers.modules]
        self._modal = [layer for layer, _, _ in self.layers if type(layer) in (nn.Dropout, nn.BatchNorm1d)]
        #: For the position of each BatchNorm, the stacked means, variances and counters of all workers.
        self._statistics = {
            index: [share(norms, name) for name in ("running_mean", "running_var", "num_batches_tracked")]
            for index, norms in enumerate(zip(*self.networks, strict=True))
            if type(norms[0]) is nn.BatchNorm1d
        }
        #: For the position of each dropout or BatchNorm, what its backward pass needs.
        self._saved: dict[int, Any] = {}

    @staticmethod
    def obstacle(model: nn.Module) -> str | None:
        if not Products.fits(model, (nn.Dropout, nn.BatchNorm1d)) or model._parameters:
            return "a model other than a chain of linear layers, in which each parameter is trained and used once"
        for layer in model.modules():
            if hooked(layer):
                return f"a {type(layer).__name__} with hooks"
            if type(layer) is nn.BatchNorm1d:
                needed = layer.weight, layer.bias, layer.running_mean, layer.momentum
                if not layer.track_running_stats or any(part is None for part in needed):
                    return "a BatchNorm1d without a weight, a bias, running statistics or momentum"
        return None

    def forward_layer(self, index: int, x: Tensor, parameters: Sequence[Tensor]) -> Tensor:
        layer, weight, bias = self.layers[index]
        if type(layer) is nn.Dropout:
            self._saved[index] = self._draw_masks(x, layer.p)
            return x * self._saved[index]
        if type(layer) is not nn.BatchNorm1d or weight is None or bias is None:
            return super().forward_layer(index, x, parameters)
        # The features of all workers are the channels of one BatchNorm.
        mean, variance, counter = self._statistics[index]
        wide, gamma, beta = _side_by_side(x), parameters[weight].flatten(), parameters[bias].flatten()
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
        layer, weight, bias = self.layers[index]
        if type(layer) is nn.Dropout:
            return dy * self._saved[index]
        if type(layer) is not nn.BatchNorm1d or weight is None or bias is None:
            return super().backward_layer(index, x, y, dy)
        dx, *gradients = aten.native_batch_norm_backward.default(_side_by_side(dy), *self._saved[index], [True] * 3)
        for position, gradient in zip((weight, bias), gradients, strict=True):
            self.places[position].copy_(gradient.view(len(x), -1))
        return _by_worker(dx, len(x))

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        workers = self.workers
        has_features = inputs.ndim == 3 or type(self.layers[0][0]) is nn.Flatten
        if not (has_features and all(layer.training for layer in self._modal)):
            return Loop.gradients(self, inputs, targets, step)
        if len(self._modal) > len(self._statistics):
            for generator, worker in zip(self._generators, workers.hosted, strict=True):
                generator.manual_seed(torch_seed("torch", workers.seed, worker, step))
        return super().gradients(inputs, targets, step)

    def together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        return self.some(inputs, targets, steps, which)

    def outputs(self, inputs: Tensor) -> Tensor:
        return Loop.outputs(self, inputs)


def _side_by_side(x: Tensor) -> Tensor:
    """Return (w, b, features) as (b, w features)."""
    return x.transpose(0, 1).contiguous().flatten(1)


def _by_worker(x: Tensor, workers: int) -> Tensor:
    return x.view(len(x), workers, -1).transpose(0, 1)
