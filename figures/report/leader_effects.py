"""Every recorded CIFAR comparison with and without leaders."""

from collections.abc import Sequence
from itertools import groupby

import numpy as np
import pandas as pd
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.plots import style
from aldsgd.plots.sheets import small
from aldsgd.records.listings import MissingRuns
from aldsgd.support.statistics import MIN_PAIRS, verdict
from experiments.report.paper.leader_effects import Effect, find_effects
from figures.common import figure

#: Verdict -> its legend entry, colour and marker.
LOOKS = {
    "worse": ("leaders worse", "#D55E00", "<"),
    "": (f"not significant, or fewer than {MIN_PAIRS} seeds", "0.35", "o"),
    "better": ("leaders better", "#0072B2", ">"),
}
ROW_INCHES = 0.135
CAPTION = (
    "The worst worker's final test accuracy with AL-DSGD minus that with the same method without leaders, for every "
    "recorded pair on CIFAR, trained on all images or on a subset. "
    "A row names the base algorithm, the level and the letters of its graphs, the learning "
    "rate (lr) and any variant, with the number of seeds in brackets. BN names the BatchNorm statistics of the "
    "evaluation. Hollow markers compare different learning rates, where no run has the same one. Bars are 95 % "
    "intervals, paired by seed and not corrected for multiple comparisons."
)


def plot_effect(axes: Axes, effect: Effect, position: int) -> None:
    if effect.diverged:
        axes.text(0, position, " diverged", va="center", color=style.ALERT, size=small())
        return
    _, colour, marker = LOOKS[verdict(effect.interval)]
    mean, half_width = 100 * np.nan_to_num([effect.interval.mean, effect.interval.half_width])
    face = colour if effect.same_learning_rate else "white"
    axes.errorbar(
        mean, position, xerr=half_width, color=colour, marker=marker, ms=4, mfc=face, mec=colour, elinewidth=1
    )


def plot_panel(axes: Axes, effects: Sequence[Effect]) -> None:
    labels, headings = list[str](), []
    for setting, own in groupby(effects, lambda effect: effect.setting):
        headings.append(len(labels))
        labels.append(setting)
        for effect in own:
            plot_effect(axes, effect, len(labels))
            labels.append(f"{effect.label} ({len(effect.gains)})")
    axes.set_yticks(range(len(labels)), labels, fontsize=small())
    for position in headings:
        axes.get_yticklabels()[position].set_fontweight("bold")
    axes.tick_params(axis="y", length=0)
    axes.axvline(0, color="black", linewidth=0.7)
    axes.set(ylim=(len(labels), -1), xlabel="gain (points)")


@figure("leader_effects", lambda results, _: find_effects(results))
def draw(effects: Sequence[Effect]) -> Figure:
    if not effects:
        raise MissingRuns("no CIFAR run of AL-DSGD is recorded together with the same run without leaders")
    panels: dict[str, list[Effect]] = {}
    for effect in effects:
        panels.setdefault("Subset" if effect.config.train_images else "All data", []).append(effect)
    height = 0.9 + ROW_INCHES * max(len(own) + len({effect.setting for effect in own}) for own in panels.values())
    drawing, grid = style.grid(len(panels), 1, height * len(panels), height)
    for axes, (title, own) in zip(grid.flat, panels.items(), strict=True):
        plot_panel(axes, own)
        axes.set_title(title, loc="left")
    limits = [limit for axes in grid.flat for limit in axes.get_xlim()]
    for axes in grid.flat:  # not a shared axis, because each of the tall panels needs its own tick labels
        axes.set_xlim(min(limits), max(limits))
    style.letter_panels(drawing)
    style.key(
        drawing, [Line2D([], [], label=name, color=colour, marker=marker) for name, colour, marker in LOOKS.values()]
    )
    gains = pd.DataFrame(
        {"comparison": effect.setting, "method": f"AL-DSGD on {effect.label}", "seed": seed, "value": 100 * gain}
        for effect in effects
        for seed, gain in effect.gains.items()
    )
    return style.describe(drawing, gains, CAPTION)
