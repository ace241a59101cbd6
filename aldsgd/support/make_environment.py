"""Create, repair or update the Makefile's virtual environment. This file uses only the standard library.

Progress goes to standard error. Standard output stays empty unless a step fails. It then has the cause and the remedy,
which make prints as its last line.
"""

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

#: This file marks an environment that the Makefile created. No other one is ever cleared or deleted.
OURS = "created-by-make"
#: This file is written last, so that an interrupted installation is done again.
STAMP = "installed"
_CHECK_VERSION = str(Path(__file__).with_name("python_version.py"))
_DESCRIBE = "import json, sys; print(json.dumps([sys.base_prefix, sys.version_info[:2]]))"


class DeadEnd(Exception):
    """A failure that only the user can remove. The message says how."""


class Python(NamedTuple):
    """An interpreter that starts and is new enough."""

    command: list[str]
    prefix: str
    version: tuple[int, ...]

    @property
    def name(self) -> str:
        return "python" + ".".join(map(str, self.version))

    def can_run(self, *arguments: str) -> bool:
        return subprocess.run([*self.command, *arguments], capture_output=True).returncode == 0


def probe(command: str) -> Python | None:
    """Return the interpreter behind a command, or None if it does not start or is too old."""
    words = [os.path.expanduser(word) for word in shlex.split(command)]
    try:
        subprocess.run([*words, _CHECK_VERSION], capture_output=True, check=True)
        prefix, version = json.loads(subprocess.check_output([*words, "-c", _DESCRIBE]))
    except (OSError, ValueError, subprocess.CalledProcessError):
        return None
    return Python(words, prefix, tuple(version))


def succeeds(*command: str) -> bool:
    """Print a command and run it."""
    print(shlex.join(command), file=sys.stderr, flush=True)
    return subprocess.run(command, stdout=sys.stderr).returncode == 0


def project_version() -> tuple[int, ...]:
    """Return the newest version of Python for which every required package has a build."""
    return tuple(map(int, Path(".python-version").read_text(encoding="utf-8").split(".")))


def install_advice() -> str:
    version = ".".join(map(str, project_version()))
    return f"install Python {version} if you lack it, and run make again with PYTHON=python{version}"


def choose_python(candidates: Sequence[str]) -> Python:
    """Return the first usable candidate, preferring those for which all packages are built, and then those with pip."""
    usable = [python for python in map(probe, candidates) if python]
    if not usable:
        raise DeadEnd(f"none of {', '.join(candidates)} is Python 3.13 or later; {install_advice()}")
    return min(usable, key=lambda each: (each.version > project_version(), not each.can_run("-c", "import ensurepip")))


def missing_pip(venv: Path, python: Python) -> DeadEnd:
    return DeadEnd(
        f"{python.name} could not put pip into {venv}, for the reason above. On Debian or Ubuntu, run "
        f"'sudo apt install {python.name}-venv', and then run make again"
    )


def create(venv: Path, python: Python) -> None:
    """Create the environment, in place of any that is there."""
    try:
        venv.mkdir(parents=True, exist_ok=True)
        (venv / OURS).touch()
    except OSError as error:
        raise DeadEnd(f"{venv} cannot be written ({error.strerror}); run make again with VENV=FOLDER") from None
    try:
        if not succeeds(*python.command, "-m", "venv", "--clear", str(venv)):
            raise missing_pip(venv, python)
    finally:
        (venv / OURS).touch()  # --clear has removed it


def is_complete(venv: Path, python: Python) -> bool:
    return (venv / "bin/activate").exists() and python.can_run("-m", "pip", "--version")


def pip_command(venv: Path, python: Python) -> list[str]:
    """Return the command that installs packages. Pip is added to a user's environment that lacks it."""
    if not is_complete(venv, python):
        if "uv = " in (venv / "pyvenv.cfg").read_text(encoding="utf-8") and shutil.which("uv"):
            return ["uv", "pip", "install", "--python", *python.command]
        # Where venv failed for want of pip, it has not written the activation scripts either.
        repair = ["ensurepip"] if (venv / "bin/activate").exists() else ["venv", str(venv)]
        if not succeeds(*python.command, "-m", *repair):
            raise missing_pip(venv, python)
    return [*python.command, "-m", "pip", "install"]


def install_packages(venv: Path, python: Python, torch: str) -> None:
    pip = pip_command(venv, python)
    print(f"Installing requirements.txt into {venv}. The first time, this takes several minutes.", file=sys.stderr)
    index = f"https://download.pytorch.org/whl/{torch}"
    if torch and not succeeds(*pip, "torch", "torchvision", "--index-url", index):
        raise DeadEnd(f"torch could not be installed from {index}; check the network, or run make again without TORCH")
    if not succeeds(*pip, "-r", "requirements.txt"):
        if python.version > project_version():
            raise DeadEnd(f"some packages have no build for {python.name} yet; {install_advice()}")
        raise DeadEnd(
            "the packages could not be installed, for the reason above. Check the network and the free disk space "
            "(without a GPU, TORCH=cpu needs far less), and run make again"
        )
    (venv / STAMP).touch()


def prepare(venv: Path, named: str, candidates: Sequence[str], torch: str) -> None:
    """Bring the environment up to date. It is rebuilt if it is half made, or if its Python is not the named one."""
    wanted = probe(named) if named else None
    if named and not wanted:
        raise DeadEnd(f"PYTHON={named} does not start, or is older than Python 3.13; {install_advice()}")
    inside = shlex.quote(str(venv / "bin/python"))
    python = probe(inside) if (venv / "pyvenv.cfg").exists() else None
    if python and wanted and (python.prefix, python.version) != (wanted.prefix, wanted.version):
        python = None
    stamp = venv / STAMP
    if python and stamp.exists() and stamp.stat().st_mtime >= Path("requirements.txt").stat().st_mtime:
        return
    is_ours = (venv / OURS).exists() or not any(venv.glob("*"))
    if is_ours and not (python and (stamp.exists() or is_complete(venv, python))):
        create(venv, wanted or choose_python(candidates))
        python = probe(inside)
    if not python:
        raise DeadEnd(
            f"{venv} has no Python 3.13 or later, or another one than PYTHON; remove it and run make again, or give "
            "VENV=FOLDER"
        )
    install_packages(venv, python, torch)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("venv", type=Path)
    parser.add_argument("candidates", nargs="+", help="the commands to try if --python is empty")
    parser.add_argument("--python", default="", help="the command of the Python that the environment must have")
    parser.add_argument("--torch", default="", help="the build of torch, such as cpu")
    options = parser.parse_args()
    try:
        prepare(options.venv, options.python, options.candidates, options.torch)
    except DeadEnd as error:
        print(error)
    except KeyboardInterrupt:
        print("the installation was interrupted; run make again")


if __name__ == "__main__":
    main()
