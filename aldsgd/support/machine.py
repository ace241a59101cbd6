"""The cores and the memory that this process may use, within the limits of a container or a batch job."""

import os
import platform
import re
from collections import Counter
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
    """Return the smallest of the CPU affinity, the container's CPU quota and a batch system's allocation."""
    limits = [len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1]
    limits += filter(None, (_slurm_cores(), _grid_engine_cores(), _lsf_cores(), _pbs_cores()))
    for group in _control_groups("cpu"):
        quota = _read(group / "cpu.max") or f"{_read(group / 'cpu.cfs_quota_us')} {_read(group / 'cpu.cfs_period_us')}"
        if match := re.fullmatch(r"(\d+) ([1-9]\d*)", quota):
            limits.append(int(match[1]) // int(match[2]))
    return max(1, min(limits))


def has_given_threads() -> bool:
    """Return whether the environment gives the number of threads."""
    return any(map(os.environ.get, ("OMP_NUM_THREADS", "MKL_NUM_THREADS")))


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


def _grid_engine_cores() -> int:
    """NSLOTS counts the slots on all hosts. Each line of the host file has a host and its slots."""
    lines = map(str.split, _file_named_by("PE_HOSTFILE").splitlines())
    return _on_this_host([(words[0], _number(words[1])) for words in lines if len(words) > 1]) or _variable("NSLOTS")


def _lsf_cores() -> int:
    words = os.environ.get("LSB_MCPU_HOSTS", "").split()  # such as "node1 4 node2 4"
    slots = _on_this_host(list(zip(words[::2], map(_number, words[1::2]), strict=False)))
    slots = slots or _on_this_host([(host, 1) for host in os.environ.get("LSB_HOSTS", "").split()])
    return slots or _variable("LSB_DJOB_NUMPROC")


def _pbs_cores() -> int:
    """PBS Professional sets NCPUS, which other programs use too. Torque sets PBS_NUM_PPN."""
    is_job = any(name in os.environ for name in ("PBS_JOBID", "PBS_ENVIRONMENT", "PBS_NODEFILE"))
    cores = (_variable("NCPUS") if is_job else 0) or _variable("PBS_NUM_PPN")
    return cores or _on_this_host([(host, 1) for host in _file_named_by("PBS_NODEFILE").split()]) or _variable("PBS_NP")


def _on_this_host(slots: list[tuple[str, int]]) -> int:
    """Add up the slots of this host. If the list calls it by another name, it is the first, where jobs start."""
    by_host: Counter[str] = Counter()
    for host, count in slots:
        by_host[host.partition(".")[0].lower()] += count
    return by_host[platform.node().partition(".")[0].lower()] or next(iter(by_host.values()), 0)


def _file_named_by(variable: str) -> str:
    return _read(Path(os.environ[variable])) if os.environ.get(variable) else ""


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
