"""Note which files a user's code reads, through Python's audit event for opening a file."""

import os
import sys
from contextlib import suppress
from importlib.util import source_from_cache
from traceback import walk_stack
from typing import Any, NamedTuple

from aldsgd.support import source

#: Beside the checkpoints of an interrupted run, this file lists what the run has read.
INPUTS_FILE = "inputs.json"
#: What is opened below these modules is opened by the command, even if a user's script has started the command.
_COMMAND = ("experiments.running.", "experiments.cli.")
#: The function that loads a data set. A run keeps the hash of the samples, so their files are not listed one by one.
_DATA_LOADER = "experiments.running.samples"
_SYSTEM_FOLDERS = ("/proc/", "/sys/", "/dev/", "/etc/", "/usr/lib/", "/usr/share/")


class Read(NamedTuple):
    """A file that was read: its absolute path, whether it was opened by a relative one, and its ``stamp`` then."""

    path: str
    is_relative: bool
    stamp: tuple[int, int] | None


#: The modules that a command line has named. Their reads count even if they lie inside this project or are installed.
_named_modules: set[str] = set()
#: Source file -> what was read while its code was running, by path.
_reads: dict[str, dict[str, Read]] = {}
_written: set[str] = set()


def watch(module: str) -> None:
    """Start noting reads. Call this before a user's module is imported, which may read files itself."""
    if not _named_modules:
        source.project_files()  # the hook needs them, and must not open a file itself
        sys.addaudithook(_on_event)
    _named_modules.add(module)


def stamp(path: str) -> tuple[int, int] | None:
    """Return a file's size and time of change, or None if there is no such file."""
    with suppress(OSError, ValueError):
        status = os.stat(path)
        return status.st_size, status.st_mtime_ns
    return None


def reads_of(source_file: str) -> list[Read]:
    """Return what the code of a source file has read or tried to read."""
    return list(_reads.get(source_file, {}).values())


def is_output(path: str) -> bool:
    """Return whether the user's code has written this file, as it does with a log or a cache."""
    return path in _written


def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event != "open" or isinstance(arguments[0], int):
        return
    given, flags = os.fsdecode(arguments[0]), arguments[2]
    with suppress(OSError, ValueError):  # the working directory may be gone; an error here would fail the open
        path = os.path.abspath(source_from_cache(given) if given.endswith(".pyc") else given)
        if source.is_installed(path) or path.startswith(_SYSTEM_FOLDERS) or "__pycache__" in path:
            return
        for reader in _readers(is_module=path.endswith(".py")):
            if flags & (os.O_WRONLY | os.O_RDWR):
                _written.add(path)
            else:
                _reads.setdefault(reader, {})[path] = Read(path, not os.path.isabs(given), stamp(path))


def _readers(*, is_module: bool) -> set[str]:
    """Return the user's source files on the call stack."""
    readers: set[str] = set()
    for frame, _ in walk_stack(sys._getframe()):
        module, file = str(frame.f_globals.get("__name__")), frame.f_code.co_filename
        if module.startswith(_COMMAND):
            return set() if module == _DATA_LOADER and not is_module else readers
        if module in _named_modules or source.is_users_file(file):
            readers.add(os.path.abspath(file))
        elif frame.f_code.co_name == "<module>" and not readers:  # a library is loading its own settings
            break
    return readers
