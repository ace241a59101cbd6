"""Threads that sleep while they wait, and so stay fast when another program takes a core."""

import os
import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager

import torch
from torch import Tensor


@contextmanager
def torch_threads(count: int) -> Iterator[None]:
    """Within the block, so many threads share each of torch's operations in the calling thread."""
    if (before := torch.get_num_threads()) != count:  # each call also empties oneDNN's cache
        torch.set_num_threads(count)
    try:
        yield
    finally:
        if before != count:
            torch.set_num_threads(before)


@contextmanager
def without_spinning() -> Iterator[None]:
    """Within the block, torch's threads sleep between its operations.

    OpenMP reads its waiting policy only when torch loads. But GNU OpenMP, which torch uses on Linux, also stops
    spinning while the process has more of its threads than cores (see GOMP_SPINCOUNT). So this keeps some idle ones.
    """

    def start_idle_threads() -> None:
        with torch_threads(len(os.sched_getaffinity(0))):
            torch.zeros(2**16)

    with ThreadPoolExecutor(1) as keeper:
        if hasattr(os, "sched_getaffinity"):
            keeper.submit(start_idle_threads).result()
        yield


def _start_helper(threads: int) -> None:
    torch.get_num_threads()  # a thread's first call of torch would replace the number by the process's latest one
    torch.set_num_threads(threads)


class Team(ThreadPoolExecutor):
    """The calling thread and ``size - 1`` helpers, each of which takes the next worker that waits.

    Args:
        each: The number of torch's threads in each of them.
        takes_turns: Whether a task waits until the one before it has called ``end_turn``. Forward passes then draw
            random numbers and change a loss's state in the order of the plain loop, while backward passes overlap them.
    """

    def __init__(self, size: int, each: int, *, takes_turns: bool) -> None:
        super().__init__(size - 1, initializer=_start_helper, initargs=(each,))
        self.size, self.each, self.takes_turns = size, each, takes_turns
        self._turn, self._own = threading.Lock(), threading.local()

    def end_turn(self) -> None:
        """Let the next task begin."""
        vars(self._own).get("turn", ExitStack()).close()

    def run_all(self, tasks: Sequence[Callable[[], Tensor]]) -> list[Tensor]:
        waiting, results = deque(enumerate(tasks)), dict[int, Tensor]()

        def work(with_gradients: bool) -> None:
            while True:
                with torch.set_grad_enabled(with_gradients), ExitStack() as self._own.turn:
                    self._own.turn.enter_context(self._turn)
                    try:
                        index, task = waiting.popleft()
                    except IndexError:
                        return
                    if not self.takes_turns:
                        self.end_turn()
                    results[index] = task()

        with torch_threads(self.each):
            helpers = [self.submit(work, torch.is_grad_enabled()) for _ in range(min(self.size, len(tasks)) - 1)]
            try:
                work(torch.is_grad_enabled())
            finally:
                waiting.clear()
                wait(helpers)
        for helper in helpers:
            helper.result()
        return [results[index] for index in range(len(tasks))]
