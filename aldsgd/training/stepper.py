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

from aldsgd.method.algorithm import Algorithm, set_same_start
from aldsgd.method.checks import check_step
from aldsgd.method.contact import ContactMonitor
from aldsgd.method.iteration import State, advance, send_ahead, started
from aldsgd.method.step import FORWARD, Meter, Step
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError
from aldsgd.support.tf32 import full_float32
from aldsgd.training.cuda_graphs import EventClock, StepGraphs
from aldsgd.training.engine_choice import settle_engine
from aldsgd.training.gradients import Passes
from aldsgd.training.own_code import runs_only_builtin_code
from aldsgd.training.repeatable import warn_of_draws
from aldsgd.training.resuming.checkpoint import layout
from aldsgd.training.row_check import check_rows_are_independent
from aldsgd.training.settings import Settings
from aldsgd.training.watching import divergence
from aldsgd.workers.engines import situation_of
from aldsgd.workers.flat_models import remembered, trainable
from aldsgd.workers.optimizer import LocalRule

if TYPE_CHECKING:
    from aldsgd.network.faulty_network import FaultyNetwork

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
    #: Whether the engine has been chosen and checked.
    checked = False
    #: Whether the steps may be recorded as CUDA graphs.
    may_capture = False
    #: The CUDA graphs of the steps, or None if the steps are not recorded.
    graphs: StepGraphs | None = None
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

    @property
    def captured(self) -> bool:
        """Whether the steps are replayed as CUDA graphs."""
        return self.graphs is not None

    def rule(self, rows: Tensor, workers: Sequence[int], **sources: Any) -> LocalRule:
        """The local rule of some rows (w, P); sources: as of ``LocalRule``."""
        return LocalRule(rows, workers, self.settings, self.steps, self.state.shapes, **sources)

    def train(self, epoch: int, on_step: OnStep) -> Tensor:
        """Train one epoch, counted from 0: each hosted worker's mean loss (w,), float64 on the CPU."""
        raise NotImplementedError

    def check_engine(self) -> None:
        """Compare the workers' engine with the plain loop, unless that has been done. Every process must call this."""
        if not self.checked:
            settle_engine(self, situation_of(self.workers))

    def renew_graphs(self) -> None:
        """Drop the CUDA graphs of an earlier engine, and prepare those of the present one if it can be replayed."""
        self.graphs = None
        if self.may_capture and self.workers.device.type == "cuda" and self.workers.active_engine.replayable:
            self.graphs = StepGraphs(self)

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
        seen: the network as workers see it, with faults and defences.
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
        device, me = workers.device, proxy(self)  # held weakly, so that a finished run goes at once
        self.local = self.rule(workers.parameters, workers.hosted, again=lambda: me.again(), unused=workers.unused)
        if settings.fault is not None or settings.defence != "none" or settings.lead_cap is not None:
            from aldsgd.network.faulty_network import distrusted

            self.distrust = distrusted(network, algorithm, self.state, settings)
        self.seen = self.distrust or network
        if network.size > 1 and not runs_only_builtin_code(algorithm):
            check_rows_are_independent(algorithm)
        self.may_capture = capture is not False
        self.renew_graphs()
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
        if not self.workers.active_engine.replayable:  # the engine has been replaced
            self.graphs = None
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

    def again(self) -> Tensor:
        """Gradients of the mini-batches of this step at the models as they are now (``Passes.again``)."""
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

    def update(self, step: Step, acting: list[int] | None = None) -> None:
        """Choose leaders, move and mix."""
        self.declared = step.gradients - 1
        self.local.acting = acting
        gradients = self.workers.gradients
        if self.distrust is not None:
            self.distrust.disturb(self.workers.parameters, gradients)
        with full_float32(self.workers.device):
            advance(self.algorithm, step, self.seen, self.state, gradients, self.local, self.passes.losses)

    def finish(self, first: int, steps: int) -> Tensor:
        if self.timer is not None:
            self.network.seconds = self.timer.stop()
        return super().finish(first, steps)
