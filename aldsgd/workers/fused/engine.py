"""The engine "fused": the loop over workers with the kernels, on several threads."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.support.errors import ConfigError
from aldsgd.workers.engines import Loop, known
from aldsgd.workers.fused.runner import FusedModel, FusedRunner
from aldsgd.workers.fused.structure import require_stretches
from aldsgd.workers.fused.trunk import CACHED_WEIGHTS, LARGE_CHUNK
from aldsgd.workers.tracing import Unsupported


class Fused(Loop):
    """Runs the convolutions of each worker in C++. The kernels release the GIL, so threads can share the workers."""

    def __init__(self, workers: Any):
        super().__init__(workers)
        if workers.arithmetic.precision != "float32" or workers.device.type != "cpu":
            raise ConfigError("the fused engine runs only in float32 on a CPU; use engine='loop'")
        self.runner = FusedRunner()
        self._models = {module: FusedModel(self.runner, module) for module in workers.modules}
        self._helpers: ThreadPoolExecutor | None = None
        self._threads = 1
        # Between stretches, the activations of a whole batch go through torch, and should stay in the cache. But each
        # batch converts the weights anew.
        program = self._models[workers.modules[0]].program()
        if program and len(program.stretches) > 1 and workers.parameters.shape[1] <= CACHED_WEIGHTS:
            self.test_batch = 32

    @staticmethod
    def obstacle(model: nn.Module) -> str | None:
        try:
            require_stretches(model)
        except Unsupported as unsupported:
            return str(unsupported)
        return None

    @staticmethod
    def most_threads(workers: Any) -> int:
        """Return how many threads can work at once. Random numbers and a custom loss would be shared by all."""
        return len(workers.modules) if workers.deterministic and known(workers.loss) else 1

    def forward(self, module: nn.Module, inputs: Tensor) -> Tensor:
        return self._models[module](inputs)

    def release_memory(self) -> None:
        vars(self.runner.per_thread).clear()

    def begin_epoch(self) -> None:
        self._models[self.workers.modules[0]].forget_outdated_programs()

    @contextmanager
    def threads(self) -> Iterator[None]:
        """Give torch's threads to the workers. Left to torch, they would spin between its operations."""
        before = torch.get_num_threads()
        count = min(before, self.most_threads(self.workers))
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
        # Tracing patches torch for all threads, so it has to be done first.
        if self._helpers is None or not all(model.program() for model in self._models.values()):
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

    def track_statistics(self, model: nn.Module, layers: list[nn.Module], batches: Iterable[Tensor]) -> None:
        self._models[model].program()  # before the loop adds its hooks, which would prevent tracing

        def weighted() -> Iterator[Tensor]:
            """Set the momenta as those hooks do, since the kernels call none."""
            seen = 0
            for batch in batches:
                if not seen and len(batch) > LARGE_CHUNK and self.workers.parameters.shape[1] > CACHED_WEIGHTS:
                    self.release_memory()  # or these batches would set the peak memory of a large model
                seen += len(batch)
                for layer in layers:
                    vars(layer)["momentum"] = len(batch) / seen
                yield batch

        before = list(self.runner.shared_memory)
        super().track_statistics(model, layers, weighted())
        self.runner.shared_memory[:] = before  # no other pass needs as much as these batches
