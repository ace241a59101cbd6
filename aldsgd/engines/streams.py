"""The engine "streams", which gives each worker a CUDA stream so that their small kernels run side by side."""

from contextlib import nullcontext
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.engines.loop import Loop, beside
from aldsgd.engines.stacked_layers import require_stackable
from aldsgd.workers.models import GPT, GRU, Attending

TOKEN_LAYERS = (GPT, GRU, Attending, nn.Embedding, nn.GRU, nn.LayerNorm)


def require_replayable(model: nn.Module) -> None:
    """Accept what can be stacked, and the built-in token models. These neither draw nor depend on the host."""
    require_stackable(model, also=TOKEN_LAYERS if type(model) in (GPT, GRU) else ())


class Streams(Loop):
    """Worker after worker, each on a CUDA stream of its own; on a CPU one after another."""

    replayable = True

    def __init__(self, workers: Any):
        super().__init__(workers)
        self.losses = torch.zeros(len(workers.modules), dtype=workers.dtype, device=workers.device)
        on_gpu = workers.device.type == "cuda"
        self.streams = [torch.cuda.Stream(workers.device) for _ in workers.modules] if on_gpu else []

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        workers = self.workers
        for i, module in enumerate(workers.modules):
            with beside(self.streams[i]) if self.streams else nullcontext():
                with workers.arithmetic.forward():
                    scores = module(inputs[i].to(memory_format=workers.layout))
                loss = workers.loss(scores.to(workers.dtype), targets[i])
                gradients = torch.autograd.grad(loss, workers.tensors[i], allow_unused=True, materialize_grads=True)
                torch.cat([g.reshape(-1) for g in gradients], out=workers.gradients[i])
                self.losses[i] = loss.detach()
        for stream in self.streams:
            torch.cuda.current_stream(workers.device).wait_stream(stream)
        return self.losses.clone()
