"""Resume the checkpoints of version 0.8 and earlier with the defaults that they were trained with.

In those versions, a random method had the seed 0, gossip had equal weights in every method, and every optimizer had
the learning rate and the weight decay of SGD. Up to version 0.5, a public data set kept the order of its files.
"""

import json
import warnings
from contextlib import suppress
from copy import copy, deepcopy
from pathlib import Path
from typing import Any

from aldsgd.data.datasets import Data, content_hash, in_file_order
from aldsgd.method.algorithm import Algorithm, nested
from aldsgd.method.defaults import set_run_seed, with_default_weights
from aldsgd.network.one_process import LocalNetwork
from aldsgd.support.paths import user_path
from aldsgd.training.options import OPTIMIZER_DEFAULTS
from aldsgd.training.resuming.checkpoint import Checkpoints
from aldsgd.training.samples import Samples
from aldsgd.training.settings import Settings

#: Checkpoints of format 1 do not name their data. All of them were trained in the order of the files.
_FIRST_FORMAT = "format 1"


def newest_record(folder: str | Path | None) -> tuple[int, dict[str, Any], dict[str, Any]]:
    """Return the format, the state and the identity of the newest readable checkpoint of a folder; 0 without one."""
    with suppress(OSError):
        for path in sorted(user_path(folder).glob("epoch-*/state.json"), reverse=True) if folder else ():
            with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
                record = json.loads(path.read_text(encoding="utf-8"))
                return record["format"], dict(record["state"]), dict(record.get("identity") or {})
    return 0, {}, {}


def defaults_for_checkpoint(
    algorithm: Algorithm, settings: Settings, network: LocalNetwork, folder: str | Path | None
) -> tuple[Algorithm, Settings]:
    """Return copies with the former defaults if the checkpoint in ``folder`` needs them, and else the same objects.

    Every process must call this; the checkpoint of rank 0 decides. What the user has chosen stays as it is.
    """
    _, state, identity = newest_record(folder if network.rank == 0 else None)
    if not network.agree(int(bool(state) and state.get("former_defaults", True))):
        return algorithm, settings
    for name, value in OPTIMIZER_DEFAULTS["sgd"].items():
        had_default = network.agree(int(identity.get(name) == value))
        if had_default and name not in settings.given and getattr(settings, name) != value:
            settings = copy(settings)
            vars(settings)[name] = value  # dataclasses.replace would count it as given
    return _with_former_defaults(algorithm), settings


def checkpoint_data_hash(folder: str | Path | None) -> str | None:
    """Return the hash of the data on which the newest checkpoint of a folder was trained, if there is one."""
    form, _, identity = newest_record(folder)
    return _FIRST_FORMAT if form == 1 else identity.get("data")


def data_for_checkpoint(
    data: Data,
    algorithm: Algorithm,
    settings: Settings,
    samples: Samples,
    network: LocalNetwork,
    folder: str | Path | None,
) -> Data | None:
    """Return ``data`` in the order of its files if the checkpoint in ``folder`` needs that, else None.

    Every process must call this; the checkpoint of rank 0 decides.
    """
    earlier = None
    if network.rank == 0 and data.origin and data.origin.reordered:
        stored = checkpoint_data_hash(folder)
        if stored is not None and stored != content_hash(samples.data) and (candidate := in_file_order(data)):
            trained_on = Samples(algorithm, candidate, settings).data  # with faulty workers' labels
            earlier = candidate if stored in (_FIRST_FORMAT, content_hash(trained_on)) else None
    if not network.agree(int(earlier is not None)):
        return None
    if network.rank == 0:
        warnings.warn(
            f"the checkpoint in {folder} was trained on {data.name} in the order of the files, so this run resumes "
            "in that order",
            stacklevel=4,
        )
    return earlier or in_file_order(data)


def accept_unused_settings(checkpoints: Checkpoints, settings: Settings) -> None:
    """Let a run resume without the settings that have no effect, which are now rejected but were once recorded."""
    *_, identity = newest_record(checkpoints.folder)
    if isinstance(checkpoints.identity, dict):
        checkpoints.identity |= {name: identity[name] for name in identity.keys() & settings.unused}


def _with_former_defaults(algorithm: Algorithm) -> Algorithm:
    """Return the method with the former defaults. If they differ, it is a copy, so that later runs do not get them."""
    algorithm = with_default_weights(algorithm, "equal")
    if any(method.run_seed for method in nested(algorithm)):
        algorithm = deepcopy(algorithm)
        set_run_seed(algorithm, 0)
        for method in nested(algorithm):
            vars(method)["run_seed"] = None
    return algorithm
