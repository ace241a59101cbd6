"""Worker processes with a connection each, so that it is known which task a lost one had."""

import contextlib
import multiprocessing
import signal
import threading
from collections.abc import Callable, Iterator, Sequence
from multiprocessing.connection import wait
from pathlib import Path
from typing import Any

from aldsgd.support import source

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


class Pool:
    """``jobs`` processes that run ``work(connection, *arguments)``.

    A process receives a task and answers with the tuple (seconds, error or None). Anything else that it sends before
    is a note on its progress. Receiving None tells it to end, also in the middle of a task.
    """

    def __init__(self, jobs: int, work: Callable, *arguments):
        self.context, self.work, self.arguments = multiprocessing.get_context("spawn"), work, arguments
        self._source_files: list[Path] = []
        self.workers = [self._start() for _ in range(jobs)]
        #: Tasks that have not been handed out, the next one last. Clearing it lets the running ones be the last.
        self.waiting: list = []

    def _start(self):
        ours, theirs = self.context.Pipe()
        process = self.context.Process(target=self.work, args=(theirs, *self.arguments), daemon=True)
        with ignoring_ctrl_c(), source.passed_on() as file:
            self._source_files += [file] if file else []
            process.start()
        theirs.close()
        return ours, process

    def run(
        self,
        tasks: Sequence,
        *,
        on_note: Callable[[Any, Any], None] = lambda task, note: None,
        cancelled: Callable[[], object] = lambda: False,
    ) -> Iterator[tuple]:
        """Hand out ``tasks`` in order, and yield (task, seconds, error or None) as each one ends.

        Once ``cancelled()`` is true, no further task begins and the processes are told to end.
        """
        self.waiting, ending = list(reversed(tasks)), False
        busy: dict = {}
        while self.waiting or busy:
            if not ending and cancelled():
                ending = True
                self.waiting.clear()
                self.ask_to_end()
            idle = [place for place in range(len(self.workers)) if place not in busy]
            for place in idle[: len(self.waiting)]:
                busy[place] = self.waiting.pop()
                try:
                    self.workers[place][0].send(busy[place])
                except ConnectionError:  # it was lost in its last task, or while it had nothing to do
                    self.workers[place] = self._start()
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
