"""No text in the paper's six figures touches a line, a marker or other text, whatever the runs show."""

from importlib import import_module
from itertools import combinations
from pathlib import Path

import numpy as np
import pytest
from matplotlib.text import Text
from matplotlib.transforms import Bbox

from aldsgd import ALDSGD
from aldsgd.logs import read_log
from aldsgd.plots import sheets, style
from experiments.study.catalogue import study_named
from tests.helpers.made_up_runs import write_run

pytestmark = pytest.mark.long
RESULTS = Path(__file__).parents[2] / "results"
SCRIPTS = "main_result", "final_accuracy", "convergence", "sparsity", "communication", "ablation"
#: One column of LaTeX's class article.
COLUMN = 3.15


class Soft(ALDSGD):
    pass


class SoftmaxOverLeaders(ALDSGD):
    pass


def all_panels(figure):
    return [each for axes in figure.axes for each in (axes, *axes.child_axes)]


@pytest.fixture
def boxes(monkeypatch):
    """Each text that is drawn during the test -> its box."""
    drawn, draw = {}, Text.draw

    def record(text, renderer):
        draw(text, renderer)
        if text.get_visible() and text.get_text().strip():
            drawn[text] = Text.get_window_extent(text, renderer).padded(-0.5)

    monkeypatch.setattr(Text, "draw", record)
    return drawn


def touches_marks(box, axes):
    """Return whether a box touches a line, a bar, a band, an arrow or a marker of a panel."""
    paths = [line.get_transform().transform_path(line.get_path()) for line in axes.lines if line.get_ls() != "None"]
    paths += [each.get_transform().transform_path(path) for each in axes.collections for path in each.get_paths()]
    arrows = [text.arrow_patch.get_window_extent() for text in axes.texts if getattr(text, "arrow_patch", None)]
    markers = [
        Bbox([point, point]).padded(line.get_markersize() * axes.figure.dpi / 144)
        for line in axes.lines
        if line.get_marker() != "None"
        for point in line.get_transform().transform(line.get_xydata())
        if np.isfinite(point).all()
    ]
    if any(marker.contains(*box.min) and marker.contains(*box.max) for marker in markers):
        return False  # a worker's number on its own marker, which covers the lines
    crossed = box.overlaps(axes.bbox) and any(path.intersects_bbox(box, filled=False) for path in paths)
    return crossed or any(box.overlaps(other) for other in (*arrows, *markers))


def overlaps(figure, boxes):
    assert len(boxes) > 10
    found = [(a.get_text(), b.get_text()) for a, b in combinations(boxes, 2) if boxes[a].overlaps(boxes[b])]
    for text, box in boxes.items():
        found += [(text.get_text(), "marks") for axes in all_panels(figure) if touches_marks(box, axes)]
        if not all(figure.bbox.padded(1).contains(*corner) for corner in (box.min, box.max)):
            found.append((text.get_text(), "outside"))
    return found


def figure_of(name, log, width):
    return style.make(import_module(f"figures.paper.{name}").plot, log, width)


def made_up(name, folder, seed, methods):
    """Return a full-size log with gains of both signs and of any size, and with unequal numbers of seeds."""
    study, generator = study_named(name), np.random.default_rng(seed)
    selection = {"overrides": {"methods": methods}, "seeds": range(3)}
    level, spread = generator.choice([0.6, 0.9, 0.98]), generator.choice([0.003, 0.03])
    for config in {trial.config.key: trial.config for trial, _ in study.plan("paper", **selection)}.values():
        own = level + spread * generator.standard_normal()
        for run_seed in range(generator.integers(1, 4)):
            accuracies = np.minimum(own + spread / 3 * generator.standard_normal(config.workers), 1)
            write_run(folder, config.but(seed=run_seed), accuracies.tolist(), generator.uniform(1e5, 1e6))
    return study.load_log([folder], "paper", **selection)


def test_the_check_finds_each_kind_of_overlap(boxes):
    with style.sheet():
        figure, ((axes,),) = style.grid(1, 1, 3.0)
        axes.axhline(1)
        axes.errorbar([2, 3], [3, 3], [0, 1], marker="o", linestyle="none")
        axes.annotate("", (4, 4), (4, 2), arrowprops={"arrowstyle": "->"})
        places = {"line": (1, 1), "marker": (2, 3), "bar": (3, 3.7), "arrow": (4, 3), "free": (1, 2)}
        for text, place in (places | {"one": (1, 4), "other": (1, 4)}).items():
            axes.text(*place, text, ha="center", va="center")
        axes.set(xlim=(0, 5), ylim=(0, 5))
        figure.draw_without_rendering()
        assert {text for text, _ in overlaps(figure, boxes)} == {"line", "marker", "bar", "arrow", "one"}


@pytest.mark.parametrize("width", [style.PAGE_WIDTH, COLUMN])
@pytest.mark.parametrize("preset", ["paper", "mid"])
@pytest.mark.parametrize("name", SCRIPTS)
def test_the_recorded_runs(name, preset, width, boxes):
    assert overlaps(figure_of(name, read_log(RESULTS / f"{name}.{preset}.csv"), width), boxes) == []


@pytest.mark.parametrize("width", [style.PAGE_WIDTH, COLUMN])
@pytest.mark.parametrize("count", [2, 3, 4])
def test_the_main_figure_with_other_numbers_of_seeds(count, width, boxes):
    log = read_log(RESULTS / "main_result.mid.csv")
    assert overlaps(figure_of("main_result", log[log["seed"] < count], width), boxes) == []


def test_nine_points_in_one_column(boxes):
    with sheets.restyled({"font.size": 9}):
        assert overlaps(figure_of("convergence", read_log(RESULTS / "convergence.mid.csv"), 3.25), boxes) == []


@pytest.mark.parametrize(
    ("seed", "variants", "width"),
    [(0, ["Soft"], style.PAGE_WIDTH), (1, ["Soft", "SoftmaxOverLeaders"], style.PAGE_WIDTH), (2, ["Soft"], COLUMN)],
)
@pytest.mark.parametrize("name", SCRIPTS)
def test_variants_that_win_or_lose(name, seed, variants, width, tmp_path, boxes):
    log = made_up(name, tmp_path, seed, [f"{__name__}:{variant}" for variant in variants])
    figure = figure_of(name, log, width)
    assert overlaps(figure, boxes) == []
    if width == style.PAGE_WIDTH:
        assert min(axes.bbox.height for axes in figure.axes if axes.axison) > figure.dpi, "labels flatten a panel"


@pytest.mark.parametrize("gain", [-8, -3, -0.2, 0, 0.2, 3])
def test_the_main_figure_draws_a_variant_against_the_baseline_and_al_dsgd(gain, tmp_path, boxes):
    study, overrides = study_named("main_result"), {"methods": [f"{__name__}:Soft"]}
    for (trial, _), worst in zip(study.plan("paper", overrides=overrides), (87, 93, 93 + gain), strict=False):
        write_run(tmp_path, trial.config, [(worst + worker / 10) / 100 for worker in range(8)])
    figure = figure_of("main_result", study.load_log([tmp_path], "paper", overrides=overrides), style.PAGE_WIDTH)

    assert overlaps(figure, boxes) == []
    written = figure.axes[2].child_axes[0].get_xticklabels()[-1].get_text().split()
    assert [*map(float, written)] == pytest.approx([6 + gain, gain])
    gains = (
        style.SOURCES[figure]
        .query("method.str.startswith('Soft')")
        .dropna(subset="baseline")
        .set_index("baseline")["value"]
    )
    assert gains.to_dict() == pytest.approx(
        {"authors' D-PSGD (baseline)": 6 + gain, "AL-DSGD on authors' D-PSGD": gain}
    )
    legend = [text.get_text() for text in figure.legends[0].get_texts()]
    assert {"baseline, 87.0 %", "AL-DSGD, 93.0 %"} <= set(legend)
