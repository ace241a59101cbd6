"""Download a file so that a passing fault is survived, a stalled transfer ends, and a wrong file is never kept."""

import hashlib
import ssl
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from aldsgd.support.atomic import replace_file
from aldsgd.support.errors import ConfigError, one_line, package

#: A transfer fails after so many seconds without any data.
STALL_SECONDS = 30.0
#: A cut transfer or one of these replies is tried again so often, after growing pauses or when Retry-After says.
RETRIES, BACKOFF_SECONDS, PASSING_FAULTS = 4, 1.0, (408, 429, 500, 502, 503, 504)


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
    from urllib3.exceptions import HTTPError, ProtocolError, ReadTimeoutError

    requests = package("requests", "downloading")
    print(f"downloading {url}", file=sys.stderr, flush=True)
    passing = {"status_forcelist": PASSING_FAULTS, "backoff_factor": BACKOFF_SECONDS, "retry_after_max": 300}
    # A silent or absent server is not asked again.
    retry = requests.adapters.Retry(RETRIES, connect=False, read=False, other=0, raise_on_status=False, **passing)
    headers = {
        "User-Agent": "aldsgd",
        "Accept-Encoding": "identity",
        "Authorization": token and f"Bearer {token}" or None,
    }
    content, authorities = bytearray(), ssl.get_default_verify_paths().cafile or True
    with requests.Session() as session, tqdm(unit="B", unit_scale=True, disable=None, leave=False) as bar:
        for scheme in ("http://", "https://"):
            session.mount(scheme, requests.adapters.HTTPAdapter(max_retries=retry))
        for _ in range(RETRIES + 1):
            try:
                with session.get(url, headers=headers, stream=True, timeout=STALL_SECONDS, verify=authorities) as reply:
                    if not reply.ok:
                        raise OSError(f"HTTP error {reply.status_code}: {reply.reason}")
                    if reply.status_code != 206:  # the server begins anew
                        content.clear()
                        bar.reset(reply.raw.length_remaining)
                    for part in reply.iter_content(2**16):
                        content += part
                        bar.update(len(part))
                return bytes(content)
            except (OSError, HTTPError, ValueError) as error:
                if isinstance(cause := error.args[0] if error.args else None, ReadTimeoutError):
                    raise ConfigError(f"{url} (no data for {STALL_SECONDS:g} s)") from None
                if not isinstance(cause, ProtocolError):
                    raise ConfigError(f"{url} ({one_line(error)})") from None
                headers["Range"] = f"bytes={len(content)}-"
    raise ConfigError(f"{url} (the transfer was cut {RETRIES + 1} times)")


def store(content: bytes, path: Path) -> None:
    replace_file(path, lambda temporary: temporary.write_bytes(content))
