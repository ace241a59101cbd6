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

from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError, one_line

#: A transfer fails after so many seconds without any data.
STALL_SECONDS = 30.0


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

    def is_right(content: bytes) -> bool:
        return hashlib.new(algorithm, content, usedforsecurity=False).hexdigest() == checksum

    if path.is_file() and is_right(path.read_bytes()):
        return
    failures = []
    for url in urls:
        try:
            if is_right(content := receive(url)):
                return store(content, path)
            failures.append(f"{url} (it sent an incomplete or another file, such as the login page of a proxy)")
        except ConfigError as error:
            failures.append(str(error))
    raise ConfigError(
        f"could not fetch {path.name} from {' or '.join(failures)}; check the connection, or fetch that file on "
        f"another machine and put it into {path.parent}"
    )


def receive(url: str, token: str | None = None) -> bytes:
    """Return the content at an address. It stays in memory, so that a killed transfer leaves no file."""
    from tqdm import tqdm

    print(f"downloading {url}", file=sys.stderr, flush=True)
    try:
        request = Request(url, headers={"User-Agent": "aldsgd"})
        if token:  # which must not follow a redirect to another host
            request.add_unredirected_header("Authorization", f"Bearer {token}")
        with (
            urlopen(request, timeout=STALL_SECONDS) as response,
            tqdm.wrapattr(response, "read", total=response.length, disable=None, leave=False) as counted,
        ):
            return b"".join(iter(partial(counted.read, 2**16), b""))
    except (OSError, HTTPException, ValueError) as error:
        if isinstance(error, HTTPError):
            error.close()
        cause = f"no data for {STALL_SECONDS:g} s" if isinstance(error, TimeoutError) else one_line(error)
        raise ConfigError(f"{url} ({cause})") from None


def store(content: bytes, path: Path) -> None:
    replace_file(path, lambda temporary: temporary.write_bytes(content))
