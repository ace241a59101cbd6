"""The engine "unfolded": the loop over workers with recorded programs, on several threads."""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import torch
import torch.nn.functional as F
from torch import Tensor, nn

from aldsgd.engines.loop import Layered, Loop
from aldsgd.engines.products import cross_entropy_with_gradient
from aldsgd.engines.unfolded.products import NARROW
from aldsgd.engines.unfolded.program import Chain, Program

#: In evaluation, at most this many images go through all layers together, so that their activations stay in the cache.
CHUNK = 32


class Unfolded(Layered):
    """Runs each worker's model through a ``Program``, or in torch while its layers are in different modes."""

    test_batch = 8 * CHUNK
    is_batched, is_thread_safe = False, True

    def __init__(self, workers: Any):
        super().__init__(workers, "unfolded")
        self._chains = dict(zip(workers.modules, map(Chain, workers.modules, self.networks), strict=True))
        self._loop = Loop(workers)
        first = next(layer for layer in self.networks[0].modules() if isinstance(layer, nn.Conv2d))
        self._chunk = CHUNK if first.out_channels < NARROW else CHUNK // 2
        #: The programs that no thread is using.
        self._idle: dict[tuple, list[Program]] = {}

    @contextmanager
    def _program(self, chain: Chain, inputs: Tensor, *, training: bool) -> Iterator[Program]:
        """Lend a program for such inputs, with the weights of ``chain``."""
        idle = self._idle.setdefault((inputs.shape, inputs.stride(1) == 1, training), [])
        try:
            program = idle.pop()
        except IndexError:
            program = Program(chain, inputs, training=training)
        program.load(chain)
        yield program
        idle.append(program)

    def _gradient(self, i: int, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        workers = self.workers
        chain = self._chains[workers.modules[i]]
        if not chain.is_in_mode(training=True):
            return self._loop._gradient(i, inputs, targets, step)
        workers.reseed("torch", workers.hosted[i], step)
        inputs = inputs.to(memory_format=workers.layout)
        with torch.no_grad(), self._program(chain, inputs, training=True) as program:
            loss, d_scores = self._loss_and_gradient(i, program.forward(inputs), targets)
            self.end_turn()
            workers.gradients[i] = program.backward(d_scores)
            program.track_statistics(chain)
        return loss

    def _loss_and_gradient(self, i: int, scores: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
        if self.workers.loss is F.cross_entropy and targets.ndim == 1:
            return cross_entropy_with_gradient(scores, targets)
        with torch.enable_grad():
            leaf = scores.detach().requires_grad_()
            loss = self.workers.losses(i, leaf.clone(memory_format=torch.contiguous_format), targets)
            return loss.detach().clone(), torch.autograd.grad(loss, leaf, materialize_grads=True)[0]

    def forward(self, module: nn.Module, inputs: Tensor) -> Tensor:
        chain = self._chains[module]
        if torch.is_grad_enabled() or not chain.is_in_mode(training=False):
            return module(inputs)
        parts = inputs.split(self._chunk)
        whole, outputs = len(inputs) // self._chunk, []
        for alike in filter(None, (parts[:whole], parts[whole:])):
            with self._program(chain, alike[0], training=False) as program:
                outputs += [program.forward(part).clone() for part in alike]
        return torch.cat(outputs).contiguous()

    def outputs(self, inputs: Tensor) -> Tensor:
        chains = self._chains.values()
        if not (self.workers.deterministic and all(chain.is_in_mode(training=False) for chain in chains)):
            return super().outputs(inputs)
        # A program changes no inputs, so all workers can share one copy, with the samples innermost.
        shared = inputs.movedim(0, -1).contiguous().movedim(-1, 0)
        return torch.stack(self.run_all([partial(self.forward, module, shared) for module in self._chains]))

    def track_statistics(self, model: nn.Module, layers: list[nn.Module], batches: Iterable[Tensor]) -> None:
        self._loop.track_statistics(model, layers, batches)

    def release_memory(self) -> None:
        self._idle.clear()
