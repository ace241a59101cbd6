"""A machine with several simulated GPUs, which every process of a command inherits. Gloo stands in for NCCL.

    SIMULATED_GPUS=8 python -m tests.helpers.pretended_gpu experiments.quickstart --gpus all --results my_results

A process sees the GPUs that CUDA_VISIBLE_DEVICES names, by number or as GPU-0, GPU-1, ... It opens a context on a GPU
when it selects it or computes on it, and a second context is an error. Further variables:

    SIMULATED_LOG         a file with the lines "context PID GPU", "hang PID GPU", and "run KEY GPU" for a finished run
    SIMULATED_FULL        GPUs that have no free memory, such as 1,2
    SIMULATED_BROKEN      GPUs that fail after some hundred operations
    SIMULATED_HANG        if set, a process blocks in its first message, as in NCCL behind a firewall
    SIMULATED_OLD_DRIVER  if set, CUDA does not start
"""

import contextlib
import os
import time
from functools import partial
from unittest.mock import patch

import torch
import torch.distributed as dist

from aldsgd.records.writer import RunWriter
from aldsgd.support.pool import Pool
from tests.helpers import pretended_gpu


def _listed(variable):
    return [int(name.removeprefix("GPU-")) for name in os.environ.get(variable, "").split(",") if name]


def _log(*words):
    if path := os.environ.get("SIMULATED_LOG"):
        with open(path, "a") as file:
            file.write(" ".join(map(str, words)) + "\n")


class _Devices:
    def __init__(self):
        self.visible = list(range(int(os.environ.get("SIMULATED_GPUS", "1"))))
        if {"SIMULATED_GPUS", "CUDA_VISIBLE_DEVICES"} <= os.environ.keys():  # else the latter may name real GPUs
            self.visible = _listed("CUDA_VISIBLE_DEVICES")
        self.full, self.broken = _listed("SIMULATED_FULL"), _listed("SIMULATED_BROKEN")
        self.current, self.opened, self.operations = 0, None, 0

    def select(self, device):
        self.current = device if isinstance(device, int) else torch.device(device).index
        pretended_gpu.NOW.device = torch.device("cuda", self.current)
        self.open()

    def open(self):
        gpu = self.visible[self.current]
        if self.opened is None:
            self.opened = gpu
            _log("context", os.getpid(), gpu)
        assert self.opened == gpu, f"a process on GPU {self.opened} opens a context on GPU {gpu}"

    def operate(self):
        self.open()
        self.operations += 1
        if self.opened in self.full:
            raise torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2.00 MiB.")
        if self.opened in self.broken and self.operations > 500:
            raise RuntimeError("CUDA error: uncorrectable ECC error encountered")


def _run_simulated(work, *arguments):
    with simulated_machine():
        work(*arguments)


@contextlib.contextmanager
def simulated_machine():
    """The simulated GPUs, for this process and for those that its pools start."""
    devices, init_group, init_pool, finish = _Devices(), dist.init_process_group, Pool.__init__, RunWriter.finish

    def init_with_gloo(backend, **options):
        assert backend == "nccl"
        init_group("gloo", **options)

    def start_simulated(pool, jobs, work, *arguments):
        init_pool(pool, jobs, partial(_run_simulated, work), *arguments)

    def finish_logged(writer, *arguments):
        run = finish(writer, *arguments)
        _log("run", run.key, devices.opened)
        return run

    def hang(_operations):
        _log("hang", os.getpid(), devices.opened)
        time.sleep(3600)

    def reject_driver():
        raise RuntimeError("The NVIDIA driver on your system is too old (found version 12080).")

    cuda = {
        "device_count": lambda: len(devices.visible),
        "current_device": lambda: devices.current,
        "set_device": devices.select,
    }
    if os.environ.get("SIMULATED_OLD_DRIVER"):
        cuda |= {"is_available": lambda: False, "init": reject_driver}
    batch = hang if os.environ.get("SIMULATED_HANG") else dist.batch_isend_irecv
    with (
        pretended_gpu.pretended(),
        pretended_gpu.during(on_operation=devices.operate),
        patch.multiple(torch.cuda, **cuda),
        patch.multiple(dist, init_process_group=init_with_gloo, batch_isend_irecv=batch),
        patch.object(Pool, "__init__", start_simulated),
        patch.object(RunWriter, "finish", finish_logged),
    ):
        yield
