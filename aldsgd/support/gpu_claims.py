"""Let commands that start at the same time take different GPUs, long before nvidia-smi shows either of them.

A claim is a name in Linux's abstract namespace of sockets. Unlike a lock file, it holds between users and leaves
nothing behind, however its process ends. Nothing is ever sent or read. Other systems have no claims.
"""

import errno
import socket
import sys
from collections.abc import Collection

#: The claims of this process, by the UUID of the GPU.
_held: dict[str, socket.socket] = {}


def _address(uuid: str) -> str:
    return f"\0aldsgd-{uuid}"


def is_ours(uuid: str) -> bool:
    return uuid in _held


def is_claimed(uuid: str) -> bool:
    """Return whether any process has claimed a GPU."""
    if not uuid or sys.platform != "linux":
        return False
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(_address(uuid)) == 0


def claim(uuid: str) -> bool:
    """Claim a GPU for this process. Return False if another process was first."""
    if is_ours(uuid) or not uuid or sys.platform != "linux":
        return True
    holder = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        holder.bind(_address(uuid))
    except OSError as error:
        holder.close()
        return error.errno != errno.EADDRINUSE
    _held[uuid] = holder
    return True


def release(uuids: Collection[str]) -> None:
    for uuid in _held.keys() & set(uuids):
        _held.pop(uuid).close()
