"""Recognise the runs of a custom class whose own defaults were replaced, without importing the class.

Up to version 0.10, a command passed every option of the base class, so ``others.setdefault("selection", "soft")`` had
no effect. The record of such a run is right, but the run is not one of the class as it was written.
"""

import ast
import re
from collections.abc import Iterator
from contextlib import suppress

from aldsgd.records.runs import Run
from aldsgd.support.errors import ConfigError
from baselines.discovery import METHODS
from experiments.running.versions.users_code import code_on_disk


def replaced_defaults(run: Run) -> list[str]:
    """Return the options for which the class on disk has a default, and the run has that of the base class."""
    name, version = str(run.config.get("method")), run.meta.get("environment", {}).get("versions", {}).get("aldsgd")
    with suppress(ConfigError, SyntaxError):
        if ":" in name and (version is None or re.match(r"0\.(\d|10)\.", str(version))):
            trees = map(ast.parse, code_on_disk(name).modules.values())
            preset = {option for tree in trees for option in _preset_options(tree, name.rpartition(":")[2])}
            defaults = {key: value for entry in METHODS.of_paper.values() for key, value in entry.defaults.items()}
            defaults["share"] = None
            return sorted(key for key in preset & defaults.keys() if run.config.get(key) in (None, defaults[key]))
    return []


def _preset_options(module: ast.Module, class_name: str) -> Iterator[str]:
    """Yield the keys for which the constructor of a class uses a value of its own, unless ``**others`` has one."""
    classes = (node for node in module.body if isinstance(node, ast.ClassDef) and node.name == class_name)
    for function in (node for each in classes for node in each.body if isinstance(node, ast.FunctionDef)):
        if function.name != "__init__" or function.args.kwarg is None:
            continue
        others = function.args.kwarg.arg
        for node in ast.walk(function):
            match node:
                case ast.Call(ast.Attribute(ast.Name(name), "setdefault" | "get" | "pop"), [ast.Constant(key), _]):
                    yield from [str(key)] if name == others else []
                case ast.Compare(ast.Constant(key), [ast.NotIn()], [ast.Name(name)]) if name == others:
                    yield str(key)
                case ast.BinOp(left, ast.BitOr(), ast.Name(name)) if name == others:
                    yield from _keys_of(left, module)
                case ast.Dict([*_, None], [*_, ast.Name(name)]) if name == others:
                    yield from _keys_of(node, module)


def _keys_of(node: ast.expr, module: ast.Module) -> Iterator[str]:
    """Yield the keys of a dictionary that is written out, here or where its name is assigned."""
    match node:
        case ast.Dict(keys):
            yield from (str(key.value) for key in keys if isinstance(key, ast.Constant))
        case ast.Call(ast.Name("dict"), _, keywords):
            yield from (keyword.arg for keyword in keywords if keyword.arg)
        case ast.Name(name) | ast.Attribute(_, name):
            for each in ast.walk(module):
                match each:
                    case ast.Assign([ast.Name(target)], ast.Dict() | ast.Call() as value) if target == name:
                        yield from _keys_of(value, module)
