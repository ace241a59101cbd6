"""Keep printing from failing after the terminal has been closed, so that a run can still write its checkpoint."""

import errno
import os
import sys
from collections.abc import Callable
from typing import Any, TextIO


class _ClosableStream:
    """A standard stream that discards its text once the terminal is gone."""

    def __init__(self, stream: TextIO, has_hung_up: Callable[[], bool]) -> None:
        self._stream, self._has_hung_up = stream, has_hung_up

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def write(self, text: str) -> int:
        self._attempt(self._stream.write, text)
        return len(text)

    def flush(self) -> None:
        self._attempt(self._stream.flush)

    def _attempt(self, operation: Callable[..., object], *arguments: str) -> None:
        try:
            operation(*arguments)
        except OSError as error:
            # A pipe breaks too if its reader, such as tee, has ended with the terminal.
            if not (error.errno == errno.EIO or error.errno == errno.EPIPE and self._has_hung_up()):
                raise
            with open(os.devnull, "wb") as nowhere:
                os.dup2(nowhere.fileno(), self._stream.fileno())


def survive_closed_terminal(has_hung_up: Callable[[], bool]) -> None:
    """Wrap the standard streams, unless the program has replaced them. ``has_hung_up``: whether SIGHUP has arrived."""
    for name in ("stdout", "stderr"):
        if (stream := getattr(sys, name)) is not None and stream is getattr(sys, f"__{name}__"):
            setattr(sys, name, _ClosableStream(stream, has_hung_up))
