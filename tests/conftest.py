"""One thread per test process: the suite runs several processes at once, and starts more of its own. These find the
project's modules compiled, also where Python is told to write none, and those of the longest files start first."""

import contextlib
import gc
import os
import signal
import sys
import tempfile
from pathlib import Path

import hypothesis
import pytest

from aldsgd.tracking import certified

os.environ.setdefault("OMP_NUM_THREADS", "1")
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False
# A background job starts with these signals ignored, and the commands that the tests interrupt would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGHUP, signal.SIG_DFL)
signal.signal(signal.SIGQUIT, signal.SIG_DFL)
# By default, the collector searches the libraries for garbage again and again while they load.
gc.set_threshold(100_000)
# Property-based tests draw the same examples every time, so that a failure can be repeated.
hypothesis.settings.register_profile("seeded", derandomize=True)
hypothesis.settings.load_profile("seeded")

#: Files that take more than 40 s of a slow core, longest first: begun last, one of them would run alone at the end.
LONGEST = (
    "slurm",
    "page_commands",
    "install",
    "experiment_tables",
    "several_gpus",
    "page",
    "versions",
    "fused",
    "decentralized",
    "engines",
    "shared_machines",
    "local_ranks",
    "distributed",
    "probe",
    "triton",
    "stopped_commands",
    "figure_checks",
    "replayed",
    "theory_scripts",
    "resumed",
    "stacked",
    "paper_grid",
)


def pytest_configure(config):
    # The tests treat the working tree as the unedited code. `make lint` checks that it has been certified.
    folder = tempfile.TemporaryDirectory()
    config.add_cleanup(folder.cleanup)
    os.environ[certified.VARIABLE] = str(Path(folder.name, "certified.txt"))
    certified.write_certificate(Path(os.environ[certified.VARIABLE]))
    if hasattr(config.option, "loadscopereorder"):
        config.option.loadscopereorder = False  # pytest-xdist would begin with the files of most tests


def pytest_collection_modifyitems(items):
    order = {f"test_{name}": place for place, name in enumerate(LONGEST)}
    items.sort(key=lambda item: order.get(item.path.stem, len(order)))


def pytest_collection_finish():
    gc.freeze()  # all modules are imported by now, and searching them for garbage takes a second each time


def pytest_unconfigure():
    gc.unfreeze()  # Triton reports each uncollected object as a leak


def pytest_addoption(parser):
    parser.addoption("--every-variant", action="store_true", help="record steps of every method on a GPU, not a sample")


@pytest.fixture
def gpu():
    """A CUDA device: a real one where there is one, else the pretended one."""
    import torch

    from tests.helpers.pretended_gpu import pretended

    with contextlib.nullcontext() if torch.cuda.is_available() else pretended():
        yield
