"""The training loop: build the workers of a method, train them epoch by epoch, and evaluate them."""

import math
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches
from aldsgd.data.tasks import Loss
from aldsgd.engines import ENGINES
from aldsgd.engines.choice import SHORT_SECONDS, Choice, choose
from aldsgd.engines.threaded import torch_threads
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.cautions import warn_of_two_momenta
from aldsgd.method.changes import MethodHistory
from aldsgd.method.checks import checked
from aldsgd.method.defaults import set_run_seed
from aldsgd.network.nonfinite import name_unsound
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError, checked_numbers, whole
from aldsgd.support.machine import has_given_threads
from aldsgd.tracking.source_digests import project_digest
from aldsgd.training.engine_choice import situation_of_run
from aldsgd.training.evaluating import averaged_state, evaluate, loss_rows
from aldsgd.training.fingerprint import reaches_of
from aldsgd.training.gradients import Passes, batch_of
from aldsgd.training.rehearsal import beginning
from aldsgd.training.result import Result
from aldsgd.training.resuming.final_state import FinalState
from aldsgd.training.resuming.mid_epoch import Abandoned, MidEpoch, describe_position
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import OnStep, Stepper, Steps
from aldsgd.training.threads import Threads
from aldsgd.training.unused_settings import check_new_run, describe_unapplied
from aldsgd.training.users_code import CodeWatch
from aldsgd.training.watching import bar, metric_of, summary
from aldsgd.workers.evaluation import Evaluator
from aldsgd.workers.precision import check_rounding, keep_freed_memory
from aldsgd.workers.units import describe, in_units, out_of_units
from aldsgd.workers.virtual_workers import Workers, forked

if TYPE_CHECKING:  # a run without checkpoints does not import their modules
    from aldsgd.training.resuming.checkpoint import Checkpoints, Compared, Snapshot
    from aldsgd.training.resuming.checkpointer import Checkpointer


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
        set_run_seed(self.algorithm, settings.seed)
        self.reaches = reaches_of(self.algorithm, build, loss, settings)
        #: The method as ``run`` has trained it.
        self.history: MethodHistory | None = None
        #: Whether the run continues a checkpoint that has the defaults of version 0.8.
        self.former_defaults = False
        #: Whether the method has changed values that no checkpoint holds.
        self.has_unsaved_state = False
        warn_of_two_momenta(self.algorithm, settings.momentum if settings.optimizer == "sgd" else 0.0)
        self._loss, self._stepper_class = loss, stepper
        has_fixed_threads = has_given_threads() or str(settings.device) != "cpu"
        with torch_threads(torch.get_num_threads() if has_fixed_threads else 1):
            self._load_samples(data)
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
            self._prepare_steps()
        together = 1 if getattr(algorithm, "asynchronous", False) else len(self.workers.hosted)
        self.threads = Threads(self.workers, self.first_inputs, together, is_fixed=has_fixed_threads)
        self.seconds_compute = self.seconds_evaluation = 0.0
        self.unsound: dict[int, int] = {}
        self.begun, self.spent = 0, 0.0
        #: The unfinished epoch of the checkpoint that ``resume`` has read; the next ``train_epoch`` completes it.
        self.unfinished: MidEpoch | None = None
        #: Steps that were done when ``run`` was called, and the same in words; empty if it began at the first.
        self.begun_steps, self.resumed = 0, ""
        #: A lower bound on how long the plain loop needs for this run on one core, from timings of a built-in model.
        self.least_seconds = 0.0
        #: The engine that "auto" tries first, to keep the rounding of a checkpoint or of another run.
        self.preferred_engine: Choice | None = None
        #: A hash of this project's source for each earlier part of a resumed run; "unknown" if it was not noted.
        self.earlier_sources: list[str] = []
        self.checkpointer: Checkpointer | None = None
        #: The further BatchNorm policies. They do not affect training, so a caller may add some, also to a resumed run.
        self.also = settings.also
        self._timed_since = 0.0, 0.0

    def _load_samples(self, data: Data) -> None:
        """Divide the data among the workers."""
        self.given_data, self.samples = data, Samples(self.algorithm, data, self.settings, self._loss)
        self.data, self.task = self.samples.data, self.samples.task
        self.steps = self.samples.steps

    def _prepare_steps(self) -> None:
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

    def choose_engine(self) -> None:
        """Choose and check the engine, unless that has been done. Every process must call this."""
        workers, stepper = self.workers, self.stepper
        if stepper.has_checked_engine:
            return
        # The processes of a launcher must all choose alike, also on machines with different numbers of cores.
        steps, threads = self.settings.epochs * self.steps, self.threads.limit if self.network.size == 1 else 1
        situation = situation_of_run(
            workers, self.first_inputs, steps, threads, self.least_seconds, is_captured=stepper.captured
        )
        if situation.seconds > SHORT_SECONDS:
            keep_freed_memory()
        with self.threads.applied(with_team=False):
            if self.settings.engine == "auto":
                stepper.check_engine(situation, self.preferred_engine or choose(situation))
            else:
                stepper.check_engine()

    def train_epoch(self, epoch: int, on_step: OnStep = lambda step, losses: None) -> Tensor:
        """Train one epoch (counted from 0) and return the mean training loss of each hosted worker, in float64."""
        set_run_seed(self.algorithm, self.settings.seed)  # another trainer may share the method
        self.choose_engine()
        unfinished, self.unfinished = self.unfinished, None
        if unfinished is not None and unfinished.train_loss is not None:
            if self.stepper.has_stale_gradients:  # the models are evaluated where the gradients are taken
                self.workers.parameters.copy_(self.state.x[: len(self.workers.hosted)])
            return torch.tensor([unfinished.train_loss[i] for i in self.workers.hosted], dtype=torch.float64)
        if unfinished is not None:
            unfinished.restore(self.passes, self.network)
        position = 0 if unfinished is None else unfinished.position
        self._timed_since = time.perf_counter(), self.network.seconds
        with self.threads.applied():
            losses = self.stepper.train(epoch, position, on_step, partial(self._between_steps, epoch))
        if epoch + 1 == self.settings.epochs:
            self.stepper.contact.examine(self.algorithm)
        name_unsound(self.network, len(self.workers.hosted), self.unsound, epoch + 1)
        self._count_compute_seconds()
        return losses

    def _between_steps(self, epoch: int, position: int) -> None:
        if self.checkpointer is not None and self.checkpointer.is_due():
            self._count_compute_seconds()
            self.checkpointer.save(epoch, MidEpoch.between_steps(position, self.passes, self.network))
            self._timed_since = time.perf_counter(), self.network.seconds

    def _count_compute_seconds(self) -> None:
        started, mixing = self._timed_since
        self.seconds_compute += time.perf_counter() - started - (self.network.seconds - mixing)

    def record(self, epoch: int, train_loss: Tensor) -> list[dict]:
        """Evaluate after an epoch (counted from 1) and return its log rows.

        There is one row per worker, one per centre and one that summarises all workers. Every process must call this;
        only rank 0 gets the rows. ``train_loss`` is the result of ``train_epoch``.
        """
        started, network, n = time.perf_counter(), self.network, self.algorithm.n
        evaluators = {"": self.interim}
        if epoch == self.settings.epochs or self.settings.interim_images is None:
            evaluators = {"": self.evaluator} | {f"{name}_": replace(self.evaluator, policy=name) for name in self.also}
        centres = [network.bring(i, [self.stepper.tensors(i)["x"]])[0] for i in range(n, n + self.algorithm.centres)]
        losses = loss_rows(network.gather(train_loss), len(centres), has_diverged=self.diverged is not None)
        with self.threads.applied(evaluating=True):
            metrics = evaluate(self.workers, network, evaluators, centres, self.checkpointer)
        of_workers = self.stepper.worker_log.values(self.state)
        if network.rank > 0:
            return []
        parts = zip([*range(n + len(centres)), None], losses, metrics, strict=True)
        rows = [{"epoch": epoch, "step": epoch * self.steps, "worker": i} | loss | own for i, loss, own in parts]
        for i in range(n):
            rows[i] |= {name: values[i] for name, values in of_workers.items()}
        self.seconds_evaluation += time.perf_counter() - started
        self.stepper.report(epoch, rows)
        rows[-1] |= {
            "seconds_compute": self.seconds_compute,
            "seconds_mixing": network.seconds,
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
        common = {"checkpoint_every": None if folder is None else every, "a deadline": deadline is not None}
        store, rows = self._start(folder, common)
        self.history = history = self.history or MethodHistory(self.algorithm)
        if rows:
            on_record(rows)
        epochs = self.settings.epochs
        with (
            CodeWatch(self.algorithm, self.reaches) as self._watch,
            self._checkpointing(store, rows, every, checkpoint_seconds, deadline),
            forked(),
            bar(epochs * self.steps, "step", progress, place, self.begun_steps) as progress_bar,
        ):

            def after_step(step: int, losses: Tensor | None) -> None:
                progress_bar.update()
                history.note(self.algorithm, step)
                if on_step is not None:
                    on_step(step, losses)

            for epoch in range(self.begun, epochs):
                is_first = epoch == self.begun and self._has_steps_left
                self.workers.reseed("method", self.network.rank, epoch)
                train_loss = self.train_epoch(epoch, after_step)
                if is_first:
                    self.stepper.check_optimizer_is_used()
                    self._warn_of_unsaved_state()
                is_due = (epoch + 1) % self.settings.eval_every == 0 or epoch + 1 == epochs
                if is_due and (new_rows := self._record_with_checkpoints(epoch, train_loss)):
                    rows += new_rows
                    on_record(new_rows)
                    progress_bar.set_postfix_str(summary(new_rows[-1], metric_of(new_rows[-1])))
                if self.checkpointer is not None and epoch + 1 < epochs:
                    self.checkpointer.after_epoch(epoch + 1)
            return self._finish(rows)

    def _start(self, folder: str | Path | None, common: dict) -> "tuple[Checkpoints | None, list[dict]]":
        """Prepare ``run``, and return its checkpoints and its log so far. All processes must have ``common`` alike."""
        set_run_seed(self.algorithm, self.settings.seed)
        if self.network.size > 1 or folder is not None:
            self._follow_checkpoint(folder)
        if self.network.size > 1:
            from aldsgd.training.resuming.identity import check_processes_agree, common_of

            common |= common_of(self.algorithm, self.settings, self.samples, self.local)
            check_processes_agree(self.network, self.algorithm, self.settings, self.workers, common)
        with self.threads.applied(with_team=False):
            self.workers.join()  # undoes ``_finish``, in case this trainer has run before
        for module in self.workers.modules:
            out_of_units(module)
        store, self.begun, rows = None, 0, list[dict]()
        if folder is not None:
            from aldsgd.training.resuming.checkpoint import Checkpoints

            self.begun, rows = self.resume(store := Checkpoints(folder, self.identity()))
            if self.workers.forgotten:
                warnings.warn(f"this run cannot be resumed: {self._describe_forgotten()}", stacklevel=3)
        position = 0 if self.unfinished is None else min(self.unfinished.position, self.steps)
        self.begun_steps = self.begun * self.steps + position
        self.resumed = describe_position(self.settings.epochs, self.begun, self.unfinished) if self.begun_steps else ""
        if not self.begun_steps:
            check_new_run(self.settings, self.local, self.steps)
        self.choose_engine()
        return store, rows

    @property
    def _has_steps_left(self) -> bool:
        """Whether the next epoch has steps left. It has none if the run was interrupted during its evaluation."""
        return self.unfinished is None or self.unfinished.train_loss is None

    def _warn_of_unsaved_state(self) -> None:
        if self.network.rank == 0 and not self.has_unsaved_state:
            self.has_unsaved_state = self._watch.warn_of_unsaved_state(self.state)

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
        self._warn_of_unsaved_state()  # the final state is a checkpoint too
        with self.threads.applied(evaluating=True):
            average, about = averaged_state(self.workers, self.network, self.evaluator), describe(self.data, None)
            self.workers.part()
        self.workers.active_engine.release_memory()
        for module in self.workers.modules:
            in_units(module, about)
        return Result(rows, self.workers, self.build, average, about, trainer=self)

    def describe_unapplied(self, result: Result, option: Callable[[str], str] = str) -> Iterator[str]:
        """Yield a warning for each setting that the run had no occasion to apply. ``option`` spells its name."""
        faults = self.stepper.faulty_network
        had_leaders = faults is None or bool(faults.led[:, 2].any())
        return describe_unapplied(result, self.algorithm, self.settings, self.samples, had_leaders, option)

    # The remaining methods write and read checkpoints.

    @contextmanager
    def _checkpointing(
        self, store: "Checkpoints | None", rows: list[dict], every: int, seconds: float, deadline: float | None
    ) -> Iterator[None]:
        """Within the block, ``checkpointer`` writes to ``store``, if there is one."""
        if store is None:
            yield
            return
        from aldsgd.training.resuming.checkpointer import Checkpointer

        def write(epoch: int, mid_epoch: MidEpoch | None) -> str:
            self._warn_of_unsaved_state()
            self.save(store, epoch, rows, mid_epoch)
            return describe_position(self.settings.epochs, epoch, mid_epoch)

        self.checkpointer = Checkpointer(
            self.network, write, self.resumed, self._has_steps_left, every, seconds, deadline
        )
        try:
            with self.checkpointer.watching():
                yield
        finally:
            self.checkpointer = None

    def identity(self) -> dict:
        """Return what distinguishes this run from others, for its checkpoints."""
        from aldsgd.training.resuming.identity import identity_of

        return identity_of(self.algorithm, self.settings, self.samples, self.local, self.beginning)

    def _progress(self, epoch: int, rows: list[dict], mid_epoch: MidEpoch | None) -> dict:
        """Return what a checkpoint keeps besides the tensors. JSON can hold it."""
        on_cpu = self.workers.device.type == "cpu"
        return {
            "epoch": epoch,
            "step": epoch * self.steps + (mid_epoch.position if mid_epoch else 0),
            "rows": rows,
            "meters": self.stepper.meter.state(),
            "seconds": [self.seconds_compute, self.network.seconds, self.seconds_evaluation],
            "wire_bytes": self.network.total_wire_bytes(),
            "diverged": self.diverged,
            "former_defaults": self.former_defaults,
            "has_unsaved_state": self.has_unsaved_state,
            "unsound": self.unsound,
            "leaders": self.stepper.worker_log.saved(),
            "cpu_engine": self.workers.engine if on_cpu else None,
            "cpu_layout": [self.network.size, self.threads.count] if on_cpu else None,
            **self.threads.note(),
            "sources": sorted({*self.earlier_sources, project_digest()}),
            **self.stepper.progress(),
            **({"method_changes": self.history.changes} if self.history and self.history.changes else {}),
            **({"mid_epoch": asdict(mid_epoch)} if mid_epoch else {}),
        }

    def _restore_progress(self, progress: dict) -> None:
        """Restore the counters of ``_progress``. Only rank 0 calls this."""
        self.stepper.meter.restore(progress["meters"])
        self.seconds_compute, self.network.seconds, self.seconds_evaluation = progress["seconds"]
        self.spent = sum(progress["seconds"])
        self.network.wire_bytes, self.stepper.diverged = progress["wire_bytes"], progress["diverged"]
        self.unsound = {int(worker): first for worker, first in progress.get("unsound", {}).items()}
        self.earlier_sources = [str(digest) for digest in progress.get("sources", ["unknown"])]
        self.stepper.restore(progress)
        if "method_changes" in progress and self.history is None:  # the program may not repeat them
            self.history = MethodHistory(self.algorithm, changes=f"{progress['method_changes']}, resumed")
        # Up to version 0.6, checkpoints name no engine. Those runs had the one that every run begins with.
        engine = str(progress.get("cpu_engine", self.workers.engine))
        if engine in ENGINES and self.workers.device.type == "cpu":
            self.preferred_engine = Choice(engine, "the engine of its checkpoint")
        match progress.get("cpu_layout"):
            case [1, int(count)] if (
                self.network.size == 1 and not self.threads.is_fixed and 0 < count <= self.threads.limit
            ):
                self.threads.limit, self.threads.is_fixed = count, "divides_threads" not in progress

    def _files(self) -> Iterator[dict[str, Tensor]]:
        return map(self.stepper.tensors, range(self.stepper.files))

    def save(self, checkpoints: "Checkpoints", epoch: int, rows: list[dict], mid_epoch: MidEpoch | None = None) -> None:
        """Write a checkpoint after ``epoch`` complete epochs. Every process must call this, and rank 0 writes.

        ``mid_epoch`` describes the progress within the next epoch, if it has begun.
        """
        progress = self._progress(epoch, rows, mid_epoch)
        checkpoints.of(self.identity).gather_and_save(self.network, progress, self._files())

    def final_state(self, rows: list[dict]) -> FinalState:
        """Return the state of the run that has ended with these log rows. Every process must call this."""
        epochs, workers = self.settings.epochs, range(self.algorithm.n)
        last = [row["train_loss"] for row in rows if row["epoch"] == epochs and row["worker"] in workers]
        unevaluated = MidEpoch(self.steps, train_loss=[math.nan if loss is None else loss for loss in last])
        progress = self._progress(epochs - 1, [row for row in rows if row["epoch"] < epochs], unevaluated)
        return FinalState.of(progress, self._files(), self.stepper.hosted)

    def resume(self, checkpoints: "Checkpoints") -> tuple[int, list[dict]]:
        """Restore the newest complete checkpoint, and return (epochs done, log rows so far), or (0, []) without one.

        If the checkpoint was written during an epoch, the next ``train_epoch`` continues that epoch. Raises ConfigError
        if the checkpoint belongs to another run.
        """
        from aldsgd.training.resuming.restoring import load_tensors

        if self._follow_checkpoint(checkpoints.folder):
            checkpoints.identity = ""
        snapshot = self.newest_snapshot(checkpoints) if self.network.rank == 0 else None
        progress = snapshot.state if snapshot else {}
        epoch = self.network.agree(progress.get("epoch", 0))
        mid_epoch = self.network.everyone(progress.get("mid_epoch"))[0]
        self.unfinished = None if mid_epoch is None else MidEpoch(**mid_epoch)
        if epoch == 0 and mid_epoch is None:
            return 0, []
        if self.workers.forgotten:
            raise ConfigError(f"cannot resume from {checkpoints.folder}: {self._describe_forgotten()}, and start anew")
        if snapshot:
            self._restore_progress(progress)
        self.stepper.worker_log.restore(self.network.everyone(progress.get("leaders"))[0])
        optimizers = load_tensors(snapshot, self._files(), self.stepper.hosted, self.network, self.local)
        step = epoch * self.steps + (0 if mid_epoch is None else mid_epoch["position"])
        self.stepper.restore_rules(progress | {"step": step}, optimizers)
        return epoch, progress.get("rows", [])

    def newest_snapshot(self, checkpoints: "Checkpoints") -> "Snapshot | None":
        """Return the newest complete checkpoint of this run, of any format."""
        from aldsgd.training.resuming import former_defaults, migrations, restoring

        algorithm, settings, stepper, model = self.algorithm, self.settings, self.stepper, self.workers.modules[0]

        def check(snapshot: "Snapshot") -> None:
            restoring.check_progress(snapshot, algorithm, settings, stepper.meter.state(), stepper.progress())
            restoring.check_tensors(snapshot, stepper.tensors_at(snapshot.state), algorithm.n, self.local)

        def compare(old: dict, form: int) -> "Compared":
            today = self.identity()
            return migrations.compared_then(old, form, today, algorithm, settings, self.samples, model, self.local)

        former_defaults.accept_unused_settings(checkpoints.of(self.identity), settings)
        return checkpoints.newest(check, compare)

    def _follow_checkpoint(self, folder: str | Path | None) -> bool:
        """Adopt the defaults and the sample order of an old checkpoint, and return whether that changed the run."""
        from aldsgd.training.resuming.former_defaults import data_for_checkpoint, defaults_for_checkpoint

        set_run_seed(self.algorithm, self.settings.seed)
        algorithm, settings = defaults_for_checkpoint(self.algorithm, self.settings, self.network, folder)
        if has_changed := algorithm is not self.algorithm or settings is not self.settings:
            self.algorithm, self.settings, self.former_defaults = algorithm, settings, True
        data = data_for_checkpoint(self.given_data, algorithm, settings, self.samples, self.network, folder)
        if data is not None:
            self._load_samples(data)
        if has_changed := has_changed or data is not None:
            self._prepare_steps()
        return has_changed

    def _describe_forgotten(self) -> str:
        return (
            f"checkpoints do not hold {', '.join(self.workers.forgotten)}, which the model or the loss changes by "
            "itself; register it as a buffer of the model"
        )
