"""Every worker on the released schedule, with leaders and without, and what decides.

python -m figures.extended.published
"""

from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.lines import Line2D

from experiments.report.runs import Experiment, Runs, experiment
from experiments.report.tables.published import ADDED, MARGIN, WORST, cut_off, differences, log
from experiments.shared.scales import IN_TURN, SCHEDULED
from figures import style
from figures.common import REST, dots, script, tested_on, title, within_percent, worker_curves

#: What is added, in few letters, in the order of ``ADDED``.
SHORT = dict(zip(ADDED, ("rotation", "leaders,\nA and B", "leaders,\nA", "both"), strict=True))


def draw(results: Path, out: Path, width: float = style.PAGE_WIDTH, preset: str = "") -> list[Path]:
    """Draw the figure from the store; returns the files written. Raises ConfigError when no run is complete."""
    runs = Experiment(results, f"published.{preset}" if preset else "published")
    if preset == "long":
        return at_length(runs, out, width)
    apart = cut_off(runs)
    with style.sheet(width):
        fig, panels = style.grid(2, 3, 4.6, 1.6, across=2)
        # On a page the conditions fill two columns of three, in one column of a page two rows of three.
        places = (0, 1, 2, 3, 4, 5) if style.narrow() else (0, 1, 3, 4, 2, 5)
        *conditions, public, added = (panels.flat[place] for place in places)
        cells = [(family, graphs) for family in SCHEDULED for graphs in IN_TURN]
        for axes, (family, graphs) in zip(conditions, cells, strict=True):
            one_condition(axes, conditions[0], runs, family, graphs, apart)
        within_percent(conditions[0])
        public_log(public)
        gains = differences(runs)
        dots(added, [SHORT[name] for name in gains], [one[WORST] for one in gains.values()])
        added.axvline(100 * MARGIN, color=style.INK, linewidth=0.8, linestyle=":")
        added.set(title="what each adds", xlabel="points, worst worker")
        handles = [
            *groups(apart),
            Line2D([], [], color=style.INK, linestyle=":", label="pre-registered threshold"),
        ]
        told = (
            "D-PSGD uses the authors' schedule, which alternates between two matchings",
            "public log: the authors' AL-DSGD on 8 GPUs, one run, means over epochs and workers",
            tested_on(entry.run for entry in runs),
        )
        style.heading(fig, title(runs))
        style.key(fig, handles, note="; ".join(filter(None, told)))
        written = style.save(fig, out / runs.name)
    long = experiment(results, "published.long")
    return written + (at_length(long, out, width) if long and not preset else [])


def at_length(runs: Experiment, out: Path, width: float) -> list[Path]:
    """Every worker over as many epochs as the paper's, beside the public log."""
    apart = cut_off(runs)
    with style.sheet(width):
        fig, panels = style.grid(2, 2, 4.2, 1.6)
        *conditions, public = panels.flat
        cells = [(family, graphs) for graphs in IN_TURN for family in SCHEDULED][:3]
        for axes, (family, graphs) in zip(conditions, cells, strict=True):
            one_condition(axes, conditions[0], runs, family, graphs, apart)
        public_log(public)
        told = "public log: the authors' code on 8 GPUs, one run, means over epochs and workers"
        style.heading(fig, title(runs))
        style.key(fig, groups(apart), note="; ".join(filter(None, (told, tested_on(entry.run for entry in runs)))))
        return style.save(fig, out / "published_long")


def one_condition(axes: Axes, first: Axes, runs: Runs, family: str, graphs: int, apart: list[int]) -> None:
    """Every worker of a method on one graph or two, on the same axes as the first panel."""
    if axes is not first:
        axes.sharex(first)
        axes.sharey(first)
    worker_curves(axes, [entry.run for entry in runs.select(family=family, graphs=graphs)], apart)
    leaders = "with leaders" if family == SCHEDULED[1] else "no leaders"
    axes.set(title=f"{leaders}, {IN_TURN[graphs]}", ylabel="a worker's accuracy (%)")
    style.epoch_axis(axes)


def groups(apart: list[int]) -> list[Line2D]:
    """What the colours of workers mean."""
    return [
        Line2D([], [], color=style.ALERT, label=f"workers {' and '.join(map(str, apart))}, disconnected on graph A"),
        Line2D([], [], color=REST, label="the others"),
    ]


def public_log(axes: Axes) -> None:
    """What a public log of the released code shows of the same workers: means over ranges of epochs, and the end."""
    for row in log().itertuples():
        for accuracy, color in ((row.workers_0_and_4, style.ALERT), (row.other_six, REST)):
            if row.first_epoch < row.last_epoch:
                axes.plot([row.first_epoch, row.last_epoch], [accuracy] * 2, color=color)
            else:
                axes.plot(row.last_epoch, accuracy, color=color, marker="o", markersize=4.5)
    axes.set(title="public log, with leaders, graph A", ylabel="mean accuracy (%)", xlabel="epoch of 200")


if __name__ == "__main__":
    raise SystemExit(script("published", draw))
