"""Expand ``~`` in the paths that users give. A shell does not expand it in ``--results=~/runs`` or in quotes."""

import os
from pathlib import Path

#: Prefixes of option values that name a file, as in ``table:~/prices.csv``.
PATH_PREFIXES = ("text:", "folder:", "table:", "file:", "trace:")


def user_path(path: str | os.PathLike[str]) -> Path:
    """Convert a path argument to a ``Path``, with ``~`` expanded."""
    return Path(os.path.expanduser(path))


def expand_value(value: str) -> str:
    """Expand ``~`` in an option value that is a path, or a path after a prefix such as ``table:``."""
    prefix = next((prefix for prefix in PATH_PREFIXES if value.startswith(prefix)), "")
    return prefix + os.path.expanduser(value.removeprefix(prefix))


def expand_arguments(arguments: list[str]) -> list[str]:
    """Expand ``~`` in the values of a command line, in both ``--option VALUE`` and ``--option=VALUE``."""
    expanded = []
    for argument in arguments:
        option, equals, value = argument.partition("=") if argument.startswith("--") else ("", "", argument)
        expanded.append(option + equals + expand_value(value))
    return expanded


def permitted(path: str | os.PathLike[str], mode: int) -> bool:
    """Check whether this process may use a path in ``mode``, such as ``os.R_OK``, by the rights that opening uses."""
    return os.access(path, mode, effective_ids=os.access in os.supports_effective_ids)
