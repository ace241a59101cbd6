"""Extends ``ablation`` with the printed order, and leaders that act only at every 5th or 40th batch.

In the printed order, the pull precedes the averaging, as summaries of the paper give it. Preset cpu uses Fashion-MNIST
and an MLP. There is no preset mid.
"""

from typing import Any

from experiments.report.study_table import beside_dpsgd
from experiments.settings import MID_SEEDS
from experiments.shared.scales import SMALL, Entry, method

SEEDS = {preset: seeds for preset, seeds in MID_SEEDS.items() if preset != "mid"}
#: Label -> what differs from AL-DSGD on D-PSGD with one graph.
PARTS: dict[str, dict[str, Any]] = {
    "weights only": {"p1": 0.0, "p2": 0.0},
    "force only": {"c1": 0.0, "c2": 0.0},
    "best worker only": {"c2": 0.0, "p2": 0.0},
    "degree only": {"c1": 0.0, "p1": 0.0},
    "weights and force": {},
    "all (three graphs)": {"graphs": 3},
    "printed order, force x 1": {"order": "printed", "force_scale": "one"},
    "printed order, force x lr": {"order": "printed", "force_scale": "lr"},
    "leaders at every 5th batch": {"period": 5},
    "leaders at every 40th batch": {"period": 40},
}


def configurations(preset: str, seed: int) -> list[Entry]:
    """Return the runs: D-PSGD with and without rotation, then AL-DSGD part by part."""
    base = SMALL[preset].but(seed=seed)
    dpsgd, al_dsgd = method(base, "D-PSGD"), method(base, "AL-DSGD on D-PSGD")
    return [
        ("D-PSGD", dpsgd),
        ("dynamic graphs only", dpsgd.but(graphs=3)),
        *((label, al_dsgd.but(**changes)) for label, changes in PARTS.items()),
    ]


table = beside_dpsgd(graphs=1)
