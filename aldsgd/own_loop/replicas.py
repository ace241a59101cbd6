"""Keep libraries from treating the workers as replicas of one model, as they do whenever a process group exists."""

from contextlib import AbstractContextManager
from functools import cache
from typing import Any
from unittest.mock import patch

import torch.distributed as dist


def as_single_process() -> AbstractContextManager[Any]:
    """Return a context in which no process group seems to exist, so that torchmetrics pools no results."""
    return patch.object(dist, "is_initialized", lambda: False)


@cache
def keep_checkpoints_apart() -> None:
    """Have ``torch.distributed.checkpoint`` store the state of each rank but the first under a key of its own.

    It would otherwise store each tensor from only one of the ranks, which gives a mixture of the workers' models.
    """
    from torch.distributed.checkpoint import DefaultLoadPlanner, DefaultSavePlanner

    set_up_saving, set_up_loading = DefaultSavePlanner.set_up_planner, DefaultLoadPlanner.set_up_planner

    def save_own(self: Any, state_dict: Any, storage_meta: Any = None, is_coordinator: bool = False) -> None:
        if not is_coordinator and dist.is_initialized():
            state_dict = {_own_key(): state_dict}
        set_up_saving(self, state_dict, storage_meta, is_coordinator)

    def load_own(self: Any, state_dict: Any, metadata: Any = None, is_coordinator: bool = False) -> None:
        stored = metadata.state_dict_metadata if metadata and not is_coordinator and dist.is_initialized() else ()
        if any(name.startswith(f"{_own_key()}.") for name in stored):
            state_dict = {_own_key(): state_dict}
        set_up_loading(self, state_dict, metadata, is_coordinator)

    DefaultSavePlanner.set_up_planner = save_own  # type: ignore[method-assign]
    DefaultLoadPlanner.set_up_planner = load_own  # type: ignore[method-assign]


def _own_key() -> str:
    return f"worker_{dist.get_rank()}"
