"""End the processes that the probed code has started, also those that have left their rank's process group."""

import os
from collections.abc import Collection
from contextlib import suppress

import psutil

#: The variable by which a probe marks its ranks. The processes that they start inherit it.
MARK = "ALDSGD_PROBE"


def end_started_processes(mark: str, ranks: Collection[int] = ()) -> None:
    """Kill the processes that carry this probe's mark, and the descendants and sessions of its ranks.

    No one test is enough: a child may clear its environment or open a session, and a crashed rank leaves orphans.

    Args:
        mark: The value of ``MARK``, which must be unique to this probe.
        ranks: The process numbers of local ranks, each of which leads a session.
    """
    started = []
    for process in psutil.process_iter():
        with suppress(psutil.Error, OSError):
            in_session = hasattr(os, "getsid") and os.getsid(process.pid) in ranks
            if process.pid in ranks or in_session or process.environ().get(MARK) == mark:
                started += [process, *process.children(recursive=True)]
    for process in started:
        with suppress(psutil.Error):
            if process.pid != os.getpid():
                process.kill()
