"""Keep solved mixing weights and decoded data between runs."""

import contextlib
import os
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any
from zipfile import BadZipFile

import numpy as np

from aldsgd.support.atomic import replace_file
from aldsgd.support.installation import INSTALLED
from aldsgd.support.paths import user_path


def cache_dir() -> Path:
    """Folder for recomputable files: ``$ALDSGD_CACHE``, else ``.cache`` in the checkout (git-ignored), and where the
    package was installed the user's cache folder."""
    if named := os.environ.get("ALDSGD_CACHE"):
        return user_path(named)
    if not INSTALLED.is_dir():
        return INSTALLED.parents[1] / ".cache"
    from platformdirs import user_cache_dir

    return Path(user_cache_dir("aldsgd"))


def cached_arrays(
    name: str, key: str, decode: Callable[[], dict[str, Any]], *, warn: bool = True
) -> dict[str, np.ndarray]:
    """Return the named arrays of ``decode()``, which is called only if the cache has none with this name and key.

    ``warn``: whether decoding takes long enough to report a cache that cannot be written.
    """
    path = cache_dir() / "decoded" / f"{name}.npz"
    with contextlib.suppress(OSError, ValueError, KeyError, EOFError, BadZipFile), open(path, "rb") as file:
        stored = np.load(file)
        if str(stored["key"]) == key:
            return dict(stored)
    arrays: dict[str, Any] = {field: np.asarray(value) for field, value in decode().items()}
    try:
        replace_file(path, lambda temporary: np.savez(temporary, key=key, **arrays))
    except OSError as error:
        if warn:
            warnings.warn(f"decoded images are not kept for the next run: {error}", stacklevel=2)
    return arrays
