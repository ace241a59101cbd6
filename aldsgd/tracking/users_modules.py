"""Import what the user names as "module:NAME", and report its errors in one line."""

import importlib
import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from aldsgd.support.errors import ConfigError
from aldsgd.support.installation import PACKAGE, baselines_folder, folder
from aldsgd.support.shared_names import SHARED_PACKAGES, find_users_module, is_ours
from aldsgd.tracking import opened_files

# Folders of code that is not the user's.
OURS = [PACKAGE, baselines_folder(), folder() / "experiments", Path(importlib.__file__).parent]


def imported(name: str) -> Any:
    """The object "module:NAME" stands for; modules of the working directory are found. Raises ConfigError."""
    module, _, attribute = name.rpartition(":")
    if module.endswith(".py"):
        path = Path(module)
        raise ConfigError(f"{name}: give a module by its name, {path.stem}:{attribute}, from the folder {path.parent}")
    if "" not in sys.path and str(Path.cwd()) not in sys.path:
        # Behind the folder of the console command, whose worker processes must find our packages first.
        sys.path.insert(int(sys.path[:1] == [str(folder())]), str(Path.cwd()))
    _check_not_hidden(module)
    opened_files.in_commands.listen()
    with of_the_user(f"{name} cannot be loaded"):
        try:
            return getattr(importlib.import_module(module), attribute)
        except ModuleNotFoundError as error:
            if error.name != module:
                raise
            place = f"no {module}.py in {Path.cwd()} or on PYTHONPATH"
            raise ConfigError(f"{name} cannot be loaded (ModuleNotFoundError: {place})") from None


def _check_not_hidden(module: str) -> None:
    """Raise ConfigError if the user has a module of this name, but importing it would give one of this project."""
    package, *inner = module.split(".")
    if package not in SHARED_PACKAGES or not is_ours(package) or not (spec := find_users_module(package, sys.path)):
        return
    if package == "baselines" and inner and inner[0] != "discovery":  # finder.py gives these names to the user
        return
    our_folder = baselines_folder() if package == "baselines" else folder() / package

    def has_module(place: Path) -> bool:
        return (place / inner[0]).is_dir() or (place / f"{inner[0]}.py").is_file()

    if not inner or has_module(our_folder) and any(map(has_module, map(Path, spec.submodule_search_locations or ()))):
        hidden = ".".join([package, *inner[:1]])
        raise ConfigError(f"aldsgd has a module {hidden} too, which hides yours in this command; rename yours")


@contextmanager
def of_the_user(what: str) -> Iterator[None]:
    """Turn what a user's own code raises into a ConfigError that says ``what``, and where it was raised."""
    try:
        yield
    except ConfigError:
        raise
    except Exception as error:
        places = [
            f"; {frame.filename}, line {frame.lineno}"
            for frame in traceback.extract_tb(error.__traceback__)
            if not frame.filename.startswith("<") and not any(map(Path(frame.filename).is_relative_to, OURS))
        ]
        raise ConfigError(f"{what} ({type(error).__name__}: {error}{places[-1] if places else ''})") from error
