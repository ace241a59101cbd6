"""A command replaces its own files and those that the user has named, and no others."""

import errno
import os
import shutil
from pathlib import Path

import pandas as pd
import pytest

import paper_tables
import theory_report
from aldsgd.plots import style
from aldsgd.support import atomic, outputs
from aldsgd.support.errors import ConfigError
from aldsgd.support.outputs import LIST_OF_OUTPUTS, write_beside, write_output
from aldsgd.workers.saved_models import save_models
from figures.page.folder import replace_page
from tests.helpers.calling import files

ROOT = Path(__file__).resolve().parents[2]
OWN = b"My review, which took a day.\n"


def test_a_rerun_replaces_its_files_also_in_a_moved_folder_with_converted_line_endings(tmp_path, capsys):
    write_output(tmp_path / "a" / "table.tex", b"first\n")
    path = shutil.copytree(tmp_path / "a", tmp_path / "b") / "table.tex"
    path.write_bytes(b"first\r\n")
    assert write_output(path, b"second\n") == path and path.read_bytes() == b"second\n"
    assert capsys.readouterr().err == "" and b"table" not in (path.parent / LIST_OF_OUTPUTS).read_bytes()


def edited(path):
    write_output(path, b"first").write_bytes(OWN)


def renamed(path):
    write_output(path.with_stem("other"), OWN).rename(path)


def linked(path):
    write_output(path, OWN).rename(path.with_stem("other"))
    path.symlink_to("other.tex")


@pytest.mark.parametrize("make", [lambda path: path.write_bytes(OWN), edited, renamed, linked])
def test_a_users_file_is_kept_and_every_rerun_writes_the_same_file_beside_it(tmp_path, capsys, make):
    make(path := tmp_path / "paper.tex")
    for content in (b"second", b"third"):
        assert write_output(path, content) == tmp_path / "paper.new.tex"
        assert (tmp_path / "paper.new.tex").read_bytes() == content and path.read_bytes() == OWN
        (warning,) = capsys.readouterr().err.splitlines()
        assert f"{path} is kept" in warning and "paper.new.tex" in warning
    (tmp_path / "paper.new.tex").write_bytes(OWN)
    assert write_output(path, b"fourth").name == "paper.new.new.tex"


def test_an_unlisted_file_with_the_same_content_is_adopted(tmp_path):
    (path := tmp_path / "table.tex").write_bytes(b"first")
    assert write_output(path, b"first") == write_output(path, b"second") == path


def test_the_committed_figures_are_replaced(tmp_path, monkeypatch):
    assert outputs._COMMITTED_FIGURES == ROOT / "figures" / "generated"
    monkeypatch.setattr(outputs, "_COMMITTED_FIGURES", tmp_path)
    (path := tmp_path / "main_result.pdf").write_bytes(b"committed")
    assert write_output(path, b"redrawn") == path


def figure_and_table(stem, value):
    figure, ((axes,),) = style.grid(1, 1, 1.0)
    axes.plot([0, value])
    style.describe(figure, pd.DataFrame({"value": [value]}), f"Caption {value}")
    return write_beside(stem, style.save(figure, stem), {".tex": f"table {value}", ".csv": f"{value}"})


def test_no_file_of_a_figure_or_its_table_replaces_the_users(tmp_path):
    names = [path.name for path in figure_and_table(tmp_path / "first" / "x", 1)]
    assert len(names) == 7
    for name in names:
        (tmp_path / name).write_bytes(OWN)
    reported = figure_and_table(tmp_path / "x", 1)
    assert {(tmp_path / name).read_bytes() for name in names} == {OWN}
    assert len(list(tmp_path.glob("x*.new.*"))) == 7 and all(".new." in path.name for path in reported)


def test_a_pdf_that_a_viewer_holds_open_stops_no_other_file(tmp_path, monkeypatch, capsys):
    before = {path: path.read_bytes() for path in figure_and_table(tmp_path / "x", 1)}

    def refusing(source, target, replace=os.replace):
        if target.name == "x.pdf":
            raise PermissionError(errno.EACCES, "Access is denied")
        replace(source, target)

    monkeypatch.setattr(os, "replace", refusing)
    monkeypatch.setattr(atomic, "RENAME_WAITS", ())
    assert tmp_path / "x.new.pdf" in figure_and_table(tmp_path / "x", 2)
    assert [path.name for path in before if path.read_bytes() == before[path]] == ["x.pdf"]
    assert "x.pdf cannot be replaced (Access is denied), and is out of date; wrote x.new.pdf" in capsys.readouterr().err


def test_a_page_links_to_its_own_files_and_removes_only_those(tmp_path):
    out = tmp_path / "out"
    write_output(out / "figure of a script.png", b"drawn")
    for name in ("index.html", "a b.png"):
        (out / name).write_bytes(OWN)
    for names in (["a b.png", "page/old.csv"], ["a b.png"]):
        built = tmp_path / str(len(names))
        for name in names:
            write_output(built / name, repr(names).encode())
        write_output(built / "index.html", b'<img src="./a%20b.png">')
        assert replace_page(built, out)["index.html"] == out / "index.new.html"
    found = {name: content for name, content in files(out).items() if not name.endswith((LIST_OF_OUTPUTS, ".json"))}
    assert found == {
        "index.html": OWN,
        "a b.png": OWN,
        "figure of a script.png": b"drawn",
        "index.new.html": b'<img src="./a%20b.new.png">',
        "a b.new.png": b"['a b.png']",
    }


def test_the_theory_pages_replace_only_a_named_file(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(paper_tables, "renew", lambda *_: "generated")
    pages = [Path(name) for name in ("THEORY.md", "docs/theory/results.md")]
    pages[-1].parent.mkdir(parents=True)
    Path("results").symlink_to(ROOT / "results")
    for page in pages:
        page.write_bytes(OWN)
    theory_report.main(arguments=[])
    assert [page.read_bytes() for page in pages] == [OWN] * 2
    assert {page.with_suffix(".new.md").read_bytes() for page in pages} == {b"generated"}


@pytest.mark.parametrize("content", [b'{"format": "layers-model"}', b"[]", b"\xff"])
def test_saved_models_keep_the_description_of_another_program(tmp_path, content):
    (tmp_path / "model.json").write_bytes(content)
    with pytest.raises(ConfigError, match="model.json belongs to another program"):
        save_models(tmp_path, {}, {"averaged": {}})
    assert files(tmp_path) == {"model.json": content}
