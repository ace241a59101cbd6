"""Over which network the processes of several hosts exchange models: that by which they reach where they meet.

Left to itself, gloo takes the address that a host has for its own name. On Debian that is 127.0.1.1, which leads every
other host to itself, and on a host with two networks it may be of the wrong one.
"""

import ipaddress
import os
import socket
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from aldsgd.support.errors import package

#: Where gloo looks for the name of an interface; what users say there counts.
INTERFACE = "GLOO_SOCKET_IFNAME"


class Route(NamedTuple):
    """How a process reaches where all meet: its own address on the way, and the other end's; both empty where there is
    no way. host: the name of its own."""

    own: str
    there: str
    host: str


def route(address: str) -> Route:
    """The way to a host. Nothing is sent."""
    with suppress(OSError, UnicodeError):  # the latter for names that Python finds too long
        family, kind, _, _, there = socket.getaddrinfo(address, 9, type=socket.SOCK_DGRAM)[0]
        with socket.socket(family, kind) as way:
            way.connect(there)
            return Route(str(way.getsockname()[0]), str(there[0]), socket.gethostname())
    return Route("", "", socket.gethostname())


def loopback(address: str) -> bool:
    """Whether an address leads to the host that asks."""
    return ipaddress.ip_address(address.partition("%")[0]).is_loopback


def loopback_interface() -> str:
    """Return the name of the interface that reaches only this machine. Raises OSError if there is none."""
    for _, name in socket.if_nameindex():
        if name in ("lo", "lo0"):
            return name
    raise OSError("no loopback interface was found")


def outward(routes: Sequence[Route]) -> list[str]:
    """The address of each rank for the other hosts; nothing where all are on one host, or a way is not known.

    Where they meet, a host may know itself by an address of its own alone; the others know a better one.
    """
    if not all(each.own for each in routes):
        return []
    seen = next((each.there for each in routes if not loopback(each.own)), "")
    addresses = [seen if loopback(each.own) else each.own for each in routes]
    return addresses if len({*addresses}) > 1 else []


def interface(address: str) -> str:
    """The name of the interface that has an IPv4 address; "" where none is found."""
    interfaces = package("psutil", "a run on several hosts").net_if_addrs()
    return next((name for name, addresses in interfaces.items() if address in (own.address for own in addresses)), "")


def choose(addresses: Sequence[str], rank: int) -> None:
    """Let gloo exchange over the network of these addresses, of which this rank has its own, unless the user has named
    an interface. With IPv6 gloo's own choice stays: an interface may have IPv4 as well, which gloo would take."""
    if INTERFACE in os.environ or any(":" in address for address in addresses):
        return
    if name := interface(addresses[rank]):
        os.environ[INTERFACE] = name
