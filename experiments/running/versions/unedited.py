"""Take the unedited code from git, to keep an edit as a patch and to train the runs that it is compared with."""

import difflib
import re
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

import aldsgd
from aldsgd.records.labels import edit_hash
from aldsgd.records.provenance import git
from aldsgd.records.runs import write
from aldsgd.records.store import RunStore
from aldsgd.support import installation
from aldsgd.tracking import source
from aldsgd.tracking.certified import CERTIFICATE, is_certified
from experiments.running.configuration import RunConfig
from experiments.running.versions.users_code import Code, code_of_edits

_HEADER = f"An edit of aldsgd {aldsgd.__version__}"


@cache
def unedited_file(name: str) -> bytes | None:
    """Return the certified contents of a file, or None if git does not have them. An edit may be committed."""
    root = installation.PACKAGE.parent
    certifying = (git(root, "log", "-1", "--format=%H", "--", str(CERTIFICATE)) or b"").decode().strip()
    versions = (git(root, "show", f"{commit}:./{name}") for commit in ("HEAD", certifying) if commit)
    return next((content for content in versions if content and is_certified(name, content)), None)


def unedited_sources(files: Iterable[str]) -> dict[str, bytes] | None:
    """Return the unedited contents of edited files by their paths, or None if one is not at hand."""
    paths = source.project_files()
    sources = {paths[name]: unedited_file(name) for name in files}
    return None if None in sources.values() else {path: content for path, content in sources.items() if content}


def _patch_of(code: Code) -> str:
    """Return an edit as a patch. A file that git does not have is kept whole."""
    lines = [_HEADER]
    for path, content in sorted(code.modules.items()):
        name = (path.relative_to(code.root) if path.is_relative_to(code.root) else Path(path.name)).as_posix()
        before = unedited_file(name)
        old, new = (text.decode(errors="replace").splitlines() for text in (before or b"", content))
        lines += difflib.unified_diff(old, new, f"a/{name}" if before else "/dev/null", f"b/{name}", lineterm="")
    return "\n".join([*lines, ""])


def keep_patches(store: RunStore, configs: Sequence[RunConfig]) -> None:
    """Write the edit of these runs to ``edits/HASH.patch``."""
    for config in (config for config in configs if config.edited_files):
        patch = store.root / "edits" / f"{edit_hash(config.record()['edits'])}.patch"
        if not patch.exists():
            patch.parent.mkdir(exist_ok=True)
            write({patch: _patch_of(code_of_edits(config.edited_files))})


def earlier_patches(store: RunStore, code: Code) -> set[str]:
    """Return the hashes of the edits of earlier versions that add and remove the same lines, in whichever files."""

    def changes(patch: str) -> list[list[str]]:
        return sorted(re.findall(r"(?m)^[+-](?!\+\+ ).*", part) for part in re.split(r"(?m)^--- .*", patch))

    stored = {path.stem: path.read_text("utf-8", "replace") for path in (store.root / "edits").glob("*.patch")}
    earlier = {name: patch for name, patch in stored.items() if not patch.startswith(f"{_HEADER}\n")}
    return {name for name, patch in earlier.items() if changes(patch) == changes(_patch_of(code))}
