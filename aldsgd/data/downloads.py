"""Download a file so that a stalled transfer ends, a wrong file is never kept, and an error names its address."""

import hashlib
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from aldsgd.support.cache import replace_file
from aldsgd.support.errors import ConfigError, one_line

#: A transfer fails after so many seconds without any data.
STALL_SECONDS = 30.0


class _TransferError(Exception):
    """The server or the network has failed, and not the disk."""


@contextmanager
def downloading(name: str, root: Path) -> Iterator[None]:
    """Let one process at a time download a dataset into ``root``. Raises ConfigError if that cannot be written."""
    from aldsgd.records.sharing import locked  # training does not need it

    try:
        root.mkdir(parents=True, exist_ok=True)
        with locked(root / f".{name}.downloading"):
            yield
    except OSError as error:
        raise ConfigError(
            f"{name} cannot be downloaded into {root} ({one_line(error)}): name another folder with --data"
        ) from error


def download_file(urls: Sequence[str], path: Path, algorithm: str, checksum: str) -> None:
    """Fetch ``path`` from the first address that has it, unless it is there. Raises ConfigError if none has.

    ``algorithm`` is hashlib's name for the kind of ``checksum``.
    """

    def is_right(file: Path) -> bool:
        return hashlib.new(algorithm, file.read_bytes(), usedforsecurity=False).hexdigest() == checksum

    def fetch(url: str, temporary: Path) -> None:
        with temporary.open("wb") as file:
            file.writelines(_receive(url))
        if not is_right(temporary):
            raise _TransferError("it sent an incomplete or another file, such as the login page of a proxy")

    if path.is_file() and is_right(path):
        return
    failures = []
    for url in urls:
        print(f"downloading {url}", file=sys.stderr, flush=True)
        try:
            return replace_file(path, partial(fetch, url))
        except _TransferError as error:
            failures.append(f"{url} ({error})")
    raise ConfigError(
        f"could not fetch {path.name} from {' or '.join(failures)}; check the connection, or fetch that file on "
        f"another machine and put it into {path.parent}"
    )


def _receive(url: str) -> Iterator[bytes]:
    """Yield the content at an address in pieces, with a progress bar on a terminal."""
    from tqdm import tqdm

    try:
        with (
            urlopen(Request(url, headers={"User-Agent": "aldsgd"}), timeout=STALL_SECONDS) as response,
            tqdm(total=response.length, unit="B", unit_scale=True, disable=None, leave=False) as bar,
        ):
            while piece := response.read(2**16):
                bar.update(len(piece))
                yield piece
    except TimeoutError:
        raise _TransferError(f"no data for {STALL_SECONDS:g} s") from None
    except (OSError, HTTPException) as error:
        if isinstance(error, HTTPError):
            error.close()
        raise _TransferError(one_line(error)) from None
