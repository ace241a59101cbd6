"""Accuracy against traffic, and modelled time to the target on three links. python -m figures.extended.communication"""

from collections.abc import Sequence

import numpy as np
from matplotlib.axes import Axes

from aldsgd.graphs.links import Link
from aldsgd.records.runs import Run
from aldsgd.support.statistics import mean_interval
from experiments.report.links import BANDWIDTHS, first_reached, seconds_on
from experiments.report.runs import Experiment, Runs
from experiments.report.tables.communication import target_of
from experiments.shared.scales import TWICE
from figures import style
from figures.common import Figure, curves, ends, figure, finish, script, tested_on, told_apart, within_percent

#: What the comparison is about; the others are drawn thinner.
SHOWN = ("D-PSGD", "MATCHA", "all-reduce", "AL-DSGD, three graphs")


@figure("communication")
def draw(experiment: Experiment) -> Figure:
    shown = experiment.select(condition=0)  # the ring is in the table
    fig, (panels,) = style.grid(1, 2, 3.2, 2.6)
    named = traffic(panels[0], experiment, shown), times(panels[1], experiment, shown)
    for axes, ends_ in zip(panels, named, strict=True):
        style.name_ends(axes, ends_)
    notes = ["dotted: twice the epochs"] * bool(twice(experiment, shown))
    notes += [told] if (told := tested_on(entry.run for entry in experiment)) else []
    return finish(fig, experiment, note="; ".join(notes))


def megabytes(runs: Sequence[Run]) -> np.ndarray:
    """Sent by all workers until each test, mean over the runs."""
    return curves(runs, "logical_bytes").mean(axis=1).to_numpy() / 1e6


def twice(experiment: Experiment, shown: Runs) -> dict[str, Runs]:
    """The runs of twice the epochs, of methods that were run for once as many as well."""
    longer = experiment.under(TWICE)
    return {variant: longer.select(variant=variant) for variant in longer.variants if variant in shown.variants}


def traffic(axes: Axes, experiment: Experiment, shown: Runs) -> list[tuple[str, float, str]]:
    """Accuracy against the megabytes sent, of twice the epochs dotted, and the target; returns the names of curves."""
    methods = {variant: [entry.run for entry in shown.select(variant=variant)] for variant in shown.variants}
    longer = {name: [entry.run for entry in again] for name, again in twice(experiment, shown).items()}
    named = told_apart(axes, methods, SHOWN, megabytes)
    dotted = told_apart(axes, longer, SHOWN, megabytes, linestyle=":")
    target = 100 * target_of(experiment, shown.labels[0]) if shown else np.nan
    if np.isfinite(target):
        axes.axhline(target, color="0.4", linewidth=0.6)
        axes.annotate(f"target: {target:.1f} %", (0.98, target), (0, -2), xycoords=("axes fraction", "data"),
                      textcoords="offset points", ha="right", va="top", fontsize=style.small(),
                      color="0.4")  # fmt: skip
    axes.set(
        xlabel="sent by all workers (MB)", ylabel="mean worker's test accuracy (%)", title="accuracy against traffic"
    )
    within_percent(axes)
    return named + [(f"{name}, twice the epochs", end, color) for name, end, color in dotted]


def times(axes: Axes, experiment: Experiment, shown: Runs) -> list[tuple[str, float, str]]:
    """Modelled time until every seed reached the target, over the speed of the link; returns the names of curves."""
    named = []
    for variant in sorted(shown.variants, key=lambda variant: variant in SHOWN):
        own = shown.select(variant=variant)
        runs, target = [entry.run for entry in own], target_of(experiment, own[0].label)
        reached = [first_reached(run, target) for run in runs]
        if None in reached:
            continue
        links = [Link(50e-6, speed * 1e9 / 8) for speed in BANDWIDTHS]
        seconds = [mean_interval([seconds_on(run, link)[at] for run, at in zip(runs, reached, strict=True)])
                   for link in links]  # fmt: skip
        mean, half = ends(seconds, scale=1)
        look = style.look(variant)
        axes.errorbar(
            BANDWIDTHS, mean, half, **look._asdict(), linewidth=1.1 if variant in SHOWN else 0.7, elinewidth=0.8
        )
        named.append((variant, mean[-1], look.color))
    axes.set(
        xlabel="bandwidth (Gb/s), latency 50 us",
        ylabel="modelled time (s)",
        title="time until all seeds reach the target",
    )
    axes.set_xscale("log")
    axes.set_xticks(BANDWIDTHS, map(str, BANDWIDTHS))
    axes.set_xticks([], minor=True)
    axes.set_ylim(bottom=0)
    return named


if __name__ == "__main__":
    raise SystemExit(script("communication", draw))
