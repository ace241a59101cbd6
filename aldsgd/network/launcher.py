"""What a launcher such as ``torchrun`` says to a process in its environment, and how the processes that it has started
find each other through its key-value store."""

import errno
import os
import re
import socket
import time
import uuid
from collections.abc import Callable
from datetime import timedelta

import torch
import torch.distributed as dist

from aldsgd.network.cluster import UNSET, current_task, environment_number, launched, read_number
from aldsgd.network.patience import Patient, reached
from aldsgd.support.errors import ConfigError, amount
from aldsgd.support.visible_gpus import VISIBLE

LOOPBACK = "127.0.0.1"
MEETING = "{}:{} must be an address of the host of rank 0 that all can reach, and a port that is free there"


def own_device(device: str) -> str:
    """The device of this process. Raises ConfigError where a GPU would have to serve several processes."""
    if not device.startswith("cuda"):
        return device
    rank, count = launched()[0], torch.cuda.device_count()
    if os.environ.get(VISIBLE, "").startswith("MIG-"):
        raise ConfigError("NCCL does not support MIG slices; start one command per slice, without a launcher")
    if has_private_gpus(count):
        return "cuda:0" if device == "cuda" else device
    # Without LOCAL_RANK, assume that the ranks fill one machine after another.
    local = environment_number("LOCAL_RANK", rank % max(count, 1))
    here = environment_number("LOCAL_WORLD_SIZE", 1)
    if here > 1 and device != "cuda":
        raise ConfigError(
            f"--device {device} would be shared by {here} processes; give --device cuda, one GPU for each"
        )
    if device == "cuda" and local > 0:
        here = max(here, local + 1)
    if here > count:
        option = "--nproc_per_node" if current_task() is None else "tasks per node:"
        raise ConfigError(
            f"{here} processes on a machine with {amount(count, 'GPU')}, and NCCL takes one process per GPU; "
            f"start {max(count, 1)} ({option} {max(count, 1)}), and each will host several workers"
        )
    return f"cuda:{local}" if device == "cuda" else device


def has_private_gpus(visible: int) -> bool:
    """Return whether the ``visible`` GPUs belong to this process alone, as with ``srun --gpus-per-task``.

    The local rank is then no index into them: every task calls its own GPU cuda:0.
    """
    task = current_task()
    if task is None:
        return visible == 1 and "LOCAL_WORLD_SIZE" not in os.environ
    if task.launcher == "srun" and "SLURM_GPUS_PER_TASK" in os.environ:
        return visible > 0
    on_node = read_number("SLURM_GPUS_ON_NODE")
    return visible == 1 and (on_node is None or on_node >= (task.local_size or 1))


def launchers_store(timeout: float) -> dist.Store:
    """The store that the environment names. Raises RuntimeError where it cannot be reached."""
    if (task := current_task()) and "MASTER_ADDR" not in os.environ:
        raise ConfigError(
            f"{task.launcher} started {task.size} tasks but does not say on which machine the first one runs; export "
            "MASTER_ADDR with that machine's name to all tasks (Open MPI: mpirun -x MASTER_ADDR), or use torchrun"
        )
    if environment_number("MASTER_PORT", 0) > 65535:
        raise ConfigError(f"MASTER_PORT={os.environ['MASTER_PORT']} in the environment is not a port number: {UNSET}")
    try:
        return reached(_open_store, timeout)
    except (RuntimeError, ValueError) as error:
        place = os.environ.get("MASTER_ADDR"), os.environ.get("MASTER_PORT")
        raise RuntimeError(first_line(error) + f"; {MEETING.format(*place)}" * (None not in place)) from error


def on_one_machine() -> bool:
    """Return whether the environment says that all processes of the job run on this machine."""
    if (here := read_number("LOCAL_WORLD_SIZE")) is not None:
        return here == read_number("WORLD_SIZE")
    # A host's own name may resolve to a loopback address too, although other machines reach it.
    return os.environ.get("MASTER_ADDR") in ("localhost", LOOPBACK)


def _open_store(limit: timedelta) -> dist.Store:
    """Connect to the job's store. On one machine, rank 0 hosts it on the loopback address, unless torchrun has one."""
    port = environment_number("MASTER_PORT", 0)
    if not (port and on_one_machine()) or os.environ.get("TORCHELASTIC_USE_AGENT_STORE") == "True":
        return next(dist.rendezvous("env://", timeout=limit))[0]
    (rank, size), listening = launched(), None
    if rank == 0:
        try:
            listening = socket.create_server((LOOPBACK, port)).detach()  # torch's own would listen on all interfaces
        except OSError as error:
            # The port may belong to an earlier store of this process, which torch shares. It reports any other owner.
            if error.errno != errno.EADDRINUSE:
                raise RuntimeError(f"cannot listen at port {port} ({error.strerror})") from None
    return dist.TCPStore(LOOPBACK, port, size, rank == 0, timeout=limit, multi_tenant=True, master_listen_fd=listening)


def meet(
    store: dist.Store, rank: int, size: int, timeout: float, meanwhile: Callable[[], None] = lambda: None
) -> dist.Store:
    """A store of their own for the processes that are alive now.

    The launcher's store outlives a restart, keys and all, and nodes may count restarts differently. So rank 0 makes up
    a name, and tells it to each rank that has said hello with a number of its own, which the answer repeats.
    Raises RuntimeError naming the ranks that did not come within ``timeout`` seconds, and what ``meanwhile`` raises,
    which is called again and again.
    """
    deadline, own, asked = time.monotonic() + timeout, uuid.uuid4().hex, Patient(store, timeout)

    def read(key: str) -> str:
        return asked.get(key).decode() if asked.check([key]) else ""

    def pause(missing: list[int]) -> None:
        if time.monotonic() > deadline:
            raise RuntimeError(f"{in_words(missing)} did not connect within {timeout:g} s")
        meanwhile()
        time.sleep(0.01)

    if rank > 0:
        asked.set(f"hello/{rank}", own)
        while not (answer := read(f"welcome/{rank}")).endswith(own):
            pause([0])
        name = answer.removesuffix(own)
        asked.set(f"met/{name}/{rank}", "1")
        return dist.PrefixStore(name, store)
    missing, greeted = list(range(1, size)), dict[int, str]()
    while missing:
        for other in missing:
            hello = read(f"hello/{other}")
            if hello != greeted.get(other, ""):
                asked.set(f"welcome/{other}", own + hello)
                greeted[other] = hello
        missing = [other for other in missing if not read(f"met/{own}/{other}")]
        if missing:
            pause(missing)
    return dist.PrefixStore(own, store)


def first_line(error: BaseException) -> str:
    """What torch says, without its source lines, conditions and stack."""
    text = str(error).strip() or type(error).__name__
    return re.sub(r"^\[(enforce fail at )?\S*:\d+\]\s*(\S+ [!=]= \S+\. )?", "", text.splitlines()[0]).rstrip(". ")


def nccl_cause(error: BaseException) -> str:
    """Return NCCL's own explanation, which torch appends on a later line, or "" if there is none."""
    found = re.search(r"Last error:\s*(.*)", str(error), re.IGNORECASE)
    return found[1].rstrip(". ") if found else ""


def in_words(ranks: list[int]) -> str:
    """[2] -> "rank 2", [1, 2] -> "ranks 1, 2"."""
    return f"rank{'s' if len(ranks) > 1 else ''} {', '.join(map(str, ranks))}"
