"""The engine "triton": all workers of a residual network on a GPU, with one kernel per convolution and direction."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, nullcontext
from itertools import cycle
from typing import Any

import torch
import triton
from torch import Tensor

from aldsgd.engines.gpu import kernels
from aldsgd.engines.gpu.layout import Layout, units_of
from aldsgd.engines.gpu.trunk import Pass
from aldsgd.engines.layers import STATISTICS, find_obstacle, is_standard, join_buffers
from aldsgd.engines.loop import Loop, beside
from aldsgd.engines.stacked import Stacked, worker_losses
from aldsgd.support.errors import ConfigError
from aldsgd.support.machine import available_cores
from aldsgd.workers.flat_models import flat

#: The streams on which the gradients of the weights are computed, beside the backward pass.
SIDE_STREAMS = 2


class Triton(Loop):
    """Runs the convolutional layers in Triton kernels, and the last layer and the loss in PyTorch."""

    replayable = True

    def __init__(self, workers: Any):
        super().__init__(workers)
        self.units, _ = units_of(workers.modules[0])
        self.norms = [[module.get_submodule(unit.norm) for unit in self.units] for module in workers.modules]
        self.settings = self._norm_settings()
        self.mean, self.variance, self.counts = (join_buffers(self.norms, name) for name in STATISTICS)
        self.layouts: dict[tuple[int, int], Layout] = {}
        self.compiled: set[tuple[Layout, str]] = set()
        self.groups = [slice(start, start + Stacked.GROUP) for start in range(0, len(workers.modules), Stacked.GROUP)]
        self.main: Any = None
        self.sides: list[Any] = []
        if workers.device.type == "cuda":
            # Each layer waits for the one before, so the main stream goes first and the side streams fill its gaps.
            self.main = torch.cuda.Stream(workers.device, priority=-1)
            self.sides = [torch.cuda.Stream(workers.device) for _ in range(SIDE_STREAMS)]

    def _norm_settings(self) -> set[tuple]:
        return {(norm.training, norm.eps, norm.momentum) for own in self.norms for norm in own}

    def begin_epoch(self) -> None:
        model = self.workers.modules[0]
        changed = self._norm_settings() != self.settings
        if not changed and not all(map(is_standard, model.modules())):
            changed = find_obstacle("triton", model) is not None or units_of(model)[0] != self.units
        if changed:
            self.workers.use_engine("loop", "the model changed during the run")

    def _layout(self, inputs: Tensor) -> Layout:
        size = inputs.shape[-2], inputs.shape[-1]
        if size not in self.layouts:
            self.layouts[size] = Layout(self.workers.modules[0], size, self.workers.device)
        return self.layouts[size]

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        layout = self._layout(inputs)
        if inputs.shape[1] > layout.most_images:
            raise ConfigError(f"the triton engine takes batches of at most {layout.most_images} of these images")
        if inputs.is_cuda and (key := (layout, self.workers.arithmetic.precision)) not in self.compiled:
            self.compile(layout, inputs)
            self.compiled.add(key)
        losses = self.workers.parameters.new_empty(len(inputs))
        with beside(self.main) if self.main else nullcontext():
            for group in self.groups:
                losses[group] = self._group_gradients(layout, group, inputs[group], targets[group])
        if self.main:
            torch.cuda.current_stream(self.workers.device).wait_stream(self.main)
        return losses

    def compile(self, layout: Layout, inputs: Tensor) -> None:
        """Compile the kernels of a step on all cores. Their first launches would compile them one after another."""
        parameters, precision = self.workers.parameters[:1], self.workers.arithmetic.precision
        with ThreadPoolExecutor(available_cores()) as pool, triton.AsyncCompileMode(pool):
            trunk = Pass(layout, parameters, inputs[:1], precision, compile_only=True)
            trunk.backward(trunk.forward(), _packed_zeros(layout, parameters), nullcontext)

    def _group_gradients(self, layout: Layout, group: slice, inputs: Tensor, targets: Tensor) -> Tensor:
        workers, sides = self.workers, self.sides
        parameters, turns = workers.parameters[group], cycle(sides)

        def aside() -> AbstractContextManager:
            return beside(next(turns)) if sides else nullcontext()

        packed = _packed_zeros(layout, parameters)
        trunk = Pass(layout, parameters, inputs, workers.arithmetic.precision)
        head = [trunk.forward(), *(parameters[:, index] for index in layout.linear)]
        losses = worker_losses(workers.loss, _scores(*(part.requires_grad_() for part in head)), targets)
        pooled, *of_linear = torch.autograd.grad(losses.sum(), head)
        with aside():
            inverse_std = self._track(group, trunk)
        trunk.backward(pooled.contiguous(), packed, aside)
        for stream in sides:
            torch.cuda.current_stream(workers.device).wait_stream(stream)
        of_norms = trunk.table[:, kernels.G_TIMES_Y.value] * inverse_std, trunk.table[:, kernels.G_SUM.value]
        packed[:, layout.weights : layout.packed] = torch.cat([*of_norms, *(g.flatten(1) for g in of_linear)], dim=1)
        trunk.gather(packed, layout.gradient_index, workers.gradients[group])
        return losses.detach()

    def _track(self, group: slice, trunk: Pass) -> Tensor:
        """Update the running statistics, and return the batch's inverse standard deviations."""
        layout, table = trunk.layout, trunk.table
        count = layout.pixels * trunk.images
        mean = table[:, kernels.SUM.value] / count
        variance = (table[:, kernels.SQUARES.value] / count - mean * mean).clamp_(min=0)
        self.mean[group].lerp_(mean + table[:, kernels.BIAS.value], layout.momentum)
        self.variance[group].lerp_(variance * (count / (count - 1)), layout.momentum)
        self.counts[group].add_(1)
        return (variance + layout.eps).rsqrt()

    def outputs(self, inputs: Tensor) -> Tensor:
        return self._evaluate(self.workers.parameters, inputs, (self.mean, self.variance))

    def averaged_output(self, inputs: Tensor) -> Tensor:
        return self._evaluate(flat(self.workers.modules[0])[None], inputs, (self.mean[:1], self.variance[:1]))[0]

    def _evaluate(self, parameters: Tensor, inputs: Tensor, statistics: tuple[Tensor, Tensor]) -> Tensor:
        layout, precision = self._layout(inputs), self.workers.arithmetic.precision
        parts = inputs.expand(len(parameters), *inputs.shape).split(layout.most_images, dim=1)
        features = torch.cat([Pass(layout, parameters, part, precision, statistics).forward() for part in parts], dim=1)
        with torch.autocast(parameters.device.type, enabled=False):
            return _scores(features, *(parameters[:, index] for index in layout.linear))


def _packed_zeros(layout: Layout, parameters: Tensor) -> Tensor:
    """Return the place of the packed gradients. Its rows are aligned, so that the kernels can add vectors."""
    return parameters.new_zeros(len(parameters), layout.packed + -layout.packed % 16)


def _scores(features: Tensor, weight: Tensor, bias: Tensor) -> Tensor:
    return torch.baddbmm(bias[:, None], features, weight.transpose(1, 2))
