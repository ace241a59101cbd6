"""Accuracy of the runs with the paper's network against epochs and bytes."""

import pandas as pd
from matplotlib.artist import Artist
from matplotlib.figure import Figure

from aldsgd.plots import source_data
from experiments.report.paper import wording
from experiments.report.paper.communication import target_accuracy
from experiments.report.paper.convergence import mean_accuracy
from experiments.report.paper.full_size_curves import Levels, describe_levels, require_levels
from figures import style
from figures.common import figure
from figures.paper.common import ACCURACY, REFERENCE, finish_panels, lag_note, line_style, record_curve

SUBJECT = (
    "The mean test accuracy of 8 workers, averaged over the seeds, against epochs (top) and against the bytes that "
    "they have sent in total (bottom); the 53.8 % graphs have fewer edges than the 100 % graphs. "
    "The baseline follows the D-PSGD schedule of "
    "the authors' code, and the control is AL-DSGD without its leaders. The learning rate drops at epochs 100 and 150."
)


@figure("full_size_curves", lambda results, _: require_levels(results))
def draw(levels: Levels) -> Figure:
    drawing, panels = style.grid(2, len(levels), 5.0, 2.0, across=len(levels), sharex="row", sharey="all")
    handles: dict[str, Artist] = {}
    for (by_epoch, by_bytes), (level, rows) in zip(panels.T, levels.items(), strict=True):
        target = 100 * target_accuracy(rows[0])
        for axes, column, unit in ((by_epoch, "epoch", 1), (by_bytes, "logical_bytes", 1e9)):
            for index, row in enumerate(rows):
                curves = [run.curve[["epoch", "logical_bytes", "mean_accuracy"]] for run in row.runs.values()]
                curve = pd.concat(curves).groupby("epoch", as_index=False).mean()
                look = line_style(row) | {"linewidth": 1.0, "markersize": 3.5, "markevery": (2 * index, 8)}
                (line,) = axes.plot(
                    curve[column] / unit, 100 * curve["mean_accuracy"], **look, label=wording.name_of(row)
                )
                handles[row.label] = line
                epochs = curve["epoch"].tolist()
                record_curve(axes, row, mean_accuracy, epochs, scale=100, quantity=ACCURACY, worker="mean", level=level)
            target_line = axes.axhline(target, label="target", **REFERENCE)
            source_data.record(axes, [{"quantity": "target accuracy (%)", "value": target}])
            axes.set(title=f"{level} graphs, target {target:.1f} %", ylabel=f"mean {ACCURACY}")
        style.epoch_axis(by_epoch)
        by_bytes.set(xlabel="sent (GB)", xscale="log")
    style.key(drawing, [*handles.values(), target_line], columns=4, handlelength=3)
    style.caption(drawing, f"{SUBJECT} {lag_note(rows[0].config)} {describe_levels(levels)}")
    return finish_panels(drawing)
