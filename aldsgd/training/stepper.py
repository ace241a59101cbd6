"""What takes the steps of an epoch, and what it keeps for that: models, local rules, and what was spent.

``Stepper``: all workers take a step together. In virtual time: ``aldsgd.asynchronous.virtual_time``; without waiting,
one worker a process: ``aldsgd.asynchronous.peers``.

On a CUDA device with an engine that can be replayed, a step is recorded as CUDA graphs and replayed: batch gather,
augmentation, forward, backward and weight decay in one; the update (leader choice, local rule, mixing) in one for each
value of a ``Step`` and each learning rate. The host waits for the device only where an epoch ends. Anything else runs
the same functions plainly. On a CUDA device the engine and every graph are first compared with plain steps
(``aldsgd.training.self_check``); if they differ or fail, the run continues with the loop over workers.
"""

import math
import warnings
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any
from weakref import proxy

import torch
from torch import Tensor

from aldsgd.method.algorithm import Algorithm, check_step, set_same_start
from aldsgd.method.contact import ContactMonitor
from aldsgd.method.iteration import State, advance, send_ahead, started
from aldsgd.method.step import FORWARD, Meter, Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError
from aldsgd.support.tf32 import full_float32
from aldsgd.training.checkpoint import layout
from aldsgd.training.gradients import Passes
from aldsgd.training.repeatable import warn_of_draws
from aldsgd.training.settings import Settings
from aldsgd.training.watching import divergence
from aldsgd.workers.engines import WARM_UP, beside
from aldsgd.workers.flat_models import remembered, trainable
from aldsgd.workers.optimizer import LocalRule

if TYPE_CHECKING:
    from aldsgd.network.faulty_network import FaultyNetwork

#: Replays of each update graph that are compared with the plain update. The second exposes values frozen at capture.
CHECKED_REPLAYS = 2
#: Recorded updates that are kept; further kinds of step run plainly.
MOST_UPDATES = 256

#: Told of each step and the losses (w,) in it, None where workers do not wait for each other.
OnStep = Callable[[int, Tensor | None], None]


class Steps:
    """What all ways to take steps have in common.

    Args:
        network: where the workers live. passes: their losses and gradients, which are taken at their ``parameters``.

    Attributes:
        state: ``x`` (w + c, P), the models, and the method's own tensors. local: the local rule. meter: what
            synchronous steps sent. files: of how many workers, centres and other things a checkpoint keeps tensors,
            those of ``hosted`` from this process. diverged: first step at which a loss was no number, or too large.
    """

    #: Whether models may move while a gradient is taken at them as they were.
    apart = False
    captured = False
    #: Whether ``check_engine`` has run.
    checked = False
    replayed_pass: "Replay | None" = None
    distrust: "FaultyNetwork | None" = None
    algorithm: Any
    local: LocalRule
    #: Called between two steps of an epoch with the number of steps taken in it. The trainer may write a checkpoint
    #: there, or stop the run by raising.
    between_steps: Callable[[int], None] | None = None
    #: Steps of the next epoch that were taken before the checkpoint from which the run resumes.
    resume_at = 0

    def __init__(self, algorithm: Algorithm, settings: Settings, network: LocalNetwork, passes: Passes):
        self.algorithm, self.settings, self.network, self.passes = algorithm, settings, network, passes
        self.workers, self.steps = passes.workers, passes.steps
        shapes = [p.shape for p in trainable(self.workers.modules[0])]
        x = self.workers.rows.clone() if self.apart else self.workers.rows
        given = State(x=x, second=passes.second, receiver=passes.judge)
        self.state = started(algorithm, x, shapes, given)
        set_same_start(algorithm, settings.start != "different")
        lengths = {name: (getattr(self.state, name).shape[1], x.element_size()) for name in ("x", *algorithm.state)}
        judging = algorithm.shared / settings.batch
        self.meter = Meter(lengths, algorithm.n, settings.link, judging, partial(check_step, algorithm))
        self.contact = ContactMonitor(settings.epochs * self.steps)
        self.hosted, self.files = network.hosted, algorithm.n + algorithm.centres
        self.diverged: int | None = None

    def rule(self, rows: Tensor, workers: Sequence[int], **sources: Any) -> LocalRule:
        """The local rule of some rows (w, P); sources: as of ``LocalRule``."""
        return LocalRule(rows, workers, self.settings, self.steps, self.state.shapes, **sources)

    def train(self, epoch: int, on_step: OnStep) -> Tensor:
        """Train one epoch, counted from 0: each hosted worker's mean loss (w,), float64 on the CPU."""
        raise NotImplementedError

    def check_engine(self) -> None:
        """Compare a fast engine on a GPU with the plain loop, once, and fall back to the loop if they disagree.

        Every process takes part, and all fall back together, so that the record of the run is true of all workers.
        """
        if self.checked or self.workers.device.type != "cuda" or self.workers.engine == "loop":
            return
        from aldsgd.training.self_check import check_passes

        self.checked = True
        passes, decay = self.passes, self.local.decay
        if passes.plan is None:
            passes.load(0)
        step = self.replayed_pass or partial(passes.gradients, decay=decay)
        problem = check_passes(passes, step, decay=decay, rounds=2 if self.replayed_pass else 1)
        failed = self.network.gather(torch.full((len(self.workers.hosted),), float(problem is not None)))
        if failed.any():
            self.fall_back(problem or f"this happened in the process of worker {int(failed.argmax())}")

    def fall_back(self, problem: str) -> None:
        """Continue with the plain loop, warn, and keep the reason for the record of the run."""
        reason = f"the {self.workers.engine} engine failed its self-check: {problem}"
        warnings.warn(f"{reason}; this run continues with the plain loop, which is slower", stacklevel=2)
        self.captured, self.replayed_pass = False, None
        self.workers.use_engine("loop", reason)

    def finish(self, first: int, steps: int) -> Tensor:
        """End an epoch of so many steps, from step ``first`` on: each worker's mean loss over its own. The host waits
        for the device."""
        passes = self.passes
        mean = (passes.total / passes.taken).cpu()
        sound = int(self.network.gather(passes.sound.double().expand(len(passes.losses))).min())
        if sound < steps:
            self.note_divergence(first + sound)
        return mean

    def note_divergence(self, step: int) -> None:
        """Say, the first time, that a loss at this step was no number, or too large."""
        if self.diverged is None:
            self.diverged = step
            total = self.settings.epochs * self.steps
            lr = self.settings.lr
            if callable(self.settings.optimizer):  # which may have rates of its own
                lr = max(group.get("initial_lr", math.nan) for group in self.local.own[0].optimizer.param_groups)
            said = divergence(step, total, self.passes.samples.bound, lr, self.algorithm)
            warnings.warn(said, stacklevel=5)

    def report(self, epoch: int, rows: list[dict]) -> None:
        """Add to the records after ``epoch`` epochs, of workers, centres and the network, what was spent."""
        seconds = (epoch * self.steps + FORWARD * self.meter.passes) * self.settings.compute_seconds
        rows[-1] |= {
            "logical_bytes": self.meter.bytes,
            "rounds": self.meter.rounds,
            "modelled_compute_s": seconds,
            "modelled_communication_s": self.meter.modelled,
        }

    def check_optimizer_is_used(self) -> None:
        """Raise ConfigError if an optimizer was asked for, and the method moves the workers without it."""

    def account(self) -> dict:
        """What the record of the run says further of it at its end (JSON-able)."""
        return {}

    def tensors(self, i: int) -> dict[str, Tensor]:
        """What a checkpoint keeps of a worker or a centre, by name, in place; of one that lives elsewhere, tensors of
        the same shapes."""
        place = i - self.hosted.start if i in self.hosted else 0
        kept = {"x": self.state.x[place]}
        kept |= {f"state.{name}": getattr(self.state, name)[place] for name in self.algorithm.state}
        if self.distrust is not None:
            kept |= {f"distrust.{name}": value for name, value in self.distrust.saved(i).items()}
        if i < self.algorithm.n:
            kept |= {f"buffer.{k}": buffer for k, buffer in enumerate(remembered(self.workers.modules[place]))}
        return kept | {f"optimizer.{name}": value for name, value in self.optimizer(i, place).items()}

    def optimizer(self, i: int, place: int) -> dict[str, Tensor]:
        """What a checkpoint keeps of the optimizer of a worker or a centre, at a place among the hosted ones."""
        return self.local.saved(place) if i < self.algorithm.n else {}

    def layouts(self, progress: Mapping) -> dict[int, dict]:
        """Layout of the tensors of each file of a checkpoint with this ``progress``."""
        return {i: layout(self.tensors(i)) for i in range(self.files)}

    def progress(self) -> dict:
        """What a checkpoint keeps beside tensors and meters (JSON-able)."""
        return {}

    def restore(self, progress: Mapping) -> None:
        """Go back to a ``progress``, before its tensors are read."""

    def restore_rules(self, progress: Mapping, saved: Sequence[dict[str, Tensor]]) -> None:
        """Go back to the optimizers at a ``progress``, ``saved`` of each hosted worker and centre."""
        self.local.restore(saved[: len(self.workers.hosted)], progress["step"])


class Stepper(Steps):
    """Steps that all workers take together.

    Args:
        capture: whether to record CUDA graphs; None: where the device and the engine allow it.

    Attributes:
        seen: the network as workers see it, with faults and defences. captured: whether steps are replayed.
    """

    def __init__(
        self,
        algorithm: Algorithm,
        settings: Settings,
        network: LocalNetwork,
        passes: Passes,
        capture: bool | None = None,
    ):
        super().__init__(algorithm, settings, network, passes)
        workers = self.workers
        device, me = workers.device, proxy(self)  # held weakly by its recordings, so that a finished run goes at once
        self.local = self.rule(workers.parameters, workers.hosted, again=lambda: me.again(), unused=workers.unused)
        if settings.fault is not None or settings.defence != "none" or settings.lead_cap is not None:
            from aldsgd.network.faulty_network import distrusted

            self.distrust = distrusted(network, algorithm, self.state, settings)
        self.seen = self.distrust or network
        self.captured = device.type == "cuda" and workers.path.replayable and capture is not False
        # What passes between processes must not be recorded.
        self.capture_update = self.captured and network.size == 1 and self.distrust is None
        self.stream = self.pool = None
        if self.captured:  # one stream and one pool for all recordings, so that each may use the memory of the last
            self.stream, self.pool = torch.cuda.Stream(device), torch.cuda.graph_pool_handle()
            self.replayed_pass = Replay(lambda t: passes.gradients(t, me.local.decay), self.stream, self.pool)
        self.updates: dict = {}
        self.update_calls: Counter[Replay] = Counter()
        self.timer = EventClock() if device.type == "cuda" else None
        #: The further gradients that the present step declares and has not taken yet.
        self.declared = 0

    def train(self, epoch: int, on_step: OnStep) -> Tensor:
        self.begin(epoch, self.resume_at)
        for t in range(epoch * self.steps + self.resume_at, (epoch + 1) * self.steps):
            self.run(step := self.algorithm.step(t), t, on_step)
            self.local.next()
            if self.between_steps is not None and (t + 1) % self.steps:
                self.between_steps((t + 1) % self.steps)
        if epoch + 1 == self.settings.epochs and self.network.rank == 0:
            warn_of_draws(self.algorithm, step, t)
        return self.finish(epoch * self.steps, self.steps)

    def begin(self, epoch: int, position: int = 0) -> None:
        """Begin an epoch, of whose mini-batches so many have been taken before."""
        set_same_start(self.algorithm, self.settings.start != "different")  # another run may share the method
        self.passes.begin(epoch, position)
        self.check_engine()
        if self.timer is not None:
            self.timer.start(self.network.seconds)

    def run(self, step: Step, t: int, on_step: OnStep | None = None) -> None:
        """Take the next step of the epoch, which is step ``t`` of the run, count what it sends, and tell of it."""
        self.network.step = t
        self.meter.count(step)
        if step.ahead is not None:
            send_ahead(step, self.seen, self.state)
        passes, hosted = self.passes, self.workers.hosted
        acting = None if step.acting is None else [i for i, worker in enumerate(hosted) if worker in step.acting]
        if self.replayed_pass is None or acting is not None:
            passes.gradients(t, self.local.decay, acting)
        else:
            self.replayed_pass(t)
        if self.timer is not None:
            self.timer.mark()
        if step.judge in ("second", "shared"):
            passes.second.copy_(passes.judge(range(len(hosted)), self.workers.parameters))
        alone = step.fixed and step.judge != "receiver"  # else the host takes part
        recorded = self.capture_update and alone and acting is None and self.local.options is not None
        if recorded and (replay := self.replayed_update(step)):
            self.replay_update(replay, step, t)
        else:
            self.update(step, acting)
        if self.timer is not None:
            self.timer.mark()
        if self.network.rank == 0:
            self.contact.observe(self.algorithm, step, t)
        if on_step is not None:
            on_step(t, passes.losses.clone())

    def again(self) -> Tensor:
        """Gradients of the mini-batches of this step at the models as they are now (``Passes.again``)."""
        if self.declared:
            self.declared -= 1
        elif self.settings.clock is None:
            self.meter.passes += 1 / FORWARD
            self.capture_update = False  # a replay would not count
        else:
            raise ConfigError(
                f"{type(self.algorithm).__name__} takes a further gradient in a step, which virtual time must know "
                "beforehand; let its step be of a class with gradients = 2, as in baselines/related/dfedsam.py"
            )
        return self.passes.again(self.network.step)

    def check_optimizer_is_used(self) -> None:
        if not self.settings.momentum and self.settings.optimizer == "sgd":
            return
        stepped = float(any(own.stepped for own in self.local.own))
        if not self.network.gather(torch.full((len(self.workers.hosted),), stepped)).any():
            raise ConfigError(
                f"{type(self.algorithm).__name__} updates the workers without the local optimizer, so the optimizer "
                "and its momentum have no effect; leave them out, or call local(direction) in update"
            )

    def update(self, step: Step, acting: list[int] | None = None) -> None:
        """Choose leaders, move and mix."""
        self.declared = step.gradients - 1
        self.local.acting = acting
        gradients = self.workers.gradients
        if self.distrust is not None:
            self.distrust.disturb(self.workers.parameters, gradients)
        with full_float32(self.workers.device):
            advance(self.algorithm, step, self.seen, self.state, gradients, self.local, self.passes.losses)

    def replay_update(self, replay: "Replay", step: Step, t: int) -> None:
        """Apply an update through its CUDA graph. The first call warms up, and the next ones are checked."""
        from aldsgd.training.self_check import check_update, model_buffers

        calls = self.update_calls[replay]
        self.update_calls[replay] += 1
        if not 0 < calls <= CHECKED_REPLAYS:
            replay(t)
            return
        tensors = [getattr(self.state, name) for name in self.state.placed]
        tensors += [self.workers.gradients, self.network.unsound]
        for own in self.local.own:
            tensors += [v for state in own.optimizer.state.values() for v in state.values() if isinstance(v, Tensor)]
        if step.gradients > 1:  # the update runs further passes, which move BatchNorm's statistics
            tensors += model_buffers(self.workers)
        problem = check_update(
            partial(replay, t),
            partial(self.update, step),
            tensors,
            owners=(self.state, self.algorithm),
            precision=self.workers.arithmetic.precision,
        )
        if problem is not None:
            self.fall_back(f"at step {t} {problem}")

    def fall_back(self, problem: str) -> None:
        super().fall_back(problem)
        self.capture_update = False
        self.updates.clear()
        self.update_calls.clear()

    def replayed_update(self, step: Step) -> "Replay | None":
        """The recorded update of this step with the local rule of now, None where too many are kept."""
        key = step, self.local.options
        if key not in self.updates and len(self.updates) < MOST_UPDATES:
            # Held here, since the graph reads these tables where they are.
            held = [self.network.neighbourhood(e.links) for e in step.exchanges if e.rule is not None]
            me = proxy(self)
            self.updates[key] = Replay(lambda _t: me.update(step), self.stream, self.pool, warm_up=1), held
        return self.updates[key][0] if key in self.updates else None

    def finish(self, first: int, steps: int) -> Tensor:
        if self.timer is not None:
            self.network.seconds = self.timer.stop()
        return super().finish(first, steps)


class Replay:
    """A function on tensors at fixed places: run plainly ``warm_up`` times, then recorded as a CUDA graph and replayed.

    Recording executes nothing on the device, so every call is one execution. The argument reaches only plain runs
    and the recording.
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
    """Seconds between pairs of marks on the device, read once an epoch, so that no step waits."""

    def __init__(self) -> None:
        self.start(0.0)

    def start(self, before: float) -> None:
        """Begin an epoch at ``before`` seconds."""
        self.events, self.before = list[Any](), before

    def mark(self) -> None:
        self.events.append(torch.cuda.Event(enable_timing=True))
        self.events[-1].record()

    def stop(self) -> float:
        """``before`` and the seconds between the first and second mark, the third and fourth, and so on."""
        if self.events:
            self.events[-1].synchronize()
        pairs = zip(self.events[::2], self.events[1::2], strict=True)
        return self.before + sum(start.elapsed_time(end) for start, end in pairs) / 1000
