"""The source of the user's code, which is an edit or a ``module:NAME``, and the files that it reads."""

import ast
import inspect
import json
import os
import re
import sys
import sysconfig
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from importlib.machinery import PathFinder
from importlib.metadata import PathDistribution
from pathlib import Path
from typing import Any

from aldsgd.records.inputs import OUTPUT
from aldsgd.records.provenance import PACKAGES
from aldsgd.support import installation
from aldsgd.support.as_python import digest
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import module_state, opened_files, source, used_variables
from aldsgd.tracking.certified import edits, file_of
from aldsgd.tracking.imports import folders_with, imported_files, packages_around
from aldsgd.tracking.loaded_values import LoadedValues
from aldsgd.tracking.opened_files import Opening, hash_of_file
from aldsgd.tracking.syntax import syntax_hash, syntax_nodes
from aldsgd.tracking.users_modules import OURS, imported, of_the_user

#: The fields of a configuration that decide how its data is read.
DATA_FIELDS = ("dataset", "task", "image_size", "decimal", "day_first", "sheet", "no_header")
_FILE_NAME = re.compile(r"[\w ./~+-]{0,250}\w\.[A-Za-z]\w{0,11}")
#: How a record ends an option that holds an absolute path.
_RECORDED_PATH = re.compile(r" \([0-9a-f]{8}\)$")


@dataclass(eq=False)
class Code:
    """A user's module, or the edited files that matter for a run, as this process has loaded them.

    Attributes:
        root: The folder in which the name of the module begins.
        modules: The contents of these files, and of the user's files that they import.
        modules_hash: The hash of their syntax.
        beside: The contents of a module's file, and of those that it imports from below ``root``.
        mentioned: The files that its string constants name. Compiled libraries open files without an audit event. No
            beginning shows such a file to ``--show``, or if a model reads it only later in a run.
        earlier_hashes: The hashes that versions up to 0.9 put into keys, if those knew all of this code.
        values: The environment variables and the constants that it reads.
        key_hashes: The hash that ``matching.py`` has chosen for each ``use_of`` this code.
    """

    root: Path
    modules: dict[Path, bytes]
    modules_hash: str
    beside: dict[Path, bytes]
    mentioned: list[Opening]
    earlier_hashes: Collection[str] = ()
    key_hashes: dict[tuple, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.values = LoadedValues(self.modules)

    def key_hash(self, use: tuple) -> str:
        """Return the hash for a key. Until the code has been checked, that is the hash of its syntax."""
        return self.key_hashes.get(use, self.modules_hash)

    @property
    def bytes_hash(self) -> str:
        """The hash that versions up to 0.8 put into keys."""
        return digest(b"".join(self.beside.values()))

    def files(self, without: Collection[str] = ()) -> dict[str, str]:
        """Return the hash of each file that the code has read so far, ``without`` those at some paths."""
        opened, written = self._opened()
        unchanged = (read for read in self.mentioned if read.stamp == opened_files.stamp(read.path))
        files = {}
        for read in {read.path: read for read in (*unchanged, *opened)}.values():
            is_same = read.stamp == opened_files.stamp(read.path) or read.path.endswith(".py") and source.is_frozen()
            if self._is_input(read) and read.path not in without and read.path not in written:
                files[self._name_of(read)] = _hash_of(read.path) if is_same else "changed during the run"
        return files

    def early_files(self, of_beginning: Collection[str]) -> dict[str, str]:
        """Return the hash of each file that the code has read at its import or for its beginning.

        A file that it has written, such as a cache that the next command will read, has ``OUTPUT`` instead.
        """
        opened, written = self._opened()
        early = (read for read in opened if (read.at_import or read.path in of_beginning) and self._is_input(read))
        return {self._name_of(read): OUTPUT if read.path in written else _hash_of(read.path) for read in early}

    def _opened(self) -> tuple[list[Opening], set[str]]:
        files = {*map(str, self.modules)}
        return opened_files.in_commands.by(lambda code: os.path.abspath(code.co_filename) in files)

    def _is_input(self, read: Opening) -> bool:
        is_code = Path(read.path) in self.modules or read.path.endswith(".py") and not source.is_users_file(read.path)
        is_ours = any(map(Path(read.path).is_relative_to, (installation.PACKAGE, Path(os.path.abspath(cache_dir())))))
        return not (is_code or is_ours)

    def _name_of(self, read: Opening) -> str:
        """Name a file without an absolute path: "./" is the working directory, and no prefix means ``root``."""
        path = Path(read.path)
        if read.is_relative:
            return f"./{Path(os.path.relpath(path)).as_posix()}"
        if path.is_relative_to(Path.home()) and not path.is_relative_to(self.root):
            return f"~/{path.relative_to(Path.home()).as_posix()}"
        return Path(os.path.relpath(path, self.root)).as_posix()

    def present_hash(self, name: str) -> str:
        """Return the hash that a file of ``files`` has now."""
        return _hash_of(
            os.path.abspath(os.path.expanduser(name) if name.startswith(("./", "~/")) else self.root / name)
        )


def use_of(kind: str, fields: Mapping[str, Any]) -> tuple:
    """Return what shares one hash: a method, a data function, an edit, or a model on the data that it is built for."""
    names = {"method": ("method",), "data": ("dataset",), "model": ("model", *DATA_FIELDS), "edits": ()}[kind]
    return kind, *(fields[name] for name in names), *(file_options(fields["options"]) if kind == "method" else ())


def file_options(options: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return the options of a method that name a file or a folder, in a configuration or in a record."""
    texts = ((name, value) for name, value in options.items() if isinstance(value, str))
    return sorted((name, value) for name, value in texts if os.path.exists(value) or _RECORDED_PATH.search(value))


#: The name of a module -> its specification, which is a new object after a reload, and its code.
_LOADED: dict[str, tuple[object, Code]] = {}


def code_of(name: str) -> Code:
    """Return the code of "module:NAME" as this process first saw it. Raises ConfigError if it cannot be loaded."""
    imported(name)
    module = sys.modules[name.partition(":")[0]]
    if module.__name__ not in _LOADED or _LOADED[module.__name__][0] is not module.__spec__:
        with of_the_user(f"{name} has no source file, which would be part of the key of its runs"):
            code = _read_module(Path(os.path.abspath(inspect.getfile(module))), module.__name__)
        module_state.watched.update(filter(source.is_users_file, map(str, code.modules)))
        _LOADED[module.__name__] = module.__spec__, code
    elif stale := _LOADED[module.__name__][1].values.stale_modules():
        for each in stale:
            del sys.modules[each]
        return code_of(name)
    return _LOADED[module.__name__][1]


def code_on_disk(name: str) -> Code:
    """Return the code of "module:NAME" without importing it. Raises ConfigError if there is no such module."""
    module, places, spec = name.partition(":")[0], [os.getcwd(), *sys.path], None
    for part in module.split("."):
        spec = PathFinder.find_spec(part, places) if places and part.isidentifier() else None
        places = list(spec.submodule_search_locations or ()) if spec else []
    if spec is None or spec.origin is None:
        raise ConfigError(f"there is no module {module}")
    return _read_module(Path(os.path.abspath(spec.origin)), module)


def code_of_edits(files: Collection[str]) -> Code:
    """Return the code of some edited files of this project, with the modules that they bring in."""
    return _read_edits(tuple(edit for edit in edits() if file_of(edit) in files))


@cache
def _read_edits(entries: tuple[str, ...]) -> Code:
    paths = source.project_files()
    edited = {Path(paths[file_of(entry)]) for entry in entries}
    scripts = {Path(path) for name, path in paths.items() if name.startswith(("experiments/", "figures/"))}
    modules: dict[Path, bytes] = {}
    for file in edited:
        # The library never imports the scripts, so a module that an edit takes from among them is the user's.
        own = set() if file in scripts else scripts
        modules |= imported_files(file, folders_with, lambda path: _is_users(path) or path in own)  # noqa: B023
    opened_files.in_commands.listen()
    helpers = {str(file) for file in modules.keys() - edited if not file.is_relative_to(Path(__file__).parents[1])}
    used_variables.helpers.update(helpers)
    module_state.watched.update(helpers, map(str, edited))
    earlier = ["".join(entry.partition(":")[2] for entry in entries)] if modules.keys() == edited else []
    mentioned = [read for read in _mentioned_files(modules) if not read.path.endswith(".py")]
    return Code(
        installation.PACKAGE.parent, modules, digest(repr([entries, _syntax_of(modules)])), {}, mentioned, earlier
    )


def _syntax_of(modules: Mapping[Path, bytes]) -> str:
    return digest(repr(sorted((path.name, syntax_hash(content)) for path, content in modules.items())))


def _read_module(file: Path, module: str) -> Code:
    root = file.parents[module.count(".") + (file.name == "__init__.py")]

    def is_foreign(path: Path) -> bool:
        return "-packages" in str(path) or any(map(path.is_relative_to, OURS))

    def is_users(path: Path) -> bool:
        is_beside = path.parent == file.parent and not source.is_installed(str(path))  # as in a user's experiments/
        return is_beside or _is_users(path)

    beside = imported_files(file, lambda package: [root], lambda path: not is_foreign(path))
    modules = imported_files(file, lambda package: [root, *folders_with(package)], is_users)
    # Importing a module also runs the __init__.py of each package around it.
    packages = {package for path in modules for package in packages_around(path) if source.is_users_file(package)}
    modules |= {package: source.read(package) for package in packages}
    code = Code(root, modules, _syntax_of(modules), beside, list(_mentioned_files(modules)))
    code.earlier_hashes = code.bytes_hash, code.modules_hash
    return code


def _is_users(path: Path) -> bool:
    return source.is_users_file(path) or path in _locally_installed()


@cache
def _locally_installed() -> frozenset[Path]:
    """Return the files of the packages that were installed from a folder or a repository, and not from an index."""
    files: set[Path] = set()
    for origin in Path(sysconfig.get_path("purelib")).glob("*.dist-info/direct_url.json"):
        distribution = PathDistribution(origin.parent)
        if distribution.name not in ("aldsgd", *PACKAGES) and "archive_info" not in json.loads(origin.read_bytes()):
            files.update(Path(file.locate()) for file in distribution.files or ())
    return frozenset(files)


def _mentioned_files(modules: Mapping[Path, bytes]) -> Iterator[Opening]:
    """Yield the files that string constants name, in the working directory or beside the module."""
    for file, content in modules.items():
        constants = (node.value for node in syntax_nodes(content) if isinstance(node, ast.Constant))
        for name in (value for value in constants if isinstance(value, str) and _FILE_NAME.fullmatch(value)):
            places = [os.path.expanduser(name), os.path.join(file.parent, name)]
            for place in [*filter(os.path.isfile, places)][:1]:
                yield Opening(os.path.abspath(place), not os.path.isabs(place), opened_files.stamp(place))


def _hash_of(path: str) -> str:
    return syntax_hash(source.read(path)) if path.endswith(".py") and source.exists(path) else hash_of_file(path)
