"""The figures of a tuned comparison: the training curves with the final gains, and who leads."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from aldsgd.plots import source_data, style
from aldsgd.plots.curves import aligned_curves, curve_looks, diverged, record_source, tested_on
from aldsgd.plots.leaders import draw_leaders
from aldsgd.plots.looks import Look
from aldsgd.plots.sheets import narrow
from aldsgd.support.errors import ConfigError, amount, brief
from aldsgd.tables.curves import Quantity
from aldsgd.tables.headings import MODELS
from aldsgd.tuning.search import Contender, FinalRuns, Search
from aldsgd.tuning.tables import WORKERS, describe_budget, describe_setting, final_values, gain


class _Panel(NamedTuple):
    """The curves of one problem (label -> contender), for the mean or the worst worker or the averaged model."""

    title: str
    methods: Mapping[str, Contender]
    model: str


def plot_tuned(search: Search, runs: FinalRuns) -> Figure:
    """Return the curves, each method's final gain over the first, and each variant's over AL-DSGD.

    One problem has a panel for the mean and one for the worst worker. Of several, each has one panel.
    """
    every_run, (baseline, *others) = [run for own in runs.values() for run in own.values()], search.methods
    quantity, problems = Quantity.of(every_run), search.problems
    records = {each.label: runs[each.key][search.seeds[0]].config for each in search.contenders if each.key in runs}
    looks, legend = curve_looks([*records], records)
    panels = [_Panel(name, methods, search.rank_by) for name, methods in problems.items()]
    if len(problems) == 1:
        panels = [_Panel(MODELS[model], panels[0].methods, model) for model in WORKERS]
    pairs = {f"minus {baseline.label}": {each.label: baseline.label for each in others}}
    for each in others:
        if each.original not in (None, baseline.label):
            pairs.setdefault(f"minus {each.original}", {})[each.label] = str(each.original)

    count = len(panels) + len(pairs)
    columns = 2 if narrow() else 4 if count == 4 else 3
    rows = -(-count // columns)
    figure, grid = style.grid(rows, columns, 0.5 + 1.8 * rows, 1.4, across=columns)
    for axes in grid.flat[count:]:
        axes.remove()
    last_values = [
        end
        for axes, panel in zip(grid.flat, panels, strict=False)
        for end in _plot_curves(axes, panel, runs, quantity, looks)
    ]
    for axes, (title, references) in zip(grid.flat[len(panels) :], pairs.items(), strict=False):
        _plot_gains(
            axes, panels, {label: other for label, other in references.items() if label in looks}, runs, quantity, looks
        )
        axes.set_title(style.verbatim(title.replace(" ", "\n", 1) if narrow() else title))

    whose = f" of the {MODELS[search.rank_by]}" * (len(problems) > 1)
    drawn = (
        f"Lines are means over {len(search.seeds)} seeds, and bands span the seeds; bars give the 95\xa0% interval of "
        "the gains, paired by seed"
    )
    subject = f"{quantity.label}{whose} during training, and final gains; the axes fit the second half of training"
    style.heading(
        figure, f"{style.verbatim(subject)}\n{drawn if len(search.seeds) > 1 else 'One run each, no interval'}"
    )
    notes = "; ".join(filter(None, (tested_on(every_run), diverged(last_values))))
    style.legend(figure, list(legend), note=notes, shown=legend.__getitem__)
    style.caption(figure, style.verbatim(f"{describe_budget(search)} {describe_setting(search, runs)}"))
    source_data.letter_panels(figure)
    return figure


def plot_who_leads(search: Search, runs: FinalRuns, names: Sequence[str], width: float) -> Figure:
    """Return the figure of who leads, for the contenders whose method and problem include the ``names``."""
    selected = [each for each in search.contenders if {*names} <= {each.label, each.problem}]
    if not selected:
        raise ConfigError(f"{brief(names)} is not one method and problem of: {', '.join(runs)}")
    titles = {each.key: ": ".join(filter(None, (each.label, each.problem))) for each in selected}
    figure = draw_leaders([(titles[key], run) for key in titles for run in runs.get(key, {}).values()], width)
    shown = "followers of each worker as either leader: over the whole run on the graph, and by epoch beside it"
    style.caption(figure, f"{shown}; means over {amount(len(search.seeds), 'seed')}, on a square-root scale")
    style.caption(figure, style.verbatim(describe_setting(search, runs)))
    return figure


def _plot_curves(
    axes: Axes, panel: _Panel, runs: FinalRuns, quantity: Quantity, looks: Mapping[str, Look]
) -> list[tuple[str, float]]:
    """Draw each method's mean over the seeds in a band, and return its last value."""
    last_values, late_values = [], []
    for label, contender in panel.methods.items():
        if contender.key in runs:
            epochs, by_seed = aligned_curves(runs[contender.key], quantity.columns[panel.model], "epochs")
            record_source(axes, contender.key, runs[contender.key], quantity, panel.model, {"epoch": epochs}, by_seed)
            values, look = quantity.unit.scale * by_seed, looks[label]
            axes.fill_between(epochs, values.min(axis=0), values.max(axis=0), color=look.color, alpha=0.15, linewidth=0)
            axes.plot(epochs, values.mean(axis=0), **look._asdict(), markevery=max(1, len(epochs) // 6))
            last_values.append((contender.key, float(values[:, -1].mean())))
            late_values += [value for value in values[:, epochs >= epochs[-1] / 2].flat if np.isfinite(value)]
    # The first epochs would take up the axis, and leave the methods no room to differ.
    if late_values and (margin := 0.08 * np.ptp(late_values)):
        axes.set_ylim(min(late_values) - margin, max(late_values) + margin)
    whose = "" if panel.title == MODELS[panel.model] else f"{MODELS[panel.model]}'s\n"
    axes.set(title=style.verbatim(panel.title), ylabel=style.verbatim(whose + quantity.label))
    style.epoch_axis(axes)
    return last_values


def _plot_gains(
    axes: Axes,
    panels: Sequence[_Panel],
    references: Mapping[str, str],
    runs: FinalRuns,
    quantity: Quantity,
    looks: Mapping[str, Look],
) -> None:
    """Draw each method minus its reference (label -> label), at one place for each panel of curves."""
    scale, offsets = quantity.unit.scale, np.linspace(-0.4, 0.4, len(references) + 2)[1:-1]
    for (label, other), offset in zip(references.items(), offsets, strict=True):
        pairs = [(panel.methods[label], panel.methods[other], panel.model) for panel in panels]
        means, half_widths = style.ends([gain(runs, *pair) for pair in pairs], scale)
        look = looks[label]._replace(linestyle="none")
        axes.errorbar(np.arange(len(panels)) + offset, means, half_widths, **look._asdict(), elinewidth=0.8)
        for one, reference, model in pairs:
            ours, theirs = (final_values(runs, each, model) for each in (one, reference))
            described = {"quantity": f"gain in {quantity.label}", "method": one.key, "worker": model}
            gains = ({"seed": seed, "value": scale * (ours[seed] - theirs[seed])} for seed in ours if seed in theirs)
            source_data.record(axes, (described | each | {"shown_baseline": other} for each in gains))
    axes.axhline(0, color=style.INK, linewidth=0.6)
    is_one_problem = len({panel.model for panel in panels}) > 1
    names = [each.model if is_one_problem else f"({source_data.panel_letter(i)})" for i, each in enumerate(panels)]
    axes.set_xticks(range(len(panels)), names)
    axes.set(xlim=(-0.5, len(panels) - 0.5), xlabel="worker" if is_one_problem else "problem")
    axes.set_ylabel("final gain (points)" if scale == 100 else style.verbatim(f"gain in {quantity.name}"))
