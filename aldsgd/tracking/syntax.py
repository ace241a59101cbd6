"""Hash what a Python file computes, and not how it is written. The hash is the same on every supported Python."""

import ast
import hashlib
import warnings
from collections.abc import Iterator
from contextlib import suppress
from itertools import filterfalse

#: Fields of the syntax tree that no computation depends on: type annotations, and the prefix of u"text".
_IGNORED_FIELDS = frozenset({"annotation", "returns", "type_comment", "type_ignores", "kind"})


def parse(content: bytes) -> ast.Module | None:
    """Return a file's syntax tree, or None for a compiled module or a file that cannot be imported."""
    with suppress(SyntaxError, ValueError), warnings.catch_warnings(action="ignore"):  # importing it gives the warnings
        return ast.parse(content)
    return None


def syntax_nodes(content: bytes) -> list[ast.AST]:
    return list(ast.walk(tree)) if (tree := parse(content)) else []


def syntax_hash(content: bytes) -> str:
    """Return a hash that ignores comments, docstrings, layout, annotations, and the text of messages."""
    return _hash(tree) if (tree := parse(content)) else hashlib.sha256(content).hexdigest()[:16]


def row_hashes(content: bytes, file: str) -> dict[str, str]:
    """Return a hash for each row of a file's first dictionary. It covers that row and the rest of the file."""
    tree, rows = ast.parse(content, file), {}
    table = next(node for node in ast.walk(tree) if isinstance(node, ast.Dict))
    for name, row in list(zip(table.keys, table.values, strict=True)):
        if isinstance(name, ast.Constant):
            rows[str(name.value)] = row
            table.keys.remove(name)
            table.values.remove(row)
    return {name: _hash([tree, row]) for name, row in rows.items()}


def _hash(tree: object) -> str:
    return hashlib.sha256(" ".join(_words(tree)).encode()).hexdigest()[:16]


def _words(node: object) -> Iterator[str]:
    """Write out a tree. Unlike ``ast.dump``, this leaves out empty fields, since each Python adds new ones."""
    if isinstance(node, list):
        yield "["
        for child in filterfalse(_does_nothing, node):
            yield from _words(child)
        yield "]"
    elif isinstance(node, ast.AST):
        _simplify(node)
        yield f"{type(node).__name__}("
        for name, value in ast.iter_fields(node):
            if name not in _IGNORED_FIELDS and value is not None and value != []:
                yield name
                yield from _words(value)
        yield ")"
    else:
        yield ascii(node)


def _is_text(node: object) -> bool:
    return isinstance(node, ast.JoinedStr) or isinstance(node, ast.Constant) and isinstance(node.value, str)


def _does_nothing(node: object) -> bool:
    return isinstance(node, ast.Pass) or isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)


def _simplify(node: ast.AST) -> None:
    """Remove the text of a message, and the empty parts that only some versions of Python give an f-string."""
    match node:
        case ast.Raise(exc=ast.Call() as call) | ast.Expr(value=ast.Call(func=ast.Attribute(attr="warn")) as call):
            call.args = [argument for argument in call.args if not _is_text(argument)]
        case ast.AnnAssign(value=ast.Call(func=ast.Name(id="option"), args=[_, text, *_]) as call) if _is_text(text):
            del call.args[1]  # the help of a field
        case ast.JoinedStr():
            node.values = [part for part in node.values if not (isinstance(part, ast.Constant) and part.value == "")]
