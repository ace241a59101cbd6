"""The mean worker's gain with the paper's network at each level of sparsity: measured, predicted and reported."""

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from aldsgd.plots import source_data
from experiments.report.paper import wording
from experiments.report.paper.connectivity import predicted_gain
from experiments.report.paper.main_result import ANNOUNCED
from experiments.report.paper.rules import UPPER_END
from experiments.report.paper.sparsity import num_edges
from experiments.shared.scales import LEVELS
from experiments.shared.trials import AUTHORS
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import GAIN, METHOD, add_caption, finish_panels, look_of, record_gain
from figures.style import ends

#: Number of rotating graphs -> its name, the line of the prediction, and the marker of a measurement.
_ROTATIONS = {2: ("two graphs", "--", "o"), 3: ("three graphs", ":", "s")}
_BAND = {"color": "#F3E9C6", "linewidth": 0}
_SUBJECT = (
    "AL-DSGD's gain in the mean of the workers' final test accuracies, from dense graphs on the left to sparse ones on "
    "the right. AL-DSGD rotates between two or three graphs, and its base algorithm stays on the first. Only the "
    "markers are measurements, and the band is the range of gains in an unsigned summary, for which we have no "
    "address and which we could not check against the paper. The grey lines "
    "predict a gain only where rotation joins workers that the base algorithm leaves disconnected; they coincide where "
    "a third graph joins no more. They use a curve of accuracy against group size that was fitted after the runs with "
    "12 edges, so those runs do not test it. The authors' D-PSGD uses only some of the edges, and MATCHA draws a "
    "random subset of them at each step."
)


def _measured_rows(results: Results) -> list[Row]:
    rows = [row for row in results.rows if row.trial.comparison == AUTHORS and row.config.method == "aldsgd"]
    return [row for row in rows if results.gain(row, "mean")]


def has_predictions(results: Results) -> bool:
    """Return whether the results have a gain in the setting to which the predictions apply."""
    return results.preset == "paper" and not results.changes and bool(_measured_rows(results))


def _plot_predictions(axes: Axes, row: Row, handles: dict[str, Artist]) -> None:
    levels = [row.config.but(graph=f"paper:{level}") for level in LEVELS]
    edges = [num_edges(config) for config in levels]
    for graphs, (name, linestyle, _) in _ROTATIONS.items():
        gains = [predicted_gain(config.but(graphs=graphs)) for config in levels]
        label = f"predicted, {name}"
        (handles[label],) = axes.plot(edges, gains, color="0.45", linestyle=linestyle, linewidth=1, label=label)
        described = {"quantity": f"predicted {GAIN}", "graphs": ", ".join("ABC"[:graphs]), "worker": "mean"}
        points = zip(edges, gains, strict=True)
        source_data.record(axes, [described | {"edges": count, "value": gain} for count, gain in points])
    axes.set_xticks(edges)


def _plot_measurement(axes: Axes, results: Results, row: Row, baseline: Row, handles: dict[str, Artist]) -> None:
    name, _, marker = _ROTATIONS[row.config.graphs]
    (mean,), (error,) = ends([results.gain(row, "mean")])
    edges, label = num_edges(row.config), f"measured, {name}"
    axes.errorbar(edges, mean, error, color=look_of(row).color, marker=marker, markersize=7, elinewidth=1, zorder=3)
    (handles[label],) = axes.plot([], [], marker, color="0.1", markersize=6, label=label)
    # The label goes on the side away from the predicted line, which mostly rises to the right.
    is_above = mean > predicted_gain(row.config)
    offset = {"xytext": (-6, 6) if is_above else (6, -7), "textcoords": "offset points"}
    side = {"ha": "center", "va": "bottom" if is_above else "top"}
    axes.annotate(f"{mean:+z.2f}", (edges, mean), **offset, **side, weight="bold")
    record_gain(axes, row, baseline, "mean", worker="mean", edges=edges)


def plot_gain_range(results: Results) -> Figure:
    """Draw one panel per base algorithm that has a measured gain."""
    by_base: dict[str, list[Row]] = {}
    for row in _measured_rows(results):
        by_base.setdefault(wording.base_algorithm(row.config), []).append(row)
    figure, (panels,) = style.grid(1, len(by_base), 3.1, 2.0, sharex="all", sharey="all")
    handles: dict[str, Artist] = {}
    for axes, (base, rows) in zip(panels, by_base.items(), strict=True):
        axes.axhspan(ANNOUNCED["mean"], UPPER_END, zorder=0, **_BAND)
        _plot_predictions(axes, rows[0], handles)
        for row in rows:
            if baseline := results.baseline_of(row):
                _plot_measurement(axes, results, row, baseline, handles)
        axes.set(title=f"AL-DSGD over {wording.BASE_NAMES[base]}", xlabel="edges per graph")
        axes.set_ylabel(f"mean worker's {GAIN}")
        axes.margins(0.12, 0.08)
    panels[0].xaxis.set_inverted(True)
    band = Patch(label="range in an unsigned summary", **_BAND)
    style.key(figure, [*(handles[label] for label in sorted(handles)), band], columns=3, handlelength=2.5)
    drawn = [each for row in _measured_rows(results) for each in (results.baseline_of(row), row) if each]
    add_caption(figure, Results(results.preset, drawn), _SUBJECT, METHOD, wording.CONJECTURE)
    return finish_panels(figure)
