"""Support results folders that several jobs or users share: a lock, and files that may not be read."""

import os
import shutil
import threading
import time
import warnings
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from aldsgd.support.errors import ConfigError
from aldsgd.support.paths import permitted

#: The holder of a lock renews it several times in this period. An older lock was left by a job that was killed.
STALE_SECONDS = 10.0
#: The files and folders that this process was not allowed to read.
FORBIDDEN: set[Path] = set()


class Forbidden(ConfigError):
    """A file may not be read. It is not damaged, so it must not be replaced."""

    def __init__(self, path: Path | str):
        super().__init__(
            f"{path} cannot be read (Permission denied): ask its owner to make it readable, or name another folder "
            "with --results"
        )


def skip_forbidden(path: Path) -> None:
    """Note that a file may not be read, and warn once that its runs are left out."""
    if path not in FORBIDDEN:
        FORBIDDEN.add(path)
        warnings.warn(f"{path} cannot be read (Permission denied), so its runs are left out", stacklevel=3)


def still_forbidden(root: Path) -> list[Path]:
    """Return the files below ``root`` that were skipped and still may not be read."""
    return sorted(path for path in FORBIDDEN if root in path.parents and not permitted(path, os.R_OK))


def writable_folder(folder: Path) -> Path:
    """Return ``folder``, or this user's copy of it if it belongs to another user, such as a run's checkpoints."""
    if not hasattr(os, "getuid") or not os.path.isdir(folder):
        return folder
    own = folder.with_name(f"{folder.name}.user{os.getuid()}")
    if not os.path.isdir(own):
        if permitted(folder, os.R_OK | os.W_OK | os.X_OK):
            return folder
        if permitted(folder.parent, os.W_OK):
            # Files only, without their permissions. A checkpoint that is copied in part fails its checksums.
            for parent, _, names in os.walk(folder):
                target = own / Path(parent).relative_to(folder)
                with suppress(OSError):
                    target.mkdir(exist_ok=True)
                    for name in names:
                        shutil.copyfile(Path(parent, name), target / name)
    return own


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Hold a lock, which is a folder at ``path``.

    Creating a folder is atomic on every network file system, needs no permission on another user's file, and leaves
    nothing behind. If the folder cannot be created, the block runs without the lock and reports its own errors.
    """
    if not _acquire(path):
        yield
        return
    released = threading.Event()
    renewal = threading.Thread(target=_renew, args=(path, released), daemon=True)
    try:
        renewal.start()
        yield
    finally:
        released.set()
        with suppress(OSError):
            path.rmdir()


def _renew(path: Path, released: threading.Event) -> None:
    while not released.wait(STALE_SECONDS / 10):
        with suppress(OSError):
            os.utime(path)


def _acquire(path: Path) -> bool:
    holder, since = None, time.monotonic()  # by our own clock, because the file server's may differ
    while True:
        try:
            path.mkdir()
            return True
        except FileExistsError:
            pass
        except OSError:
            return False
        try:
            state = path.lstat()
            if holder != (state.st_ino, state.st_mtime_ns):
                holder, since = (state.st_ino, state.st_mtime_ns), time.monotonic()
            elif time.monotonic() - since > STALE_SECONDS:
                path.rmdir()
        except FileNotFoundError:
            continue
        except OSError:
            return False
        time.sleep(0.02)
