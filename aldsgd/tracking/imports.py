"""Follow the import statements of a source file, without running it."""

import ast
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from importlib.util import find_spec
from itertools import takewhile
from pathlib import Path

from aldsgd.tracking import source
from aldsgd.tracking.syntax import syntax_nodes

#: The name of a top-level module or package -> the folders in which to look for it.
Roots = Callable[[str], Iterable[Path]]


def folders_with(package: str) -> list[Path]:
    """Return the folders from which Python would import a top-level module or package."""
    with suppress(ImportError, ValueError):
        if spec := find_spec(package):
            places = spec.submodule_search_locations or ([spec.origin] if spec.origin and spec.has_location else [])
            return [Path(os.path.abspath(place)).parent for place in places]
    return []


def packages_around(file: Path) -> list[Path]:
    """Return the ``__init__.py`` of each package around a file, from the innermost on."""
    return list(takewhile(source.exists, (folder / "__init__.py" for folder in file.parents)))


def imported_files(first: Path, roots: Roots, follow: Callable[[Path], bool]) -> dict[Path, bytes]:
    """Return the contents of a file and of all that it imports, directly or indirectly.

    Only files that ``follow`` accepts are read. The keys of stored runs depend on the order of the result.
    """
    contents, waiting = {first: source.read(first)}, [first]
    while waiting:
        file = waiting.pop()
        for path in sorted(set(_candidates(file, contents[file], roots))):
            if path not in contents and source.exists(path) and follow(path):
                contents[path] = source.read(path)
                waiting.append(path)
    return contents


def _candidates(file: Path, content: bytes, roots: Roots) -> Iterator[Path]:
    """Yield the files that the import statements of a file may stand for."""
    for node in syntax_nodes(content):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        level, base = (node.level, node.module or "") if isinstance(node, ast.ImportFrom) else (0, "")
        for alias in node.names:
            words = [word for word in f"{base}.{alias.name}".split(".") if word]
            for root in file.parents[level - 1 : level] if level else roots(words[0]):
                module = root.joinpath(*words)
                # "from a import b" imports the module a.b, or takes a name from the module a.
                for place in (module, module.parent) if isinstance(node, ast.ImportFrom) else (module,):
                    yield from (Path(f"{place}.py"), place / "__init__.py")
