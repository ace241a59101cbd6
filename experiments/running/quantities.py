"""Sizes, times and speeds as people type them: 50M, 350ms, 100Mb/s."""

import math
import re
from collections.abc import Mapping

from aldsgd.support.errors import ConfigError

#: What a suffix stands for, in sizes and in times.
SIZES = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "B": 10**9}
TIMES = {"": 1.0, "s": 1.0, "ms": 1e-3, "us": 1e-6}


def quantity(text: str, suffixes: Mapping[str, float], what: str) -> float:
    """A number with a suffix, or a whole one with commas between thousands, as this command prints it. Raises
    ConfigError for anything else."""
    text = text.replace(",", "") if re.fullmatch(r"\s*\d{1,3}(,\d{3})+\s*", text) and suffixes is SIZES else text
    found = re.fullmatch(r"\s*(\d*\.?\d+(?:e[-+]?\d+)?|\d+\.)\s*([a-zA-Z]*)\s*", text.replace("_", ""))
    if not found or found[2] not in suffixes or not 0 < float(found[1]) < math.inf:
        raise ConfigError(f"{what} {text!r} cannot be read; write a number above zero, such as {EXAMPLES[what]}")
    return float(found[1]) * suffixes[found[2]]


#: Option -> how its value is written.
EXAMPLES = {
    "--parameters": "50M or 1.2B", "--step": "0.35 (seconds) or 350ms", "--latency": "1ms",
    "--bandwidth": "100Mb/s (bits) or 12.5MB/s (bytes)",
}  # fmt: skip


def bandwidth(text: str) -> float:
    """Bytes a second. Raises ConfigError where it is not said whether bits or bytes are meant."""
    found = re.fullmatch(r"([\d.e+-]+\s*[kMG]?)\s*(b|[bB]it|B|[bB]yte)s?\s*(?:/\s*s|ps)", text.strip())
    if not found:
        raise ConfigError(
            f"--bandwidth {text!r} can be bits or bytes, or cannot be read; write {EXAMPLES['--bandwidth']}"
        )
    return quantity(found[1], SIZES, "--bandwidth") / (8 if found[2] in ("b", "bit", "Bit") else 1)
