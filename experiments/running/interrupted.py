"""Read how far an interrupted run got, and with which engine, processes and threads, without importing torch."""

import json
import os
import re
from contextlib import suppress
from typing import NamedTuple

from aldsgd.engines import ENGINE_CHOICES
from aldsgd.records.store import RunStore
from aldsgd.support.errors import amount
from experiments.running.configuration import RunConfig


class Layout(NamedTuple):
    """The number of processes of a run, and of threads in each. Both change its rounding."""

    processes: int
    threads: int
    #: Whether the run divided several threads by the size of its model, and did not take them as given.
    divides_threads: bool = False

    def __str__(self) -> str:
        processes = "1 process" if self.processes == 1 else f"{self.processes} processes"
        return f"{processes} with {amount(self.threads, 'thread')}{' at most' * self.divides_threads}"


def checkpointed_epochs(store: RunStore, config: RunConfig) -> int | None:
    """Return the epochs that a run's newest checkpoint has completed, judging by its name; None if there is none."""
    with suppress(OSError):
        names = os.listdir(store.checkpoint_folder(config.record()))
        epochs = [int(match[1]) for name in names if (match := re.match(r"epoch-([0-9]{1,9})", name))]
        return max((done for done in epochs if done < config.epochs), default=None)
    return None


def checkpointed_setup(store: RunStore, config: RunConfig) -> tuple[str | None, Layout | None]:
    """Return the CPU engine and the layout of a run's newest readable checkpoint; None for what is not known.

    A GPU notes neither. Versions up to 0.7 did not note the layout, and those up to 0.6 not the engine either. Their
    runs get "auto", the library's default, as they did then.
    """
    folder = store.checkpoint_folder(config.record())
    with suppress(OSError):
        for path in sorted(folder.glob("epoch-*/state.json"), reverse=True):
            with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
                state = dict(json.loads(path.read_bytes())["state"])
                engine, layout = state.get("cpu_engine", "auto"), None
                match state.get("cpu_layout"):
                    case [int(processes), int(threads)] if processes > 0 and threads > 0:
                        layout = Layout(processes, threads, "divides_threads" in state)
                return engine if engine in ENGINE_CHOICES else None, layout
    return None, None
