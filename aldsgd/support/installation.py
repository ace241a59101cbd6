"""Where the parts of the project are, and whether this process runs one of its commands.

In a checkout, ``baselines``, ``experiments`` and ``figures`` lie beside the package ``aldsgd``. An installation takes
only the top-level name ``aldsgd``: the baselines are in ``aldsgd/baselines`` and the rest is in ``aldsgd/_parts``.
"""

import os
import sys
import time
from pathlib import Path
from types import TracebackType

PACKAGE = Path(__file__).resolve().parents[1]
INSTALLED = PACKAGE / "_parts"
#: The variable that names the file from which a new process takes its parent's copies of the source.
INHERITED = "ALDSGD_INHERITED_SOURCE"
#: When the package was imported. A source file that is younger may differ from what was loaded.
IMPORTED_AT = time.time()
#: The packages and scripts beside ``aldsgd`` that can be run.
COMMANDS = ("experiments", "figures", "paper_tables", "theory_report")


def folder() -> Path:
    """Return the folder that holds ``experiments``, ``figures`` and the top-level scripts."""
    return INSTALLED if INSTALLED.is_dir() else PACKAGE.parent


def baselines_folder() -> Path:
    """Return the folder that holds the source files of the baselines."""
    return (PACKAGE if INSTALLED.is_dir() else PACKAGE.parent) / "baselines"


def module_being_started() -> str:
    """Return the module of ``python -m MODULE`` while Python imports its parent packages, and "" at any other time."""
    if sys.argv[:1] != ["-m"] or len(sys.argv) > len(sys.orig_argv):
        return ""
    argument = sys.orig_argv[-len(sys.argv)]
    return argument.partition("m")[2] if argument.startswith("-") else argument  # "-mMODULE" is allowed too


def runs_script() -> bool:
    """Return whether the main program is a script of this project, and not a user's script with the same name."""
    if module := module_being_started():
        package = getattr(sys.modules.get(module.partition(".")[0]), "__file__", None)
        # Python finds our package before a user's folder that has no ``__init__.py``.
        in_working_directory = Path(*module.split(".")).with_suffix(".py")
        is_users = os.path.isfile(in_working_directory) and not is_script(in_working_directory)
        return package is not None and is_script(Path(package)) and not is_users
    return bool(sys.argv) and is_script(Path(sys.argv[0]))


def is_script(path: Path) -> bool:
    """Return whether a file is one of ``COMMANDS`` or lies inside one of them."""
    if not os.path.isfile(path) or not path.resolve().is_relative_to(folder()):
        return False
    return path.resolve().relative_to(folder()).parts[0].removesuffix(".py") in COMMANDS


def is_command() -> bool:
    """Return whether Python was started with a command of this project, and not with a program that imports it."""
    console_script = bool(sys.argv) and Path(sys.argv[0]).name in ("aldsgd", "aldsgd.exe")
    return console_script or module_being_started().partition(".")[0] == "aldsgd" or runs_script()


def may_train() -> bool:
    """Return whether this process is a command other than a plotting script, or was started by one."""
    return INHERITED in os.environ or is_command() and not module_being_started().startswith("figures.paper.")


def let_ctrl_c_stop() -> None:
    """Make Ctrl-C end a command of this project with one line. Any other program is left as it is."""
    if is_command():
        sys.excepthook = ended
        import numpy  # noqa: F401 - torch would load it in C, and swallow an interrupt there


def ended(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    """The ``sys.excepthook`` of a command, which Ctrl-C may reach while its modules are still loading."""
    if not issubclass(kind, KeyboardInterrupt):
        return sys.__excepthook__(kind, error, trace)
    print("stopped", file=sys.stderr)
    sys.exit(130)
