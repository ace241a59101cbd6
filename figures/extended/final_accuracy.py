"""The worst worker and the averaged model at the last epoch, the best first.

python -m figures.extended.final_accuracy
"""

from pathlib import Path
from typing import Any

import numpy as np
from matplotlib.lines import Line2D

from experiments.report.captions import SPOKEN
from experiments.report.cells import Unit
from experiments.report.runs import REFERENCE, Experiment, Runs, experiment
from experiments.shared.rates import OWN_RATES
from figures import style
from figures.common import (
    Figure,
    curves,
    ends,
    ends_of,
    figure,
    finish,
    looks_by_label,
    script,
    strips,
    tested_on,
    title,
)

#: Beside the full marker of the worst worker.
AVERAGED: dict[str, Any] = {"marker": "o", "markerfacecolor": "white", "markersize": 4, "linestyle": "none"}


def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH, preset: str = "") -> list[Path]:
    """Where every method ends, and the curves over the paper's 200 epochs once there are some."""
    if preset:
        return over_epochs(results, out, width) if preset == "long" else last_epoch(results, out, width, preset=preset)
    long = experiment(results, "final_accuracy.long")
    return last_epoch(results, out, width) + (over_epochs(results, out, width) if long else [])


@figure("final_accuracy_long", lambda results, _: Experiment(results, "final_accuracy.long"))
def over_epochs(runs: Experiment) -> Figure:
    """The worst worker of every seed; on the right from the first drop of the rate on, where the lines lie close."""
    fig, (panels,) = style.grid(1, 2, 2.8, 1.8)
    looks, (drop, _) = looks_by_label(runs), runs[0].run.config["lr_drops"][0]
    titles = "all epochs", "after the first learning-rate drop"
    for axes, after, named in zip(panels, (0, drop), titles, strict=True):
        for label, own in runs.by_label.items():
            worst = 100 * curves((entry.run for entry in own), "worst_accuracy").loc[after + 1 :]
            axes.plot(worst, **looks[label]._asdict(), markevery=0.25, linewidth=0.9)
        style.epoch_axis(axes)
        enlarged = ", enlarged" * bool(after)
        axes.set(title=named, xlabel=f"epoch{enlarged}", ylabel=f"worst worker (%){enlarged}")
    style.heading(fig, title(runs, "one line for each seed"))
    handles = [Line2D([], [], **look._asdict(), label=label) for label, look in looks.items()]
    style.key(fig, handles, note=tested_on(entry.run for entry in runs))
    return fig


@figure("final_accuracy")
def last_epoch(runs: Experiment) -> Figure:
    """One panel a data set; where each method was run at several rates, at its own."""
    own = [number for number in runs.conditions if runs.named(number) == OWN_RATES]
    shown = own or list(runs.conditions)
    apart = "dataset" if len(runs.field("dataset")) > 1 else "model"
    rows = 0.2 * len(runs.variants)
    fig, (panels,) = style.grid(1, len(shown), 1.1 + rows, 0.6 + rows, sharey="" if len(shown) > 1 else "all")
    for axes, number in zip(panels, shown, strict=True):
        condition = runs.select(condition=number)
        methods = {variant: condition.select(variant=variant) for variant in condition.variants}
        order = sorted(methods, key=lambda variant: -methods[variant].interval("worst").mean)
        strips(axes, {variant: ends_of(methods[variant], "worst", Unit.of(runs)) for variant in order})
        floor = lowest(methods)
        for place, variant in enumerate(order):
            (mean,), _ = ends([methods[variant].interval("averaged")])
            if mean < floor:
                end = 100 * methods[variant].interval("worst").high
                axes.annotate(f"averaged model: {mean:.0f} %", (end, place), (8, 0), textcoords="offset points",
                              va="center", color="0.45", fontsize=style.small())  # fmt: skip
            else:
                axes.plot(mean, place, color="0.45", markeredgecolor="0.45", **AVERAGED)
        if REFERENCE in methods:
            axes.axvline(100 * methods[REFERENCE].interval("worst").mean, color="0.4", linewidth=0.6, zorder=0)
        named = SPOKEN.get(condition[0].run.config[apart], condition[0].run.config[apart])
        axes.set(xlabel="test accuracy (%)", title=style.verbatim(named) if len(shown) > 1 else "")
    handles = [
        Line2D(
            [], [], color=style.INK, marker="o", markersize=4, linestyle="none", label="worst worker (filled markers)"
        ),
        Line2D([], [], color="0.45", markeredgecolor="0.45", **AVERAGED, label="averaged model"),
    ]
    style.key(fig, handles, note=f"the vertical line marks {REFERENCE}'s worst worker" if own else "")
    return finish(fig, runs)


def lowest(methods: dict[str, Runs]) -> float:
    """Percent below which an averaged model would squeeze all others: below the lowest worker by more than the lowest
    and the highest of the methods are apart."""
    low, high = (
        100 * end(own.interval(c).mean for own in methods.values()) for end, c in ((min, "worst"), (max, "best"))
    )
    return 2 * low - high if np.isfinite(low) else -np.inf


if __name__ == "__main__":
    raise SystemExit(script("final_accuracy", draw))
