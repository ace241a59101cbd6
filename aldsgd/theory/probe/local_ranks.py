"""Probe local processes that meet through a file, and exchange over gloo on the loopback interface.

A rank reports its status from a second thread. Compiled code can crash or stop that thread, so each rank also writes
its step into a shared file before it takes it, and faulthandler writes its traceback into another.
"""

import faulthandler
import multiprocessing
import os
import pickle
import re
import shutil
import tempfile
import threading
import time
import warnings
from contextlib import ExitStack, suppress
from datetime import timedelta
from multiprocessing.connection import Connection, wait
from pathlib import Path

import numpy as np

from aldsgd.network.interfaces import INTERFACE, loopback_interface
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.machine import available_memory
from aldsgd.support.pool import POLL_SECONDS, Pool, describe_exit
from aldsgd.theory.probe.cleanup import MARK, end_started_processes
from aldsgd.theory.probe.supervision import Setup, Status, describe_place, stack_outputs, supervise, users_line
from aldsgd.theory.probe.vectors import Inputs

#: The memory of a process that has imported torch, without the libraries that all processes share.
_PROCESS_BYTES = 200 * 2**20
#: Seconds in which each local process must import torch. The user's timeout starts after that.
_START_SECONDS = 300.0


def run_locally(setup: Setup | str, inputs: Inputs, *, steps: int, timeout: float) -> np.ndarray:
    """Return the results (steps, workers, length) of all ranks. No process outlives this function."""
    workers = inputs.workers
    if workers * _PROCESS_BYTES > available_memory():
        most = available_memory() // _PROCESS_BYTES
        raise ConfigError(f"each rank is a process, and the free memory holds about {most} of them, not {workers}")
    try:
        sent = setup if isinstance(setup, str) else pickle.dumps(setup)
    except (pickle.PicklingError, AttributeError, TypeError):
        raise ConfigError("the ranks must be able to import setup: define it at the top level of a module") from None
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="aldsgd-", ignore_cleanup_errors=True)))
        np.full(workers, Status().step, dtype=np.int64).tofile(folder / "steps")
        ranks = _LocalRanks(Pool(workers, _serve_as_rank, sent, inputs, steps, timeout, folder), folder)
        stack.callback(ranks.end)
        ranks.start()
        try:
            statuses = supervise(ranks.poll, timeout)
        except ConfigError as error:
            if any(status.uses_mpi for status in ranks.statuses):
                raise ConfigError(f"{error}; {_needs_mpirun(workers)}") from None
            raise
    # Without mpirun, each process is alone in its MPI world, where a collective succeeds and averages nothing.
    outputs = stack_outputs(statuses)
    received = (result[inputs.at(step) == 0].any() for step, result in enumerate(outputs))
    if statuses[0].uses_mpi and inputs.parts and not any(received):
        raise ConfigError(f"no rank received anything; {_needs_mpirun(workers)}")
    return outputs


def _needs_mpirun(workers: int) -> str:
    return f"the code uses mpi4py, so put mpirun -n {workers} before the command"


class _LocalRanks:
    """The processes of a probe, with the newest status of each."""

    def __init__(self, pool: Pool, folder: Path) -> None:
        self._pool, self._folder = pool, folder
        self.statuses = [Status()] * len(pool.workers)

    def start(self) -> None:
        """Give each process its rank, and wait until all have connected."""
        try:
            for rank, (connection, _) in enumerate(self._pool.workers):
                connection.send(rank)
            deadline = time.monotonic() + _START_SECONDS
            waiting = [connection for connection, _ in self._pool.workers]
            while waiting and wait(waiting, max(deadline - time.monotonic(), 0)):
                for connection in [connection for connection in waiting if connection.poll()]:
                    if error := connection.recv():
                        raise ConfigError(f"the probe's processes could not connect ({error})")
                    waiting.remove(connection)
        except (EOFError, OSError):
            raise ConfigError(
                "a process of the probe ended while it started; a script must call probe() under "
                'if __name__ == "__main__"'
            ) from None
        if waiting:
            raise ConfigError(f"the probe's processes did not start within {_START_SECONDS:g} s")

    def poll(self) -> tuple[list[Status], float]:
        time.sleep(POLL_SECONDS)
        for rank, (connection, _) in enumerate(self._pool.workers):
            with suppress(EOFError, OSError):
                while connection.poll():
                    self.statuses[rank] = connection.recv()
        if any(status.error for status in self.statuses):
            time.sleep(POLL_SECONDS)  # a process that has crashed is the cause, and the others' errors only follow
        exit_codes = [process.exitcode for _, process in self._pool.workers]
        steps = np.fromfile(self._folder / "steps", dtype=np.int64).tolist()
        statuses = [self._located(rank, step) for rank, step in enumerate(steps)]
        if ended := [(steps[rank], rank, code) for rank, code in enumerate(exit_codes) if code is not None]:
            _, rank, code = min(ended)
            raise ConfigError(f"the process of rank {rank} {describe_exit(code)} {describe_place(statuses[rank])}")
        return statuses, time.monotonic()

    def _located(self, rank: int, step: int) -> Status:
        """Return a rank's last report, corrected by the step and the traceback that it has written since."""
        status = self.statuses[rank]
        if status.error or status.outputs is not None:
            return status
        dump = (self._folder / f"traceback-{rank}").read_bytes().decode("unicode_escape", "replace")
        place = users_line(re.findall(r'File "(.*)", line (\d+)', dump.partition("Current thread")[2] + dump))
        return status._replace(step=step, place=place or (status.place if step == status.step else ""))

    def end(self) -> None:
        """Kill the processes, with any that the user's code has started."""
        end_started_processes(str(self._folder), {process.pid for _, process in self._pool.workers})
        self._pool.close(patience=0)


def _serve_as_rank(
    connection: Connection, setup: str | bytes, inputs: Inputs, steps: int, timeout: float, folder: Path
) -> None:
    """Run the user's code in this process, and report on it from a second thread."""
    from aldsgd.theory.probe.rank import ProbedRank  # which imports torch; the supervising process does without

    if hasattr(os, "setsid"):
        os.setsid()
    os.environ[MARK] = str(folder)
    multiprocessing.current_process().daemon = False  # or the user's code could start no processes
    threading.Thread(target=_exit_with_parent, args=(folder,), daemon=True).start()
    number = connection.recv()
    os.dup2(2, 1)  # the standard output is for the verdict
    if number > 0:
        warnings.simplefilter("ignore")
    try:
        _join_process_group(number, inputs.workers, folder)
    except (OSError, RuntimeError) as error:
        return connection.send(one_line(error))
    rank = ProbedRank(setup, number, inputs, steps)
    shared_steps = np.memmap(folder / "steps", dtype=np.int64, mode="r+")
    dump = open(folder / f"traceback-{number}", "ab")  # stays open until the process is killed
    faulthandler.enable(dump)
    connection.send("")

    def postpone_dump() -> None:
        """Have the traceback written only if the reporting thread stalls."""
        dump.truncate(0)
        faulthandler.dump_traceback_later(min(timeout / 2, _START_SECONDS), file=dump)

    def report() -> None:
        with suppress(OSError):
            status = Status()
            while not status.error and status.outputs is None:
                time.sleep(POLL_SECONDS)
                postpone_dump()
                connection.send(status := rank.status())
        faulthandler.cancel_dump_traceback_later()

    postpone_dump()
    threading.Thread(target=report, daemon=True).start()
    rank.run(on_step=lambda step: shared_steps.put(number, step))
    threading.Event().wait()  # a rank that leaves early would break the exchanges of the others


def _join_process_group(rank: int, workers: int, folder: Path) -> None:
    import torch
    import torch.distributed as dist

    torch.set_num_threads(1)
    os.environ[INTERFACE] = loopback_interface()
    os.environ.update(RANK=str(rank), LOCAL_RANK=str(rank), WORLD_SIZE=str(workers), LOCAL_WORLD_SIZE=str(workers))
    os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT="0")  # which scripts read; the ranks meet through a file
    store = dist.FileStore(str(folder / "store"), -1)
    # The supervisor decides when the ranks hang.
    dist.init_process_group("gloo", store=store, rank=rank, world_size=workers, timeout=timedelta(days=1))


def _exit_with_parent(folder: Path) -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    shutil.rmtree(folder, ignore_errors=True)
    end_started_processes(str(folder), {os.getpid()})
    os._exit(1)
