"""The loop over workers on several threads, for engines whose passes hardly need the GIL."""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial

import torch
from torch import Tensor

from aldsgd.engines.loop import Loop, most_threads


class Threaded(Loop):
    """Within ``threads``, each thread takes the next worker that waits."""

    _helpers: ThreadPoolExecutor | None = None
    _threads = 1

    def is_ready_for_threads(self) -> bool:
        """Prepare what the threads share, and tell whether they may run the next passes."""
        return True

    @contextmanager
    def threads(self) -> Iterator[None]:
        """Give torch's threads to the workers. Left to torch, they would spin between its operations."""
        before = torch.get_num_threads()
        count = min(before, most_threads(self.workers))
        if count == 1:
            yield
            return
        torch.set_num_threads(1)
        try:
            with ThreadPoolExecutor(count - 1) as self._helpers:
                self._threads = count
                yield
        finally:
            self._helpers, self._threads = None, 1
            torch.set_num_threads(before)

    def run_all(self, tasks: Sequence[Callable[[], Tensor]]) -> list[Tensor]:
        if self._helpers is None or not self.is_ready_for_threads():
            return super().run_all(tasks)
        waiting, results = list(enumerate(tasks)), dict[int, Tensor]()

        def work(with_gradients: bool) -> None:
            with torch.set_grad_enabled(with_gradients):
                while True:
                    try:
                        index, task = waiting.pop()
                    except IndexError:
                        return
                    results[index] = task()

        helpers = [self._helpers.submit(work, torch.is_grad_enabled()) for _ in range(self._threads - 1)]
        try:
            work(torch.is_grad_enabled())
        finally:
            waiting.clear()
            wait(helpers)
        for helper in helpers:
            helper.result()
        return [results[index] for index in range(len(tasks))]

    def some(self, inputs: Tensor, targets: Tensor, step: int | Sequence[int], which: Sequence[int]) -> Tensor:
        losses = super().some(inputs, targets, step, which)
        if self._helpers is not None and which:  # a method may draw next, whichever worker was the last
            self.workers.reseed("torch", self.workers.hosted[which[-1]], step if isinstance(step, int) else step[-1])
        return losses

    def averaged_output(self, inputs: Tensor) -> Tensor:
        parts = inputs.tensor_split(min(self._threads, len(inputs)))
        return torch.cat(self.run_all([partial(Loop.averaged_output, self, part) for part in parts]))
