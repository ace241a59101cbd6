"""One run: the workers of a method, trained on data epoch by epoch, tested, recorded and kept."""

import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from copy import copy
from dataclasses import asdict, replace
from functools import partial
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from aldsgd.data.datasets import Data
from aldsgd.data.shards import Batches
from aldsgd.data.tasks import Loss
from aldsgd.engines import long_runs
from aldsgd.engines.choice import estimate_seconds, fastest_engine, fastest_gpu_engine, switch_engine
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.cautions import warn_of_two_momenta
from aldsgd.method.checks import checked
from aldsgd.method.defaults import set_run_seed
from aldsgd.network.cluster import independence_hint
from aldsgd.network.nonfinite import name_unsound
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.choices import ENGINES
from aldsgd.support.errors import ConfigError, checked_numbers, whole
from aldsgd.tracking.source_digests import project_digest, source_digests
from aldsgd.training.gradients import Passes, batch_of
from aldsgd.training.repeatable import ModuleVariables, attributes, warn_of_changed
from aldsgd.training.result import Result
from aldsgd.training.resuming.checkpoint import Checkpoints, Snapshot
from aldsgd.training.resuming.checkpointer import Abandoned, Checkpointer
from aldsgd.training.resuming.former_defaults import accept_unused_settings, adopt_former_defaults, data_for_checkpoint
from aldsgd.training.resuming.identity import beginning, common_of, identity_of
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings
from aldsgd.training.stepper import OnStep, Stepper, Steps
from aldsgd.training.unused_settings import check_new_run
from aldsgd.training.watching import bar, metric_of, summary
from aldsgd.workers.evaluation import Evaluator, mean_statistics
from aldsgd.workers.precision import check_rounding, keep_freed_memory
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
        set_run_seed(self.algorithm, settings.seed)
        #: Whether the run continues a checkpoint that has the defaults of version 0.8.
        self.former_defaults = False
        #: Whether the method has changed values that no checkpoint holds.
        self.has_unsaved_state = False
        warn_of_two_momenta(self.algorithm, settings.momentum if settings.optimizer == "sgd" else 0.0)
        self._given = data, loss, stepper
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
        self._engine_is_chosen = False
        self._checkpoint_engine: str | None = None
        #: A hash of this project's source for each earlier part of a resumed run; "unknown" if it was not noted.
        self.earlier_sources: list[str] = []
        self.checkpointer: Checkpointer | None = None
        self._timed_since = 0.0, 0.0

    def _load_samples(self, data: Data) -> None:
        """Divide the data among the workers."""
        _, loss, _ = self._given
        self.samples = Samples(self.algorithm, data, self.settings, loss)
        self.data, self.task = self.samples.data, self.samples.task
        self.steps = self.samples.steps

    def _prepare_steps(self) -> None:
        """Create the stepper and the evaluators, which apply the workers' models to the samples."""
        algorithm, settings = self.algorithm, self.settings
        _, _, stepper = self._given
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

    def _first_batch(self) -> tuple[Tensor, Tensor]:
        index = self.batches.epoch(0, self.workers.hosted[:1]).index[:, 0].to(self.workers.device)
        return batch_of(self.data, self.workers.dtype, index)

    def _probe(self) -> dict:
        """Try model and loss on the first batch of the first hosted worker, so that what cannot train is said first.
        Returns how the run begins there."""
        inputs, targets = self._first_batch()
        self.workers.probe(inputs[0], targets[0], partial(self.task.check, numbers=self.data.outputs))
        return beginning(self.workers, inputs[0], targets[0])

    def choose_engine(self) -> None:
        """Take the fastest engine, unless one was named. Every process must call this; the first epoch does.

        A resumed run on a CPU keeps the engine of its checkpoint, and so its rounding.
        """
        workers, settings = self.workers, self.settings
        if self._engine_is_chosen:
            return
        self._engine_is_chosen = True
        batch = inputs, _ = self._first_batch()
        if workers.device.type == "cuda":
            if settings.engine == "auto" and self.stepper.captured:
                switch_engine(workers, self.network, fastest_gpu_engine(workers, settings.epochs * self.steps), batch)
            return
        seconds = estimate_seconds(workers, inputs[0], settings.epochs * self.steps * self.algorithm.n)
        if seconds >= long_runs.SHORT_SECONDS:
            keep_freed_memory()
        if settings.engine != "auto" and not self.may_fall_back:
            return
        if self.may_fall_back:
            choice = workers.engine, workers.engine_reason
        elif self._checkpoint_engine is not None:
            choice = self._checkpoint_engine, "the engine of its checkpoint"
        else:
            # The processes of a launcher must all choose alike, also on machines with different numbers of cores.
            choice = fastest_engine(workers, inputs[0], seconds, threads=self.threads if self.network.size == 1 else 1)
        switch_engine(workers, self.network, choice, batch)

    def with_settings(self, settings: Settings, network: LocalNetwork | None = None) -> "Trainer":
        """Return a new run of the same method, model and data."""
        data, loss, stepper = self._given
        return Trainer(self.algorithm, self.build, data, settings, loss, network, stepper)

    @property
    def batches(self) -> Batches:
        """The mini-batches of each worker."""
        return self.samples.batches

    @property
    def diverged(self) -> int | None:
        """First step at which a worker's loss was no number, or too large, None where there was none."""
        return self.stepper.diverged

    def train_epoch(self, epoch: int, on_step: OnStep = lambda step, losses: None) -> Tensor:
        """Train one epoch (counted from 0) and return the mean training loss of each worker in this process, in
        float64.
        """
        set_run_seed(self.algorithm, self.settings.seed)  # another trainer may share the method
        self.choose_engine()
        unfinished, self.unfinished = self.unfinished, None
        if unfinished is not None and unfinished.train_loss is not None:
            if self.stepper.apart:  # the models are evaluated where the gradients are taken
                self.workers.parameters.copy_(self.state.x[: len(self.workers.hosted)])
            return torch.tensor([unfinished.train_loss[i] for i in self.workers.hosted], dtype=torch.float64)
        if unfinished is not None:
            unfinished.restore(self.passes, self.network)
        self.stepper.resume_at = 0 if unfinished is None else unfinished.position
        self._timed_since = time.perf_counter(), self.network.seconds
        with self.workers.path.threads():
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
        workers, network, n = self.workers, self.network, self.algorithm.n
        stats = [] if workers.path.stateless else mean_statistics(workers.modules, network)
        mean, distance = network.mean_and_distance(workers.parameters)
        train_loss = network.gather(train_loss)
        centres = [network.bring(n + c, [self.stepper.tensors(n + c)["x"]])[0] for c in range(self.algorithm.centres)]
        rows = [{"epoch": epoch, "step": epoch * self.steps, "worker": i} for i in (*range(n + len(centres)), None)]
        # Of an epoch without a gradient there is no loss; one that diverged is no number, and stays that.
        there = train_loss.isfinite() | (self.diverged is not None)
        for i, loss in enumerate(train_loss.tolist()):
            rows[i]["train_loss"] = loss if there[i] else None
        rows[-1]["train_loss"] = train_loss[there].mean().item() if there.any() else None
        tests = self.evaluators if epoch == self.settings.epochs else {"": self.interim}
        with workers.path.threads():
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
        if self.checkpointer is not None:
            evaluating, evaluator = self.checkpointer.evaluating, copy(evaluator)
            evaluator.before_batch = self.checkpointer.check_evaluation
        with evaluating():
            hosted = evaluator.workers(self.workers, stats)
        results = {name: self.network.gather(each) for name, each in hosted.items()}
        outputs = None
        if evaluator.can_share(self.workers, self.network):  # else the other processes would wait for rank 0
            with evaluating():
                outputs = evaluator.share_of_outputs(self.workers, mean, stats, self.network)
            # Each output is zero in all processes but one, so n times the mean is that output.
            outputs = self.network.mean_of([[outputs.double() * self.network.n]])[0].to(outputs.dtype)
        with evaluating():
            if self.network.rank > 0:
                return
            of_centres = [evaluator.averaged(self.workers, row.to(mean), stats) for row in centres]
            if outputs is None:
                averaged = evaluator.averaged(self.workers, mean, stats)
            else:
                averaged = evaluator.of_outputs(self.workers, outputs)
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
        self._follow_checkpoint(folder)
        common = {"checkpoint_every": None if folder is None else every, "a deadline": deadline is not None}
        self._check_processes_agree(common)
        store = None if folder is None else Checkpoints(folder, self.identity())
        rows = self._start_or_resume(store)
        self.choose_engine()
        if rows:
            on_record(rows)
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
                if on_step is not None:
                    on_step(step, losses)

            for epoch in range(self.begun, epochs):
                train_loss = self._train_with_checkpoints(epoch, after_step)
                if new_rows := self._evaluate_if_due(epoch, train_loss):
                    rows += new_rows
                    on_record(new_rows)
                    progress_bar.set_postfix_str(summary(new_rows[-1], metric_of(new_rows[-1])))
                if self.checkpointer is not None and epoch + 1 < epochs:
                    self.checkpointer.after_epoch(epoch + 1)
            return self._finish(rows)

    def _start_or_resume(self, store: Checkpoints | None) -> list[dict]:
        """Restore the newest checkpoint, if there is one, and return the log rows so far."""
        self.workers.join()  # undoes ``_finish``, in case this trainer has run before
        for module in self.workers.modules:
            out_of_units(module)
        self.begun, rows = (0, []) if store is None else self.resume(store)
        if store is not None and self.workers.forgotten:
            warnings.warn(f"this run cannot be resumed: {self._describe_forgotten()}", stacklevel=3)
        position = 0 if self.unfinished is None else min(self.unfinished.position, self.steps)
        self.begun_steps = self.begun * self.steps + position
        self.resumed = self.describe_position(self.begun, self.unfinished) if self.begun_steps else ""
        if not self.begun_steps:
            check_new_run(self)
        return rows

    def _describe_forgotten(self) -> str:
        return (
            f"checkpoints do not hold {', '.join(self.workers.forgotten)}, which the model or the loss changes by "
            "itself; register it as a buffer of the model"
        )

    def _check_processes_agree(self, common: dict[str, Any]) -> None:
        """Raise ConfigError unless all processes have the same source, data, settings, model and ``common``."""
        self.network.compare_source(lambda: source_digests(self._users_code()))
        self.network.compare(
            lambda: common | common_of(self),
            "this process does not hold what the first does: {}; give all the same files, settings and seeds"
            + independence_hint(),
        )
        self.network.compare(
            lambda: self.workers.fingerprint,
            "build gives another model in this process than in the first; fix what else it draws from or reads",
        )

    def _users_code(self) -> list[object]:
        """Return the objects of this run that the user may have written."""
        methods = [self.algorithm, *vars(self.algorithm).get("made_with", {}).values()]
        return [*methods, self.build, *self.workers.modules[0].modules(), self.task.loss, self.settings.schedule]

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

    def _evaluate_if_due(self, epoch: int, train_loss: Tensor) -> list[dict]:
        """Return the log rows of an epoch (counted from 0), or none if it is not evaluated."""
        if (epoch + 1) % self.settings.eval_every and epoch + 1 < self.settings.epochs:
            return []
        try:
            return self.record(epoch + 1, train_loss)
        except Abandoned:
            self.checkpointer.save(epoch, MidEpoch(self.steps, train_loss=self.network.gather(train_loss).tolist()))
            raise  # not reached: the checkpoint stops the run

    def _finish(self, rows: list[dict]) -> Result:
        """Turn the workers into independent models that predict in the units of the data."""
        self.warn_of_unsaved_state()  # the final state is a checkpoint too
        average, about = self.averaged_state(), describe(self.data, None)
        self.workers.part()
        self.workers.path.release_memory()
        for module in self.workers.modules:
            in_units(module, about)
        return Result(rows, self.workers, self.build, average, about, trainer=self)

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
            progress |= {"step": progress["step"] + mid_epoch.position, "mid_epoch": asdict(mid_epoch)}
        tensors = map(self.stepper.tensors, range(self.stepper.files))
        checkpoints.of(self.identity).gather_and_save(self.network, progress, tensors)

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
            "former_defaults": self.former_defaults,
            "has_unsaved_state": self.has_unsaved_state,
            "unsound": self.unsound,
            "cpu_engine": self.workers.engine if self.workers.device.type == "cpu" else None,
            "cpu_layout": [self.network.size, self.threads] if self.workers.device.type == "cpu" else None,
            "sources": sorted({*self.earlier_sources, project_digest()}),
            **self.stepper.progress(),
        }

    def resume(self, checkpoints: Checkpoints) -> tuple[int, list[dict]]:
        """Restore the newest complete checkpoint, and return (epochs done, log rows so far), or (0, []) without one.

        If the checkpoint was written during an epoch, the next ``train_epoch`` continues that epoch. Raises ConfigError
        if the checkpoint belongs to another run.
        """
        from aldsgd.training.resuming.restoring import restore_counters, restore_tensors

        if self._follow_checkpoint(checkpoints.folder):
            checkpoints.identity = ""
        snapshot = self.newest(checkpoints) if self.network.rank == 0 else None
        progress = snapshot.state if snapshot else {}
        epoch = self.network.agree(progress.get("epoch", 0))
        mid_epoch = self.network.everyone(progress.get("mid_epoch"))[0]
        self.unfinished = None if mid_epoch is None else MidEpoch(**mid_epoch)
        if epoch == 0 and self.unfinished is None:
            return 0, []
        if self.workers.forgotten:
            raise ConfigError(f"cannot resume from {checkpoints.folder}: {self._describe_forgotten()}, and start anew")
        if snapshot:
            restore_counters(self, progress)
            # Up to version 0.6, checkpoints name no engine. Those runs had the one that every run begins with.
            engine = progress.get("cpu_engine", self.workers.engine)
            self._checkpoint_engine = engine if engine in ENGINES[1:] else None
        optimizers = restore_tensors(self, snapshot)
        step = epoch * self.steps + (0 if self.unfinished is None else self.unfinished.position)
        self.stepper.restore_rules(progress | {"step": step}, optimizers)
        return epoch, progress.get("rows", [])

    def _follow_checkpoint(self, folder: str | Path | None) -> bool:
        """Adopt the defaults and the sample order of a checkpoint, and return whether that changed this run."""
        set_run_seed(self.algorithm, self.settings.seed)
        if has_changed := adopt_former_defaults(self, folder):
            self._prepare_steps()
        data, loss, stepper = self._given
        if (data := data_for_checkpoint(self, data, folder)) is None:
            return has_changed
        if self.network.rank == 0:
            warnings.warn(
                f"the checkpoint in {folder} was trained on {data.name} in the order of the files, so this run resumes "
                "in that order",
                stacklevel=4,
            )
        self._given = data, loss, stepper
        self._load_samples(data)
        self._prepare_steps()
        return True

    def newest(self, checkpoints: Checkpoints) -> Snapshot | None:
        """The newest whole checkpoint of this run, of whatever format."""
        from aldsgd.training.resuming.migrations import compared_then
        from aldsgd.training.resuming.restoring import check_snapshot

        accept_unused_settings(checkpoints.of(self.identity), self.settings)
        return checkpoints.newest(partial(check_snapshot, self), partial(compared_then, trainer=self))

    def identity(self) -> dict:
        """What tells this run from others (``aldsgd.training.resuming.identity``)."""
        return identity_of(self)
