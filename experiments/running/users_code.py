"""Identify the version of a method, model or data function that the user names as ``module:NAME``.

The key of a run has one hash for each such name. It starts as the hash of the syntax of the user's modules. The files
that this code reads are known only after it has run, so the run's record lists them as its *inputs*. Before a later
command looks up any run, ``match_stored`` compares those inputs with the files as they are now, and chooses the hash
of the stored runs that still match, or a new one.
"""

import ast
import hashlib
import inspect
import json
import os
import re
import sys
import sysconfig
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache, lru_cache
from importlib.metadata import PathDistribution
from importlib.util import find_spec
from pathlib import Path

from aldsgd.records.provenance import PACKAGES
from aldsgd.support import installation, opened_files, source
from aldsgd.support.as_python import digest
from aldsgd.support.cache import cache_dir
from aldsgd.support.opened_files import Read
from aldsgd.support.syntax import syntax_hash
from aldsgd.support.users_modules import OURS, imported, of_the_user
from experiments.running.imports import imported_files, syntax_nodes

#: What a version was made from: the name of a file -> its hash. ``MODULES`` stands for all imported modules.
Inputs = Mapping[str, str]
MODULES = "(modules)"
_FILE_NAME = re.compile(r"[\w ./~+-]{0,250}\w\.[A-Za-z]\w{0,11}")
#: The recorded runs that name these modules of ours have the hash of their bytes in their keys.
HASHED_AS_BYTES = ("experiments.shared.four_texts", "experiments.shared.setups.language")


@dataclass
class Version:
    """A user's module as this process has loaded it.

    Attributes:
        spec: The specification of the module, which is a new object after a reload.
        root: The folder in which the name of the module begins.
        modules: The contents of its file, and of the user's files that it imports.
        modules_hash: The hash of their syntax.
        beside: The contents of its file, and of those that it imports from below ``root``.
        key_hash: The hash that this process puts into keys.
        mentioned: Files that its string constants may name. Compiled libraries open files without an audit event.
        expected: The inputs of the runs that already have ``key_hash``.
    """

    spec: object
    root: Path
    modules: dict[Path, bytes]
    modules_hash: str
    beside: dict[Path, bytes]
    key_hash: str
    mentioned: list[Read]
    expected: dict[str, str] = field(default_factory=dict)

    @property
    def bytes_hash(self) -> str:
        """The hash that versions up to 0.8 put into keys."""
        return digest(b"".join(self.beside.values()))

    def inputs(self) -> dict[str, str]:
        """Return the inputs of the code so far. Later runs with this hash must find them unchanged."""
        reads = {read.path: read for read in self.mentioned if read.stamp == opened_files.stamp(read.path)}
        for file in self.modules:
            reads |= {read.path: read for read in opened_files.reads_of(str(file))}
        inputs = {MODULES: self.modules_hash}
        for read in reads.values():
            if self._is_input(read):
                is_same = (
                    read.stamp == opened_files.stamp(read.path) or read.path.endswith(".py") and source.is_frozen()
                )
                inputs[self._name_of(read)] = _hash_of(read.path) if is_same else "changed during the run"
        self.expected |= inputs
        return inputs

    def _is_input(self, read: Read) -> bool:
        is_code = Path(read.path) in self.modules or read.path.endswith(".py") and not source.is_users_file(read.path)
        is_ours = any(map(Path(read.path).is_relative_to, (installation.PACKAGE, Path(os.path.abspath(cache_dir())))))
        return not (is_code or is_ours or opened_files.is_output(read.path))

    def _name_of(self, read: Read) -> str:
        """Name a file without an absolute path: "./" is the working directory, and no prefix means ``root``."""
        path = Path(read.path)
        if read.is_relative:
            return f"./{Path(os.path.relpath(path)).as_posix()}"
        if path.is_relative_to(Path.home()) and not path.is_relative_to(self.root):
            return f"~/{path.relative_to(Path.home()).as_posix()}"
        return Path(os.path.relpath(path, self.root)).as_posix()

    def present_hash(self, name: str) -> str:
        """Return the hash that an input has now."""
        if name == MODULES:
            return self.modules_hash
        return _hash_of(
            os.path.abspath(os.path.expanduser(name) if name.startswith(("./", "~/")) else self.root / name)
        )

    def changed(self, inputs: Inputs) -> list[str]:
        """Return the names of the inputs that are different now."""
        return [name for name, recorded in inputs.items() if self.present_hash(name) != recorded]

    def match_stored(self, stored: Mapping[str, Sequence[Inputs]]) -> None:
        """Choose ``key_hash``, given the inputs of the stored runs with each hash. Runs up to version 0.8 have none."""
        for key_hash, of_runs in sorted(stored.items()):
            has_same_source = any(of_runs) or key_hash in (self.bytes_hash, self.modules_hash)
            if has_same_source and not any(map(self.changed, of_runs)):
                self.key_hash = key_hash
                self.expected = {name: recorded for inputs in of_runs for name, recorded in inputs.items()}
                return
        self.key_hash, self.expected = self.modules_hash, {}
        while self.key_hash in stored:
            names = sorted({name for inputs in stored[self.key_hash] for name in inputs})
            self.key_hash = digest(repr([self.key_hash, *map(self.present_hash, names)]))


_VERSIONS: dict[str, Version] = {}


def version_of(name: str) -> Version:
    """Return the version of "module:NAME" as this process first saw it. Raises ConfigError if it cannot be loaded."""
    imported(name)
    module = sys.modules[name.partition(":")[0]]
    known = _VERSIONS.get(module.__name__)
    if known is None or known.spec is not module.__spec__:
        with of_the_user(f"{name} has no source file, which would be part of the key of its runs"):
            file = Path(os.path.abspath(inspect.getfile(module)))
            known = _VERSIONS[module.__name__] = _read_version(file, module.__name__, module.__spec__)
    return known


def _read_version(file: Path, module: str, spec: object) -> Version:
    root = file.parents[module.count(".") + (file.name == "__init__.py")]

    def is_foreign(path: Path) -> bool:
        return "-packages" in str(path) or any(map(path.is_relative_to, OURS))

    def is_users(path: Path) -> bool:
        is_beside = path.parent == file.parent and not source.is_installed(str(path))  # as in a user's experiments/
        return is_beside or source.is_users_file(str(path)) or path in _locally_installed()

    beside = imported_files(file, lambda package: [root], lambda path: not is_foreign(path))
    if module in HASHED_AS_BYTES:
        return Version(spec, root, {}, digest(beside[file]), beside, digest(beside[file]), [])
    modules = imported_files(file, lambda package: [root, *_folders_with(package)], is_users)
    # Importing a module also runs the __init__.py of each package around it.
    packages = {package for path in modules for package in _packages_around(path) if source.is_users_file(str(package))}
    modules |= {package: source.read(package) for package in packages}
    modules_hash = digest(repr(sorted((path.name, syntax_hash(content)) for path, content in modules.items())))
    return Version(spec, root, modules, modules_hash, beside, modules_hash, list(_mentioned_files(modules)))


def _folders_with(package: str) -> list[Path]:
    """Return the folders from which Python would import a top-level module or package."""
    with suppress(ImportError, ValueError):
        if spec := find_spec(package):
            places = spec.submodule_search_locations or ([spec.origin] if spec.origin and spec.has_location else [])
            return [Path(os.path.abspath(place)).parent for place in places]
    return []


def _packages_around(file: Path) -> Iterator[Path]:
    for folder in file.parents:
        if not source.exists(folder / "__init__.py"):
            return
        yield folder / "__init__.py"


@cache
def _locally_installed() -> frozenset[Path]:
    """Return the files of the packages that were installed from a folder or a repository, and not from an index."""
    files: set[Path] = set()
    for origin in Path(sysconfig.get_path("purelib")).glob("*.dist-info/direct_url.json"):
        distribution = PathDistribution(origin.parent)
        if distribution.name not in ("aldsgd", *PACKAGES) and "archive_info" not in json.loads(origin.read_bytes()):
            files.update(Path(file.locate()) for file in distribution.files or ())
    return frozenset(files)


def _mentioned_files(modules: Mapping[Path, bytes]) -> Iterator[Read]:
    """Yield the files that string constants may name. An absent one counts too, since the code may look for it."""
    for file, content in modules.items():
        constants = (node.value for node in syntax_nodes(content) if isinstance(node, ast.Constant))
        for name in (value for value in constants if isinstance(value, str) and _FILE_NAME.fullmatch(value)):
            places = [os.path.expanduser(name), os.path.join(file.parent, name)]
            for place in [*filter(os.path.isfile, places)][:1] or places:
                yield Read(os.path.abspath(place), not os.path.isabs(place), opened_files.stamp(place))


def _hash_of(path: str) -> str:
    if path.endswith(".py") and source.exists(path):
        return syntax_hash(source.read(path))
    return _hash_of_bytes(path, opened_files.stamp(path)) if os.path.isfile(path) else "absent"


@lru_cache(maxsize=1024)
def _hash_of_bytes(path: str, _stamp: object) -> str:
    with suppress(OSError), open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()[:16]
    return "unreadable"
