"""Several machines: by which network models pass, a store that is frozen, and what each machine says."""

import atexit
import errno
import os
import socket
import sys
import threading
import warnings
import weakref

import pytest
from torch.distributed import HashStore

from aldsgd.network.interfaces import INTERFACE, Route, choose, interface, outward, route
from aldsgd.network.patience import Patient
from aldsgd.network.world import World
from aldsgd.own_loop import launch
from aldsgd.own_loop import membership as elastic
from aldsgd.support.errors import ConfigError
from experiments.running.command import command

LOOPBACK = "127.0.0.1"


def test_a_machine_whose_name_leads_to_itself_has_the_address_that_others_know():
    debian, other = Route(LOOPBACK, "127.0.1.1", "a"), Route("10.0.0.2", "10.0.0.1", "b")
    assert outward([debian, other, other]) == ["10.0.0.1", "10.0.0.2", "10.0.0.2"]
    assert outward([other, debian]) == ["10.0.0.2", "10.0.0.1"]
    assert outward([debian, debian]) == outward([Route("10.0.0.1", "10.0.0.1", "a")] * 2) == []
    assert outward([other, debian, Route("", "", "c")]) == []  # a way is not known
    assert outward([Route("::1", "::1", "a"), Route("fe80::2%eth0", "fe80::1", "b")]) == ["fe80::1", "fe80::2%eth0"]


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere gloo chooses")
def test_the_interface_that_the_user_names_counts(monkeypatch):
    assert route(LOOPBACK) == (LOOPBACK, LOOPBACK, socket.gethostname())
    assert (name := interface(LOOPBACK)).startswith("lo") and interface("") == ""
    monkeypatch.setenv(INTERFACE, "mine")
    choose([LOOPBACK], 0)
    assert os.environ[INTERFACE] == "mine"
    monkeypatch.delenv(INTERFACE)
    choose(["", LOOPBACK], 0)
    choose([LOOPBACK, "fe80::1"], 0)
    assert INTERFACE not in os.environ
    choose(["", LOOPBACK], 1)
    assert os.environ[INTERFACE] == name


def test_a_frozen_store_is_not_waited_for_twice():
    class Frozen:
        melted = threading.Event()

        def get(self, key):
            raise KeyError(key)

        def check(self, keys):
            self.melted.wait(20)

    store = Patient(Frozen(), 600)
    with pytest.raises(KeyError):
        store.get("key")
    for limit in (0.1, 600):  # if it waited the second time, the store would answer
        store.limit = limit
        with pytest.raises(RuntimeError, match="timed out"):
            store.check(["key"])
    Frozen.melted.set()


def test_one_thread_asks_all_questions():
    class Telling:
        def check(self, keys):
            return threading.current_thread()

    store = Patient(Telling(), 10.0)
    assert store.check([]) is store.check([]) is not threading.current_thread()


def test_a_world_that_was_left_is_forgotten():
    """Else each of many trainings in one process would keep its connections."""
    world = World(size=2, store=HashStore())
    atexit.register(world.rest)  # as ``join`` does
    world.leave()
    left = weakref.ref(world)
    del world
    assert left() is None


def test_ranks_are_named_with_their_machines():
    world = World()
    assert world.called([1, 2]) == "ranks 1, 2"
    world.hosts = ["north", "north", "west", "west"]
    assert world.called([2]) == "rank 2 on west" and world.called([1, 2]) == "ranks 1, 2 on north, west"
    assert elastic.ranks(["000001 f0", "000002 f1"]) == "ranks 1, 2"
    assert elastic.ranks(["000001 f0 west"]) == "rank 1 on west"


@pytest.mark.parametrize("rank", "01")
def test_each_machine_says_what_the_user_got_wrong(rank, monkeypatch, capsys):
    def refuse(_):
        raise ConfigError("give one worker")

    known = {"RANK": rank, "WORLD_SIZE": "2", "LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": "1"}
    for name, value in (known | {"TORCHELASTIC_RESTART_COUNT": "0", "TORCHELASTIC_MAX_RESTARTS": "3"}).items():
        monkeypatch.setenv(name, value)
    for module, name in ((sys, "stdout"), (sys, "stderr"), (warnings, "showwarning")):
        monkeypatch.setattr(module, name, getattr(module, name))  # which a command changes
    with pytest.raises(SystemExit) as ended:
        command(refuse)
    assert ended.value.code == 2 and capsys.readouterr().err == "error: give one worker\n"


@pytest.mark.parametrize(
    "why, advice",
    [
        (errno.EADDRINUSE, "name another --master_port, on every machine"),
        (errno.EACCES, "name another --master_port, on every machine"),
        (errno.EADDRNOTAVAIL, "--master_addr must be an IPv4 address or a name of the machine with --node_rank 0"),
    ],
)
def test_a_place_where_nobody_can_meet_is_refused(why, advice, monkeypatch):
    def refuse(_):
        raise OSError(why, "no (while attempting to bind on address)")

    monkeypatch.setattr(launch.socket, "create_server", refuse)
    with pytest.raises(ConfigError, match=f"cannot listen at {LOOPBACK}:1 \\(no\\); {advice}"):
        launch.meeting_place(LOOPBACK, 1)


def test_the_launcher_sees_whether_the_first_machine_listens():
    with socket.create_server((LOOPBACK, 0)) as first:
        port = first.getsockname()[1]
        assert launch.answers(LOOPBACK, port)
    assert not launch.answers(LOOPBACK, port)
