"""Check the fused engine on a run's own weights and data, before its first step is timed."""

import warnings

import torch
from torch import Tensor

from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.errors import ConfigError
from aldsgd.workers.flat_models import lent
from aldsgd.workers.virtual_workers import Workers, forked


def without_advice(error: ConfigError) -> str:
    """Return the cause in an error of the fused engine, without the advice that ends it."""
    return str(error).rsplit("; ", 1)[0]


def check_or_fall_back(workers: Workers, network: LocalNetwork, inputs: Tensor, targets: Tensor) -> None:
    """Take a checked step that changes no model. If it fails in any process, all continue with plain PyTorch.

    ``inputs`` (1, batch, ...) and ``targets`` (1, batch, ...) are a batch of the first hosted worker.
    """
    problem = ""
    try:
        with forked(), lent(workers.modules[0]):
            workers.compute_gradients(inputs, targets, 0, [0])
    except ConfigError as error:
        problem = without_advice(error)
    if network.gather(torch.full((len(workers.hosted),), float(bool(problem)))).any():
        problem = problem or "the fused engine failed its check in another process"
        warnings.warn(f"using plain PyTorch: {problem}", stacklevel=2)
        workers.use_loop(problem)
