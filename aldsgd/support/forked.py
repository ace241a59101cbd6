"""Make tables or figures side by side in forked processes, which inherit the imports and the runs read so far."""

import gc
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from aldsgd.support.garbage import skip_last_collection

#: Each process reads the logs that it needs, so more of them mostly repeat that work.
MOST_PROCESSES = 6
_tasks: Sequence[Callable[[], Any]] = ()
_is_reporting = False


@contextmanager
def reporting() -> Iterator[None]:
    """Mark the part of a command that only makes tables and figures. ``run_all`` may fork within it."""
    global _is_reporting
    before = _is_reporting, gc.get_threshold()
    _is_reporting = True
    gc.set_threshold(1_000_000)  # modules and runs stay until the end, and searching them for garbage is slow
    skip_last_collection()
    try:
        yield
    finally:
        _is_reporting = before[0]
        gc.set_threshold(*before[1])


def _may_fork() -> bool:
    """Forking is unsafe beside other threads, such as torch's, and output that Python redirects would be lost."""
    is_alone = threading.active_count() == 1 and "torch" not in sys.modules
    is_redirected = getattr(sys.stderr, "buffer", None) is not getattr(sys.__stderr__, "buffer", None)
    return _is_reporting and sys.platform == "linux" and is_alone and not is_redirected


def _start_process(tasks: Sequence[Callable[[], Any]]) -> None:
    global _tasks, _is_reporting
    _tasks, _is_reporting = tasks, False
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the parent alone reports Ctrl-C


def _run_task(index: int) -> Any:
    return _tasks[index]()


def run_all[T](tasks: Sequence[Callable[[], T]]) -> list[T]:
    """Return what each task returns, which must be picklable, or raise the error of the first one that fails."""
    if len(tasks) > 1 and _may_fork():
        from concurrent.futures import ProcessPoolExecutor
        from multiprocessing import get_context

        from aldsgd.support.machine import available_cores

        if (count := min(len(tasks), available_cores(), MOST_PROCESSES)) > 1:
            sys.stdout.flush()
            with ProcessPoolExecutor(count, get_context("fork"), _start_process, (tasks,)) as pool:
                return list(pool.map(_run_task, range(len(tasks))))
    return [task() for task in tasks]
