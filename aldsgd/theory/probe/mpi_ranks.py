"""Probe the ranks that ``mpirun`` has started. Each runs the user's code in a thread, and supervises it."""

import faulthandler
import os
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from unittest.mock import patch

import numpy as np

from aldsgd.support.errors import ConfigError, one_line, package
from aldsgd.support.pool import POLL_SECONDS
from aldsgd.theory.probe.cleanup import MARK, end_started_processes
from aldsgd.theory.probe.supervision import Setup, Status, stack_outputs, supervise
from aldsgd.theory.probe.vectors import Inputs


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


def run_with_mpi(setup: Setup | str, inputs: Inputs, *, steps: int, timeout: float) -> np.ndarray:
    """Return the results (steps, workers, length). All ranks return the same, or raise the same ConfigError."""
    from aldsgd.theory.probe.rank import ProbedRank  # which imports torch

    mpi = _mpi()
    if mpi.Query_thread() != mpi.THREAD_MULTIPLE:
        raise ConfigError("the probe needs an MPI library that supports threads (MPI_THREAD_MULTIPLE)")
    rank = ProbedRank(setup, mpi.COMM_WORLD.rank, inputs, steps)
    control = mpi.COMM_WORLD.Dup()  # whose messages cannot be mistaken for the user's

    def poll() -> tuple[list[Status], float]:
        time.sleep(POLL_SECONDS)
        statuses, times = zip(*control.allgather((rank.status(), time.monotonic())), strict=True)
        return list(statuses), times[0]  # one clock, so that all ranks give up together

    mark = uuid.uuid4().hex
    try:
        with patch.dict(os.environ, {MARK: mark}), _traceback_on_fault(timeout):
            threading.Thread(target=rank.run, daemon=True).start()
            statuses = supervise(poll, timeout)
    except BaseException:
        package("mpi4py.run", "the probe").set_abort_status(2)  # MPI_Finalize would wait for the hanging ranks
        raise
    finally:
        end_started_processes(mark)
    control.Free()
    return stack_outputs(statuses)


@contextmanager
def _traceback_on_fault(timeout: float) -> Iterator[None]:
    """End this rank with a traceback if compiled code crashes, or hangs while it holds the interpreter's lock.

    The rank can then report nothing, and the others would wait for it for ever. mpirun ends them when it exits.
    """
    done, was_enabled = threading.Event(), faulthandler.is_enabled()

    def postpone_exit() -> None:
        faulthandler.dump_traceback_later(min(timeout + 1, threading.TIMEOUT_MAX / 2), exit=True, file=2)

    def keep_postponing() -> None:
        while not done.wait(POLL_SECONDS):
            postpone_exit()

    thread = threading.Thread(target=keep_postponing, daemon=True)
    faulthandler.enable(2)
    postpone_exit()
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        faulthandler.cancel_dump_traceback_later()
        if not was_enabled:
            faulthandler.disable()
