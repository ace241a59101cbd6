"""The engine "fused": the loop over workers with the kernels, on several threads."""

from collections.abc import Iterable, Iterator
from typing import Any

from torch import Tensor, nn

from aldsgd.engines.fused.runner import FusedModel, FusedRunner
from aldsgd.engines.fused.trunk import CACHED_WEIGHTS, LARGE_CHUNK
from aldsgd.engines.loop import Loop


class Fused(Loop):
    """Runs the convolutions of each worker in C++. The kernels release the GIL, so threads can share the workers."""

    is_thread_safe = True

    def __init__(self, workers: Any):
        super().__init__(workers)
        self.runner = FusedRunner()
        self._models = {module: FusedModel(self.runner, module) for module in workers.modules}
        # Each batch converts the weights anew. But between stretches, the activations of a whole batch go through
        # torch, and should stay in the cache unless pooling has made them small.
        program = self._models[workers.modules[0]].program()
        if program and workers.parameters.shape[1] <= CACHED_WEIGHTS:
            self.test_batch = 256 if all(stretch.pools for stretch in program.stretches[:-1]) else 64

    def forward(self, module: nn.Module, inputs: Tensor) -> Tensor:
        return self._models[module](inputs)

    def release_memory(self) -> None:
        vars(self.runner.per_thread).clear()

    def begin_epoch(self) -> None:
        self._models[self.workers.modules[0]].forget_outdated_programs()

    def is_ready_for_threads(self) -> bool:
        # Tracing patches torch for all threads, so it has to be done first.
        return all(model.program() for model in self._models.values())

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
