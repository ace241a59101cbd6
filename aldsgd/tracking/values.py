"""Find the environment variables and the constants that the user's code reads. None is ever stored in clear."""

import hashlib
import os
import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Set
from contextlib import suppress
from enum import Enum
from functools import partial
from numbers import Number
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any

from aldsgd.support.as_python import ours, plain
from aldsgd.tracking import source
from aldsgd.tracking.certified import METHOD_FILES, edited_paths
from aldsgd.tracking.module_state import is_large
from aldsgd.tracking.used_variables import Used, is_users_module, nested_code, used_by

#: These variables say where a run is trained. They differ between its processes, and when it resumes in another job.
_OF_HOST = re.compile(
    r"(LOCAL_|GROUP_|NODE_)?(RANK|WORLD_SIZE)|MASTER_(ADDR|PORT)|(TORCHELASTIC|SLURM|PBS|OMPI|PMIX?)_(?!ARRAY)\w+"
    r"|\w+_(VISIBLE_DEVICES|NUM_THREADS)|ALDSGD_(DATA|CACHE)|HOME|HOSTNAME|USER|(PYTHON)?PATH|PWD|TMPDIR|TERM|DISPLAY|_"
)
#: Code that uses one of these may compute the name of a variable.
_READERS = {"environ", "environb", "getenv", "getenvb", "expandvars", "BaseSettings"}
#: The seeds of one configuration differ in constants with such a name.
_OF_SEED = re.compile("seed|(?<!per_)device(?!s)", re.IGNORECASE)
#: The variables that a run of this process has changed. They are logs, caches or counters, and no constants.
_changing: set[str] = set()


def conceal(values: object) -> str:
    """Return a hash, or "" for no values. It is slow on purpose, since one of the values may be a password."""
    return hashlib.pbkdf2_hmac("sha256", repr(values).encode(), b"aldsgd", 100_000).hex()[:16] if values else ""


def _strings_and_names(codes: Iterable[CodeType]) -> tuple[set[str], set[str]]:
    inner = [each for code in codes for each in nested_code(code)]
    constants = [value for code in inner for value in code.co_consts]
    constants += [part for value in constants if isinstance(value, tuple | frozenset) for part in value]
    texts = {os.fsdecode(value) for value in constants if isinstance(value, str | bytes)}
    return texts, {name for code in inner for name in code.co_names}


def variables_read(codes: Iterable[CodeType], constants: Iterable[str] = ()) -> dict[str, str]:
    """Return the environment variables whose names the strings of some code spell, whole or word by word.

    Unlike watching the code, this also finds a variable that is read late in a run, or through a library.
    """
    strings, names = _strings_and_names(codes)
    strings = {text for text in (*strings, *constants) if " " not in text}
    parts = strings if names & _READERS else ()
    words = {word for text in parts for word in re.findall("[A-Z]+", text.upper())}
    prefixes = tuple(text for text in parts if re.fullmatch(r"[A-Z]\w*_", text))

    def is_spelled(name: str) -> bool:
        return name in strings or name.startswith(prefixes) or set() < {*re.findall("[A-Z]+", name.upper())} <= words

    return {name: os.environ[name] for name in sorted(os.environ) if is_spelled(name) and not _OF_HOST.fullmatch(name)}


def _describe(name: str, value: Any, mentioned: Collection[str], depth: int = 5) -> Any:
    """Return a value as text, or None if it is no setting. Of an object, only the attributes that code names count."""
    if not depth or name.startswith("__") or _OF_SEED.search(name) or isinstance(value, ModuleType) or is_large(value):
        return None
    if isinstance(value, Number | str | bytes | range | Enum | Path) or type(value).__name__ == "dtype":
        return repr(value)
    with suppress(Exception):  # it may be any object
        if callable(value) and hasattr(value, "__name__"):  # as in ACTIVATION = torch.tanh
            return value.__name__ if value.__name__ != name else None
        if hasattr(value, "ndim"):
            return repr(plain(value))
        if isinstance(value, Mapping):
            keys = [key for key in value if key in mentioned] or list(value)
            parts = [(str(key), value[key]) for key in keys]
        elif isinstance(value, partial) and not is_users_module(getattr(value.func, "__module__", "")):
            parts = [*(("", part) for part in (value.func, *value.args)), *value.keywords.items()]
        elif isinstance(value, list | tuple | Set):
            parts = [("", part) for part in (sorted(value, key=repr) if isinstance(value, Set) else value)]
        else:
            attributes = () if ours(type(value)) else getattr(value, "__slots__", None) or vars(value)
            parts = [(attribute, getattr(value, attribute)) for attribute in attributes if attribute in mentioned]
        described = [(key, _describe(key, part, mentioned, depth - 1)) for key, part in parts]
        return [pair for pair in described if pair[1]]
    return None


def _bytecode(used: Used) -> list[CodeType]:
    return [each.__code__ for each in used.code if isinstance(each, FunctionType)]


def constants_read(used: Used, further: Iterable[tuple[str, Any]] = ()) -> dict[str, Any]:
    """Describe the constants that some code reads from modules, classes and closures, by names such as "lazy.K"."""
    mentioned = set.union(*_strings_and_names(_bytecode(used)))
    owners: dict[Any, Iterable[str]] = {each: vars(each) for each in used.code if isinstance(each, type)}
    named = [
        (owner.__name__, name, vars(owner).get(name))
        for owner, names in (owners | used.names).items()
        for name in sorted(mentioned.intersection(names))
    ]
    counts = Counter[str]()  # two closures may have the same variable
    for name, value in (*used.bound, *further):
        counts[name] += 1
        named.append((str(counts[name]), name, value))
    return {f"{owner}.{name}": text for owner, name, value in named if (text := _describe(name, value, mentioned))}


class RunConstants:
    """The constants and environment variables that a run from Python reads, as they are when it is created.

    A program may change them for its next run before it saves this one.
    """

    def __init__(self, method: object, *objects: object) -> None:
        self.objects = method, *filter(callable, objects), *source.loaded_modules(edited_paths(METHOD_FILES)).values()
        self._read()

    def _read(self) -> None:
        self.used = used_by(*self.objects)
        constants = constants_read(self.used)
        self.variables = variables_read(_bytecode(self.used), re.findall(r"\w+", repr([*constants.values()])))
        # The constructor may have copied a value that is gone by now. What it derives from a seed must not count.
        is_seeded = "seed" in vars(method := self.objects[0]).get("made_with", {})
        name = f"{type(method).__name__}.method"  # so that a counter of one class does not affect another
        self.attributes = [] if is_seeded or not (constants or self.variables) else [(name, method)]
        self.first = constants_read(self.used, self.attributes)

    def drop_changed(self) -> None:
        """Stop counting the variables that the run has changed, and add those of modules that it has imported."""
        now = constants_read(self.used, self.attributes)
        _changing.update(name for name in self.first.keys() | now.keys() if self.first.get(name) != now.get(name))
        if used_by(*self.objects).names.keys() - self.used.names.keys():
            self._read()

    def hash(self) -> str:
        """Return a hash that does not depend on the names of the modules, or "" if the run reads nothing."""
        constants = [(name.rpartition(".")[2], text) for name, text in self.first.items() if name not in _changing]
        return conceal([*constants, *self.variables.items()])
