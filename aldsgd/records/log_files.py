"""The logs of experiments in a results folder, ``NAME.PRESET.csv``: which there are, and how one is replaced."""

import hashlib
import sys
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path

from aldsgd.records.runs import REPLACED, visible_files
from aldsgd.support import installation
from aldsgd.support.errors import plain, writing
from aldsgd.support.outputs import add_to_list, is_output, write_named
from aldsgd.support.paths import user_path

#: The recorded runs that come with the project: all of them in a checkout, and the paper's in an installed package.
BUNDLED = installation.folder() / "results"
#: The presets that are shown by default, the one closest to the paper's setting first.
DEFAULT_PRESETS = ("paper", "mid", "cpu", "smoke")
#: A preset is shown by default once this percentage of its rows has a run.
MIN_COVERAGE = 33
#: The presets that some studies show together, in this order.
FULL_SIZE_AND_MID = ("paper", "mid")


def is_bundled(folder: Path | str) -> bool:
    return user_path(folder).resolve() == BUNDLED.resolve()


def all_log_files(folder: Path | str) -> dict[tuple[str, str], Path]:
    """Return (experiment, preset) -> file. The logs of changed settings have longer names, and are left out."""
    parts = {path: path.name.split(".") for path in visible_files(user_path(folder), "*.*.csv")}
    return {(words[0], words[1]): path for path, words in parts.items() if len(words) == 3}


def log_files(folder: Path | str, name: str) -> dict[str, Path]:
    """Return preset -> the log of an experiment."""
    return {preset: path for (experiment, preset), path in all_log_files(folder).items() if experiment == name}


def default_preset(presets: Collection[str], coverage: Callable[[str], int], full_size_first: bool) -> str:
    """Return the largest preset with enough runs, or else the most complete one.

    With ``full_size_first``, mid comes before paper while that lacks rows.
    """
    order = [preset for preset in dict.fromkeys([*DEFAULT_PRESETS, *presets]) if preset in presets]
    if full_size_first and "mid" in order and "paper" in order and coverage("paper") < 100:
        order.insert(0, "mid")
    enough = (preset for preset in order if coverage(preset) >= MIN_COVERAGE)
    return next(enough, None) or max(order, key=lambda preset: (coverage(preset), preset == "mid"))


def replace_log(path: Path, text: str) -> None:
    """Write a log atomically. If the user has changed the present one, a copy of that is kept in ``replaced/``."""
    content, present = text.encode(), None
    with writing(path, ": choose another --results"):
        with suppress(FileNotFoundError):
            present = path.read_bytes()
        if present == content:
            return
        if not is_bundled(path.parent):  # git has the earlier versions of ours
            if present is not None and not is_output(path):
                copy = write_named(
                    path.parent / REPLACED / hashlib.sha256(present).hexdigest()[:8] / path.name, present
                )
                print(f"warning: {plain(str(path))} was edited; it is now in {plain(str(copy))}", file=sys.stderr)
            add_to_list(path, content)
    write_named(path, content, ": choose another --results")
