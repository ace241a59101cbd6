"""Compile the C++ sources of the fused engine once per processor type, and load the library."""

import ctypes
import hashlib
import os
import platform
import shlex
import shutil
import subprocess
import tempfile
from functools import cache
from pathlib import Path

from aldsgd.support.cache import cache_dir, replace_file
from aldsgd.support.errors import ConfigError

SOURCES = Path(__file__).with_name("csrc")
FLAGS = ("-std=c++17", "-O2", "-march=native", "-ffp-contract=fast", "-fno-strict-aliasing", "-shared", "-fPIC")
#: The fields of /proc/cpuinfo that determine what -march=native means, on x86 and on Arm.
PROCESSOR_FIELDS = ("model name", "flags", "CPU part", "Features")


def describe_processor() -> str:
    """Return text that differs between processors whose libraries are not interchangeable.

    The nodes of a cluster often share one cache folder but not one processor type.
    """
    try:
        lines = Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines()
    except OSError:
        lines = []
    fields = sorted({line for line in lines if line.partition(":")[0].strip() in PROCESSOR_FIELDS})
    return "\n".join([platform.system(), platform.machine(), *(fields or [platform.node()])])


def library_name(flags: tuple[str, ...]) -> str:
    """Return a file name that changes with the sources, the flags and the processor."""
    digest = hashlib.sha256("\n".join([describe_processor(), *flags]).encode())
    for source in sorted([*SOURCES.glob("*.h"), *SOURCES.glob("*.cpp")]):
        digest.update(source.read_bytes())
    return f"fused-{digest.hexdigest()[:16]}.so"


def find_compiler() -> list[str]:
    """Return the command of the C++ compiler: ``$CXX``, or else the first of the usual ones on the PATH."""
    chosen = shlex.split(os.environ.get("CXX", ""))
    for command in [chosen] if chosen else [["c++"], ["g++"], ["clang++"]]:
        if shutil.which(command[0]):
            return command
    problem = f"CXX names {chosen[0]!r}, which was not found" if chosen else "none was found"
    raise ConfigError(
        f"the fused engine needs a C++ compiler, and {problem}; install g++ or clang++, or use engine='loop'"
    )


def compile_library(target: Path, flags: tuple[str, ...]) -> None:
    """Compile the sources into the shared library ``target``."""
    compiler = find_compiler()
    result = subprocess.run(
        [*compiler, *flags, str(SOURCES / "trunk.cpp"), "-o", str(target)],
        capture_output=True,
        text=True,
        errors="replace",
    )
    if result.returncode != 0:
        lines = result.stderr.strip().splitlines() or [f"exit code {result.returncode}"]
        cause = next((line for line in lines if "error" in line), lines[-1])
        raise ConfigError(
            f"{compiler[0]} could not compile the fused engine ({cause.strip()}); set CXX to a g++ or clang++ that "
            "supports C++17, or use engine='loop'"
        )


@cache
def load_library(lanes: int | None = None) -> ctypes.CDLL:
    """Return the compiled library, from the cache if it is there.

    Args:
        lanes: The number of floats in a vector: 4, 8 or 16. By default, the widest that the processor has.

    Raises:
        ConfigError: There is no C++ compiler, or it fails.
    """
    flags = FLAGS if lanes is None else (*FLAGS, f"-DFUSED_LANES={lanes}")
    cached = cache_dir() / "fused" / library_name(flags)
    try:
        return ctypes.CDLL(str(cached.absolute()))
    except OSError:
        pass  # not compiled yet, or not a library
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        compiled = Path(folder) / cached.name
        compile_library(compiled, flags)
        try:
            replace_file(cached, lambda temporary: shutil.copy(compiled, temporary))
            return ctypes.CDLL(str(cached.absolute()))
        except OSError:
            # The cache is read-only, or its file system does not allow code to run. That only costs time.
            return ctypes.CDLL(str(compiled))
