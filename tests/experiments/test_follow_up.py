"""From a variant of AL-DSGD to a table: the paper's comparison, tuning in one command, and judging a rerun."""

import re
import shutil
import statistics
import subprocess
import sys
from functools import partial
from pathlib import Path

import pandas as pd
import pytest
from matplotlib.colors import to_rgb
from scipy import stats

from aldsgd.logs import final_values, paired_gains
from aldsgd.plots import palette, style
from aldsgd.records.store import RunStore
from experiments import ablation, communication, convergence, final_accuracy, main_result, run, sparsity
from experiments.cli.request import read_request
from experiments.cli.study_command import make_parser
from experiments.report.external_logs import external_runs
from experiments.report.rerun import rerun_table
from experiments.running.configuration import RunConfig
from experiments.shared.trials import is_variant
from experiments.study.catalogue import BUNDLED
from tests.helpers.calling import SHORT, call
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import run_study

GUIDE = Path(__file__).parents[2] / "docs/custom_methods.md"
VARIANT = "smoothed:Smoothed"
pytestmark = pytest.mark.filterwarnings("ignore::aldsgd.support.errors.DisconnectedWarning")


@pytest.fixture(scope="module")
def folder_of_variant(tmp_path_factory):
    folder = tmp_path_factory.mktemp("variant")
    listing = re.search(r"listing: smoothed -->\n```python\n(.*?)```", GUIDE.read_text(encoding="utf-8"), re.DOTALL)
    (folder / "smoothed.py").write_text(listing[1], encoding="utf-8")
    return folder


@pytest.fixture(autouse=True)
def in_folder_of_variant(folder_of_variant, monkeypatch):
    monkeypatch.chdir(folder_of_variant)
    monkeypatch.syspath_prepend(folder_of_variant)


def height_in_inches(pdf):
    return float(re.search(rb"/MediaBox *\[([^]]*)\]", pdf.read_bytes())[1].split()[3]) / 72


def test_a_variant_has_the_options_of_al_dsgd():
    variant = RunConfig(method=VARIANT, core="matcha", budget=0.25, period=2, timing="late", epochs=2).algorithm(5)
    assert (type(variant.core).__name__, variant.period, variant.steps_per_epoch) == ("MATCHA", 2, 5)
    assert [variant.share_at(t) for t in (4, 5)] == [0, 1]


@pytest.mark.parametrize("script", [main_result, final_accuracy, convergence, sparsity, communication, ablation])
def test_a_variant_stands_beside_al_dsgd_and_its_baseline_in_each_script(script, tmp_path):
    planned = script.STUDY.plan("smoke", overrides={"methods": [VARIANT]})
    for trial in {trial.config.key: trial for trial, _ in planned}.values():
        write_run(
            tmp_path, trial.config, [0.75 if is_variant(trial.config) else 0.5 if "AL" in trial.label else 0.375] * 8
        )
    log = script.STUDY.load(tmp_path, "smoke", overrides={"methods": [VARIANT]}, seeds=[0])
    runs = final_values(log)
    variants = runs[runs["algorithm"] == VARIANT]
    declared = {trial.config.core for trial in script.trials("smoke") if trial.config.method == "aldsgd"}
    assert set(variants["core"]) == declared
    for over, gain in (("baseline", 0.375), ("original", 0.25)):
        assert paired_gains(runs, ["mean"], over).query("algorithm == @VARIANT")["mean"].tolist() == [gain] * len(
            variants
        )
    pairs = [line for line in script.STUDY.table(log).text if line[0].startswith("Smoothed minus AL-DSGD")]
    expected = "+18.75" if script is convergence else "+25.00"  # a made-up curve averages 3/4 of its final value
    assert pairs and {cell for line in pairs for cell in line[1:]} - {""} == {expected}


@pytest.mark.parametrize("script", [main_result, final_accuracy, convergence, communication, ablation])
@pytest.mark.parametrize(("options", "graph"), [((), "ring"), (("--graph", "torus:4x4"), "torus:4x4")])
def test_a_variant_is_compared_with_another_number_of_workers(script, options, graph):
    words = ["--preset", "smoke", "--workers", "16", "--methods", VARIANT, *options]
    request = read_request(script.STUDY, make_parser(script.STUDY, "", words).parse_args(words))
    configs = [config for *_, config in request.runs]
    assert {config.workers for config in configs} == {16} and {VARIANT, "aldsgd"} < {each.method for each in configs}
    assert {config.graph for config in configs if config.method == VARIANT} == {graph}


def test_the_comparison_of_graphs_takes_no_other_number_of_workers():
    ended = run_study(sparsity, "--preset", "smoke", "--workers", 16, "--methods", "aldsgd", "--list")
    assert ended.refused and "takes no --workers" in ended.err


def test_a_graph_file_needs_neither_a_prefix_nor_the_number_of_workers(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("five.txt", "ring"):
        Path(name).write_text("0 1\n1 2\n2 3\n3 4\n")
    for graph in (["five.txt"], ["file:five.txt", "--workers", 5], ["ring"]):
        assert call(run, *SHORT, "--graph", *graph, "--results", "runs").code == 0
    trained = sorted((each.config["graph"], each.config["workers"]) for each in RunStore("runs").runs())
    assert trained == [("file:five.txt", 5), ("ring", 8)]
    assert "has 5 workers, not 8" in call(run, *SHORT, "--graph", "five.txt", "--workers", 8).err
    assert run_study(main_result, "--preset", "smoke", "--graph", "five.txt", "--list", "--results", "runs").code == 0


def test_a_run_prints_its_accuracies_in_percent(tmp_path):
    ended = call(run, *SHORT, "--results", tmp_path)
    accuracy = RunStore(tmp_path).runs()[0].final["mean_accuracy"]
    assert re.search(rf"mean_accuracy +{accuracy:.4f} = +{100 * accuracy:.2f} %", ended.out)


@pytest.mark.long
@pytest.mark.parametrize(
    "command",
    [
        partial(call, run, *SHORT, "--method", "mine:Mine"),
        partial(run_study, main_result, "--preset", "smoke", "--seeds", 0, "--quiet", "--methods", "mine:Mine"),
    ],
)
def test_an_edit_of_a_custom_method_prints_its_effect(command, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(style, "save", lambda *_: [])

    def train(leads):
        source = f"from aldsgd import ALDSGD\n\nclass Mine(ALDSGD):\n    def leads(self, t):\n        return {leads}\n"
        Path("mine.py").write_text(source)
        sys.modules.pop("mine", None)
        ended = command("--results", "runs")
        assert ended.code == 0, ended.err
        return ended.out

    def accuracies():
        runs = [each for each in RunStore("runs").runs() if each.config["method"] == "mine:Mine"]
        return {each.key: 100 * each.final["mean_accuracy"] for each in runs if each.config["core"] == "dpsgd"}

    assert "Effect of the edit" not in train("True")
    before = accuracies()
    assert "Effect of the edit" in train("False")
    (effect,) = Path("runs").glob("*_edit_effect.csv")
    (after,) = (value for key, value in accuracies().items() if key not in before)
    edited = pd.read_csv(effect, comment="#").iloc[-1]
    assert edited["mean minus unedited, mean"] == pytest.approx(after - sum(before.values())) != 0
    assert "Effect of the edit" not in train("True"), "the first version has no earlier one"


def test_a_variant_does_not_have_a_second_green_beside_matcha():
    for name in ("Relative on D-PSGD", "Smoothed on D-PSGD", *(f"variant {number}" for number in range(20))):
        looks = palette.looks(pd.DataFrame({"method": ["D-PSGD", "MATCHA", "AL-DSGD on D-PSGD", name]}))
        red, green, blue = to_rgb(looks[name].color)
        assert green < max(red, blue)


def test_a_selected_method_keeps_its_baseline():
    planned = main_result.STUDY.plan("smoke", overrides={"methods": ["aldsgd"]})
    assert [trial.config.method for trial, _ in planned] == ["dpsgd_released", "aldsgd", "dpsgd", "aldsgd"]


@pytest.mark.long
def test_tuning_gives_the_runs_of_the_separate_commands(tmp_path):
    setting = *SHORT, "--workers", 4, "--graph", "ring", "--dirichlet-alpha", 5, "--jobs", 1
    methods = "--methods", "matcha", "aldsgd_matcha", f"{VARIANT}_matcha", "--memory", 0
    search = "--lr", 0.01, 0.3, "--tuning-seeds", 7, "--seeds", 0, 1
    ended = call(run, *setting, *methods, *search, "--results", tmp_path / "one", "--width", 3.3)
    assert ended.code == 0, ended.err
    assert ended.out.index("12 runs to train") < ended.out.index("[1/") and "value that was tried" in ended.out
    (tex,) = tmp_path.glob("one/tuned_????????.tex")
    for text in (tex.read_text(), tex.with_suffix(".caption.tex").read_text()):
        assert "no rotation" in text and text.count("digits") == 1
    assert all(fixed in tex.with_suffix(".search.tex").read_text() for fixed in ("budget=0.5", "memory=0"))
    assert r"\begin{table}" in tex.read_text() and height_in_inches(tex.with_suffix(".pdf")) <= 4.5
    table = pd.read_csv(tex.with_suffix(".csv"), comment="#", index_col="method")
    assert table["gain, mean, mean"].iloc[-1] == 0, "without memory, the variant is AL-DSGD"

    def separately(folder, *options):
        assert call(run, *setting, "--method", "matcha", *options, "--results", tmp_path / folder).code == 0
        return RunStore(tmp_path / folder).runs()

    tried = {lr: separately(str(lr), "--lr", lr, "--validation", 6, "--seeds", 7)[0] for lr in (0.01, 0.3)}
    best = max(tried, key=lambda lr: tried[lr].final["mean_accuracy"])
    final = separately("final", "--lr", best, "--seeds", 0, 1)
    assert {each.key for each in (*tried.values(), *final)} <= RunStore(tmp_path / "one").stored_keys()
    expected = [best, 100 * statistics.fmean(each.final["mean_accuracy"] for each in final)]
    assert table.loc["MATCHA", ["lr", "mean, mean"]].tolist() == pytest.approx(expected)
    again = call(run, *setting, *methods, *search, "--results", tmp_path / "one").out
    assert not re.search(r"runs? to train", again)


@pytest.mark.parametrize(("yours", "verdict"), [(0.52, "yes"), (0.58, "NO")])
def test_a_rerun_is_judged_by_the_scatter_of_the_recorded_seeds(yours, verdict, tmp_path):
    config, ours = RunConfig(method="dpsgd", epochs=4), [50, 51, 49, 52]
    for seed, accuracy in enumerate(ours):
        write_run(tmp_path / "ours", config.but(seed=seed), [accuracy / 100] * 8)
    write_run(tmp_path / "ours", config.but(lr=0.1), [0.5] * 8)
    planned = [(f"lr {lr}", 0, config.but(lr=lr)) for lr in (config.lr, 0.1, 0.7)]
    for *_, each in planned:
        write_run(tmp_path / "yours", each, [yours] * 8)
    _, several, single = rerun_table(planned, tmp_path / "yours", tmp_path / "ours").text
    bound = stats.t.ppf(0.975, 3) * statistics.stdev(ours) * 2**0.5
    assert several[2:] == [f"{100 * yours:.2f}", "50.00", f"{100 * yours - 50:+.2f}", f"±{bound:.2f}", verdict]
    assert single[-2:] == ["", "not measured"]
    assert rerun_table(planned[2:], tmp_path / "yours", tmp_path / "ours") is None


def test_a_rerun_of_a_script_has_the_names_of_its_table(tmp_path):
    for recorded in (
        RunStore(BUNDLED).found(set(main_result.STUDY.load(BUNDLED, "mid").query("seed == 0").key)).values()
    ):
        RunStore(tmp_path).add(recorded)
    ended = run_study(main_result, "--preset", "mid", "--seeds", 0, "--results", tmp_path)
    lines = [line for line in ended.out.partition("Your rerun")[2].splitlines() if line.endswith("| yes       |")]
    assert len(lines) == 5 and "As the authors compare: authors' D-PSGD (baseline)" in lines[0], ended.out


@pytest.mark.long
def test_a_sweep_for_one_column_fits_half_a_page_and_has_iid_on_the_right(tmp_path, monkeypatch):
    labels, save = [], style.save

    def recording(figure, stem):
        labels.extend(
            label.get_text()
            for label in sorted(figure.axes[-1].get_xticklabels(), key=lambda text: text.get_position())
        )
        return save(figure, stem)

    monkeypatch.setattr(style, "save", recording)
    options = "--methods", "dpsgd", "--dirichlet-alpha", 5, 0.5, "--epochs", 1, "--seeds", 0, "--width", 3.3
    ended = run_study(final_accuracy, *options, "--jobs", 1, "--results", tmp_path)
    assert ended.code == 0, ended.err
    (pdf,) = tmp_path.glob("*_effect.pdf")
    assert height_in_inches(pdf) <= 4.5 and labels == ["0.5", "5", "IID"]


@pytest.mark.long
@pytest.mark.skipif(not shutil.which("pdflatex"), reason="needs pdflatex")
def test_a_sweep_goes_into_a_two_column_article_as_the_guide_says(tmp_path):
    options = "--methods", "aldsgd", "--lambda-n", 0, 0.4, "--epochs", 1, "--seeds", 0, 1, "--width", 3.15
    assert run_study(main_result, *options, "--jobs", 1, "--results", tmp_path).code == 0
    (pdf,) = tmp_path.glob("*_effect.pdf")
    assert pdf.with_suffix(".tex").read_text().count(r"\toprule") == 1
    guide = (GUIDE.parents[1] / "results/README.md").read_text(encoding="utf-8")
    body = re.search(r"```latex\n(.*?)```", guide, re.DOTALL)[1].replace("NAME", pdf.stem)
    preamble = r"\documentclass[twocolumn]{article}\usepackage{booktabs,graphicx}\begin{document}"
    (tmp_path / "paper.tex").write_text(preamble + body + r"\end{document}")
    log = subprocess.check_output(["pdflatex", "-halt-on-error", "paper.tex"], cwd=tmp_path, text=True)
    assert re.findall(r"Overfull.*|Float too large.*", log) == []
    assert r"Effect of $\lambda_N$" in (caption := pdf.with_suffix(".caption.tex").read_text()) and r"95 \%" in caption


def test_settings_between_the_worker_and_the_metric_belong_to_the_name_of_a_run(tmp_path):
    for delay, accuracy in (("0.5", 80), ("2", 70)):
        for worker in range(2):
            (tmp_path / f"dsgd-lr0.1-r{worker}-delay{delay}-parts2-acc.log").write_text(f"50\n{accuracy + worker}\n")
    assert [each.ends("test_accuracy") for each in external_runs(tmp_path)] == [{0: 0.8, 1: 0.81}, {0: 0.7, 1: 0.71}]
