"""Write files so that a reader never sees a part of one."""

import contextlib
import errno
import os
import time
import uuid
from collections.abc import Callable
from pathlib import Path

#: The seconds to wait after each refusal of a rename.
RENAME_WAITS = (0.02, 0.05, 0.1, 0.25, 0.5, 1.0)


def replace_file(path: Path, write: Callable[[Path], object]) -> None:
    """Write ``path`` atomically: ``write(temporary_path)`` in the same folder, then rename.

    A reader sees the old file or the whole new one, never a part; two writers do not mix. Where it fails, as on a full
    disk, nothing is left behind but the old file, and OSError names ``path``.
    """
    # Not the number of the process, which two containers on one folder can share.
    temporary = path.with_name(f".{path.stem}.{uuid.uuid4().hex[:12]}{path.suffix}")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        try:
            write(temporary)
            rename(temporary, path)
        except BaseException:
            with contextlib.suppress(OSError):
                temporary.unlink()
            raise
    except OSError as error:
        raise OSError(error.errno or errno.EIO, error.strerror or str(error), str(path)) from error


def rename(source: Path, target: Path) -> None:
    """Rename a file or a folder atomically, and try again for two seconds while the system refuses.

    On Windows and its drives in WSL, a virus scanner, an indexer or OneDrive briefly holds each new file open, and
    neither the file nor its folder can be renamed meanwhile.
    """
    for wait in RENAME_WAITS:
        try:
            return os.replace(source, target)
        except OSError as error:
            if error.errno not in (errno.EACCES, errno.EPERM, errno.EBUSY):
                raise
        time.sleep(wait)
    os.replace(source, target)


def flush(path: Path) -> None:
    """Have the system write a file, or the names in a folder, to the disk now, so that a power cut cannot undo it.

    Some file systems only say then that the disk is full, which raises OSError; not every system can flush a folder.
    """
    folder = path.is_dir()
    with contextlib.suppress(OSError) if folder else contextlib.nullcontext():
        number = os.open(path, os.O_RDONLY if folder else os.O_RDWR)
        try:
            os.fsync(number)
        finally:
            os.close(number)
