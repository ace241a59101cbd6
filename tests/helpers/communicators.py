"""Communicators for the tests of the probe: correct ones, and ones with a known fault.

They send with mpi4py under mpirun, and otherwise with torch.distributed. The number of workers is a power of two.
"""

import ctypes
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path

import torch
import torch.distributed as dist

USES_MPI = "OMPI_COMM_WORLD_RANK" in os.environ
if USES_MPI:
    from mpi4py import MPI
#: Read on import, as research code does. It fails unless the probe imports this module on a connected rank.
RANK = MPI.COMM_WORLD.rank if USES_MPI else dist.get_rank()


def exchange(x, to, source):
    if USES_MPI:
        return MPI.COMM_WORLD.sendrecv(x, dest=to, source=source)
    received = torch.empty_like(x, device="cuda")
    for request in [dist.isend(x.contiguous(), to), dist.irecv(received, source)]:
        request.wait()
    return received


def swap(x, step, workers):
    """Exchange along one dimension of a hypercube."""
    peer = RANK ^ (1 << step % (workers.bit_length() - 1))
    return exchange(x, peer, peer)


def correct(rank, workers, model):
    assert rank == RANK
    if not USES_MPI:
        dist.init_process_group("nccl")
        dist.barrier(dist.new_group(backend="nccl"))
    torch.cuda.set_device(rank)
    model.cuda()
    print("a message of the user's code")

    def average(model, step):
        with torch.cuda.stream(torch.cuda.Stream()):
            for parameter in model.parameters():
                parameter.data = (parameter.data.cuda() + swap(parameter.data, step, workers).to("cuda:0")) / 2
        torch.cuda.current_stream().synchronize()

    return in_a_thread(average)


def in_a_thread(average):
    def start_and_wait(*arguments):
        thread = threading.Thread(target=average, args=arguments)
        thread.start()
        thread.join()

    return start_and_wait


def by_layer(rank, workers, model):
    """The bias always goes to the same peer."""

    def average(model, step):
        for parameter, dimension in ((model.weight, step), (model.bias, 0)):
            parameter.data = (parameter.data + swap(parameter.data, dimension, workers)) / 2

    return average


def disconnecting(rank, workers):
    """An all-reduce would hide that only pairs average afterwards."""

    def average(x, step):
        for dimension in range(workers.bit_length() - 1 if step == 0 else 1):
            x = (x + swap(x, dimension, workers)) / 2
        return x

    return average


def not_writing_back(rank, workers, model):
    def average(model, step):
        for parameter in model.parameters():
            parameter = (parameter + swap(parameter.data, step, workers)) / 2

    return average


def stale(rank, workers):
    received = []

    def average(x, step):
        received.append(swap(x, 0, workers))
        return (x + received[max(step - 1, 0)]) / 2

    return average


def compressing(rank, workers):
    def average(x, step):
        top = x * (x.abs() >= x.abs().topk(8).values[-1])
        x.add_(swap(top, step, workers) - top, alpha=0.5)

    return average


def push_sum(rank, workers):
    """On a directed ring, each worker keeps another share, so the columns sum to 1 and the rows do not."""
    kept, weight = 0.3 + 0.4 * rank / workers, torch.ones(1)

    def average(x, step):
        mass = torch.cat([x * weight, weight])
        mass = kept * mass + exchange((1 - kept) * mass, (rank + 1) % workers, (rank - 1) % workers)
        weight.copy_(mass[-1:])
        return mass[:-1] / weight

    return average


def record_processes():
    """Leave the numbers of this process and of two servers that it starts in the folder that the test names."""
    ways = [] if USES_MPI else [{"start_new_session": True}, {"process_group": 0, "env": {}}]
    servers = [subprocess.Popen([shutil.which("sleep"), "600"], **way) for way in ways]
    for process in [os.getpid(), *(server.pid for server in servers)]:
        Path(os.environ["PROCESS_FOLDER"], str(process)).touch()


def hanging(rank, workers):
    record_processes()

    def average(x, step):
        if rank == 1 and step == 2:
            time.sleep(600)
        return (x + swap(x, step, workers)) / 2

    return average


def failing(rank, workers):
    record_processes()
    return lambda x, step: (x + swap(x, step, workers)) / [2, 2, 2][step if rank == 1 else 0]


def failing_in_a_thread(rank, workers):
    return in_a_thread(failing(rank, workers))


def holding_the_lock(rank, workers):
    """Like an extension module that waits without releasing the interpreter's lock."""
    record_processes()
    return lambda x, step: ctypes.PyDLL(None).sleep(600) if (rank, step) == (1, 5) else swap(x, step, workers)


def crashing(rank, workers):
    record_processes()
    return lambda x, step: os.abort() if (rank, step) == (1, 2) else (x + swap(x, step, workers)) / 2
