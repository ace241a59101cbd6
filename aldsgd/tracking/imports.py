"""Follow the import statements of a source file, without running it."""

import ast
import warnings
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from aldsgd.tracking import source

#: The name of a top-level module or package -> the folders in which to look for it.
Roots = Callable[[str], Iterable[Path]]


def syntax_nodes(content: bytes) -> list[ast.AST]:
    """Return all nodes of a file's syntax tree, or none for a compiled module."""
    try:
        with warnings.catch_warnings(action="ignore"):
            return list(ast.walk(ast.parse(content)))
    except (SyntaxError, ValueError):
        return []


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
