"""The named listings of the pages compute what they say, and the pages' numbers are those of the records."""

import ast
import io
import re
import runpy
import sys
from contextlib import redirect_stdout
from functools import cache, partial
from unittest.mock import patch

import numpy as np
import pytest
import torch
from torch import nn

import paper_tables
from aldsgd.data.datasets import load
from aldsgd.graphs import complete, ring
from aldsgd.graphs.paper import PAPER
from aldsgd.support.errors import ConfigError
from aldsgd.training.start_run import train
from baselines.dpsgd import DPSGD
from experiments.running.options import TIMEOUT
from experiments.studies.common.conditions import FAMILIES
from paper_tables import number
from tests.helpers.listings import PAGES, ROOT, listing
from tests.helpers.quadratics import Quadratics, gossip, random_graph, walk

#: Pre-registered thresholds, and the difference between the two announced gains. They are not measurements.
FIXED_BY_RULE = {"1.5 points", "2.4 points", "3.7 points"}
#: The rules on the range of gains also name the reported range and a tolerance.
FIXED_BY_RULE |= {"2.1 to 5.5 points", "5.5 points", "5.5", "1.0 point", "6.7 points"}
#: The estimated lengths of a run from which a faster engine is chosen.
FIXED_BY_RULE |= {"2 s", "20 s"}
#: The tolerance of the check of an engine, and the load below which a GPU is idle.
FIXED_BY_RULE |= {"0.1 %", "25 %"}


def run(name: str, scope: dict | None = None) -> dict:
    scope = {} if scope is None else scope
    exec(compile(listing(name), f"README listing {name}", "exec"), scope)
    return scope


def model() -> nn.Module:
    return nn.Sequential(nn.Flatten(), nn.Linear(64, 16), nn.ReLU(), nn.Linear(16, 10))


def test_the_library_listing_trains(capsys):
    final = run("library")["result"].final
    assert final["averaged_accuracy"] > 0.6
    assert "worst worker" in capsys.readouterr().out


def test_the_listing_of_a_new_method_trains():
    algorithm = run("pairwise")["PairwiseGossip"](8)
    data = load("digits").subset(320, 100)
    together = train(algorithm, model, data, epochs=3, lr=0.1).final
    assert together["logical_bytes"] == together["rounds"] * 2 * 4 * 1210
    assert together["consensus_distance"] > 0
    rarely = train(run("rarely")["Lazy"](ring(8), k=5, weights="metropolis"), model, data, epochs=2, lr=0.1).final
    assert rarely["rounds"] == rarely["step"] // 5 * 2
    in_turn = run("rarely")["Lazy"]([ring(8), complete(8)])
    assert len({in_turn.step(t) for t in (1, 3)}) == 2


def test_the_method_with_a_memory_is_its_equation():
    graph, problem = random_graph(7, 1), Quadratics(7)
    core, x = DPSGD(graph), problem.start
    W = gossip(core.alphas[0], graph.matchings)
    for t, *_, lr, after in walk(run("memory")["Relaxed"](core, gamma=0.7), problem):
        y = x - lr * problem.gradient(x, t)
        x = y + 0.7 * (W(y) - y)
        np.testing.assert_allclose(after["x"], x, rtol=0, atol=1e-12)


def test_the_method_that_looks_at_each_neighbour_finds_the_farthest():
    graph, problem = random_graph(7, 1), Quadratics(7)
    x = problem.start
    near = [[a + b - i for a, b in graph.edges if i in (a, b)] for i in range(7)]
    for t, *_, lr, after in walk(run("farthest")["Farthest"](graph), problem):
        y = x - lr * problem.gradient(x, t)
        far = [max(near[i], key=lambda j, i=i: np.linalg.norm(y[j] - y[i])) for i in range(7)]
        x = (y + y[far]) / 2
        np.testing.assert_allclose(after["x"], x, rtol=0, atol=1e-12)


@pytest.mark.long
def test_models_are_saved_loaded_and_fine_tuned(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    scope = run("fine_tune")
    assert scope["right"].double().mean().item() == scope["saved"].about["final"]["averaged_accuracy"] > 0.8
    still = scope["body"]["1.weight"]
    assert all(torch.equal(module[1].weight, still) for module in scope["result"].workers.modules)
    assert scope["result"].final["averaged_accuracy"] > 0.5
    assert "accuracy of the averaged model" in capsys.readouterr().out


@pytest.mark.long
def test_the_tables_are_those_of_the_committed_runs():
    for path, page in PAGES.items():
        if "<!-- table: " in page or "<!-- = " in page:
            assert paper_tables.renew(page, ROOT / "results") == page, path


def test_every_number_in_a_sentence_comes_from_a_record():
    """In what the README found, and wherever a unit follows: marked (``paper_tables.number``), a setting, or code."""
    settings = {f"{level} %" for level in PAPER} | {f"{TIMEOUT:g} s", "95 %", "0.11", *FIXED_BY_RULE}
    unit = r"[-+±]?\d[\d.,]*(?: to \d[\d.]*)?\s?(?:%|points?|ms|s|min|minutes?|hours?|h|[kMGT]?B|times)(?![\w])"
    for path, page in PAGES.items():
        assert not re.search(r"^\s*<!-- = ", page, re.MULTILINE), (
            f"{path}: a mark that begins a line ends the paragraph"
        )
        if path.name == "preregistration.md":
            continue  # its numbers are thresholds that were fixed before the runs, not results
        prose = re.sub(r"```.*?```|<!-- table: .*?<!-- end -->", "", page, flags=re.DOTALL)
        prose = re.sub(r"`[^`]*`|\]\([^)]*\)", "", paper_tables.NUMBER.sub("", prose))
        found = re.findall(unit, prose)
        if path.name == "README.md":
            found += re.findall(r"\d+\.\d+(?: %)?", prose.partition("## Results")[2].partition("\n## ")[0])
        if path.name == "findings.md":
            found += re.findall(r"\d+\.\d+(?: %)?", prose)
        assert set(found) <= settings, f"{path}: mark these, or leave them out: {sorted(set(found) - settings)}"


def test_numbers_of_tables_and_claims_have_names():
    numbers = partial(number, root=ROOT / "results")
    table = paper_tables.table("quickstart", ROOT / "results").rows.set_index("configuration")
    cell = table.at["D-PSGD", "worst worker"]
    text = "a <!-- = quickstart | D-PSGD | worst worker -->?<!-- / --> b <!-- = gain at the upper end -->?<!-- / -->"
    renewed = paper_tables.renew(text, ROOT / "results")
    assert f"-->{cell}<!-- / --> b" in renewed and numbers("gain at the upper end") in renewed and "?" not in renewed
    for wrong, words in (
        ("nothing", "unknown number 'nothing'; choose TABLE | ROW | COLUMN or one of: "),
        ("quickstart | nobody | seeds", "the table quickstart has 0 rows 'nobody', and columns: configuration, "),
    ):
        with pytest.raises(ConfigError, match=re.escape(words)):
            numbers(wrong)


def commands(page: str) -> set[tuple[str, str]]:
    """(script, the words behind it) of every command in a text, also of those that a line of text breaks."""
    prose = re.sub("```.*?```", "", page, flags=re.DOTALL)
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose)]
    lines = [*page.replace("\\\n", " ").splitlines(), *spans]
    named = r"(?:-m|\.sbatch|python) ((?:experiments|figures)(?:\.\w+)+|\w+\.py)\b([^`|#]*)"
    return {(script, words) for line in lines for script, words in re.findall(named, line)}


@cache
def options_of(script: str, *arguments: str) -> set[str]:
    """The options that a script explains. The checker adds those of the method among the arguments."""
    place = ROOT / (script if script.endswith(".py") else script.replace(".", "/"))
    file = place / "__main__.py" if place.is_dir() else place.with_suffix(".py")
    out = io.StringIO()
    words = [script, *arguments, "--help", "all"]
    with patch.object(sys, "argv", words), redirect_stdout(out), pytest.raises(SystemExit):
        runpy.run_path(str(file), run_name="__main__")
    spellings = re.findall(r"^  (-[\w-]+(?:, -[\w-]+)*)", out.getvalue(), re.MULTILINE)
    return {option for each in spellings for option in each.split(", ")}


@pytest.mark.long
def test_every_option_that_a_help_text_names_exists():
    called, asked = set(), 0
    heads = {path: ast.get_docstring(ast.parse(path.read_text())) for path in (ROOT / "experiments").rglob("*.py")}
    for path, page in heads.items():
        for script, words in commands(page):
            if (ROOT / script).exists() or "." in script.removesuffix(".py"):
                named = {word.partition("=")[0].rstrip(".,;)") for word in words.split() if word.startswith("--")}
                method = re.findall(r"(--method) (\w+) --", words) if script.endswith("check_assumptions") else []
                assert named - options_of(script, *(method[0] if method else ())) == set(), (path, script)
                called, asked = called | {script}, asked + len(named)
    assert called >= {"experiments.tools.bench", "experiments.paper_grid"} and asked > 30


def test_what_the_pages_say_in_words_is_what_the_records_say():
    """Global leaders lose to D-PSGD, and stale leaders do not help."""
    results, gain = ROOT / "results", "worst worker, minus D-PSGD, averaged over the conditions"
    rows = paper_tables.table("leaders", results).rows.set_index("configuration")
    for family in FAMILIES:
        assert str(rows.at[f"{family}, identical", gain]).endswith("worse"), family
    cells = {
        name: cell.value.mean for name, cell in rows["worst worker, minus D-PSGD"].items() if cell.value is not None
    }
    own = sorted((name for name in cells if name.startswith("LSGD, ") and "groups" not in name), key=cells.get)
    assert set(own[-2:]) == {"LSGD, noise at 6", "LSGD, lr rises with degree"} and len(own) == 7
    assert own[0] == "LSGD, skew 0.1" and cells[own[0]] < sum(map(cells.get, own)) / 2  # most of the mean loss
    rows = paper_tables.table("stragglers", results).rows
    any_age = rows[rows["configuration"].str.startswith("asynchronous AL-DSGD, any age")]
    assert len(any_age) >= 3 and not any("better" in str(cell) for cell in any_age["mean worker, minus ADSGD"])
