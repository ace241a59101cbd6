"""The baseline of the benchmark: AL-DSGD on a ring in plain PyTorch, written for speed."""

from collections.abc import Callable

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.shards import normalise
from aldsgd.data.tasks import token_loss

BATCH, LR, DECAY = 16, 0.05, 5e-4


class PlainTraining:
    """Does the work of ``train(ALDSGD(DPSGD(ring(workers))), ...)``, an epoch at a time.

    The parameters are views of the rows of one matrix, and images and convolutions are channels last.

    Args:
        build: Makes a model.
        data: The training and test sets.
        workers: The number of workers.
        bn_images: The number of samples from which the averaged model's BatchNorm statistics are estimated.
        vmap: Whether ``torch.func.vmap`` replaces the loop over workers. The model must have no buffers.
    """

    def __init__(self, build: Callable[[], nn.Module], data: Data, workers: int, *, bn_images: int, vmap: bool = False):
        self.data, self.bn_images, self.vmap = data, bn_images, vmap
        self.inputs, self.test_inputs = (
            x.to(memory_format=torch.channels_last) if x.ndim == 4 else x
            for x in (normalise(part, data.mean, data.std) for part in (data.train_inputs, data.test_inputs))
        )
        self.models = [build() for _ in range(workers + 1)]  # the last is the averaged model
        self.parameters = [list(model.parameters()) for model in self.models]
        sizes = [parameter.numel() for parameter in self.parameters[0]]
        self.rows = torch.empty(workers + 1, sum(sizes))
        self.stacked = {}
        for (name, first), columns in zip(self.models[0].named_parameters(), self.rows.split(sizes, 1), strict=True):
            if first.ndim == 4:
                places = columns.unflatten(1, first.movedim(1, -1).shape).movedim(-1, 2)
            else:
                places = columns.unflatten(1, first.shape)
            for model, place in zip(self.models, places, strict=True):
                model.get_parameter(name).data = place.copy_(model.get_parameter(name).data)
            self.stacked[name] = places[:-1].detach().requires_grad_()

        self.identity = torch.eye(workers)
        adjacency = (self.identity.roll(1, 0) + self.identity.roll(-1, 0)).clamp(max=1)
        laplacian = adjacency.sum(1).diag() - adjacency
        spectrum = torch.linalg.eigvalsh(laplacian)
        # On a ring, every worker is its own leader by degree, so that only the other leader changes.
        self.fixed = 0.36 * (self.identity - 2 / (spectrum[1] + spectrum[-1]) * laplacian) + 0.26 * self.identity
        self.unheard = -(adjacency + self.identity).log()
        self.shards = torch.randperm(len(self.inputs))[: len(self.inputs) // workers * workers].view(workers, -1)

    def _local_steps(self, index: Tensor) -> Tensor:
        """Take an SGD step of every worker on the samples ``index`` (workers, batch), and return the losses."""
        inputs, targets = self.inputs, self.data.train_targets
        if self.vmap:
            scores = torch.func.vmap(lambda own, x: torch.func.functional_call(self.models[0], own, x))(
                self.stacked, inputs[index]
            )
            losses = torch.func.vmap(token_loss)(scores, targets[index])
            _descend(self.rows[:-1], list(self.stacked.values()), losses.sum())
            return losses.detach()
        losses = torch.empty(len(index))
        for worker, own in enumerate(index):
            loss = token_loss(self.models[worker](inputs[own]), targets[own])
            _descend(self.rows[worker], self.parameters[worker], loss)
            losses[worker] = loss.detach()
        return losses

    def train(self) -> None:
        """Train for one epoch."""
        for index in self.shards[:, torch.randperm(self.shards.shape[1])].split(BATCH, dim=1):
            losses = self._local_steps(index)
            mixing = self.fixed + 0.38 * self.identity[(losses + self.unheard).argmin(1)]
            for block in self.rows[:-1].split(2**19 // len(index), dim=1):
                block.copy_(mixing @ block)

    @torch.no_grad()
    def evaluate(self) -> list[float]:
        """Return the consensus distance, and the loss and accuracy of every worker and of the averaged model."""
        mean = torch.mean(self.rows[:-1], 0, out=self.rows[-1])
        found = [torch.stack([torch.dist(row, mean) for row in self.rows[:-1]]).square().mean()]
        torch.optim.swa_utils.update_bn(self.inputs[: self.bn_images].split(256), self.models[-1])
        targets = self.data.test_targets
        is_small = all(parameter.ndim < 4 for parameter in self.parameters[0]) and targets.ndim == 1
        for model in self.models:
            model.eval()
            scores = torch.cat([model(batch) for batch in self.test_inputs.split(1000 if is_small else 100)])
            found += [token_loss(scores, targets), (scores.argmax(-1) == targets).float().mean()]
            model.train()
        return [float(value) for value in found]

    def epoch(self) -> None:
        """Train for one epoch, and evaluate."""
        self.train()
        self.evaluate()


def _descend(rows: Tensor, parameters: list, loss: Tensor) -> None:
    gradients = torch.autograd.grad(loss, parameters)
    with torch.no_grad():
        rows.mul_(1 - LR * DECAY)
        torch._foreach_add_(parameters, gradients, alpha=-LR)
