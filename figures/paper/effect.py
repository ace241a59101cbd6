"""What a changed setting did: the accuracy with the default and the changed value, and their paired difference."""

from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from experiments.report.paper import wording
from experiments.report.paper.effect import TITLE, Effect, compared_rows, describe_change, effect_blocks
from experiments.study.results import MEASURES, Results, Row, worst_worker
from figures import style
from figures.paper.common import (
    ACCURACY,
    add_caption,
    explain_comparisons,
    finish_panels,
    look_of,
    paper_sheet,
    record_accuracy,
    record_gain,
)
from figures.paper.gains import FILLED, MARKER, OPEN, name_lines, plot_interval

_LINE_HEIGHT = 0.3
#: The vertical distance of the two markers of a line from its centre.
_OFFSET = 0.16
_WORKER_MARKERS = {"worst": "D", "mean": "s"}


def _plot_line(accuracies: Axes, differences: Axes, position: int, effect: Effect, values: tuple[str, str]) -> None:
    color = look_of(effect.changed).color
    look = {"color": color, "markeredgecolor": color, "markerfacecolor": color}
    sides = (effect.default, -_OFFSET, "white"), (effect.changed, _OFFSET, color)
    for (row, offset, face), setting in zip(sides, values, strict=True):
        marker = look | {"marker": "o", "markerfacecolor": face}
        plot_interval(accuracies, position + offset, row, row.interval(worst_worker), marker)
        record_accuracy(accuracies, row, worst_worker, worker="worst", setting=setting)
    for (name, shape), offset in zip(_WORKER_MARKERS.items(), (-_OFFSET, _OFFSET), strict=True):
        difference = effect.changed.minus(effect.default, MEASURES[name])
        plot_interval(differences, position + offset, effect.changed, difference, look | {"marker": shape})
        record_gain(differences, effect.changed, effect.default, MEASURES[name], worker=name, setting=values[1])


def _plot_effect(changed: Results, defaults: Results) -> Figure:
    """Draw one line per row that the change affects. There must be at least one."""
    blocks = effect_blocks(changed, defaults)
    effects = [effect for block in blocks.values() for effect in block]
    values = default_values, changed_values = describe_change(effects)
    height = 0.9 + _LINE_HEIGHT * (len(blocks) + len(effects))
    figure, ((accuracies, differences),) = style.grid(1, 2, height + 0.4, height, sharey="all")
    lines: list[tuple[str, Row | None]] = []
    for name, block in blocks.items():
        lines.append((name, None))
        for effect in block:
            _plot_line(accuracies, differences, len(lines), effect, values)
            lines.append((wording.name_of(effect.changed), effect.changed))
    differences.axvline(0, color="0.3", linewidth=0.7, zorder=1)
    accuracies.set(title="Worst worker", xlabel=ACCURACY)
    differences.set(title="Changed minus default", xlabel="percentage points")
    for axes in (accuracies, differences):
        name_lines(axes, lines)
    looks = {f"{default_values} (default)": OPEN, changed_values: FILLED}
    looks |= {f"{name} worker": FILLED | {"marker": shape} for name, shape in _WORKER_MARKERS.items()}
    style.key(figure, [Line2D([], [], label=style.verbatim(label), **look, **MARKER) for label, look in looks.items()])
    subject = (
        f"{TITLE} from {default_values} to {changed_values}. (a) The worst worker's test accuracy after the last "
        "epoch. (b) The difference for the worst and the mean worker, paired by seed."
    )
    compared = compared_rows(changed, effects)
    add_caption(figure, compared, subject, explain_comparisons(compared))
    return finish_panels(figure)


def save_effect(changed: Results, defaults: Results, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Write the figure as ``style.save`` does, and return the files."""
    with paper_sheet(changed, width):
        return style.save(_plot_effect(changed, defaults), stem)
