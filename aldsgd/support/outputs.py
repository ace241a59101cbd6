"""Write the files whose names a command chooses itself, such as figures, captions and tables, and keep the user's.

Each folder has a hidden list with a hash of every file that a command has written there. Only a file that is on the
list, unchanged, is replaced. The list holds no names, because the folder may be sent to others.
"""

import hashlib
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from aldsgd.support import installation
from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import plain, writing

LIST_OF_OUTPUTS = ".aldsgd-outputs"
#: The figures in this folder come with the project, and git has their earlier versions.
_COMMITTED_FIGURES = installation.folder() / "figures" / "generated"
_ADVICE = ": choose another with --out"


def write_named(path: Path, content: bytes, advice: str = _ADVICE) -> Path:
    """Replace a file that the user has named, and return its path. Raises ConfigError if it cannot be written."""
    with writing(path, advice):
        replace_file(path, lambda temporary: temporary.write_bytes(content))
    return path


def write_output(path: Path, content: bytes, advice: str = _ADVICE) -> Path:
    """Write a file that the user has not named, and return the path that was written.

    If NAME.EXT is the user's file, or another program holds it open, it is kept. The content then goes to
    NAME.new.EXT, with a warning.

    Raises:
        ConfigError: the file cannot be written. ``advice`` ends the message.
    """
    with writing(path, advice):
        written, reason = _write_unless_taken(path, content)
    if reason:
        print(f"warning: {plain(str(path))} {reason}; wrote {plain(written.name)} beside it", file=sys.stderr)
    return written


def write_beside(stem: Path, figures: Sequence[Path], texts: Mapping[str, str]) -> list[Path]:
    """Write a table, given as suffix -> text, beside a figure. Return the files of both."""
    tables = [write_output(Path(f"{stem}{suffix}"), f"{text}\n".encode()) for suffix, text in texts.items()]
    beside = [Path(f"{stem}{suffix}") for suffix in (".caption.txt", ".caption.tex", ".source.csv")]
    return [*figures, *filter(is_output, beside), *tables]


def is_output(path: Path) -> bool:
    """Return whether a file is as ``write_output`` has left it."""
    with suppress(OSError):
        return _entry(path, path.read_bytes()) in _read_list(path.parent)
    return False


def _write_unless_taken(path: Path, content: bytes) -> tuple[Path, str]:
    """Return the path that was written, and the reason if it is not ``path``."""
    # This comes first, so that an interruption leaves no file off the list. It also adopts a file with this content.
    add_to_list(path, content)
    if not _may_replace(path):
        reason = "is kept, because it was edited or written by something else"
    else:
        try:
            replace_file(path, lambda temporary: temporary.write_bytes(content))
            return path, ""
        except PermissionError as error:
            if not path.exists():
                raise
            reason = f"cannot be replaced ({error.strerror}), and is out of date"
    written, _ = _write_unless_taken(path.with_stem(f"{path.stem}.new"), content)
    return written, reason


def _may_replace(path: Path) -> bool:
    if not path.exists(follow_symlinks=False):
        return True
    if path.is_symlink() or not path.is_file():
        return False
    return is_output(path) or path.parent.resolve() == _COMMITTED_FIGURES.resolve()


def _entry(path: Path, content: bytes) -> bytes:
    """Return the line of a file in the list. Line endings that git has converted are not an edit."""
    name = path.name.encode(errors="surrogateescape")
    return hashlib.sha256(name + b"/" + content.replace(b"\r\n", b"\n")).hexdigest().encode()


def _read_list(folder: Path) -> bytes:
    with suppress(FileNotFoundError, PermissionError):
        return (folder / LIST_OF_OUTPUTS).read_bytes()
    return b""


def add_to_list(path: Path, content: bytes) -> None:
    """Append to the list, which several processes can do at once.

    Another user's list may be read-only. The file then counts as the user's, which loses nothing.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    if (entry := _entry(path, content)) not in _read_list(path.parent):
        with suppress(PermissionError), open(path.parent / LIST_OF_OUTPUTS, "ab") as file:
            file.write(entry + b"\n")
