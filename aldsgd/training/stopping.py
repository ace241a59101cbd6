"""Decide when a run writes a checkpoint by the clock and when it stops, at the same step in every process."""

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NoReturn

import torch

from aldsgd.network.one_process import LocalNetwork
from aldsgd.training.signals import StopRequest, TimeUp, raise_stop

#: What a process wants, in order of urgency. A signal is SIGNAL plus its number.
CONTINUE, SAVE, TIME_UP, SIGNAL = 0, 1, 2, 100
#: Several processes vote about this often, and at least every so many steps. A vote makes all of them wait for the
#: slowest, which a step of decentralized training otherwise does not.
VOTE_SECONDS, VOTE_STEPS = 0.5, 50


class Abandoned(BaseException):
    """An evaluation was abandoned because the run has to stop."""


class StopControl:
    """Watches the signals, the time limit and the time since the last checkpoint during one call of ``Trainer.run``.

    Args:
        network: the processes of the run.
        request: notes signals.
        deadline: the reading of ``time.perf_counter`` at which to stop; None for no limit.
        checkpoint_seconds: the longest time between two checkpoints; 0 for no limit.

    Attributes:
        decision: the outcome of the last vote.
        trained: whether this call has taken a step. Until then the time limit does not interrupt an evaluation, since
            one that takes longer than the limit would never finish.
    """

    def __init__(
        self,
        network: LocalNetwork,
        request: StopRequest,
        *,
        deadline: float | None,
        checkpoint_seconds: float,
    ) -> None:
        self.network, self.request = network, request
        self.deadline = math.inf if deadline is None else deadline
        self.checkpoint_seconds = checkpoint_seconds or math.inf
        self.decision, self.trained = CONTINUE, False
        self.saved_at = self._voted_at = time.perf_counter()
        self._interval = self._countdown = 1

    @property
    def stopping(self) -> bool:
        """Whether the last vote decided to stop."""
        return self.decision >= TIME_UP

    def _wish(self, *, time_limit: bool) -> int:
        if number := self.request.pending():
            return SIGNAL + number
        now = time.perf_counter()
        if time_limit and now >= self.deadline:
            return TIME_UP
        return SAVE if now - self.saved_at >= self.checkpoint_seconds else CONTINUE

    def vote(self, *, time_limit: bool = True) -> bool:
        """Return whether any process wants a checkpoint now. Every process must call this."""
        self.decision = self._wish(time_limit=time_limit)
        if self.network.size > 1:
            wishes = torch.full((len(self.network.workers),), self.decision, dtype=torch.float64)
            self.decision = int(self.network.gather(wishes).max())
        return self.decision != CONTINUE

    def vote_after_step(self) -> bool:
        """Like ``vote``, but several processes vote only at every few calls."""
        if self.network.size == 1:
            return self.vote()
        self._countdown -= 1
        if self._countdown:
            return False
        now = time.perf_counter()
        step_seconds = max((now - self._voted_at) / self._interval, 1e-6)
        interval = min(max(1, int(VOTE_SECONDS / step_seconds)), 2 * self._interval, VOTE_STEPS)
        self._interval = self._countdown = self.network.agree(interval)
        self._voted_at = now
        return self.vote()

    def check_evaluation(self) -> None:
        """Raise ``Abandoned`` if this process wants to stop."""
        if self._wish(time_limit=self.trained) >= TIME_UP:
            raise Abandoned

    @contextmanager
    def evaluating(self) -> Iterator[None]:
        """Wrap a part of an evaluation that exchanges nothing. If one process abandons it, all raise ``Abandoned``."""
        abandoned = False
        try:
            yield
        except Abandoned:
            abandoned = True
        if self.network.size > 1:
            flags = torch.full((len(self.network.workers),), abandoned, dtype=torch.float64)
            abandoned = bool(self.network.gather(flags).any())
        if abandoned:
            self.vote()
            raise Abandoned

    def checkpoint(self, save: Callable[[], None], where: str) -> None:
        """Write a checkpoint with ``save``, and stop if that was decided. ``where``: how far the run is, in words."""
        save()
        self.saved_at = time.perf_counter()
        if self.stopping:
            self.network.agree(0)  # a launcher kills rank 0, which writes, as soon as another rank has exited
            self.stop(where)

    def stop(self, saved: str = "") -> NoReturn:
        """Raise the exception for the decision to stop. ``saved``: where a checkpoint was written, if one was."""
        if self.decision >= SIGNAL:
            raise_stop(self.decision - SIGNAL, saved)
        raise TimeUp(saved=saved)
