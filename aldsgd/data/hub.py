"""Download a data set from the Hugging Face hub, which is usually much faster than its original server."""

import os
import shutil
import sys
import uuid
from collections.abc import Callable
from pathlib import Path

from aldsgd.data.catalogue import DATASETS
from aldsgd.records.sharing import writable_folder
from aldsgd.support.cache import rename
from aldsgd.support.errors import ConfigError, one_line, package

#: $HF_ENDPOINT names a mirror instead, as it does for Hugging Face's own libraries.
ENDPOINT = "https://huggingface.co"
FILES = ("train-00000-of-00001.parquet", "test-00000-of-00001.parquet")


def offers(name: str) -> bool:
    """Check whether the hub has a data set and may be used; $HF_HUB_OFFLINE forbids that."""
    is_offline = os.environ.get("HF_HUB_OFFLINE", "").lower() in ("1", "true", "yes", "on")
    return DATASETS[name].repository is not None and not is_offline


def download(name: str, root: Path, verify: Callable[[Path], None]) -> Path:
    """Download the Parquet files of a data set into ROOT/NAME-parquet, and return that folder.

    The files arrive in a hidden folder, which is renamed only after ``verify`` has accepted it. After a failed or
    interrupted transfer, the next call keeps the files that are complete.

    Raises:
        ConfigError: the download or ``verify`` fails.
    """
    endpoint = (os.environ.get("HF_ENDPOINT") or ENDPOINT).rstrip("/")
    repository, folder = DATASETS[name].repository or ("", "")
    target, staging = root / f"{name}-parquet", _staging_folder(name, root)
    print(f"downloading {name} from {endpoint} into {root}", file=sys.stderr, flush=True)
    os.environ.setdefault("HF_HUB_DISABLE_TELEMETRY", "1")
    fetch = package("huggingface_hub", "downloading").hf_hub_download
    transferred, wanted = False, ""
    try:
        for file in FILES:
            wanted = f"{file} from {endpoint}/datasets/{repository}/resolve/main/{folder}/{file}"
            fetch(repository, f"{folder}/{file}", repo_type="dataset", local_dir=staging, endpoint=endpoint)
        transferred, wanted = True, f"{name} from {endpoint}"
        verify(staging / folder)
        if os.path.lexists(target):  # a damaged copy, which is not ours to delete
            target = target.with_name(f"{target.name}-{uuid.uuid4().hex[:8]}")
        rename(staging / folder, target)
    except Exception as error:  # the versions of huggingface_hub use different HTTP clients, each with its own errors
        raise ConfigError(f"could not fetch {wanted} ({one_line(error)})") from None
    finally:
        if transferred or not (staging / folder / FILES[0]).exists():
            discard_partial(name, root)
    return target


def _staging_folder(name: str, root: Path) -> Path:
    return writable_folder(root / f".{name}-download")


def discard_partial(name: str, root: Path) -> None:
    """Remove what an unfinished download has left."""
    shutil.rmtree(_staging_folder(name, root), ignore_errors=True)
