"""The worst worker's accuracy and its gain over D-PSGD, one line per row, for ``ablation`` and ``replication``."""

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.support.statistics import Interval
from experiments.report.paper import wording
from experiments.study.results import Results, Row, worst_worker
from figures import style
from figures.paper.common import add_caption, line_style, means_and_errors

LINE_HEIGHT = 0.18


def plot_interval(axes: Axes, position: int, row: Row, interval: Interval | None) -> None:
    mean, error = means_and_errors([interval])
    axes.errorbar(mean, [position], xerr=error, **line_style(row, linestyle="none", markersize=5))


def plot_gains(results: Results) -> Figure:
    # None stands for the heading of the group that follows it.
    lines: list[tuple[str, Row | None]] = []
    for rows in results.groups:
        lines += [(wording.group_name(results, rows[0]), None), *((row.label, row) for row in rows)]
    height = 0.6 + LINE_HEIGHT * len(lines)
    figure, ((accuracy_axes, gain_axes),) = style.grid(1, 2, height + 0.4, height, sharey="all")
    for position, (_, row) in enumerate(lines):
        if row is not None and row.runs:
            plot_interval(accuracy_axes, position, row, row.interval(worst_worker))
            plot_interval(gain_axes, position, row, results.gain(row, worst_worker))
        elif row is not None:
            where = accuracy_axes.get_yaxis_transform()
            accuracy_axes.text(
                0.5, position, "not recorded yet", transform=where, ha="center", va="center", color="0.45", fontsize=7
            )
    gain_axes.axvline(0, color="0.3", linewidth=0.7)
    accuracy_axes.set_xlabel("worst worker's test accuracy (%)")
    gain_axes.set_xlabel("gain over D-PSGD (points)")
    for axes in (accuracy_axes, gain_axes):
        axes.set_yticks(range(len(lines)), [style.verbatim(name) for name, _ in lines])
        axes.set_ylim(len(lines) - 0.4, -0.6)
        axes.yaxis.grid(False)
        axes.tick_params(axis="y", length=0)
        for position, (label, (_, row)) in enumerate(zip(axes.get_yticklabels(), lines, strict=True)):
            if row is None:
                label.set_fontweight("bold")
                axes.axhline(position, color="0.8", linewidth=0.6)
    baseline = "D-PSGD in the same block" if len(results.groups) > 1 else "D-PSGD"
    subject = f"The worst worker's test accuracy after the last epoch, and its gain over {baseline}."
    bars = "Bars are 95 % intervals, not corrected for multiple comparisons; gains are paired by seed."
    add_caption(figure, results, subject, bars)
    return figure
