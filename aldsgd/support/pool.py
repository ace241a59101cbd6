"""Worker processes with a connection each, so that it is known which task a lost one had."""

import contextlib
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from multiprocessing.connection import wait
from pathlib import Path
from types import ModuleType
from typing import Any

from aldsgd.tracking import source

#: Seconds between two looks at whether the pool has to stop.
POLL_SECONDS = 0.1
#: What is said of a process that SIGKILL has ended.
KILLED = "was killed, most likely by the system because the memory ran out"


def describe_exit(code: int) -> str:
    """Complete the sentence "the process ..." for an exit code, which is negative after a signal."""
    if code >= 0:
        return f"ended with exit code {code}"
    return KILLED if code == -9 else f"was ended by signal {-code} ({signal.strsignal(-code)})"


def avoid_tqdm_semaphore() -> None:
    """Give tqdm a lock for threads. Its default is a semaphore, which a killed process would leak with a warning."""
    with contextlib.suppress(ImportError):
        from tqdm import tqdm

        tqdm.set_lock(threading.RLock())


def end_with_parent() -> None:
    """Let this process end at once with its parent. One that writes checkpoints watches its connection instead."""

    def wait_and_end() -> None:
        wait([multiprocessing.parent_process().sentinel])  # type: ignore[union-attr]
        os._exit(1)

    threading.Thread(target=wait_and_end, daemon=True).start()


@contextlib.contextmanager
def ignoring_ctrl_c() -> Iterator[None]:
    """A process started within the block ignores Ctrl-C from its first moment, also while it still imports."""
    previous = signal.getsignal(signal.SIGINT)
    if previous is None or threading.current_thread() is not threading.main_thread():
        yield
        return
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous)


@contextlib.contextmanager
def _with_variables(variables: Mapping[str, str]) -> Iterator[None]:
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables.keys() - before.keys():
            del os.environ[name]
        os.environ.update(before)


class Pool:
    """``jobs`` processes that run ``work(connection, *arguments)``.

    A process receives a task and answers with the tuple (seconds, error or None). Anything else that it sends before
    is a note on its progress. Receiving None tells it to end, also in the middle of a task. With
    ``imports_main``, it first imports the main script, which must therefore start nothing when it is imported.
    """

    def __init__(self, jobs: int, work: Callable, *arguments, imports_main: bool = True):
        self._main = sys.modules["__main__"] if imports_main else ModuleType("__main__")
        self.context, self.work, self.arguments = multiprocessing.get_context("spawn"), work, arguments
        self._source_files: list[Path] = []
        self._environments: list[Mapping[str, str]] = []
        #: The connection and the process at each place.
        self.workers: list = []
        #: Tasks that have not been handed out, the next one last. Clearing it lets the running ones be the last.
        self.waiting: list = []
        for _ in range(jobs):
            self.add({})

    def add(self, environment: Mapping[str, str]) -> int:
        """Start one more process, with these further environment variables, and return its place."""
        self._environments.append(environment)
        self.workers.append(self._start(len(self.workers)))
        return len(self.workers) - 1

    def discard(self, place: int) -> None:
        """Kill an idle process. A new one starts if its place gets another task."""
        process = self.workers[place][1]
        process.kill()
        process.join()

    def _start(self, place: int):
        ours, theirs = self.context.Pipe()
        process = self.context.Process(target=self.work, args=(theirs, *self.arguments), daemon=True)
        with ignoring_ctrl_c(), _with_variables(self._environments[place]), source.passed_on() as file:
            self._source_files += [file] if file else []
            main, sys.modules["__main__"] = sys.modules["__main__"], self._main
            try:
                process.start()
            finally:
                sys.modules["__main__"] = main
        theirs.close()
        return ours, process

    def run(
        self,
        tasks: Sequence,
        *,
        on_note: Callable[[Any, Any], None] = lambda task, note: None,
        cancelled: Callable[[], object] = lambda: False,
        take: Callable[[int], Any] | None = None,
    ) -> Iterator[tuple]:
        """Hand out ``tasks`` in order, and yield (task, seconds, error or None) as each one ends.

        Once ``cancelled()`` is true, no further task begins and the processes are told to end. ``take(place)``
        replaces the order: it removes a task from ``waiting`` and returns it, or returns None to leave the place idle.
        """
        self.waiting, ending = list(reversed(tasks)), False
        busy: dict = {}
        while self.waiting or busy:
            if not ending and cancelled():
                ending = True
                self.waiting.clear()
                self.ask_to_end()
            for place in range(len(self.workers)):
                if place in busy or not self.waiting or (task := take(place) if take else self.waiting.pop()) is None:
                    continue
                busy[place] = task
                try:
                    self.workers[place][0].send(busy[place])
                except ConnectionError:  # it was lost in its last task, or while it had nothing to do
                    self.workers[place] = self._start(place)
                    self.workers[place][0].send(busy[place])
            ready = set(wait([self.workers[place][0] for place in busy], POLL_SECONDS))
            for place in [place for place in busy if self.workers[place][0] in ready]:
                connection, process = self.workers[place]
                try:
                    answer = connection.recv()
                except (EOFError, ConnectionError):
                    process.join()
                    answer = 0.0, f"its process {describe_exit(process.exitcode)}"
                if isinstance(answer, tuple):
                    yield busy.pop(place), *answer
                else:
                    on_note(busy[place], answer)

    def ask_to_end(self) -> None:
        for connection, _ in self.workers:
            with contextlib.suppress(OSError):
                connection.send(None)

    def close(self, patience: float) -> None:
        """Let every process end, and kill it after ``patience`` seconds."""
        self.ask_to_end()
        for connection, process in self.workers:
            process.join(patience)
            process.kill()
            process.join()
            connection.close()
        for file in self._source_files:
            file.unlink(missing_ok=True)
