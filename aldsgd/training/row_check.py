"""Reject an update that would mean something else in several processes than in one."""

import warnings
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from functools import partial

import torch
from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.iteration import State, started
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.tracking.values import runs_only_builtin_code
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import drawing

STEPS = 4
#: The steps from which updates are tried. An update may change after a warm-up.
STARTS = (0, 1000)


def check_rows_are_independent(algorithm: Algorithm) -> None:
    """Raise ConfigError if the update lets one worker's row depend on others without an exchange, or on its position.

    A process holds only the rows of its own workers, so ``gradients.norm()`` would depend on the number of processes.
    """
    for start in () if runs_only_builtin_code(algorithm) else STARTS:
        _check_last_row(partial(_last_row, algorithm, start), type(algorithm).__name__)


def _check_last_row(row_with: Callable[..., Tensor | None], name: str) -> None:
    first, again = row_with(), row_with()

    def differs(**changes: float) -> bool:
        row = row_with(**changes)
        return row is not None and first is not None and not torch.allclose(row, first, rtol=1e-9, atol=1e-12)

    if first is None or again is None or not torch.equal(first, again):  # it fits only its model, or never repeats
        return
    if differs(scale=1e4) or differs(scale=1e-4):
        raise ConfigError(
            f"the update of {name} combines the rows of different workers, but each process holds "
            "only its own; reduce over dim=1, as in gradients.norm(dim=1, keepdim=True), or train in one process"
        )
    if differs(is_alone=True) and not differs(seed=1):  # each process has its own random numbers
        raise ConfigError(
            f"the update of {name} treats a row by its position, but each process holds only the rows of its own "
            "workers; take their numbers from local.workers, or train in one process"
        )


def _last_row(
    algorithm: Algorithm, start: int, *, scale: float = 1.0, is_alone: bool = False, seed: int = 0
) -> Tensor | None:
    """Return the last worker's model and state after a few updates without exchanges.

    The other rows are multiplied by ``scale``, and those of the other workers are left out if it ``is_alone``.
    """
    hosted, shapes = range(algorithm.n)[-1 if is_alone else 0 :], [torch.Size((2, 2)), torch.Size((3,))]
    x = torch.arange(7.0 * (algorithm.n + algorithm.centres), dtype=torch.float64).view(-1, 7).cos()[hosted.start :]
    n = len(hosted)
    x[torch.arange(len(x)) != n - 1] *= scale
    gradients, losses = x[:n].flip(1), x[:n].square().mean(dim=1)
    with (
        warnings.catch_warnings(action="ignore"),
        drawing("method", seed),
        module_state.preserved(algorithm),
        suppress(Exception),
    ):
        method = deepcopy(algorithm)
        state = started(method, x, shapes, State(x=x, second=losses, losses=losses))
        local = LocalRule(x[:n], hosted, Settings(), STEPS, shapes, again=gradients.clone)
        for t in range(start, start + STEPS):
            if "t" not in method.state:
                state.t = t
            for _exchange in method.update(method.step(t), state, gradients.clone(), local):
                pass
        return torch.cat([getattr(state, name)[n - 1] for name in state.placed]).nan_to_num()
    return None
