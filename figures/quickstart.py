"""The quickstart's figure: the worst worker, the price of accuracy, and how far the workers stand apart.

    python -m figures.quickstart

Reads the runs of ``experiments.quickstart``; writes ``quickstart.pdf`` and its PNG.
Lines are means over seeds, shades their 95 % Student-t intervals. torch is never imported.
"""

import sys
from functools import partial

import numpy as np
from matplotlib.axes import Axes

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.records.runs import Run
from experiments.report.runs import Experiment
from figures import style
from figures.common import Figure, band, curves, figure, script, title


def worst_against_epoch(axes: Axes, methods: dict[str, list[Run]]) -> None:
    axes.set_title("(a) the worst worker")
    style.epoch_axis(axes)
    style.error_axis(axes, "worst worker's test error (%)")
    for place, (label, runs) in enumerate(methods.items()):
        values = 100 * (1 - curves(runs, "worst_accuracy"))
        style.curve(axes, place, label, values.index, *band(values))


def mean_against_bytes(axes: Axes, methods: dict[str, list[Run]]) -> None:
    axes.set(title="(b) error against traffic", xlabel="sent by all workers (MB)", xscale="log")
    axes.xaxis.set_major_formatter("{x:g}")
    style.error_axis(axes, "mean worker's test error (%)")
    for place, (label, runs) in enumerate(methods.items()):
        values = 100 * (1 - curves(runs, "mean_accuracy"))
        megabytes = curves(runs, "logical_bytes").loc[values.index].mean(axis=1).to_numpy() / 1e6
        if megabytes[-1] > 0:
            style.curve(axes, place, label, megabytes, *band(values))
        else:
            # No place on a logarithmic axis: a level to compare with, where it ended.
            level, look, named = band(values)[0][-1], style.look(label), style.verbatim(label)
            axes.axhline(level, color=look.color, linestyle=look.linestyle)
            axes.text(0.03, 0.03, f"dotted: where\n{named}\n(0 MB) ended", transform=axes.transAxes, ha="left",
                      color=look.color, fontsize=style.small())  # fmt: skip


def consensus_against_epoch(axes: Axes, methods: dict[str, list[Run]]) -> None:
    style.epoch_axis(axes)
    axes.set(yscale="log", ylabel=r"consensus $\|X-JX\|^2/n$")
    absent = []
    for place, (label, runs) in enumerate(methods.items()):
        values = curves(runs, "consensus_distance")
        values = values[(values > 0).all(axis=1)]
        if values.empty:
            absent.append(style.verbatim(label))
            continue
        # Interval of the logarithm: on this axis it is as wide above as below, and never reaches zero.
        style.curve(axes, place, label, values.index, *(10**ends for ends in band(np.log10(values))))
    axes.set_title("(c) disagreement" + (f" ({', '.join(absent)}: 0)" if absent else ""))


@figure("quickstart", partial(Experiment, whole=True))
def draw(runs: Experiment) -> Figure:
    methods = {label: [entry.run for entry in runs.of(label)] for label in runs.labels}
    fig, (panels,) = style.grid(1, 3, 2.9, 1.8)
    for panel, axes in zip((worst_against_epoch, mean_against_bytes, consensus_against_epoch), panels, strict=True):
        panel(axes, methods)
    style.heading(fig, title(runs))
    style.legend(fig, list(methods))
    return fig


def main(arguments: list[str] | None = None) -> int:
    return script("quickstart", draw, arguments)


if __name__ == "__main__":
    sys.exit(main())
