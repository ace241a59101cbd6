"""Workers that come and go: who is there, their group made anew, and what a worker that joins takes over.

torchft's lighthouse counts who is alive (``aldsgd.own_loop.launch`` starts it), and a thread of each worker asks it
twice a second. Where the answer changes, or a neighbour's connection breaks, nobody is waited for: each worker keeps
what it has in the exchanges that are left of its step, then meets the others in a new group, and all go on from the
step that the first of them has come to.
"""

import atexit
import io
import logging
import os
import socket
import threading
import time
import uuid
from contextlib import suppress
from datetime import timedelta
from importlib import import_module
from typing import Any

import numpy as np
import torch
import torch.distributed as dist
from torch.optim.lr_scheduler import LRScheduler, ReduceLROnPlateau
from torch.utils._pytree import tree_map_only

from aldsgd.graphs.links import Link
from aldsgd.method.algorithm import Algorithm
from aldsgd.method.step import Meter
from aldsgd.network.cluster import environment_number, launched
from aldsgd.network.launcher import first_line, in_words, meet
from aldsgd.network.one_process import LocalNetwork
from aldsgd.network.patience import limit_of, reached
from aldsgd.network.world import PeerError, connected
from aldsgd.own_loop.elastic_group import ElasticNetwork, Group, close_connections, leave
from aldsgd.own_loop.wrapped_optimizer import fitting, instances
from aldsgd.support.errors import ConfigError, amount, difference
from aldsgd.workers.torch_optimizer import followed

#: Seconds from one question to the next; and until an exchange is given up for the first time.
ASK, PATIENCE = 0.5, 10.0
#: What the launcher writes into the store once a worker has come to the end of its script.
ENDED = "ended"
#: (number, names of the workers), as the lighthouse says.
Quorum = tuple[int, tuple[str, ...]]
log = logging.getLogger(__name__)


def coordination() -> Any:
    """torchft's part that counts workers. Raises ConfigError where it is missing."""
    os.environ.setdefault("RUST_LOG", "error")  # else there is a line for each question
    try:
        return import_module("torchft.coordination")
    except ImportError:
        raise ConfigError(
            "elastic training needs torchft, which has no build for a Python after 3.13: "
            "python3.13 -m pip install torchft==0.2.0 opentelemetry-sdk==1.45.3"
        ) from None


class Members:
    """The workers of an elastic run, seen from one of them.

    Args:
        method: number of workers -> the method that they train with. timeout: seconds to wait for the first meeting,
        and for a training loop that takes no step.
        wait: seconds to wait where a slow worker has local steps left, which it then leaves out; None: until it comes.

    Attributes:
        happened: who was lost and who has joined, a sentence each.

    Raises:
        ConfigError: torchft is missing, or the workers were not started by ``aldsgd.own_loop.launch``.
    """

    def __init__(self, method: Any, timeout: float, wait: float | None = None):
        client = coordination().LighthouseClient
        if not callable(method):
            raise ConfigError(
                "in elastic training the number of workers changes: give a function of that number, such as lambda n: "
                "DPSGD(line(n))"
            )
        if dist.is_initialized():
            raise ConfigError("elastic=True creates and recreates the process group itself; do not initialize another")
        self.method, self.timeout, self.wait, self.happened = method, timeout, wait, list[str]()
        for n in (1, 2):
            self.fitting(n)
        self.rank, self.expected = launched()
        self.name = f"{self.rank:06d} {uuid.uuid4().hex}"  # in the order of the ranks
        if os.environ.get("LOCAL_WORLD_SIZE", str(self.expected)) != str(self.expected):
            self.name += f" {socket.gethostname()}"  # one of several machines
        self.names: tuple[str, ...] = ()
        self.patience = PATIENCE
        self._left = threading.Event()
        self._group: Group | None = None
        self._called = 0  # the step at which others wait
        self._behind: Any = None  # the step from which this worker went on where the others were
        self._schedules: list[dict] = []  # of learning rates, as a neighbour's were
        #: What the lighthouse said last, and when; and what the group is of.
        self.there: Quorum | None = None
        self._heard = self._active = time.monotonic()  # the latter: when the training loop was last seen
        self.here: Quorum | None = None
        if "WORLD_SIZE" not in os.environ:
            self.there = 0, (self.name,)
            return
        address, port = os.environ.get("MASTER_ADDR", "127.0.0.1"), environment_number("MASTER_PORT", 0)
        try:
            self._store = reached(
                lambda limit: dist.TCPStore(address, port, wait_for_workers=False, timeout=limit), timeout
            )
            known = self._store.check(["lighthouse"])
            where = f"http://{address}:{self._store.get('lighthouse').decode()}" if known else ""
            self._lighthouse = client(where, connect_timeout=limit_of(timeout)) if known else None
        except RuntimeError as error:
            raise PeerError(f"nobody answers at {address}:{port}: {first_line(error)}") from None
        if not known:
            raise ConfigError("start a script with elastic=True by python -m aldsgd.own_loop.launch, not by torchrun")
        self._listener = threading.Thread(target=self._listen, daemon=True)
        self._listener.start()
        atexit.register(self.end)

    def fitting(self, n: int) -> Algorithm:
        """The method for n workers."""
        try:
            return fitting(self.method(n))
        except ConfigError as error:
            raise ConfigError(f"with {amount(n, 'worker')} the method cannot be made: {error}") from None

    def end(self) -> None:
        """Leave for good. The interpreter must not end while a thread is inside the lighthouse's client."""
        self._left.set()
        self._listener.join()
        leave()

    def _listen(self) -> None:
        while True:
            before = self.there
            if time.monotonic() - self._active > self.timeout and not (self._group and self._group.waiting):
                self._heard = time.monotonic()  # a loop that is stuck does not ask, so that the others go on without it
            else:
                with suppress(RuntimeError, TimeoutError):  # without an answer the group stays as it is
                    found = self._lighthouse.quorum(self.name, timeout=timedelta(seconds=2 * ASK))
                    self.there = found.quorum_id, tuple(sorted(member.replica_id for member in found.participants))
                    self._heard = time.monotonic()
            if self.there == before != self.here:  # nobody has followed: an exchange waits for one that is gone
                close_connections()
            if self.wait is not None and self._group is not None:
                with suppress(RuntimeError):
                    self._call(self._group)
            if self._left.wait(ASK):
                return

    def _call(self, group: Group) -> None:
        """Call the others where this worker has waited for long, and hear whether they call."""
        if group.waiting is not None and time.monotonic() - group.waiting[1] > self.wait:
            group._store.set("called", str(group.waiting[0]))
        if group.size > 1 and group._store.check(["called"]):
            self._called = int(group._store.get("called"))

    def follow(self, owner: Any) -> None:
        """Meet the others anew where somebody was lost or has come; leave out local steps where they wait."""
        self._active = time.monotonic()
        if owner.world.lost or self.there != self.here:
            self.renew(owner)
        elif not any(owner.algorithm.step(t).exchanges for t in range(owner.taken, self._called)):
            self._reach(owner, self._called)

    def _reach(self, owner: Any, taken: int) -> None:
        """Go on at a step that others have come to."""
        if taken > owner.taken:
            owner.world.steps += taken - owner.taken
            self._behind, owner.taken = owner.taken if self._behind is None else self._behind, taken

    def again(self, owner: Any) -> bool:
        """Whether to evaluate once more: somebody was lost meanwhile, and all have met anew at the same step. Where the
        others had gone on, this worker was evaluated alone."""
        if not owner.world.lost:
            return False
        taken = owner.taken
        self.renew(owner)
        if owner.taken > taken:
            self._say(f"step {taken}: the others had gone on, so that rank {self.rank} was evaluated alone")
        return owner.taken == taken

    def renew(self, owner: Any) -> None:
        """Meet whoever is there in a new group. Raises PeerError where too few come at first, or where the launcher,
        which knows them, does not answer for as long."""
        if (place := owner.exchanged.buffer.device).type != "cpu":
            raise ConfigError(
                f"elastic training runs only on CPUs, but the model is on {place}; leave elastic=True out"
            )
        deadline = time.monotonic() + self.timeout
        if self.here is not None:
            owner.world.rest()
        known, in_vain, said, patience = self.here, None, len(self.happened), self.patience
        while True:
            self._active = time.monotonic()
            leave()
            if "WORLD_SIZE" in os.environ and time.monotonic() - self._heard > self.timeout:
                raise PeerError(f"the launcher, which knows the other workers, has not answered for {self.timeout:g} s")
            if self.there in (None, in_vain):
                if not self.names and time.monotonic() > deadline:
                    raise PeerError(f"fewer than {self.expected} workers came within {self.timeout:g} s")
                time.sleep(0.01)
                continue
            self.here = self.there
            late = self.here == known  # all are still there, and one was slow
            self.patience = min(2 * patience, self.timeout) if late else PATIENCE
            with suppress(PeerError):
                if self._met(owner, *self.here):
                    if late and len(self.happened) == said:
                        left = f"an exchange was left out, since somebody was later than {patience:g} s"
                        self._say(f"step {owner.taken}: {left}", owner.world.rank == 0)
                    return
                in_vain = self.here
            time.sleep(0.01)

    def _met(self, owner: Any, number: int, names: tuple[str, ...]) -> bool:
        """Whether a group of these workers could be made. Raises PeerError where one was lost meanwhile."""
        here, rank, size = self.here, names.index(self.name), len(names)

        def still() -> None:
            self._active = time.monotonic()
            if self.there != here:
                raise PeerError("others have come or gone")

        store = None
        if size > 1:
            with Group.names():
                store = meet(dist.PrefixStore(str(number), self._store), rank, size, self.timeout, still)
        world = Group("cpu", rank, size, self.patience, store)
        world.still = still
        try:
            shapes = [*map(list, owner.exchanged.shapes)]
            own = {"group": self.names, "taken": owner.taken, "trains": [type(owner.algorithm).__name__, shapes]}
            told = world.everyone(own)
            first = max(told, key=lambda each: (len(each["group"]) > 0, each["taken"]))
            # Who was not in the last group has no model of now.
            began = [r for r in range(size) if told[r]["group"] and names[r] in first["group"]]
            trains = first["trains"]
            if own["trains"] != trains:
                self._left.set()
                differ = difference(own["trains"], trains, ("here", "there"))
                raise ConfigError(
                    f"this worker's settings differ from the others': {differ}; give all workers the same"
                )
            if not began and size < self.expected:
                if self._store.check([ENDED]):
                    raise ConfigError("the others have ended their training; there is nobody to join")
                return False
            if any(each["trains"] != trains for each in told):
                return False
            if size > 1:
                connected(world, "cpu")
            self._go_on(owner, world, first["taken"])
            if not began:
                owner.begin_alike(bool(owner.synchronise))
            joined = [r for r in range(size) if began and r not in began]
            for r in joined:
                self._hand_over(owner, min(began, key=lambda other: abs(other - r)), r)
        except BaseException:
            world.rest()
            raise
        self._note(owner, [name for name in first["group"] if name not in names], [names[r] for r in joined])
        self._group, self._called, self.names = world, 0, names
        return True

    def _go_on(self, owner: Any, world: Group, taken: int) -> None:
        """Let the method go on among the workers of ``world``, after so many steps."""
        size, sent = world.size, owner.meter.state()
        owner.algorithm, owner.meter = self.fitting(size), Meter({}, size, Link())
        owner.meter.restore(sent)
        owner.contact.window.clear()  # those steps were among other workers
        owner.world, world.steps = world, min(owner.taken, taken)
        self._reach(owner, taken)
        owner._network = LocalNetwork(1) if size == 1 else ElasticNetwork(world, owner.exchanged)
        if owner.state_of_method is not None:
            owner.renew_memory(owner.algorithm.lasting)

    def _hand_over(self, owner: Any, giver: int, taker: int) -> None:
        """Give a worker that has joined a neighbour's model, with what its optimizer and the method remember."""
        file = io.BytesIO()
        if owner.world.rank == giver:
            planned = [schedule.state_dict() for schedule in schedules(owner)]
            # A rate that NumPy has computed is no plain number, and nothing else is loaded.
            states = tree_map_only(np.generic, lambda number: number.item(), [owner.state_dict(), planned])
            torch.save([owner.model.state_dict(), owner.exchanged.beside, self.happened, *states], file)
        data = torch.from_numpy(np.frombuffer(file.getbuffer(), np.uint8))
        (size,) = owner.network._carry([torch.tensor([len(data)])], giver, taker)
        (data,) = owner.network._carry([data if len(data) else data.new_empty(int(size))], giver, taker)
        if owner.world.rank == taker:
            model, beside, self.happened, state, self._schedules = torch.load(
                io.BytesIO(data.numpy()), weights_only=True
            )
            self._behind = owner.taken - 1  # its schedules may be about to move
            with followed(owner.optimizer), torch.no_grad():
                owner.model.load_state_dict(model)
                for p, value in zip(owner.exchanged.beside, beside, strict=True):
                    p.copy_(value)
            owner.take_over(state)

    def plan(self, owner: Any) -> None:
        """Bring the schedules of learning rates to where the optimizer is, if they take a step with each of its own; a
        newcomer has made them meanwhile, and goes on from a neighbour's."""
        own = schedules(owner) if self._behind is not None else []
        for schedule, state in zip(own, self._schedules, strict=False):
            schedule.load_state_dict(state)
            for group, rate in zip(owner.param_groups, schedule.get_last_lr(), strict=True):
                group["lr"] = rate
        for schedule in own:
            while self._behind <= schedule.last_epoch < owner.taken and not isinstance(schedule, ReduceLROnPlateau):
                schedule.step()
        self._behind, self._schedules = None, []

    def _note(self, owner: Any, lost: list[str], joined: list[str]) -> None:
        """Say who was lost, and with it what, and who has joined."""
        first = owner.world.rank == 0
        if lost:
            self._say(
                f"step {owner.taken}: lost {ranks(lost)}, with what the method and the optimizer remembered there, and "
                f"the data there until it is back; workers that continue: {owner.world.size - len(joined)}",
                first,
            )
        if joined:
            self._say(f"step {owner.taken}: {ranks(joined)} joined, with the model of a neighbour", first)

    def _say(self, sentence: str, aloud: bool = True) -> None:
        self.happened.append(sentence)
        log.log(logging.WARNING if aloud else logging.DEBUG, sentence)


def schedules(owner: Any) -> list[Any]:
    """The schedules of an optimizer's learning rates, in the same order in every process."""
    found = sorted(instances(LRScheduler), key=lambda each: type(each).__name__)
    inner = {id(each) for outer in found for each in getattr(outer, "_schedulers", ())}
    return [each for each in found if id(each) not in inner and each.optimizer in (owner, owner.optimizer)]


def ranks(names: list[str]) -> str:
    """The ranks that the launcher gave to these workers, in words, with their machines where there are several."""
    machines = dict.fromkeys(name.split()[2] for name in names if name.count(" ") > 1)
    return in_words([int(name.split()[0]) for name in names]) + f" on {', '.join(machines)}" * bool(machines)
