"""The state after the last step of a run, from which a longer run continues.

It is kept as a checkpoint from just before the last evaluation. The longer run then evaluates that epoch as it does any
other, or not at all, so that even its log equals that of an uninterrupted run.
"""

from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Self

from torch import Tensor

from aldsgd.network.one_process import LocalNetwork

if TYPE_CHECKING:
    from aldsgd.training.resuming.checkpoint import Checkpoints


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
    def of(cls, progress: dict[str, Any], files: Iterable[dict[str, Tensor]], hosted: Container[int]) -> Self:
        """Take the progress and the tensors of each file of a checkpoint, of which this process holds ``hosted``."""
        return cls(progress, [_on_cpu(own) if i in hosted else _shapes_only(own) for i, own in enumerate(files)])

    def save(self, checkpoints: "Checkpoints", network: LocalNetwork) -> None:
        """Write it as a checkpoint. Every process must call this, and rank 0 writes."""
        checkpoints.gather_and_save(network, self.progress, self.tensors)


def _on_cpu(tensors: dict[str, Tensor]) -> dict[str, Tensor]:
    """The buffers are copied, because they belong to the models that the user goes on to work with."""
    return {name: value.detach().to("cpu", copy=name.startswith("buffer.")) for name, value in tensors.items()}


def _shapes_only(tensors: dict[str, Tensor]) -> dict[str, Tensor]:
    return {name: value.new_zeros((), device="cpu").expand(value.shape) for name, value in tensors.items()}
