"""The eight primary comparisons, what was claimed, and what all-reduce gains. python -m figures.report.primary

`paper_tables.py --table primary` has the same numbers.
"""

import numpy as np
from matplotlib.lines import Line2D

from experiments.report.primary_comparisons import PRIMARY, Decision, Primary, decisions, needed
from figures import style
from figures.common import Figure, ends, figure, script

OURS, MIXED, CLAIMED = "black", "0.55", style.ALERT


@figure("primary", lambda results, _: decisions(needed(results)))
def draw(decided: dict[Primary, Decision]) -> Figure:
    """Comparisons not yet measured have an empty line."""
    places = np.arange(len(PRIMARY))
    fig, ((axes,),) = style.grid(1, 1, 3.9, 6.8)
    mean, half = ends([found.all_reduce for found in decided.values()])
    axes.errorbar(
        mean, places + 0.18, xerr=half, color=MIXED, marker="|", markersize=8, markeredgecolor=MIXED, linestyle="none"
    )
    mean, half = ends([found.difference for found in decided.values()])
    axes.errorbar(mean, places - 0.12, xerr=half, color=OURS, marker="o", markersize=5, linestyle="none")
    claimed = [np.nan if one.claimed is None else 100 * one.claimed for one in PRIMARY]
    axes.plot(claimed, places - 0.12, color=CLAIMED, marker="D", markersize=4.5, linestyle="none")
    axes.axvline(0, color="0.4", linewidth=0.6)
    names, room = [], 1.5 if style.narrow() else 3.2
    for one, (_, _, p, said, _) in decided.items():
        said += "" if p is None else f", Holm's p {p:.2g}"
        parts = f"{one.name} ({one.claim}): {said}", one.text
        names.append("\n".join(style.wrapped(part, style.SMALLEST, room) for part in parts))
    axes.set_yticks(places, names, fontsize=style.small())
    axes.set_ylim(len(PRIMARY) - 0.5, -0.5)
    axes.grid(False, axis="y")
    axes.set_xlabel("percentage points of test accuracy")
    looks = (
        ("measured, 95 % interval", OURS, "o"),
        ("claimed", CLAIMED, "D"),
        ("all-reduce, same reference", MIXED, "|"),
    )
    handles = [
        Line2D(
            [],
            [],
            color=color,
            marker=marker,
            linestyle="-" if marker == "|" else "none",
            label=label,
            markeredgecolor=MIXED if marker == "|" else "white",
        )
        for label, color, marker in looks
    ]
    style.key(fig, handles)
    style.heading(
        fig, "Eight pre-registered comparisons: CIFAR-10, small networks, each method at its tuned learning rate"
    )
    return fig


if __name__ == "__main__":
    raise SystemExit(script("primary", draw))
