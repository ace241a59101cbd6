"""Decide when a run writes a checkpoint and when it stops, at the same step in every process."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NoReturn

import torch

from aldsgd.network.one_process import LocalNetwork
from aldsgd.support import attempt
from aldsgd.training.resuming.mid_epoch import Abandoned, MidEpoch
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


class Checkpointer:
    """Times the checkpoints of one call of ``Trainer.run``. All processes must make the same calls.

    Args:
        write: Writes a checkpoint after so many complete epochs, and returns its position in words.
        resumed: The position from which the run resumes, in the same words.
        has_steps: Whether the first epoch has steps left. It has none if only its evaluation was interrupted.
        every: The number of epochs between regular checkpoints.
        seconds: The longest time between two checkpoints; 0 for no limit.
        deadline: The reading of ``time.perf_counter`` at which to stop; None for no limit.
    """

    def __init__(
        self,
        network: LocalNetwork,
        write: Callable[[int, MidEpoch | None], str],
        resumed: str,
        has_steps: bool,
        every: int,
        seconds: float,
        deadline: float | None,
    ) -> None:
        self.network, self.write, self.resumed = network, write, resumed
        self.every, self.seconds = every, seconds or math.inf
        self.deadline = math.inf if deadline is None else deadline
        self._decision, self._has_trained = CONTINUE, has_steps
        self._saved_at = self._voted_at = time.perf_counter()
        self._interval = self._countdown = 1

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Watch signals and clocks within the block. A request that has come already stops the run at once."""
        with deferred_signals() as self._request:
            self._vote()
            if self._decision >= TIME_UP:
                self._stop()
            yield

    def is_due(self) -> bool:
        """Return whether to ``save`` between these two steps."""
        return self._is_time_to_vote() and self._vote()

    def after_epoch(self, complete_epochs: int) -> None:
        """Write a checkpoint if one is due."""
        self._has_trained = True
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
        if self.network.rank == 0:
            _BEFORE_SAVING.get()()
        if (position := self.write(complete_epochs, mid_epoch)) != self.resumed:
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
