"""The general figure shows the values of a study's table, and long names stay inside a figure."""

from functools import partial
from pathlib import Path

import pytest

from aldsgd.plots import style
from experiments.study.catalogue import load_log, study_named
from figures import general

RESULTS = Path(__file__).resolve().parents[2] / "results"


def figure_of(name):
    return style.make(partial(general.plot_study, study_named(name)), load_log(name, RESULTS))


def plotted(name):
    """Return a study's table, and panel title -> row name -> (mean, low, high) as its figure draws them."""
    table, figure = study_named(name).table(load_log(name, RESULTS)), figure_of(name)
    panels = {}
    for axes in figure.axes:
        names = [label.get_text() for label in figure.axes[0].get_yticklabels()]
        points = {}
        for marker, _, (bars,) in (container for container in axes.containers if container.has_xerr):
            (mean,), (place,) = marker.get_data()
            points[names[place]] = mean, *bars.get_segments()[0][:, 0]
        panels[axes.get_title(loc="left")] = points
    return table, panels


def interval_of(cell):
    return cell.value.mean, cell.value.low, cell.value.high


def test_each_column_gets_a_panel():
    table, panels = plotted("alone")
    for title in ("mean worker", "averaged model"):
        assert list(panels[title]) == ["small ResNet, alone", "small CNN, alone"]
        for name, drawn in zip(table.row_names, panels[title].values(), strict=True):
            assert drawn == pytest.approx(interval_of(table.cell(name, title)))


def test_each_condition_gets_a_panel():
    table, panels = plotted("non_iid")
    assert list(panels) == ["alpha 10", "alpha 1", "alpha 0.1"]
    for condition, points in panels.items():
        assert len(points) == len(table.rows) / 3 - 1  # D-PSGD is the baseline
        for method, drawn in points.items():
            assert drawn == pytest.approx(
                interval_of(table.cell(f"{method}, {condition}", "worst worker, minus D-PSGD"))
            )


def test_a_diverged_row_has_a_word_in_place_of_its_marker():
    table = study_named("heterogeneous").table(log := load_log("heterogeneous", RESULTS, "cpu"))
    words = [text.get_text() for axes in style.make(partial(general.plot, table), log).axes for text in axes.texts]
    assert words and words == [str(cell) for cell in table.rows[table.plotted[0]] if "diverged" in str(cell)]


def test_panels_that_share_an_axis_share_its_scale():
    figure = figure_of("non_iid")
    places = [axes.transScale.transform((20, 0))[0] for axes in figure.axes]
    assert len(places) == 3 and len(set(places)) == 1 and places[0] < 10


def test_levels_and_differences_never_share_an_axis():
    table, panels = plotted("main_result_extended")
    assert list(panels["worst worker"]) == table.row_names[4:8]


@pytest.mark.parametrize("name", ["run-dpsgd_baseline_ring-200epochs", "x" * 500, "$a_{" * 20, "a/b/" * 30 + "end"])
def test_a_name_without_spaces_stays_above_its_panel(name):
    with style.sheet():
        figure, (panels,) = style.grid(1, 4, 2.5)
        for axes in panels:
            axes.set_title(style.verbatim(name))
        style.lay_out(figure)
        boxes = [axes._left_title.get_window_extent() for axes in panels]
    assert all(one.x1 < other.x0 for one, other in zip(boxes, boxes[1:], strict=False))
    assert boxes[-1].x1 <= figure.bbox.x1 and boxes[0].y1 <= figure.bbox.y1
    shown = panels[0].get_title(loc="left").replace("\n", "").replace(" ", "").replace(r"\$", "$")
    assert shown == name or (shown[:9], shown[-9:]) == (name[:9], name[-9:])
