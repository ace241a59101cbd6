"""Decide which GPU trains which run of a pool, so that a GPU that is broken or full does not fail run after run.

A failure alone does not show whether the GPU or the run is the cause. The GPU is therefore set aside, and the run is
tried once on another. If it fails there too, the run is the cause, and both GPUs are used again.
"""

import re
from collections.abc import Sequence

from aldsgd.support.errors import amount
from aldsgd.support.pool import Pool
from aldsgd.support.visible_gpus import VISIBLE

_GPU_ERROR = re.compile(r"GPU|CUDA|CUBLAS|CUDNN|cuDNN|NCCL|PeerError|OutOfMemoryError|^its process ")


def is_gpu_failure(error: object) -> bool:
    """Return whether a GPU may have caused the error of a run. That includes a process that has crashed."""
    return isinstance(error, str) and bool(_GPU_ERROR.search(error))


class GpuSchedule:
    """Adds a process to ``pool`` for each group of GPUs, which sees only that group, and hands out the tasks."""

    def __init__(self, pool: Pool, groups: Sequence[Sequence[str]]) -> None:
        self._pool = pool
        #: The GPUs of each place in the pool. A group that has been split is removed.
        self._groups: dict[int, Sequence[str]] = {}
        self._set_aside: set[int] = set()
        #: For each task, by its identity: the place that has it or had it last, and the one where it has failed.
        self._place_of: dict[int, int] = {}
        self._failed_at: dict[int, int] = {}
        for group in groups:
            self._add(group)

    def _add(self, group: Sequence[str]) -> None:
        self._groups[self._pool.add({VISIBLE: ",".join(group)})] = group

    def take(self, place: int) -> object | None:
        """Remove and return the next waiting task that this place may train, if there is one."""
        waiting = self._pool.waiting
        for position in reversed(range(len(waiting))):
            possible = self._groups.keys() - {self._failed_at.get(id(waiting[position]))}
            if place in (possible - self._set_aside or possible):
                self._place_of[id(waiting[position])] = place
                task: object = waiting.pop(position)
                return task
        return None

    def describe(self, task: object, processes: int) -> str:
        """Return where a task that was planned for so many processes is being trained: "GPU 3", or "4 GPUs"."""
        group = self._groups[self._place_of[id(task)]][:processes]
        return f"GPU {group[0]}" if len(group) == 1 else amount(len(group), "GPU")

    def finish(self, task: object, error: object, *, may_retry: bool) -> str:
        """Note the end of a task. If it is to be tried again, queue it and return how; otherwise return ""."""
        place, failed = self._place_of[id(task)], is_gpu_failure(error)
        group = self._groups[place]
        if failed or len(group) > 1:
            # After an error the CUDA context may be unusable, and NCCL cannot be shut down safely without its peers.
            self._pool.discard(place)
        if not (failed and may_retry) or len(self._groups) == len(group) == 1:
            self._set_aside.discard(place)
            return ""
        if id(task) in self._failed_at:
            self._set_aside -= {place, self._failed_at[id(task)]}
            return ""
        self._pool.waiting.append(task)
        if len(group) > 1:
            del self._groups[place]
            for gpu in group:
                self._add([gpu])
            return "from now on, each run is trained on one GPU"
        self._failed_at[id(task)] = place
        self._set_aside.add(place)
        return "it is tried again on another GPU"
