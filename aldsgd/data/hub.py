"""Download a data set from the Hugging Face hub, which is usually much faster than its original server."""

import io
import os
import shutil
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

from aldsgd.data.formats import MAX_FILE_BYTES
from aldsgd.records.sharing import writable_folder
from aldsgd.support.errors import ConfigError, one_line, package

#: $HF_ENDPOINT names a mirror instead, as it does for Hugging Face's own libraries.
ENDPOINT = "https://huggingface.co"
#: Data set -> its repository, and the folder of its files there.
REPOSITORIES = {
    "cifar10": ("uoft-cs/cifar10", "plain_text"),
    "cifar100": ("uoft-cs/cifar100", "cifar100"),
    "fashionmnist": ("zalando-datasets/fashion_mnist", "fashion_mnist"),
}
FILES = ("train-00000-of-00001.parquet", "test-00000-of-00001.parquet")
#: A server that answers with an error of its own is asked again for this long.
TIMEOUT_SECONDS = 30
#: The errors of a dropped connection, which older versions of huggingface_hub do not retry themselves.
DROPPED = ("RemoteProtocolError", "ReadError")


def offers(name: str) -> bool:
    """Check whether the hub has a data set and may be used; $HF_HUB_OFFLINE forbids that."""
    return name in REPOSITORIES and os.environ.get("HF_HUB_OFFLINE", "").lower() not in ("1", "true", "yes", "on")


def download(name: str, root: Path, verify: Callable[[Path], None]) -> Path:
    """Download the Parquet files of a data set into ROOT/NAME-parquet, and return that folder.

    The files arrive in a hidden folder, which is renamed only after ``verify`` has accepted it. After a failed or
    interrupted transfer, the next call continues with what has arrived.

    Raises:
        ConfigError: the download or ``verify`` fails.
    """
    endpoint = (os.environ.get("HF_ENDPOINT") or ENDPOINT).rstrip("/")
    repository, folder = REPOSITORIES[name]
    target, staging = root / f"{name}-parquet", _staging_folder(name, root)
    print(f"downloading {name} from {endpoint} into {root}", file=sys.stderr, flush=True)
    transferred = False
    try:
        staging.mkdir(exist_ok=True)
        # The suffix keeps unverified files from being found as a copy of the data set.
        for file in FILES:
            _fetch(f"{endpoint}/datasets/{repository}/resolve/main/{folder}/{file}", staging / f"{file}.done")
        transferred = True
        for file in FILES:
            (staging / f"{file}.done").replace(staging / file)
        verify(staging)
        if os.path.lexists(target):  # a damaged copy, which is not ours to delete
            target = target.with_name(f"{target.name}-{uuid.uuid4().hex[:8]}")
        staging.rename(target)
    except Exception as error:  # the versions of huggingface_hub use different HTTP clients, each with its own errors
        raise ConfigError(f"{endpoint}: {one_line(error)}") from None
    finally:
        if transferred or not any(path.stat().st_size for path in staging.glob("*")):
            discard_partial(name, root)
    return target


def _staging_folder(name: str, root: Path) -> Path:
    return writable_folder(root / f".{name}-download")


def discard_partial(name: str, root: Path) -> None:
    """Remove what an unfinished download has left."""
    shutil.rmtree(_staging_folder(name, root), ignore_errors=True)


class _BoundedFile(io.BufferedWriter):
    """A file that refuses to grow beyond the size of any file of these data sets."""

    def write(self, chunk: Any, /) -> int:
        if self.tell() + len(chunk) > MAX_FILE_BYTES:
            self.truncate(0)
            raise ValueError("it sends a file that is larger than any of this data set")
        return super().write(chunk)


def _headers() -> dict[str, str]:
    """Return the headers of a download. The library's ``build_hf_headers`` would send a request for telemetry."""
    anonymous = package("huggingface_hub.constants", "downloading").HF_HUB_DISABLE_IMPLICIT_TOKEN
    token = None if anonymous else package("huggingface_hub", "downloading").get_token()
    return {"user-agent": "aldsgd"} | ({"authorization": f"Bearer {token}"} if token else {})


def _fetch(url: str, path: Path) -> None:
    """Download a file unless it is there. The library retries dropped connections and HTTP 429.

    ``hf_hub_download`` would need the hub's own headers, which a plain mirror lacks, and it discards partial files.
    """
    http_get = package("huggingface_hub.file_download", "downloading").http_get
    headers = _headers()
    partial, waited = path.with_suffix(".part"), 0
    while not path.exists():
        try:
            with _BoundedFile(io.FileIO(partial, "ab")) as file:
                http_get(url, file, resume_size=file.tell(), headers=headers, displayed_filename=path.stem)
            partial.replace(path)
        except Exception as error:
            status = getattr(getattr(error, "response", None), "status_code", 0)
            if status == 416 and partial.stat().st_size:  # the partial file is not shorter than the server's
                partial.unlink()
            elif (status >= 500 or type(error).__name__ in DROPPED) and waited < TIMEOUT_SECONDS:
                time.sleep(waited + 1)
                waited += waited + 1
            else:
                raise
