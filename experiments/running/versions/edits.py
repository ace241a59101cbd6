"""Decide which edits of the built-in code matter for a run, so that editing AL-DSGD does not retrain its baselines."""

import re
from collections.abc import Collection, Sequence
from functools import cache
from pathlib import Path

from aldsgd.support import installation
from aldsgd.tracking import source
from aldsgd.tracking.certified import METHOD_FILES, concerns_dataset, file_of
from aldsgd.tracking.imports import imported_files
from baselines import discovery

#: Files that matter only for the methods that import them.
_METHOD_FILES = (*METHOD_FILES, "aldsgd/method/leader_")
#: An import that may stand for any method, since it is resolved only when it runs.
_INDIRECT_IMPORT = re.compile(
    rb"^\s*(from aldsgd import|import aldsgd|(from|import) (aldsgd\.)?baselines)", re.MULTILINE
)


def relevant_edits(
    edits: Sequence[str], methods: tuple[str, ...], *, dataset: str, is_asynchronous: bool
) -> tuple[str, ...]:
    """Return the edits that may change the numbers of a run of these methods."""

    def matters(file: str) -> bool:
        if file.startswith(_METHOD_FILES):
            used = _files_of(methods)
            return used is None or file in used
        if file.startswith("aldsgd/files/") and file != "aldsgd/files/holdout.py":  # which also selects subsets
            return dataset != "digits"
        return is_asynchronous or not file.startswith("aldsgd/asynchronous/")

    return tuple(edit for edit in edits if matters(file_of(edit)) and concerns_dataset(edit, dataset))


def parts_decided_by(files: Collection[str]) -> list[str]:
    """Return the parts of a beginning that an edit of these files may change. Only "method" needs no samples."""
    is_of_data = any(file.startswith(("aldsgd/data/", "aldsgd/files/")) for file in files)
    return ["data"] * is_of_data + ["model"] * any(not file.startswith(_METHOD_FILES) for file in files) + ["method"]


def methods_in(files: Collection[str]) -> list[str]:
    """Return the built-in methods that some of these files define."""
    paths = {Path(source.project_files()[file]).resolve() for file in files if file.startswith("baselines/")}
    of_baselines = [name for name in discovery.METHODS if discovery.file_of(name) in paths] if paths else []
    return list(dict.fromkeys(["aldsgd"] * any(file.startswith(_METHOD_FILES[1:]) for file in files) + of_baselines))


@cache
def _files_of(methods: tuple[str, ...]) -> frozenset[str] | None:
    """Return the files of these methods and of the methods that they import, or None if they may use any."""
    if not all(method in discovery.METHODS for method in methods):
        return None
    names = {
        Path(path).resolve(): name for name, path in source.project_files().items() if name.startswith(_METHOD_FILES)
    }
    contents: dict[Path, bytes] = {}
    for method in methods:
        first = discovery.file_of(method)
        contents |= imported_files(first, lambda package: [installation.PACKAGE.parent], names.__contains__)
    if any(map(_INDIRECT_IMPORT.search, contents.values())):
        return None
    return frozenset(names[path] for path in contents)
