"""Names of data in files of one's own, and what they stand for. Loads no torch."""

import hashlib
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.paths import user_path

#: Kinds of such data, named as "kind:PATH".
FILES = ("text", "folder", "table")
#: Endings of image files: torchvision's, and others that Pillow reads.
IMAGES = (
    ".jpg", ".jpeg", ".png", ".ppm", ".bmp", ".pgm", ".tif", ".tiff", ".webp", ".gif", ".jfif", ".jpe", ".jp2", ".avif",
    ".pbm", ".tga",
)  # fmt: skip
#: Endings of images that it does not read.
UNREAD = (".heic", ".heif", ".svg", ".raw", ".dng", ".cr2", ".cr3", ".nef", ".arw", ".psd", ".dcm", ".pdf", ".npy")


@dataclass(frozen=True)
class Asked:
    """What the user says of a file that can be read in two ways; None: the file has to tell.

    decimal: the decimal sign. day_first: whether 01/02/2024 is in February. sheet: of a workbook. no_header: whether
    the first row is a record.
    """

    decimal: str | None = None
    day_first: bool | None = None
    sheet: str | None = None
    no_header: bool | None = None


def own_data(name: str) -> bool:
    """Whether a data set is in files of one's own."""
    return ":" in name and name.partition(":")[0] in FILES


def table_parts(name: str) -> tuple[str, str | None]:
    """ "PATH,TARGET" -> (PATH, TARGET), either of which may hold commas; no target where a file has that whole name, or
    it has no comma."""
    if "," not in name or user_path(name).exists():
        return name, None
    words = name.split(",")
    parts = [(",".join(words[:k]), ",".join(words[k:])) for k in range(len(words) - 1, 0, -1)]
    return next((part for part in parts if user_path(part[0]).is_file()), parts[0])


def files_hash(name: str) -> str:
    """SHA-256, shortened, of the files of a data set; part of the key of its runs. Raises ConfigError."""
    kind, _, path = name.partition(":")
    path = user_path(table_parts(path)[0] if kind == "table" else path)
    files = [path]
    if path.is_dir():
        files = sorted(file for file in path.rglob("*") if file.suffix.lower() in IMAGES or "-ubyte" in file.name)
    try:
        marks = tuple((str(file), file.stat().st_size, file.stat().st_mtime_ns) for file in files)
        return _hash(str(path), marks)
    except OSError as error:
        raise ConfigError(f"{path} cannot be read ({one_line(error)}); name another file or folder") from None


@lru_cache(maxsize=16)
def _hash(path: str, marks: tuple) -> str:
    digest = hashlib.sha256()
    for file, _, _ in marks:
        with open(file, "rb") as opened:
            digest.update(
                f"{Path(file).relative_to(path)} {hashlib.file_digest(opened, 'sha256').hexdigest()}".encode()
            )
    return digest.hexdigest()[:16]
