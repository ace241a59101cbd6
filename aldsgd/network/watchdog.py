"""A deadline for calls that cannot be interrupted.

NCCL opens its connections inside the first collective, and inside the first message between two ranks. Such a call
blocks before it returns anything to wait for, so the timeout of the process group does not apply to it.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_POLL_SECONDS = 0.2


class Watchdog:
    """Watches one call at a time. Its thread starts with the first call, and ends when ``closed`` is set."""

    def __init__(self, closed: threading.Event) -> None:
        self._closed = closed
        self._call: tuple[float, Callable[[], None]] | None = None
        self._thread = threading.Thread(target=self._watch, daemon=True)

    @contextmanager
    def deadline(self, seconds: float, on_expiry: Callable[[], None]) -> Iterator[None]:
        """Call ``on_expiry`` from another thread if the block takes longer than ``seconds``."""
        if self._thread.ident is None:
            self._thread.start()
        self._call = time.monotonic() + seconds, on_expiry
        try:
            yield
        finally:
            self._call = None

    def _watch(self) -> None:
        while not self._closed.wait(_POLL_SECONDS):
            if (call := self._call) and time.monotonic() > call[0]:
                self._call = None
                call[1]()
