"""The plain loop over workers, on which every engine builds."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext
from functools import partial
from weakref import proxy

import torch
from torch import Tensor, nn

from aldsgd.data.tasks import Loss
from aldsgd.engines.faster_layers import FasterLayers
from aldsgd.engines.layers import as_sequential, find_obstacle
from aldsgd.engines.threaded import Team

#: Plain runs before a capture: libraries choose their kernels and allocate their workspaces in them.
WARM_UP = 3


class Loop:
    """Worker after worker. ``workers``: the ``Workers`` whose modules, parameters and gradients it works on."""

    #: Whether every step launches the same kernels and draws nothing at random, so that a CUDA graph can replay it.
    replayable = False
    #: Whether the models are known to have no buffers and no modes, so that an evaluation has nothing to restore.
    stateless = False
    #: Samples in a test batch on a CPU: few enough for the activations to stay in the cache.
    test_batch = 100
    #: Whether each operation serves several workers, and whether several threads may run forward passes at once.
    is_batched = is_thread_safe = False
    #: The threads that share the workers during an epoch or an evaluation; see ``aldsgd.training.threads``.
    team: Team | None = None

    def __init__(self, workers):
        self.workers = proxy(workers)  # who hold this engine, and go with the last one that holds them

    def gradients(self, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        """Mini-batch losses (w,), and their gradients into the workers' rows; see ``Workers.compute_gradients``."""
        return self.some(inputs, targets, step, range(len(self.workers.modules)))

    def some(self, inputs: Tensor, targets: Tensor, step: int | Sequence[int], which: Sequence[int]) -> Tensor:
        """The same of the workers at the positions ``which`` alone, worker after worker whatever the engine; ``step``:
        one for all, or one for each."""
        steps = [step] * len(which) if isinstance(step, int) else step
        # By ``data``, a model that changes its batch in place does not outdate those of backward passes under way.
        tasks = [partial(self._gradient, i, inputs[k].data, targets[k].data, steps[k]) for k, i in enumerate(which)]
        losses = self.run_all(tasks)
        if self.team and not self.team.takes_turns and which:  # a method may draw next, whichever worker was the last
            self.workers.reseed("torch", self.workers.hosted[which[-1]], steps[-1])
        return torch.stack(losses).to(self.workers.dtype) if losses else self.workers.parameters.new_empty(0)

    def _gradient(self, i: int, inputs: Tensor, targets: Tensor, step: int) -> Tensor:
        workers = self.workers
        workers.gradients[i].zero_()
        own = workers.tensors[i]
        before = [p.grad._version for p in own]
        workers.reseed("torch", workers.hosted[i], step)
        with workers.arithmetic.forward():
            scores = self.forward(workers.modules[i], inputs.to(memory_format=workers.layout))
        loss = workers.losses(i, scores.to(workers.dtype), targets)
        self.end_turn()
        loss.backward()
        workers.reclaim(i)
        workers.unused[i] = [p for p, version in zip(own, before, strict=True) if p.grad._version == version]
        return loss.detach().to(workers.device, copy=True)

    def forward(self, module: nn.Module, inputs: Tensor) -> Tensor:
        """Return the outputs of one worker's module."""
        return module(inputs)

    def run_all(self, tasks: Sequence[Callable[[], Tensor]]) -> list[Tensor]:
        """Return the results of the passes of several workers."""
        return self.team.run_all(tasks) if self.team and self.is_ready_for_threads() else [task() for task in tasks]

    def is_ready_for_threads(self) -> bool:
        """Prepare what the threads share, and tell whether they may run the next passes."""
        return True

    def end_turn(self) -> None:
        """Let another thread begin its worker's forward pass."""
        if self.team:
            self.team.end_turn()

    def release_memory(self) -> None:
        """Free what the engine keeps between passes, since a finished run may live on in its result."""

    def begin_epoch(self) -> None:
        """Notice if the models no longer do what they did when the engine read them."""

    def together(self, inputs: Tensor, targets: Tensor, steps: Sequence[int], which: Sequence[int]) -> Tensor:
        """As ``some``, each worker at a step of its own, in one call where the engine has one."""
        return self.some(inputs, targets, steps, which)

    def outputs(self, inputs: Tensor) -> Tensor:
        """Outputs (w, b, ...) of every model on the same inputs (b, ...)."""
        workers = self.workers
        hosted = zip(workers.hosted, workers.modules, strict=True)
        tasks = [partial(workers.output, partial(self.forward, module), inputs, worker) for worker, module in hosted]
        return torch.stack(self.run_all(tasks))

    def averaged_output(self, inputs: Tensor) -> Tensor:
        """Return the outputs of the first module, while it holds the averaged model or a centre."""
        output = partial(self.workers.output, partial(self.forward, self.workers.modules[0]))
        if not self.team:
            return output(inputs)
        parts = inputs.tensor_split(min(self.team.size, len(inputs)))
        return torch.cat(self.run_all([partial(output, part) for part in parts]))

    def track_statistics(self, model: nn.Module, layers: list[nn.Module], batches: Iterable[Tensor]) -> None:
        """Set the running statistics of ``layers``, which are in training mode, to their mean over the batches."""
        seen = dict.fromkeys(layers, 0)

        def weigh(layer: nn.Module, inputs: tuple[Tensor, ...]) -> None:
            # The mean over samples, however they are cut into batches, and over uses of the layer.
            seen[layer] += len(inputs[0])
            layer.momentum = len(inputs[0]) / seen[layer]

        with ExitStack() as hooks:
            for layer in layers:
                hooks.enter_context(layer.register_forward_pre_hook(weigh))
            for batch in batches:
                self.workers.output(partial(self.forward, model), batch)


class OneDNN(Loop):
    """Worker after worker, with the replacements of ``FasterLayers``."""

    def forward(self, module: nn.Module, inputs: Tensor) -> Tensor:
        with FasterLayers() if inputs.is_cpu else nullcontext():
            return module(inputs)


class Layered(OneDNN):
    """The engines that run the layers of all workers together.

    Attributes:
        networks: The workers' models, or for a custom class, the ``Sequential`` that its forward method amounts to.
    """

    is_batched = True

    def __init__(self, workers, name: str) -> None:
        super().__init__(workers)
        self.traced = find_obstacle(name, workers.modules[0], may_trace=False) is not None
        self.networks = [as_sequential(module) if self.traced else module for module in workers.modules]

    def begin_epoch(self) -> None:
        if self.traced and repr(as_sequential(self.workers.modules[0])) != repr(self.networks[0]):
            self.workers.use_engine("loop", "the model's forward method changed during the run")


def beside(stream: torch.cuda.Stream) -> AbstractContextManager:
    """What happens inside runs on ``stream``, after all that the current one was given before."""
    stream.wait_stream(torch.cuda.current_stream(stream.device))
    return torch.cuda.stream(stream)


def known(loss: Loss) -> bool:
    """Whether a loss is torch's or of a task; another may draw at random or look at values, as only a loop can."""
    while isinstance(loss, partial):
        loss = loss.func
    home = type(loss).__module__ if isinstance(loss, nn.Module) else getattr(loss, "__module__", "")
    return home in ("torch.nn.functional", "torch.nn.modules.loss", "aldsgd.data.tasks")


def most_threads(workers) -> int:
    """Return how many threads can take one worker each. Random numbers and a custom loss would be shared by all."""
    return len(workers.modules) if workers.deterministic and known(workers.loss) else 1
