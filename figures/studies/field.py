"""What every method gains over D-PSGD at equal epochs, bytes and time, the best first.

python -m figures.studies.field
"""

import numpy as np

from experiments.report.runs import REFERENCE, Experiment
from experiments.report.tables.field import LINKS, at_budget, reference
from figures import style
from figures.common import Figure, figure, finish, looks_by_label, script, strips

#: Points below which a gain is a number at the edge.
LOWEST = -8


@figure("field")
def draw(runs: Experiment) -> Figure:
    first, *_ = LINKS
    columns = {"equal bytes": "bytes", f"equal time, {first}": first, "equal epochs": None}
    plain = reference(runs)
    gains = {}
    for title, along in columns.items():
        ends = {name: at_budget(runs, name, along) if along else runs.of(name).values("mean") for name in runs.labels}
        theirs = ends.pop(plain[0].label) if plain else {}
        gains[title] = {
            label: [100 * (own[seed] - theirs[seed]) for seed in own if seed in theirs]
            for label, own in ends.items()
            if plain
        }
    order = sorted(
        gains["equal bytes"], key=lambda label: -np.nan_to_num(np.mean(gains["equal bytes"][label]), nan=-100)
    )
    high = 0.145 * len(order)
    fig, (panels,) = style.grid(1, len(columns), 1.1 + high, 0.5 + high, sharex="all", sharey="all")
    for axes, (title, known) in zip(panels, gains.items(), strict=True):
        strips(axes, {label: known[label] for label in order}, LOWEST, looks_by_label(runs))
        axes.axvline(0, color="0.4", linewidth=0.6)
        axes.set(title=title, xlabel="mean worker, minus D-PSGD (points)")
    panels[0].set_xlim(left=max(LOWEST - 0.3, panels[0].get_xlim()[0]))
    return finish(fig, runs, note=f"test accuracy of the mean worker, minus that under {REFERENCE}")


if __name__ == "__main__":
    raise SystemExit(script("field", draw))
