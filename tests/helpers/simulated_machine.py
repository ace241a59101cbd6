"""A machine with several simulated GPUs, which every process of a command inherits. Gloo stands in for NCCL.

    SIMULATED_GPUS=8 python -m tests.helpers.pretended_gpu experiments.quickstart --gpus all --results my_results

SIMULATED_GPUS is the number of GPUs. Those listed in SIMULATED_FULL have no free memory, and those in SIMULATED_BROKEN
fail after some hundred operations. With SIMULATED_HANG, every process blocks in its first message, and with
SIMULATED_OLD_DRIVER, CUDA does not start. With SIMULATED_SMALL, no run fits on one GPU, so runs are spread.

A process opens a context on a GPU when it selects it or
computes on it, and a second context is an error. For tests, SIMULATED_LOG names a file that gets the lines
"context PID GPU", "hang PID GPU", and "run KEY GPU" for a finished run. With SIMULATED_PAUSE, every run waits after
an epoch until it is asked to stop.
"""

import contextlib
import os
import time
from functools import partial
from itertools import takewhile
from unittest.mock import patch

import torch
import torch.distributed as dist

from aldsgd.records.writer import RunWriter
from aldsgd.support import visible_gpus
from aldsgd.support.pool import Pool
from aldsgd.training.resuming.checkpointer import Checkpointer
from tests.helpers import pretended_gpu


def _listed(variable):
    names = (name.strip().removeprefix("GPU-") for name in os.environ.get(variable, "").split(","))
    return [int(name) for name in takewhile(str.isdecimal, names)]


def _log(*words):
    if path := os.environ.get("SIMULATED_LOG"):
        with open(path, "a") as file:
            file.write(" ".join(map(str, words)) + "\n")


class _Devices:
    def __init__(self):
        self.visible = list(range(int(os.environ.get("SIMULATED_GPUS", "1"))))
        if {"SIMULATED_GPUS", "CUDA_VISIBLE_DEVICES"} <= os.environ.keys():  # else the latter may name real GPUs
            self.visible = list(takewhile(self.visible.__contains__, _listed("CUDA_VISIBLE_DEVICES")))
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


def init_with_gloo(init_group, backend, *, device_id=None, **options):
    """Stand in for NCCL, which must be bound to the GPU that trains.

    Without ``device_id``, torch ignores the current GPU (``_nccl2_device`` in torch.distributed.distributed_c10d).
    """
    by_rank = int(os.environ.get("LOCAL_RANK", options["rank"])) % torch.cuda.device_count()
    assert backend == "nccl"
    assert (by_rank if device_id is None else device_id.index) == torch.cuda.current_device()
    init_group("gloo", **options)


def _run_simulated(work, *arguments):
    with simulated_machine():
        work(*arguments)


@contextlib.contextmanager
def simulated_machine():
    """The simulated GPUs, for this process and for those that its pools start."""
    devices, init_group, init_pool, finish = _Devices(), dist.init_process_group, Pool.__init__, RunWriter.finish
    after_epoch = Checkpointer.after_epoch

    def start_simulated(pool, jobs, work, *arguments):
        init_pool(pool, jobs, partial(_run_simulated, work), *arguments)

    def finish_logged(writer, *arguments):
        run = finish(writer, *arguments)
        _log("run", run.key, devices.opened)
        return run

    def pause_after_epoch(checkpointer, epoch):
        after_epoch(checkpointer, epoch)
        if os.environ.get("SIMULATED_PAUSE") and checkpointer.network.rank == 0:
            deadline = time.monotonic() + 300
            while not checkpointer._request.pending():
                assert time.monotonic() < deadline, "the paused run was not asked to stop"
                time.sleep(0.02)

    def hang(_operations):
        _log("hang", os.getpid(), devices.opened)
        time.sleep(3600)

    def fail_to_start():
        too_old = "The NVIDIA driver on your system is too old (found version 12080)."
        raise RuntimeError(too_old if devices.visible else "No CUDA GPUs are available")

    count = int(os.environ.get("SIMULATED_GPUS", "1"))
    mebibytes = 1 if os.environ.get("SIMULATED_SMALL") else 81920
    cards = [f"{gpu}, [N/A], 0, 0, {mebibytes}, Default, simulated" for gpu in range(count)]
    cuda = {
        "device_count": lambda: len(devices.visible),
        "current_device": lambda: devices.current,
        "set_device": devices.select,
    }
    if os.environ.get("SIMULATED_OLD_DRIVER") or not devices.visible:
        cuda |= {"is_available": lambda: False, "init": fail_to_start}
    batch = hang if os.environ.get("SIMULATED_HANG") else dist.batch_isend_irecv
    with (
        pretended_gpu.pretended(),
        pretended_gpu.during(on_operation=devices.operate),
        patch.multiple(torch.cuda, **cuda),
        patch.multiple(dist, init_process_group=partial(init_with_gloo, init_group), batch_isend_irecv=batch),
        patch.object(visible_gpus, "ask_nvidia_smi", lambda *_: "\n".join(cards)),
        patch.object(visible_gpus, "machine_gpu_count", lambda: count),
        patch.object(Pool, "__init__", start_simulated),
        patch.object(RunWriter, "finish", finish_logged),
        patch.object(Checkpointer, "after_epoch", pause_after_epoch),
    ):
        yield
