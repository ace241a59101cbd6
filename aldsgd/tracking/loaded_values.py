"""Notice when the constants or environment variables of the modules that a command has loaded change."""

import ast
import warnings
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from types import CodeType
from typing import Any

from aldsgd.tracking import source
from aldsgd.tracking.environment import conceal, variables_read
from aldsgd.tracking.opened_files import command_number
from aldsgd.tracking.syntax import parse
from aldsgd.tracking.used_variables import nested_code, used_by
from aldsgd.tracking.values import Values


class LoadedValues:
    """The constants and variables that some modules read. A notebook may change them before it runs a command."""

    def __init__(self, modules: Mapping[Path, bytes]) -> None:
        self.trees = {str(path): tree for path, content in modules.items() if (tree := parse(content))}
        self.bytecode: list[CodeType] = []
        for path, tree in self.trees.items():
            with suppress(SyntaxError), warnings.catch_warnings(action="ignore"):  # importing the file reports them
                self.bytecode.append(compile(tree, path, "exec"))
        self.command, self.first_variables = command_number(), variables_read(self.bytecode)
        self.first_constants = self._constants()
        for name, module in source.loaded_modules(self.trees).items():
            for statement in self.trees[str(module.__file__)].body:
                match statement:
                    case ast.Assign(targets=[ast.Name(id=variable)], value=ast.Constant(value=value)):
                        self.first_constants[f"{name}.{variable}"] = Values(value).given

    def _constants(self) -> dict[str, Any]:
        """Describe the constants that the code itself assigns only once."""
        nodes = (node for tree in self.trees.values() for node in ast.walk(tree))
        targets = (node for node in nodes if isinstance(getattr(node, "ctx", None), ast.Store))
        counts = Counter(getattr(node, "id", None) or getattr(node, "attr", None) for node in targets)
        modules = [module for name, module in source.loaded_modules(self.trees).items() if name != "__main__"]
        used = used_by(*modules)
        mentioned = {name for function in used.codes for code in nested_code(function) for name in code.co_names}
        names = tuple(f".{name}" for name in mentioned if counts[name] == 1)
        return {name: Values(value).given for name, value in used.variables().items() if name.endswith(names)}

    def stale_modules(self) -> list[str]:
        """Return the modules that a new command must import again, because one of their variables has changed."""
        is_new_command, self.command = self.command != command_number(), command_number()
        is_stale = is_new_command and variables_read(self.bytecode) != self.first_variables
        return [name for name in source.loaded_modules(self.trees) if name != "__main__"] if is_stale else []

    def hash(self) -> str:
        """Return a hash of the variables and of the changed constants, or "" if there are none."""
        changed = {
            name: text for name, text in self._constants().items() if text != self.first_constants.get(name, text)
        }
        # The code may set a variable itself, so a command's processes share the hash from its start.
        subject = f"variables of {sorted(self.trees)} in command {command_number()}"
        return str(source.facts.setdefault(subject, conceal(variables_read(self.bytecode)))) + conceal(changed)
