"""The figure of a sweep's log: curves against one setting, or heat maps over two."""

from collections.abc import Sequence
from typing import Any

import numpy as np
import pandas as pd
from matplotlib import colormaps
from matplotlib.colors import CenteredNorm
from matplotlib.figure import Figure

from aldsgd.logs import over_seeds
from aldsgd.plots import palette, style
from aldsgd.plots.curves import plot_curves
from aldsgd.plots.panels import mark_diverged
from aldsgd.tables.curves import Quantity, one_row_per_run
from aldsgd.tables.paired import differences
from experiments.report.effect import describe_sweep
from experiments.study.sweep import value_text

#: The most comparisons that are drawn on a page, and in one column.
MOST, MOST_IN_COLUMN = 12, 3
#: Values that span this factor get a logarithmic axis.
LOG_SPAN = 20
#: A heat map with more columns has no room for numbers, and a curve with more points none for all its ticks.
MOST_LABELLED = 7
SOURCE = ["title", "quantity", "dataset", "comparison", "method", "setting", "seed", "worker", "diverged", "value"]
AXIS_NAMES = {
    "c1": "weight of the best neighbour, $w_N$",
    "c2": r"weight of the hub, $w_\tau$",
    "p1": r"pull to the best neighbour, $\lambda_N$",
    "p2": r"pull to the hub, $\lambda_\tau$",
    "lr": "learning rate",
    "dirichlet_alpha": r"Dirichlet $\alpha$",
}


def plot(log: pd.DataFrame) -> Figure:
    runs = one_row_per_run(log)
    quantity, shown = Quantity.of(runs["run"]), runs[~runs["hidden"]]
    is_map = len(runs["values"].iloc[0]) == 2 and runs["point"].max() > 1
    part, most = "series" if is_map else "group", MOST_IN_COLUMN if style.narrow() else MOST
    parts = shown[part].unique()
    figure = (_plot_heat_maps if is_map else _plot_curves)(runs[runs[part].isin(parts[:most])], quantity)
    style.caption(figure, f"{runs['title'].iloc[0]}.", first=True)
    if len(parts) > most:
        style.caption(figure, f"Only the first {most} of {len(parts)} comparisons are drawn; the table has all.")
    style.caption(figure, describe_sweep(log))
    return figure


def _effects(runs: pd.DataFrame, quantity: Quantity, worker: str) -> pd.DataFrame:
    """Return a worker's metric minus that at the default, in the unit that is shown."""
    effects = differences(runs[~runs["hidden"]], quantity.columns[worker], "default")
    unit = "points" if quantity.scale == 100 else quantity.name
    return effects.assign(value=quantity.scale * effects["value"], worker=worker, quantity=f"difference ({unit})")


def _axis_name(setting: str) -> str:
    return AXIS_NAMES.get(setting) or style.verbatim(setting)


def _order(value: Any) -> tuple[bool, Any]:
    """Sort numbers by size, and before words such as "none". No Dirichlet split is the limit of a large alpha."""
    is_number = isinstance(value, int | float)
    return not is_number, value if is_number else str(value)


def _is_logarithmic(numbers: Any) -> bool:
    return bool(0 < LOG_SPAN * numbers.min() <= numbers.max())


def _ticks(runs: pd.DataFrame) -> pd.DataFrame:
    """Return the place ``x`` and the ``tick`` of each setting. Words and close numbers are evenly spaced."""
    ticks = runs.sort_values("point").groupby("setting", sort=False).agg(values=("values", "first"))
    ticks["first"] = pd.Series([next(iter(values.values())) for values in ticks["values"]], ticks.index, dtype=object)
    if runs["point"].max() > 1:
        ticks = ticks.loc[sorted(ticks.index, key=lambda setting: _order(ticks["first"][setting]))]
    x = np.arange(len(ticks), dtype=float)
    if runs["point"].max() > 1 and not any(_order(value)[0] for value in ticks["first"]):
        numbers = ticks["first"].to_numpy(dtype=float)
        gaps = np.diff(np.log(numbers) if _is_logarithmic(numbers) else numbers)
        x = numbers if len(ticks) > MOST_LABELLED or (gaps >= 0.14 * gaps.sum()).all() else x
    borrowed = set(runs.loc[runs["borrowed"] & ~runs["hidden"], "setting"])
    labels = [
        "\n".join(["IID"] if values == {"dirichlet_alpha": None} else map(value_text, values.values()))
        + "\n(project's)" * (setting in borrowed)
        for setting, values in ticks["values"].items()
    ]
    return ticks.assign(x=x, tick=labels)


def _plot_curves(runs: pd.DataFrame, quantity: Quantity) -> Figure:
    """Draw each comparison's worst worker with its baseline, and the paired differences from the default."""
    reference, ticks = runs["reference"].iloc[0], _ticks(runs)
    levels = runs.assign(
        title=runs["group"].replace("", "Worst worker"),
        quantity=f"worst worker's {quantity.label}",
        worker="worst",
        baseline=None,
        value=quantity.scale * runs[quantity.columns["worst"]].mask(runs["diverged"]),
    )
    # Comparisons share one panel of differences, unless they have the same method.
    is_shared = runs[~runs["hidden"]].groupby("name")["group"].nunique().max() == 1
    parts = [levels]
    for worker in ("worst", "mean") if runs["group"].nunique() == 1 else ("worst",):
        effects = _effects(runs, quantity, worker)
        title = (
            f"{worker.capitalize()} worker minus {reference}"
            if is_shared
            else effects["group"] + f", minus {reference}"
        )
        parts.append(effects.assign(title=title, baseline=reference))
    values = pd.concat(parts, ignore_index=True)
    if not is_shared:
        values = values.iloc[pd.factorize(values["group"])[0].argsort(kind="stable")]
    # The ticks mark the project's runs of the other rows.
    borrowed = runs.loc[runs["hidden"] & runs["borrowed"], "name"]
    names = {name: name for name in runs["name"]} | {name: f"{name} (project's runs)" for name in borrowed}
    values = values.assign(method=values["name"].map(names), x=values["setting"].map(ticks["x"]))
    looks, varied = palette.looks(runs.sort_values("hidden", kind="stable"), "name"), set(runs["name"][~runs["hidden"]])
    figure = plot_curves(
        values[[*SOURCE, "baseline", "hidden", "x"]],
        {names[name]: look if name in varied else look._replace(marker="") for name, look in looks.items()},
        f"The final {quantity.name} of each comparison's methods, and the same minus {reference}, paired by seed.",
        columns=3 if is_shared and values["title"].nunique() != 4 else 2,
    )
    for axes, (_, own) in zip(figure.axes, values.groupby("title", sort=False), strict=True):
        if style.narrow() and axes is not figure.axes[0]:
            axes.sharex(figure.axes[0])
        if own["baseline"].notna().any():
            axes.axhline(0, color=style.INK, linewidth=0.7, zorder=1)
        axes.set_xscale("log" if _is_logarithmic(ticks["x"]) else "linear")
        axes.update_datalim([(x, 0) for x in ticks["x"]], updatey=False)  # also the values that have no point
        axes.margins(x=0.3 if len(ticks) == 2 else 0.12)
        if len(ticks) <= MOST_LABELLED:
            axes.set_xticks(ticks["x"], map(style.verbatim, ticks["tick"]))
            axes.set_xticks([], minor=True)
        axes.set_xlabel(", ".join(map(_axis_name, runs["values"].iloc[0])))
        mark_diverged(axes, own.loc[own["diverged"], "x"].unique())
    return figure


def _cell_text(cell: Any, reference: str, *, has_room: bool) -> str:
    def rounded(value: float, sign: str = "") -> str:
        return f"{round(value, 12):{sign}z.{'2g' if abs(value) < 10 else '0f'}}"

    if cell.diverged or cell.method == cell.default:
        return "diverged" if cell.diverged else reference
    return (rounded(cell.mean, "+") + f"\n± {rounded(cell.half_width)}" * (cell.seeds > 1)) * has_room


def _plot_heat_maps(runs: pd.DataFrame, quantity: Quantity) -> Figure:
    """Draw each row's difference from the default, which itself may lie outside the grid."""
    names, reference, count = list(runs["values"].iloc[0]), runs["reference"].iloc[0], runs["series"].nunique()
    workers: Sequence[str] = ("worst",) if style.narrow() and count > 1 else ("worst", "mean")
    values = pd.concat([_effects(runs, quantity, worker) for worker in workers]).query("point > 0")
    values["title"] = values["series"] + ", " + values["worker"] + " worker"
    ticks = [sorted({own[name] for own in runs.loc[runs["point"] > 0, "values"]}, key=_order) for name in names]
    for side, name, own in zip(("row", "column"), names, ticks, strict=True):
        values[side] = [own.index(each[name]) for each in values["values"]]
    cells = over_seeds(values, "value", ["series", "worker", "title", "method", "default", "row", "column"])
    norm = CenteredNorm(halfrange=float(np.nan_to_num(cells["mean"].abs().max())) or 1)
    colours = colormaps["RdBu" if quantity.higher_is_better else "RdBu_r"].with_extremes(bad="0.85")
    height = 0.9 + 0.35 * min(len(ticks[0]), MOST_LABELLED)
    figure, grid = style.grid(count, len(workers), 0.5 + height * count, min(height + 0.3, 3.9 / max(2, count)))
    titles = [f"{name}, {worker} worker" for name in runs["series"].unique() for worker in workers]
    panels = dict(zip(titles, grid.flat, strict=True))
    for title, axes in panels.items():
        means = np.full([*map(len, ticks)], np.nan)
        for cell in cells[cells["title"] == title].itertuples():
            means[cell.row, cell.column] = cell.mean
            text = _cell_text(cell, reference, has_room=len(ticks[1]) <= MOST_LABELLED)
            colour = "white" if abs(cell.mean) > 0.6 * norm.halfrange else "black"
            axes.text(cell.column, cell.row, text, ha="center", va="center", color=colour, fontsize=style.small())
        image = axes.imshow(means, cmap=colours, norm=norm, origin="lower", aspect="auto")
        for axis, name, own in zip((axes.yaxis, axes.xaxis), names, ticks, strict=True):
            axis.set_ticks(range(len(own)), map(value_text, own))
            axis.set_label_text(_axis_name(name))
        axes.set_title(style.verbatim(title.replace(": ", ":\n", 1)))
        axes.grid(False)
    style.letter_panels(figure)
    source = values.assign(method=values["name"], title=values["title"].map(panels).map(style.panel_letter))[SOURCE]
    label = f"{quantity.name} minus {reference}{' (points)' * (quantity.scale == 100)}"
    figure.colorbar(image, ax=[*panels.values()], location="bottom", label=style.verbatim(label), aspect=50)
    subject = f"The {quantity.name} after the last epoch minus the {reference}, paired by seed."
    return style.describe(figure, source.rename(columns={"title": "panel"}), subject)
