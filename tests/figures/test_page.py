"""index.html in a real browser: it shows what the checker and the logs say, and loads nothing from elsewhere."""

import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import unicodedata
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote, urlparse

import pandas as pd
import pytest

import paper_tables
from aldsgd.records.listings import write_experiment
from aldsgd.theory.setting import Setting
from experiments import ablation, convergence, final_accuracy, main_result, sparsity
from experiments.running.configuration import RunConfig
from experiments.study.stored_trials import RecordedConfig
from figures.all import main as figures_main
from tests.helpers.awkward import AWKWARD_NAMES
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import PAGE_FIGURES, PAGE_TABLES, run_study

pytestmark = pytest.mark.long
ROOT = Path(__file__).parents[2]
LAPTOP, PHONE = 1280, 360
CELLS = "rows => rows.map(row => [...row.cells].map(cell => cell.textContent.trim()))"


@pytest.fixture(scope="module")
def browser():
    sync_api = pytest.importorskip("playwright.sync_api")
    if not (chromium := shutil.which("chromium")):
        pytest.skip("needs chromium")
    with sync_api.sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=chromium)


@pytest.fixture(scope="module")
def ours(tmp_path_factory):
    folder = tmp_path_factory.mktemp("page")
    assert figures_main(["--page", "--out", str(folder)]) == 0
    return folder


def local_file(url, folder):
    path = Path(unquote(urlparse(url).path))
    assert url.startswith("file:") and path.is_relative_to(folder) and path.is_file(), url
    return path


@pytest.fixture
def open_page(browser):
    """Open a folder's page offline. Afterwards, check that it had no error and requested only its own files."""
    requests, errors, pages = [], [], []

    def open_folder(folder, width=LAPTOP):
        page = browser.new_page(viewport={"width": width, "height": 800}, offline=True)
        page.on("request", lambda request: requests.append((request.url, folder)))
        page.on("pageerror", lambda error: errors.append(error))
        page.goto((folder / "index.html").as_uri())
        pages.append(page)
        return page

    yield open_folder
    for page in pages:
        page.close()
    assert not errors and [local_file(url, folder) for url, folder in requests if not url.startswith("data:")]


def logged_accuracies(**wanted):
    """Return the final accuracies (%) of the full-size runs with this configuration, with a row per seed.

    They are read without the project's code.
    """
    seeds = []
    for path in (ROOT / "results/runs").glob("cifar10-*.json"):
        config = json.loads(path.read_text())["config"]
        if (wanted | {"model": "resnet50_narrow", "epochs": 200}).items() <= config.items():
            log = pd.read_csv(path.with_suffix(".csv")).dropna(subset="worker").query("epoch == 200")
            seeds.append({int(row.worker): 100 * row.test_accuracy for row in log.itertuples()})
    return pd.DataFrame(seeds)


@pytest.mark.parametrize(
    ("level", "base", "graphs"),
    [
        ("100", "dpsgd_released", 1),
        ("100", "dpsgd_released", 2),
        ("100", "matcha", 1),
        ("53.8", "dpsgd_released", 2),
        ("53.8", "matcha", 3),
        ("38.5", "dpsgd", 1),
    ],
)
def test_a_state_shows_the_checkers_groups_and_the_logged_accuracies(level, base, graphs, ours, open_page):
    page = open_page(ours)
    for value in (level, base, graphs):
        page.check(f'input[value="{value}"]')
    state = page.locator(".state:visible")
    checked = Setting(graph=f"paper:{level}", graphs=graphs, base=base)
    groups = [json.loads(f"[{text.strip('{}')}]") for text in state.locator(".groups span").all_inner_texts()]
    edges = re.findall(r"(\d)\D(\d)", state.locator("img").get_attribute("alt"))
    assert groups == checked.groups.members and [(int(i), int(j)) for i, j in edges] == checked.used_edges

    run = {"graph": f"paper:{level}", "graphs": graphs}
    logs = logged_accuracies(method=base, **run), logged_accuracies(method="aldsgd", core=base, **run)
    expected = [
        [str(worker), str(len(group)), f"{100 - 12.64 * (len(group) / 2) ** -0.443:.1f}"]
        for group in groups
        for worker in group
    ]
    rows = {row[0]: row for row in state.locator("tbody tr, tfoot tr").evaluate_all(CELLS)}
    assert [rows[worker][:3] for worker, *_ in expected] == expected and len(rows) == 10
    for column, log in enumerate(logs, start=3):
        if log.empty:
            assert {row[column] for row in rows.values()} == {"\N{EN DASH}"}
        else:
            means = log.assign(mean=log.mean(axis=1), worst=log.min(axis=1)).mean().rename(str).to_dict()
            assert {name: float(row[column]) for name, row in rows.items()} == pytest.approx(means, abs=0.0501)
    counts = re.findall(r"(\d+) full-size run", state.locator(".status").inner_text())
    assert counts == [str(len(log)) for log in logs if len(log)]
    assert "predicted" in state.locator("thead").inner_text()
    assert ("No full-size run" in state.inner_text()) == all(log.empty for log in logs)


def test_the_controls_and_the_folded_results_work_with_the_keyboard(ours, open_page):
    page = open_page(ours)
    for key in ("Tab", "ArrowRight", "Tab", "ArrowRight", "ArrowRight", "Tab", "ArrowRight"):
        page.keyboard.press(key)
    assert page.locator(".state:visible").get_attribute("data-state") == "84.6/matcha/2"
    while page.evaluate("document.activeElement.tagName") not in ("SUMMARY", "BODY"):
        page.keyboard.press("Tab")
    folded = page.locator('table[data-name="paper_final_accuracy.mid"]')
    assert not folded.is_visible()
    page.keyboard.press("Enter")
    assert folded.is_visible()


def test_every_table_is_numbered_and_equals_that_of_paper_tables(ours, open_page):
    page = open_page(ours)
    assert page.locator("table[data-name]").evaluate_all("all => all.map(table => table.dataset.name)") == PAGE_TABLES
    assert len(page.locator(".answer").all_inner_texts()) == 6 and "disconnects" in page.inner_text("h1")
    assert (
        page.locator("table[data-name]").count()
        == page.locator("pre").count()
        == page.locator("a:text('CSV')").count() - len(PAGE_FIGURES)
    )
    assert (ours / "tables.md").read_text(encoding="utf-8").count("**Table ") == len(PAGE_TABLES)
    for name in PAGE_FIGURES:
        number = PAGE_TABLES.index(name) + 1
        table = paper_tables.table(name, ROOT / "results")
        expected = [[line[0].strip("*")] if line[0].startswith("**") else line for line in table.text]
        assert page.locator(f'table[data-name="{name}"] tr').evaluate_all(CELLS) == expected
        assert page.text_content(f"#table-{number}") == f"Table {number}. {table.title}"


@pytest.mark.filterwarnings("ignore::ResourceWarning")  # the driver leaves a socket open for each try to connect
def test_the_controls_and_the_folded_results_work_in_firefox(ours, tmp_path):
    marionette = pytest.importorskip("marionette_driver.marionette")
    if not (binary := shutil.which("firefox-esr")):
        pytest.skip("needs firefox-esr")
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    firefox = marionette.Marionette(
        bin=os.path.realpath(binary), port=port, headless=True, workspace=str(tmp_path), gecko_log=str(tmp_path / "log")
    )
    try:
        firefox.start_session()
        firefox.navigate((ours / "index.html").as_uri())
        for value in ("53.8", "matcha", "3"):
            firefox.find_element("css selector", f'input[value="{value}"]').click()
        (state,) = firefox.find_elements("css selector", ".state:not([hidden])")
        assert state.is_displayed() and state.get_attribute("data-state") == "53.8/matcha/3"
        folded = firefox.find_element("css selector", 'table[data-name="paper_final_accuracy.mid"]')
        assert not folded.is_displayed()
        firefox.find_element("tag name", "summary").click()
        assert folded.is_displayed()
    finally:
        firefox.cleanup()


def print_as_a_reader(page, pdf):
    """Print with the browser's header and footer, check that the PDF has no path, and return its text."""
    page.pdf(path=pdf, format="A4", display_header_footer=True)
    text = subprocess.check_output(["pdftotext", "-raw", pdf, "-"], encoding="utf-8")
    assert "file:" not in text + subprocess.check_output(["pdfinfo", "-url", pdf], text=True)
    return unicodedata.normalize("NFKC", "".join(text.split()))


def test_the_printed_page_has_every_figure_table_and_column(ours, open_page, tmp_path):
    if not shutil.which("pdftotext"):
        pytest.skip("needs poppler-utils")
    page, pdf = open_page(ours, PHONE), tmp_path / "page.pdf"
    printed = print_as_a_reader(page, pdf)
    assert page.locator("details[open]").count() == 0, "the screen shows what it showed before"
    images = subprocess.check_output(["pdfimages", "-list", pdf], text=True)
    assert len(re.findall(r"(?m)^ *\d+ +\d+ image +1050 ", images)) == len(PAGE_FIGURES)  # 7 inches wide
    for number, name in enumerate(PAGE_FIGURES, start=1):
        assert f"Figure{number}." in printed and f"Table{number}." in printed
        for line in paper_tables.table(name, ROOT / "results").text:
            assert "".join("".join(line).split()).replace("**", "") in printed, (name, line)


def test_the_page_opens_with_the_gain_of_the_readme(ours, open_page):
    gain = open_page(ours).locator(".gains dt").first.inner_text()
    assert "±" in gain and f"-->{gain}<!--" in (ROOT / "README.md").read_text("utf-8")


def test_the_numbers_of_each_answer_are_in_the_tables_of_its_section(ours, open_page):
    for section in open_page(ours).locator("section:has(.answer)").all():
        cells = " ".join(section.locator("td").all_text_contents()).split()
        answer = section.locator(".answer").inner_text()
        assert set(re.findall(r"[+-]\d+\.\d+|\d+\.\d(?= %)", answer)) <= set(cells)
        if "D-PSGD, which disconnects" in answer or "sparser graphs" in answer:
            assert "-1.55" in answer, "the loss on equal terms is mentioned"
        if "bytes" in answer:
            rows = section.locator(".evidence tr").evaluate_all(CELLS)
            sent = {(method, graphs): float(stay) for method, graphs, *_, stay in rows[1:]}
            assert f"{sent['AL-DSGD on MATCHA', '53.8 %'] / sent['MATCHA', '53.8 %']:.2f} times" in answer


def test_each_section_and_each_full_size_table_counts_the_missing_full_size_runs(ours, open_page):
    page, full_size = open_page(ours), pd.read_csv(ROOT / "results/ablation.paper.csv")
    sections = page.locator("section:has(.answer)").all_inner_texts()
    counted = [re.search(r"(\d+) of (\d+) planned runs", text) for text in sections]
    assert len(counted) == 6 and all(counted)
    planned = len({run.config.key for run in ablation.STUDY.planned_runs("paper")})
    assert counted[-1].groups() == (str(planned - full_size.key.nunique()), str(planned))
    for table in page.locator(".evidence").all():
        seeds = [int(row[2]) for row in table.locator("tbody tr").evaluate_all(CELLS)]
        count = f"{5 * len(seeds) - sum(seeds)} of {5 * len(seeds)} planned runs"
        assert count in table.inner_text() and count in paper_tables.table("full_size_curves", ROOT / "results").caption


def test_the_page_has_each_limitation_of_the_readme(ours, open_page):
    section = (ROOT / "README.md").read_text(encoding="utf-8").split("## Limitations\n")[1].split("\n## ")[0]
    plain = re.sub(r"<!--.*?-->|\]\(.*?\)|[\[`*]", "", section)
    expected = [" ".join(item.split()) for item in plain.split("\n- ")[1:]]
    assert len(expected) >= 4 and open_page(ours).locator(".limitation li").all_inner_texts() == expected


def test_each_linked_csv_file_has_the_names_of_its_table(ours):
    for name in PAGE_FIGURES:
        table, path = paper_tables.table(name, ROOT / "results"), ours / "page" / f"{name}.csv"
        stored, expected, block = pd.read_csv(path, comment="#"), [], ""
        for first, *_ in table.text[1:]:
            if first.startswith("**"):
                block = first.strip("*")
            else:
                expected.append((block, first))
        assert list(zip(stored["block"], stored["method"], strict=True)) == expected
        assert all(heading in stored or f"{heading}, mean" in stored for heading in table.text[0])


@pytest.mark.parametrize("width", [LAPTOP, PHONE])
def test_the_page_fits_the_screen_and_all_its_links_and_images_exist(width, ours, open_page):
    page = open_page(ours, width)
    page.evaluate("document.querySelectorAll('details').forEach(folded => folded.open = true)")
    assert page.evaluate("document.documentElement.scrollWidth") == width
    assert page.evaluate("[...document.images].every(image => image.naturalWidth > 0)")
    assert page.locator("figure img:visible").first.get_attribute("src").endswith(".phone.png") == (width == PHONE)
    files = [local_file(url, ours) for url in page.evaluate("[...document.links].map(link => link.href)")]
    assert {path.stem for path in files if path.suffix == ".pdf"} == set(PAGE_FIGURES)
    assert sum(path.stat().st_size for path in [ours / "index.html", *ours.rglob("*.png")]) < 5e6


@pytest.mark.filterwarnings("ignore:Glyph")
def test_a_users_folder_shows_their_runs_as_text_and_none_of_our_verdicts(tmp_path, open_page):
    mine, out = tmp_path / "my <b>runs & more", tmp_path / "out"
    for config in {trial.config.key: trial.config for trial in convergence.trials("smoke")}.values():
        write_run(mine, config, [0.625] * 8)
    configs = [RunConfig(method="dpsgd", epochs=4, lr=number + 1.0) for number in range(len(AWKWARD_NAMES) + 1)]
    for config in configs:
        write_run(mine, config, [0.375] * 8)
    entries = [(name, 0, config.record()) for name, config in zip(AWKWARD_NAMES, configs, strict=False)]
    write_experiment(mine, "names #1", "cpu", entries)
    assert figures_main(["--page", "--results", str(mine), "--out", str(out)]) == 0

    page = open_page(out)
    assert page.inner_text("h1") == f"Results in {mine.name}"
    assert not [path.name for path in out.rglob("*") if path.is_file() and tmp_path.name.encode() in path.read_bytes()]
    assert page.locator(".answer, .limitation, #explorer").count() == 0
    assert "62.5" in page.inner_text('table[data-name="paper_convergence.smoke"]')
    assert page.locator('table[data-name="names #1.cpu"] tbody th').all_text_contents() == AWKWARD_NAMES
    assert len(page.locator('table[data-name="other_runs"] tbody tr').evaluate_all(CELLS)) == 1
    assert [local_file(url, out) for url in page.evaluate("[...document.links].map(link => link.href)")]


def test_a_page_replaces_the_earlier_one_and_prints_64_workers_without_a_path(tmp_path, monkeypatch, open_page):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    first, second, out = tmp_path / "A/paper", tmp_path / "B/paper", Path("my_figures/my_paper").resolve()
    write_run(first, config := RunConfig(method="dpsgd", epochs=4), [0.5] * 8)
    write_experiment(first, "secret", "cpu", [("mine", 0, config.record())])
    write_run(second, RunConfig(method="dpsgd", epochs=4, workers=64, graph="ring"), [0.75] * 63 + [0.25])
    assert figures_main(["--page", "--results", str(first)]) == 0
    for name in ("notes.txt", "page/secret.cpu.tex"):
        (out / name).write_text("mine")
    assert figures_main(["--page", "--results", str(second)]) == 0

    assert [path.relative_to(out).as_posix() for path in out.rglob("secret*")] == ["page/secret.cpu.tex"]
    assert (out / "notes.txt").exists() and not Path("my_figures/paper").exists()
    assert pd.read_csv(out / "page/other_runs.csv", comment="#")["63"].tolist() == [25.0]
    page = open_page(out)
    assert page.inner_text("pre").endswith("--results PATH/TO/paper")
    assert page.locator("thead th").all_inner_texts()[-2:] == ["mean", "worst"]
    if shutil.which("pdftotext"):
        assert "74.225.0" in print_as_a_reader(page, tmp_path / "page.pdf")


def test_a_folder_without_runs_gives_one_line(tmp_path, capsys):
    assert figures_main(["--page", "--results", str(tmp_path), "--out", str(tmp_path / "out")]) == 2
    assert capsys.readouterr().err.count("\n") == 1 and not (tmp_path / "out/index.html").exists()


@pytest.mark.filterwarnings("always:.*damaged.json")
@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")
def test_a_users_page_has_the_experiment_with_their_method_and_the_effect_of_their_change(
    tmp_path, monkeypatch, capsys, open_page
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "paged.py").write_text("from aldsgd import DPSGD\n\n\nclass Paged(DPSGD):\n    pass\n")
    changes = (), ("--lambda-n", 0.4), ("--lambda-n", 0.4, 0.2)
    for options in (("--methods", "paged:Paged"), *(("--methods", "aldsgd", *change) for change in changes)):
        ended = run_study(convergence, "--preset", "smoke", "--seeds", 0, "--results", "mine", "--jobs", 1, *options)
        assert ended.code == 0, ended.err
    (tmp_path / "mine/changed_settings/damaged.json").write_text("[")
    assert figures_main(["--page", "--results", "mine"]) == 0
    assert "damaged.json is left out" in capsys.readouterr().err

    page = open_page(tmp_path / "my_figures/mine")
    assert "Paged" in page.locator("tbody th").all_text_contents()
    (of_sweep,) = page.locator("details:has-text('These rows have lambda_N = 0.4')").all()
    assert "authors' D-PSGD" in of_sweep.locator("tbody th").all_text_contents()
    assert "--lambda-n 0.4 --seeds 0 --show" in of_sweep.locator("pre").text_content()
    assert sum("Effect of lambda_N = 0.4" in title for title in page.locator("h3").all_text_contents()) == 1
    assert page.locator('table[data-name="other_runs"]').count() == 0
    effects = page.locator("section:has(h3:has-text('Effect of')) figcaption, h3:has-text('Effect of') + div + .note")
    assert effects.count() >= 4 and all("no conclusion may be drawn" in text for text in effects.all_text_contents())


@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")
def test_the_page_of_a_variant_has_no_experiment_that_was_never_started(tmp_path, monkeypatch, open_page):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "paged_soft.py").write_text("from aldsgd import ALDSGD\n\n\nclass Soft(ALDSGD):\n    pass\n")
    options = "--preset", "smoke", "--methods", "paged_soft:Soft", "--seeds", 0, "--jobs", 1
    assert run_study(main_result, *options, "--results", "users/alice/mine").code == 0
    assert figures_main(["--page", "--results", "users/alice/mine"]) == 0

    page = open_page(tmp_path / "my_figures/mine")
    assert page.locator("section h2").all_inner_texts() == ["1. main_result with --methods paged_soft:Soft"]
    assert "Incomplete" not in page.content() and "alice" not in page.content()
    assert page.inner_text("pre").endswith("--results PATH/TO/mine")


@pytest.mark.filterwarnings("ignore:.*the further graphs are copies")
@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")
@pytest.mark.parametrize("is_absolute", [True, False])
def test_a_users_page_has_placeholders_for_the_folders_of_their_files(is_absolute, tmp_path, monkeypatch, open_page):
    monkeypatch.chdir(tmp_path)
    (private := (tmp_path if is_absolute else Path()) / "privatehome").mkdir()
    rows = [f"{index / 200},{index * 37 % 200 / 200},{'yes' if index > 100 else 'no'}\n" for index in range(200)]
    (private / "sales.csv").write_text("a,b,sold\n" + "".join(rows))
    (private / "ring.txt").write_text("".join(f"{worker} {(worker + 1) % 8}\n" for worker in range(8)))
    data, graph = f"table:{private}/sales.csv,sold", f"file:{private}/ring.txt"
    options = "--preset", "smoke", "--seeds", 0, "--methods", "dpsgd", "--jobs", 1, "--results", private / "mine"
    for change in (["--graph", graph], []):  # the second run lets the page show the effect of the graph
        ended = run_study(main_result, *options, "--dataset", data, *change)
        assert ended.code == 0, ended.err
    # Earlier versions recorded the whole path.
    old = [RunConfig(method="dpsgd", epochs=4, lr=lr).record() | {"dataset": data, "graph": graph} for lr in (0.1, 0.2)]
    for record in old:
        write_run(private / "mine", RecordedConfig(record), [0.5] * 8)
    write_experiment(private / "mine", "own_list", "cpu", [("mine", 0, old[0])])

    assert figures_main(["--page", "--results", str(private / "mine"), "--out", str(tmp_path / "out")]) == 0
    files = {path: path.name.encode() + path.read_bytes() for path in (tmp_path / "out").rglob("*") if path.is_file()}
    assert b"sales.csv" in files[tmp_path / "out" / "index.html"]
    assert {
        path.name: re.findall(rb".{0,40}privatehome", text) for path, text in files.items() if b"privatehome" in text
    } == {}
    commands = open_page(tmp_path / "out").locator("pre").all_text_contents()
    command = next(command for command in commands if "--graph file:PATH/TO/ring.txt" in command)
    shown = run_study(main_result, *shlex.split(command.replace("PATH/TO", str(private)))[3:])
    assert shown.code == 0 and "| D-PSGD" in shown.out and "Not recorded" not in shown.out, shown.err


def page_of(folder, open_page):
    assert figures_main(["--page", "--results", str(folder), "--out", str(folder.parent / "page")]) == 0
    return open_page(folder.parent / "page")


@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")
def test_a_page_has_the_scripts_that_were_run_and_begins_each_with_its_warnings(tmp_path, open_page):
    scripts = final_accuracy, sparsity  # two others have only runs of these
    for config in {run.config.key: run.config for each in scripts for run in each.STUDY.planned_runs("smoke")}.values():
        write_run(tmp_path / "mine", config, [0.5] * 8, diverged=config.method == "matcha" and config.seed == 1)
    for script in scripts:
        assert run_study(script, "--preset", "smoke", "--results", tmp_path / "mine").code == 0
    page = page_of(tmp_path / "mine", open_page)
    names = page.locator("table[data-name]").evaluate_all("all => all.map(table => table.dataset.name)")
    assert names == ["paper_final_accuracy.smoke", "paper_sparsity.smoke"]
    for section in page.locator("section").all():
        smoke, diverged = section.locator("h2 + .warning, h2 + .warning + .warning").all_inner_texts()
        assert "no conclusion may be drawn" in smoke and "MATCHA" in diverged
        assert "1 of 2 diverged" in section.locator("td").all_inner_texts()
        assert "replace PATH/TO by" in section.locator("pre + .needs").inner_text()


@pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")
def test_an_interrupted_command_with_a_changed_setting_has_its_section(tmp_path, monkeypatch, open_page):
    def train_some(*_, **__):
        for run in final_accuracy.STUDY.planned_runs("smoke", overrides={"p1": 0.4})[:3]:
            write_run(tmp_path / "mine", run.config, [0.5] * 8)
        raise KeyboardInterrupt

    monkeypatch.setattr("experiments.running.runner.train_missing", train_some)
    with suppress(KeyboardInterrupt):
        run_study(final_accuracy, "--preset", "smoke", "--lambda-n", 0.4, "--results", tmp_path / "mine")
    page = page_of(tmp_path / "mine", open_page)
    assert page.locator("section h2").all_inner_texts() == ["1. final_accuracy with --lambda-n 0.4"]
    missing, planned = map(int, re.search(r"(\d+) of (\d+) planned runs", page.inner_text("section")).groups())
    assert planned - missing == 3


def test_a_changed_setting_also_changes_the_extended_study_and_each_table_names_it(tmp_path, open_page):
    words = "--preset smoke --seeds 0 --details --workers 4 --results".split()
    assert run_study(convergence, *words, tmp_path / "mine").code == 0
    assert figures_main(["--page", "--results", str(tmp_path / "mine"), "--out", str(tmp_path / "page")]) == 0
    page = open_page(tmp_path / "page")
    titles = page.locator("h3[id^=table-]").all_inner_texts()
    assert len(titles) == 2 and all(title.endswith("--workers 4") for title in titles)
    assert ["all-reduce" in section for section in page.locator("section").all_inner_texts()] == [True, False]
