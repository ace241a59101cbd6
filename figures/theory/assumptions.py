"""Assumptions along real training: curvature, noise and dissimilarity, and whether a mini-batch loss can judge.

AL-DSGD runs; means over seeds with 95 % intervals. Full lines: IID shards; broken: Dirichlet. (e) Share of workers
whose leader is the truly best candidate: by the mini-batch loss, by degree, and the chance of a blind choice.
"""

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

from aldsgd.plots import style
from aldsgd.support.statistics import mean_interval
from figures.common import figure
from figures.theory.common import COLORS, GUIDE, Frames, frames, plain

KINDS = ["dataset", "model"]


def lines(axes: Axes, title: str, rows, column: str, label: str, length, log: bool = True) -> None:
    """One line per model and split; length (key of the model to its epochs) puts runs of any length on one axis.

    log: intervals of the logarithm, as wide above as below on this axis.
    """
    axes.set(title=title, xlabel="fraction of the run", ylabel=label, xlim=(-0.06, 1.14))
    axes.set_yscale("log" if log else "linear")
    for k, (key, model) in enumerate(rows.groupby(KINDS, sort=False)):
        for j, (split, own) in enumerate(model.groupby("split", sort=False)):
            groups = [(epoch, group[column].to_numpy()) for epoch, group in own.groupby("epoch")]
            # A little apart, so that intervals do not hide each other.
            x = [epoch / length[key] + 0.012 * (2 * k + j) for epoch, _ in groups]
            points = [mean_interval(np.log(values) if log else values) for _, values in groups]
            ends = np.array([[p.mean, *((p.low, p.high) if p.n > 1 else (p.mean, p.mean))] for p in points]).T
            mean, low, high = np.exp(ends) if log else ends
            axes.errorbar(x, mean, [mean - low, high - mean], linestyle="-" if split == "iid" else "--", capsize=1.5,
                          elinewidth=0.6, **plain(k))  # fmt: skip


def binned(probes, length, bins: int = 6):
    """Probes with their epoch replaced by the middle of one of a few equal bins of each run's length."""
    last = np.array([length[key] for key in zip(probes["dataset"], probes["model"], strict=True)])
    index = np.minimum((probes["epoch"] / last * bins).astype(int), bins - 1)
    means = probes.assign(epoch=(index + 0.5) / bins * last)
    return means.groupby([*KINDS, "split", "seed", "epoch"], sort=False).mean(numeric_only=True).reset_index()


JUDGES = {"by mini-batch loss (e)": ("best_hits", COLORS[4], "P"), "by degree (e)": ("degree_hits", COLORS[5], "X")}


def hits(axes: Axes, probes) -> None:
    names = []
    later = probes[probes["step"] > 0]
    for place, (key, own) in enumerate(later.groupby([*KINDS, "split"], sort=False)):
        seeds = own.groupby("seed").mean(numeric_only=True)
        for offset, (column, color, marker) in zip((-0.17, 0.17), JUDGES.values(), strict=True):
            value = mean_interval(seeds[column])
            axes.errorbar(value.mean, place + offset, xerr=np.nan_to_num(value.half_width), color=color, marker=marker,
                          markersize=4.5, elinewidth=0.8)  # fmt: skip
        axes.plot([seeds["chance"].mean()] * 2, [place - 0.35, place + 0.35], color="0.3", linewidth=1)
        names.append(f"{key[1].partition('_')[0]}, {'IID' if key[2] == 'iid' else 'Dir.'}")
    axes.set_yticks(range(len(names)), names)
    axes.set_title("(e) the leader is truly the best")
    axes.set(xlabel="fraction of workers", xlim=(0, 1), ylim=(len(names) - 0.5, -0.5))
    axes.grid(False, axis="y")


@figure("theory_assumptions", frames)
def draw(tables: Frames) -> Figure:
    rows, probes = tables["assumptions"], tables["assumptions_leaders"]
    length = rows.groupby(KINDS)["epoch"].max()
    fig, ((one, two, three), (four, five, six)) = style.grid(2, 3, 4.8, 1.7, across=2)
    smooth = binned(probes, length)
    lines(one, "(a) smoothness", rows, "curvature", "curvature of $F$", length)
    lines(two, "(b) noise", rows, "variance", "mini-batch gradient variance", length)
    lines(three, "(c) dissimilarity", rows, "zeta2", r"$\zeta^2$", length)
    lines(four, "(d) mini-batch loss against full loss", smooth, "with_loss", "rank correlation", length, log=False)
    four.axhline(0, **GUIDE)
    low, high = four.get_ylim()
    four.set_ylim(max(low, -1.05), min(high, 1.05))
    hits(five, probes)
    lines(six, "(f) true losses of workers", smooth, "spread", "spread", length)
    handles = [Line2D([], [], **plain(k), label=" ".join(map(str, key)))
               for k, (key, _) in enumerate(rows.groupby(KINDS, sort=False))]  # fmt: skip
    handles += [Line2D([], [], color="0.3", label="IID"), Line2D([], [], color="0.3", linestyle="--",
                                                                label="Dirichlet 0.1")]  # fmt: skip
    handles += [Line2D([], [], color=color, marker=marker, linestyle="none", label=label)
                for label, (_, color, marker) in JUDGES.items()]  # fmt: skip
    handles.append(Line2D([], [], color="0.3", marker="|", markeredgecolor="0.3", markersize=8, linestyle="none",
                          label="chance (e)"))  # fmt: skip
    style.key(fig, handles)
    return fig
