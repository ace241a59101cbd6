"""Resume checkpoints of earlier versions, which trained on a public data set in the order of its files."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from aldsgd.data.datasets import Data, content_hash, in_file_order
from aldsgd.support.paths import user_path
from aldsgd.training.samples import Samples

#: Checkpoints of format 1 do not name their data. All of them were trained in the order of the files.
FIRST_FORMAT = "format 1"


def checkpoint_data_hash(folder: str | Path) -> str | None:
    """Return the data hash in the newest readable checkpoint of a folder, FIRST_FORMAT, or None."""
    with suppress(OSError):
        for path in sorted(user_path(folder).glob("epoch-*/state.json"), reverse=True):
            with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
                record = json.loads(path.read_text(encoding="utf-8"))
                return FIRST_FORMAT if record["format"] == 1 else str(record["identity"]["data"])
    return None


def data_for_checkpoint(trainer: Any, data: Data, folder: str | Path | None) -> Data | None:
    """Return ``data`` in the order of its files if the checkpoint in ``folder`` needs that, else None.

    Every process must call this; the checkpoint of rank 0 decides.
    """
    earlier = None
    if trainer.network.rank == 0 and folder is not None and data.origin and data.origin.reordered:
        stored = checkpoint_data_hash(folder)
        if stored is not None and stored != content_hash(trainer.data) and (candidate := in_file_order(data)):
            trained_on = Samples(trainer.algorithm, candidate, trainer.settings).data  # with faulty workers' labels
            earlier = candidate if stored in (FIRST_FORMAT, content_hash(trained_on)) else None
    if not trainer.network.agree(int(earlier is not None)):
        return None
    return earlier or in_file_order(data)
