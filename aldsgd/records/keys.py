"""What names a run: a hash of its configuration."""

import hashlib
import json
import re
from collections.abc import Mapping

from aldsgd.support.errors import ConfigError

#: The fields of a configuration that can name a file, and the folders of an absolute path in such a value.
#: The name of a column follows "FILE.csv,", and may contain a slash.
PATH_FIELDS = ("dataset", "graph", "times", "init")
FOLDERS = re.compile(r"^((?:text|folder|table|file|trace):)?(?:[A-Za-z]:)?[/\\](?:(?:(?!\.\w+,).)*[/\\](?=[^/\\]))?")

_canonical = json.JSONEncoder(sort_keys=True, separators=(",", ":"), allow_nan=False).encode


def canonical(config: Mapping) -> str:
    """The configuration as one line of JSON, keys sorted; equal for equal configurations.

    Values may be None, booleans, integers, finite floats, strings, or (nested) lists or tuples of these.
    Raises ConfigError naming the field that is none of them.
    """
    try:
        return _canonical(config)
    except (TypeError, ValueError):
        field, value = next((item for item in config.items() if not _holds(item[1])), ("keys", list(config)))
        raise ConfigError(
            f"field {field!r} of the configuration is {value!r}, which JSON cannot hold: give a finite "
            "number, text, a list of them, or None"
        ) from None


def _holds(value: object) -> bool:
    """Whether JSON can hold a value."""
    try:
        return bool(_canonical(value))
    except (TypeError, ValueError):
        return False


def key(config: Mapping) -> str:
    """First 12 hexadecimal digits of the SHA-256 of the canonical configuration."""
    return hashlib.sha256(canonical(config).encode()).hexdigest()[:12]


def stem(config: Mapping) -> str:
    """Name of a run's files without suffix: data set, method and key."""
    parts = []
    for field in ("dataset", "method"):
        if not config.get(field):
            raise ConfigError(f"the configuration has no {field!r}: name it, the file is called after it")
        parts.append(re.sub(r"[^A-Za-z0-9_.+]+", "_", str(config[field])))
    return re.sub(r"^\._", "_", "-".join([*parts, key(config)]))  # macOS keeps ._NAME for itself


def file_name_only(value: str) -> str:
    """Return a value such as ``table:/home/me/sales.csv`` without the folders of its absolute path."""
    return FOLDERS.sub(r"\1", value)


def without_folders(config: Mapping) -> dict:
    """Return a configuration with only the file's name in place of each absolute path, which old records can hold."""
    paths = {field: config[field] for field in PATH_FIELDS if isinstance(config.get(field), str)}
    return {**config, **{field: file_name_only(path) for field, path in paths.items()}}
