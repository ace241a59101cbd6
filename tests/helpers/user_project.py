"""A user's project whose packages and modules have the same names as ours."""

from pathlib import Path

MODULES = ("baselines.dpsgd", "experiments.run", "experiments.runner", "experiments.faults", "figures", "tables.query")
FEDAVG = """
from aldsgd import DPSGD

class FedAvg(DPSGD):
    def __init__(self, graphs, rounds=2):
        super().__init__(graphs)
"""
#: Code that passes if every module of the project is the user's.
CHECK_USERS = "".join(f"import {name}\nassert {name}.OWNER == 'user'\n" for name in MODULES)
#: Code that passes if the library finds its own baselines.
CHECK_OURS = """
from aldsgd import GradientTracking, DPSGD
from aldsgd.graphs import ring
assert GradientTracking(DPSGD(ring(4))).n == 4
"""
#: Code that passes if the old and new names of a moved method lead to one class, also in pickles.
CHECK_MOVED = """
import aldsgd, pickle
for package in ("baselines", "baselines.related", "aldsgd.baselines", "aldsgd.baselines.related"):
    assert pickle.loads(f"c{package}.choco\\nCHOCO\\n.".encode()) is aldsgd.CHOCO, package
assert aldsgd.CHOCO.__module__ == "aldsgd.baselines.related.choco"
"""


def write_project(folder: Path, with_init: bool = True) -> Path:
    """Write the project into a folder and return it. Without ``__init__.py``, its packages are namespace packages."""
    for module in MODULES:
        path = folder.joinpath(*module.split(".")).with_suffix(".py")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("OWNER = 'user'\n")
        if with_init and path.parent != folder:
            path.with_name("__init__.py").touch()
    (folder / "baselines" / "fedavg.py").write_text(FEDAVG)
    return folder
