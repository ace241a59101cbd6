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
from types import FunctionType, MethodType, SimpleNamespace
from typing import Any

import torch
from torch import Tensor

from aldsgd.engines.loop import WARM_UP, beside
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.step import Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.tracking.values import runs_only_builtin_code
from aldsgd.training.gradients import Passes
from aldsgd.training.self_check import check_update
from aldsgd.workers.flat_models import remembered
from aldsgd.workers.optimizer import LocalRule

#: Replays of each update graph that are compared with the plain update. The second exposes values frozen at capture.
CHECKED_REPLAYS = 2
#: The number of update graphs that are kept. Further kinds of step run without a graph.
MOST_UPDATES = 256


class StepGraphs:
    """The CUDA graphs of a run's steps.

    Args:
        counters: What else an update adds to.
        update: Applies the update of a step without a graph.

    Attributes:
        gradients: Computes the losses and gradients of the next mini-batches.
        records_updates: Whether updates are recorded too.
        updates: The graph of each kind of update, and the neighbourhoods whose memory it reads.
    """

    records_updates = True

    def __init__(
        self,
        algorithm: Algorithm,
        network: LocalNetwork,
        state: SimpleNamespace,
        passes: Passes,
        local: LocalRule,
        counters: Tensor,
        update: Callable[[Step], None],
    ):
        self.algorithm, self.network, self.state, self.counters = algorithm, network, state, counters
        self.workers, self.local, self.plain_update = passes.workers, local, update
        # With one stream and one pool, each graph may reuse the memory of the others.
        self.stream, self.pool = torch.cuda.Stream(self.workers.device), torch.cuda.graph_pool_handle()
        self.gradients = Replay(lambda t: passes.gradients(t, local.decay), self.stream, self.pool)
        self.updates: dict[Hashable, tuple[Replay, list]] = {}
        self.calls: Counter[Replay] = Counter()

    def update(self, step: Step, t: int) -> None:
        """Apply an update, through its graph if it has one. The first call warms up, and the next ones are checked."""
        replay = self._find_update(step)
        if replay is None:
            self.plain_update(step)
            return
        self.calls[replay] += 1
        if 1 < self.calls[replay] <= 1 + CHECKED_REPLAYS:
            self._check_update(replay, step, t)
        else:
            replay(t)

    def _find_update(self, step: Step) -> "Replay | None":
        """Return the graph of this step at the present learning rate, or None if it is not recorded."""
        needs_host = not step.fixed or step.judge == "receiver"
        if not self.records_updates or needs_host or self.local.options is None:
            return None
        key = step, self.local.options, _attributes_of(self.algorithm)
        if key not in self.updates and len(self.updates) < MOST_UPDATES:
            if not runs_only_builtin_code(self.algorithm, step):
                self.records_updates = False
                return None
            held = [self.network.neighbourhood(e.links) for e in step.exchanges if e.rule is not None]
            update = self.plain_update  # the graph must not hold on to self, or its memory would be freed late
            self.updates[key] = Replay(lambda _t: update(step), self.stream, self.pool, warm_up=1), held
        return self.updates[key][0] if key in self.updates else None

    def _check_update(self, replay: "Replay", step: Step, t: int) -> None:
        """Apply the plain update, and record no further updates unless the graph gives the same."""
        tensors = [getattr(self.state, name) for name in self.state.placed]
        tensors += [self.workers.gradients, self.network.unsound, self.counters]
        for own in self.local.own:
            tensors += [v for state in own.optimizer.state.values() for v in state.values() if isinstance(v, Tensor)]
        if step.gradients > 1:  # the update runs further passes, which move BatchNorm's statistics
            tensors += [buffer for module in self.workers.modules for buffer in remembered(module)]
        problem = check_update(
            partial(replay, t),
            partial(self.plain_update, step),
            tensors,
            owners=(self.state, self.algorithm),
            precision=self.workers.arithmetic.precision,
        )
        if problem is not None:
            self.records_updates = False
            warnings.warn(f"at step {t} {problem}; this run continues without graphs of its updates", stacklevel=2)


def _attributes_of(algorithm: Algorithm) -> tuple[Any, ...]:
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
