"""Replace the page in a folder. The folder is sent to others, so nothing of an earlier page may stay in it."""

import json
import sys
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from aldsgd.support.errors import amount, plain
from aldsgd.support.outputs import LIST_OF_OUTPUTS, is_output, write_output

INDEX = "index.html"
#: The subfolder for the files that only the page refers to.
ASSETS = "page"
#: Lists the files of the page, which may share its folder with the figures of other commands.
_MANIFEST = f"{ASSETS}/files.json"


def _files_in(folder: Path) -> dict[str, Path]:
    """Return the files in the places where a page has any, by their relative paths."""
    paths = [*folder.glob("*"), *(folder / ASSETS).glob("*")]
    files = sorted(path for path in paths if path.is_file() and path.name != LIST_OF_OUTPUTS)
    return {path.relative_to(folder).as_posix(): path for path in files}


def _remove_earlier_page(out: Path) -> None:
    """Delete its unchanged files. One that a viewer holds open stays, and is reported later."""
    with suppress(OSError, ValueError, TypeError):
        names = {*json.loads((out / _MANIFEST).read_bytes())}
        for name, path in _files_in(out).items():
            with suppress(OSError):
                if name in names and is_output(path):
                    path.unlink()


def replace_page(built: Path, out: Path) -> dict[str, Path]:
    """Replace the page in ``out`` by that in ``built``, and return each file's relative path -> its copy."""
    files = _files_in(built)
    page = files.pop(INDEX).read_bytes()
    _remove_earlier_page(out)
    copies: dict[str, Path] = {}
    try:
        for name, path in files.items():
            copies[name] = write_output(out / name, path.read_bytes())
            # The copy has another name if a file of the user's is in its place.
            page = page.replace(_link(name), _link(copies[name].relative_to(out).as_posix()))
        copies[INDEX] = write_output(out / INDEX, page)
    finally:  # so that the next build also finds the files of an interrupted one
        names = [path.relative_to(out).as_posix() for path in copies.values()]
        manifest = write_output(out / _MANIFEST, f"{json.dumps(names, indent=1)}\n".encode())
    if others := [name for name, path in _files_in(out).items() if path not in (*copies.values(), manifest)]:
        print(
            f"note: beside the page, {out} has {amount(len(others), 'other file')}, such as {plain(others[0])}",
            file=sys.stderr,
        )
    return copies


def _link(name: str) -> bytes:
    """Return a relative path as the page refers to it."""
    return f'"./{quote(name)}"'.encode()
