"""The graphs of the main result, every worker's final accuracy, and the curves that lead there.

python -m figures.paper.main_result results/main_result.paper.csv --out my_figures
"""

import sys
from collections.abc import Sequence

import pandas as pd
import seaborn as sns
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.lines import Line2D

if not __package__:  # started by its path instead of with python -m
    sys.path.insert(0, "")

from aldsgd.logs import curves, drop_epochs, final_values, last_epoch, over_workers
from aldsgd.plots import palette, panels, seeds, style, values
from aldsgd.plots.command import main
from aldsgd.plots.graphs import MARKED, OTHERS, draw_graph
from aldsgd.plots.sheets import narrow
from aldsgd.tables.setting import describe_test_images, listed

AUTHORS = "as the authors compare"
#: The column that names a gain's reference -> its name, its line, and the place of its arrows beside a method's centre.
REFERENCES = {"baseline": ("baseline", "--", 0.0), "original": ("AL-DSGD", "-.", 0.21)}
DEFINITIONS = {
    "authors' D-PSGD (baseline)": "The paper's actual baseline is unknown, so ours is a conjecture.",
    "authors' D-PSGD (control)": "The control is AL-DSGD without its leaders.",
    "D-PSGD (every edge)": "D-PSGD with every edge also uses the dotted edges.",
}


def block_to_draw(log: pd.DataFrame) -> pd.DataFrame:
    """Return the first block or, if a method was added to the paper's, the block in which that one is compared."""
    added = log[~log["algorithm"].isin(["dpsgd", "dpsgd_released", "aldsgd"])]
    return values.select(log, log["block"] == (added if len(added) else log)["block"].iloc[0])


def make_panels(graphs: int) -> tuple[Figure, list[Axes]]:
    """Return the panels of the graphs, if there are any, of the final accuracies and of the curves."""
    if not graphs:
        figure, _ = style.grid(1, 2, 2.7, 1.6, sharey="all")
        return figure, figure.axes
    if narrow():
        figure = style.empty(3.4)
        grid = figure.add_gridspec(3, 2, height_ratios=[1.1, 1.3, 1])
        places = [grid[0, 0], grid[0, 1], grid[1, :], grid[2, :]]
    else:
        figure = style.empty(3.1)
        grid = figure.add_gridspec(2, 3, width_ratios=[1, 3.1, 1.8])
        places = [grid[0, 0], grid[1, 0], grid[:, 1], grid[:, 2]]
    axes = [figure.add_subplot(place) for place in places]
    axes[-1].sharey(axes[-2])
    return figure, axes


def authors_graphs(log: pd.DataFrame) -> tuple[list[tuple[str, str]], list[int]]:
    """Return the used and the unused edges of graphs A and B, and the workers that graph A disconnects."""
    runs = values.whole(log).query("comparison == @AUTHORS and graphs == 2 and workers == 8 and used_edges != ''")
    runs = runs[runs[["algorithm", "core"]].eq("dpsgd_released").any(axis=1)]
    if log["comparison"].iloc[0] != AUTHORS or runs.empty:
        return [], []
    used, unused = (runs[column].iloc[0].split("|") for column in ("used_edges", "unused_edges"))
    sizes = values.group_sizes(used[0], 8)
    return list(zip(used, unused, strict=True)), [worker for worker, size in enumerate(sizes) if size < max(sizes)]


def plot_workers(axes: Axes, workers: pd.DataFrame, marked: Sequence[int]) -> None:
    """Draw every worker's final accuracy."""
    # With two seeds, an interval is 13 standard errors to each side, and the workers' bars would hide the gains.
    has_bars = workers.groupby("method")["seed"].transform("nunique") > 2
    placed = workers.assign(place=panels.worker_places(workers))
    dots = {"marker": "o", "markersize": 4.5, "linestyle": "none", "zorder": 3}
    dots |= {"err_style": "bars", "err_kws": {"elinewidth": 0.5}}
    for (is_marked, bars), data in placed.groupby([workers["worker"].isin(marked), has_bars]):
        look = MARKED if is_marked else OTHERS
        sns.lineplot(data, x="place", y="value", errorbar=seeds.interval if bars else None, **dots, **look, ax=axes)
    rows = workers.groupby("method", sort=False).agg(graphs=("graphs", "first"), diverged=("diverged", "any"))
    panels.mark_diverged(axes, rows["diverged"].to_numpy().nonzero()[0])
    names = [f"{method}\non {', '.join('ABC'[:count]) or 'no graph'}" for method, count in rows["graphs"].items()]
    panels.name_methods(axes, names, letters=10)
    axes.set(title="Final accuracy", ylabel=values.ACCURACY)


def plot_gains(axes: Axes, log: pd.DataFrame) -> tuple[list[pd.DataFrame], list[Line2D]]:
    """Draw the worst worker's gains over the baseline, and a variant's over AL-DSGD. Return them and their lines."""
    methods, runs = list(log["method"].unique()), final_values(values.drawable(values.whole(log)))
    worst = 100 * runs[runs["comparison"] == log["comparison"].iloc[0]].set_index(["method", "seed"])["worst"]
    columns: dict[str, list[str]] = {method: [] for method in methods}
    upright, frames, levels = len(methods) > 4, [], []
    for over, (name, linestyle, shift) in REFERENCES.items():
        if (gains := values.gains(log, "worst", over)).empty:
            continue
        frames.append(gains)
        if pd.notna(level := worst[gains["baseline"].iloc[0]].mean(skipna=False)):
            levels.append(axes.axhline(level, linestyle=linestyle, label=f"{name}, {level:.1f} %", **panels.REFERENCE))
        for method, own in gains.dropna(subset="value").groupby("method"):
            end, x = worst[method][own["seed"]].mean(), methods.index(method) + shift
            arrow = {"arrowstyle": "->", "linewidth": 0.9, "shrinkA": 0, "shrinkB": 0}
            axes.annotate("", (x, end), (x, end - own["value"].mean()), arrowprops=arrow)
        texts = values.gain_texts(gains).droplevel("block")
        for position, method in enumerate(methods):
            blank = ["", ""] if position else ["gain over", name]
            lines = texts.loc[method, ["mean", "interval"]] if method in texts.index else blank
            columns[method].append((" " if upright else "\n").join(lines))
    written = ["\n".join(column) for column in columns.values()]
    panels.write_above(axes, written, ["gain over" not in text for text in written], upright=upright)
    return frames, levels


def late_epochs(log: pd.DataFrame) -> pd.DataFrame:
    """Return the epochs after the first drop of the learning rate, or all if those make no curve."""
    log = curves(log)
    late = log[log["epoch"] > min(drop_epochs(log), default=0)]
    return late if late["epoch"].nunique() > 2 else log


def name_workers(workers: Sequence[int]) -> str:
    return f"worker{'s' if workers[1:] else ''} {listed(workers)}"


def describe(log: pd.DataFrame, marked: Sequence[int], first_epoch: int, *, with_graphs: bool) -> list[str]:
    """Return the caption's sentences before the setting."""
    left, right = "cd" if with_graphs else "ab"
    sentences = [
        f"({left}) Each worker's final test accuracy. Arrows and numbers give the worst worker's gain in percentage "
        f"points, paired by seed. ({right}) The worst worker's accuracy from epoch {first_epoch} on.",
        panels.explain_lag(log),
    ]
    if with_graphs:
        first = f"which disconnect {name_workers(marked)} on graph A" if marked else "here of graph A"
        reconnects = marked and not (panels.split_runs(values.whole(log))["graphs"] > 1).any()
        second = "Alternating with graph B reconnects them." if reconnects else "Graph B, with which it can alternate."
        sentences.insert(0, f"(a) The authors' D-PSGD uses only the solid edges, {first}. (b) {second}")
        sentences += [panels.METHOD, *(DEFINITIONS.get(name, "") for name in log["method"].unique())]
    else:
        sentences.append(panels.explain_methods(log))
    counts = log.groupby("method", sort=False)["seed"].nunique()
    for count, methods in counts[counts < counts.max()].groupby(counts):
        sentences.append(f"Only {count} seed{'s' * (count > 1)} for {listed(methods.index)}.")
    return [
        *sentences,
        "With two seeds, only the gains have intervals." * (2 in set(counts)),
        describe_test_images(log),
    ]


def plot(log: pd.DataFrame) -> Figure:
    log = block_to_draw(values.drawable(log))
    (graphs, marked), looks = authors_graphs(log), palette.looks(log)
    figure, (*graph_panels, final, curve) = make_panels(len(graphs))
    for axes, letter, (used, unused) in zip(graph_panels, "AB", graphs, strict=False):
        draw_graph(axes, values.parse_edges(used), values.parse_edges(unused), marked)
        axes.set_title(f"Graph {letter}")

    workers = values.of_workers(last_epoch(log))
    plot_workers(final, workers, marked)
    gains, levels = plot_gains(final, log)
    panels.make_room_for_labels(figure, [final])

    late = late_epochs(log)
    worst, first_epoch = values.of_runs(over_workers(late), "worst"), late["epoch"].min()
    sns.lineplot(worst, x="epoch", y="value", errorbar=None, **palette.semantics(looks), ax=curve)
    panels.thin_markers(curve, 6)
    drops = panels.mark_drops([curve], [epoch for epoch in drop_epochs(log) if epoch >= first_epoch])
    curve.set(title="Worst worker", ylabel=values.ACCURACY)
    style.epoch_axis(curve)

    dots = {name_workers(marked): MARKED, "other workers": OTHERS} if marked else {}
    handles = [Line2D([], [], label=label, marker="o", linestyle="none", **look) for label, look in dots.items()]
    style.key(figure, [*seeds.handles(looks, log), *handles, *levels, *drops], handlelength=2.4)

    # The source data also has the workers from which the worst is taken.
    parts = {final: [workers, *gains], curve: [values.of_workers(late), worst]}
    frame = pd.concat([pd.concat(own).assign(panel=style.panel_letter(axes)) for axes, own in parts.items()])
    intervals = "bars and ±" if log.groupby("method")["seed"].nunique().max() > 2 else "the values after ±"
    sentences = describe(log, marked, first_epoch, with_graphs=bool(graphs))
    return panels.finish(figure, log, frame, *sentences, intervals=intervals)


if __name__ == "__main__":
    sys.exit(main(plot, "main_result", find_log="figures.catalogue:recorded_log"))
