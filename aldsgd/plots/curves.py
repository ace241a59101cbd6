"""The curves of several methods in one figure: their looks, their values over the seeds, and notes on them."""

from collections.abc import Iterable, Mapping, Sequence

import numpy as np
from matplotlib.axes import Axes

from aldsgd.plots import source_data, style
from aldsgd.plots.looks import SPARE, Look, looks
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.tables.curves import Quantity, curve
from aldsgd.tables.headings import MODELS
from aldsgd.tables.words import graph_letters, without_folder

#: Of more curves than this, only so many have a colour and a name. The others are grey, and none has an interval.
MOST_LOOKS = len(SPARE)


def curve_looks(
    labels: Sequence[str], configs: Mapping[str, Mapping] | None = None, most_looks: int = MOST_LOOKS
) -> tuple[dict[str, Look], dict[str, Look]]:
    """Return the look of each curve, and that of each entry of the legend."""
    named = [labels[i] for i in np.linspace(0, len(labels) - 1, min(len(labels), most_looks)).round().astype(int)]
    own, grey = looks(named, configs), Look(style.ASIDE, ".", "-", 2)
    if len({look.color for look in own.values()}) < len(own) <= len(SPARE):  # related methods share a colour
        own = {label: own[label]._replace(color=color) for label, color in zip(named, SPARE, strict=False)}
    others = {amount(len(labels) - len(named), "other run"): grey} if len(named) < len(labels) else {}
    return dict.fromkeys(labels, grey) | own, own | others


def aligned_curves(runs: Mapping[int, Run], column: str, axis: str) -> tuple[np.ndarray, np.ndarray]:
    """Return the points at which some seed was evaluated, as far as all seeds go, and each seed's values there."""
    curves = [curve(run, column, axis) for run in runs.values()]
    x = np.unique(np.concatenate([costs for costs, _ in curves]))
    start, end = max(costs[0] for costs, _ in curves), min(costs[-1] for costs, _ in curves)
    x = x[(start <= x) & (x <= end)] if start <= end else x[:1]
    return x, np.array([np.interp(x, costs, values, left=np.nan) for costs, values in curves])


def record_source(
    axes: Axes,
    label: str,
    runs: Mapping[int, Run],
    quantity: Quantity,
    title: str,
    position: dict[str, np.ndarray],
    by_seed: np.ndarray,
) -> None:
    ((along, x),) = position.items()
    record = next(iter(runs.values())).config
    described = {
        "quantity": quantity.label,
        "dataset": without_folder(record["dataset"]),
        "method": label,
        "graphs": graph_letters(record),
        "worker": title if title in MODELS else "all",
    }
    source_data.record(
        axes,
        (
            described | {"seed": seed, along: at, "value": quantity.unit.scale * value}
            for seed, values in zip(runs, by_seed, strict=True)
            for at, value in zip(x, values, strict=True)
        ),
    )


def tested_on(runs: Iterable[Run]) -> str:
    """What the tests of the curves took, where the end was tested on more; nothing where all took the same."""
    told = dict.fromkeys(f"{run.config['interim_images']:,}" for run in runs if len(run.curve) < len(run.network))
    counts = " and ".join(told)
    return (
        f"curves are evaluated on {counts} test images; the final evaluation on all images is not drawn"
        if counts
        else ""
    )


def diverged(ends: Iterable[tuple[str, float]]) -> str:
    """Which curves no axis shows to their end, since that is no number; nothing where there is none."""
    names = dict.fromkeys(style.verbatim(name) for name, end in ends if not np.isfinite(end))
    return f"diverged, and not drawn from there: {', '.join(names)}" if names else ""
