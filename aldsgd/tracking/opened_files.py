"""Note which code opens which files, through Python's audit event for opening a file."""

import hashlib
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cache, lru_cache
from importlib.util import source_from_cache
from traceback import walk_stack
from types import CodeType
from typing import Any, NamedTuple, Self
from weakref import WeakSet

from aldsgd.tracking import source

#: Beside the checkpoints of an interrupted run, this file lists what the run has read.
INPUTS_FILE = "inputs.json"
#: What is opened below these modules is opened by the command, even if a user's script has started the command.
_COMMAND = ("experiments.running.", "experiments.cli.")
#: The function that loads a data set. A run keeps the hash of the samples, so their files are not listed one by one.
_DATA_LOADER = "experiments.running.samples"
_SYSTEM_FOLDERS = ("/proc/", "/sys/", "/dev/", "/etc/", "/usr/lib/", "/usr/share/")


class Opening(NamedTuple):
    """An attempt to open a file.

    Attributes:
        path: The file's absolute path.
        is_relative: Whether it was opened by a relative one.
        stamp: Its ``stamp`` at that time.
        is_write: Whether it was opened for writing.
        at_import: Whether a module opened it while it was imported.
    """

    path: str
    is_relative: bool
    stamp: tuple[int, int] | None
    is_write: bool = False
    at_import: bool = False


class OpenedFiles:
    """The files that are opened between ``listen`` and ``close``, and the functions that have asked for each."""

    def __init__(self) -> None:
        #: The number of the command, the path, whether it is written, and the functions -> the first such opening.
        self.first: dict[tuple[int, str, bool, frozenset[CodeType]], Opening] = {}

    def listen(self) -> Self:
        _install_hook()
        _listeners.add(self)
        return self

    def close(self) -> None:
        _listeners.discard(self)

    def by(self, is_opener: Callable[[CodeType], bool]) -> tuple[list[Opening], set[str]]:
        """Return how some functions first opened each file in the last command that did, and the paths they wrote."""
        own = [(command, each) for (command, *_, codes), each in [*self.first.items()] if any(map(is_opener, codes))]
        first = {each.path: each for _, each in sorted(reversed(own), key=lambda pair: pair[0])}
        return [*first.values()], {each.path for _, each in own if each.is_write}


_listeners: WeakSet[OpenedFiles] = WeakSet()
#: What the commands of this process open. It must listen before the user's modules are imported, which may read files.
in_commands = OpenedFiles()


def begin_command() -> None:
    """Mark the start of a command. A notebook runs several in one process, and may change files between them."""
    source.facts["command"] = command_number() + 1


def command_number() -> int:
    return int(source.facts.get("command", 0))


def stamp(path: str) -> tuple[int, int] | None:
    """Return a file's size and time of change, or None if there is no such file."""
    with suppress(OSError, ValueError):
        status = os.stat(path)
        return status.st_size, status.st_mtime_ns
    return None


def hash_of_file(path: str) -> str:
    return _hash_of_bytes(os.path.abspath(path), stamp(path)) if os.path.isfile(path) else "absent"


@lru_cache(maxsize=1024)
def _hash_of_bytes(path: str, _stamp: object) -> str:
    with suppress(OSError), open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()[:16]
    return "unreadable"


@cache
def _install_hook() -> None:
    source.project_files()  # the hook needs them, and must not open a file itself
    sys.addaudithook(_on_event)


def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
    if event != "open" or isinstance(arguments[0], int) or not _listeners:
        return
    given, flags = os.fsdecode(arguments[0]), arguments[2]
    with suppress(OSError, ValueError):  # the working directory may be gone; an error here would fail the open
        path = os.path.abspath(source_from_cache(given) if given.endswith(".pyc") else given)
        is_module, is_write = path.endswith(".py"), bool(flags & (os.O_WRONLY | os.O_TRUNC | os.O_APPEND | os.O_CREAT))
        is_foreign = source.is_installed(path) or path.startswith(_SYSTEM_FOLDERS) or "__pycache__" in path
        if not is_foreign and (codes := _openers(is_module=is_module)):
            at_import = any(code.co_name == "<module>" and name != "__main__" for code, name in codes.items())
            opening = Opening(path, not os.path.isabs(given), stamp(path), is_write, at_import)
            for listener in [*_listeners]:
                listener.first.setdefault((command_number(), path, is_write, frozenset(codes)), opening)


def _openers(*, is_module: bool) -> dict[CodeType, str]:
    """Return the functions on the call stack on whose behalf a file is opened, each with the name of its module."""
    found: dict[CodeType, str] = {}
    is_below_ours = False
    for frame, _ in walk_stack(sys._getframe(2)):
        module, code = str(frame.f_globals.get("__name__")), frame.f_code
        if module == __name__ or module == _DATA_LOADER and not is_module:  # the file is being hashed, or has samples
            return {}
        if module.startswith(_COMMAND):
            break
        # An edited file also calls the unedited code, which reads checkpoints and the like.
        is_ours = module.startswith("aldsgd.") and not module.startswith(("aldsgd.al_dsgd", source.__name__))
        if not (is_ours and is_below_ours):
            found[code] = module
        is_below_ours |= is_ours
        if code.co_name == "<module>" and (is_ours or source.is_installed(code.co_filename)):  # it loads its settings
            break
    return found
