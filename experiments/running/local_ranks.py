"""Spread the workers of one run over local processes, which then train as they do under torchrun.

The calling process is rank 0, so it keeps the progress display, the log and the checkpoints. The processes meet through
a file in a private folder, and exchange models over the loopback interface, or through NCCL with rank r on GPU r.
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
from aldsgd.network.world import ENDING, LISTEN, PeerError, World, connected
from aldsgd.support.errors import ConfigError, one_line
from aldsgd.support.pool import KILLED, POLL_SECONDS, Pool, avoid_tqdm_semaphore, describe_exit
from aldsgd.training.signals import Stopped, StopRequest, TimeUp, deferred_signals, raise_stop
from aldsgd.workers.precision import prepare_device
from experiments.running.estimate import on_gpu
from experiments.running.options import TIMEOUT, Execution

#: Seconds in which processes that have all started must connect.
CONNECT_SECONDS = 60.0


@contextmanager
def local_world(
    train: Callable[[World], object],
    execution: Execution,
    request: StopRequest,
    *,
    give_up: Callable[[Exception], None] | None = None,
) -> Iterator[World]:
    """Start the ranks above 0, and provide the world of rank 0. No process outlives the block.

    On a CPU, if they cannot start or connect, this warns and provides a world of one process. On GPUs, rank 0 stays in
    the process group, so it can spread only one run.

    Args:
        train: What the other ranks do. It must be picklable.
        execution: Gives the device and the numbers of processes and threads.
        request: This process's request to stop, which is passed on to the others.
        give_up: Replaces ``World.give_up``.
    """
    with ExitStack() as stack:
        try:
            world = stack.enter_context(_running_ranks(train, execution, request, give_up))
        except (OSError, EOFError, RuntimeError) as error:
            if number := request.pending():  # the same signal has ended a process that was still starting
                raise_stop(number)
            if on_gpu(execution):
                raise PeerError(f"the run's processes did not start: {error}") from error
            warnings.warn(f"training in one process: the others did not start ({one_line(error)})", stacklevel=2)
            world = World()
        yield world


@contextmanager
def _running_ranks(
    train: Callable[[World], object],
    execution: Execution,
    request: StopRequest,
    give_up: Callable[[Exception], None] | None,
) -> Iterator[World]:
    if not dist.is_available() or dist.is_initialized():
        raise RuntimeError("torch.distributed is missing or in use")
    with ExitStack() as stack:
        interfaces = dict.fromkeys((INTERFACE, "NCCL_SOCKET_IFNAME"), loopback_interface())
        stack.enter_context(patch.dict(os.environ, interfaces))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="aldsgd-", ignore_cleanup_errors=True)))
        leaving = stack.enter_context(ExitStack())  # after the others have ended, so that it waits for nobody
        multiprocessing.current_process().daemon = False  # or a process of a pool could start no others
        pool = Pool(execution.processes - 1, _serve_as_rank, train, execution, folder)
        stack.callback(pool.close, patience=0)
        _assign_ranks(pool, request)
        world = leaving.enter_context(_local_rank(folder, 0, execution))
        end_process = give_up or world.give_up

        def clean_up_and_end(error: Exception) -> None:
            error = _reported_error(pool) or _lost_process(pool, execution) or error
            for place in range(len(pool.workers)):
                pool.discard(place)
            shutil.rmtree(folder, ignore_errors=True)
            end_process(error)

        world.give_up, world.still = clean_up_and_end, lambda: _require_alive(pool)
        stack.enter_context(_watching_ranks(pool, request, world))
        try:
            _connect(world, execution)
            yield world
        except Stopped as stop:  # the others know only that they were asked to stop, and not by which signal
            raise_stop(request.pending() or stop.number, stop.saved)
        except PeerError as error:
            raise _reported_error(pool) or _lost_process(pool, execution) or error from None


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
def _local_rank(folder: Path, rank: int, execution: Execution) -> Iterator[World]:
    """Provide the world of one rank, which is not connected yet."""
    store = dist.FileStore(str(folder / "store"), -1)
    device, timeout = (f"cuda:{rank}", execution.timeout) if on_gpu(execution) else ("cpu", CONNECT_SECONDS)
    world = World(device, rank, execution.processes, timeout, store)
    try:
        yield world
    finally:
        if on_gpu(execution):
            world.rest()  # shutting NCCL down would wait for the other ranks, which have ended
        else:
            world.leave()


def _connect(world: World, execution: Execution) -> None:
    if on_gpu(execution):
        prepare_device(world.device, execution.deterministic)
    connected(world, world.device)
    if not on_gpu(execution):
        # A lost local process is noticed at once. The default timeout would only end a run that was suspended.
        world.wait_for(LONGEST if execution.timeout == TIMEOUT else execution.timeout)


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


def _lost_process(pool: Pool, execution: Execution) -> PeerError | None:
    """Explain the end of a process that a signal has killed, and that could therefore not report anything."""
    processes = [process for _, process in pool.workers]
    ended = wait([process.sentinel for process in processes], timeout=1)
    for rank, process in enumerate(processes, start=1):
        if process.sentinel in ended:
            process.join()  # its connections close a moment before it has an exit code
        if process.exitcode is not None and process.exitcode < 0:
            cause = describe_exit(process.exitcode)
            option = "--gpus 1" if on_gpu(execution) else "--jobs 1"
            advice = f"; with {option} it trains in one process, which needs less memory" if cause == KILLED else ""
            return PeerError(f"rank {rank} of the run's {len(processes) + 1} processes {cause}; {ENDING}{advice}")
    return None


@contextmanager
def _watching_ranks(pool: Pool, request: StopRequest, world: World) -> Iterator[None]:
    """Pass a request to stop on at once, and on GPUs, give up when a rank has ended.

    The ranks vote on stopping between steps, but not within a long evaluation. NCCL, unlike gloo, would wait for a lost
    rank until the timeout.
    """
    done = threading.Event()

    def watch() -> None:
        asked = False
        while not done.wait(POLL_SECONDS):
            if not asked and request.pending():
                asked = True
                pool.ask_to_end()
            ended = wait([process.sentinel for _, process in pool.workers], timeout=0)
            if ended and world.device != "cpu" and not done.wait(LISTEN):  # rank 0 may notice it by itself
                world.give_up(PeerError(f"one of the run's {world.size} processes has ended; {ENDING}"))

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

    def give_up(error: Exception) -> None:
        connection.send(error)
        os._exit(1)

    with deferred_signals() as request, _local_rank(folder, connection.recv(), execution) as world:
        request.cancelled, world.give_up = connection.poll, give_up
        try:
            _connect(world, execution)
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
