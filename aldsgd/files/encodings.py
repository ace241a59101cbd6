"""The text of a file, in whatever letters and packing it was saved."""

import bz2
import gzip
import lzma
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from aldsgd.support.errors import ConfigError, one_line, plain
from aldsgd.support.paths import user_path

PACKED: dict[bytes, Callable] = {b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ": lzma.open}


@contextmanager
def reading(path: object, advice: str = "name a whole file, such as a CSV") -> Iterator[None]:
    """Inside, what a file raises that is damaged, or needs a package, becomes a ConfigError that names it."""
    try:
        yield
    except ConfigError:
        raise
    except ImportError as error:
        raise ConfigError(f"{path} needs another package ({one_line(error)}): install it, or save as CSV") from None
    except Exception as error:  # each format has errors of its own
        reason = getattr(error, "strerror", None) or one_line(error)
        raise ConfigError(
            f"{plain(str(getattr(error, 'filename', None) or path))} cannot be read ({reason}): {advice}"
        ) from None


def content_of(path: Path, most_bytes: int | None = None) -> bytes:
    """Return the bytes of a file, which may be compressed. Raises ConfigError if there are more than ``most_bytes``."""
    path, stream = user_path(path), None
    with reading(path):
        if path.exists() and not path.is_file():  # a pipe or a device might never end
            raise OSError("it is not a file")
        with open(path, "rb") as file:
            start = file.read(64)
        check_not_pointer(start, path)
        if start.startswith(b"PK\3\4"):
            with zipfile.ZipFile(path) as packed:
                names = [name for name in packed.namelist() if not name.startswith("__MACOSX") and name[-1] != "/"]
                if not {"[Content_Types].xml", "mimetype"} & set(names):  # no workbook
                    if len(names) != 1:
                        raise ConfigError(f"{path} holds {len(names)} files: unpack it, and name one")
                    stream = packed.open(names[0])
        unpack = next((unpack for mark, unpack in PACKED.items() if start.startswith(mark)), open)
        with stream or unpack(path, "rb") as file:
            content = file.read(most_bytes + 1 if most_bytes else -1)
    if most_bytes and len(content) > most_bytes:
        raise ConfigError(f"{path} is too large: the limit is {most_bytes // 2**20} MiB")
    return content


def check_not_pointer(start: bytes, path: Path | str) -> None:
    """Raise ConfigError if a file that begins with these bytes only stands in for one that is stored in Git LFS."""
    if start.startswith(b"version https://git-lfs.github.com/spec/"):
        raise ConfigError(f"{path} is only a Git LFS pointer: fetch the file with 'git lfs pull'")


def text_of(content: bytes, path: Path) -> tuple[str, tuple[str, ...]]:
    """Decode UTF-8, UTF-16 or UTF-32 with a byte-order mark, or Windows-1252. Return the text and a note on it."""
    from bs4 import UnicodeDammit  # only here: training needs torch and NumPy alone

    if not content:  # which the library would log as a failure
        return "", ()
    # Latin-1 decodes any bytes, so the library never comes to guess a code page.
    decoded = UnicodeDammit(content, user_encodings=["utf-8", "cp1252", "latin-1"])
    text, encoding = decoded.unicode_markup or "", decoded.original_encoding
    if any(letter in text for letter in "\0\1\2"):
        raise ConfigError(f"{path} contains NUL bytes, so it is not a text file: name a CSV, or a text in UTF-8")
    if encoding == "latin-1":
        raise ConfigError(f"{path} is in an unknown encoding: save it as UTF-8")
    text = text.replace("\r\n", "\n").replace("\r", "\n") if "\r" in text else text
    return text, ("not UTF-8, so read as Windows-1252",) if encoding == "cp1252" else ()


def read_text(path: Path, most_bytes: int) -> str:
    """Return the text of a file, which may be compressed. Raises ConfigError if it is larger than ``most_bytes``."""
    return text_of(content_of(path, most_bytes), path)[0]
