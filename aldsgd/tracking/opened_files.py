"""Note which files a user's code reads, through Python's audit event for opening a file."""

import hashlib
import os
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, lru_cache
from importlib.util import source_from_cache
from itertools import takewhile
from pathlib import Path
from traceback import walk_stack
from types import CodeType
from typing import Any, NamedTuple
from weakref import WeakSet

from aldsgd.tracking import source

#: Beside the checkpoints of an interrupted run, this file lists what the run has read.
INPUTS_FILE = "inputs.json"
#: What is opened below these modules is opened by the command, even if a user's script has started the command.
_COMMAND = ("experiments.running.", "experiments.cli.")
#: The function that loads a data set. A run keeps the hash of the samples, so their files are not listed one by one.
_DATA_LOADER = "experiments.running.samples"
_SYSTEM_FOLDERS = ("/proc/", "/sys/", "/dev/", "/etc/", "/usr/lib/", "/usr/share/")


class Read(NamedTuple):
    """A file that was read.

    Attributes:
        path: Its absolute path.
        is_relative: Whether it was opened by a relative one.
        stamp: Its ``stamp`` when the command first read it.
        at_import: Whether a module read it while it was imported.
        command: The ``command_number`` then.
    """

    path: str
    is_relative: bool
    stamp: tuple[int, int] | None
    at_import: bool = False
    command: int = 0


#: The modules that a command line has named, and the files that an edit brings in. Their reads count even if they lie
#: inside this project or are installed.
_watched: set[str] = set()
_edited_files: set[str] = set()
#: Source file -> what was read while its code was running, by path.
_reads: dict[str, dict[str, Read]] = {}
_written: set[str] = set()
_recordings: list[set[str]] = []


@cache
def _install_hook() -> None:
    source.project_files()  # the hook needs them, and must not open a file itself
    sys.addaudithook(_on_event)


def watch(*modules: str | Path, edited: Iterable[str | Path] = ()) -> None:
    """Start noting the reads of modules, given by name or by file. This must precede their import, which may read."""
    _install_hook()
    _watched.update(map(str, modules))
    _edited_files.update(map(str, edited))


def begin_command() -> None:
    """Mark the start of a command. A notebook runs several in one process, and may change files between them."""
    source.facts["command"] = command_number() + 1


def command_number() -> int:
    return int(source.facts.get("command", 0))


@contextmanager
def recording() -> Iterator[set[str]]:
    """Collect the paths that the user's code opens within the block."""
    _recordings.append(set())
    try:
        yield _recordings[-1]
    finally:
        _recordings.pop()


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


class Inputs:
    """The files that some functions open from now on, until ``close``.

    Attributes:
        read: The hash of each file that they have read, as it was then.
        written: The files that they have written without reading them first, such as logs.
    """

    def __init__(self, codes: Iterable[CodeType]) -> None:
        self.codes, self.read, self.written = set[CodeType](), dict[str, str](), set[str]()
        self.listen(codes)

    def listen(self, codes: Iterable[CodeType]) -> None:
        self.codes.update(codes)
        if self.codes:
            _install_hook()
            _listeners.add(self)

    def note(self, path: str, is_written: bool) -> None:
        if path in self.read or path in self.written:
            return
        if is_written:
            self.written.add(path)
        else:
            self.read[path] = hash_of_file(path)

    def close(self) -> None:
        _listeners.discard(self)


_listeners: WeakSet[Inputs] = WeakSet()


def reads_of(source_files: Iterable[Path]) -> list[Read]:
    """Return what the code of some source files has opened or tried to open."""
    return [read for file in source_files for read in _reads.get(str(file), {}).values()]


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
        if sys._getframe(1).f_globals is globals():  # the file is being hashed
            return
        is_written, callers = bool(flags & (os.O_WRONLY | os.O_TRUNC | os.O_APPEND | os.O_CREAT)), _callers()
        for listener in [each for each in _listeners if each.codes & callers]:
            listener.note(path, is_written)
        for reader, at_import in _readers(is_module=path.endswith(".py")).items() if _watched or _edited_files else ():
            if is_written:
                _written.add(path)
            reads = _reads.setdefault(reader, {})
            if path not in reads or reads[path].command != command_number():
                reads[path] = Read(path, not os.path.isabs(given), stamp(path), at_import, command_number())
            for paths in _recordings:
                paths.add(path)


def _callers() -> set[CodeType]:
    """Return the functions on the call stack, unless the file is read for an import or for a traceback."""
    codes = (frame.f_code for frame, _ in walk_stack(sys._getframe(2)))
    return {*takewhile(lambda code: code.co_name not in ("_find_and_load", "updatecache"), codes)}


def _readers(*, is_module: bool) -> dict[str, bool]:
    """Return the user's source files on the call stack, and whether the read belongs to the import of one of them."""
    readers: list[str] = []
    at_import = is_ours = False
    for frame, _ in walk_stack(sys._getframe().f_back.f_back):  # type: ignore[union-attr]
        module, file = str(frame.f_globals.get("__name__")), frame.f_code.co_filename
        if module.startswith(_COMMAND):
            readers = [] if module == _DATA_LOADER and not is_module else readers
            break
        # An edited file also calls the unedited code, which reads checkpoints and the like.
        is_edit = file in _edited_files and not is_ours
        if is_edit or module in _watched or file in _watched or source.is_users_file(file):
            readers.append(os.path.abspath(file))
            at_import |= frame.f_code.co_name == "<module>" and module != "__main__"
        elif frame.f_code.co_name == "<module>" and not readers:  # a library is loading its own settings
            break
        else:
            is_ours |= module.startswith("aldsgd.") and module != source.__name__
    return dict.fromkeys(readers, at_import)
