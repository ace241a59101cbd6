"""``python -m tests.helpers.forked_probe CODE ARGUMENTS``: run Python code whose probes fork their ranks.

The ranks are real processes that exchange over gloo. Unlike spawned ones, they do not each import torch.
"""

import multiprocessing
import sys
from importlib import import_module
from types import SimpleNamespace

from aldsgd.support import pool

if __name__ == "__main__":
    import_module("aldsgd.theory.probe.rank")
    pool.multiprocessing = SimpleNamespace(get_context=lambda _: multiprocessing.get_context("fork"))
    exec(sys.argv.pop(1), {})
