"""The frame of every script: what the user got wrong is one line and exit code 2, alone or between processes."""

import io
import os
import signal
import sys
import time
import warnings
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, TextIO

from aldsgd.network.cluster import adopt_task, current_task, under_torchrun
from aldsgd.support import attempt
from aldsgd.support.errors import ConfigError, DisconnectedWarning
from aldsgd.support.garbage import skip_last_collection
from aldsgd.support.terminal import survive_closed_terminal
from aldsgd.support.visible_gpus import number_gpus_by_bus
from aldsgd.tracking import opened_files
from aldsgd.training.signals import Stopped, TimeUp, has_hung_up, signals_as_exceptions
from experiments.running.wrapping import wrapped

_SPEAKER_SECONDS = 10.0
RESUME = "complete runs are kept; run the same command again to continue"


@dataclass
class Session:
    """One call of a script. started: from when ``--time-limit`` counts. world: its processes, once they have met."""

    started: float = field(default_factory=attempt.started)
    world: Any = None

    @property
    def shared(self) -> bool:
        """Whether other processes are part of this call."""
        return self.world is not None and self.world.size > 1

    def of(self, error: BaseException) -> None:
        """Take the processes from an error that came before they had all met."""
        self.world = getattr(error, "world", None) or self.world

    def end(self, code: int) -> None:
        """Leave the script; between processes without tearing down connections, which could wait for a lost process,
        and without ending the interpreter, which aborts where a thread of torch is still at work."""
        if self.shared and code == 2:
            self.world.stop()
        # A restart helps only after a failure (code 1), so a batch file gets the other codes past torchrun.
        if code > 1 and attempt.record_exit_code(code) and under_torchrun():
            code = 0
        if not self.shared:
            sys.exit(code)
        for stream in (sys.stdout, sys.stderr, sys.__stderr__):
            with suppress(OSError):  # the terminal may be gone
                stream.flush()
        self.world.abandon()
        os._exit(code)


def last_try() -> bool:
    """Whether torchrun will not start this again. It does so whatever the exit code is, and what the user got wrong
    should be said once. Between several machines that cannot be known, since each counts its own restarts alone."""
    if os.environ.get("LOCAL_WORLD_SIZE", "1") != os.environ.get("WORLD_SIZE", "1"):
        return True
    return os.environ.get("TORCHELASTIC_RESTART_COUNT", "0") == os.environ.get("TORCHELASTIC_MAX_RESTARTS", "0")


def print_error(message: str, stream: TextIO, *, only_here: bool) -> None:
    """Print an error once per log. ``stream`` is the real stderr, because ``sys.stderr`` is muted above rank 0."""
    line = f"error: {' '.join(message.split())}\n"
    if attempt.folder() is not None:
        if attempt.is_first_to_report(line):
            stream.write(line)
    elif last_try():
        # srun and mpirun merge the output of all machines, whereas torchrun has a terminal on each.
        speaks_for_machine = os.environ.get("LOCAL_RANK") == "0" and current_task() is None
        (stream if only_here or speaks_for_machine else sys.stderr).write(line)


def _wait_for_speaker() -> None:
    """Give the rank that prints an error the time to do so: torchrun kills all ranks as soon as one has ended."""
    if under_torchrun() and attempt.folder() is None and os.environ.get("LOCAL_RANK", "0") != "0":
        time.sleep(_SPEAKER_SECONDS)


def plain_warnings() -> None:
    """Print each warning once, however many runs it concerns, and without its place in the source."""
    shown: set[str] = set()

    def show(message: Warning | str, *_args: object, **_kwargs: object) -> None:
        text = f"warning: {message}"
        if text in shown:
            return
        shown.add(text)
        if isinstance(message, DisconnectedWarning) and sys.stderr.isatty():
            text = f"\n{wrapped(text)}"  # it comes during training, so it must start below the progress bar
        print(text, file=sys.stderr, flush=True)

    warnings.showwarning = show


def command(main: Callable[[Session], object]) -> None:
    """Run a script's ``main``; what the user got wrong is one line on stderr and exit code 2.

    Under a launcher rank 0 alone prints, except that one process per log says what the user got wrong, and that
    every rank says which other rank it waited for in vain, and ends with exit code 1.
    """
    session, errors = Session(), sys.stderr
    adopt_task()
    number_gpus_by_bus()
    opened_files.begin_command()
    rank, size = os.environ.get("RANK", "0"), os.environ.get("WORLD_SIZE", "1")
    if rank.isdecimal() and size.isdecimal() and 0 < int(rank) < int(size):
        sys.stdout = sys.stderr = open(os.devnull, "w")
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # a terminal may lack letters that data have
            stream.reconfigure(errors="backslashreplace")
    survive_closed_terminal(has_hung_up)
    plain_warnings()
    skip_last_collection()
    try:
        with signals_as_exceptions([signal.SIGINT]):
            main(session)
        if session.shared:
            session.end(0)
    except ConfigError as error:
        session.of(error)
        alone = session.shared and not getattr(error, "on_all_ranks", False)
        print_error(str(error), errors, only_here=alone)
        if not session.shared:
            _wait_for_speaker()
        session.end(2)
    except MemoryError:
        print_error(
            "the memory is not enough; use fewer workers, samples or jobs, or a smaller model",
            errors,
            only_here=session.shared,
        )
        session.end(2)
    except Stopped as stop:
        print(f"{stop}; {RESUME}", file=sys.stderr)
        session.end(stop.code)
    except KeyboardInterrupt:
        print(f"stopped; {RESUME}", file=sys.stderr)
        session.end(130)
    except TimeUp as stop:
        print(f"{stop}; {RESUME}", flush=True)
        # torchrun restarts a process that exits with anything but 0, and the time limit would begin again.
        restarts = under_torchrun() or (session.shared and current_task() is None)
        session.end(0 if restarts and attempt.folder() is None else 3)
    except BrokenPipeError:  # who read the output, such as head, has enough
        sys.stdout = open(os.devnull, "w")
        session.end(141)
    except OSError as error:
        what = f"{error.filename or 'a file'} cannot be used ({error.strerror or error})"
        print_error(f"{what}; make room, or name another folder", errors, only_here=session.shared)
        session.end(2)
    except Exception as error:
        session.of(error)
        from torch import OutOfMemoryError

        from aldsgd.network.world import PeerError

        if isinstance(error, OutOfMemoryError):
            print_error(
                "the GPU is out of memory; use a smaller --batch, fewer --workers or --engine loop, or spread "
                "the workers over several GPUs",
                errors,
                only_here=True,
            )
            session.end(2)
        if not isinstance(error, PeerError):
            if not attempt.is_first_to_report(repr(error)):
                session.end(1)
            sys.stderr = errors
            raise
        if session.shared and session.world.stopped():
            session.end(2)
        # One piece, because several processes may write at once.
        errors.write(f"error: {error}\n")
        session.end(1)
