"""The cores and the memory that this process may use, within the limits of a container or a Slurm job."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

PROC, CGROUPS = Path("/proc"), Path("/sys/fs/cgroup")
#: Assumed on a system that does not report its memory.
UNKNOWN_MEMORY = 4 * 2**30
#: The limit, the usage, and the entries of memory.stat for the file cache, in versions 2 and 1 of cgroups.
MEMORY_FILES = (
    ("memory.max", "memory.current", ("active_file", "inactive_file")),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", ("total_active_file", "total_inactive_file")),
)


def available_cores() -> int:
    """Return the smallest of the CPU affinity, the container's CPU quota and Slurm's allocation."""
    limits = [len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1]
    if allocated := _slurm_cores():
        limits.append(allocated)
    for group in _control_groups("cpu"):
        quota = _read(group / "cpu.max") or f"{_read(group / 'cpu.cfs_quota_us')} {_read(group / 'cpu.cfs_period_us')}"
        if match := re.fullmatch(r"(\d+) ([1-9]\d*)", quota):
            limits.append(int(match[1]) // int(match[2]))
    return max(1, min(limits))


def available_memory() -> int:
    """Return the bytes that further processes may use."""
    limits = [1024 * _entry(PROC / "meminfo", "MemAvailable:") or _half_of_physical_memory()]
    if megabytes := _variable("SLURM_MEM_PER_NODE") or _variable("SLURM_MEM_PER_CPU") * _slurm_cores():
        limits.append(2**20 * megabytes - 1024 * _entry(PROC / "self/status", "VmRSS:"))
    for group in _control_groups("memory"):
        for limit_file, usage_file, cache_entries in MEMORY_FILES:
            if limit := _number(_read(group / limit_file)):
                reclaimable = sum(_entry(group / "memory.stat", name) for name in cache_entries)
                limits.append(limit - _number(_read(group / usage_file)) + reclaimable)
    return max(0, min(limits))


def _slurm_cores() -> int:
    return _variable("SLURM_CPUS_PER_TASK") or _variable("SLURM_CPUS_ON_NODE")


def _half_of_physical_memory() -> int:
    with suppress(AttributeError, ValueError, OSError):
        return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2
    return UNKNOWN_MEMORY


def _control_groups(controller: str) -> Iterator[Path]:
    """Yield the folders of this process's control group and of those above it, whose limits apply too."""
    for controllers, path in re.findall(r"^\d+:([^:]*):/(.*)$", _read(PROC / "self/cgroup"), re.MULTILINE):
        if not controllers or controller in controllers.split(","):
            root = CGROUPS / controller if controllers else CGROUPS
            yield from (root / group for group in (Path(path), *Path(path).parents))


def _read(path: Path) -> str:
    with suppress(OSError):
        return path.read_text(encoding="utf-8", errors="replace").strip()
    return ""


def _number(text: str) -> int:
    return int(text) if re.fullmatch(r"[0-9]{1,20}", text) else 0


def _variable(name: str) -> int:
    return _number(os.environ.get(name, ""))


def _entry(path: Path, name: str) -> int:
    match = re.search(rf"^{name}\s+(\d+)", _read(path), re.MULTILINE)
    return int(match[1]) if match else 0
