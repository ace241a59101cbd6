"""How a run on a CPU uses its threads. That follows from the model and never from timings, since it decides rounding.

Torch's threads wait for each other at every operation, which takes many times as long if another program has a core.
So a small model gets one thread, a larger one gives whole workers to a ``Team``, and only large operations are shared.
"""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cached_property
from typing import NamedTuple

import torch
from torch import Tensor

from aldsgd.engines.layers import hooked, is_standard
from aldsgd.engines.loop import most_threads
from aldsgd.engines.threaded import Team, torch_threads, without_spinning
from aldsgd.support.machine import available_cores
from aldsgd.training.engine_choice import count_pass
from aldsgd.workers.flat_models import lent
from aldsgd.workers.virtual_workers import Workers, forked

#: A pass of one worker repays a further thread of the team for each so many floating-point operations.
TEAM_OPERATIONS = 2e7
#: Torch's threads repay from so many operations for each parameter tensor on, and in an update, from so many numbers.
LARGE_OPERATIONS, LARGE_UPDATE = 6e7, 2**21
#: A forward pass is about a third of the work, so no more threads are busy if these passes take turns.
TURNS = 3


class Division(NamedTuple):
    """The size of the team, torch's threads in each of its members, and torch's threads for all other work."""

    team: int = 1
    each: int = 1
    other: int = 1
    takes_turns: bool = False


class Threads:
    """The threads of one run.

    Args:
        inputs: A batch of one worker.
        together: How many workers usually compute their gradients at the same time.
        is_fixed: Whether the user has given their number, so that even a small model gets them all.
    """

    def __init__(self, workers: Workers, inputs: Tensor, together: int, *, is_fixed: bool) -> None:
        self.workers, self.inputs, self.together, self.is_fixed = workers, inputs, together, is_fixed
        # Torch does not know the quota of a container or a batch job.
        self.limit = torch.get_num_threads() if is_fixed else min(torch.get_num_threads(), available_cores())

    @cached_property
    def _operations(self) -> float:
        """Those of one worker's pass. Where they cannot be counted, each parameter serves each sample once."""
        return count_pass(self.workers, self.inputs) or 6.0 * self.workers.parameters.shape[1] * len(self.inputs)

    @cached_property
    def _evaluates_without_drawing(self) -> bool:
        with suppress(Exception), torch_threads(1), forked() as undrawn, lent(self.workers.modules[0]) as model:
            before = torch.get_rng_state()
            model.eval()(self.inputs[:2].clone(memory_format=self.workers.layout))
            return undrawn() and torch.equal(before, torch.get_rng_state())
        return False

    def divide(self, *, evaluating: bool = False) -> Division:
        """Return how the present engine uses the threads in an epoch or an evaluation."""
        workers, limit, engine = self.workers, self.limit, self.workers.active_engine
        free = most_threads(workers) if engine.is_thread_safe else 1
        if self.is_fixed or limit == 1:
            return Division(min(limit, free)) if free > 1 else Division(other=limit)
        operations = self._operations * (self.together if engine.is_batched else 1)
        convolves = any(tensor.ndim > 2 for tensor in workers.tensors[0])  # which repays them twice as soon
        is_large = operations * (1 + convolves) >= LARGE_OPERATIONS * len(workers.tensors[0])
        team = 1 if engine.is_batched else min(limit, len(workers.modules), 1 + int(operations / TEAM_OPERATIONS))
        shares_rest = workers.parameters.numel() >= LARGE_UPDATE
        if team > 1 and evaluating:
            shares_rest |= not engine.is_thread_safe  # it has large batches, such as those for BatchNorm's statistics
            is_known = engine.is_thread_safe or all(
                is_standard(m) and not hooked(m) for m in workers.modules[0].modules()
            )
            team = team if is_known and self._evaluates_without_drawing else 1
        elif free == 1:
            is_unsafe = workers.has_python_backward or torch.is_autocast_enabled("cpu")
            team = 1 if is_unsafe or (is_large and self.together <= TURNS) else min(team, self.together, TURNS)
        each = limit // team if is_large else 1
        return Division(team, each, limit if shares_rest else each, takes_turns=free == 1 and not evaluating)

    @property
    def count(self) -> int:
        """The number of threads that a record names: the limit, or 1 if the run uses no more."""
        return self.limit if self.is_fixed or max(self.divide() + self.divide(evaluating=True)) > 1 else 1

    def note(self) -> dict[str, bool]:
        """Return what tells a record or a checkpoint from one whose ``count`` threads were fixed."""
        return {"divides_threads": True} if self.count > 1 and not self.is_fixed else {}

    @contextmanager
    def applied(self, *, evaluating: bool = False, with_team: bool = True) -> Iterator[None]:
        """Use the threads within the block. Afterwards, torch has those of the caller."""
        division, engine = self.divide(evaluating=evaluating), self.workers.active_engine
        with ExitStack() as stack:
            stack.callback(torch.set_num_threads, torch.get_num_threads())  # also what new threads begin with
            if division.other > 1 and not self.is_fixed:
                stack.enter_context(without_spinning())
            if division.team > 1 and with_team:
                engine.team = stack.enter_context(Team(division.team, division.each, takes_turns=division.takes_turns))
                stack.callback(setattr, engine, "team", None)
            with torch_threads(division.other):
                yield
