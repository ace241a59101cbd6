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
#: torch's first optimizer loads the first.
CONTEXT.set_forkserver_preload(["torch._dynamo", "torch.distributed.run", "networkx", "seaborn", "sklearn.datasets"])


def run(arguments, cwd, limit: float = 300, **extra: str) -> subprocess.CompletedProcess:
    """``python ARGUMENTS``, "-m" and a module or a script's path before its own, with ``extra`` in its environment."""
    arguments = [str(argument) for argument in arguments]
    environment = {**os.environ, "OMP_NUM_THREADS": "1", **extra}
    with patch.dict(os.environ, TORCH_CPP_LOG_LEVEL="ERROR"):  # read as torch is imported
        forkserver.ensure_running()
    with tempfile.TemporaryDirectory() as folder:
        said = [Path(folder, name) for name in ("out", "err")]
        process = CONTEXT.Process(target=begin, args=(arguments, str(cwd), environment, *map(str, said)))
        process.start()
        process.join(limit)
        if process.exitcode is None:
            for ending in (signal.SIGTERM, signal.SIGKILL):  # with those that it started; torchrun ends its own
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, ending)
                process.join(10)
            raise subprocess.TimeoutExpired(arguments, limit, *(path.read_bytes() for path in said))
        return subprocess.CompletedProcess(arguments, process.exitcode, *(path.read_text() for path in said))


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
