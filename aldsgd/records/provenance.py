"""What a run was made with: versions, hardware, and the state of this repository. Nothing here imports torch."""

import contextlib
import os
import platform
import subprocess
from functools import cache
from importlib import metadata
from pathlib import Path

import aldsgd
from aldsgd.tracking import source

PACKAGES = ("torch", "torchvision", "numpy", "scipy", "pandas", "networkx", "cvxpy", "scikit-learn")


def environment(device_name: str | None = None, threads: int | None = None) -> dict:
    """What a run was made with: package versions, hardware, and the state of this repository.

    Args:
        device_name: name of the accelerator, or None for a CPU run.
        threads: CPU threads that training used.

    Returns:
        ``versions`` (None where not installed), ``hardware``, ``commit`` (None outside a git checkout of this
        repository) and ``clean`` (nothing outside ``results/`` and ``figures/`` differs from it, on disk or in the code
        that this process has loaded).
    """
    versions: dict[str, str | None] = {"python": platform.python_version(), "aldsgd": aldsgd.__version__}
    versions |= {package: _version(package) for package in PACKAGES}
    hardware = {
        "cpu": _cpu_model(),
        "cores": os.cpu_count(),
        "machine": platform.machine(),
        "system": platform.system(),
        "device": device_name,
        "threads": threads,
    }
    commit, clean = _state_of_loaded_code()
    return {"versions": versions, "hardware": hardware, "commit": commit, "clean": clean}


@cache
def _version(package: str) -> str | None:
    """Once in a process, since its record is read from the disk and parsed: many short runs ask for it."""
    with contextlib.suppress(metadata.PackageNotFoundError):
        return metadata.version(package)
    return None


def _cpu_model() -> str | None:
    with contextlib.suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="utf-8", errors="replace").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return platform.processor() or None


def _state_of_loaded_code() -> tuple[str | None, bool | None]:
    """A command keeps its source, and so also keeps the answer that it got first."""
    if "git" in source.facts:
        return source.facts["git"]
    commit, clean = _git_state(Path(__file__).resolve().parents[2])
    state = commit, clean and not source.differs_from_disk()
    if source.is_frozen():
        source.facts["git"] = state
    return state


def git(folder: Path, *arguments: str) -> bytes | None:
    """Return the output of a git command, or None if it fails."""
    # Without optional locks, asking for the state never disturbs a commit that is being made.
    command = ["git", "--no-optional-locks", "-C", str(folder), *arguments]
    with contextlib.suppress(OSError, subprocess.SubprocessError):
        return subprocess.run(command, check=True, capture_output=True, timeout=30).stdout
    return None


def _git_state(root: Path) -> tuple[str | None, bool | None]:
    """(commit, clean) of the checkout whose top folder is ``root``; (None, None) if there is none."""
    # git prints paths, which need not be text in the locale's encoding.
    top, _, commit = os.fsdecode(git(root, "rev-parse", "--show-toplevel", "HEAD") or b"").strip().rpartition("\n")
    # A copy installed inside some other project's checkout must not report that project's commit.
    if not top or Path(top).resolve() != root:
        return None, None
    changed = git(root, "status", "--porcelain", "--", ".", ":(exclude)results", ":(exclude)figures")
    return (None, None) if changed is None else (commit, not changed)
