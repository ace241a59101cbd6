"""Wait for the ranks of a probe, and name the cause if one fails or they hang."""

import sysconfig
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from aldsgd.graphs.groups import join_first
from aldsgd.support.errors import ConfigError
from aldsgd.support.installation import PACKAGE

#: The step of a rank that is still in ``setup``.
_SETUP = -1
_LIBRARIES = [PACKAGE, *(Path(sysconfig.get_path(name)) for name in ("stdlib", "purelib", "platlib"))]

Setup = Callable[..., Callable[[Any, int], Any]]


class Status(NamedTuple):
    """How far a rank has come.

    Attributes:
        step: The step that it is at, or -1 in ``setup``.
        place: The line of the user's code that it is at, or at which it failed.
        error: Why it failed, if it did.
        outputs: Its results (steps, length), once it has finished.
        uses_mpi: Whether it has loaded mpi4py.
    """

    step: int = _SETUP
    place: str = ""
    error: str = ""
    outputs: np.ndarray | None = None
    uses_mpi: bool = False


def supervise(poll: Callable[[], tuple[list[Status], float]], timeout: float) -> list[Status]:
    """Wait until all ranks have finished. ``poll`` returns their statuses and the time.

    Raises ConfigError if a rank fails, or if none takes a step for ``timeout`` seconds.
    """
    last_steps, last_progress = None, 0.0
    while True:
        statuses, now = poll()
        if failed := [(status.step, rank) for rank, status in enumerate(statuses) if status.error]:
            rank = min(failed)[1]
            raise ConfigError(f"rank {rank} failed {describe_place(statuses[rank])}: {statuses[rank].error}")
        if all(status.outputs is not None for status in statuses):
            return statuses
        if (steps := [status.step for status in statuses]) != last_steps:
            last_steps, last_progress = steps, now
        elif now - last_progress > timeout:
            raise ConfigError(f"{_describe_hang(statuses)}, and nothing has moved for {timeout:g} s (--timeout)")


def stack_outputs(statuses: list[Status]) -> np.ndarray:
    """Return the results of finished ranks as one array (steps, workers, length)."""
    return np.stack([status.outputs for status in statuses if status.outputs is not None], axis=1)


def is_users_file(file: str) -> bool:
    """Return whether a file belongs neither to an installed library nor to this package."""
    return file.endswith(".py") and not any(map(Path(file).is_relative_to, _LIBRARIES))


def users_line(frames: Iterable[tuple[str, object]]) -> str:
    """Name the first of these (file, line) that is the user's."""
    return next((f"{file}, line {line}" for file, line in frames if is_users_file(file)), "")


def describe_place(status: Status) -> str:
    when = "in setup" if status.step == _SETUP else f"at step {status.step}"
    return f"{when} ({status.place})" if status.place else when


def _describe_hang(statuses: list[Status]) -> str:
    """Say where the ranks wait, beginning with those that are furthest behind or at the rarest place."""
    waiting: dict[Status, list[str]] = {}
    for rank, status in enumerate(statuses):
        if status.outputs is None:
            waiting.setdefault(Status(status.step, status.place), []).append(str(rank))
    parts = []
    for status, ranks in sorted(waiting.items(), key=lambda item: (item[0].step, len(item[1])))[:3]:
        subject = f"rank {ranks[0]} hangs" if len(ranks) == 1 else f"ranks {join_first(ranks, 8)} hang"
        parts.append(f"{subject} {describe_place(status)}")
    return "; ".join(parts)
