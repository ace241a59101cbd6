"""The one error that bad input raises, and what its messages are made of."""

import math
import operator
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from importlib import import_module
from types import ModuleType
from typing import SupportsIndex

#: A shortened hash, as ``repr`` shows it.
HASH = re.compile("'[0-9a-f]{16}'")


class ConfigError(ValueError):
    """An invalid argument or input. The message is one line that says what is wrong and what to do.

    Scripts print the message and exit with code 2. In a program it is an ordinary ``ValueError``.
    """


class DisconnectedWarning(UserWarning):
    """The exchanges of a method leave groups of workers without contact."""


def package(name: str, purpose: str) -> ModuleType:
    """A package, or a module of one, that only ``purpose`` needs. Raises ConfigError where it is not installed."""
    try:
        return import_module(name)
    except ImportError:
        missing = name.partition(".")[0]
        raise ConfigError(f"{purpose} needs {missing}: pip install {missing}") from None


@contextmanager
def writing(what: object, advice: str) -> Iterator[None]:
    """Within, a file or a folder is written. Raises ConfigError where that fails; ``advice`` ends the sentence."""
    try:
        yield
    except OSError as error:
        raise ConfigError(f"{what} cannot be written ({error.strerror or error}){advice}") from None


def whole(value, what: str) -> int:
    """``value`` as an int, also that of another library; ConfigError for anything else, fractions and text included."""
    try:
        return operator.index(value)
    except TypeError:
        raise ConfigError(f"{what} must be a whole number, not {brief(value)}") from None


def checked_choice(name: str, value: object, known: Iterable[str]) -> None:
    """Raise ConfigError where the value of an option is none of those known."""
    if value not in (known := tuple(known)):
        raise ConfigError(f"unknown {name} {brief(value)}; choose one of: {', '.join(known)}")


def checked_format(path, found, known: int) -> None:
    """Raise ConfigError where a file says that it has a format which came after this version."""
    if isinstance(found, int) and found > known:
        raise ConfigError(
            f"{path} has format {brief(found)}, and this version reads up to {known}; use the version that wrote it, "
            "or move it away"
        )


def checked_numbers(numbers: dict[str, float], most: float = math.inf) -> None:
    """Raise ConfigError for a named number that is not finite, below zero, or above ``most``."""
    from aldsgd.support.as_python import scalar

    for name, value in numbers.items():
        value = scalar(value)
        if not (isinstance(value, int | float) and math.isfinite(value) and 0 <= value <= most):
            wanted = "zero or more" if most == math.inf else f"from 0 to {most:g}"
            raise ConfigError(f"{name} = {brief(value)} must be a finite number, {wanted}")


def checked_switches(switches: dict[str, object]) -> None:
    """Raise ConfigError for a named switch that is neither on nor off. A function or a word would count as on."""
    from aldsgd.support.as_python import scalar

    for name, value in switches.items():
        if not (value is None or isinstance(scalar(value), int) and value in (0, 1)):
            raise ConfigError(f"{name} = {brief(value)} must be True or False")


def checked_counts(counts: dict[str, int]) -> None:
    """Raise ConfigError for a named count that is not a whole number, 1 or more."""
    from aldsgd.support.as_python import scalar

    for name, value in counts.items():
        value = scalar(value)
        if isinstance(value, bool) or not isinstance(value, int) or value < 1:
            raise ConfigError(f"{name} = {brief(value)} must be a whole number, 1 or more")


def amount(count: SupportsIndex, one: str) -> str:
    """A count with its noun: 1 row, 2 rows."""
    return f"{count} {one}" if count == 1 else f"{count} {one}s"


def brief(value, most: int = 60) -> str:
    """``repr`` of a value of the user's, as one line that is not longer than it helps."""
    try:
        text = " ".join(repr(value).split())
    except ValueError:  # Python does not write out ints of thousands of digits.
        return "a number of thousands of digits"
    return text if len(text) <= most else f"{text[: most - 20]}... ({len(text)} characters)"


def difference(there, here, places: tuple[str, str] = ("there", "here")) -> str:
    """What of two descriptions is not the same, the first four things; a hash says no more than that."""
    if not (isinstance(there, dict) and isinstance(here, dict)):
        return f"{brief(there)} {places[0]}, {brief(here)} {places[1]}"
    differ = [key for key in {**there, **here} if there.get(key, "nothing") != here.get(key, "nothing")]
    parts = []
    for key in differ[:4]:
        values = [brief(values.get(key, "nothing")) for values in (there, here)]
        hashes = all(HASH.fullmatch(value) for value in values)
        parts.append(f"other {key}" if hashes else f"{key} {values[0]} {places[0]}, {values[1]} {places[1]}")
    return "; ".join(parts) + (f"; and {len(differ) - 4} more" if len(differ) > 4 else "")


def one_line(error: BaseException) -> str:
    """What an error says, as one line that is not longer than it helps."""
    return plain(" ".join(str(error).split()) or type(error).__name__)


def plain(text: str) -> str:
    """Text of the user's in a message, without quotes where it has nothing odd in it."""
    return text if text.isprintable() and len(text) <= 200 else brief(text, 200)


def join_first(items: Sequence[str], most: int) -> str:
    """Join the first items with commas, and count the rest."""
    return ", ".join(items[:most]) + (f" and {len(items) - most} more" if len(items) > most else "")
