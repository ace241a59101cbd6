"""Download a data set from the Hugging Face hub, which is usually much faster than its original server."""

import os
import shutil
import sys
import uuid
from collections.abc import Callable
from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

from aldsgd.data.formats import MAX_FILE_BYTES
from aldsgd.support.errors import ConfigError, one_line

#: $HF_ENDPOINT names a mirror instead, as it does for Hugging Face's own libraries.
ENDPOINT = "https://huggingface.co"
#: Data set -> its repository, and the folder of its files there.
REPOSITORIES = {
    "cifar10": ("uoft-cs/cifar10", "plain_text"),
    "cifar100": ("uoft-cs/cifar100", "cifar100"),
    "fashionmnist": ("zalando-datasets/fashion_mnist", "fashion_mnist"),
}
FILES = ("train-00000-of-00001.parquet", "test-00000-of-00001.parquet")
TIMEOUT_SECONDS = 30


def offers(name: str) -> bool:
    """Check whether the hub has a data set and may be used; $HF_HUB_OFFLINE forbids that."""
    return name in REPOSITORIES and os.environ.get("HF_HUB_OFFLINE", "").lower() not in ("1", "true", "yes", "on")


def download(name: str, root: Path, verify: Callable[[Path], None]) -> Path:
    """Download the Parquet files of a data set into ROOT/NAME-parquet, and return that folder.

    The files arrive in a hidden folder, which is renamed only after ``verify`` has accepted it.

    Raises:
        ConfigError: the download or ``verify`` fails. Nothing is left behind.
    """
    endpoint = (os.environ.get("HF_ENDPOINT") or ENDPOINT).rstrip("/")
    repository, folder = REPOSITORIES[name]
    target, unique = root / f"{name}-parquet", uuid.uuid4().hex[:8]
    staging = root / f".{target.name}.{unique}"
    print(f"downloading {name} from {endpoint} into {root}", file=sys.stderr, flush=True)
    try:
        staging.mkdir()
        for file in FILES:
            _fetch(f"{endpoint}/datasets/{repository}/resolve/main/{folder}/{file}", staging / file)
        verify(staging)
        if os.path.lexists(target):  # a damaged copy, which is not ours to delete
            target = target.with_name(f"{target.name}-{unique}")
        staging.rename(target)
    except (OSError, ValueError, HTTPException) as error:
        raise ConfigError(f"{endpoint}: {one_line(error)}") from None
    finally:
        shutil.rmtree(staging, ignore_errors=True)
    return target


def _fetch(url: str, path: Path) -> None:
    with urlopen(url, timeout=TIMEOUT_SECONDS) as response, open(path, "wb") as file:
        while chunk := response.read(1 << 20):
            file.write(chunk)
            if file.tell() > MAX_FILE_BYTES:
                raise ValueError(f"{path.name} is larger than any file of this data set")
        if int(response.headers.get("Content-Length") or 0) > file.tell():
            raise ValueError(f"the connection was closed before the end of {path.name}")
