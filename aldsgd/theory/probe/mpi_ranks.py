"""Probe the ranks that ``mpirun`` has started. Each runs the user's code in a thread, and supervises it."""

import threading
import time
from types import ModuleType

from aldsgd.support.errors import ConfigError, one_line, package
from aldsgd.support.pool import POLL_SECONDS
from aldsgd.theory.probe.supervision import Setup, Status, supervise


def _mpi() -> ModuleType:
    try:
        return package("mpi4py.MPI", "the probe under mpirun")
    except RuntimeError as error:  # its wheels look for the MPI library on import
        raise ConfigError(f"mpi4py cannot start ({one_line(error)})") from None


def count_mpi_ranks(expected: int | None) -> int:
    """Return the size of ``MPI.COMM_WORLD``. Raises ConfigError if it is not the expected one."""
    size = _mpi().COMM_WORLD.size
    if size == 1:
        raise ConfigError("mpi4py sees only one rank: start the probe with the mpirun of the MPI that mpi4py uses")
    if expected not in (None, size):
        raise ConfigError(f"mpirun started {size} ranks, not {expected}: make -n and the number of workers agree")
    return size


def run_with_mpi(setup: Setup | str, steps: int, timeout: float) -> list[Status]:
    """Return the last status of every rank. All ranks return the same, or raise the same ConfigError."""
    from aldsgd.theory.probe.rank import ProbedRank  # which imports torch

    mpi = _mpi()
    if mpi.Query_thread() != mpi.THREAD_MULTIPLE:
        raise ConfigError("the probe needs an MPI library that supports threads (MPI_THREAD_MULTIPLE)")
    rank = ProbedRank(setup, mpi.COMM_WORLD.rank, mpi.COMM_WORLD.size, steps)
    control = mpi.COMM_WORLD.Dup()  # whose messages cannot be mistaken for the user's

    def poll() -> tuple[list[Status], float]:
        time.sleep(POLL_SECONDS)
        statuses, times = zip(*control.allgather((rank.status(), time.monotonic())), strict=True)
        return list(statuses), times[0]  # one clock, so that all ranks give up together

    threading.Thread(target=rank.run, daemon=True).start()
    try:
        statuses = supervise(poll, timeout)
    except BaseException:
        package("mpi4py.run", "the probe").set_abort_status(2)  # MPI_Finalize would wait for the hanging ranks
        raise
    control.Free()
    return statuses
