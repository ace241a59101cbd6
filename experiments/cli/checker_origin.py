"""What a report says about its origin: the code, its edits, the inputs, the command and the version.

A report is sent to others, so it names files without their folders, which usually hold the sender's name.
"""

import hashlib
import os
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from aldsgd.records.provenance import environment
from aldsgd.support import installation
from aldsgd.support.commands import call
from aldsgd.support.paths import expand_arguments
from aldsgd.tracking import source
from aldsgd.tracking.certified import edits, file_of

#: Stands for a folder that an argument names.
FOLDER = "DIR"
_OUTPUTS = (".html", ".png", ".pdf", ".svg")
#: What precedes a path in an argument, as in ``--data=table:PATH``, and what follows it, as in ``PATH:ARRAY``.
_BEFORE_PATH, _AFTER_PATH = re.compile(r"^|(?<=[=:])"), re.compile(r"$|[:,]")
_FILE_IN_FOLDER = re.compile(r"(?![\w-]+[=:]).*[/\\][^/\\]+\.[A-Za-z]\w*$")
_STARTS_WORD = r"(?<![\w)\]/\\.-])"
_ABSOLUTE_FOLDERS = r"(?:[A-Za-z]:)?[/\\]+(?:[^\s/\\]+[/\\]+)+"


def _paths_in(argument: str) -> Iterator[str]:
    """Yield the longest part of an argument that names a file or a folder, if there is one."""
    starts, ends = ([found.start() for found in mark.finditer(argument)] for mark in (_BEFORE_PATH, _AFTER_PATH))
    parts = sorted((argument[start:end] for start in starts for end in ends), key=len, reverse=True)
    # A file that the command will write exists only as far as its folder, or not even that far.
    existing = [part for part in parts if os.path.exists(part) or os.path.isdir(os.path.dirname(part))]
    yield from [*existing, *filter(_FILE_IN_FOLDER.match, parts)][:1]


def _file_of_module(argument: str) -> Path | None:
    """Return the file behind an argument such as ``my_code:setup``. A probe imports it only in other processes."""
    if not (found := re.search(r"(?:^|=)([\w.]+):\w+$", argument)):
        return None
    if loaded := getattr(sys.modules.get(found[1]), "__file__", None):
        return Path(loaded)
    places = (Path(folder, *found[1].split(".")) for folder in ("", *sys.path))
    candidates = (file for place in places for file in (Path(f"{place}.py"), place / "__init__.py"))
    return next(filter(os.path.isfile, candidates), None)


def _with_hash(name: str, content: bytes) -> str:
    return f"{name} (SHA-256 {hashlib.sha256(content).hexdigest()[:12]})"


@dataclass(frozen=True)
class Origin:
    """The command line of ``check_assumptions``.

    Attributes:
        arguments: The arguments as they were typed.
        schedules: The values of ``--matrix`` or ``--probe``.
    """

    arguments: Sequence[str]
    schedules: Sequence[str] = ()

    @cached_property
    def _expanded(self) -> list[str]:
        return expand_arguments(list(self.arguments))

    @cached_property
    def _paths(self) -> list[str]:
        return [path for argument in self._expanded for path in _paths_in(argument)]

    @cached_property
    def _short_names(self) -> dict[str, str]:
        """Each way to write a path of the arguments -> what the report has in its place."""
        names = {}
        for path in self._paths:
            typed = [path, str(Path(path))] if os.path.dirname(path) else []  # a bare word may be any word of the text
            for spelling in (*typed, os.path.abspath(path), os.path.realpath(path)):
                names[spelling] = FOLDER if os.path.isdir(path) else Path(path).name
        return names

    def without_folders(self, text: str) -> str:
        """Return a text with only the file's name in place of each path."""
        for path in sorted(self._short_names, key=len, reverse=True):
            if re.search(r"\w", path):
                text = self._short_names[path].join(re.split(_STARTS_WORD + re.escape(path), text))
        # Errors name the files of the user's code. The folders that we know may have spaces in their names.
        known = set(map(os.path.abspath, ("", os.path.expanduser("~"), str(installation.folder()), *sys.path)))
        for folder in sorted(known, key=len, reverse=True):
            text = re.sub(rf"{_STARTS_WORD}{re.escape(folder)}[/\\](?:[^\s/\\]+[/\\])*", "", text)
        return re.sub(_STARTS_WORD + _ABSOLUTE_FOLDERS, "", text)

    def _files(self) -> Iterator[str]:
        inputs = [Path(path) for path in self._paths if not path.lower().endswith(_OUTPUTS)]
        for file in dict.fromkeys([*filter(None, map(_file_of_module, self._expanded)), *inputs]):
            with suppress(OSError):
                if file.is_file():
                    yield _with_hash(file.name, file.read_bytes())

    def describe(self, code: str) -> dict[str, str]:
        """Return label -> text, without any folder of the user. ``code`` says what was checked."""
        made = environment()
        version = f"aldsgd {made['versions']['aldsgd']}"
        if made["commit"]:
            version += f", commit {made['commit'][:8]}" + " with changed or added files" * (not made["clean"])
        edited = [
            _with_hash(name, source.kept(source.project_files()[name])) for name in dict.fromkeys(map(file_of, edits()))
        ]
        lines = {
            "Code": self.without_folders(code),
            "Edits of the training code": ", ".join(edited) or "none",
            "Input files": ", ".join(self._files()),
            "Command": call("check_assumptions", *map(self.without_folders, self._expanded)),
            "Version": version,
        }
        return {label: text for label, text in lines.items() if text}
