"""Download a data set from the Hugging Face hub, which is usually much faster than its original server."""

import os
import shutil
import uuid
from collections.abc import Callable
from pathlib import Path

from aldsgd.data.catalogue import DATASETS
from aldsgd.data.downloads import receive, store
from aldsgd.support.errors import ConfigError

#: $HF_ENDPOINT names a mirror instead, as it does for Hugging Face's own libraries.
ENDPOINT = "https://huggingface.co"
FILES = ("train-00000-of-00001.parquet", "test-00000-of-00001.parquet")


def offers(name: str) -> bool:
    """Check whether the hub has a data set and may be used; $HF_HUB_OFFLINE forbids that."""
    is_offline = os.environ.get("HF_HUB_OFFLINE", "").lower() in ("1", "true", "yes", "on")
    return DATASETS[name].repository is not None and not is_offline


def download(name: str, root: Path, verify: Callable[[Path], None]) -> None:
    """Download the Parquet files of a data set into ROOT/NAME-parquet. Raises ConfigError if that or ``verify`` fails.

    ``huggingface_hub`` is not used, because it waits for a silent server for over six minutes.
    """
    endpoint = (os.environ.get("HF_ENDPOINT") or ENDPOINT).rstrip("/")
    repository, folder = DATASETS[name].repository or ("", "")
    address, target = f"{endpoint}/datasets/{repository}/resolve/main/{folder}", root / f"{name}-parquet"
    if os.path.lexists(target):  # a damaged copy, which is not ours to delete
        target = target.with_name(f"{target.name}-{uuid.uuid4().hex[:8]}")
    token = "".join(os.environ.get("HF_TOKEN", "").split())  # the error about a line break would show it
    try:
        contents = {file: receive(f"{address}/{file}", token) for file in FILES}
        for file, content in contents.items():
            store(content, target / file)
        verify(target)
    except (ConfigError, OSError) as error:
        shutil.rmtree(target, ignore_errors=True)
        raise ConfigError(f"could not fetch {name} from {endpoint}: {error}") from None
