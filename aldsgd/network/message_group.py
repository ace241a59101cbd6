"""The process group in which two processes send each other models."""

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import cast
from weakref import WeakKeyDictionary, ref

import torch.distributed as dist

from aldsgd.network.patience import limit_of

#: Default group -> its group for messages. Both are held weakly, so that ``destroy_process_group`` ends them.
_GROUPS: WeakKeyDictionary[object, ref[dist.ProcessGroup]] = WeakKeyDictionary()


def message_group(device: str, timeout: float) -> Callable[[], dist.ProcessGroup | None]:
    """Return a function that gives the group for messages, or None for the default group. Every process takes part.

    There are two reasons for a separate group:

    - Gloo's network thread spins while a sender holds a connection. If all cores are busy, it often preempts that very
      sender, which then loses a time slice. The thread of this group never preempts another.
    - With TORCH_DISTRIBUTED_DEBUG=DETAIL, each collective checks that all processes have taken part in equally many
      operations of its group, including messages. On most graphs they have not.
    """
    if device != "cpu" and dist.get_debug_level() != dist.DebugLevel.DETAIL:
        return lambda: None
    if dist.group.WORLD not in _GROUPS:
        with _batch_scheduling():
            _GROUPS[dist.group.WORLD] = ref(cast(dist.ProcessGroup, dist.new_group(timeout=limit_of(timeout))))
    return _GROUPS[dist.group.WORLD]


@contextmanager
def _batch_scheduling() -> Iterator[None]:
    """On Linux, threads that start in this context preempt no other thread when they wake up."""
    with ExitStack() as restored:
        if sys.platform == "linux":
            with suppress(OSError):  # a sandbox may forbid it, which only costs speed
                if os.sched_getscheduler(0) == os.SCHED_OTHER:
                    os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
                    restored.callback(os.sched_setscheduler, 0, os.SCHED_OTHER, os.sched_param(0))
        yield
