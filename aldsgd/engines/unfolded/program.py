"""Record a whole pass for batches of one shape."""

from collections.abc import Sequence
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.engines.layers import halves
from aldsgd.engines.unfolded.steps import AveragePool, BlockStep, Flatten, InTorch, Squash
from aldsgd.engines.unfolded.structure import DROPOUTS, Block, read_steps
from aldsgd.engines.unfolded.tape import Tape
from aldsgd.workers.flat_models import trainable


class Chain:
    """One worker's model, and the ``Sequential`` that it amounts to."""

    def __init__(self, model: nn.Module, network: nn.Module):
        self.steps, self.parameters = read_steps(network), trainable(model)
        self.norms = [step.norm for step in self.steps if isinstance(step, Block) and step.norm is not None]
        self._modal = [*self.norms, *(step for step in self.steps if isinstance(step, DROPOUTS))]

    def is_in_mode(self, *, training: bool) -> bool:
        """Tell whether all layers that have modes are in this one. A model may keep its BatchNorm frozen."""
        return all(layer.training == training for layer in self._modal)

    def statistics(self) -> list[Tensor]:
        """Return the running means and variances."""
        return [part for norm in self.norms for part in (norm.running_mean, norm.running_var)]


class Program:
    """A pass with memory of its own for the weights and the activations, which any worker's model can use.

    Args:
        chain: Any worker's model.
        inputs: A batch of images, in the layout that the plain loop would give the model.
        training: Whether to record the backward pass too, and to normalise by the statistics of the batch.

    Attributes:
        scores: The outputs (samples, features) of the last forward pass.
        gradient: The gradient (P,) of the last backward pass.
    """

    @torch.no_grad()
    def __init__(self, chain: Chain, inputs: Tensor, *, training: bool):
        self.training = training
        self._setup, self._forward, self._backward = Tape(), Tape(), Tape()
        self._values = [tensor.clone() for tensor in self._tensors_of(chain)]
        values = dict(zip(self._tensors_of(chain), self._values, strict=True))
        gradients: dict[Tensor, Tensor] = {}
        if training:
            sizes = [parameter.numel() for parameter in chain.parameters]
            self.gradient = inputs.new_zeros(sum(sizes))
            places = zip(chain.parameters, self.gradient.split(sizes), strict=True)
            gradients = {parameter: place.view_as(parameter) for parameter, place in places}

        layout: torch.memory_format | None = torch.channels_last if inputs.stride(1) == 1 else torch.contiguous_format
        x, steps = inputs.new_zeros(inputs.permute(2, 1, 3, 0).shape), list[Any]()
        self._inputs = x.permute(3, 1, 0, 2)
        for step in chain.steps:
            if isinstance(step, DROPOUTS) and not training:
                continue
            if isinstance(step, Block):
                steps.append(BlockStep(step, self._setup, values, gradients))
            elif type(step) is nn.Flatten:
                steps.append(Flatten())
                layout = None
            elif type(step) in Squash.OPERATIONS:
                steps.append(Squash(step))
            elif type(step) is nn.AvgPool2d and halves(step):
                steps.append(AveragePool())
            else:
                steps.append(InTorch(step, layout))
            x = steps[-1].forward(self._forward, x)
        self.scores = x[0, :, 0].T
        self._blocks = [step for step in steps if isinstance(step, BlockStep)]
        if training:
            dy = torch.zeros_like(x)
            self._d_scores = dy[0, :, 0].T
            for later in reversed(steps[steps.index(self._blocks[0]) + 1 :]):
                dy = later.backward(self._backward, dy)
            self._blocks[0].backward(self._backward, dy, is_first=True)

    def _tensors_of(self, chain: Chain) -> Sequence[Tensor]:
        return chain.parameters if self.training else [*chain.parameters, *chain.statistics()]

    def load(self, chain: Chain) -> None:
        """Take the weights of a model."""
        torch._foreach_copy_(self._values, list(self._tensors_of(chain)))
        self._setup.replay()

    def forward(self, inputs: Tensor) -> Tensor:
        """Return ``scores`` for a batch."""
        self._inputs.copy_(inputs)
        self._forward.replay()
        return self.scores

    def backward(self, d_scores: Tensor) -> Tensor:
        """Return ``gradient``, given the gradient of the scores."""
        self._d_scores.copy_(d_scores)
        self._backward.replay()
        return self.gradient

    def track_statistics(self, chain: Chain) -> None:
        """Update a model's running statistics with those of the last forward pass."""
        for norm, block in zip(chain.norms, (block for block in self._blocks if block.normalises), strict=True):
            torch._foreach_lerp_([norm.running_mean, norm.running_var], block.statistics, norm.momentum)
            norm.num_batches_tracked.add_(1)
