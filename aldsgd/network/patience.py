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


def serve(questions: SimpleQueue) -> None:
    """Ask what is in ``questions``, until None is."""
    for ask, reply in iter(questions.get, None):
        try:
            reply.put((ask(), None))
        except Exception as error:
            reply.put((None, error))
        del ask, reply  # which would keep the store


def limit_of(timeout: float) -> timedelta:
    """Seconds, as torch takes them. Raises ConfigError where they make no sense."""
    if not (isinstance(timeout, numbers.Real) and 0 < timeout <= LONGEST):
        raise ConfigError(f"--timeout {brief(timeout)} must be a number of seconds above zero, up to {LONGEST:.0f}")
    return timedelta(seconds=float(timeout))


def reached(connect: Callable[[timedelta], Any], timeout: float) -> Any:
    """The store that ``connect(limit)`` gives. Torch tries twice, and waits for ever where another program listens
    there that says nothing; this raises RuntimeError."""
    limit = limit_of(timeout)
    return Patient(None, 2 * float(timeout) + SOON).answer(lambda: connect(limit))


class Patient:
    """``set``, ``get`` and ``check`` of a store, which raise RuntimeError where it does not answer within ``limit``
    seconds; torch itself would wait for ever. ``store``: as torch knows it."""

    def __init__(self, store: Any, limit: float):
        self.store, self.limit, self.silent = store, limit, False

    @cached_property
    def _questions(self) -> SimpleQueue:
        """For a thread that asks in the place of whoever may give up, and ends with this object. One for all questions:
        to start a thread takes longer than an answer."""
        questions: SimpleQueue = SimpleQueue()
        Thread(target=serve, args=(questions,), daemon=True).start()
        finalize(self, questions.put, None)
        return questions

    def hurry(self) -> None:
        """Wait for no more than a moment from now on, also where somebody waits already."""
        self.limit = min(self.limit, SOON)

    def set(self, key: str, value: Any) -> None:
        self.answer(lambda: self.store.set(key, value))

    def get(self, key: str) -> Any:
        return self.answer(lambda: self.store.get(key))

    def check(self, keys: list[str]) -> bool:
        return self.answer(lambda: self.store.check(keys))

    def answer(self, ask: Callable[[], Any]) -> Any:
        """``ask()``, which may never return; once that has happened, nothing is asked any more."""
        if not self.silent:
            reply: SimpleQueue = SimpleQueue()
            began = time.monotonic()
            self._questions.put((ask, reply))
            while time.monotonic() - began < self.limit:  # which may shrink meanwhile
                with suppress(Empty):
                    answer, error = reply.get(timeout=0.1)
                    if error is not None:
                        raise error
                    return answer
        self.silent = True
        raise RuntimeError("timed out")
