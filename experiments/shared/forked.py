"""Make tables or figures side by side in forked processes, which inherit the imports and the runs read so far."""

import multiprocessing
import signal
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from typing import Any, TypeVar

from aldsgd.support.machine import available_cores

T = TypeVar("T")
#: Each process reads the logs that it needs, so more of them mostly repeat that work.
MOST_PROCESSES = 6
_tasks: Sequence[Callable[[], Any]] = ()


def _start_process(tasks: Sequence[Callable[[], Any]]) -> None:
    global _tasks
    _tasks = tasks
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the parent alone reports Ctrl-C


def _run_task(index: int) -> Any:
    return _tasks[index]()


def run_all(tasks: Sequence[Callable[[], T]], *, parallel: bool) -> list[T]:
    """Return what each task returns, or raise the error of the first one that fails.

    Only a command's own process should ask for ``parallel``: forking is unsafe once other threads are at work, as in
    a notebook, and on other systems than Linux.
    """
    count = min(len(tasks), available_cores(), MOST_PROCESSES) if parallel and sys.platform == "linux" else 1
    if count < 2:
        return [task() for task in tasks]
    sys.stdout.flush()
    with ProcessPoolExecutor(count, multiprocessing.get_context("fork"), _start_process, (tasks,)) as pool:
        return list(pool.map(_run_task, range(len(tasks))))
