"""Compile the C++ sources of the fused engine once per compiler and processor type, and load the library."""

import ctypes
import hashlib
import os
import platform
import shlex
import shutil
import subprocess
import tempfile
from contextlib import suppress
from functools import cache
from pathlib import Path

from aldsgd.support.atomic import replace_file
from aldsgd.support.cache import cache_dir
from aldsgd.support.errors import ConfigError
from aldsgd.tracking import source

SOURCES = Path(__file__).with_name("csrc")
FLAGS = ("-std=c++17", "-O2", "-march=native", "-ffp-contract=fast", "-fno-strict-aliasing", "-shared", "-fPIC")
#: What to try in the place of -march=native. Clang 14 on Arm knows only the second, and the sources need neither.
TARGET_FLAGS = (("-march=native",), ("-mcpu=native",), ())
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


def _source_files() -> dict[str, bytes]:
    """Return the C++ sources by name. In a command, they are those with which it started."""
    return {path.name: source.read(path) for path in sorted([*SOURCES.glob("*.h"), *SOURCES.glob("*.cpp")])}


def library_name(flags: tuple[str, ...]) -> str:
    """Return a file name that changes with the sources, the flags and the processor."""
    digest = hashlib.sha256("\n".join([describe_processor(), *flags]).encode())
    for content in _source_files().values():
        digest.update(content)
    return f"fused-{digest.hexdigest()[:16]}.so"


def _seal(library: Path, content: bytes) -> Path:
    """Return the empty file which says that a library with this content was built whole."""
    return library.with_suffix(f".{hashlib.sha256(content).hexdigest()[:16]}.whole")


def is_intact(library: Path) -> bool:
    """Return whether a cached library is as it was built. Loading a truncated one would crash the process."""
    try:
        return _seal(library, library.read_bytes()).exists()
    except OSError:
        return False


def find_compiler() -> list[str]:
    """Return the command of the C++ compiler: ``$CXX``, or else the first of the usual ones on the PATH."""
    try:
        chosen = shlex.split(os.environ.get("CXX", ""))
    except ValueError as error:
        raise ConfigError(f"CXX is not a command ({error}); correct it, or use engine='loop'") from None
    for command in [chosen] if chosen else [["c++"], ["g++"], ["clang++"]]:
        if shutil.which(command[0]):
            return command
    problem = f"CXX names {chosen[0]!r}, which was not found" if chosen else "none was found"
    raise ConfigError(
        f"the fused engine needs a C++ compiler, and {problem}; install g++ or clang++, or use engine='loop'"
    )


def _run_compiler(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [*find_compiler(), *arguments]
    try:
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    except OSError as error:
        return subprocess.CompletedProcess(command, 1, "", str(error))


def library_path(flags: tuple[str, ...] = FLAGS) -> Path:
    """Return where the current compiler's library is cached.

    A compute node often has no compiler. It gets the newest library that another node built for its processor.
    """
    folder, name = cache_dir() / "fused", library_name(flags)
    try:
        version = _run_compiler("--version")
    except ConfigError:
        if built := list(filter(is_intact, folder.glob(f"*/{name}"))):
            return max(built, key=os.path.getmtime)
        raise
    compiler = repr([version.args, version.stdout.partition("\n")[0]])
    return folder / hashlib.sha256(compiler.encode()).hexdigest()[:16] / name


def compile_library(target: Path, flags: tuple[str, ...]) -> None:
    """Compile the sources into the shared library ``target``."""
    portable = [flag for flag in flags if flag != "-march=native"]
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        for name, content in _source_files().items():
            Path(folder, name).write_bytes(content)
        for target_flags in TARGET_FLAGS if "-march=native" in flags else [()]:
            result = _run_compiler(*portable, *target_flags, str(Path(folder, "trunk.cpp")), "-o", str(target))
            if result.returncode == 0:
                return
            if "native" not in result.stderr:  # another failure must not leave a slow build in the cache
                break
    lines = result.stderr.strip().splitlines() or [f"exit code {result.returncode}"]
    cause = next((line for line in lines if "error" in line), lines[-1])
    raise ConfigError(
        f"{result.args[0]} could not compile the fused engine ({cause.strip()}); set CXX to a g++ or clang++ that "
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
    cached = library_path(flags)
    if is_intact(cached):
        with suppress(OSError):
            return ctypes.CDLL(str(cached.absolute()))
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        compiled = Path(folder) / cached.name
        compile_library(compiled, flags)
        try:
            replace_file(_seal(cached, compiled.read_bytes()), Path.touch)
            replace_file(cached, lambda temporary: shutil.copy(compiled, temporary))
            return ctypes.CDLL(str(cached.absolute()))
        except OSError:
            # The cache is read-only, or its file system does not allow code to run. That only costs time.
            return _load_uncached(compiled)


def _load_uncached(path: Path) -> ctypes.CDLL:
    try:
        return ctypes.CDLL(str(path))
    except OSError as error:
        raise ConfigError(f"the compiled fused engine cannot be loaded ({error}); use engine='loop'") from None
