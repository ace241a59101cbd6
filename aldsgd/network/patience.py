"""The launcher's store, asked with a limit: it lives in one process, which answers nobody while it is frozen."""

import numbers
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from functools import cached_property
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any
from weakref import finalize

from aldsgd.support.errors import ConfigError, brief

#: Seconds that the store has for an answer once an exchange has failed; and the longest timeout.
SOON, LONGEST = 5.0, 1e6


class Silence(RuntimeError):
    """No answer came in time."""


def serve(questions: SimpleQueue) -> None:
    """Ask what is in ``questions``, until None is."""
    for ask, reply in iter(questions.get, None):
        try:
            reply.put((ask(), None))
        except Exception as error:
            reply.put((None, error))
        del ask, reply  # which would keep the store


class Helper:
    """A thread that asks in the place of whoever may give up. It ends with this object."""

    def __init__(self) -> None:
        self._questions: SimpleQueue = SimpleQueue()
        Thread(target=serve, args=(self._questions,), daemon=True).start()
        finalize(self, self._questions.put, None)

    def answered(self, ask: Callable[[], Any], limit: Callable[[], float]) -> Any:
        """``ask()``, which may never return. Raises Silence after ``limit()`` seconds, which may become fewer
        meanwhile."""
        reply: SimpleQueue = SimpleQueue()
        began = time.monotonic()
        self._questions.put((ask, reply))
        while time.monotonic() - began < limit():
            with suppress(Empty):
                answer, error = reply.get(timeout=0.1)
                if error is not None:
                    raise error
                return answer
        raise Silence("timed out")


def limit_of(timeout: float) -> timedelta:
    """Seconds, as torch takes them. Raises ConfigError where they make no sense."""
    if not (isinstance(timeout, numbers.Real) and 0 < timeout <= LONGEST):
        raise ConfigError(f"--timeout {brief(timeout)} must be a number of seconds above zero, up to {LONGEST:.0f}")
    return timedelta(seconds=float(timeout))


def reached(connect: Callable[[timedelta], Any], timeout: float) -> Any:
    """The store that ``connect(limit)`` gives. Torch tries twice, and waits for ever where another program listens
    there that says nothing; this raises Silence."""
    limit = limit_of(timeout)
    return Helper().answered(lambda: connect(limit), lambda: 2 * float(timeout) + SOON)


class Patient:
    """``set``, ``get`` and ``check`` of a store, which raise RuntimeError where it does not answer within ``limit``
    seconds; torch itself would wait for ever. ``store``: as torch knows it."""

    def __init__(self, store: Any, limit: float):
        self.store, self.limit, self.silent = store, limit, False

    @cached_property
    def _helper(self) -> Helper:
        return Helper()  # one for all questions: to start a thread takes longer than an answer

    def hurry(self) -> None:
        """Wait for no more than a moment from now on, also where somebody waits already."""
        self.limit = min(self.limit, SOON)

    def set(self, key: str, value: Any) -> None:
        self._answer(lambda: self.store.set(key, value))

    def get(self, key: str) -> Any:
        return self._answer(lambda: self.store.get(key))

    def check(self, keys: list[str]) -> bool:
        return self._answer(lambda: self.store.check(keys))

    def _answer(self, ask: Callable[[], Any]) -> Any:
        if self.silent:
            raise RuntimeError("timed out")
        try:
            return self._helper.answered(ask, lambda: self.limit)
        except Silence:
            self.silent = True
            raise
