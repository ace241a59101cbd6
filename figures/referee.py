"""Published gains at equal tuning, sorted, with the verdict on each. python -m figures.referee"""

from pathlib import Path

import numpy as np
from matplotlib.lines import Line2D

from aldsgd.records.listings import MissingRuns
from experiments.report.primary_comparisons import NO_DIFFERENCE
from experiments.shared.claimed import MARGIN, claims_of, looks, repeated
from experiments.shared.verdicts import CONFIRMED, REFUTED, verdicts
from figures import style
from figures.common import Figure, beyond, ends, figure, script

COLORS = {CONFIRMED: "#0072B2", NO_DIFFERENCE: "0.55", REFUTED: style.ALERT}
#: What lies further to the left is a number at the edge.
LOWEST = -8


@figure("referee", lambda results, _: results)
def draw(results: Path) -> Figure:
    runs, larger = looks(results, "referee")
    if not runs:
        raise MissingRuns(
            "no run of the referee is complete: make them with python -m experiments.studies.other_methods.referee"
        )
    every = verdicts(runs, larger, claims_of(runs), repeated(results))
    found = [(one, there) for one, there in every if one.claim.judged and one.difference is not None]
    found.sort(key=lambda pair: pair[0].difference.mean, reverse=True)
    fig, ((axes,),) = style.grid(1, 1, 1.2 + 0.3 * len(found), 1.2 + 0.35 * len(found))
    for place, (one, there) in enumerate(found):
        mean, half = ends([one.difference])
        color = COLORS.get(one.word, "black")
        if mean[0] < LOWEST:
            beyond(axes, place, f"{mean[0]:.0f}", color)
            continue
        axes.errorbar(mean, [place], xerr=half, color=color, marker="o", markersize=4.5,
                      linestyle="none", elinewidth=1.2)  # fmt: skip
        if there and there.difference is not None:
            (mean, half), color = ends([there.difference]), COLORS.get(there.word, "black")
            axes.errorbar(mean, [place + 0.3], xerr=half, color=color, marker="D", markersize=4,
                          markerfacecolor="white", markeredgecolor=color, markeredgewidth=0.8,
                          linestyle="none", elinewidth=0.8)  # fmt: skip
    for edge in (-100 * MARGIN, 0, 100 * MARGIN):
        axes.axvline(edge, color="0.4", linewidth=0.6, linestyle="--" if edge else "-", zorder=0)
    room = 1.5 if style.narrow() else 3.2
    names = [style.wrapped(one.claim.name, style.SMALLEST, room) for one, _ in found]
    axes.set_yticks(np.arange(len(found)), names, fontsize=style.SMALLEST)
    axes.set_ylim(len(found) - 0.5, -0.5)
    axes.grid(False, axis="y")
    axes.set_xlabel("percentage points of test accuracy")
    handles = [Line2D([], [], color=color, marker="o", linestyle="none", label=said)
               for said, color in COLORS.items()]  # fmt: skip
    note = "dashed: the least difference that counts"
    note += "; black: searches disagree, or lack seeds" * any(one.word not in COLORS for one, _ in found)
    style.key(fig, handles, note=note + "; hollow: tried again on CIFAR-10" * bool(larger))
    style.heading(fig, f"published gains at equal tuning, preset {runs.preset}: 95 % intervals")
    return fig


if __name__ == "__main__":
    raise SystemExit(script("referee", draw))
