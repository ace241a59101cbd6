"""Read how far an interrupted run got, and with which engine, without importing torch."""

import json
import os
import re
from contextlib import suppress

from aldsgd.records.store import RunStore
from aldsgd.support.choices import ENGINES
from experiments.running.configuration import RunConfig


def checkpointed_epochs(store: RunStore, config: RunConfig) -> int | None:
    """Return the epochs that a run's newest checkpoint has completed, judging by its name; None if there is none."""
    with suppress(OSError):
        names = os.listdir(store.root / "checkpoints" / store.stem(config.record()))
        epochs = [int(match[1]) for name in names if (match := re.match(r"epoch-([0-9]{1,9})", name))]
        return max((done for done in epochs if done < config.epochs), default=None)
    return None


def checkpointed_engine(store: RunStore, config: RunConfig) -> str | None:
    """Return the CPU engine of a run's newest readable checkpoint; None if there is none, or if a GPU wrote it.

    Versions up to 0.6 did not note the engine. Their runs get "auto", the library's default, as they did then.
    """
    folder = store.root / "checkpoints" / store.stem(config.record())
    with suppress(OSError):
        for path in sorted(folder.glob("epoch-*/state.json"), reverse=True):
            with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
                engine = json.loads(path.read_bytes())["state"].get("cpu_engine", "auto")
                return engine if engine in ENGINES else None
    return None
