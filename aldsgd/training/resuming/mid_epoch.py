"""What a checkpoint holds in addition when it is written before an epoch is complete (format 5).

Between two steps that is the sums of the epoch's losses and the state of the random number generators, from which a
method may draw. After the last step, when only the evaluation is missing, it is the epoch's mean losses.
"""

import base64
import random
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import torch
from torch import Tensor

from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.gradients import Passes


class Abandoned(BaseException):
    """An evaluation was abandoned because the run has to stop."""


@dataclass
class MidEpoch:
    """The state of an unfinished epoch; JSON can hold all fields.

    Attributes:
        position: steps taken in the epoch.
        train_loss: each worker's mean loss if all steps are taken and the evaluation is missing, else None.
        sums: for each worker, its running sums (``Passes.sums``).
        unsound: for each worker, in how many exchanges it has sent values that are not finite.
        generators: for each process, the states of its random number generators.
    """

    position: int
    train_loss: list[float] | None = None
    sums: list[dict[str, float]] = field(default_factory=list)
    unsound: list[int] = field(default_factory=list)
    generators: list[dict[str, Any]] = field(default_factory=list)

    @classmethod
    def between_steps(cls, position: int, passes: Passes, network: LocalNetwork) -> "MidEpoch":
        """Capture the state after ``position`` steps. Every process takes part."""
        unsound = network.unsound[: len(network.workers)].tolist()
        parts = network.everyone([passes.sums(), unsound, generator_states(network.device)])
        return cls(
            position,
            sums=[sums for part in parts for sums in part[0]],
            unsound=[count for part in parts for count in part[1]],
            generators=[part[2] for part in parts],
        )

    def restore(self, passes: Passes, network: LocalNetwork) -> None:
        """Restore this process's part of a state between two steps, just before the epoch continues."""
        hosted = slice(network.workers.start, network.workers.stop)
        passes.carried = self.sums[hosted]
        network.unsound[: len(network.workers)] = torch.tensor(self.unsound[hosted])
        # What a method draws depends on the rank anyway. A rank that did not exist keeps its freshly seeded generators.
        if network.rank < len(self.generators):
            restore_generators(self.generators[network.rank], network.device)


def describe_position(epochs: int, epoch: int, mid_epoch: MidEpoch | None = None) -> str:
    """Return in words how far a run of ``epochs`` is that has completed ``epoch`` and maybe a part of the next."""
    if mid_epoch is None:
        return f"after epoch {epoch} of {epochs}"
    part = f"after step {mid_epoch.position}" if mid_epoch.train_loss is None else "before the evaluation"
    return f"{part} of epoch {epoch + 1} of {epochs}"


def generator_states(device: torch.device) -> dict[str, Any]:
    """Return the states of the global random number generators of Python, NumPy and torch."""
    name, keys, *rest = np.random.get_state()
    states = {"python": random.getstate(), "numpy": [name, np.asarray(keys).tolist(), *rest]}
    tensors = {"torch": torch.get_rng_state()}
    if device.type == "cuda" and torch.cuda.is_initialized():
        tensors["cuda"] = torch.cuda.get_rng_state(device)
    return states | {name: base64.b64encode(bytes(state.tolist())).decode() for name, state in tensors.items()}


def restore_generators(states: dict[str, Any], device: torch.device) -> None:
    """Undo ``generator_states``."""

    def decode(name: str) -> Tensor:
        return torch.tensor(list(base64.b64decode(states[name])), dtype=torch.uint8, device="cpu")

    version, keys, gaussian = states["python"]
    random.setstate((version, tuple(keys), gaussian))
    np.random.set_state(tuple(states["numpy"]))
    torch.set_rng_state(decode("torch"))
    if device.type == "cuda" and "cuda" in states:
        torch.cuda.set_rng_state(decode("cuda"), device)
