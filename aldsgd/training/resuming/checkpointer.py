"""Decide when a run writes a checkpoint and when it stops, at the same step in every process."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, NoReturn

import torch

from aldsgd.support import attempt
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.resuming.mid_epoch import MidEpoch
from aldsgd.training.resuming.saving import describe_position
from aldsgd.training.signals import TimeUp, deferred_signals, raise_stop

#: What a process wants, in order of urgency. A signal is SIGNAL plus its number.
CONTINUE, SAVE, TIME_UP, SIGNAL = 0, 1, 2, 100
#: Several processes vote about this often, and at least every so many steps. A vote makes all of them wait for the
#: slowest, which a step of decentralized training otherwise does not.
VOTE_SECONDS, VOTE_STEPS = 0.5, 50

_BEFORE_SAVING: ContextVar[Callable[[], None]] = ContextVar("before saving", default=lambda: None)


@contextmanager
def before_each_checkpoint(action: Callable[[], None]) -> Iterator[None]:
    """Within the block, let rank 0 call ``action`` just before it writes a checkpoint."""
    token = _BEFORE_SAVING.set(action)
    try:
        yield
    finally:
        _BEFORE_SAVING.reset(token)


class Abandoned(BaseException):
    """An evaluation was abandoned because the run has to stop."""


class Checkpointer:
    """Writes the checkpoints of one call of ``Trainer.run``. All processes must make the same calls.

    Args:
        trainer: The run.
        store: Where the checkpoints go.
        rows: The run's log, to which the training loop appends.
        every: The number of epochs between regular checkpoints.
        seconds: The longest time between two checkpoints; 0 for no limit.
        deadline: The reading of ``time.perf_counter`` at which to stop; None for no limit.
    """

    def __init__(
        self, trainer: Any, store: Checkpoints, rows: list[dict], *, every: int, seconds: float, deadline: float | None
    ) -> None:
        self.trainer, self.network, self.store, self.rows = trainer, trainer.network, store, rows
        self.every, self.seconds = every, seconds or math.inf
        self.deadline = math.inf if deadline is None else deadline
        self._decision, self._has_trained = CONTINUE, False
        self._saved_at = self._voted_at = time.perf_counter()
        self._interval = self._countdown = 1

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch signals and clocks within the block. A request that has come already stops the run at once."""
        with deferred_signals() as self._request:
            self._vote()
            if self._decision >= TIME_UP:
                self._stop()
            self.trainer.checkpointer = self
            try:
                yield
            finally:
                self.trainer.checkpointer = self.trainer.stepper.between_steps = None

    def before_epoch(self, epoch: int, *, has_steps: bool) -> None:
        """Watch the steps of an epoch. It has none left if the run was interrupted during its evaluation."""
        self._has_trained = has_steps
        self.trainer.stepper.between_steps = partial(self._between_steps, epoch)

    def _between_steps(self, epoch: int, position: int) -> None:
        if self._is_time_to_vote() and self._vote():
            with self.trainer.untimed():
                self.save(epoch, MidEpoch.between_steps(position, self.trainer.passes, self.network))

    def after_epoch(self, complete_epochs: int) -> None:
        """Write a checkpoint if one is due."""
        if self._vote() or complete_epochs % self.every == 0:
            self.save(complete_epochs)

    def check_evaluation(self) -> None:
        """Raise ``Abandoned`` if this process wants to stop.

        The time limit counts only once this call has trained, or an evaluation that outlasts it would never finish.
        """
        if self._wish(time_limit=self._has_trained) >= TIME_UP:
            raise Abandoned

    @contextmanager
    def evaluating(self) -> Iterator[None]:
        """Wrap a part of an evaluation that exchanges nothing. If one process abandons it, all raise ``Abandoned``."""
        abandoned = False
        try:
            yield
        except Abandoned:
            abandoned = True
        if self._largest(abandoned):
            self._vote()
            raise Abandoned

    def save(self, complete_epochs: int, mid_epoch: MidEpoch | None = None) -> None:
        """Write a checkpoint, and then stop the run if the processes have voted to."""
        self.trainer.warn_of_unsaved_state()
        if self.network.rank == 0:
            _BEFORE_SAVING.get()()
        self.trainer.save(self.store, complete_epochs, self.rows, mid_epoch)
        position = describe_position(self.trainer.settings.epochs, complete_epochs, mid_epoch)
        if position != self.trainer.resumed:
            attempt.record_progress()
        self._saved_at = time.perf_counter()
        if self._decision >= TIME_UP:
            self.network.agree(0)  # a launcher kills rank 0, which writes, as soon as another rank has exited
            self._stop(position)

    def _wish(self, *, time_limit: bool = True) -> int:
        if number := self._request.pending():
            return SIGNAL + number
        now = time.perf_counter()
        if time_limit and now >= self.deadline:
            return TIME_UP
        return SAVE if now - self._saved_at >= self.seconds else CONTINUE

    def _largest(self, own: int) -> int:
        """Return the largest number of all processes."""
        if self.network.size == 1:
            return own
        return int(self.network.gather(torch.full((len(self.network.workers),), own, dtype=torch.float64)).max())

    def _vote(self) -> bool:
        """Return whether any process wants a checkpoint now."""
        self._decision = self._largest(self._wish())
        return self._decision != CONTINUE

    def _is_time_to_vote(self) -> bool:
        """One process votes after every step, and several only after every few."""
        if self.network.size == 1:
            return True
        self._countdown -= 1
        if self._countdown:
            return False
        now = time.perf_counter()
        step_seconds = max((now - self._voted_at) / self._interval, 1e-6)
        interval = min(max(1, int(VOTE_SECONDS / step_seconds)), 2 * self._interval, VOTE_STEPS)
        self._interval = self._countdown = self.network.agree(interval)
        self._voted_at = now
        return True

    def _stop(self, saved: str = "") -> NoReturn:
        """Raise the exception for the decision to stop. ``saved``: where a checkpoint was written, if one was."""
        if self._decision >= SIGNAL:
            raise_stop(self._decision - SIGNAL, saved)
        raise TimeUp(saved=saved)
