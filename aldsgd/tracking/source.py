"""Keep the source with which a command started, so that editing the checkout does not change a running command.

Python reads a file when it is first imported, and a new process reads all files again. A command therefore *freezes*
its source: it reads this project's files at once, and the user's when they are first used, and from then on imports
from these copies. The processes that it starts inherit the copies. A program that only imports the library is never
frozen, but keeps each of this project's files as it has imported it.
"""

import marshal
import os
import sys
import sysconfig
import tempfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

from aldsgd.support import installation

_SUFFIXES = (".py", ".h", ".cpp")
#: Looked up before ``_CopyFinder`` is installed: sysconfig imports a module, and on Python 3.13 it is not reentrant.
_STANDARD_LIBRARY = sysconfig.get_path("stdlib") + os.sep

#: The contents of source files, by their absolute paths.
_copies: dict[str, bytes] = {}
#: Files that this process had to load before it could use its parent's copies, and that differ from those.
loaded_too_early: list[str] = []
#: What a frozen process has found out about its source, such as its commit. It is inherited with the copies.
facts: dict[str, Any] = {}


def is_frozen() -> bool:
    return _CopyFinder in sys.meta_path


def freeze_if_command() -> None:
    """Freeze the source of a command, or take over that of the process which started this one."""
    if inherited := os.environ.pop(installation.INHERITED, None):
        _inherit(inherited)
    elif installation.is_command():
        project_files()
    else:
        return
    if not is_frozen():
        sys.meta_path.insert(sys.meta_path.index(PathFinder), _CopyFinder)


def _inherit(path: str) -> None:
    with suppress(OSError, EOFError):  # the parent has ended; the ranks of a run compare their source in any case
        copies, known = marshal.loads(Path(path).read_bytes())
        os.unlink(path)
        _copies.update(copies)
        facts.update(known)
        loaded_too_early.extend(filter(_is_edited, (str(each.__file__) for each in loaded_modules(_copies).values())))


@contextmanager
def passed_on() -> Iterator[Path | None]:
    """Let one process that starts within the block inherit the copies.

    Yields the file that holds them, or None if none can be written. The process deletes it, unless it ends too early.
    """
    project_files()
    path = None
    with suppress(OSError), tempfile.NamedTemporaryFile(prefix="aldsgd-source-", delete=False) as file:
        path = Path(file.name)
        marshal.dump((_copies, facts), file.file)
        file.flush()
        os.environ[installation.INHERITED] = file.name
    try:
        yield path
    finally:
        os.environ.pop(installation.INHERITED, None)


@contextmanager
def replaced(contents: Mapping[str, bytes]) -> Iterator[None]:
    """Let the processes that start within the block inherit other contents of some files, given by their paths."""
    own = {path: kept(path) for path in contents}
    _copies.update(contents)
    try:
        yield
    finally:
        _copies.update(own)


@cache
def project_files() -> dict[str, str]:
    """Return the paths of this project's source files by their names in a checkout, and keep a copy of each."""
    folders = {name: installation.folder() / name for name in ("experiments", "figures")}
    folders |= {"aldsgd": installation.PACKAGE, "baselines": installation.baselines_folder()}
    paths, searched_apart = {}, (installation.INSTALLED, folders["baselines"])  # an installation nests them
    for package, folder in folders.items():
        for parent, subfolders, names in os.walk(folder):
            subfolders[:] = [name for name in subfolders if name[0] != "." and Path(parent, name) not in searched_apart]
            for path in (Path(parent, name) for name in names if name.endswith(_SUFFIXES) and name[0] != "."):
                with suppress(OSError):  # a link may lead nowhere
                    kept(path)
                    paths[f"{package}/{path.relative_to(folder).as_posix()}"] = str(path)
    with suppress(OSError):
        if main := getattr(sys.modules.get("__main__"), "__file__", None):
            kept(main)
    return paths


def kept(path: str | Path) -> bytes:
    """Return a file's contents as this process first saw them."""
    name = os.path.abspath(path)
    if name not in _copies:
        _copies[name] = Path(name).read_bytes()
    return _copies[name]


def read(path: str | Path) -> bytes:
    """Return what an import of this file would now execute. This project's files count as they were first seen."""
    if not is_frozen() and os.path.abspath(path) not in _project_paths():
        _copies.pop(os.path.abspath(path), None)
    return kept(path)


def exists(path: str | Path) -> bool:
    """Return whether ``read`` would find this file."""
    return os.path.isfile(path) or is_frozen() and os.path.abspath(path) in _copies


def is_users_file(path: str | Path) -> bool:
    """Return whether a Python file belongs neither to this project, nor to Python or an installed package."""
    return (name := str(path)).endswith(".py") and not is_installed(name) and name not in _project_paths()


@cache
def _project_paths() -> frozenset[str]:
    return frozenset(project_files().values())


def is_installed(path: str) -> bool:
    return "site-packages" in path or "dist-packages" in path or path.startswith(_STANDARD_LIBRARY)


def loaded_modules(files: Collection[str]) -> dict[str, ModuleType]:
    """Return the loaded modules that come from some files, by their names. Lazy modules stay lazy."""
    modules = (module for module in list(sys.modules.values()) if type(module) is ModuleType) if files else ()
    return {module.__name__: module for module in modules if vars(module).get("__file__") in files}


def _is_edited(path: str) -> bool:
    try:
        return Path(path).read_bytes() != _copies[path]
    except OSError:
        return True


def differs_from_disk() -> bool:
    """Return whether this project's files may have changed since this process loaded them."""
    if is_frozen():
        return any(map(_is_edited, _project_paths()))
    # Without copies from the start, only the time of a file's last change can tell.
    try:
        loaded = loaded_modules(_project_paths()).values()
        return any(os.stat(str(module.__file__)).st_ctime > installation.IMPORTED_AT for module in loaded)
    except OSError:
        return True


class _CopyLoader(SourceFileLoader):
    """Loads a module from its copy. The cached bytecode belongs to the file on disk, so it is not used."""

    def get_code(self, fullname: str) -> CodeType:
        return compile(kept(self.path), self.path, "exec", dont_inherit=True)


class _CopyFinder:
    """Finds modules as Python does, but loads the copy of a file that has been changed or removed."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path, target)
        if spec is None or spec.origin is None:
            stems = (os.path.abspath(os.path.join(folder, name.rpartition(".")[2])) for folder in path or sys.path)
            files = (file for stem in stems for file in (os.path.join(stem, "__init__.py"), f"{stem}.py"))
            origin = next(filter(_copies.__contains__, files), None)
            return spec_from_file_location(name, origin, loader=_CopyLoader(name, origin)) if origin else spec
        origin = os.path.abspath(spec.origin)
        if origin in _copies:
            if _is_edited(origin) and target is None:  # with a target, the program has asked to reload the module
                spec.loader = _CopyLoader(name, origin)
        elif origin.endswith(".py") and not is_installed(origin):
            with suppress(OSError):
                kept(origin)
        return spec


class _ImportWitness:
    """Finds nothing, but keeps each file of this project that a program imports or reloads."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> None:
        spec = PathFinder.find_spec(name, path, target) if name.startswith("aldsgd.") and not is_frozen() else None
        if spec and spec.origin and kept(spec.origin) and _is_edited(file := os.path.abspath(spec.origin)):
            del _copies[file]
            kept(file)
            if certified := sys.modules.get("aldsgd.tracking.certified"):
                certified.edits.cache_clear()


for _name, _module in list(sys.modules.items()):
    if _name.startswith("aldsgd.") and (_file := getattr(_module, "__file__", None)):
        with suppress(OSError):
            kept(_file)
sys.meta_path.insert(0, _ImportWitness)
