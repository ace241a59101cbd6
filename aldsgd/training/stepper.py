"""Take the steps of an epoch: first the gradients, then the update.

In ``Stepper``, all workers take each step together. The other subclasses of ``Steps`` are in ``aldsgd.asynchronous``.
On a GPU, ``aldsgd.training.cuda_graphs`` records the same two functions and replays them.
"""

import math
import warnings
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any
from weakref import proxy

import torch
from torch import Tensor

from aldsgd.engines.choice import Choice, Situation
from aldsgd.method.algorithm import Algorithm, set_same_start
from aldsgd.method.checks import check_step
from aldsgd.method.contact import ContactMonitor
from aldsgd.method.iteration import State, advance, send_ahead, started
from aldsgd.method.step import FORWARD, Meter, Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError
from aldsgd.support.tf32 import full_float32
from aldsgd.training.engine_choice import settle_engine
from aldsgd.training.gradients import Passes
from aldsgd.training.self_check import check_passes
from aldsgd.training.settings import Settings
from aldsgd.training.users_code import warn_of_draws
from aldsgd.training.watching import divergence
from aldsgd.training.worker_log import WorkerLog
from aldsgd.workers.engines import situation_of
from aldsgd.workers.flat_models import remembered, trainable
from aldsgd.workers.optimizer import LocalRule

if TYPE_CHECKING:
    from aldsgd.network.faulty_network import FaultyNetwork
    from aldsgd.training.cuda_graphs import EventClock, StepGraphs

#: Receives the number of each step and its losses (w,). They are None if the workers do not wait for each other.
OnStep = Callable[[int, Tensor | None], None]
#: Receives the number of steps taken in an unfinished epoch. It may write a checkpoint, or stop the run by raising.
BetweenSteps = Callable[[int], None]


class Steps:
    """What all ways to take steps have in common.

    Attributes:
        network: Where the workers live.
        passes: Computes the workers' losses and gradients.
        state: The models ``x`` (w + c, P) and the method's own tensors.
        local: The local optimizer.
        meter: Counts what the synchronous steps send.
        worker_log: Counts who leads.
        files: The number of files in a checkpoint, usually one for each worker and centre.
        hosted: The files whose tensors this process holds.
        diverged: The first step at which a loss was not finite or too large.
    """

    #: Whether a model may move while its gradient is computed. ``state.x`` is then not the engine's memory.
    has_stale_gradients = False
    #: Whether the engine has been chosen and checked.
    has_checked_engine = False
    #: The CUDA graphs of the steps, or None if the steps are not recorded.
    graphs: "StepGraphs | None" = None
    #: The network with the run's faults and defences, if it has any.
    faulty_network: "FaultyNetwork | None" = None
    algorithm: Any
    local: LocalRule

    def __init__(self, algorithm: Algorithm, settings: Settings, network: LocalNetwork, passes: Passes):
        self.algorithm, self.settings, self.network, self.passes = algorithm, settings, network, passes
        self.workers, self.steps = passes.workers, passes.steps
        shapes = [p.shape for p in trainable(self.workers.modules[0])]
        x = self.workers.rows.clone() if self.has_stale_gradients else self.workers.rows
        given = State(x=x, second=passes.second, receiver=passes.judge)
        self.state = started(algorithm, x, shapes, given)
        set_same_start(algorithm, settings.start != "different")
        lengths = {name: (getattr(self.state, name).shape[1], x.element_size()) for name in ("x", *algorithm.state)}
        judging = algorithm.shared / settings.batch
        self.meter = Meter(lengths, algorithm.n, settings.link, judging, partial(check_step, algorithm))
        self.worker_log = WorkerLog(algorithm, network)
        self.contact = ContactMonitor(settings.epochs * self.steps)
        self.hosted, self.files = network.hosted, algorithm.n + algorithm.centres
        self.diverged: int | None = None

    @property
    def captured(self) -> bool:
        """Whether the steps are replayed as CUDA graphs."""
        return self.graphs is not None

    def rule(self, rows: Tensor, workers: Sequence[int], **options: Any) -> LocalRule:
        """Return a local optimizer for the models ``rows`` (w, P) of some workers."""
        return LocalRule(rows, workers, self.settings, self.steps, self.state.shapes, **options)

    def train(self, epoch: int, position: int, on_step: OnStep, between_steps: BetweenSteps) -> Tensor:
        """Train an epoch, counted from 0, whose first ``position`` steps are done.

        Returns the mean loss (w,) of each hosted worker, in float64 on the CPU.
        """
        raise NotImplementedError

    def check_engine(self, situation: Situation | None = None, first: Choice | None = None) -> None:
        """Check the engine once, and replace it if it fails (``settle_engine``). Every process must call this."""
        if self.has_checked_engine:
            return
        self.has_checked_engine = True

        def check() -> str | None:
            return check_passes(self.passes, self.graphs.gradients if self.graphs else None, decay=self.local.decay)

        situation = situation or situation_of(self.workers)
        settle_engine(self.workers, self.network, situation, first, check=check, on_switch=self.renew_graphs)

    def renew_graphs(self) -> None:
        """Drop the CUDA graphs of an earlier engine, and prepare those of the present one if it can be replayed."""

    def finish(self, first: int, steps: int) -> Tensor:
        """End an epoch of so many steps from step ``first``, and return the mean losses. This waits for the device."""
        passes = self.passes
        mean = (passes.total / passes.taken).cpu()
        bounded_steps = int(self.network.gather(passes.sound.double().expand(len(passes.losses))).min())
        if bounded_steps < steps:
            self.note_divergence(first + bounded_steps)
        return mean

    def note_divergence(self, step: int) -> None:
        """Warn, once in a run, that a loss at this step was not finite or too large."""
        if self.diverged is None:
            self.diverged = step
            total = self.settings.epochs * self.steps
            lr = self.settings.lr
            if callable(self.settings.optimizer):  # which may have its own learning rates
                lr = max(group.get("initial_lr", math.nan) for group in self.local.own[0].optimizer.param_groups)
            warnings.warn(divergence(step, total, self.passes.samples.bound, lr, self.algorithm), stacklevel=5)

    def report(self, epoch: int, rows: list[dict]) -> None:
        """Add the bytes, rounds and modelled times after ``epoch`` epochs to the rows of the log."""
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
        """Return further fields for the record of the finished run. JSON can hold them."""
        return {}

    def tensors(self, i: int) -> dict[str, Tensor]:
        """Return what a checkpoint keeps of a worker or centre, in place. For another process's, only shapes count."""
        place = i - self.hosted.start if i in self.hosted else 0
        kept = {"x": self.state.x[place]}
        kept |= {f"state.{name}": getattr(self.state, name)[place] for name in self.algorithm.state}
        if self.faulty_network is not None:  # stored checkpoints fix the prefix
            kept |= {f"distrust.{name}": value for name, value in self.faulty_network.saved(i).items()}
        if i < self.algorithm.n:
            kept |= {f"buffer.{k}": buffer for k, buffer in enumerate(remembered(self.workers.modules[place]))}
        return kept | {f"optimizer.{name}": value for name, value in self.optimizer(i, place).items()}

    def optimizer(self, i: int, place: int) -> dict[str, Tensor]:
        """Return the optimizer's state for worker or centre i, which has this place among the hosted ones."""
        return self.local.saved(place) if i < self.algorithm.n else {}

    def tensors_at(self, progress: Mapping) -> list[dict[str, Tensor]]:
        """Return tensors of the shapes that each file of a checkpoint with this ``progress`` must have."""
        return [self.tensors(i) for i in range(self.files)]

    def progress(self) -> dict:
        """Return what a checkpoint keeps besides the tensors and the meter. JSON can hold it."""
        return {}

    def restore(self, progress: Mapping) -> None:
        """Restore a checkpoint's ``progress``, before its tensors are read. Only rank 0 calls this."""

    def restore_rules(self, progress: Mapping, saved: Sequence[dict[str, Tensor]]) -> None:
        """Restore the optimizers from the ``saved`` state of each hosted worker and centre."""
        self.local.restore(saved[: len(self.workers.hosted)], progress["step"])


class Stepper(Steps):
    """Steps that all workers take together. With ``capture=False``, they are never recorded as CUDA graphs."""

    def __init__(
        self,
        algorithm: Algorithm,
        settings: Settings,
        network: LocalNetwork,
        passes: Passes,
        capture: bool | None = None,
    ):
        super().__init__(algorithm, settings, network, passes)
        workers, weak = self.workers, proxy(self)  # so that a finished run frees its memory at once
        self.local = self.rule(workers.parameters, workers.hosted, again=lambda: weak.again(), unused=workers.unused)
        if settings.fault is not None or settings.defence != "none" or settings.lead_cap is not None:
            from aldsgd.network.faulty_network import with_faults

            self.faulty_network = with_faults(network, algorithm, self.state, settings)
        if network.size > 1:
            from aldsgd.training.row_check import check_rows_are_independent

            check_rows_are_independent(algorithm)
        self.timer: EventClock | None = None
        if workers.device.type == "cuda":
            from aldsgd.training import cuda_graphs

            self.timer = cuda_graphs.EventClock()
        self.may_capture = capture is not False and workers.device.type == "cuda"
        self.renew_graphs()
        #: The further gradients that the present step declares and has not taken yet.
        self.declared = 0

    def renew_graphs(self) -> None:
        self.graphs = None
        if self.may_capture and self.workers.active_engine.replayable:
            from aldsgd.training.cuda_graphs import StepGraphs

            weak = proxy(self)
            self.graphs = StepGraphs(
                self.algorithm,
                self.network,
                self.state,
                self.passes,
                self.local,
                self.worker_log.totals,
                lambda step: weak.update(step),
            )
            # A graph can hold neither messages between processes nor faults that the host draws.
            self.graphs.records_updates = self.network.size == 1 and self.faulty_network is None

    def train(self, epoch: int, position: int, on_step: OnStep, between_steps: BetweenSteps) -> Tensor:
        self.begin(epoch, position)
        for t in range(epoch * self.steps + position, (epoch + 1) * self.steps):
            self.run(step := self.algorithm.step(t), t, on_step)
            self.local.next()
            if (t + 1) % self.steps:
                between_steps((t + 1) % self.steps)
        if epoch + 1 == self.settings.epochs and self.network.rank == 0:
            warn_of_draws(self.algorithm, step, t)
        return self.finish(epoch * self.steps, self.steps)

    def begin(self, epoch: int, position: int = 0) -> None:
        """Begin an epoch whose first ``position`` steps are done."""
        set_same_start(self.algorithm, self.settings.start != "different")  # another run may share the method
        self.passes.begin(epoch, position)
        if not self.workers.active_engine.replayable:  # the engine has been replaced
            self.graphs = None
        self.check_engine()
        if self.timer is not None:
            self.timer.start(self.network.seconds)

    def run(self, step: Step, t: int, on_step: OnStep | None = None) -> None:
        """Take the next step of the epoch, which is step t of the run."""
        self.network.step = t
        self.meter.count(step)
        if step.ahead is not None:
            send_ahead(step, self.faulty_network or self.network, self.state)
        passes, hosted = self.passes, self.workers.hosted
        acting = None if step.acting is None else [i for i, worker in enumerate(hosted) if worker in step.acting]
        graphs = self.graphs if acting is None else None
        if graphs is None:
            passes.gradients(t, self.local.decay, acting)
        else:
            graphs.gradients(t)
        if self.timer is not None:
            self.timer.mark()
        if step.judge in ("second", "shared"):
            passes.second.copy_(passes.judge(range(len(hosted)), self.workers.parameters))
        if graphs is None:
            self.update(step, acting)
        else:
            graphs.update(step, t)
        if self.timer is not None:
            self.timer.mark()
        if self.network.rank == 0:
            self.contact.observe(self.algorithm, step, t)
        if on_step is not None:
            on_step(t, passes.losses.clone())

    def update(self, step: Step, acting: list[int] | None = None) -> None:
        """Apply the optimizer and the exchanges of a step to the models, given their gradients."""
        self.declared = step.gradients - 1
        self.local.acting = acting
        network, gradients = self.faulty_network or self.network, self.workers.gradients
        if self.faulty_network is not None:
            self.faulty_network.disturb(self.workers.parameters, gradients)
        with full_float32(self.workers.device):
            leaders = advance(self.algorithm, step, network, self.state, gradients, self.local, self.passes.losses)
        if leaders is not None:
            self.worker_log.count(leaders)

    def again(self) -> Tensor:
        """Return the gradients of this step's mini-batches at the present models, and count their cost."""
        if self.declared:
            self.declared -= 1
        elif self.settings.clock is None:
            self.meter.passes += 1 / FORWARD
            if self.graphs is not None:
                self.graphs.records_updates = False  # a replay would not count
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

    def finish(self, first: int, steps: int) -> Tensor:
        if self.timer is not None:
            self.network.seconds = self.timer.stop()
        return super().finish(first, steps)
