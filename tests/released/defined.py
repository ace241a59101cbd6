"""Print the names that a release promises to keep: ``python defined.py > COMMIT/defined.txt``, in its checkout.

A line has a module, and then the names that it defines, with the parameters of its functions. Names that start with an
underscore are private, and are left out. So are ``aldsgd.compat`` and the modules that need optional packages.
"""

import ast
import inspect
import sys
from importlib import import_module
from pathlib import Path

SOURCES = ("aldsgd/**/*.py", "baselines/**/*.py", "experiments/**/*.py", "figures/**/*.py", "paper_tables.py")
LEFT_OUT = (
    "aldsgd.compat",
    "aldsgd.own_loop.elastic_group",
    "aldsgd.own_loop.frameworks.",
    "aldsgd.support.clean_build",
)


def public_names(source):
    """Return the names without a leading underscore that a module's source defines at its top level."""
    names = []
    for node in ast.parse(source).body:
        if isinstance(node, ast.FunctionDef | ast.ClassDef):
            names.append(node.name)
        elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value:
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            parts = (part for target in targets for part in ast.walk(target))
            names += [part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)]
    return [name for name in dict.fromkeys(names) if not name.startswith("_")]


def describe(name, value):
    """Return a name, followed by the parameters of a function if a caller can give them all by keyword."""
    if not inspect.isfunction(value):
        return name
    parameters = inspect.signature(value).parameters.values()
    if any(each.kind is each.POSITIONAL_ONLY for each in parameters):
        return name
    named = (each.name for each in parameters if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY))
    return f"{name}({','.join(named)})"


if __name__ == "__main__":
    sys.path.insert(0, "")
    for path in sorted(path for pattern in (*SOURCES, "theory_report.py") for path in Path().glob(pattern)):
        module = ".".join(path.with_suffix("").parts).removesuffix(".__init__")
        if not module.startswith(LEFT_OUT) and (names := public_names(path.read_text(encoding="utf-8"))):
            values = vars(import_module(module))
            print(module, *(describe(name, values[name]) for name in names if name in values))
