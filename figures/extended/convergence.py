"""The mean worker's accuracy over the epochs: at own rates, and all at one. python -m figures.extended.convergence"""

from pathlib import Path

from matplotlib.axes import Axes

from experiments.report.runs import Experiment, Runs, experiment, rate_of
from experiments.shared.rates import SHARED
from figures import style
from figures.common import Figure, curves, figure, finish, script, tested_on, told_apart, within_percent

#: What the comparison is about; the others are drawn thinner.
SHOWN = ("D-PSGD (released schedule)", "D-PSGD", "all-reduce", "AL-DSGD on D-PSGD", "AL-DSGD, three graphs")


def recorded(results: Path, name: str) -> tuple[Experiment, Runs]:
    """The runs at own rates, and those of another experiment at one rate."""
    runs, shared = Experiment(results, name), experiment(results, "final_accuracy")
    return runs, shared.under(SHARED) if shared.preset == runs.preset else Runs(())


@figure("convergence", recorded)
def draw(found: tuple[Experiment, Runs]) -> Figure:
    runs, shared = found
    panels: dict[str, Runs] = {"each at its own learning rate (in brackets)": runs}
    if shared:
        panels["all at D-PSGD's learning rate"] = shared
    fig, (row,) = style.grid(1, len(panels), 3.2, 2.6, sharex="all", sharey="all")
    named = [over_epochs(axes, own) for axes, own in zip(row, panels.values(), strict=True)]
    within_percent(row[0])
    for axes, title, ends in zip(row, panels, named, strict=True):
        axes.set_title(title if len(panels) > 1 else "")
        drops(axes, runs)
        style.name_ends(axes, ends)
    return finish(fig, runs, note=tested_on(entry.run for entry in runs))


def over_epochs(axes: Axes, runs: Runs) -> list[tuple[str, float, str]]:
    """The curve of every method; returns what names their ends, with the rate where methods differ in it."""
    style.epoch_axis(axes)
    axes.set_ylabel("mean worker's test accuracy (%)")
    methods = {variant: [entry.run for entry in runs.select(variant=variant)] for variant in runs.variants}
    named = told_apart(axes, methods, SHOWN, lambda own: curves(own, "mean_accuracy").index)
    rates = {name: rate_of(own[0]) for name, own in methods.items()}
    differ = len(set(rates.values())) > 1
    return [(f"{name} ({rates[name]:g})" if differ else name, end, color) for name, end, color in named]


def drops(axes: Axes, runs: Runs) -> None:
    """Where the learning rate drops."""
    for place, (epoch, factor) in enumerate(runs[0].run.config.get("lr_drops") or ()):
        axes.axvline(epoch, color="0.5", linewidth=0.7, linestyle=":", zorder=0)
        if not place:
            axes.annotate(f"lr \N{MULTIPLICATION SIGN} {factor:g}", (epoch, 0), (-3, 4), ha="right", color="0.4",
                          xycoords=("data", "axes fraction"), textcoords="offset points",
                          fontsize=style.small())  # fmt: skip


if __name__ == "__main__":
    raise SystemExit(script("convergence", draw))
