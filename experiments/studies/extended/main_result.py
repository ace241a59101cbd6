"""Extends ``main_result`` with AL-DSGD on graph A alone. Its table is named ``published``."""

from experiments.report.tables import published as report
from experiments.shared.scales import CIFAR10, IN_TURN, MID_SEEDS, SCHEDULED, Entry, method

SEEDS = MID_SEEDS | {"long": (0,)}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: both methods on graph A, and on graphs A and B. Preset long omits the last one."""
    base = CIFAR10[preset].but(seed=seed, graph="paper:100")
    entries: list[Entry] = [
        (f"{label}, {graph_names}", method(base, label).but(graphs=num_graphs))
        for num_graphs, graph_names in IN_TURN.items()
        for label in SCHEDULED
    ]
    return entries[:-1] if preset == "long" else entries


table = report.table
TABLES = {"reported": report.reported}
