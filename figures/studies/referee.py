"""Published gains at equal tuning, sorted, with the verdict on each."""

from pathlib import Path

import numpy as np
from matplotlib.lines import Line2D

from aldsgd.records.listings import MissingRuns
from aldsgd.support.commands import call
from experiments.report.primary_comparisons import NO_DIFFERENCE
from experiments.studies.common.claimed import MARGIN, claims_of, looks, repeated
from experiments.studies.common.verdicts import CONFIRMED, REFUTED, verdicts
from figures import style
from figures.common import Figure, beyond
from figures.style import ends

COLORS = {CONFIRMED: "#0072B2", NO_DIFFERENCE: "0.55", REFUTED: style.ALERT}
MARKERS = {CONFIRMED: "^", NO_DIFFERENCE: "o", REFUTED: "v"}
#: What lies further to the left is a number at the edge.
LOWEST = -8


def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Draw the figure, and return the files written. It combines all recorded presets, so it takes none."""
    with style.sheet(width):
        return style.save(sorted_gains(results), out / "referee")


def sorted_gains(results: Path) -> Figure:
    runs, larger = looks(results, "referee")
    if not runs:
        raise MissingRuns(f"no run of the referee is complete: make them with {call('referee')}")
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
        axes.errorbar(mean, [place], xerr=half, color=color, marker=MARKERS.get(one.word, "s"), markersize=5,
                      linestyle="none", elinewidth=1.2)  # fmt: skip
        if there and there.difference is not None:
            (mean, half), color = ends([there.difference]), COLORS.get(there.word, "black")
            axes.errorbar(mean, [place + 0.3], xerr=half, color=color, marker=MARKERS.get(there.word, "s"),
                          markersize=4, markerfacecolor="white", markeredgecolor=color, markeredgewidth=0.8,
                          linestyle="none", elinewidth=0.8)  # fmt: skip
    for edge in (-100 * MARGIN, 0, 100 * MARGIN):
        axes.axvline(edge, color="0.4", linewidth=0.6, linestyle="--" if edge else "-", zorder=0)
    room = 1.5 if style.narrow() else 3.2
    names = [style.wrapped(one.claim.name, style.SMALLEST, room) for one, _ in found]
    axes.set_yticks(np.arange(len(found)), names, fontsize=style.small())
    axes.set_ylim(len(found) - 0.5, -0.5)
    axes.grid(False, axis="y")
    axes.set_xlabel("gain (points)" if style.narrow() else "test accuracy, method minus baseline (points)")
    marks = {word: (color, MARKERS[word]) for word, color in COLORS.items()}
    if any(one.word not in COLORS for one, _ in found):
        marks["searches disagree, or too few seeds"] = "black", "s"
    handles = [
        Line2D([], [], color=color, marker=marker, linestyle="none", label=word)
        for word, (color, marker) in marks.items()
    ]
    if larger:
        hollow = {"markerfacecolor": "white", "markeredgecolor": style.INK, "markeredgewidth": 0.8, "markersize": 4}
        handles.append(Line2D([], [], marker="o", linestyle="none", **hollow, label="hollow: repeated on CIFAR-10"))
    style.key(fig, handles, 3, note="the dashed lines mark the smallest difference that counts")
    smoke = " (a smoke test, from which nothing can be concluded)" * (runs.preset == "smoke")
    style.heading(fig, f"published gains when method and baseline are tuned equally{smoke}, with 95 % intervals")
    return fig
