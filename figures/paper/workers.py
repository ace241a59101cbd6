"""Every worker's final accuracy under each method, for ``final_accuracy`` and ``baseline_audit``."""

from collections.abc import Sequence

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from experiments.report.paper import wording
from experiments.report.paper.workers import one_worker
from experiments.study.results import Results, Row
from figures import style
from figures.paper.common import add_caption, add_legend, line_style, means_and_errors, recorded_groups


def plot_group(axes: Axes, rows: Sequence[Row]) -> None:
    workers = np.arange(rows[0].config.workers)
    for index, row in enumerate(rows):
        mean, error = means_and_errors([row.interval(one_worker(int(worker))) for worker in workers])
        offset = 0.6 * ((index + 0.5) / len(rows) - 0.5)
        axes.errorbar(
            workers + offset,
            mean,
            error,
            **line_style(row, linestyle="none", markersize=5.2),
            elinewidth=0.8,
        )
    axes.set(xticks=workers, xlabel="worker", xlim=(-0.5, len(workers) - 0.5))
    axes.xaxis.grid(False)
    for worker in workers[1:]:
        axes.axvline(worker - 0.5, color="0.9", linewidth=0.5, zorder=0)


def plot_workers(results: Results) -> Figure:
    """Draw one row of panels per dataset, and one panel per comparison."""
    by_data: dict[tuple[str, str], list[list[Row]]] = {}
    for rows in recorded_groups(results):
        by_data.setdefault((wording.dataset_of(rows[0].config), wording.model_of(rows[0].config)), []).append(rows)
    columns = max(map(len, by_data.values()))
    figure, panels = style.grid(len(by_data), columns, 0.6 + 2.1 * len(by_data), 1.6, sharey="row")
    same_model = len({row.config.model for row in results.rows}) == 1
    for panel_row, ((dataset, model), groups) in zip(panels, by_data.items(), strict=True):
        name = dataset if same_model else f"{dataset}, {model}"
        for axes, rows in zip(panel_row, groups, strict=False):
            plot_group(axes, rows)
            title = wording.capitalized(rows[0].trial.comparison)
            axes.set(title=title, ylabel=f"{style.verbatim(name)}\ntest accuracy (%)")
        for axes in panel_row[len(groups) :]:
            axes.remove()
    add_legend(figure, results.rows)
    add_caption(figure, results, "Each worker's test accuracy after the last epoch.", "Bars are 95 % intervals.")
    return figure
