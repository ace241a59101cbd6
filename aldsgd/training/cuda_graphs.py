"""Record the steps of a run as CUDA graphs, and replay them.

One graph holds the batches, their augmentation, the forward and backward passes and the weight decay. The update has
one graph for each value of a ``Step`` and each learning rate, unless it runs a user's or edited code. With both
graphs, the host waits for the device only where an epoch ends.
Every graph is first compared with a plain step (``aldsgd.training.self_check``). If they differ, it is not used.
"""

import warnings
from collections import Counter
from collections.abc import Callable, Hashable
from contextlib import suppress
from functools import partial
from types import FunctionType, MethodType
from typing import Any
from weakref import proxy

import torch
from torch import Tensor

from aldsgd.engines.loop import WARM_UP, beside
from aldsgd.method.algorithm import nested
from aldsgd.method.step import Step
from aldsgd.training.own_code import runs_only_builtin_code
from aldsgd.workers.flat_models import remembered

#: Replays of each update graph that are compared with the plain update. The second exposes values frozen at capture.
CHECKED_REPLAYS = 2
#: The number of update graphs that are kept. Further kinds of step run without a graph.
MOST_UPDATES = 256


class StepGraphs:
    """The CUDA graphs of a ``Stepper``.

    Attributes:
        gradients: Computes the losses and gradients of the next mini-batches.
        records_updates: Whether updates are recorded too.
        updates: The graph of each kind of update, and the neighbourhoods whose memory it reads.
    """

    def __init__(self, stepper: Any):
        # The reference is weak, so that a finished run frees its memory at once.
        self.stepper = weak = proxy(stepper)
        # With one stream and one pool, each graph may reuse the memory of the others.
        self.stream, self.pool = torch.cuda.Stream(stepper.workers.device), torch.cuda.graph_pool_handle()
        self.gradients = Replay(lambda t: weak.passes.gradients(t, weak.local.decay), self.stream, self.pool)
        # A graph can hold neither messages between processes nor faults that the host draws.
        self.records_updates = stepper.network.size == 1 and stepper.distrust is None
        self.updates: dict[Hashable, tuple[Replay, list]] = {}
        self.calls: Counter[Replay] = Counter()

    def update(self, step: Step, t: int) -> None:
        """Apply an update, through its graph if it has one. The first call warms up, and the next ones are checked."""
        replay = self._find_update(step)
        if replay is None:
            self.stepper.update(step)
            return
        self.calls[replay] += 1
        if 1 < self.calls[replay] <= 1 + CHECKED_REPLAYS:
            self._check_update(replay, step, t)
        else:
            replay(t)

    def _find_update(self, step: Step) -> "Replay | None":
        """Return the graph of this step at the present learning rate, or None if it is not recorded."""
        stepper = self.stepper
        needs_host = not step.fixed or step.judge == "receiver"
        if not self.records_updates or needs_host or stepper.local.options is None:
            return None
        key = step, stepper.local.options, _attributes_of(stepper.algorithm)
        if key not in self.updates and len(self.updates) < MOST_UPDATES:
            if not runs_only_builtin_code(stepper.algorithm, step):
                self.records_updates = False
                return None
            held = [stepper.network.neighbourhood(e.links) for e in step.exchanges if e.rule is not None]
            self.updates[key] = Replay(lambda _t: stepper.update(step), self.stream, self.pool, warm_up=1), held
        return self.updates[key][0] if key in self.updates else None

    def _check_update(self, replay: "Replay", step: Step, t: int) -> None:
        """Apply the plain update, and record no further updates unless the graph gives the same."""
        from aldsgd.training.self_check import check_update

        stepper = self.stepper
        tensors = [getattr(stepper.state, name) for name in stepper.state.placed]
        tensors += [stepper.workers.gradients, stepper.network.unsound]
        for own in stepper.local.own:
            tensors += [v for state in own.optimizer.state.values() for v in state.values() if isinstance(v, Tensor)]
        if step.gradients > 1:  # the update runs further passes, which move BatchNorm's statistics
            tensors += [buffer for module in stepper.workers.modules for buffer in remembered(module)]
        problem = check_update(
            partial(replay, t),
            partial(stepper.update, step),
            tensors,
            owners=(stepper.state, stepper.algorithm),
            precision=stepper.workers.arithmetic.precision,
        )
        if problem is not None:
            self.records_updates = False
            warnings.warn(f"at step {t} {problem}; this run continues without graphs of its updates", stacklevel=2)


def _attributes_of(algorithm: Any) -> tuple[Any, ...]:
    """Return the numbers and functions that a method holds. A program may change them while the method trains."""
    values = (value for method in nested(algorithm) for value in vars(method).values())
    return tuple(value for value in values if isinstance(value, int | float | str | FunctionType | MethodType))


class Replay:
    """Call a function ``warm_up`` times, then record it as a CUDA graph, and from then on replay that graph.

    The function's tensors must stay at their addresses. Recording executes nothing on the device, so every call is one
    execution. A replay ignores the argument.
    """

    def __init__(self, function: Callable[[int], None], stream: Any, pool: Any, warm_up: int = WARM_UP):
        self.function, self.stream, self.pool, self.left = function, stream, pool, warm_up
        self.graph: Any = None

    def __call__(self, t: int) -> None:
        if self.left:
            self.left -= 1
            try:
                with beside(self.stream):
                    self.function(t)
            finally:
                torch.cuda.current_stream(self.stream.device).wait_stream(self.stream)
            return
        if self.graph is None:
            try:
                self.graph = self.capture(partial(self.function, t), self.pool)
            except Exception:
                # torch's random generator stays in capture mode, and rejects every draw, until a capture succeeds.
                with suppress(Exception), warnings.catch_warnings(action="ignore"):
                    self.capture(lambda: None, None)
                raise
        self.graph.replay()

    def capture(self, function: Callable[[], None], pool: Any) -> Any:
        """Record ``function`` as a CUDA graph whose memory comes from ``pool``."""
        graph = torch.cuda.CUDAGraph()
        with (
            # Restores the current stream, which torch does not do when a capture fails.
            torch.cuda.stream(torch.cuda.current_stream(self.stream.device)),
            # What other threads ask of the device, as NCCL's watchdog does, must not end the recording.
            torch.cuda.graph(graph, pool=pool, stream=self.stream, capture_error_mode="thread_local"),
        ):
            function()
        return graph


class EventClock:
    """Add up the device's time between pairs of marks. It is read once per epoch, so that no step waits."""

    def __init__(self) -> None:
        self.start(0.0)

    def start(self, before: float) -> None:
        """Begin an epoch at ``before`` seconds."""
        self.events, self.before = list[Any](), before

    def mark(self) -> None:
        self.events.append(torch.cuda.Event(enable_timing=True))
        self.events[-1].record()

    def stop(self) -> float:
        """Return ``before`` plus the seconds between the first and second mark, the third and fourth, and so on."""
        if self.events:
            self.events[-1].synchronize()
        pairs = zip(self.events[::2], self.events[1::2], strict=True)
        return self.before + sum(start.elapsed_time(end) for start, end in pairs) / 1000
