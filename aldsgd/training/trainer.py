"""One run: the workers of a method, trained on data epoch by epoch, tested, recorded and kept."""

import time
import warnings
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from copy import copy
from dataclasses import replace
from functools import partial
from itertools import product
from pathlib import Path

import torch
from torch import Tensor, nn

from aldsgd.compat.identity import came_later, compared_then, completed, recount
from aldsgd.compat.training import Earlier, kept_by_place, set_rate
from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches
from aldsgd.data.tasks import Loss
from aldsgd.method.algorithm import Algorithm, checked, warn_of_two_momenta
from aldsgd.network.cluster import independence_hint
from aldsgd.network.nonfinite import name_unsound
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, brief, checked_numbers, whole
from aldsgd.training.checkpoint import Checkpoints, Snapshot, layout
from aldsgd.training.file_order import data_for_checkpoint
from aldsgd.training.gradients import Passes, batch_of
from aldsgd.training.identity import beginning, common_of, identity_of
from aldsgd.training.mid_epoch import MidEpoch
from aldsgd.training.repeatable import attributes, warn_of_changed
from aldsgd.training.result import Result
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.signals import TimeUp as TimeUp
from aldsgd.training.signals import deferred_signals
from aldsgd.training.stepper import OnStep, Stepper, Steps
from aldsgd.training.stopping import Abandoned, StopControl
from aldsgd.training.watching import bar, metric_of, summary
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.saved_models import describe, in_units, out_of_units
from aldsgd.workers.virtual_workers import Workers, forked


class Trainer(Earlier):
    """One training run, for programs that need more control than ``train`` gives.

    Args:
        algorithm: The method. Its ``n`` is the number of workers.
        build: A function that returns a new model.
        data: The training and test sets.
        settings: The hyperparameters.
        loss: A function (outputs, targets) -> scalar. The default is the usual loss for the task of the data.
        network: None keeps all workers in this process. A ``ProcessNetwork`` on the device of ``settings`` spreads them
            over processes.
        stepper: The class that takes the steps. ``aldsgd.training.start_run.trainer_for`` chooses the right one.
        hosting: The deprecated name of ``network``.

    Attributes:
        state: The method's tensors. ``state.x`` holds the models of this process's workers and centres, one per row.
        local: The local optimizer.
        steps: The number of steps in an epoch.
        unsound: For each worker that sent non-finite values, the first such epoch, counted from 1.
        begun, spent: The number of epochs that ``run`` restored from a checkpoint, and their duration in seconds.

    Raises:
        ConfigError: The arguments are invalid or do not fit together.
    """

    def __init__(
        self,
        algorithm: Algorithm,
        build: Callable[[], nn.Module],
        data: Data,
        settings: Settings,
        loss: Loss | None = None,
        network: LocalNetwork | None = None,
        stepper: type[Steps] = Stepper,
        hosting: LocalNetwork | None = None,
    ):
        self.algorithm, self.settings, self.build = checked(algorithm), settings, build
        warn_of_two_momenta(self.algorithm, settings.momentum if settings.optimizer == "sgd" else 0.0)
        self._given = data, loss, stepper
        self.samples = Samples(algorithm, data, settings, loss)
        self.data, self.task = self.samples.data, self.samples.task
        self.steps = self.samples.steps
        self.network = network or hosting or LocalNetwork(algorithm.n, settings.device, algorithm.centres)
        self.workers = Workers(
            build,
            self.network.workers,
            algorithm.n,
            settings.seed,
            settings.start,
            self.task.loss,
            settings.device,
            settings.precision,
            settings.engine,
            centres=len(self.network.hosted) - len(self.network.workers),
        )
        self.beginning = self._probe()
        self.passes = Passes(self.workers, self.samples)
        self.stepper = stepper(algorithm, settings, self.network, self.passes)
        self.state, self.local = self.stepper.state, self.stepper.local
        if callable(settings.schedule):
            self.local.rehearse(settings.epochs * self.steps)
        # Prefix of the columns -> what tests under one policy.
        self.evaluators = {
            prefix: Evaluator(self.data, self.task, policy, settings.bn_images, settings.augment)
            for prefix, policy in {"": settings.batchnorm, **{f"{name}_": name for name in settings.also}}.items()
        }
        self.interim = replace(self.evaluators[""], data=self.samples.interim)
        self.seconds_compute = self.seconds_evaluation = 0.0
        self.unsound: dict[int, int] = {}
        self.begun, self.spent = 0, 0.0
        #: The unfinished epoch of the checkpoint that ``resume`` has read; the next ``train_epoch`` completes it.
        self.unfinished: MidEpoch | None = None
        #: Steps that were done when ``run`` was called, and the same in words; empty if it began at the first.
        self.begun_steps, self.resumed = 0, ""
        self._control: StopControl | None = None
        self._timed_since = 0.0, 0.0

    def _probe(self) -> dict:
        """Try model and loss on the first batch of the first hosted worker, so that what cannot train is said first.
        Returns how the run begins there."""
        index = self.batches.epoch(0, self.workers.hosted[:1]).index[:, 0].to(self.workers.device)
        inputs, targets = batch_of(self.data, self.workers.dtype, index)
        self.workers.probe(inputs[0], targets[0], partial(self.task.check, numbers=self.data.outputs))
        return beginning(self.workers, inputs[0], targets[0])

    @property
    def batches(self) -> Batches:
        """The mini-batches of each worker, which may be given anew before a run."""
        return self.samples.batches

    @batches.setter
    def batches(self, batches: Batches) -> None:
        self.samples.batches = batches

    @property
    def diverged(self) -> int | None:
        """First step at which a worker's loss was no number, or too large, None where there was none."""
        return self.stepper.diverged

    def train_epoch(self, epoch: int, on_step: OnStep = lambda step, losses: None) -> Tensor:
        """Train one epoch (counted from 0) and return the mean training loss of each worker in this process, in
        float64.
        """
        set_rate(self, epoch)
        unfinished, self.unfinished = self.unfinished, None
        if unfinished is not None and unfinished.train_loss is not None:
            if self.stepper.apart:  # the models are evaluated where the gradients are taken
                self.workers.parameters.copy_(self.state.x[: len(self.workers.hosted)])
            return torch.tensor([unfinished.train_loss[i] for i in self.workers.hosted], dtype=torch.float64)
        if unfinished is not None:
            unfinished.restore(self.passes, self.network)
        self.stepper.resume_at = 0 if unfinished is None else unfinished.position
        self._timed_since = time.perf_counter(), self.network.seconds
        losses = self.stepper.train(epoch, on_step)
        vars(self.network).update(self.stepper.meter.state())  # where the first version counted
        name_unsound(self.network, len(self.workers.hosted), self.unsound, epoch + 1)
        self._count_compute_seconds()
        return losses

    def _count_compute_seconds(self) -> None:
        started, mixing = self._timed_since
        self.seconds_compute += time.perf_counter() - started - (self.network.seconds - mixing)

    def record(self, epoch: int, train_loss: Tensor) -> list[dict]:
        """Evaluate after an epoch (counted from 1) and return its log rows.

        There is one row per worker, one per centre and one that summarises all workers. Every process must call this;
        only rank 0 gets the rows. ``train_loss`` is the result of ``train_epoch``.
        """
        started = time.perf_counter()
        workers, network, n = self.workers, self.network, self.algorithm.n
        stats = mean_statistics(workers.modules, network)
        mean = network.mean_row(workers.parameters)
        train_loss = network.gather(train_loss)
        distance = network.consensus_distance(workers.parameters, mean)
        centres = [network.bring(n + c, [self.stepper.tensors(n + c)["x"]])[0] for c in range(self.algorithm.centres)]
        rows = [{"epoch": epoch, "step": epoch * self.steps, "worker": i} for i in (*range(n + len(centres)), None)]
        # Of an epoch without a gradient there is no loss; one that diverged is no number, and stays that.
        there = train_loss.isfinite() | (self.diverged is not None)
        for i, loss in enumerate(train_loss.tolist()):
            rows[i]["train_loss"] = loss if there[i] else None
        rows[-1]["train_loss"] = train_loss[there].mean().item() if there.any() else None
        tests = self.evaluators if epoch == self.settings.epochs else {"": self.interim}
        for prefix, evaluator in tests.items():
            self._test(evaluator, prefix, rows, stats, mean, centres)
        if network.rank > 0:
            return []
        self.seconds_evaluation += time.perf_counter() - started
        rows[-1]["consensus_distance"] = distance
        self.stepper.report(epoch, rows)
        rows[-1] |= {
            "seconds_compute": self.seconds_compute,
            "seconds_mixing": network.seconds,
            "seconds_evaluation": self.seconds_evaluation,
        }
        return rows

    def _test(
        self, evaluator: Evaluator, prefix: str, rows: list[dict], stats: list[Tensor], mean: Tensor, centres: list
    ) -> None:
        """Add to ``rows``, of the workers, the centres and the network, the results of a test under one policy."""
        evaluating: Callable[[], AbstractContextManager] = nullcontext
        if self._control is not None:
            evaluating, evaluator = self._control.evaluating, copy(evaluator)
            evaluator.before_batch = self._control.check_evaluation
        with evaluating():
            hosted = evaluator.workers(self.workers, stats)
        results = {name: self.network.gather(each) for name, each in hosted.items()}
        with evaluating():
            shared = (mean, *centres) if self.network.rank == 0 else ()
            of_models = [evaluator.averaged(self.workers, row.to(mean), stats) for row in shared]
        if self.network.rank > 0:
            return
        averaged, *of_centres = of_models
        for name, values in results.items():
            models = (*values.tolist(), *(centre[name] for centre in of_centres))
            for row, value in zip(rows[:-1], models, strict=True):
                row[f"{prefix}test_{name}"] = value
            rows[-1][f"{prefix}averaged_{name}"] = averaged[name]
        for name, higher in self.task.metrics.items():
            low, high = results[name].min().item(), results[name].max().item()
            rows[-1] |= {
                f"{prefix}worst_{name}": low if higher else high,
                f"{prefix}mean_{name}": results[name].mean().item(),
                f"{prefix}best_{name}": high if higher else low,
            }

    @torch.no_grad()
    def averaged_state(self) -> dict[str, Tensor] | None:
        """``state_dict`` of the averaged model; every process takes part, and rank 0 alone gets it."""
        self.workers.check_trained()
        stats = mean_statistics(self.workers.modules, self.network)
        mean = self.network.mean_row(self.workers.parameters)
        return self.evaluators[""].averaged_state(self.workers, mean, stats) if self.network.rank == 0 else None

    def run(
        self,
        on_record: Callable[[list[dict]], None] = lambda rows: None,
        progress: bool = False,
        place: int = 0,
        checkpoints: str | Path | None = None,
        checkpoint_every: int = 10,
        deadline: float | None = None,
        *,
        checkpoint_seconds: float = 600.0,
        on_step: OnStep | None = None,
    ) -> Result:
        """Train all epochs, resuming from the newest checkpoint if there is one.

        With checkpoints, Ctrl-C, SIGTERM and SIGUSR1 stop the run within a few steps: it writes a checkpoint and raises
        KeyboardInterrupt or SystemExit (``aldsgd.training.signals``). Signals that the program handles or ignores
        itself are left alone, and no handler remains after the call.

        Args:
            on_record: called on rank 0 with the rows of each evaluated epoch. A resumed run first calls it with the
                rows stored in the checkpoint.
            progress: whether to show a progress bar.
            place: the terminal line of the progress bar, counted from 0.
            checkpoints: the folder for checkpoints; only rank 0 reads and writes it. None for no checkpoints.
            checkpoint_every: epochs between checkpoints; 0 for no checkpoints at all.
            deadline: the ``time.perf_counter()`` value at which to write a checkpoint and raise ``TimeUp``.
            checkpoint_seconds: also write a checkpoint when the last one is this many seconds old; 0 for never.
            on_step: called after each step with its number and the losses of this process's workers.

        Raises:
            ConfigError: a negative interval, or a deadline without checkpoints.
        """
        place, checkpoints, checkpoint_every, deadline = kept_by_place(place, checkpoints, checkpoint_every, deadline)
        settings, first = self.settings, 0
        rows: list[dict] = []
        if (checkpoint_every := whole(checkpoint_every, "checkpoint_every")) < 0:
            raise ConfigError(f"checkpoint_every = {checkpoint_every} must be a number of epochs, or 0 for never")
        checked_numbers({"checkpoint_seconds": checkpoint_seconds})
        never = checkpoints is None or checkpoint_every == 0
        if never and deadline is not None:
            raise ConfigError("a deadline needs checkpoints; name a folder for them, or leave it out")
        self._follow_file_order(None if never else getattr(checkpoints, "folder", checkpoints))
        common = {"checkpoint_every": None if never else checkpoint_every, "a deadline": deadline is not None}
        self.network.compare(
            lambda: common | common_of(self),
            "this process does not hold what the first does: {}; give all the same files, settings and seeds"
            + independence_hint(),
        )
        self.network.compare(
            lambda: self.workers.fingerprint,
            "build gives another model in this process than in the first; fix what else it draws from or reads",
        )
        # Once ``Checkpoints`` were given themselves, which know their folder.
        kept = None if never else Checkpoints(getattr(checkpoints, "folder", checkpoints), self.identity())
        self.workers.join()  # whom a run before this one has parted
        for module in self.workers.modules:
            out_of_units(module)
        if kept is not None:
            if self.workers.forgotten:
                warnings.warn(
                    f"checkpoints do not hold {', '.join(self.workers.forgotten)}, which the model or the loss changes "
                    "by itself, so it is reset when this run resumes; register it as a buffer of the model to keep it",
                    stacklevel=2,
                )
            first, rows = self.resume(kept)
        position = 0 if self.unfinished is None else min(self.unfinished.position, self.steps)
        self.begun, self.begun_steps = first, first * self.steps + position
        self.resumed = self.describe_position(first, self.unfinished) if self.begun_steps else ""
        if rows:
            on_record(rows)
        with (
            nullcontext() if kept is None else self._controlled(deadline, checkpoint_seconds) as control,
            forked(),
            bar(settings.epochs * self.steps, "step", progress, place, self.begun_steps) as steps,
        ):
            held, warned = attributes(self.algorithm), False

            def warn_once_of_changes() -> None:
                nonlocal warned
                if self.network.rank == 0 and not warned:
                    warned = warn_of_changed(self.algorithm, held, self.state)

            def checkpoint(epoch: int, mid_epoch: MidEpoch | None = None) -> None:
                warn_once_of_changes()
                save = partial(self.save, kept, epoch, rows)
                save = save if mid_epoch is None else partial(save, mid_epoch)
                control.checkpoint(save, self.describe_position(epoch, mid_epoch))

            def after_step(t: int, losses: Tensor | None) -> None:
                steps.update()
                if on_step is not None:
                    on_step(t, losses)

            def between_steps(epoch: int, position: int) -> None:
                if control.vote_after_step():
                    self._count_compute_seconds()
                    checkpoint(epoch, MidEpoch.between_steps(position, self.passes, self.network))
                    self._timed_since = time.perf_counter(), self.network.seconds

            if control is not None and control.vote() and control.stopping:
                control.stop()
            for epoch in range(first, settings.epochs):
                trains = self.unfinished is None or self.unfinished.train_loss is None
                if control is not None:
                    self.stepper.between_steps, control.trained = partial(between_steps, epoch), trains
                self.workers.reseed("method", self.network.rank, epoch)
                train_loss = self.train_epoch(epoch, after_step)
                if epoch == first and trains and self.network.rank == 0:
                    warn_once_of_changes()
                    self.stepper.warn_of_unused()
                if (epoch + 1) % settings.eval_every == 0 or epoch + 1 == settings.epochs:
                    try:
                        new = self.record(epoch + 1, train_loss)
                    except Abandoned:
                        checkpoint(epoch, MidEpoch.before_evaluation(self.steps, train_loss, self.network))
                        raise  # not reached: the checkpoint stops the run
                    rows += new
                    if new:
                        on_record(new)
                        steps.set_postfix_str(summary(new[-1], metric_of(new[-1])))
                unfinished = control is not None and epoch + 1 < settings.epochs
                if unfinished and (control.vote() or (epoch + 1) % checkpoint_every == 0):
                    checkpoint(epoch + 1)
            average, about = self.averaged_state(), describe(self.data, None)
        self.workers.part()
        for module in self.workers.modules:
            in_units(module, about)
        return Result(rows, self.workers, self.build, average, about)

    @contextmanager
    def _controlled(self, deadline: float | None, checkpoint_seconds: float) -> Iterator[StopControl]:
        """Within the block, signals and clocks are watched between steps and during evaluations."""
        with deferred_signals() as request:
            self._control = StopControl(self.network, request, deadline=deadline, checkpoint_seconds=checkpoint_seconds)
            try:
                yield self._control
            finally:
                self._control = self.stepper.between_steps = None

    def describe_position(self, epoch: int, mid_epoch: MidEpoch | None = None) -> str:
        """Return in words how far a run is that has completed ``epoch`` epochs and maybe a part of the next."""
        if mid_epoch is None:
            return f"after epoch {epoch} of {self.settings.epochs}"
        part = f"after step {mid_epoch.position}" if mid_epoch.train_loss is None else "before the evaluation"
        return f"{part} of epoch {epoch + 1} of {self.settings.epochs}"

    def save(self, checkpoints: Checkpoints, epoch: int, rows: list[dict], mid_epoch: MidEpoch | None = None) -> None:
        """Write a checkpoint after ``epoch`` complete epochs. Every process must call this, and rank 0 writes.

        ``mid_epoch`` describes the progress within the next epoch, if it has begun.
        """
        progress = self.progress(epoch, rows)
        if mid_epoch is not None:
            progress |= {"step": progress["step"] + mid_epoch.position, "mid_epoch": mid_epoch.as_dict()}
        workers = ((i, self._brought(i)) for i in range(self.stepper.files))
        if self.network.rank == 0:
            checkpoints.of(self.identity).save(epoch, progress, workers)
        else:
            deque(workers, maxlen=0)

    def _brought(self, i: int) -> dict[str, Tensor]:
        """What is kept of a worker or a centre, on rank 0."""
        tensors = self.stepper.tensors(i)
        return dict(zip(tensors, self.network.bring(i, list(tensors.values())), strict=True))

    def progress(self, epoch: int, rows: list[dict]) -> dict:
        """How far the run is after ``epoch`` epochs (JSON-able): what a checkpoint keeps beside tensors."""
        return {
            "epoch": epoch,
            "step": epoch * self.steps,
            "rows": rows,
            "meters": self.stepper.meter.state(),
            "seconds": [self.seconds_compute, self.network.seconds, self.seconds_evaluation],
            "wire_bytes": self.network.total_wire_bytes(),
            "diverged": self.diverged,
            "unsound": self.unsound,
            **self.stepper.progress(),
        }

    def resume(self, checkpoints: Checkpoints) -> tuple[int, list[dict]]:
        """Restore the newest complete checkpoint, and return (epochs done, log rows so far), or (0, []) without one.

        If the checkpoint was written during an epoch, the next ``train_epoch`` continues that epoch. Raises ConfigError
        if the checkpoint belongs to another run.
        """
        if self._follow_file_order(checkpoints.folder):
            checkpoints.identity = ""
        snapshot = self.newest(checkpoints) if self.network.rank == 0 else None
        progress = snapshot.state if snapshot else {}
        epoch = self.network.agree(progress.get("epoch", 0))
        self.unfinished = MidEpoch.from_rank_0(progress.get("mid_epoch"), self.network)
        if epoch == 0 and self.unfinished is None:
            return 0, []
        if snapshot:
            recount(progress, self.stepper)
            self.stepper.meter.restore(progress["meters"])
            self.seconds_compute, self.network.seconds, self.seconds_evaluation = progress["seconds"]
            self.spent = sum(progress["seconds"])
            self.network.wire_bytes, self.stepper.diverged = progress["wire_bytes"], progress["diverged"]
            self.unsound = {int(worker): first for worker, first in progress.get("unsound", {}).items()}
            self.stepper.restore(progress)
        optimizers = []
        for i in range(self.stepper.files):
            tensors = self.stepper.tensors(i)
            saved = completed(snapshot, i, self) if snapshot else tensors
            kept = dict(zip(tensors, self.network.hand_out(i, [saved[name] for name in tensors]), strict=True))
            if i in self.stepper.hosted:
                own = {name: kept.pop(name).clone() for name in tensors if name.startswith("optimizer.")}
                optimizers.append({name.removeprefix("optimizer."): value for name, value in own.items()})
                for name, value in kept.items():
                    tensors[name].copy_(value)
        step = epoch * self.steps + (0 if self.unfinished is None else self.unfinished.position)
        self.stepper.restore_rules(progress | {"step": step}, optimizers)
        return epoch, progress.get("rows", [])

    def _follow_file_order(self, folder: str | Path | None) -> bool:
        """Rebuild the run on the samples in the order of their files, if its checkpoint was trained in that order."""
        data, loss, stepper = self._given
        if (data := data_for_checkpoint(self, data, folder)) is None:
            return False
        if self.network.rank == 0:
            warnings.warn(
                f"the checkpoint in {folder} was trained on {data.name} in the order of the files, so this run resumes "
                "in that order",
                stacklevel=3,
            )
        Trainer.__init__(self, self.algorithm, self.build, data, self.settings, loss, self.network, stepper)
        return True

    def newest(self, checkpoints: Checkpoints) -> Snapshot | None:
        """The newest whole checkpoint of this run, of whatever format."""
        return checkpoints.of(self.identity).newest(self._check, partial(compared_then, trainer=self))

    def _check(self, snapshot: Snapshot) -> None:
        """Raise ValueError, KeyError or TypeError unless it can be a state of this run."""
        state, every, epochs = snapshot.state, self.settings.eval_every, self.settings.epochs
        if mid_epoch := state.get("mid_epoch"):
            MidEpoch(**mid_epoch).check(self.algorithm.n)
            if self.settings.clock is None and mid_epoch["position"] + (mid_epoch["train_loss"] is None) > self.steps:
                raise ValueError(f"step {brief(mid_epoch['position'])} is not within an epoch of {self.steps} steps")
        if type(epoch := state["epoch"]) is not int or not (0 if mid_epoch else 1) <= epoch < epochs:
            raise ValueError(f"epoch {brief(epoch)} is not between two of {epochs} epochs")
        tested = product(range(every, epoch + 1, every), [*range(self.algorithm.n + self.algorithm.centres), None])
        if [(row["epoch"], row["worker"]) for row in state["rows"]] != [*tested]:
            raise ValueError(f"its rows are not those of {epoch} epochs")
        if not all(value is None or type(value) in (int, float) for row in state["rows"] for value in row.values()):
            raise ValueError("its rows hold values that are not numbers")
        numbers = [*(state["meters"][name] for name in self.stepper.meter.state()), *state["seconds"]]
        if not all(type(x) in (int, float) and 0 <= x < float("inf") for x in (*numbers, state["wire_bytes"])):
            raise ValueError("its counters of time and traffic are invalid")
        if len(state["seconds"]) != 3 or not isinstance(state["diverged"], int | None):
            raise ValueError("its clocks or its note of divergence are missing")
        for name, clock in self.stepper.progress().items():
            if not set(state[name]) >= set(clock):
                raise ValueError("its virtual clock is missing")
        wanted = self.stepper.layouts(state)
        if snapshot.tensors == wanted:
            return
        if {i: layout(completed(snapshot, i, self)) for i in snapshot.tensors} != wanted:
            raise ValueError("its tensors are not those of this run's workers")
        if came_later(0, self).keys() - snapshot.tensors[0].keys():
            warnings.warn(
                f"the checkpoint {snapshot.path} lacks the parameters that the model updates by itself, such as those "
                "of a teacher, so they are reset",
                stacklevel=2,
            )

    def identity(self) -> dict:
        """What tells this run from others (``aldsgd.training.identity``)."""
        return identity_of(self)
