"""Gossip in the training loops of Lightning, Hugging Face and Accelerate, each in a module that needs that package.

A framework saves the model of one process, where all have the same. Here each worker has its own, which it keeps beside
that, and goes on from.
"""

import os
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import torch

from aldsgd.own_loop import DecentralizedOptimizer
from aldsgd.own_loop.method_state import parted
from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import user_path

#: Where a worker keeps what is its own.
OWN_FILE = "worker-{}.pt"


class ToldOptimizer(DecentralizedOptimizer):
    """One in the loop of a framework, which tells it of losses, and loads what was saved."""

    def zero_grad(self, set_to_none: bool = True) -> None:
        """As ever; losses whose gradients are gone count no more."""
        self.observed = None
        super().zero_grad(set_to_none)

    def load_state_dict(self, state_dict: Mapping[str, Any]) -> None:
        """As ever; a state from before there was gossip is for the optimizer inside."""
        if "taken" in parted(state_dict)[1]:
            super().load_state_dict(state_dict)
        else:
            self.optimizer.load_state_dict(state_dict)


def check_processes(known: int, option: str) -> None:
    """Raise ConfigError where a framework takes the launcher's processes for one, as Accelerate does on CPUs unless it
    is told of them: each worker would go through all samples."""
    launched = int(os.environ.get("WORLD_SIZE", 1))
    if known < launched:
        raise ConfigError(
            f"{launched} processes were started, but the framework knows of {known}; on CPUs, set {option}"
        )


@contextmanager
def told(optimizers: Sequence[DecentralizedOptimizer], loss: Any) -> Iterator[None]:
    """Around a backward pass: each optimizer whose gradients come from ``loss`` chooses leaders by it, where there are
    several, as for both networks of a GAN. The parts of a step add up."""
    before = [gradients(optimizer) for optimizer in optimizers]
    yield
    for optimizer, own in zip(optimizers, before, strict=True):
        if len(optimizers) == 1 or gradients(optimizer) != own:
            optimizer.observe(loss)


def gradients(optimizer: torch.optim.Optimizer) -> list:
    """What tells whether a backward pass has reached the parameters of an optimizer."""
    each = (p.grad for group in optimizer.param_groups for p in group["params"])
    return [None if gradient is None else (id(gradient), gradient._version) for gradient in each]


def keep(folder: str | Path, rank: int, states: list[dict]) -> None:
    """Save the states of a worker's models and optimizers; the file is whole, or not there."""
    replace_file(Path(user_path(folder), OWN_FILE.format(rank)), lambda temporary: torch.save(states, temporary))


def warn_missing(place: str | Path, rank: int) -> None:
    """Say that a worker's own file is not there; rank 0 needs none beside what a framework has saved."""
    if rank:
        warnings.warn(f"{place} is not there: worker {rank} resumes from the model of rank 0", stacklevel=3)


def go_on(folder: str | Path, rank: int, parts: list[Any], weights_only: bool = True) -> None:
    """Load them again; who has no file, as where there were fewer workers, takes those of rank 0, and says so.

    weights_only: as for ``torch.load``. A file of earlier versions lacks the last parts, which a framework has loaded.
    """
    place = Path(user_path(folder), OWN_FILE.format(rank))
    if not place.exists():
        warn_missing(place, rank)
        place = Path(user_path(folder), OWN_FILE.format(0))  # all load a state, or none
        if not place.exists():
            return
    for part, state in zip(parts, torch.load(place, map_location="cpu", weights_only=weights_only), strict=False):
        part.load_state_dict(state)
