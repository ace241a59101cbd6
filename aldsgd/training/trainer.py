"""The training loop: build the workers of a method, train them epoch by epoch, and evaluate them."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches
from aldsgd.data.tasks import Loss
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.cautions import warn_of_two_momenta
from aldsgd.method.changes import MethodHistory
from aldsgd.method.checks import checked
from aldsgd.method.defaults import set_run_seed
from aldsgd.network.nonfinite import name_unsound
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, checked_numbers, whole
from aldsgd.tracking.values import RunConstants
from aldsgd.training.engine_choice import choose_engine
from aldsgd.training.evaluating import averaged_state, evaluate
from aldsgd.training.gradients import Passes, batch_of
from aldsgd.training.repeatable import ModuleVariables, attributes, warn_of_changed
from aldsgd.training.result import Result
from aldsgd.training.resuming import restoring
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.checkpointer import Abandoned, Checkpointer
from aldsgd.training.resuming.identity import beginning, check_processes_agree, identity_of
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.resuming.saving import save_checkpoint
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import OnStep, Stepper, Steps
from aldsgd.training.watching import bar, metric_of, summary
from aldsgd.workers.evaluation import Evaluator
from aldsgd.workers.precision import check_rounding
from aldsgd.workers.saved_models import describe, in_units, out_of_units
from aldsgd.workers.virtual_workers import Workers, forked


class Trainer:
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
    ):
        self.algorithm, self.settings, self.build = checked(algorithm), settings, build
        self.constants = RunConstants(self.algorithm, build, loss, *vars(settings).values())
        set_run_seed(self.algorithm, settings.seed)
        #: The method as ``run`` has trained it.
        self.history: MethodHistory | None = None
        #: Whether the run continues a checkpoint that has the defaults of version 0.8.
        self.former_defaults = False
        #: Whether the method has changed values that no checkpoint holds.
        self.has_unsaved_state = False
        warn_of_two_momenta(self.algorithm, settings.momentum if settings.optimizer == "sgd" else 0.0)
        self._loss, self._stepper_class = loss, stepper
        self.load_samples(data)
        self.network = network or LocalNetwork(algorithm.n, settings.device, algorithm.centres)
        self.workers = Workers(
            build,
            self.network.workers,
            algorithm.n,
            settings.seed,
            settings.start,
            self.task.loss,
            settings.device,
            None if settings.precision == "float32" and "precision" not in settings.given else settings.precision,
            settings.engine,
            centres=len(self.network.hosted) - len(self.network.workers),
        )
        if self.workers.arithmetic.precision != settings.precision:
            self.settings = replace(settings, precision=self.workers.arithmetic.precision)
        for name, values in (("input", data.train_inputs), ("target", data.train_targets)):
            check_rounding(name, values, self.workers.dtype)
        self.prepare_steps()
        self.seconds_compute = self.seconds_evaluation = 0.0
        self.unsound: dict[int, int] = {}
        self.begun, self.spent = 0, 0.0
        #: The unfinished epoch of the checkpoint that ``resume`` has read; the next ``train_epoch`` completes it.
        self.unfinished: MidEpoch | None = None
        #: Steps that were done when ``run`` was called, and the same in words; empty if it began at the first.
        self.begun_steps, self.resumed = 0, ""
        #: Whether the engine in ``settings`` is a command's choice, and so is checked and replaced like one of "auto".
        self.may_fall_back = False
        #: The number of threads that torch has; an engine may divide them among the workers during an epoch.
        self.threads = torch.get_num_threads()
        #: The CPU engine of the checkpoint from which the run resumes.
        self.checkpoint_engine: str | None = None
        #: A hash of this project's source for each earlier part of a resumed run; "unknown" if it was not noted.
        self.earlier_sources: list[str] = []
        self.checkpointer: Checkpointer | None = None
        #: The further BatchNorm policies. They do not affect training, so a caller may add some, also to a resumed run.
        self.also = settings.also
        self._timed_since = 0.0, 0.0

    def load_samples(self, data: Data) -> None:
        """Divide the data among the workers."""
        self.given_data, self.samples = data, Samples(self.algorithm, data, self.settings, self._loss)
        self.data, self.task = self.samples.data, self.samples.task
        self.steps = self.samples.steps

    def prepare_steps(self) -> None:
        """Try the model and the loss on a first batch, and create the stepper and the evaluators."""
        algorithm, settings = self.algorithm, self.settings
        index = self.batches.epoch(0, self.workers.hosted[:1]).index[:, 0].to(self.workers.device)
        self.first_inputs, targets = (part[0] for part in batch_of(self.data, self.workers.dtype, index))
        self.workers.probe(self.first_inputs, targets, partial(self.task.check, numbers=self.data.outputs))
        self.beginning = beginning(self.workers, self.first_inputs, targets)
        self.passes = Passes(self.workers, self.samples)
        self.stepper = self._stepper_class(algorithm, settings, self.network, self.passes)
        self.state, self.local = self.stepper.state, self.stepper.local
        if callable(settings.schedule):
            self.local.rehearse(settings.epochs * self.steps)
        self.evaluator = Evaluator(self.data, self.task, settings.batchnorm, settings.bn_images, settings.augment)
        self.interim = replace(self.evaluator, data=self.samples.interim)

    def with_settings(self, settings: Settings, network: LocalNetwork | None = None) -> "Trainer":
        """Return a new run of the same method, model and data."""
        return Trainer(self.algorithm, self.build, self.given_data, settings, self._loss, network, self._stepper_class)

    @property
    def batches(self) -> Batches:
        """The mini-batches of each worker."""
        return self.samples.batches

    @property
    def diverged(self) -> int | None:
        """The first step at which a worker's loss was not finite or too large, or None."""
        return self.stepper.diverged

    def train_epoch(self, epoch: int, on_step: OnStep = lambda step, losses: None) -> Tensor:
        """Train one epoch (counted from 0) and return the mean training loss of each hosted worker, in float64."""
        set_run_seed(self.algorithm, self.settings.seed)  # another trainer may share the method
        choose_engine(self)
        unfinished, self.unfinished = self.unfinished, None
        if unfinished is not None and unfinished.train_loss is not None:
            if self.stepper.apart:  # the models are evaluated where the gradients are taken
                self.workers.parameters.copy_(self.state.x[: len(self.workers.hosted)])
            return torch.tensor([unfinished.train_loss[i] for i in self.workers.hosted], dtype=torch.float64)
        if unfinished is not None:
            unfinished.restore(self.passes, self.network)
        self.stepper.resume_at = 0 if unfinished is None else unfinished.position
        self._timed_since = time.perf_counter(), self.network.seconds
        with self.workers.active_engine.threads():
            losses = self.stepper.train(epoch, on_step)
        if epoch + 1 == self.settings.epochs:
            self.stepper.contact.examine(self.algorithm)
        name_unsound(self.network, len(self.workers.hosted), self.unsound, epoch + 1)
        self._count_compute_seconds()
        return losses

    def _count_compute_seconds(self) -> None:
        started, mixing = self._timed_since
        self.seconds_compute += time.perf_counter() - started - (self.network.seconds - mixing)

    @contextmanager
    def untimed(self) -> Iterator[None]:
        """Exclude a block between two steps from the run's compute time."""
        self._count_compute_seconds()
        yield
        self._timed_since = time.perf_counter(), self.network.seconds

    def record(self, epoch: int, train_loss: Tensor) -> list[dict]:
        """Evaluate after an epoch (counted from 1) and return its log rows.

        There is one row per worker, one per centre and one that summarises all workers. Every process must call this;
        only rank 0 gets the rows. ``train_loss`` is the result of ``train_epoch``.
        """
        started = time.perf_counter()
        rows = evaluate(self, epoch, train_loss)
        if self.network.rank > 0:
            return []
        self.seconds_evaluation += time.perf_counter() - started
        self.stepper.report(epoch, rows)
        rows[-1] |= {
            "seconds_compute": self.seconds_compute,
            "seconds_mixing": self.network.seconds,
            "seconds_evaluation": self.seconds_evaluation,
        }
        return rows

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

        With checkpoints, Ctrl-C, SIGTERM, SIGUSR1 and SIGHUP stop the run within a few steps: it writes a checkpoint
        and raises KeyboardInterrupt or SystemExit (``aldsgd.training.signals``). Signals that the program handles or
        ignores itself are left alone, and no handler remains after the call.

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
        if (every := whole(checkpoint_every, "checkpoint_every")) < 0:
            raise ConfigError(f"checkpoint_every = {every} must be a number of epochs, or 0 for never")
        checked_numbers({"checkpoint_seconds": checkpoint_seconds})
        folder = checkpoints if every else None
        if deadline is not None and folder is None:
            raise ConfigError("a deadline needs checkpoints; name a folder for them, or leave it out")
        restoring.follow_checkpoint(self, folder)
        common = {"checkpoint_every": None if folder is None else every, "a deadline": deadline is not None}
        check_processes_agree(self, common)
        store = None if folder is None else Checkpoints(folder, self.identity())
        self.workers.join()  # undoes ``_finish``, in case this trainer has run before
        for module in self.workers.modules:
            out_of_units(module)
        rows = restoring.start_or_resume(self, store)
        choose_engine(self)
        if rows:
            on_record(rows)
        self.history = history = self.history or MethodHistory(self.algorithm)
        self._initial_attributes, self._variables = attributes(self.algorithm), ModuleVariables(self.algorithm)
        watching: AbstractContextManager = nullcontext()
        if store is not None:
            checkpointer = Checkpointer(self, store, rows, every=every, seconds=checkpoint_seconds, deadline=deadline)
            watching = checkpointer.watching()
        epochs = self.settings.epochs
        with (
            self._variables,
            watching,
            forked(),
            bar(epochs * self.steps, "step", progress, place, self.begun_steps) as progress_bar,
        ):

            def after_step(step: int, losses: Tensor | None) -> None:
                progress_bar.update()
                history.note(self.algorithm, step)
                if on_step is not None:
                    on_step(step, losses)

            for epoch in range(self.begun, epochs):
                train_loss = self._train_with_checkpoints(epoch, after_step)
                is_due = (epoch + 1) % self.settings.eval_every == 0 or epoch + 1 == epochs
                if is_due and (new_rows := self._record_with_checkpoints(epoch, train_loss)):
                    rows += new_rows
                    on_record(new_rows)
                    progress_bar.set_postfix_str(summary(new_rows[-1], metric_of(new_rows[-1])))
                if self.checkpointer is not None and epoch + 1 < epochs:
                    self.checkpointer.after_epoch(epoch + 1)
            return self._finish(rows)

    def _train_with_checkpoints(self, epoch: int, on_step: OnStep) -> Tensor:
        """Train what remains of an epoch, and return the workers' mean losses."""
        has_steps = self.unfinished is None or self.unfinished.train_loss is None
        if self.checkpointer is not None:
            self.checkpointer.before_epoch(epoch, has_steps=has_steps)
        self.workers.reseed("method", self.network.rank, epoch)
        train_loss = self.train_epoch(epoch, on_step)
        if epoch == self.begun and has_steps:
            self.stepper.check_optimizer_is_used()
            self.warn_of_unsaved_state()
        return train_loss

    def warn_of_unsaved_state(self) -> None:
        """Warn once if the method has changed its own attributes, which a checkpoint does not hold."""
        if self.network.rank == 0 and not self.has_unsaved_state:
            has_changed = warn_of_changed(self.algorithm, self._initial_attributes, self.state)
            self.has_unsaved_state = has_changed or self._variables.warn_of_changed()

    def _record_with_checkpoints(self, epoch: int, train_loss: Tensor) -> list[dict]:
        """Return the log rows of an epoch (counted from 0), or write a checkpoint if the run must stop meanwhile."""
        try:
            return self.record(epoch + 1, train_loss)
        except Abandoned:
            assert self.checkpointer is not None
            self.checkpointer.save(epoch, MidEpoch(self.steps, train_loss=self.network.gather(train_loss).tolist()))
            raise  # not reached: the checkpoint stops the run

    def _finish(self, rows: list[dict]) -> Result:
        """Turn the workers into independent models that predict in the units of the data."""
        self.warn_of_unsaved_state()  # the final state is a checkpoint too
        self.constants.drop_changed()
        average, about = averaged_state(self), describe(self.data, None)
        self.workers.part()
        self.workers.active_engine.release_memory()
        for module in self.workers.modules:
            in_units(module, about)
        return Result(rows, self.workers, self.build, average, about, trainer=self)

    def save(self, checkpoints: Checkpoints, epoch: int, rows: list[dict], mid_epoch: MidEpoch | None = None) -> None:
        """Write a checkpoint after ``epoch`` complete epochs. Every process must call this, and rank 0 writes.

        ``mid_epoch`` describes the progress within the next epoch, if it has begun.
        """
        save_checkpoint(self, checkpoints, epoch, rows, mid_epoch)

    def resume(self, checkpoints: Checkpoints) -> tuple[int, list[dict]]:
        """Restore the newest complete checkpoint, and return (epochs done, log rows so far), or (0, []) without one.

        If the checkpoint was written during an epoch, the next ``train_epoch`` continues that epoch. Raises ConfigError
        if the checkpoint belongs to another run.
        """
        return restoring.resume(self, checkpoints)

    def identity(self) -> dict:
        """Return what distinguishes this run from others, for its checkpoints."""
        return identity_of(self)
