"""Start the workers of an elastic training script, and replace each worker that fails.

    python -m aldsgd.own_loop.launch --nproc_per_node 4 mine.py ARGUMENTS

The script must use ``DecentralizedOptimizer(..., elastic=True)``. The options have the same names
as in torchrun, and each worker finds RANK and WORLD_SIZE in its environment. A replacement gets the
rank of the worker that failed. To use several machines, give each of them the address of the first:

    python -m aldsgd.own_loop.launch --nnodes 2 --node_rank 0 --master_addr 10.0.0.1 --nproc_per_node 4 mine.py

The first machine listens at that address. By default it accepts only local connections. There is no
authentication: anyone who can reach the address can join the training and read the models.
"""

import argparse
import atexit
import errno
import os
import runpy
import signal
import socket
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from multiprocessing import get_context
from multiprocessing.connection import wait
from typing import Any

import numpy as np
import torch._dynamo  # noqa: F401 - which the first optimizer loads; workers are forked with all that is imported here
import torch.distributed as dist

from aldsgd.own_loop.membership import ENDED, coordination
from aldsgd.support.errors import ConfigError

#: Milliseconds without a sign of life after which a worker counts as lost.
SILENT = 3000
FORK: Any = get_context("fork") if hasattr(os, "fork") else None  # Windows cannot fork


def listen(address: str, port: int, told: Any) -> None:
    """Be where workers meet, until the launcher ends: a store, and torchft's lighthouse. ``told`` gets the port."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    parent = os.getppid()
    try:
        own = socket.create_server((address, port))
    except OSError as error:
        advice = "--master_addr must be an IPv4 address or a name of the machine with --node_rank 0"
        if error.errno in (errno.EADDRINUSE, errno.EACCES):  # taken, or only for root
            advice = "name another --master_port, on every machine"
        why = str(error.strerror).partition(" (while ")[0]
        return told.send(f"cannot listen at {address}:{port} ({why}); {advice}")
    with own:
        port = own.getsockname()[1]
        store = dist.TCPStore(
            address, port, is_master=True, wait_for_workers=False, master_listen_fd=os.dup(own.fileno())
        )
    lighthouse = coordination().LighthouseServer
    server = lighthouse(f"{address}:0", min_replicas=1, join_timeout_ms=SILENT, heartbeat_timeout_ms=SILENT)
    store.set("lighthouse", server.address().rpartition(":")[2])
    told.send(port)
    os.dup2(os.open(os.devnull, os.O_WRONLY), 2)  # the lighthouse calls it an error where nobody listens for a moment
    while os.getppid() == parent:
        time.sleep(1)


def meeting_place(address: str = "127.0.0.1", port: int = 0) -> tuple[Any, int]:
    """The process where workers meet, and its port. Raises ConfigError where it cannot listen there."""
    ours, its = FORK.Pipe()
    process = FORK.Process(target=listen, args=(address, port, its), daemon=True)
    process.start()
    if isinstance(answer := ours.recv(), str):
        raise ConfigError(answer)
    return process, answer


def work(environment: dict[str, str], function: Callable[..., None], *arguments: Any) -> None:
    """Be a worker: what a process does that was forked for it."""
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.environ.update(environment)
    # A fork goes on with the random numbers of the launcher: all would draw the same, and who comes later once more.
    torch.seed()
    np.random.seed()
    try:
        function(*arguments)
    finally:
        atexit._run_exitfuncs()  # which processes of multiprocessing leave out


def run(script: str, arguments: list[str]) -> None:
    """Run a script as ``python SCRIPT ARGUMENTS`` does."""
    sys.argv, sys.path[0] = [script, *arguments], os.path.dirname(os.path.abspath(script))
    runpy.run_path(script, run_name="__main__")


def environment(rank: int, size: int, address: str, port: int) -> dict[str, str]:
    """What a worker finds in its environment."""
    return {"RANK": str(rank), "WORLD_SIZE": str(size), "MASTER_ADDR": address, "MASTER_PORT": str(port)}


def answers(address: str, port: int) -> bool:
    """Whether the first machine still listens."""
    with suppress(OSError), socket.create_connection((address, port), timeout=5):
        return True
    return False


def main() -> int:
    """Keep the workers going; the exit code: 0 where one has come to the end of the script."""
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    vars(p)["error"] = lambda message: p.exit(2, f"error: {message}\n")  # one line
    for name, default, what in (
        ("nproc_per_node", 1, "number of workers on each machine"),
        ("nnodes", 1, "number of machines"),
        ("node_rank", 0, "index of this machine, from 0"),
        ("master_addr", "127.0.0.1", "address at which the first machine listens"),
        ("master_port", 29500, "port at which the first machine listens"),
        ("max_restarts", 10, "total number of failed workers to replace"),
    ):
        names = dict.fromkeys((f"--{name}", f"--{name.replace('_', '-')}"))  # torchrun takes both
        p.add_argument(*names, type=type(default), default=default, help=f"{what} (default: {default})")
    p.add_argument("--standalone", action="store_true", help="accepted as in torchrun; has no effect")
    p.add_argument("script", help="the training script")
    p.add_argument("arguments", nargs=argparse.REMAINDER, help="arguments for the script")
    options = p.parse_args()
    if FORK is None:
        p.error("this launcher forks its workers, which Windows cannot do; run it under WSL")
    count, port = options.nproc_per_node, options.master_port
    if not (count > 0 <= options.node_rank < options.nnodes and options.max_restarts >= 0 <= port < 65536):
        p.error("give one worker or more, a --node_rank below --nnodes, a port, and no number below zero")
    if not os.path.isfile(options.script):
        p.error(f"there is no script {options.script}")
    try:
        coordination()
        if options.node_rank == 0:
            _place, port = meeting_place(options.master_addr, port)
    except ConfigError as error:
        p.error(str(error))

    def started(rank: int) -> Any:
        known = environment(rank, options.nnodes * count, options.master_addr, port)
        known |= {"LOCAL_RANK": str(rank % count), "LOCAL_WORLD_SIZE": str(count)}
        process = FORK.Process(target=work, args=(known, run, options.script, options.arguments))
        process.start()
        return process

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    workers = {rank: started(rank) for rank in range(options.node_rank * count, (options.node_rank + 1) * count)}
    left, done = options.max_restarts, 0
    try:
        while workers:
            wait([worker.sentinel for worker in workers.values()])
            for rank, worker in list(workers.items()):
                if worker.exitcode is None:
                    continue
                del workers[rank]
                if worker.exitcode == 0:
                    done += 1
                    with suppress(RuntimeError):  # the first machine may have ended already
                        limit = timedelta(seconds=5)
                        dist.TCPStore(options.master_addr, port, timeout=limit, wait_for_workers=False).set(ENDED, "")
                elif done:
                    continue  # the script has come to its end here, and nobody is replaced any more
                elif options.node_rank and not answers(options.master_addr, port):
                    where = f"{options.master_addr}:{port}"
                    print(f"error: the first machine does not answer at {where}; start all again", file=sys.stderr)
                    return 1
                elif left:
                    left -= 1
                    print(f"rank {rank} ended with exit code {worker.exitcode}; another comes", file=sys.stderr)
                    workers[rank] = started(rank)
    except KeyboardInterrupt:
        return 130
    finally:
        for worker in workers.values():
            worker.terminate()
    return 0 if done else 1


if __name__ == "__main__":
    sys.exit(main())
