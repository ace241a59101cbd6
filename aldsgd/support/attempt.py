"""Communicate with the batch file that started this process (experiments/slurm/job.sh).

One attempt of a job shares a folder between its nodes. Outside a batch file, these functions do nothing.
"""

import hashlib
import os
import signal
import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from aldsgd.support.atomic import replace_file


def folder() -> Path | None:
    path = os.environ.get("ALDSGD_ATTEMPT")
    return Path(path) if path else None


def started() -> float:
    """Return the attempt's start, or else now, on the clock ``time.perf_counter``. A restart does not reset it."""
    start = os.environ.get("ALDSGD_ATTEMPT_START", "")
    return time.perf_counter() - (max(time.time() - int(start), 0.0) if start.isdecimal() else 0.0)


def received_signal() -> int:
    """Return the signal that the job has received, or 0. The shared file system is asked once a second."""
    return _read_signal(int(time.monotonic()))


@lru_cache(maxsize=1)
def _read_signal(_second: int) -> int:
    if (shared := folder()) is None:
        return 0
    return next((getattr(signal, name) for name in ("SIGTERM", "SIGUSR1") if os.path.exists(shared / name)), 0)


def _write(name: str, text: str) -> bool:
    if (shared := folder()) is not None and os.path.isdir(shared):
        with suppress(OSError):
            replace_file(shared / name, lambda temporary: temporary.write_bytes(text.encode()))
            return True
    return False


def record_progress() -> None:
    """Note that the next attempt will start further on than this one did."""
    _write("progress", "")


def record_exit_code(code: int) -> bool:
    """Set the exit code of the job, and return whether a batch file will read it."""
    return _write("exit_code", str(code))


def is_first_to_report(message: str) -> bool:
    """Return False if another process of this attempt has already claimed this message."""
    if (shared := folder()) is not None:
        try:
            (shared / hashlib.sha256(message.encode(errors="replace")).hexdigest()).mkdir()
        except OSError as error:
            return not isinstance(error, FileExistsError)
    return True
