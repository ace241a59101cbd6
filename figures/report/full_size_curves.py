"""Accuracy of the runs with the paper's network against epochs and bytes."""

import pandas as pd
import seaborn as sns
from matplotlib.figure import Figure

from aldsgd.logs import describe_diverged
from aldsgd.plots import palette, panels, seeds, style
from experiments.report.paper.full_size_curves import describe_curves, shown_curves
from figures.common import figure

SUBJECT = (
    "The mean test accuracy of 8 workers, averaged over the seeds, against epochs (top) and against the bytes that "
    "they have sent in total (bottom); the 53.8 % graphs have fewer edges than the 100 % graphs. "
    "The baseline follows the D-PSGD schedule of "
    "the authors' code, and the control is AL-DSGD without its leaders. The learning rate drops at epochs 100 and 150."
)


@figure("full_size_curves", lambda results, _: shown_curves(results))
def draw(points: pd.DataFrame) -> Figure:
    curve = ["level", "method", "epoch"]
    frame = points[[*curve, "seed"]].assign(value=100 * points["mean"], gigabytes_sent=points["logical_bytes"] / 1e9)
    drawn = seeds.complete(frame, curve).groupby(curve, as_index=False, sort=False).mean()
    targets, looks = 100 * points.groupby("level", sort=False)["target"].first(), palette.looks(points)
    drawing, grid = style.grid(2, len(targets), 5.0, 1.95, across=len(targets), sharex="row", sharey="all")
    for (by_epoch, by_bytes), (level, target) in zip(grid.T, targets.items(), strict=True):
        for axes, x in ((by_epoch, "epoch"), (by_bytes, "gigabytes_sent")):
            sns.lineplot(drawn[drawn["level"] == level], x=x, y="value", **palette.semantics(looks), ax=axes)
            panels.thin_markers(axes)
            target_line = axes.axhline(target, label="target", color="0.2", linewidth=0.7, zorder=1)
            title = f"{level} graphs" + f", target {target:.1f} %" * pd.notna(target)
            axes.set(title=title, ylabel="mean test accuracy (%)")
        style.epoch_axis(by_epoch)
        by_bytes.set(xlabel="sent (GB)", xscale="log")
    style.key(drawing, [*seeds.handles(looks, points), target_line], handlelength=3)
    style.letter_panels(drawing)
    notes = panels.explain_lag(points), describe_curves(points), describe_diverged(points)
    return style.describe(drawing, frame, SUBJECT, *notes)
