"""The cores and the memory within the limits of containers and of batch systems."""

import os

import pytest

from aldsgd.support import machine

GIB = 2**30
V1 = {"proc/self/cgroup": "4:memory:/docker/a\n1:cpu,cpuacct:/docker/a"}
V2 = {"proc/self/cgroup": "0::/job/step"}


@pytest.mark.parametrize(
    ("files", "variables", "cores", "gibibytes"),
    [
        ({}, {}, 16, 64),
        (V2 | {"job/step/cpu.max": "max 100000", "job/step/memory.max": "max"}, {}, 16, 64),
        (V2 | {"job/cpu.max": "450000 100000", "job/memory.max": 8 * GIB, "job/memory.current": GIB}, {}, 4, 7),
        (V2 | {"memory.max": 8 * GIB, "memory.current": 8 * GIB, "memory.stat": f"inactive_file {GIB}"}, {}, 16, 1),
        (V2 | {"cpu.max": "50000 100000"}, {}, 1, 64),
        (V1 | {"cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 100000}, {}, 16, 64),
        (V1 | {"cpu/cpu.cfs_quota_us": 3, "cpu/cpu.cfs_period_us": 1, "memory/memory.limit_in_bytes": GIB}, {}, 3, 1),
        ({}, {"SLURM_CPUS_PER_TASK": "2", "SLURM_CPUS_ON_NODE": "8", "SLURM_MEM_PER_CPU": "2048"}, 2, 4),
        ({}, {"SLURM_CPUS_ON_NODE": "32", "SLURM_MEM_PER_NODE": "0"}, 16, 64),
        ({}, {"NSLOTS": "3"}, 3, 64),
        ({"hosts": "other 2 all.q\nnode7.example.org 4 all.q"}, {"NSLOTS": "6", "PE_HOSTFILE": "hosts"}, 4, 64),
        ({}, {"LSB_DJOB_NUMPROC": "5"}, 5, 64),
        ({}, {"LSB_DJOB_NUMPROC": "6", "LSB_MCPU_HOSTS": "other 2 node7 4 "}, 4, 64),
        ({}, {"LSB_DJOB_NUMPROC": "3", "LSB_HOSTS": "alias alias other"}, 2, 64),
        ({}, {"NCPUS": "2", "PBS_JOBID": "1.server"}, 2, 64),
        ({}, {"NCPUS": "2"}, 16, 64),
        ({}, {"PBS_NUM_PPN": "4", "PBS_NP": "8"}, 4, 64),
        ({"hosts": "node7\nnode7\nother"}, {"PBS_NODEFILE": "hosts"}, 2, 64),
    ],
)
def test_the_tightest_limit_counts(files, variables, cores, gibibytes, tmp_path, monkeypatch):
    for name, content in (files | {"proc/meminfo": f"MemFree: 1 kB\nMemAvailable: {64 * 2**20} kB"}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{content}\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(machine.platform, "node", lambda: "node7")
    monkeypatch.setattr(machine, "PROC", tmp_path / "proc")
    monkeypatch.setattr(machine, "CGROUPS", tmp_path)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(16), raising=False)
    monkeypatch.setattr(os, "environ", dict(variables))
    assert (machine.available_cores(), machine.available_memory()) == (cores, gibibytes * GIB)
