"""Hosts of this machine's own: network namespaces with an address each, joined by links whose speed can be set.

Linux and root only. Each host has one interface, eth0, on a bridge that lies in a namespace of its own, so that nothing
outside is touched; all is gone when the block ends.
"""

import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from aldsgd.support.errors import ConfigError


def run(*command: object) -> None:
    """Run a command of iproute2. Raises ConfigError with what it says where it fails."""
    ended = subprocess.run([str(word) for word in command], capture_output=True, text=True)
    if ended.returncode:
        raise ConfigError(f"{' '.join(map(str, command))} failed: {' '.join(ended.stderr.split())}")


class Hosts:
    """``count`` hosts, numbered from 0; made by ``hosts``."""

    def __init__(self, count: int):
        self.names = [f"aldsgd-{os.getpid()}-{i}" for i in range(count)]
        self.hub = f"aldsgd-{os.getpid()}-hub"

    def address(self, i: int) -> str:
        """The address of a host."""
        return f"10.77.0.{i + 1}"

    def limit(self, i: int, megabits: float) -> None:
        """Set the speed of a host's link, each way."""
        # A bucket that the kernel fills a thousand times a second, and some packets at least.
        bucket = max(int(megabits * 1e6 / 8 / 250), 16_000)
        shape = ("root", "tbf", "rate", f"{megabits:g}mbit", "burst", bucket, "latency", "200ms")
        run("tc", "-n", self.names[i], "qdisc", "replace", "dev", "eth0", *shape)
        run("tc", "-n", self.hub, "qdisc", "replace", "dev", f"port{i}", *shape)

    def connect(self, i: int, up: bool) -> None:
        """Cut a host off, or join it to the others again."""
        run("ip", "-n", self.hub, "link", "set", f"port{i}", "up" if up else "down")

    @contextmanager
    def on(self, i: int) -> Iterator[None]:
        """Be on a host for a while, and so are the processes that are forked meanwhile."""
        enter = ctypes.CDLL(None, use_errno=True).setns
        with open("/proc/self/ns/net") as here, open(f"/var/run/netns/{self.names[i]}") as there:
            if enter(there.fileno(), 0):
                raise ConfigError(f"{self.names[i]} cannot be entered: {os.strerror(ctypes.get_errno())}")
            try:
                yield
            finally:
                enter(here.fileno(), 0)


@contextmanager
def hosts(count: int) -> Iterator[Hosts]:
    """So many hosts for a while. Raises ConfigError where this machine cannot have any."""
    if sys.platform != "linux" or os.geteuid() != 0 or not (shutil.which("ip") and shutil.which("tc")):
        raise ConfigError("emulated hosts need Linux, root and the commands ip and tc (iproute2)")
    made = Hosts(count)
    try:
        for name in (made.hub, *made.names):
            run("ip", "netns", "add", name)
            run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "-n", made.hub, "link", "add", "bridge", "type", "bridge")
        run("ip", "-n", made.hub, "link", "set", "bridge", "up")
        for i, name in enumerate(made.names):
            port = f"port{i}"
            run("ip", "-n", made.hub, "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", name)
            run("ip", "-n", made.hub, "link", "set", port, "master", "bridge", "up")
            run("ip", "-n", name, "address", "add", f"{made.address(i)}/24", "dev", "eth0")
            run("ip", "-n", name, "link", "set", "eth0", "up")
        yield made
    finally:
        for name in (*made.names, made.hub):  # with a namespace goes all that lies in it
            subprocess.run(["ip", "netns", "delete", name], capture_output=True)
