"""Python commands in processes of their own that find torch imported: to import it takes longer than most of what is
tested. They are forked from one that has done so."""

import atexit
import contextlib
import gc
import os
import runpy
import signal
import subprocess
import sys
import tempfile
from multiprocessing import forkserver, get_context
from pathlib import Path
from unittest.mock import patch

ROOT = Path(__file__).resolve().parents[2]
CONTEXT = get_context("forkserver")
#: What most commands load. torch's first optimizer loads its compiler.
LIBRARIES = [
    "torch._dynamo",
    "torch.distributed.run",
    "cvxpy",
    "fontTools.subset",
    "matplotlib.backends.backend_pdf",
    "networkx",
    "seaborn",
    "sklearn.datasets",
]
CONTEXT.set_forkserver_preload(LIBRARIES)


class Command:
    """A running ``python ARGUMENTS``, which leads a process group. The arguments begin with "-m" or a script's path."""

    def __init__(self, arguments, cwd, environment: dict[str, str]):
        self.arguments = [str(argument) for argument in arguments]
        self.streams = [tempfile.NamedTemporaryFile("r") for _ in ("stdout", "stderr")]
        with patch.dict(os.environ, TORCH_CPP_LOG_LEVEL="ERROR"):  # read as torch is imported
            forkserver.ensure_running()
        paths = [stream.name for stream in self.streams]
        self.process = CONTEXT.Process(target=begin, args=(self.arguments, str(cwd), environment, *paths))
        self.process.start()
        self.pid = self.process.pid

    def assert_running(self) -> None:
        assert self.process.is_alive(), self.finish()

    def signal_group(self, number: int) -> None:
        """Signal the command and the processes that it started, as a terminal does."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.pid, number)

    def finish(self, limit: float = 300) -> subprocess.CompletedProcess:
        self.process.join(limit)
        if self.process.exitcode is None:
            for number in (signal.SIGTERM, signal.SIGKILL):  # torchrun ends its own processes after the first
                self.signal_group(number)
                self.process.join(10)
            raise subprocess.TimeoutExpired(self.arguments, limit, *self.read())
        return subprocess.CompletedProcess(self.arguments, self.process.exitcode, *self.read())

    def read(self) -> list[str]:
        """Return all that was written to stdout and to stderr."""
        return [Path(stream.name).read_text() for stream in self.streams]


def run(arguments, cwd, limit: float = 300, **extra: str) -> subprocess.CompletedProcess:
    """Run a command to its end, with ``extra`` in its environment."""
    return Command(arguments, cwd, {**os.environ, "OMP_NUM_THREADS": "1", **extra}).finish(limit)


def begin(arguments: list[str], cwd: str, environment: dict[str, str], *said: str) -> None:
    """What an interpreter does with its arguments, in the process that was forked for them."""
    gc.freeze()  # or the first collection would visit, and so copy, every object of the loaded libraries
    gc.set_threshold(100_000)
    os.setpgid(0, 0)
    for stream, path in enumerate(said, 1):
        os.dup2(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND), stream)
    if os.isatty(1):  # the inherited streams would still treat it as a file
        sys.stdout, sys.stderr = (open(stream, "w", buffering=1, closefd=False) for stream in (1, 2))
    os.chdir(cwd)
    os.environ.clear()
    os.environ.update(environment)
    sys.dont_write_bytecode = bool(environment.get("PYTHONDONTWRITEBYTECODE"))
    module = arguments[0] == "-m"
    sys.argv = arguments[module:]
    first = [cwd if module else str(Path(arguments[0]).resolve().parent)]
    if environment.get("PYTHONSAFEPATH"):  # then the checkout, which pytest has put on the path, is left out too
        first, sys.path[:] = [], [entry for entry in sys.path if Path(entry).resolve() != ROOT]
    sys.path[:0] = [*first, *filter(None, environment.get("PYTHONPATH", "").split(os.pathsep))]
    try:
        if module:
            runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
        else:
            runpy.run_path(sys.argv[0], run_name="__main__")
    finally:
        atexit._run_exitfuncs()  # which processes of multiprocessing leave out
