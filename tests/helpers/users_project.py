"""Run commands on a user's modules, whose names begin with "my_", in the process of the tests."""

import importlib
import sys

from aldsgd.tracking import opened_files
from experiments.running.versions import users_code


def enter(monkeypatch, folder, *further_folders):
    """Work in a folder, and import from it and from some others."""
    monkeypatch.chdir(folder)
    monkeypatch.setattr(sys, "path", [*map(str, (folder, *further_folders)), *sys.path])
    monkeypatch.setattr(sys, "dont_write_bytecode", True)  # it misses an edit of the same size within a second


def forget():
    """Make the next command start like a new process."""
    for name in [name for name in sys.modules if name.startswith("my_")]:
        del sys.modules[name]
    for state in (users_code._LOADED, opened_files.in_commands.first):
        state.clear()
    importlib.invalidate_caches()
