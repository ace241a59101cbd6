"""Spread the workers of one run over local processes, which then train as they do under torchrun.

The calling process is rank 0, so it keeps the progress display, the log and the checkpoints. The processes meet through
a file in a private folder, and exchange models over the loopback interface.
"""

import multiprocessing
import os
import shutil
import sys
import tempfile
import threading
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from multiprocessing.connection import Connection, wait
from pathlib import Path
from unittest.mock import patch

import torch
import torch.distributed as dist

from aldsgd.network.interfaces import INTERFACE, loopback_interface
from aldsgd.network.patience import LONGEST
from aldsgd.network.world import ENDING, PeerError, World, connected
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.pool import KILLED, POLL_SECONDS, Pool, avoid_tqdm_semaphore, describe_exit
from aldsgd.training.signals import Stopped, StopRequest, TimeUp, deferred_signals, raise_stop
from experiments.running.options import TIMEOUT, Execution

#: Seconds in which processes that have all started must connect.
CONNECT_SECONDS = 60.0


@contextmanager
def local_world(train: Callable[[World], object], execution: Execution, request: StopRequest) -> Iterator[World]:
    """Start the ranks above 0, and provide the world of rank 0. No process outlives the block.

    If they cannot start or connect, this warns and provides a world of one process.

    Args:
        train: What the other ranks do. It must be picklable.
        execution: Gives the numbers of processes and threads.
        request: This process's request to stop, which is passed on to the others.
    """
    with ExitStack() as stack:
        try:
            world = stack.enter_context(_running_ranks(train, execution, request))
        except (OSError, EOFError, RuntimeError) as error:
            if number := request.pending():  # the same signal has ended a process that was still starting
                raise_stop(number)
            warnings.warn(f"training in one process: the others did not start ({one_line(error)})", stacklevel=2)
            world = World()
        yield world


@contextmanager
def _running_ranks(train: Callable[[World], object], execution: Execution, request: StopRequest) -> Iterator[World]:
    if not dist.is_available() or dist.is_initialized():
        raise RuntimeError("torch.distributed is missing or in use")
    with ExitStack() as stack:
        stack.enter_context(patch.dict(os.environ, {INTERFACE: loopback_interface()}))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="aldsgd-", ignore_cleanup_errors=True)))
        leaving = stack.enter_context(ExitStack())  # after the others have ended, so that it waits for nobody
        multiprocessing.current_process().daemon = False  # or a process of a pool could start no others
        pool = Pool(execution.processes - 1, _serve_as_rank, train, execution, folder)
        stack.callback(pool.close, patience=0)
        _assign_ranks(pool, request)
        world = leaving.enter_context(_joined(folder, 0, execution))
        world.still = lambda: _require_alive(pool)
        stack.enter_context(_forwarding_stops(pool, request))
        try:
            yield world
        except Stopped as stop:  # the others know only that they were asked to stop, and not by which signal
            raise_stop(request.pending() or stop.number, stop.saved)
        except PeerError as error:
            raise _reported_error(pool) or _lost_process(pool) or error from None


def _assign_ranks(pool: Pool, request: StopRequest) -> None:
    """Wait until all processes have started, and then give each its rank."""
    for connection, process in pool.workers:
        while not connection.poll(POLL_SECONDS):
            if number := request.pending():
                raise_stop(number)
        try:
            connection.recv()
        except EOFError:
            process.join()
            raise RuntimeError(f"one {describe_exit(process.exitcode)}") from None
    for rank, (connection, _) in enumerate(pool.workers, start=1):
        connection.send(rank)


@contextmanager
def _joined(folder: Path, rank: int, execution: Execution) -> Iterator[World]:
    store = dist.FileStore(str(folder / "store"), -1)
    world = World("cpu", rank, execution.processes, CONNECT_SECONDS, store)
    try:
        connected(world, "cpu")
        # A lost local process is noticed at once. The default timeout would only end a run that was suspended.
        world.wait_for(LONGEST if execution.timeout == TIMEOUT else execution.timeout)
        yield world
    finally:
        world.leave()


def _require_alive(pool: Pool) -> None:
    if not all(process.is_alive() for _, process in pool.workers):
        raise RuntimeError("connection closed")


def _reported_error(pool: Pool) -> Exception | None:
    for connection, _ in pool.workers:
        with suppress(EOFError, OSError):
            if connection.poll():
                error: Exception = connection.recv()
                return error
    return None


def _lost_process(pool: Pool) -> PeerError | None:
    """Explain the end of a process that a signal has killed, and that could therefore not report anything."""
    processes = [process for _, process in pool.workers]
    ended = wait([process.sentinel for process in processes], timeout=1)
    for rank, process in enumerate(processes, start=1):
        if process.sentinel in ended:
            process.join()  # its connections close a moment before it has an exit code
        if process.exitcode is not None and process.exitcode < 0:
            cause = describe_exit(process.exitcode)
            advice = "; with --jobs 1 it trains in one process, which needs less memory" if cause == KILLED else ""
            return PeerError(f"rank {rank} of the run's {len(processes) + 1} processes {cause}; {ENDING}{advice}")
    return None


@contextmanager
def _forwarding_stops(pool: Pool, request: StopRequest) -> Iterator[None]:
    """Pass a request to stop on at once. The ranks vote between steps, but not within a long evaluation."""
    done = threading.Event()

    def watch() -> None:
        while not done.wait(POLL_SECONDS):
            if request.pending():
                pool.ask_to_end()
                return

    thread = threading.Thread(target=watch, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def _serve_as_rank(
    connection: Connection, train: Callable[[World], object], execution: Execution, folder: Path
) -> None:
    """Train as a rank above 0. It prints nothing, and sends an error to rank 0."""
    sys.stdout = sys.stderr = open(os.devnull, "w", encoding="utf-8")
    watchdog = threading.Thread(target=_exit_with_parent, args=(folder,), daemon=True)
    watchdog.start()
    torch.set_num_threads(execution.threads or 1)
    avoid_tqdm_semaphore()
    connection.send("started")
    with deferred_signals() as request, _joined(folder, connection.recv(), execution) as world:
        request.cancelled = connection.poll
        try:
            with suppress(Stopped, TimeUp):
                train(world)
            watchdog.join()  # rank 0 ends this process when it needs nothing more from it
        except ConfigError as error:
            if getattr(error, "on_all_ranks", False):
                watchdog.join()
            connection.send(ConfigError(str(error)))
        except PeerError:
            watchdog.join(POLL_SECONDS)  # if rank 0 is the one that was lost, the watchdog removes the folder
        except Exception as error:
            connection.send(
                PeerError(f"rank {world.rank} failed ({type(error).__name__}: {one_line(error)}); {ENDING}")
            )
        finally:
            os._exit(1)  # leaving the process group could wait for messages that never come


def _exit_with_parent(folder: Path) -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    shutil.rmtree(folder, ignore_errors=True)
    os._exit(1)
