"""Resume the checkpoints of version 0.8 and earlier with the defaults that they were trained with.

In those versions, a random method had the seed 0, gossip had equal weights in every method, and every optimizer had
the learning rate and the weight decay of SGD.
"""

import json
from contextlib import suppress
from copy import copy, deepcopy
from pathlib import Path
from typing import Any

from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.defaults import set_run_seed, with_default_weights
from aldsgd.support.paths import user_path
from aldsgd.training.checkpoint import Checkpoints
from aldsgd.training.options import OPTIMIZER_DEFAULTS
from aldsgd.training.settings import Settings


def newest_record(folder: str | Path | None) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the state and the identity in the newest readable checkpoint of a folder. Both are empty without one."""
    with suppress(OSError):
        for path in sorted(user_path(folder).glob("epoch-*/state.json"), reverse=True) if folder else ():
            with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
                record = json.loads(path.read_text(encoding="utf-8"))
                return dict(record["state"]), dict(record.get("identity") or {})
    return {}, {}


def adopt_former_defaults(trainer: Any, folder: str | Path | None) -> bool:
    """Give a trainer the former defaults if the checkpoint in ``folder`` has them, and return whether that changed it.

    Every process must call this; the checkpoint of rank 0 decides. What the user has chosen stays as it is.
    """
    state, identity = newest_record(folder if trainer.network.rank == 0 else None)
    if not trainer.network.agree(int(bool(state) and state.get("former_defaults", True))):
        return False
    algorithm, settings = _with_former_defaults(trainer.algorithm), trainer.settings
    for name, value in OPTIMIZER_DEFAULTS["sgd"].items():
        had_default = trainer.network.agree(int(identity.get(name) == value))
        if had_default and name not in settings.given and getattr(settings, name) != value:
            settings = copy(settings)
            vars(settings)[name] = value  # dataclasses.replace would count it as given
    if algorithm is trainer.algorithm and settings is trainer.settings:
        return False
    trainer.algorithm, trainer.settings, trainer.former_defaults = algorithm, settings, True
    return True


def accept_unused_settings(checkpoints: Checkpoints, settings: Settings) -> None:
    """Let a run resume without the settings that have no effect, which are now rejected but were once recorded."""
    _, identity = newest_record(checkpoints.folder)
    if isinstance(checkpoints.identity, dict):
        checkpoints.identity |= {name: identity[name] for name in identity.keys() & settings.unused}


def _with_former_defaults(algorithm: Algorithm) -> Algorithm:
    """Return the method with the former defaults. If they differ, it is a copy, so that later runs do not get them."""
    algorithm = with_default_weights(algorithm, "equal")
    if any(method.run_seed for method in nested(algorithm)):
        algorithm = deepcopy(algorithm)
        set_run_seed(algorithm, 0)
        for method in nested(algorithm):
            method.run_seed = None
    return algorithm
