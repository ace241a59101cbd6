"""The figure of a sweep: curves against one setting, or heat maps over two."""

import math
from collections.abc import Mapping, Sequence
from itertools import cycle
from pathlib import Path
from typing import Any

import numpy as np
from matplotlib import colormaps
from matplotlib.axes import Axes
from matplotlib.colors import TABLEAU_COLORS, CenteredNorm
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.transforms import ScaledTranslation

from aldsgd.plots import source_data
from aldsgd.support.statistics import Interval
from experiments.report.paper import effect as text
from experiments.study.measures import VALUES
from experiments.study.results import Row
from experiments.study.sweep import Outcome, Series, Sweep
from figures import style
from figures.paper.common import finish_panels, look_of, paper_sheet, source_rows
from figures.style import ends

MAX_PANEL_ROWS = 12
_PANEL_HEIGHT = 1.75
#: A figure for one column has at most so many panels, and they share so many inches. The rest is for the legend.
_MOST_IN_COLUMN, _COLUMN_PANELS_HEIGHT = 6, style.COLUMN_HEIGHT - 0.6
#: Values that span this factor get a logarithmic axis.
_LOG_SPAN = 20
#: Curves stand this many points apart, so that their intervals do not hide each other.
_DODGE = 4
#: A heat map with more columns has no room for numbers, and a curve with more points none for all its ticks.
_MAX_LABELLED = 7
_AXIS_NAMES = {
    "c1": "$w_N$",
    "c2": r"$w_\tau$",
    "p1": r"$\lambda_N$",
    "p2": r"$\lambda_\tau$",
    "lr": "learning rate",
    "dirichlet_alpha": r"Dirichlet $\alpha$",
}


def _record(axes: Axes, sweep: Sweep, outcome: Outcome, worker: str, minus: Row | None = None) -> None:
    """Keep the plotted values of each seed for the source data."""
    unit, measure = text.unit_of(sweep), VALUES[worker]
    values, quantity = outcome.row.values(measure), f"{unit.on} {unit.metric}"
    if minus is not None:
        name = "base algorithm" if minus is outcome.baseline else text.reference_name(sweep)
        subtracted, quantity = minus.values(measure), f"{quantity} minus {name}"
        values = {seed: value - subtracted[seed] for seed, value in values.items() if seed in subtracted}
    columns = {"worker": worker, "quantity": quantity, "setting": text.values_text(outcome.values)}
    source_data.record(axes, source_rows(outcome.row, values, scale=unit.scale, **columns))


def _effects(axes: Axes, sweep: Sweep, series: Series, worker: str) -> list[Interval | None]:
    """Return each outcome minus the default, which is zero at the default itself, and record them."""
    effects = []
    for outcome in series.outcomes:
        effect = series.effect(outcome, VALUES[worker])
        if series.is_default(outcome) and not outcome.diverged_seeds:
            effect = Interval(0.0, 0.0, len(outcome.row.runs))
        if effect is not None:
            _record(axes, sweep, outcome, worker, minus=series.default.row)
        effects.append(effect)
    return effects


def _gains(axes: Axes, sweep: Sweep, series: Series) -> list[Interval | None]:
    """Return the worst worker's gain over the base algorithm at each outcome, and record them."""
    gains = [text.gain_over_baseline(outcome, "worst") for outcome in series.outcomes]
    for outcome, gain in zip(series.outcomes, gains, strict=True):
        if gain is not None:
            _record(axes, sweep, outcome, "worst", minus=outcome.baseline)
    return gains


def _has_gains(sweep: Sweep) -> bool:
    return any(series.default.baseline for series in sweep.series)


def _levels(axes: Axes, sweep: Sweep, outcomes: Sequence[Outcome]) -> list[Interval | None]:
    """Return the worst worker's metric of each outcome that has not diverged, and record them."""
    for outcome in outcomes:
        if not outcome.diverged_seeds:
            _record(axes, sweep, outcome, "worst")
    return [None if each.diverged_seeds else each.row.interval(VALUES["worst"]) for each in outcomes]


def _axis_name(setting: str) -> str:
    return _AXIS_NAMES.get(setting) or style.verbatim(setting)


def _tick_label(values: Mapping[str, Any]) -> str:
    return style.verbatim("\n".join("IID" if _is_iid(values) else text.value_text(each) for each in values.values()))


def _is_iid(values: Mapping[str, Any]) -> bool:
    """Return whether a point has no Dirichlet split, which is the limit of a large alpha."""
    return values == {"dirichlet_alpha": None}


def _lay_out_axis(sweep: Sweep) -> tuple[dict[str, float], bool]:
    """Return the position of each value by its label, and whether the axis is logarithmic.

    A default that is no number, such as the IID split beside values of alpha, makes the axis one of categories.
    """
    ordered = [point.values for point in (sweep.default, *sweep.points)]
    if any(map(_is_iid, ordered)):
        ordered.sort(key=lambda values: values["dirichlet_alpha"] or np.inf)
    points = {_tick_label(values): [*values.values()] for values in ordered}
    if len(sweep.points) == 1 or not all(isinstance(values[0], int | float) for values in points.values()):
        return {label: float(index) for index, label in enumerate(points)}, False
    numbers = {label: float(values[0]) for label, values in points.items()}
    return numbers, 0 < _LOG_SPAN * min(numbers.values()) <= max(numbers.values())


def _looks(rows: Sequence[Row]) -> dict[str, dict[str, Any]]:
    """Return each method's colour and marker. Rows that share a colour elsewhere, as in the ablation, get their own."""
    looks: dict[str, dict[str, Any]] = {}
    spare = cycle(TABLEAU_COLORS)
    for row in rows:
        if (name := text.method_name(row)) not in looks:
            look = look_of(row)
            is_taken = any(other["color"] == look.color for other in looks.values())
            looks[name] = {"color": next(spare) if is_taken else look.color, "marker": look.marker, "markersize": 4}
    return looks


def _plot_curve(
    axes: Axes, x: Sequence[float], intervals: Sequence[Interval | None], *, scale: float, shift: float, **look: Any
) -> None:
    order = np.argsort(x)
    mean, error = ends(intervals, scale=scale)
    drawn = axes.errorbar(np.array(x)[order], mean[order], error[order], linewidth=1, elinewidth=0.8, **look)
    # Afterwards, so that the limits of the axis follow from the data alone.
    for artist in drawn.get_children():
        artist.set_transform(axes.transData + ScaledTranslation(shift / 72, 0, axes.figure.dpi_scale_trans))


def _quantities(sweep: Sweep, num_blocks: int) -> list[str]:
    """Return what the panels of a comparison show: the "level", the "gain", and the effects on "worst" and "mean"."""
    if style.narrow() and num_blocks > 1:
        return ["worst"]
    return ["level", "gain", "worst"] if _has_gains(sweep) else ["level", "worst", "mean"]


def _intervals(axes: Axes, sweep: Sweep, series: Series, quantity: str) -> list[Interval | None]:
    if quantity == "level":
        return _levels(axes, sweep, series.outcomes)
    return _gains(axes, sweep, series) if quantity == "gain" else _effects(axes, sweep, series, quantity)


def _quantity_name(sweep: Sweep, quantity: str) -> str:
    unit = text.unit_of(sweep)
    if quantity == "level":
        return f"worst worker, {unit.metric}{' (%)' if unit.scale == 100 else ''}"
    name = "worst worker's gain" if quantity == "gain" else f"{quantity} worker minus {text.reference_name(sweep)}"
    return f"{name}{' (points)' if unit.scale == 100 else ''}"


def _plot_block(
    panels: Mapping[str, Axes], sweep: Sweep, block: Sequence[Series], looks: Mapping[str, Mapping[str, Any]]
) -> None:
    """Draw the series of one comparison into the panel of each quantity."""
    (positions, _), scale = _lay_out_axis(sweep), text.unit_of(sweep).scale
    baselines = {}
    for index, series in enumerate(block):
        x = [positions[_tick_label(outcome.values)] for outcome in series.outcomes]
        look = {"scale": scale, "shift": _DODGE * (index - (len(block) - 1) / 2)}
        look |= looks[text.method_name(series.default.row)]
        for quantity, axes in panels.items():
            _plot_curve(axes, x, _intervals(axes, sweep, series, quantity), **look)
        if series.default.baseline is not None and "level" in panels:
            outcomes = [each._replace(row=each.baseline) for each in series.outcomes if each.baseline]
            baselines[text.method_name(series.default.baseline)] = outcomes
    for index, (name, outcomes) in enumerate(baselines.items()):
        x = [positions[_tick_label(outcome.values)] for outcome in outcomes]
        axes = panels["level"]
        means = [level and Interval(level.mean, np.nan, level.n) for level in _levels(axes, sweep, outcomes)]
        dashes = 4 * index, (4, 4)  # the dashes of two equal baselines alternate
        _plot_curve(axes, x, means, scale=scale, shift=0, color=looks[name]["color"], linestyle=dashes)
    diverged = {_tick_label(each.values) for series in block for each in series.outcomes if each.diverged_seeds}
    for axes in panels.values():
        for label in sorted(diverged):
            place = {"transform": axes.get_xaxis_transform(), "ha": "center", "va": "bottom", "rotation": 90}
            axes.text(positions[label], 0.03, "diverged", color=style.ALERT, fontsize=style.small(), **place)


def _label_axis(axes: Axes, sweep: Sweep) -> None:
    positions, is_log = _lay_out_axis(sweep)
    borrowed = {_tick_label(each.values) for series in sweep.series for each in series.outcomes if each.row.borrowed}
    labels = [f"{label}\n(project's)" if label in borrowed else label for label in positions]
    axes.set_xscale("log" if is_log else "linear")
    # The limits include the values that diverged, which have no point.
    axes.update_datalim([(x, 0) for x in positions.values()], updatey=False)
    axes.margins(x=0.3 if len(positions) == 2 else 0.1)
    if len(positions) <= _MAX_LABELLED or borrowed:
        axes.set_xticks(list(positions.values()), labels)
        axes.set_xticks([], minor=True)
    axes.set_xlabel(", ".join(map(_axis_name, sweep.names)))


def _make_panels(rows: int, columns: int, height: float, each: float) -> tuple[Figure, np.ndarray]:
    """Return ``style.grid``. In one column, the panels share a horizontal axis and at most half a page."""
    across = 1 if rows * columns <= 3 else 2
    each = min(each, _COLUMN_PANELS_HEIGHT / math.ceil(rows * columns / across))
    return style.grid(rows, columns, height, each, across=across, sharex="all" if style.narrow() else "")


def _plot_curves(sweep: Sweep, blocks: Mapping[str, Sequence[Series]]) -> Figure:
    unit, quantities = text.unit_of(sweep), _quantities(sweep, len(blocks))
    all_series = [series for block in blocks.values() for series in block]
    rows = [series.default.row for series in all_series]
    baselines = [series.default.baseline for series in all_series if series.default.baseline and "level" in quantities]
    looks = _looks([*rows, *baselines])
    figure, panels = _make_panels(len(blocks), len(quantities), 0.7 + _PANEL_HEIGHT * len(blocks), _PANEL_HEIGHT)
    for (name, block), own in zip(blocks.items(), panels, strict=True):
        by_quantity = dict(zip(quantities, own, strict=True))
        _plot_block(by_quantity, sweep, block, looks)
        own[0].set_title(style.verbatim(name))
        for quantity, axes in by_quantity.items():
            if quantity != "level":
                axes.axhline(0, color=style.INK, linewidth=0.7, zorder=1)
            axes.set_ylabel(_quantity_name(sweep, quantity))
            _label_axis(axes, sweep)
    entries = {text.method_name(row): looks[text.method_name(row)] for row in rows}
    for row in baselines:
        label = text.method_name(row) + (" (project's runs)" if row.borrowed else "")
        entries.setdefault(label, {"color": looks[text.method_name(row)]["color"], "linestyle": "--"})
    style.key(figure, [Line2D([], [], label=style.verbatim(name), **look) for name, look in entries.items()], 3)
    dashed = ", with its base algorithm dashed. A gain is over that algorithm" if baselines else ""
    style.caption(
        figure,
        f"For each comparison, the worst worker's {unit.on} {unit.metric} after the last epoch{dashed}. Differences "
        "are paired by seed.",
    )
    return finish_panels(figure)


def _plot_heat_map(axes: Axes, sweep: Sweep, series: Series, worker: str, norm: CenteredNorm) -> None:
    unit = text.unit_of(sweep)
    down, across = (sorted({point.values[name] for point in sweep.points}, key=_order) for name in sweep.names)
    grid = np.full((len(down), len(across)), np.nan)
    colours = colormaps["RdBu" if unit.higher_is_better else "RdBu_r"].with_extremes(bad="0.85")
    for outcome, effect in zip(series.outcomes, _effects(axes, sweep, series, worker), strict=True):
        if outcome not in series.changed:
            continue  # the default lies outside the grid
        row, column = (
            values.index(value) for values, value in zip((down, across), outcome.values.values(), strict=True)
        )
        label = "diverged" if outcome.diverged_seeds else sweep.reference if series.is_default(outcome) else ""
        if effect is not None:
            grid[row, column] = unit.scale * effect.mean
            spread = f"\n± {_rounded(unit.scale * effect.half_width)}" if effect.n > 1 else ""
            label = label or (f"{_rounded(grid[row, column], '+')}{spread}" if len(across) <= _MAX_LABELLED else "")
        colour = "white" if abs(grid[row, column]) > 0.6 * norm.halfrange else "black"
        axes.text(column, row, label, ha="center", va="center", color=colour, fontsize=style.small())
    axes.imshow(grid, cmap=colours, norm=norm, origin="lower", aspect="auto")
    axes.set_yticks(range(len(down)), map(text.value_text, down))
    axes.set_xticks(range(len(across)), map(text.value_text, across))
    axes.set(ylabel=_axis_name(sweep.names[0]), xlabel=_axis_name(sweep.names[1]))
    name = ": ".join(filter(None, (text.block_name(sweep, series), text.method_name(series.default.row))))
    axes.set_title(style.verbatim(f"{name}, {worker} worker"))
    axes.grid(False)


def _rounded(value: float, sign: str = "") -> str:
    return f"{round(value, 12):{sign}z.{'2g' if abs(value) < 10 else '0f'}}"


def _order(value: Any) -> tuple[bool, Any]:
    """Sort numbers by size, after words such as "none"."""
    is_number = isinstance(value, int | float)
    return is_number, value if is_number else str(value)


def _plot_heat_maps(sweep: Sweep, shown: Sequence[Series]) -> Figure:
    unit, reference = text.unit_of(sweep), text.reference_name(sweep)
    effects = [
        series.effect(outcome, VALUES[worker])
        for series in shown
        for outcome in series.changed
        for worker in text.WORKERS
    ]
    largest = max((unit.scale * abs(effect.mean) for effect in effects if effect), default=0)
    norm = CenteredNorm(halfrange=largest or 1)
    num_rows = len({text.value_text(point.values[sweep.names[0]]) for point in sweep.points})
    height = 0.9 + 0.35 * min(num_rows, _MAX_LABELLED)
    workers = ("worst",) if style.narrow() and len(shown) > 1 else ("worst", "mean")
    figure, panels = _make_panels(len(shown), len(workers), 0.5 + height * len(shown), height + 0.3)
    for series, own in zip(shown, panels, strict=True):
        for axes, worker in zip(own, workers, strict=True):
            _plot_heat_map(axes, sweep, series, worker, norm)
    source_data.letter_panels(figure)
    label = f"{unit.metric} minus {reference}{' (points)' if unit.scale == 100 else ''}"
    figure.colorbar(panels[0, 0].images[0], ax=panels.ravel().tolist(), location="bottom", label=label, aspect=50)
    style.caption(figure, f"The {unit.on} {unit.metric} after the last epoch minus the {reference}, paired by seed.")
    return figure


def plot_effect(sweep: Sweep) -> Figure:
    """Return the figure of a sweep that has at least one series."""
    blocks: dict[str, list[Series]] = {}
    for series in sweep.series:
        blocks.setdefault(text.block_name(sweep, series), []).append(series)
    most = _MOST_IN_COLUMN if style.narrow() else MAX_PANEL_ROWS
    if len(sweep.names) == 2 and len(sweep.points) > 1:
        figure, count = _plot_heat_maps(sweep, sweep.series[:most]), len(sweep.series)
    else:
        figure, count = _plot_curves(sweep, dict(list(blocks.items())[:most])), len(blocks)
    style.heading(figure, text.title_of(sweep))
    if count > most:
        style.caption(figure, f"Only the first {most} of {count} comparisons are drawn; the table has all.")
    style.caption(figure, text.describe_sweep(sweep))
    return figure


def save_effect(sweep: Sweep, stem: Path, width: float = style.PAGE_WIDTH) -> list[Path]:
    """Write the figure as ``style.save`` does, and return the files."""
    with paper_sheet(sweep.default.results, width):
        return style.save(plot_effect(sweep), stem)
