"""The engines "stacked" and "compiled", which run all workers as one network."""

import sys
from collections.abc import Sequence
from contextlib import nullcontext
from typing import Any, ClassVar

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.data.tasks import Loss
from aldsgd.engines.faster_layers import FasterLayers
from aldsgd.engines.layers import find_obstacle
from aldsgd.engines.loop import Layered
from aldsgd.engines.stacked_layers import ChannelsLast, Stack, require_stackable
from aldsgd.engines.vmap import Vmap


class Stacked(Layered):
    """Stacked layers. Convolutions take a group of workers at a time, so that the activations fit a GPU or a cache."""

    #: With 16 images each, this many workers keep a GPU busy. All 512 of the largest experiment would need over 70 GiB.
    GROUP = 16
    CPU_GROUP = 8
    replayable = True

    def __init__(self, workers: Any):
        super().__init__(workers, "stacked")
        size, layout = len(workers.modules), Stack
        if any(isinstance(module, nn.Conv2d) for module in workers.modules[0].modules()):
            size, layout = (self.CPU_GROUP, ChannelsLast) if workers.device.type == "cpu" else (self.GROUP, Stack)
            self.test_batch = 32
        self.groups = [slice(start, start + size) for start in range(0, len(workers.modules), size)]
        self.stacks = [layout(workers.modules[group], self.networks[group]) for group in self.groups]

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        workers, losses = self.workers, []
        for group, stack in zip(self.groups, self.stacks, strict=True):
            leaf = workers.parameters[group].detach().requires_grad_()
            with workers.arithmetic.forward():
                scores = stack(leaf, inputs[group])
            group_losses = worker_losses(workers.loss, scores.to(workers.dtype), targets[group])
            workers.gradients[group].copy_(torch.autograd.grad(group_losses.sum(), leaf)[0])
            losses.append(group_losses.detach())
        return torch.cat(losses)

    def outputs(self, inputs: Tensor) -> Tensor:
        with FasterLayers() if inputs.is_cpu else nullcontext():
            outputs = [
                stack(self.workers.parameters[group], inputs.expand(stack.n, *inputs.shape).clone())
                for group, stack in zip(self.groups, self.stacks, strict=True)
            ]
        return torch.cat(outputs)


class CompiledVmap(Vmap):
    """The passes of ``Vmap`` as a compiled program, which all runs of a process with such a model and loss share."""

    programs: ClassVar[dict] = {}

    def __init__(self, workers: Any):
        super().__init__(workers)
        settings = workers.loss, workers.arithmetic.precision, workers.device
        known = repr(self.networks[0]), *self.index_of.items(), *settings
        self.step = self.programs.setdefault(known, torch.compile(self.step))

    def together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        if len(which) == len(self.workers.modules):
            return self.gradients(inputs, targets, steps[0])
        # Of all workers, since each number of them would be compiled anew; what the others have is left as it is.
        some = torch.tensor(which, device=inputs.device)
        every = [part.new_zeros(len(self.workers.modules), *part.shape[1:]) for part in (inputs, targets)]
        for whole, part in zip(every, (inputs, targets), strict=True):
            whole.index_copy_(0, some, part)
        gradients, losses = self.step(self.parameters, *every)
        for place, gradient in zip(self.places, gradients, strict=True):
            place.index_copy_(0, some, gradient.index_select(0, some))
        return losses.index_select(0, some)


class CompiledStack(Stacked):
    """The passes of ``Stacked``, compiled but for tests, which would be compiled anew for each size of a batch."""

    GROUP = CPU_GROUP = sys.maxsize  # each group would be compiled separately
    replayable = False

    def __init__(self, workers: Any):
        super().__init__(workers)
        # Left to itself, torch compiles a second model of the process with symbolic shapes, and can fail on those.
        [stack] = self.stacks
        plain, compiled = stack.run, torch.compile(stack.run, dynamic=False)
        vars(stack)["run"] = lambda inputs: (compiled if torch.is_grad_enabled() else plain)(inputs)


def require_compilable(model: nn.Module) -> None:
    """Raise Unsupported unless "vmap" or "stacked" can run the model as it is."""
    if find_obstacle("vmap", model, may_trace=False):
        require_stackable(model)


def start_compiled(workers: Any) -> Layered:
    """Return the compiled form of "vmap" if that can run the model, and otherwise that of "stacked"."""
    needs_stack = find_obstacle("vmap", workers.modules[0], may_trace=False)
    return CompiledStack(workers) if needs_stack else CompiledVmap(workers)


def worker_losses(loss: Loss, scores: Tensor, targets: Tensor) -> Tensor:
    """Mean loss (w,) of each worker's scores (w, b, ...)."""
    if loss is F.cross_entropy and scores.ndim == 3 and targets.ndim == 2:
        each = F.cross_entropy(scores.flatten(0, 1), targets.flatten(), reduction="none")
        return each.view(targets.shape).mean(dim=1)
    return torch.stack([loss(s, t) for s, t in zip(scores, targets, strict=True)])
