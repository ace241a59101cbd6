"""Curves of any recorded runs against epochs, bytes or modelled time; drawn by ``compare``."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np

from aldsgd.support.statistics import Interval, mean_interval
from experiments.report.cells import Unit
from experiments.report.comparison import (
    AXES,
    UNITS,
    Selection,
    columns_of,
    distinct,
    graph_letters,
    samples_of,
    setting,
)
from figures import source_data, style
from figures.common import diverged, ends, measured, tested_on


def draw_comparison(
    selections: Sequence[Selection], out: Path, axis: str = "epochs", metric: str | None = None,
    width: float = style.PAGE_WIDTH,
) -> list[Path]:  # fmt: skip
    """Draw ``compare.pdf`` and ``.png`` into ``out``; returns the files written."""
    selections = distinct(selections)
    columns = columns_of(selections, metric)
    unit, names = Unit(columns[0].partition("_")[2]), [selection.name for selection in selections]
    looks, last = style.looks(names, {selection.name: selection.first.config for selection in selections}), []
    with style.sheet(width):
        fig, (panels,) = style.grid(1, len(columns), 3.0, 1.8, sharex="all", sharey="all")
        for axes, column in zip(panels, columns, strict=True):
            for place, selection in enumerate(selections):
                x, intervals = points(selection, column, axis)
                source_data.record(axes, source_rows(selection, column, axis, x))
                mean, half = ends(intervals, unit.scale)
                low, high = mean - half, mean + half
                if unit.scale == 100:  # an interval over two seeds may be far wider than what an accuracy can be
                    low, high = np.clip(low, 0, 100), np.clip(high, 0, 100)
                style.curve(axes, place, selection.name, x, mean, low, high, len(selections),
                            **looks[selection.name]._asdict())  # fmt: skip
                last += [(selection.name, mean[-1])] if len(mean) else []
            shown = column.partition("_")[0]
            axes.set(title="averaged model" if shown == "averaged" else f"{shown} worker", xlabel=UNITS[axis],
                     ylabel=measured(unit, samples_of(selections)))  # fmt: skip
            if axis == "epochs":
                style.epoch_axis(axes)
        told = tested_on(run for selection in selections for run in selection.runs.values()), diverged(last)
        several = any(len(selection.runs) > 1 for selection in selections)
        drawn = "mean and 95\xa0% interval" if several else "one run each, no interval"
        style.heading(fig, f"{style.verbatim(setting(selections))}: {drawn}")
        style.legend(fig, names, note="; ".join(filter(None, told)), shown=looks.__getitem__)
        source_data.letter_panels(fig)
        return style.save(fig, out / "compare")


def points(selection: Selection, column: str, axis: str) -> tuple[np.ndarray, list[Interval]]:
    """Where some run's curve was tested, as far as every curve goes, and the mean of all curves there; between two
    tests of a curve on the line that joins them."""
    curves = [(AXES[axis](run.curve), run.curve[column]) for run in selection.runs.values()]
    x = np.unique(np.concatenate([along for along, _ in curves]))
    x = x[x <= min(along[-1] for along, _ in curves)]
    return x, [mean_interval([float(np.interp(at, *curve, left=np.nan)) for curve in curves]) for at in x]


def source_rows(selection: Selection, column: str, axis: str, x: np.ndarray) -> list[dict]:
    """Return each seed's values at the points of a curve."""
    worker, _, metric = column.partition("_")
    config, unit = selection.first.config, Unit(metric)
    described = {
        "quantity": measured(unit, samples_of([selection])),
        "dataset": config.get("dataset"),
        "method": selection.name,
        "graphs": graph_letters(config),
        "worker": worker,
    }
    along = {"epochs": "epoch", "bytes": "bytes_sent", "time": "modelled_seconds"}[axis]
    return [
        described | {"seed": seed, along: at, "value": unit.scale * value}
        for seed, run in selection.runs.items()
        for at, value in zip(x, np.interp(x, AXES[axis](run.curve), run.curve[column], left=np.nan), strict=True)
    ]
