"""Describe the source that a process runs, so that the processes of a run can compare it.

Neither the path of the checkout nor the line endings of the operating system make a difference.
"""

import inspect
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

from aldsgd.support.as_python import digest
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import source
from aldsgd.tracking.used_variables import used_by


def _digest(path: str | Path) -> str:
    return digest(source.kept(path).replace(b"\r\n", b"\n"))[:12]


@cache
def _project_digests() -> dict[str, str]:
    return {name: _digest(path) for name, path in source.project_files().items() if not name.startswith("figures/")}


def project_digest() -> str:
    """Return one hash of all of this project's source that training may use."""
    return digest(repr(sorted(_project_digests().items())))[:12]


def require_inherited_source() -> None:
    """Raise ConfigError if this process was started by a command whose source it could not take over."""
    if source.loaded_too_early:
        file = source.loaded_too_early[0]
        raise ConfigError(f"{file} was edited after the command began; run the command again to use the new code")


def source_digests(objects: Iterable[object] = (), files: Iterable[Path] = ()) -> dict[str, str]:
    """Return a hash for each file of the library, of the loaded experiments, of ``files``, and that ``objects`` use."""
    from aldsgd.tracking.imports import folders_with, imported_files, packages_around

    require_inherited_source()
    files = set(files)
    digests = {
        name: of_file
        for name, of_file in _project_digests().items()
        if not name.startswith("experiments/") or name.removesuffix(".py").replace("/", ".") in sys.modules
    }
    for code in used_by(*objects).code:
        with suppress(OSError, TypeError):  # it was typed at a prompt
            if code.__module__ in ("__main__", "__mp_main__"):
                if code.__name__ != "<lambda>":  # its line, like the rest of the script, may differ between machines
                    digests[f"{code.__qualname__} of the main script"] = digest(inspect.getsource(code))
            elif (file := Path(inspect.getfile(code))) not in files:
                files.update(imported_files(file, folders_with, source.is_users_file))
    for file in sorted(files):
        root = file.parents[len(packages_around(file))]
        digests[file.relative_to(root).as_posix()] = _digest(file)
    return digests
