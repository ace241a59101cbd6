"""--width and --style change the size and the fonts of a figure; a method's colour stays far from the others."""

import math
from itertools import combinations, product
from pathlib import Path

import matplotlib.image
import pandas as pd
import pytest
from matplotlib.colors import to_rgb
from matplotlib.text import Text

from aldsgd import ConfigError
from aldsgd.plots import palette, sheets, style
from aldsgd.plots.style_files import read_style
from experiments import communication, convergence
from figures.all import draw
from figures.all import main as figures_main
from tests.helpers.studies import PAPER_OUTPUTS, run_study

ROOT = Path(__file__).parents[2]
PAPER_METHODS = [name for name in palette.LOOKS if "(" not in name]


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in PAPER_OUTPUTS if "." in name] + ["main_result.paper", "theory_rate"])
def test_every_text_has_the_font_and_the_size_of_the_style(name, tmp_path, monkeypatch):
    (tmp_path / "talk.mplstyle").write_text("font.family: monospace\nfont.size: 15\naxes.titlesize: 20\n")
    figures = []

    def keep(figure, stem):
        style.tidy(figure)
        figure.draw_without_rendering()
        figures.append(figure)
        return [stem]

    monkeypatch.setattr(style, "save", keep)
    with sheets.requested(12.5, tmp_path / "talk.mplstyle") as width:
        draw(ROOT / "results", tmp_path, width, only=[name])
    texts = [text for text in figures[0].findobj(Text) if text.get_text() and text.get_visible()]
    assert figures[0].get_figwidth() == 12.5
    assert {text.get_fontsize() for text in texts} <= {15, 20} and {text.get_family()[0] for text in texts} == {
        "monospace"
    }


@pytest.mark.long
def test_a_restyled_figure_does_not_replace_a_committed_one(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "results").symlink_to(ROOT / "results")
    assert figures_main(["--only", "communication.paper", "--width", "5.5"]) == 0
    assert matplotlib.image.imread("my_figures/paper_communication.paper.png").shape[1] == 5.5 * 150
    assert not Path("figures").exists()


@pytest.mark.long
def test_the_slide_in_the_docs_is_what_its_command_draws(tmp_path):
    options = "--preset", "paper", "--show", "--style", ROOT / "figures/slides.mplstyle", "--out", tmp_path
    assert run_study(communication, *options).code == 0
    drawn = matplotlib.image.imread(tmp_path / "paper_communication.paper.png")
    shown = matplotlib.image.imread(ROOT / "docs/slide.png")
    assert drawn.shape == shown.shape and (abs(drawn - shown) > 0.5).any(axis=2).mean() < 2e-3
    assert drawn.shape[1] / drawn.shape[0] >= 16 / 9


@pytest.mark.long
def test_the_convergence_figure_fits_a_slide(tmp_path):
    options = "--preset", "cpu", "--show", "--style", ROOT / "figures/slides.mplstyle", "--out", tmp_path
    assert run_study(convergence, *options).code == 0
    assert matplotlib.image.imread(tmp_path / "paper_convergence.cpu.png").shape[0] == 7.5 * 80


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_style_file_is_read_in_the_usual_encodings(encoding, tmp_path):
    (tmp_path / "style").write_bytes("font.size : 12  # größer\r\n".encode(encoding))
    assert read_style(tmp_path / "style")["font.size"] == 12


@pytest.mark.parametrize(
    ("text", "cause"),
    [("font.size: big", "big"), ("font.sise: 12", "font.sise"), ("a,b", "colon"), ("font.size: 1e9", "text size")],
)
def test_a_bad_style_file_gives_one_line_with_the_cause(text, cause, tmp_path, capsys):
    (tmp_path / "style").write_text(text)
    with pytest.raises(ConfigError, match=cause) as raised:
        read_style(tmp_path / "style")
    assert "\n" not in str(raised.value) and capsys.readouterr().err == ""


def test_a_missing_font_is_named_once(tmp_path):
    (tmp_path / "style").write_text("font.family: No Such Font, serif")
    with pytest.warns(UserWarning, match="No Such Font"):
        assert read_style(tmp_path / "style")["font.family"] == ["serif"]


#: Colours that are closer than this are hard to distinguish.
LEAST_DISTANCE = 0.3


def distance(one, other):
    return math.dist(to_rgb(one), to_rgb(other))


def test_the_spare_colours_are_far_from_the_papers_methods():
    colours = [palette.LOOKS[method].color for method in PAPER_METHODS]
    assert (
        min(distance(*pair) for pair in [*product(palette.SPARE, colours), *combinations(palette.SPARE, 2)])
        >= LEAST_DISTANCE
    )


def test_several_added_methods_get_colours_far_from_each_other():
    looks = palette.looks(pd.DataFrame({"method": [*PAPER_METHODS, *(f"method {number}" for number in range(8))]}))
    own = [look.color for name, look in looks.items() if name.startswith("method")]
    assert min(distance(*pair) for pair in combinations(own, 2)) >= LEAST_DISTANCE
