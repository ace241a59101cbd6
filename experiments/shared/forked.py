"""Make tables or figures side by side in forked processes, which inherit the imports and the runs read so far."""

import gc
import multiprocessing
import signal
import sys
from collections.abc import Callable, Sequence
from concurrent.futures import ProcessPoolExecutor
from typing import Any, NoReturn, TypeVar

from aldsgd.support.machine import available_cores

T = TypeVar("T")
#: Each process reads the logs that it needs, so more of them mostly repeat that work.
MOST_PROCESSES = 6
_tasks: Sequence[Callable[[], Any]] = ()
_may_fork = False


def run_as_command(main: Callable[[], int]) -> NoReturn:
    """Run the ``main`` of a command that only reads results, and exit. ``run_all`` may fork within it.

    Elsewhere it never does, because forking is unsafe once other threads are at work, as in a notebook.
    """
    global _may_fork
    _may_fork = sys.platform == "linux"
    gc.set_threshold(500_000)  # the runs stay until the end, and searching them for garbage takes a tenth of the time
    code = main()
    gc.freeze()  # the same at the exit
    sys.exit(code)


def _start_process(tasks: Sequence[Callable[[], Any]]) -> None:
    global _tasks, _may_fork
    _tasks, _may_fork = tasks, False
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the parent alone reports Ctrl-C


def _run_task(index: int) -> Any:
    return _tasks[index]()


def run_all(tasks: Sequence[Callable[[], T]]) -> list[T]:
    """Return what each task returns, which must be picklable, or raise the error of the first one that fails."""
    if not _may_fork or (count := min(len(tasks), available_cores(), MOST_PROCESSES)) < 2:
        return [task() for task in tasks]
    sys.stdout.flush()
    with ProcessPoolExecutor(count, multiprocessing.get_context("fork"), _start_process, (tasks,)) as pool:
        return list(pool.map(_run_task, range(len(tasks))))
