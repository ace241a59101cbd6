"""The state after the last step of a run, from which a longer run continues.

It is kept as a checkpoint from just before the last evaluation. The longer run then evaluates that epoch as it does any
other, or not at all, so that even its log equals that of an uninterrupted run.
"""

import math
from dataclasses import asdict, dataclass
from typing import Any, Self

from torch import Tensor

from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.resuming.saving import progress_of


@dataclass(frozen=True)
class FinalState:
    """What one process holds of a finished run.

    Attributes:
        progress: The counters and the log rows, as a checkpoint holds them. Only those of rank 0 count.
        tensors: The tensors of each worker and centre. Those of other processes only give the shapes.
    """

    progress: dict[str, Any]
    tensors: list[dict[str, Tensor]]

    @classmethod
    def of(cls, trainer: Any, rows: list[dict]) -> Self:
        """Take the state of a ``Trainer`` whose ``run`` has returned these rows. Every process must call this."""
        epochs, stepper = trainer.settings.epochs, trainer.stepper
        workers = range(trainer.algorithm.n)
        last = [row["train_loss"] for row in rows if row["epoch"] == epochs and row["worker"] in workers]
        unevaluated = MidEpoch(trainer.steps, train_loss=[math.nan if loss is None else loss for loss in last])
        progress = progress_of(trainer, epochs - 1, [row for row in rows if row["epoch"] < epochs])
        progress |= {"step": epochs * trainer.steps, "mid_epoch": asdict(unevaluated)}
        hosted = {i: _on_cpu(stepper.tensors(i)) for i in stepper.hosted}
        tensors = [hosted.get(i) or _shapes_only(stepper.tensors(i)) for i in range(stepper.files)]
        return cls(progress, tensors)

    def save(self, checkpoints: Checkpoints, network: LocalNetwork) -> None:
        """Write it as a checkpoint. Every process must call this, and rank 0 writes."""
        checkpoints.gather_and_save(network, self.progress, self.tensors)


def _on_cpu(tensors: dict[str, Tensor]) -> dict[str, Tensor]:
    """The buffers are copied, because they belong to the models that the user goes on to work with."""
    return {name: value.detach().to("cpu", copy=name.startswith("buffer.")) for name, value in tensors.items()}


def _shapes_only(tensors: dict[str, Tensor]) -> dict[str, Tensor]:
    return {name: value.new_zeros((), device="cpu").expand(value.shape) for name, value in tensors.items()}
