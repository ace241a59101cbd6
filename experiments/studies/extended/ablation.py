"""Extends ``ablation`` with the printed order, and leaders that act only at every 5th or 40th batch.

In the printed order, the pull precedes the averaging, as summaries of the paper give it. Preset cpu uses Fashion-MNIST
and an MLP. There is no preset mid.
"""

from experiments.report.study_table import beside_dpsgd
from experiments.settings import MID_SEEDS
from experiments.shared.scales import SMALL, Entry, method
from experiments.shared.setups.paper import PARTS

SEEDS = {preset: seeds for preset, seeds in MID_SEEDS.items() if preset != "mid"}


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
