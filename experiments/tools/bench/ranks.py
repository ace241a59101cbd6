"""A function in several new processes that meet as those of torchrun do: on this machine, or each on a host."""

import os
import pickle
import socket
import sys
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

from aldsgd.support.errors import ConfigError
from experiments.tools.bench.hosts import Hosts


def meeting(size: int, address: str = "127.0.0.1") -> dict[str, str]:
    """The environment in which so many processes meet at a free port, but for the rank of each."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        return {"WORLD_SIZE": str(size), "MASTER_ADDR": address, "MASTER_PORT": str(free.getsockname()[1])}


def on_ranks(size: int, function: Callable, *arguments: Any, made: Hosts | None = None) -> Any:
    """What ``function(world, *arguments)`` gives on rank 0 of ``size`` processes. made: a host for each.

    Raises ConfigError where one of them fails; the others are ended.
    """
    from torch.multiprocessing.spawn import ProcessException, spawn

    known = {"OMP_NUM_THREADS": "1", "TORCH_CPP_LOG_LEVEL": "ERROR"}
    known |= (meeting(size, made.address(0)) | {"GLOO_SOCKET_IFNAME": "eth0"}) if made else meeting(size)
    with TemporaryDirectory() as folder, patch.dict(os.environ, known):
        try:
            spawn(one_rank, (function, arguments, made, Path(folder)), size)
        except ProcessException as error:
            print(error, file=sys.stderr)
            raise ConfigError(f"the part '{function.__name__}' failed on {size} processes; see above") from None
        return pickle.loads(Path(folder, "0").read_bytes())


def one_rank(rank: int, function: Callable, arguments: tuple, made: Hosts | None, folder: Path) -> None:
    """What each of the processes does."""
    from aldsgd.network.world import join

    os.environ["RANK"] = os.environ["LOCAL_RANK"] = str(rank)
    with made.on(rank) if made else nullcontext(), join("cpu", timeout=600.0) as world:
        (folder / str(rank)).write_bytes(pickle.dumps(function(world, *arguments)))
