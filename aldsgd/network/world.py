"""The processes of one job: how they agree, wait for each other, and end together.

What is said here is a few short texts through the store in which they have met (``aldsgd.network.launcher``), before
and after training; models travel in ``aldsgd.network.processes``.
"""

import atexit
import json
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from datetime import timedelta
from itertools import count
from typing import Any

import torch
import torch.distributed as dist

from aldsgd.graphs.groups import join_first
from aldsgd.network.cluster import launched
from aldsgd.network.interfaces import INTERFACE, Route, choose, loopback_interface, outward, route
from aldsgd.network.launcher import first_line, in_words, launchers_store, meet, nccl_cause, on_one_machine, own_device
from aldsgd.network.message_group import message_group
from aldsgd.network.patience import Patient, limit_of
from aldsgd.support.errors import ConfigError, amount, difference
from aldsgd.support.gpu_build import check_gpu_build, working_gpu_count

TIMEOUT = 300.0
# A process counts as silent when none of its beats arrives while another listens.
BEAT, LISTEN = 0.5, 2.0
# The timer fires so many seconds after the timeout, so that torch can raise an ordinary error first.
_GRACE_SECONDS = 5.0
BLOCKING_WAIT = "TORCH_NCCL_BLOCKING_WAIT"
# For so many seconds, a process asks without a pause whether NCCL has finished.
_SPIN_SECONDS = 0.005
# How gloo, NCCL and the store put it that the other end is gone.
LOST = re.compile(
    r"connection (was )?(likely )?(closed|reset|refused|aborted)|closed by peer|broken pipe|time[ds]? ?out|pair closure"
    r"|remote process exited|(recv|send)\w* failed|failed to (recv|send)|got 0 bytes|communicator was aborted",
    re.IGNORECASE,
)
ALL = "the others"
ENDING = "what was recorded is kept, and the same command resumes from the last checkpoint"
EVEN = "give every process as many batches, as a DistributedSampler does, or a RandomSampler with num_samples"
#: How many there were in this process; every process makes as many.
WORLDS = count()


class PeerError(RuntimeError):
    """Another process of the job was lost or did not answer in time; the message is one sentence."""


def _exit_with(error: Exception) -> None:
    with suppress(OSError):
        os.write(2, f"error: {error}\n".encode())
    os._exit(1)


class World:
    """The R processes of a job, seen from one of them. Made by ``join``.

    As a context manager it is left at the end of the block; an exception that ends the block leaves nothing, and has
    the world as its attribute ``world``, so that who catches it can tell the other processes.

    Attributes:
        rank, size: number of this process, and of all. device: its own. timeout: seconds to wait for another process.
        steps: begun in a training loop of the user's own, which the others learn with the signs of life. ending: how a
        lost job goes on. messages: gives the group for messages between two (``message_group``). hosts: the name of
        each rank's machine, where there are several. owner: whether the process group was made here, and ends here.
        still: called again and again while this rank waits for a text; it may raise PeerError. limit: the
        timeout, where it is no longer that with which the group was made, which gloo's messages would keep.
        give_up: ends this process with an error. Another thread calls it if this one is stuck inside NCCL.
    """

    steps, ending, owner = 0, ENDING, False
    limit: timedelta | None = None

    def __init__(self, device: str = "cpu", rank: int = 0, size: int = 1, timeout: float = TIMEOUT, store=None):
        self.device, self.rank, self.size, self.timeout = device, rank, size, timeout
        self._store, self._texts, self._left = Patient(store, timeout), 0, threading.Event()
        self.hosts = list[str]()
        self.messages: Callable[[], dist.ProcessGroup | None] = lambda: None
        self.still: Callable[[], None] = lambda: None
        self.give_up: Callable[[Exception], None] = _exit_with
        self._beats = threading.Thread(target=self._beat, daemon=True)
        if size > 1:
            self._beats.start()

    def __enter__(self) -> "World":
        return self

    def __exit__(self, _kind, error, _trace) -> None:
        if error is None:
            self._wait_for_readers(self.timeout)
            self.leave()
        else:
            error.world = self

    def together[T](self, function: Callable[[], T]) -> T:
        """``function()`` on every rank; a ConfigError on one is raised on all, with the same message."""
        result, message, own = None, "", None
        try:
            result = function()
        except ConfigError as error:
            if self.size == 1:
                raise
            message, own = str(error), error
        for rank, text in enumerate(self._exchange(message)):
            if text:
                error = ConfigError(text if rank == 0 else f"{text} (on rank {rank})")
                if rank == self.rank == 0:
                    error = own  # its class may tell the caller what to do
                error.on_all_ranks = True
                raise error
        return result

    def first(self, function: Callable[[], str]) -> str:
        """The text that ``function()`` returns on rank 0, on every rank; as ``together`` where it fails."""
        text = self.together(lambda: function() if self.rank == 0 else "")
        return self._exchange(text)[0]

    def everyone(self, own: Any, meanwhile: Callable[[int], None] = lambda rank: None) -> list:
        """What every rank has as its ``own`` (JSON-able), in order. meanwhile: as for ``_exchange``."""
        return [json.loads(text) for text in self._exchange(json.dumps(own), meanwhile)]

    def compare(self, own, said: str) -> None:
        """Raise ConfigError on every rank unless all have the same ``own`` (JSON-able) as rank 0.

        said: the message, with ``{}`` for what differs.
        """
        first = json.loads(self.first(lambda: json.dumps(own)))

        def check() -> None:
            if (here := json.loads(json.dumps(own))) != first:
                raise ConfigError(said.format(difference(here, first, ("here", "there"))))

        self.together(check)

    def compare_source(self, digests: Callable[[], dict[str, str]]) -> None:
        """Raise ConfigError on every rank unless all run the same source as rank 0.

        ``digests`` returns a hash for each file. A file that only one of two ranks knows is no difference.
        """
        if self.size == 1:
            return
        own = self.together(digests)
        first_host, first = json.loads(self.first(lambda: json.dumps([socket.gethostname(), own])))

        def check() -> None:
            if differing := [name for name in own if first.get(name, own[name]) != own[name]]:
                raise ConfigError(
                    f"the source on {socket.gethostname()} differs from that of rank 0 on {first_host}, in "
                    f"{join_first(differing, 3)}; give all machines the same files, and start the job again"
                )

        self.together(check)

    def level(self, does: str = "evaluates", advice: str = f"{EVEN}, and evaluate on all", own: Any = None) -> list:
        """``everyone(own)``, once all ranks call this after as many steps, for the same. Raises ConfigError with the
        ``advice`` where one is in a later step, in which it waits for this one, has ended, or does something else."""

        def apart(rank: int, other: str) -> ConfigError:
            self._tell_end("" if does == "evaluates" else f"{does}: {advice}")
            return ConfigError(f"rank {self.rank} {does} after {self.steps} steps, and rank {rank} {other}; {advice}")

        def look(rank: int) -> None:
            told = self._store.get(f"beat/{rank}") if self._store.check([f"beat/{rank}"]) else b"0 0"
            if (steps := int(told.split()[1])) > self.steps:
                raise apart(rank, f"takes {steps}")
            if self._store.check([f"ended/{rank}"]):
                raise apart(rank, "has ended")

        told = self.everyone([self.steps, does, own], look)
        for rank, (steps, other, _) in enumerate(told):
            if (steps, other) != (self.steps, does):
                raise apart(rank, f"after {steps}" if other == does else other)
        return [theirs for *_, theirs in told]

    def wait_for(self, timeout: float) -> None:
        """Wait so many seconds for another process from now on, also in the process group."""
        self.limit, self.timeout, self._store.limit = limit_of(timeout), timeout, timeout
        if self.size > 1:
            dist.set_timeout(self.limit)

    def _exchange(self, text: str, meanwhile: Callable[[int], None] = lambda rank: None) -> list[str]:
        """The text of every rank, in order. meanwhile: called again and again with the rank that this one waits for."""
        if self.size == 1:
            return [text]
        self._texts += 1
        with self.names(lambda: ALL):
            self._store.set(f"text/{self._texts}/{self.rank}", text.encode())
        return [self._read(f"text/{self._texts}/{rank}", rank, meanwhile) for rank in range(self.size)]

    def _read(self, key: str, rank: int, meanwhile: Callable[[int], None]) -> str:
        # Asking again and again, because a blocking wait would lock the store and with it this rank's beats.
        deadline = time.monotonic() + self.timeout
        with self.names(lambda: self.called([rank])):
            while not self._store.check([key]):
                if time.monotonic() > deadline:
                    raise RuntimeError("timed out")
                self.still()
                meanwhile(rank)
                time.sleep(0.005)
            return self._store.get(key).decode()

    @contextmanager
    def names(self, peers: Callable[[], str], step: int | None = None) -> Iterator[None]:
        """Turn the failure of an exchange into a PeerError that names the step and the ``peers`` waited for.

        Where neither silence nor a lost connection is the reason, the sentence holds torch's own. It always holds
        NCCL's cause, since NCCL reports a wrong address or a firewall as a lost connection too.
        """
        started = time.monotonic()
        try:
            yield
        except RuntimeError as error:
            self._store.hurry()
            when, reason = _describe_step(step), first_line(error)
            if time.monotonic() - started > 0.9 * self.timeout:
                how = f"waited for {peers()}, which did not answer within {self.timeout:g} s, the timeout"
            elif LOST.search(str(error)):
                how = f"waited for {peers()}, {self._ended() or 'whose connection was lost'}"
            else:
                how = f"could not exchange with the others ({reason})"
            if cause := nccl_cause(error):
                how += f"; NCCL reports: {cause}"
            raise PeerError(f"{when} rank {self.rank} {how}; {self.ending}") from error

    @contextmanager
    def sending(self, peers: Callable[[], str], step: int | None = None) -> Iterator[None]:
        """Like ``names``, for calls that start a message or a collective.

        NCCL may connect inside any of them. That blocks before there is anything to wait for, so the timeout of the
        process group does not apply, and a timer has to end the process.
        """

        def stuck() -> None:
            self._store.hurry()
            self.give_up(
                PeerError(
                    f"{_describe_step(step)} rank {self.rank} could not reach {peers()} through NCCL within "
                    f"{self.timeout:g} s, the timeout; check the firewall and NCCL_SOCKET_IFNAME (NCCL_DEBUG=INFO "
                    f"shows where NCCL connects); {self.ending}"
                )
            )

        with self.names(peers, step), ExitStack() as stack:
            if self.device.startswith("cuda"):
                timer = threading.Timer(self.timeout + _GRACE_SECONDS, stuck)
                stack.callback(timer.cancel)
                timer.start()
            yield

    def _beat(self) -> None:
        beats = count(1)
        with suppress(RuntimeError):
            while not self._left.wait(BEAT):
                self._store.set(f"beat/{self.rank}", f"{next(beats)} {self.steps}")

    def silent(self) -> str:
        """The ranks that give no sign of life, in words; ALL where all do, as when one is only slow."""

        def beats():
            keys = [f"beat/{rank}" for rank in range(self.size)]
            return [self._store.get(key) if self._store.check([key]) else None for key in keys]

        try:
            # A rank that noticed before this one, and has ended, is not the one that was lost.
            self._store.set(f"noticed/{self.rank}", "1")
            before = beats()
            time.sleep(LISTEN)
            after = beats()
            noticed = [self._store.check([f"noticed/{rank}"]) for rank in range(self.size)]
        except RuntimeError:
            return self.called([0])
        quiet = [r for r in range(self.size) if not noticed[r] and before[r] == after[r]]
        return self.called(quiet) if quiet else ALL

    def called(self, ranks: list[int]) -> str:
        """These ranks in words, with their hosts where there are several."""
        on = ", ".join(dict.fromkeys(self.hosts[rank] for rank in ranks)) if self.hosts else ""
        return in_words(ranks) + f" on {on}" * bool(on)

    def stop(self) -> None:
        """Tell the others that this rank ends on an error of the user, so that they end as quietly."""
        if self.size > 1:
            with suppress(RuntimeError):  # rank 0 may have ended, and the store with it
                self._store.set("stopped", "1")

    def stopped(self) -> bool:
        """Whether some rank said ``stop``."""
        try:
            return self.size > 1 and self._store.check(["stopped"])
        except RuntimeError:
            return False

    def abandon(self) -> None:
        """Wait, before this rank ends without ``leave``, for those that have yet to read from the store it may keep."""
        if self.rank == 0 and self.size > 1 and not self._left.is_set():
            time.sleep(LISTEN)

    def _ended(self) -> str:
        """That a loop of the user's own is over elsewhere, in words; "" where none is."""
        with suppress(RuntimeError):
            for rank in range(self.size if self.steps else 0):
                if self._store.check([f"ended/{rank}"]):
                    return f"but rank {rank} {self._store.get(f'ended/{rank}').decode()}"
        return ""

    def _tell_end(self, why: str = "") -> None:
        """Tell the others that no step follows here, in case they wait for one; the first reason counts."""
        with suppress(RuntimeError):
            if not self._store.check([f"ended/{self.rank}"]):
                self._store.set(f"ended/{self.rank}", why or f"took only {self.steps} steps: {EVEN}")

    def rest(self) -> None:
        """Give no more signs of life. The interpreter aborts where it ends while a thread is inside the store."""
        atexit.unregister(self.rest)  # which would keep the store's connections open
        self._left.set()
        if self._beats.is_alive():
            self._beats.join(self.timeout)
            if self.steps and not hasattr(sys, "last_value"):  # else an error ended this process, and not its loop
                self._tell_end()

    def _wait_for_readers(self, seconds: float) -> None:
        """Keep rank 0, which may host the store, until every rank has read its last text. The work is done by now."""
        if self.size == 1:
            return
        with suppress(RuntimeError):
            self._store.set(f"done/{self.rank}", "1")
            deadline, keys = time.monotonic() + seconds, [f"done/{rank}" for rank in range(self.size)]
            while self.rank == 0 and not self._store.check(keys) and time.monotonic() < deadline:
                time.sleep(0.005)

    def leave(self) -> None:
        """Part from the other processes after the last exchange."""
        self.rest()
        if self.owner and dist.is_initialized():
            dist.destroy_process_group()

    def leave_at_exit(self) -> None:
        """Like ``leave``, at the end of a user's script. Rank 0 waits only briefly, since another rank may be lost.

        The store outlives the connections, so that a rank that still waits for this one can read why they broke.
        """
        self.leave()
        self._wait_for_readers(LISTEN)


def _describe_step(step: int | None) -> str:
    return "before the first step" if step is None else f"at step {step}"


def join(device: str = "cpu", timeout: float = TIMEOUT) -> World:
    """Connect to the other processes of the job, and return a ``World`` that describes them.

    An existing process group is used if there is one. Otherwise the processes that the launcher started connect here.
    Without a launcher, the world consists of this process alone.

    Args:
        device: "cpu" (gloo) or "cuda" (NCCL, with each process on the GPU of its local rank).
        timeout: Seconds after which an unresponsive process ends the job. An existing group keeps its own timeout.
            If NCCL cannot connect in this time, the process exits with a message: that call cannot be interrupted.

    Raises:
        ConfigError: There are more processes than GPUs, all processes would share one device, or the timeout or the
            environment is invalid.
        PeerError: The processes could not connect.
    """
    limit_of(timeout)
    if dist.is_available() and dist.is_initialized():
        return in_group(device, timeout)
    rank, size = launched()
    if size == 1:
        return World(device)
    try:
        store = meet(dist.PrefixStore("aldsgd", launchers_store(timeout)), rank, size, timeout)
    except RuntimeError as error:
        raise PeerError(f"the {size} processes could not connect to each other: {first_line(error)}") from error
    world = World(device, rank, size, timeout, store)
    atexit.register(world.rest)
    try:
        return connected(world, device)
    except BaseException as error:
        error.world = world
        raise


def in_group(device: str, timeout: float) -> World:
    """The processes of the group that there is, which stays its maker's to end."""
    # What is said through the store is numbered anew in each world, so that each needs a place of its own.
    store = dist.PrefixStore(f"decentralized/{next(WORLDS)}", dist.distributed_c10d._get_default_store())
    bound = dist.distributed_c10d._get_default_group().bound_device_id  # NCCL rejects tensors on any other GPU
    if device == "cuda" and bound is not None:
        device = str(bound)
    unnumbered = device == "cuda"
    if unnumbered:  # without a launcher's number, the GPU that the user's program has selected
        selected = torch.cuda.current_device() if "LOCAL_RANK" not in os.environ else 0
        device = f"cuda:{selected}" if selected else own_device(device)
    try:
        backend = dist.group.WORLD._get_backend(torch.device(device))
    except RuntimeError:
        raise ConfigError(
            f"the model is on {device}, which the process group does not support; move the model first, or call "
            'init_process_group("cpu:gloo,cuda:nccl"), which supports the CPU and GPUs'
        ) from None
    if device.startswith("cuda") and getattr(backend, "wrapped_pg", backend).name() == "gloo":
        raise ConfigError(
            f"the model is on {device}, but the process group uses gloo, which cannot send GPU tensors between "
            'processes; call init_process_group("nccl"), or keep the model on the CPU'
        )
    with suppress(AttributeError, RuntimeError):  # that of the group, which is what counts
        timeout = getattr(backend, "wrapped_pg", backend).options._timeout.total_seconds()
    world = World(device, dist.get_rank(), dist.get_world_size(), timeout, store)
    atexit.register(world.rest)
    if device.startswith("cuda"):
        world.together(lambda: check_bound_gpu(device, bound))
        take_gpu(world, unnumbered)
    with world.sending(world.silent):  # NCCL asks for all ranks in the first exchange
        complete(dist.all_reduce, torch.zeros(1, device=world.device))
        world.messages = message_group(world.device, timeout)
    return world


def check_bound_gpu(device: str, bound: torch.device | None) -> None:
    """Raise ConfigError if the user's process group is bound to another GPU than ``device``."""
    if bound is not None and bound != torch.device(device):
        raise ConfigError(
            f"the model is on {device}, but the process group is bound to {bound}; pass the model's device to "
            "init_process_group as device_id"
        )


def usable_device(device: str) -> str:
    """Return this process's device. Raises ConfigError for a GPU that is missing, or that torch cannot use."""
    if not device.startswith("cuda"):
        return device
    count = working_gpu_count(f"--device {device}")
    own = own_device(device) if launched()[1] > 1 else device
    if (torch.device(own).index or 0) >= count:
        raise ConfigError(
            f"--device {device} cannot be used: torch sees {amount(count, 'GPU')}, which it numbers from cuda:0"
        )
    check_gpu_build(own)
    return own


def connected(world: World, device: str) -> World:
    """The world, once models can pass between its processes."""
    with world.names(lambda: ALL):
        world._store.set(f"route/{world.rank}", json.dumps(route(os.environ.get("MASTER_ADDR", ""))))
    world.device = world.together(lambda: usable_device(device))  # after which all have told their routes
    cuda = world.device.startswith("cuda")
    if cuda:
        # Only a wait that blocks can fail here, where it can say what it waited for; else NCCL's watchdog aborts.
        os.environ.setdefault(BLOCKING_WAIT, "1")
    with world.names(world.silent):
        routes = [Route(*json.loads(world._store.get(f"route/{rank}"))) for rank in range(world.size)]
        if addresses := outward(routes):
            world.hosts = [each.host for each in routes]
            choose(addresses, world.rank)
        elif on_one_machine() or len(set(routes)) == 1 and routes[0].own:  # or gloo and NCCL listen publicly
            for variable in (INTERFACE, "NCCL_SOCKET_IFNAME"):
                os.environ.setdefault(variable, loopback_interface())
    if cuda:
        take_gpu(world, device == "cuda")
    with world.sending(world.silent):
        dist.init_process_group(
            "nccl" if cuda else "gloo",
            store=world._store.store,
            rank=world.rank,
            world_size=world.size,
            timeout=limit_of(world.timeout),
            # Otherwise torch binds NCCL to the GPU of LOCAL_RANK, whichever GPU is the current one.
            device_id=torch.device(world.device) if cuda else None,
        )
        world.owner = True
        # The first collective, with all ranks in it: NCCL asks for one before any exchange between two.
        complete(dist.all_reduce, torch.zeros(1, device=world.device))
        world.messages = message_group(world.device, world.timeout)
    return world


def take_gpu(world: World, unnumbered: bool) -> None:
    """Make the GPU of this process the current one. Every process takes part.

    If the user named no number and processes of one machine ended up on the same GPU, as all do without LOCAL_RANK,
    they take the machine's GPUs in the order of their ranks instead.
    """
    host = socket.gethostname()
    choices = world.everyone([host, world.device])
    local = {rank: device for rank, (machine, device) in enumerate(choices) if machine == host}
    if unnumbered and len(set(local.values())) < len(local):
        # A scheduler may show each process only its own GPU. NCCL reports it if two really share one.
        world.device = f"cuda:{list(local).index(world.rank) % max(1, torch.cuda.device_count())}"
    torch.cuda.set_device(world.device)


def complete(collective: Callable[..., Any], *arguments: Any) -> None:
    """Run a collective and wait for it, so that it fails after the group's timeout if a process does not answer.

    With TORCH_NCCL_BLOCKING_WAIT only ``wait`` enforces the timeout, and NCCL's synchronous collectives never call it.
    """
    finish(collective(*arguments, async_op=True))


def finish(work: "dist.Work") -> None:
    """Wait for a message or a collective, without the delay of TORCH_NCCL_BLOCKING_WAIT.

    That mode checks for the end only once a millisecond. A step waits several times, and takes a few milliseconds.
    """
    if os.environ.get(BLOCKING_WAIT) == "1" and dist.get_backend() == "nccl":
        deadline = time.perf_counter() + _SPIN_SECONDS
        while not work.is_completed() and time.perf_counter() < deadline:
            pass
    work.wait()
