"""Keep the garbage collector off the objects of libraries, which stay until the end. Searching them is slow."""

import atexit
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def importing_torch() -> Iterator[None]:
    """Exclude what the block imports from later collections, unless torch is loaded already."""
    if "torch" in sys.modules:
        yield
        return
    skip_last_collection()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


def skip_last_collection() -> None:
    """Let the process exit without searching its modules for garbage, where that does no harm."""
    atexit.register(_before_exit)


def _before_exit() -> None:
    if "triton" in sys.modules:  # torch's optimizers load it, and it reports each uncollected object as a leak
        gc.unfreeze()
    else:
        gc.freeze()
