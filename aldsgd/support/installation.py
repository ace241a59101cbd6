"""Where the other rooms of the repository are: beside this package in a checkout, inside it where it was installed.

An installation brings one top-level name, ``aldsgd``: ``baselines``, ``experiments`` and ``figures`` lie in
``aldsgd/_parts`` and can be imported once ``ready`` has been called, as the console command and the lazy names of the
package do.
"""

import sys
from functools import cache
from pathlib import Path
from types import TracebackType

#: What a command of this repository is called, up to its first point.
COMMANDS = ("aldsgd", "experiments", "figures", "paper_tables", "theory_report")
INSTALLED = Path(__file__).resolve().parents[1] / "_parts"


def folder() -> Path:
    """The folder that holds the other rooms."""
    return INSTALLED if INSTALLED.is_dir() else INSTALLED.parents[1]


@cache
def ready() -> None:
    """Let the other rooms be imported."""
    if str(folder()) not in sys.path:
        sys.path.insert(0, str(folder()))


def is_command() -> bool:
    """Whether Python was started with a command of this repository, and not with a program that imports it."""
    words = sys.orig_argv
    script = words[words.index("-m") + 1] if "-m" in words[:-1] else Path(sys.argv[0]).stem
    return script.partition(".")[0] in COMMANDS


def let_ctrl_c_stop() -> None:
    """From now on Ctrl-C ends a command with one line; a program that imports the package is left as it is."""
    if is_command():
        sys.excepthook = ended
        import numpy  # noqa: F401 - torch would load it in C, and swallow an interrupt there


def ended(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    """The ``sys.excepthook`` of a command, which Ctrl-C may reach while its modules are still loaded."""
    if not issubclass(kind, KeyboardInterrupt):
        return sys.__excepthook__(kind, error, trace)
    print("stopped", file=sys.stderr)
    sys.exit(130)
