"""No table, figure or page hides that runs are missing, and no rerun on other data is judged."""

import json

import pytest

import paper_tables
from experiments import main_result, sparsity
from experiments.report.effect import effect_table
from experiments.report.layouts import join_tables
from experiments.report.rerun import rerun_table
from experiments.running.configuration import RunConfig
from experiments.study.catalogue import paper_studies
from experiments.study.sweep import make_sweep
from figures.all import main as figures_main
from tests.helpers.made_up_runs import write_run
from tests.helpers.studies import recorded_table, run_study


def record_first(study, folder, count, **selection):
    """Record the first runs of a study, as an interrupted command does. Return the number of planned runs."""
    configs = {run.config.key: run.config for run in study.planned_runs("smoke", **selection)}
    for config in list(configs.values())[:count]:
        write_run(folder, config, [0.5] * 8)
    return len(configs)


@pytest.mark.parametrize("study", paper_studies(), ids=lambda study: study.name)
def test_every_format_of_a_table_counts_the_missing_runs(study, tmp_path):
    planned = record_first(study, tmp_path, 3)
    table = recorded_table(study, tmp_path, "smoke")
    for layout, width in (("markdown", 7), ("csv", 7), ("latex", 7), ("latex", 3.15)):
        text = join_tables({study.output: table}, layout, width)
        assert f"{planned - 3} of {planned} planned runs are missing" in " ".join(text.split())


def test_a_complete_table_and_a_table_that_lacks_only_one_seed(tmp_path):
    planned = record_first(sparsity.STUDY, tmp_path / "one less", -1)
    assert (
        f"1 of {planned} planned runs is missing"
        in recorded_table(sparsity.STUDY, tmp_path / "one less", "smoke").caption
    )
    record_first(sparsity.STUDY, tmp_path / "all", planned)
    assert "missing" not in recorded_table(sparsity.STUDY, tmp_path / "all", "smoke").caption


def test_the_command_says_how_to_complete_a_table(tmp_path, capsys):
    record_first(main_result.STUDY, tmp_path, -1)
    assert paper_tables.main(["--paper", "--results", str(tmp_path), "--out", str(tmp_path / "all.tex")]) == 0
    said = " ".join(capsys.readouterr().err.split())
    assert "main_result is incomplete. Not recorded yet at preset smoke: 1 run. Training takes" in said
    assert f"main_result --preset smoke --results {tmp_path}" in said
    assert paper_tables.main(["--table", "sparsity.cpu", "--results", str(tmp_path)]) == 2
    said = capsys.readouterr().err
    assert said.count("\n") == 1 and "Training takes" in said and "sparsity --preset cpu --data DIR" in said


def test_the_effect_of_a_setting_counts_the_runs_of_the_rows_that_it_leaves_out(tmp_path):
    study, selection = sparsity.STUDY, {"methods": ["dpsgd"]}
    planned = record_first(study, tmp_path, None, overrides=selection)
    record_first(study, tmp_path, 1, overrides=selection | {"lr": 0.123})
    default, changed = (study.plan("smoke", overrides=each) for each in (selection, selection | {"lr": 0.123}))
    table = effect_table(make_sweep(default, [changed]).log([tmp_path]))
    assert f"{planned - 1} of {2 * planned} planned runs" in table.caption


@pytest.mark.long
def test_the_figures_and_the_page_count_as_show_does(tmp_path, capsys):
    runs, out = tmp_path / "runs", tmp_path / "out"
    planned = record_first(sparsity.STUDY, runs, 20)
    shown = run_study(sparsity, "--preset", "smoke", "--show", "--results", runs, "--out", out / "show").out
    assert f" {planned - 20} runs" in shown
    for name, options in (("figures", ["--only", "sparsity"]), ("page", ["--page"])):
        assert figures_main([*options, "--results", str(runs), "--out", str(out / name)]) == 0
        assert f"Not recorded yet at preset smoke: {planned - 20} runs." in " ".join(capsys.readouterr().err.split())
    figures = "show/paper_sparsity.smoke", "figures/paper_sparsity.smoke", "page/paper_sparsity.smoke"
    captions = [f"{figure}.caption.{kind}" for figure in figures for kind in ("txt", "tex")]
    for name in (*captions, "show/paper_sparsity.smoke.tex", "page/index.html", "page/tables.tex"):
        assert f"{planned - 20} of {planned} planned runs" in (out / name).read_text(encoding="utf-8"), name


def record_on_data(folder, config, content):
    write_run(folder, config, [0.5 + config.seed / 100] * 8)
    (path,) = folder.glob(f"runs/*{config.key}.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"extra": {"content": {"data": content}}}))


@pytest.mark.parametrize("our_hash", ["a" * 16, None])
@pytest.mark.parametrize("your_hash, cells", [("a" * 16, ["+0.00", "yes"]), ("b" * 16, ["other data"])])
def test_a_rerun_on_another_copy_of_the_data_gets_no_difference_and_no_verdict(our_hash, your_hash, cells, tmp_path):
    config, other = RunConfig(method="dpsgd", epochs=4), RunConfig(method="matcha", epochs=4)
    for seed in range(3):
        record_on_data(tmp_path / "ours", config.but(seed=seed), our_hash)
    record_on_data(tmp_path / "ours", other, "a" * 16)
    record_on_data(tmp_path / "yours", config, your_hash)
    table = rerun_table([("D-PSGD", 0, config), ("MATCHA", 0, other)], tmp_path / "yours", tmp_path / "ours")
    assert table.text[1][4::2] == cells and ("copy of the dataset" in table.caption) == (len(cells) == 1)
