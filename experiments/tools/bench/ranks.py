"""A function in several new processes that meet as those of torchrun do."""

import os
import pickle
import socket
import sys
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

from aldsgd.support.errors import ConfigError


def on_ranks(size: int, function: Callable, *arguments: Any) -> Any:
    """What ``function(world, *arguments)`` gives on rank 0 of ``size`` processes.

    Raises ConfigError where one of them fails; the others are ended.
    """
    from torch.multiprocessing.spawn import ProcessException, spawn

    known = {"OMP_NUM_THREADS": "1", "TORCH_CPP_LOG_LEVEL": "ERROR"}
    with socket.create_server(("127.0.0.1", 0)) as free:
        known |= {"WORLD_SIZE": str(size), "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": str(free.getsockname()[1])}
    with TemporaryDirectory() as folder, patch.dict(os.environ, known):
        try:
            spawn(one_rank, (function, arguments, Path(folder)), size)
        except ProcessException as error:
            print(error, file=sys.stderr)
            raise ConfigError(f"the part '{function.__name__}' failed on {size} processes; see above") from None
        return pickle.loads(Path(folder, "0").read_bytes())


def one_rank(rank: int, function: Callable, arguments: tuple, folder: Path) -> None:
    """What each of the processes does."""
    from aldsgd.network.world import join

    os.environ["RANK"] = os.environ["LOCAL_RANK"] = str(rank)
    with join("cpu", timeout=600.0) as world:
        (folder / str(rank)).write_bytes(pickle.dumps(function(world, *arguments)))
