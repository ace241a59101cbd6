"""Reject an update that would mean something else in several processes than in one."""

import warnings
from contextlib import suppress
from copy import deepcopy

import torch
from torch import Tensor

from aldsgd.method.algorithm import Algorithm
from aldsgd.method.iteration import State, started
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state
from aldsgd.training.settings import Settings
from aldsgd.workers.optimizer import LocalRule
from aldsgd.workers.virtual_workers import drawing

STEPS = 4


def check_rows_are_independent(algorithm: Algorithm) -> None:
    """Raise ConfigError if the update lets one worker's row depend on others without an exchange.

    A process holds only the rows of its own workers, so ``gradients.norm()`` would depend on the number of processes.
    """
    first, again, *changed = (_first_row(algorithm, scale) for scale in (1.0, 1.0, 1e4, 1e-4))
    if first is None or again is None or not torch.equal(first, again):  # it fits only its model, or never repeats
        return
    if any(row is not None and not torch.allclose(row, first, rtol=1e-9, atol=1e-12) for row in changed):
        raise ConfigError(
            f"the update of {type(algorithm).__name__} combines the rows of different workers, but each process holds "
            "only its own; reduce over dim=1, as in gradients.norm(dim=1, keepdim=True), or train in one process"
        )


def _first_row(algorithm: Algorithm, scale: float) -> Tensor | None:
    """Return worker 0's model and state after a few updates without exchanges, with the others' numbers scaled."""
    n, shapes = algorithm.n, [torch.Size((2, 2)), torch.Size((3,))]
    x = torch.arange(7.0 * (n + algorithm.centres), dtype=torch.float64).view(-1, 7).cos()
    x[1:] *= scale
    gradients, losses = x[:n].flip(1), x[:n].square().mean(dim=1)
    with (
        warnings.catch_warnings(action="ignore"),
        drawing("method", 0),
        module_state.preserved(algorithm),
        suppress(Exception),
    ):
        method = deepcopy(algorithm)
        state = started(method, x, shapes, State(x=x, second=losses, losses=losses))
        local = LocalRule(x[:n], range(n), Settings(), STEPS, shapes, again=gradients.clone)
        for t in range(STEPS):
            if "t" not in method.state:
                state.t = t
            for _exchange in method.update(method.step(t), state, gradients.clone(), local):
                pass
        return torch.cat([getattr(state, name)[0] for name in state.placed]).nan_to_num()
    return None
