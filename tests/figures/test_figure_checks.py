"""What a machine can check of every figure, and of the paper's at both widths. They are drawn once and not saved."""

import io
from functools import cache
from itertools import combinations, product
from pathlib import Path

import matplotlib.colors
import matplotlib.image
import numpy as np
import pytest
from matplotlib.collections import LineCollection
from matplotlib.text import Annotation

from aldsgd.plots import palette, style, widths
from aldsgd.records.listings import write_experiment
from baselines.discovery import VARIANTS, look
from experiments.cli.comparing import find_log
from figures import compare
from figures.all import SEARCHES, draw, wanted_figures
from figures.theory import common as theory_common
from tests.helpers.recorded_tables import network_row, record

pytestmark = pytest.mark.long

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "results"
#: One name and different limits on purpose: figures and axes whose panels are of data sets or ranges far apart.
APART = {
    *product(("final_accuracy_extended", "group_size"), ("test accuracy (%)",)),
}


@cache
def text_of_pages():
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("experiments/*.md")]
    return "".join(page.read_text(encoding="utf-8") for page in pages)


def is_shown(name, width):
    """Whether a page shows this PNG file. Git ignores the others."""
    return width == style.PAGE_WIDTH and f"generated/{name}.png" in text_of_pages()


@pytest.fixture(scope="module")
def drawn() -> dict:
    """(name, width) -> figure, laid out, with the boxes of its texts (pixels)."""
    found = {}

    def kept(fig, stem):
        style.lay_out(fig)
        fig.draw_without_rendering()
        fig.boxes = [(text, text.get_window_extent()) for text in texts(fig)]
        if is_shown(Path(stem).name, fig.get_figwidth()):
            fig.savefig(png := io.BytesIO(), format="png")
            fig.pixels = matplotlib.image.imread(io.BytesIO(png.getvalue()))
        found[Path(stem).name, fig.get_figwidth()] = fig
        return []

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(style, "save", kept)
        pair = find_log([f"method={method},dataset=digits,graphs=1" for method in ("dpsgd", "matcha")], RESULTS)
        for width in (widths.PAGE_WIDTH, widths.COLUMN_WIDTH):
            for function in wanted_figures(RESULTS, None, paper=width == widths.COLUMN_WIDTH):
                function(RESULTS, Path(), width)
            style.draw(compare.plot, pair, Path("compare"), width)
    assert len(found) >= 26 + 6
    return found


def test_committed_figures_show_what_is_recorded(drawn):
    """Other versions of matplotlib smooth edges in another way, and texts that are laid out again move by a pixel; but
    hardly a pixel gets another colour."""
    stale = []
    for (name, width), fig in drawn.items():
        path = ROOT / "figures" / "generated" / f"{name}.png"
        if is_shown(name, width):
            committed = matplotlib.image.imread(path)
            same = committed.shape == fig.pixels.shape and (abs(committed - fig.pixels) > 0.5).any(axis=2).mean() < 5e-4
            stale += [] if same else [name]
    assert not stale, f"draw these anew, by python -m figures.all --only NAME: {stale}"


def test_one_command_draws_every_committed_figure(drawn):
    committed = {path.stem for path in (ROOT / "figures" / "generated").glob("*.pdf") if "." not in path.stem}
    assert {"theory_floor", "theory_leader_map", "sensitivity"} <= {name for name, _ in drawn}
    assert committed - {name for name, _ in drawn} <= set(SEARCHES)


def test_no_caption_is_drawn_into_an_image(drawn):
    for key, fig in drawn.items():
        assert not fig.get_suptitle() and not any(legend.get_title().get_text() for legend in fig.legends), key
    assert "5 seeds" in style.caption_of(drawn["sensitivity", style.PAGE_WIDTH])


def texts(fig):
    """Every text of a figure that can be seen."""
    found = list(fig.texts)
    for part in [fig, *fig.subfigs]:
        found += [text for legend in part.legends for text in (*legend.get_texts(), legend.get_title())]
    for axes in fig.axes:
        found += [axes._left_title, axes.xaxis.label, axes.yaxis.label, *axes.texts]
        for axis in (axes.xaxis, axes.yaxis):
            low, high = sorted(axis.get_view_interval())
            ticks = [*axis.get_major_ticks(), *axis.get_minor_ticks()]
            found += [tick.label1 for tick in ticks if low <= tick.get_loc() <= high and tick.label1.get_visible()]
    if fig._suptitle is not None:
        found.append(fig._suptitle)
    seen = {id(text): text for text in found if text.get_text().strip() and text.get_visible()}
    return list(seen.values())


def panels(fig):
    """Axes that show data, without colour bars and drawings of graphs."""
    return [axes for axes in fig.axes if axes.get_label() != "<colorbar>" and axes.axison]


def test_a_users_names_are_no_formulas(tmp_path):
    """Of data, models, labels and conditions, in titles, ticks, legends and notes."""
    changes = {"dataset": "text:$x^{2$", "model": "my:$\\m$", "lr": 0.1, "message_loss": 0.1, "split": "iid"}
    changes |= {"dirichlet_alpha": 0.5, "graph": "file:$g_$"}
    _, *run = record(tmp_path, "D-PSGD", 0, [network_row(0.5, 0.6, 0.7, 0.0, 0.0)], **changes)
    for name in ("final_accuracy_extended", "heterogeneous", "leaders", "mine", "non_iid", "own_rates", "quickstart"):
        write_experiment(tmp_path, name, "cpu", [("$odd^{label$", *run)], {"$odd^{label$": "$c^{$"})
        assert len(draw(tmp_path, tmp_path, widths.COLUMN_WIDTH, only=[name])) == 2


def test_no_text_is_small(drawn):
    small = [(*key, t.get_text()) for key, fig in drawn.items() for t, _ in fig.boxes if t.get_fontsize() < 6.5]
    assert small == []


def test_nothing_stands_outside_the_figure(drawn):
    beyond = []
    for key, fig in drawn.items():
        width, height = fig.bbox.size
        beyond += [(*key, text.get_text()) for text, box in fig.boxes
                   if min(box.x0, box.y0) < -2 or box.x1 > width + 2 or box.y1 > height + 2]  # fmt: skip
    assert beyond == []


def test_no_text_lies_on_another(drawn):
    found = []
    for key, fig in drawn.items():
        for (one, a), (other, b) in combinations(fig.boxes, 2):
            wide, high = min(a.x1, b.x1) - max(a.x0, b.x0), min(a.y1, b.y1) - max(a.y0, b.y0)
            found += [(*key, one.get_text(), other.get_text())] * bool(wide > 1.5 and high > 1.5)
    assert found == []


def test_no_curve_runs_through_a_text(drawn):
    found = []
    for key, fig in drawn.items():
        for axes in fig.axes:
            for text, box in fig.boxes:
                if text not in axes.texts or (isinstance(text, Annotation) and text.xycoords == "data"):
                    continue  # names beside points are near them
                for line in axes.lines:
                    path = line.get_transform().transform_path(line.get_path())
                    through = path.intersects_bbox(box.padded(-1), filled=False)
                    found += [(*key, text.get_text())] * (line.get_linestyle() != "None" and through)
    assert found == []


def test_every_axis_says_what_it_shows(drawn):
    unnamed = [(*key, place, which) for key, fig in drawn.items() for place, axes in enumerate(panels(fig))
               for which in "xy" if not named(axes, which, panels(fig))]  # fmt: skip
    assert unnamed == []


def named(axes, which: str, others) -> bool:
    """Whether an axis says what it shows, by its label or by words at its ticks, or one that it shares does."""
    group = (axes.get_shared_x_axes() if which == "x" else axes.get_shared_y_axes()).get_siblings(axes)
    for other in others:
        axis = other.xaxis if which == "x" else other.yaxis
        words = [label.get_text().replace("mathdefault", "") for label in axis.get_ticklabels()]
        if other in group and (axis.label.get_text() or any(c.isalpha() for word in words for c in word)):
            return True
    return False


def test_equal_names_have_equal_limits(drawn):
    """A unit that panels share is drawn to one scale."""
    apart = set()
    for (name, _), fig in drawn.items():
        for which in "xy":
            limits = {}
            for axes in panels(fig):
                label, own = getattr(axes, f"get_{which}label")(), getattr(axes, f"get_{which}lim")()
                if label and not np.allclose(limits.setdefault(label, own), own):
                    apart.add((name, label.replace("\n", " ")))
    assert {one for one in apart if one not in APART} == set()


def test_no_marker_or_interval_is_cut_off(drawn):
    cut = []
    for (name, width), fig in drawn.items():
        for axes in panels(fig):
            box, title = axes.bbox, axes.get_title(loc="left")
            for line in axes.lines:
                if line.get_marker() in ("None", "none", None, "") or not in_data(line, axes):
                    continue
                points = line.get_transform().transform(np.column_stack(line.get_data()).astype(float))
                half = fig.dpi / 72 * line.get_markersize() / 2 - 1
                cut += [(name, width, title, "marker")] * beyond(points, box.padded(-half))
            for bars in axes.collections:
                if isinstance(bars, LineCollection) and in_data(bars, axes) and bars.get_paths():
                    ends = bars.get_transform().transform(np.concatenate([p.vertices for p in bars.get_paths()]))
                    cut += [(name, width, title, "interval")] * beyond(ends, box.padded(1))
    assert cut == []


def in_data(artist, axes) -> bool:
    """Whether it is drawn in the coordinates of the data, or a few points beside them."""
    corners = artist.get_transform().transform(np.transpose([axes.get_xlim(), axes.get_ylim()]))
    return np.allclose(np.sort(corners, axis=0), axes.bbox.get_points(), atol=15)


def beyond(points, box) -> bool:
    points = points[np.isfinite(points).all(axis=1)]
    return bool((points < [box.x0, box.y0]).any() or (points > [box.x1, box.y1]).any())


def test_a_method_has_its_colour_everywhere(drawn):
    known = {label: matplotlib.colors.to_hex(look(label).color) for label, each in VARIANTS.items() if each.look}
    known |= {name: matplotlib.colors.to_hex(own.color) for name, own in palette.LOOKS.items()}
    counted = 0
    for key, fig in drawn.items():
        for legend in [legend for part in (fig, *fig.subfigs) for legend in part.legends]:
            for handle, text in zip(legend.legend_handles, legend.get_texts(), strict=True):
                label = text.get_text().partition(" (")[0] if key[0].startswith(("theory", "main")) else text.get_text()
                if text.get_text() == "authors' D-PSGD (control)":
                    assert handle.get_color() == palette.LOOKS[text.get_text()].color, key
                elif label in known and handle.get_color() != "0.3":  # grey: a style of lines, whatever their colour
                    counted += 1
                    assert matplotlib.colors.to_hex(handle.get_color()) == known[label], key
    assert counted > 60


def test_what_is_no_method_has_no_colour_of_one():
    looks = {matplotlib.colors.to_hex(look(label).color) for label in VARIANTS}
    assert not looks & {matplotlib.colors.to_hex(c) for c in (*theory_common.COLORS, style.INK, style.ALERT)}
