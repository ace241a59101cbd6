"""Replace the page in a folder. The folder is sent to others, so nothing of an earlier page may stay in it."""

import hashlib
import json
import sys
from pathlib import Path

from aldsgd.support.errors import ConfigError, amount, plain
from figures import style

#: The subfolder for the files that only the page refers to.
ASSETS = "page"
#: Lists the name and the hash of each file of the page. A file that differs from it is the user's, and is not deleted.
_MANIFEST = f"{ASSETS}/files.json"


def _files_in(folder: Path) -> dict[str, Path]:
    """Return the files in the places where a page has any, by their relative paths."""
    paths = [*folder.glob("*"), *(folder / ASSETS).glob("*")]
    return {path.relative_to(folder).as_posix(): path for path in sorted(paths) if path.is_file()}


def _hash(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()


def _remove_earlier_page(out: Path) -> None:
    try:
        hashes = dict(json.loads((out / _MANIFEST).read_bytes()))
    except (OSError, ValueError, TypeError):
        return
    try:
        for name, path in _files_in(out).items():
            if name in hashes and hashes[name] == _hash(path):
                path.unlink()
    except OSError as error:
        raise ConfigError(f"the page in {out} cannot be replaced ({error.strerror}): choose another --out") from None


def replace_page(built: Path, out: Path) -> None:
    """Delete the files of the page in ``out``, and copy those of the page in ``built`` there."""
    files = _files_in(built)
    _remove_earlier_page(out)
    # The manifest comes first, so that the next build also finds the files of an interrupted one.
    hashes = {name: _hash(path) for name, path in files.items()}
    style.write_file(out / _MANIFEST, f"{json.dumps(hashes, indent=1)}\n".encode())
    for name, path in files.items():
        style.write_file(out / name, path.read_bytes())
    if others := [name for name in _files_in(out) if name not in (*files, _MANIFEST)]:
        print(
            f"note: beside the page, {out} has {amount(len(others), 'other file')}, such as {plain(others[0])}",
            file=sys.stderr,
        )
