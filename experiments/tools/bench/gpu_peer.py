"""The fastest way that we know to take a step of all workers on a GPU without this project.

It uses channels last, a CUDA stream per worker, one CUDA graph for the whole step and, optionally, ``torch.compile``.
Its batches are prepared, its mixing matrix is fixed and it has no weight decay, which all favour it.
"""

from collections.abc import Callable

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.data.tasks import token_loss
from aldsgd.engines.loop import WARM_UP, beside
from aldsgd.workers.precision import Arithmetic

#: cuDNN's fastest kernels need each tensor to begin at a multiple of this many numbers.
ALIGNMENT = 16


class Peer:
    """Calling it takes one step: SGD on each worker's batch, and then a product with a dense mixing matrix.

    Args:
        build: Makes a model.
        inputs: The batches (workers, batch, ...), on the GPU.
        targets: Their classes (workers, batch, ...).
        precision: The arithmetic of the passes.
        lr: The learning rate.
        compiled: Whether ``torch.compile`` compiles the forward and backward pass.
    """

    def __init__(
        self, build: Callable[[], nn.Module], inputs: Tensor, targets: Tensor, precision: str, lr: float, compiled: bool
    ):
        layout = torch.channels_last if inputs[0].ndim == 4 else torch.preserve_format
        self.inputs, self.targets, self.lr = [batch.to(memory_format=layout) for batch in inputs], targets, lr
        self.models = [build().to(inputs.device) for _ in inputs]
        self.rows = torch.stack([_joined(model) for model in self.models])
        for model, row in zip(self.models, self.rows, strict=True):
            _move_into(model, row)
        self.mixing = self.rows.new_full((len(inputs), len(inputs)), 1 / len(inputs))
        self.streams = [torch.cuda.Stream() for _ in inputs]
        arithmetic = Arithmetic(precision, inputs.device)

        def loss(model: nn.Module, x: Tensor, y: Tensor) -> Tensor:
            with arithmetic.forward():
                return token_loss(model(x).float(), y)

        if compiled:
            torch.compiler.reset()  # torch stops compiling a function after a few different models
        self.loss = torch.compile(loss, dynamic=False) if compiled else loss
        self.graph = torch.cuda.CUDAGraph()
        with arithmetic.flags():
            for _ in range(WARM_UP):
                self._step()
            with torch.cuda.graph(self.graph):
                self._step()

    def __call__(self) -> None:
        self.graph.replay()

    def _step(self) -> None:
        for model, x, y, stream in zip(self.models, self.inputs, self.targets, self.streams, strict=True):
            with beside(stream):
                parameters = list[Tensor](model.parameters())
                gradients = torch.autograd.grad(self.loss(model, x, y), parameters)
                # One kernel updates all tensors only if even the strides of dimensions of size one agree.
                alike = [
                    g.as_strided(p.shape, p.stride()) if p.shape[2:] == (1, 1) else g
                    for g, p in zip(gradients, parameters, strict=True)
                ]
                with torch.no_grad():
                    torch._foreach_add_(parameters, alike, alpha=-self.lr)
        for stream in self.streams:
            torch.cuda.current_stream().wait_stream(stream)
        self.rows.copy_(self.mixing @ self.rows)


def _channels_last(tensor: Tensor) -> Tensor:
    return tensor.movedim(1, -1) if tensor.ndim == 4 else tensor


def _joined(model: nn.Module) -> Tensor:
    """Return the parameters as one row, each channels last and aligned."""
    parts = (_channels_last(p.detach()).flatten() for p in model.parameters())
    return torch.cat([F.pad(part, (0, -len(part) % ALIGNMENT)) for part in parts])


def _move_into(model: nn.Module, row: Tensor) -> None:
    """Make the parameters views of a row that ``_joined`` has made."""
    start = 0
    for p in model.parameters():
        place = row[start : start + p.numel()].view(_channels_last(p).shape)
        p.data = place.movedim(-1, 1) if p.ndim == 4 else place
        start += p.numel() + -p.numel() % ALIGNMENT
