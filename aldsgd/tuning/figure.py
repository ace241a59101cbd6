"""The figure of a tuned comparison: the training curves, and the final gains, which are too small to show in them."""

from collections.abc import Mapping

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.plots import source_data, style
from aldsgd.plots.curves import aligned_curves, curve_looks, diverged, record_source, tested_on
from aldsgd.records.runs import Run
from aldsgd.support.errors import amount
from aldsgd.support.statistics import paired_by_seed
from aldsgd.tables.curves import Quantity
from aldsgd.tables.headings import MODELS
from aldsgd.tuning.tables import FinalRuns, final_values

_WORKERS = ("mean", "worst")


def plot_tuned(rows: FinalRuns) -> Figure:
    """Return the curves of the mean and the worst worker, and each method's final gain over the first."""
    baseline, runs = next(iter(rows)), [run for own in rows.values() for run in own.values()]
    quantity = Quantity.of(runs)
    looks, legend = curve_looks([*rows], {label: own[min(own)].config for label, own in rows.items()})
    figure, (panels,) = style.grid(1, 3, 2.4, 1.25)
    last_values = []
    for axes, worker in zip(panels, _WORKERS, strict=False):
        last_values += [
            (label, _plot_curve(axes, label, rows[label], quantity, worker, looks[label])) for label in rows
        ]
        axes.set(title=MODELS[worker], xlabel="epoch", ylabel=style.verbatim(quantity.label))
        style.epoch_axis(axes)
    panels[1].sharex(panels[0])
    _plot_gains(panels[2], rows, quantity, looks)

    subject = f"{quantity.label} during training, and final gain over {baseline}"
    seeds = len(rows[baseline])
    drawn = f"Means over {amount(seeds, 'seed')}; bars give the 95\xa0% interval of the gains, paired by seed"
    style.heading(figure, f"{style.verbatim(subject)}\n{drawn if seeds > 1 else 'One run each, no interval'}")
    notes = "; ".join(filter(None, (tested_on(runs), diverged(last_values))))
    style.legend(figure, list(legend), note=notes, shown=legend.__getitem__)
    source_data.letter_panels(figure)
    return figure


def _plot_curve(
    axes: Axes, label: str, runs: Mapping[int, Run], quantity: Quantity, worker: str, look: style.Look
) -> float:
    """Draw the mean over the seeds, and return its last value."""
    epochs, by_seed = aligned_curves(runs, quantity.columns[worker], "epochs")
    record_source(axes, label, runs, quantity, worker, {"epoch": epochs}, by_seed)
    means = quantity.unit.scale * by_seed.mean(axis=0)
    axes.plot(epochs, means, **look._asdict(), markevery=max(1, len(epochs) // 6))
    return float(means[-1])


def _plot_gains(axes: Axes, rows: FinalRuns, quantity: Quantity, looks: dict[str, style.Look]) -> None:
    (baseline, *others), scale = rows, quantity.unit.scale
    offsets = np.linspace(-0.4, 0.4, len(others) + 2)[1:-1]
    for label, offset in zip(others, offsets, strict=True):
        means, half_widths = style.ends(
            [
                paired_by_seed(final_values(rows[label], worker), final_values(rows[baseline], worker))
                for worker in _WORKERS
            ],
            scale,
        )
        look = looks[label]._replace(linestyle="none")
        axes.errorbar(np.arange(len(_WORKERS)) + offset, means, half_widths, **look._asdict(), elinewidth=0.8)
        described = {"quantity": f"gain in {quantity.label}", "method": label, "shown_baseline": baseline}
        for worker in _WORKERS:
            theirs = final_values(rows[baseline], worker)
            gains = {seed: scale * (value - theirs[seed]) for seed, value in final_values(rows[label], worker).items()}
            source_data.record(
                axes, (described | {"seed": seed, "worker": worker, "value": gains[seed]} for seed in gains)
            )
    axes.axhline(0, color=looks[baseline].color, linestyle=looks[baseline].linestyle, linewidth=0.8)
    axes.set_xticks(range(len(_WORKERS)), [MODELS[worker] for worker in _WORKERS])
    axes.set(title="final gain", xlim=(-0.5, 1.5), ylabel="points" if scale == 100 else style.verbatim(quantity.name))
