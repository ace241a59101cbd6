"""Describe the source that a process runs, so that the processes of a run can compare it.

Files are named as in a checkout or by their modules, and line endings are normalised, so neither the path of the
checkout nor the operating system makes a difference.
"""

import ast
import hashlib
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any

from aldsgd.support.errors import ConfigError
from aldsgd.tracking import source

_MAIN = ("__main__", "__mp_main__")


def _digest(content: bytes) -> str:
    return hashlib.sha256(content.replace(b"\r\n", b"\n")).hexdigest()[:12]


@cache
def _project_digests() -> dict[str, str]:
    files = source.project_files().items()
    return {name: _digest(source.kept(path)) for name, path in files if not name.startswith("figures/")}


def project_digest() -> str:
    """Return one hash of all of this project's source that training may use."""
    return _digest(repr(sorted(_project_digests().items())).encode())


def require_inherited_source() -> None:
    """Raise ConfigError if this process was started by a command whose source it could not take over."""
    if source.loaded_too_early:
        file = source.loaded_too_early[0]
        raise ConfigError(f"{file} was edited after the command began; run the command again to use the new code")


def source_digests(objects: Iterable[Any] = (), files: Mapping[str, Path] | None = None) -> dict[str, str]:
    """Return a hash for each file of the library, for the loaded experiments, and for the user's modules.

    The user's modules are those that define ``objects``, such as a method and a model, and those that they use.
    ``files`` are further files, by the names under which they are compared.
    """
    require_inherited_source()
    objects = list(objects)
    digests = {
        name: digest
        for name, digest in _project_digests().items()
        if not name.startswith("experiments/") or name.removesuffix(".py").replace("/", ".") in sys.modules
    }
    for name, file in _users_modules(objects).items():
        with suppress(OSError, SyntaxError, ValueError):
            if name in _MAIN:
                digests["the main script"] = _digest(_definitions(source.kept(file), objects))
            else:
                ending = "/__init__.py" if file.endswith("__init__.py") else ".py"
                digests[name.replace(".", "/") + ending] = _digest(source.kept(file))
    return digests | {name: _digest(source.kept(path)) for name, path in (files or {}).items()}


def _definitions(script: bytes, objects: list[Any]) -> bytes:
    """Return the classes and functions of a script that the objects use. The rest may differ between machines."""
    defined = {node.name: node for node in ast.parse(script).body if isinstance(node, ast.ClassDef | ast.FunctionDef)}
    names = (getattr(value, "__qualname__", type(value).__qualname__) for value in objects)
    waiting, used = {name.partition(".")[0] for name in names} & defined.keys(), set()
    while waiting:
        used.add(name := waiting.pop())
        waiting |= {node.id for node in ast.walk(defined[name]) if isinstance(node, ast.Name)} & defined.keys() - used
    return "\n".join(ast.unparse(defined[name]) for name in sorted(used)).encode()


def _module_names(value: Any) -> Iterator[str]:
    """Yield the modules whose code a value runs."""
    kind = type(value)  # isinstance would make a lazy object load itself
    if issubclass(kind, ModuleType):
        yield object.__getattribute__(value, "__dict__").get("__name__", "")
    elif kind is partial:
        yield from _module_names(value.func)
    elif kind is FunctionType:
        yield value.__module__
    else:
        yield from (base.__module__ for base in (value if issubclass(kind, type) else kind).__mro__)


def _users_modules(objects: Iterable[Any]) -> dict[str, str]:
    """Return the file of each of the user's modules that the objects use, by the module's name."""
    found: dict[str, str] = {}
    waiting, seen = {name for value in objects for name in _module_names(value)}, set()
    while waiting:
        seen.add(name := waiting.pop())
        namespace = vars(sys.modules[name]) if sys.modules.get(name) is not None else {}
        if isinstance(file := namespace.get("__file__"), str) and source.is_users_file(file):
            found[name] = file
            if name not in _MAIN:  # which also imports what has nothing to do with training
                waiting |= {used for value in list(namespace.values()) for used in _module_names(value)} - seen
    return found
