"""Find the environment variables that the user's code reads. None is ever stored in clear."""

import hashlib
import os
import re
from collections.abc import Iterable
from functools import lru_cache
from types import CodeType

from aldsgd.tracking.used_variables import nested_code

#: These variables say where a run is trained. They differ between its processes, and when it resumes in another job.
_OF_HOST = re.compile(
    r"(LOCAL_|GROUP_|NODE_)?(RANK|WORLD_SIZE)|MASTER_(ADDR|PORT)|(TORCHELASTIC|SLURM|PBS|OMPI|PMIX?)_(?!ARRAY)\w+"
    r"|\w+_(VISIBLE_DEVICES|NUM_THREADS)|ALDSGD_(DATA|CACHE)|HOME|HOSTNAME|USER|(PYTHON)?PATH|PWD|TMPDIR|TERM|DISPLAY|_"
)
#: Code that uses one of these may compute the name of a variable.
_READERS = {"environ", "environb", "getenv", "getenvb", "expandvars", "BaseSettings"}


def conceal(values: object) -> str:
    """Return a hash, or "" for no values. It is slow on purpose, since one of the values may be a password."""
    return _slow_hash(repr(values)) if values else ""


@lru_cache(maxsize=1024)
def _slow_hash(text: str) -> str:
    return hashlib.pbkdf2_hmac("sha256", text.encode(), b"aldsgd", 100_000).hex()[:16]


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
