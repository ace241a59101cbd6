"""Turn Ctrl-C, SIGTERM, SIGUSR1 and SIGHUP into a request to stop, so that a run can write a checkpoint first.

Handlers are installed only inside a ``with`` block, only in the main thread, and only for signals that the program
neither handles nor ignores itself. This module does not import torch.
"""

import os
import signal
import sys
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType
from typing import Any, NoReturn

from aldsgd.support import attempt
from aldsgd.support.errors import one_line

#: A closed terminal sends SIGHUP. Windows has neither that nor SIGUSR1, and sends SIGBREAK for Ctrl-Break.
STOP_SIGNALS = tuple(
    getattr(signal, name) for name in ("SIGINT", "SIGTERM", "SIGUSR1", "SIGHUP", "SIGBREAK") if hasattr(signal, name)
)
#: A second Ctrl-C within so many seconds counts as the same one: wrappers forward what the terminal has sent already.
REPEAT_SECONDS = 1.0

_received: set[int] = set()

Handler = Callable[[int, FrameType | None], None]


class Stopped(BaseException):
    """A signal stopped the program. Like KeyboardInterrupt, it passes through ``except Exception``.

    Attributes:
        number: the signal.
        saved: where the run's checkpoint was written, such as "after epoch 3 of 200"; empty if no run was under way.
        code: the exit code that a shell reports for this signal.
    """

    code: Any

    def __init__(self, number: int, saved: str = "") -> None:
        name = "Ctrl-C" if number == signal.SIGINT else signal.Signals(number).name
        super().__init__(f"stopped by {name}" + (f"; checkpoint written {saved}" if saved else ""))
        self.number, self.saved = number, saved
        self.code = 128 + number

    def __reduce__(self) -> tuple[type, tuple[int, str]]:
        return type(self), (self.number, self.saved)


class Interrupted(Stopped, KeyboardInterrupt):
    """Ctrl-C stopped the program."""


class Terminated(Stopped, SystemExit):
    """Another signal stopped the program, which exits unless it catches this."""


class TimeUp(Exception):
    """A command stopped with work left, usually at its time limit. ``saved``: as for ``Stopped``."""

    def __init__(self, reason: str = "stopped at the time limit", saved: str = "") -> None:
        super().__init__(reason, saved)
        self.reason, self.saved = reason, saved

    def __str__(self) -> str:
        return self.reason + (f"; checkpoint written {self.saved}" if self.saved else "")


def raise_stop(number: int, saved: str = "") -> NoReturn:
    """Raise the exception that stands for a signal."""
    raise (Interrupted if number == signal.SIGINT else Terminated)(number, saved)


class StopRequest:
    """A signal handler that only notes the first signal. A second Ctrl-C interrupts at once.

    Attributes:
        cancelled: an additional source of requests, which counts as SIGTERM. A process of a pool asks its parent.
    """

    def __init__(self) -> None:
        self.cancelled: Callable[[], bool] = lambda: False
        self._number, self._time = 0, 0.0

    def __call__(self, number: int, _frame: FrameType | None) -> None:
        _received.add(number)
        if not self._number:
            self._number, self._time = number, time.monotonic()
            if number == signal.SIGINT and os.isatty(2):
                with suppress(OSError):  # not print: the signal may have interrupted one
                    os.write(2, b"\nstopping; press Ctrl-C again to quit without a checkpoint\n")
        elif number == signal.SIGINT and time.monotonic() - self._time > REPEAT_SECONDS:
            raise KeyboardInterrupt

    def pending(self) -> int:
        """Return the number of the signal that asked to stop, or 0."""
        return self._number or attempt.received_signal() or (signal.SIGTERM if self.cancelled() else 0)


def has_hung_up() -> bool:
    """Return whether one of these handlers has received SIGHUP."""
    return getattr(signal, "SIGHUP", None) in _received


def _library_import(frame: FrameType | None) -> FrameType | None:
    """Return the frame of importlib whose return ends the outermost import of a library, or None outside one."""
    outermost = None
    while frame is not None:
        if frame.f_code.co_name == "<module>" and "-packages" in frame.f_code.co_filename:
            while frame.f_back is not None and "importlib" in frame.f_back.f_code.co_filename:
                outermost = frame = frame.f_back
        frame = frame.f_back
    return outermost


def _raise_on_return(frame: FrameType, stop: BaseException) -> None:
    """Raise ``stop`` when ``frame`` returns. The exception also makes Python turn tracing off again."""

    def trace(_frame: FrameType, event: str, _argument: object) -> Any:
        if event == "return":
            raise stop
        return trace

    frame.f_trace = trace
    sys.settrace(lambda *_: None)  # turns tracing on, but for no other frame


def _stop_now(number: int, frame: FrameType | None) -> None:
    _received.add(number)
    stop = KeyboardInterrupt() if number == signal.SIGINT else Terminated(number)
    if (importing := _library_import(frame)) is None:
        raise stop
    # An exception during an import makes torch abort, and matplotlib report an ImportError or swallow it. Trying again
    # after a delay is not enough: the next attempt may fall into the next import, while the program carries on.
    _raise_on_return(importing, stop)


@contextmanager
def _handling(handler: Handler, numbers: Iterable[int] = STOP_SIGNALS) -> Iterator[None]:
    replaced = {}
    try:
        if threading.current_thread() is threading.main_thread():
            for number in numbers:
                if (previous := signal.getsignal(number)) in (signal.SIG_DFL, signal.default_int_handler, _stop_now):
                    replaced[number] = previous
                    signal.signal(number, handler)
        yield
    finally:
        for number, previous in replaced.items():
            if signal.getsignal(number) is handler:
                signal.signal(number, previous)


@contextmanager
def signals_as_exceptions(numbers: Iterable[int] = STOP_SIGNALS) -> Iterator[None]:
    """Within the block, a signal raises ``Stopped`` instead of killing the process, and Ctrl-C raises as usual.

    This happens at once, or as soon as the library that is being imported has loaded.
    """
    with _handling(_stop_now, numbers):
        yield


#: The request of the outermost ``deferred_signals`` block of each thread.
_active = threading.local()


@contextmanager
def deferred_signals() -> Iterator[StopRequest]:
    """Within the block, a signal is only noted in the returned request; nested blocks share one.

    A signal is never lost: if the code inside has not acted on it, ``Stopped`` is raised when the outermost block
    ends. An error then becomes a warning: the same signal may have caused it by ending a compiler or another rank.
    """
    if (outer := getattr(_active, "request", None)) is not None:
        yield outer
        return
    request = _active.request = StopRequest()
    try:
        with _handling(request):
            yield request
    except Exception as error:
        if not request.pending():
            raise
        if not isinstance(error, TimeUp):
            warnings.warn(f"an error occurred while stopping: {one_line(error)}", stacklevel=3)
    finally:
        _active.request = None
    if number := request.pending():
        raise_stop(number)
