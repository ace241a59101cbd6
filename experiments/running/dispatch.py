"""Train one run as it was placed, and the messages that all ways of training share. Importing this loads no torch."""

import warnings
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack, nullcontext
from functools import partial
from typing import TYPE_CHECKING, Any

from aldsgd.records.store import RunStore
from aldsgd.support.errors import ConfigError
from aldsgd.training.signals import StopRequest, TimeUp, deferred_signals
from experiments.running.configuration import Planned, RunConfig
from experiments.running.options import Execution

if TYPE_CHECKING:
    from aldsgd.network.world import World

SKIPPED = "skipped for now: another process is training this run"


def stop_requests(execution: Execution) -> AbstractContextManager[StopRequest]:
    """Defer signals until a checkpoint is written. Without checkpoints there is nothing to wait for."""
    return deferred_signals() if execution.checkpoint_every else nullcontext(StopRequest())


class LeftToOthers(TimeUp):
    """A command has trained all that it can, and other processes are training its remaining runs."""


def stop_for_others(left: int) -> None:
    """Raise LeftToOthers if other processes are still training so many of this command's runs."""
    if left:
        raise LeftToOthers(f"{left} run{'s are' if left > 1 else ' is'} still being trained by other processes")


def named(entry: Planned) -> str:
    """ "D-PSGD, seed 0"."""
    return f"{entry[0]}, seed {entry[1]}"


def train_as_placed(
    store: RunStore,
    config: RunConfig,
    execution: Execution,
    *,
    started: float | None,
    world: "World | None" = None,
    give_up: Callable[[Exception], None] | None = None,
    **display: Any,
) -> None:
    """Train a run with its numbers of processes and threads.

    ``give_up`` is passed to ``local_world``, and ``display`` to ``train_run`` in this process.
    """
    from aldsgd.engines.threaded import torch_threads
    from experiments.running.local_ranks import local_world
    from experiments.running.one_run import train_run

    with ExitStack() as stack:
        if execution.threads:
            stack.enter_context(torch_threads(execution.threads))
        if execution.processes > 1 and store.load(config.record()) is None:
            request = stack.enter_context(stop_requests(execution))
            elsewhere = partial(train_run, RunStore(store.root), config, execution, started=started)
            try:
                with local_world(elsewhere, execution, request, give_up=give_up) as spread:
                    train_run(store, config, execution, spread, started, **display)
                return
            except ConfigError as error:
                # The ranks compare their models before the first step, and a custom one may differ between them.
                if ":" not in config.model or "(on rank " not in str(error):
                    raise
                warnings.warn(f"training in one process: {error}", stacklevel=2)
        train_run(store, config, execution, world, started, **display)
