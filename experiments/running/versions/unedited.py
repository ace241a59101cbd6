"""Take the unedited code from git, to keep an edit as a patch and to train the runs that it is compared with."""

import difflib
import subprocess
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path

from aldsgd.records.labels import edit_hash
from aldsgd.records.runs import write
from aldsgd.records.store import RunStore
from aldsgd.support import installation
from aldsgd.tracking import source
from aldsgd.tracking.certified import CERTIFICATE, is_certified
from experiments.running.configuration import RunConfig
from experiments.running.versions.users_code import code_of_edits


def _git(*arguments: str) -> bytes:
    with suppress(OSError, subprocess.SubprocessError):
        command = ["git", "-C", str(installation.PACKAGE.parent), *arguments]
        return subprocess.run(command, check=True, capture_output=True, timeout=30).stdout
    return b""


@cache
def unedited_file(name: str) -> bytes | None:
    """Return the certified contents of a file, or None if git does not have them. An edit may be committed."""
    certifying = _git("log", "-1", "--format=%H", "--", str(CERTIFICATE)).decode().strip()
    versions = (_git("show", f"{commit}:./{name}") for commit in ("HEAD", certifying) if commit)
    return next((content for content in versions if content and is_certified(name, content)), None)


def unedited_sources(files: Iterable[str]) -> dict[str, bytes] | None:
    """Return the unedited contents of edited files by their paths, or None if one is not at hand."""
    paths = source.project_files()
    sources = {paths[name]: unedited_file(name) for name in files}
    return None if None in sources.values() else {path: content for path, content in sources.items() if content}


def keep_patches(store: RunStore, configs: Sequence[RunConfig]) -> None:
    """Write the edit of these runs to ``edits/HASH.patch``. A file that git does not have is kept whole."""
    for entries in {tuple(config.record()["edits"]) for config in configs if config.edited_files}:
        code = code_of_edits(tuple(entry.partition(":")[0] for entry in entries))
        lines: list[str] = []
        for path, content in sorted(code.modules.items()):
            name = (path.relative_to(code.root) if path.is_relative_to(code.root) else Path(path.name)).as_posix()
            before = unedited_file(name)
            old, new = (text.decode(errors="replace").splitlines() for text in (before or b"", content))
            lines += difflib.unified_diff(old, new, f"a/{name}" if before else "/dev/null", f"b/{name}", lineterm="")
        patch = store.root / "edits" / f"{edit_hash(entries)}.patch"
        if not patch.exists():
            patch.parent.mkdir(exist_ok=True)
            write({patch: "\n".join([*lines, ""])})
