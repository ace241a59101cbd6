"""Read a small matrix of numbers from a text file or a NumPy file."""

import re
from pathlib import Path

import numpy as np

from aldsgd.support.errors import ConfigError, brief, plain
from aldsgd.support.paths import user_path

MOST_BYTES = 2**23


def read_matrix(path: str | Path) -> np.ndarray:
    """Read a ``.npy`` file, or a text file with one row per line.

    Entries are separated by commas, semicolons or spaces, and may be fractions such as 1/3. Square brackets and
    comments that start with ``#`` are ignored. Raises ConfigError, naming the line, for anything else.
    """
    path = user_path(path)
    name = plain(str(path))
    try:
        with open(path, "rb") as file:
            content = file.read(MOST_BYTES + 1)
        if len(content) > MOST_BYTES:
            raise ConfigError(f"{name} is larger than {MOST_BYTES // 2**20} MB, the limit for a matrix")
        if content.startswith(b"\x93NUMPY"):
            return np.array(np.load(path, mmap_mode="r", allow_pickle=False))
        text = content.decode("utf-16" if content.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
    except ConfigError:
        raise
    except OSError as error:
        raise ConfigError(f"{name} cannot be read ({error.strerror})") from None
    except (ValueError, EOFError):
        raise ConfigError(f"{name} is neither a text file nor a .npy file of numbers") from None
    rows: list[list[float]] = []
    for number, line in enumerate(text.splitlines(), 1):
        place, line = f"line {number} of {name}", line.partition("#")[0]
        # A spreadsheet that separates its cells by semicolons writes decimal commas.
        line = line.replace(",", ".") if ";" in line.rstrip().rstrip(";") else line
        if row := [_parse_entry(entry, place) for entry in re.findall(r'[^\s,;\[\]"]+', line)]:
            if rows and len(row) != len(rows[0]):
                raise ConfigError(f"{place} has {len(row)} entries, but the first row has {len(rows[0])}")
            rows.append(row)
    if not rows:
        raise ConfigError(f"{name} contains no numbers")
    return np.array(rows)


def _parse_entry(entry: str, place: str) -> float:
    numerator, slash, denominator = entry.replace("−", "-").partition("/")
    try:
        return float(numerator) / float(denominator) if slash else float(numerator)
    except (ValueError, ZeroDivisionError):
        raise ConfigError(
            f"{place}: {brief(entry)} is not a number; write only the entries, without a header"
        ) from None
